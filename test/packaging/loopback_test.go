package packaging

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestOnlyFreshInstallsListenOnLoopback(t *testing.T) {
	const all, local = "\nlisteners=PLAINTEXT://:9092,CONTROLLER://localhost:9093\n",
		"\nlisteners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093\n"
	checkInstalledConfig(t, map[string]string{"": local, all: all, local: local})
}

func TestUpgradeRevertsThePackagesOwnHTTPException(t *testing.T) {
	const on, off = "\ntidemark.http.authorization.enable=true\n", "\ntidemark.http.authorization.enable=false\n"
	checkInstalledConfig(t, map[string]string{"": on, "node.id=1\n": on, on: on})

	shipped := read(t, "packaging/server.properties")
	byPackage, byOperator := strings.Replace(shipped, on, off, 1)+"num.partitions=3\n", "node.id=1"+off
	const users = "tidemark.http.users=a:b\n"
	upgraded := t.TempDir()
	for _, c := range []struct{ name, dir, before, want string }{
		{"the package's line", upgraded, byPackage, shipped + "num.partitions=3\n"},
		{"the same line, set again after that upgrade", upgraded, byPackage, byPackage},
		{"the package's line with HTTP users", t.TempDir(), byPackage + users,
			strings.Replace(byPackage, off, "\n#"+on[1:], 1) + users},
		{"an operator's line", t.TempDir(), byOperator, byOperator},
	} {
		if got := install(t, c.dir, c.before, c.before); got != c.want {
			t.Errorf("%s:\n%s", c.name, got)
		}
	}
}

// checkInstalledConfig covers the package manager's replacement of an unedited configuration.
// cases maps the earlier file, "" if there is none, to a line that the new one must have.
func checkInstalledConfig(t *testing.T, cases map[string]string) {
	for before, want := range cases {
		dir := t.TempDir()
		got := install(t, dir, before, read(t, "packaging/server.properties"))
		if files, _ := filepath.Glob(dir + "/server.properties*"); !strings.Contains(got, want) || len(files) != 1 {
			t.Errorf("from %q: files %v:\n%s", before, files, got)
		}
	}
}

// install runs the maintainer scripts with the configuration that each finds, and returns the resulting one.
func install(t *testing.T, dir, before, unpacked string) string {
	const stubs = "getent() { :; }; install() { :; }; systemctl() { :; }\n"
	file := dir + "/server.properties"
	for _, step := range [][2]string{{before, "preinstall"}, {unpacked, "postinstall"}} {
		if step[0] != "" {
			if err := os.WriteFile(file, []byte(step[0]), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		script := stubs + strings.ReplaceAll(read(t, "packaging/"+step[1]), "/etc/tidemark", dir)
		if out, err := exec.Command("sh", "-c", script).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", step[1], err, out)
		}
	}
	got, _ := os.ReadFile(file)
	return string(got)
}
