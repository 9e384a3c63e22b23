package packaging

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/test/cluster"
	"tidemark/test/level"
)

// checkDocumentation checks the documentation directory of an unpacked package.
func checkDocumentation(t *testing.T, dir string) {
	t.Helper()
	for file, want := range map[string]string{
		"CHANGELOG.md":               "# Changelog",
		"SECURITY.md":                "# Security",
		"docs/operations/install.md": "# Installation",
	} {
		if text, err := os.ReadFile(filepath.Join(dir, file)); !strings.Contains(string(text), want) {
			t.Errorf("%s in %s lacks %q: %v", file, dir, want, err)
		}
	}
}

func TestPackagedChartUsesItsImage(t *testing.T) {
	level.Long(t)
	out := pack(t, "BINARY="+cluster.Binary(t), "VERSION=0.5~rc1", "ARCHS=amd64")
	helm := filepath.Join(kubernetesPrograms(t), "helm")
	text, err := exec.Command(helm, "template", "tidemark", only(t, out, "tidemark-0.5.0-rc1.tgz")).CombinedOutput()
	if err != nil || !strings.Contains(string(text), `tidemark:0.5-rc1"`) {
		t.Errorf("helm template: %v\n%s", err, text)
	}
}
