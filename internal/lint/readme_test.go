package lint

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "regenerate the table of internal/README.md")

func TestReadmeListsThePackages(t *testing.T) {
	const file, mark = "../README.md", "<!-- Generated from lint/packages.go by: go test ./internal/lint -update -->\n"
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	introduction, _, _ := strings.Cut(string(text), mark)
	want := introduction + mark + packageTable()
	if *update {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(text) != want {
		t.Error("internal/README.md is out of date; run go test ./internal/lint -update")
	}
}

func packageTable() string {
	table := "| Subject | Responsibility | Pure packages | Other packages |\n| --- | --- | --- | --- |\n"
	for _, s := range subjects {
		var pure, others []string
		for _, name := range slices.Sorted(maps.Keys(s.layers)) {
			link := fmt.Sprintf("[%s](%[1]s)", name)
			if s.layers[name] <= 1 {
				pure = append(pure, link)
			} else {
				others = append(others, link)
			}
		}
		table += fmt.Sprintf("| %s | %s | %s | %s |\n", s.name, s.responsibility, strings.Join(pure, ", "), strings.Join(others, ", "))
	}
	return table
}
