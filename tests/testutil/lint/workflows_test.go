package lint

import (
	"os"
	"regexp"
	"slices"
	"testing"
)

// TestScheduledChecks compares the matrix of the long checks with the targets of `make checks`.
func TestScheduledChecks(t *testing.T) {
	find := func(file, pattern string) [][]string {
		text, err := os.ReadFile("../../../" + file)
		if err != nil {
			t.Fatal(err)
		}
		return regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1)
	}
	scheduled := map[string]bool{}
	for _, m := range find(".github/workflows/checks.yml", `\{ check: ([\w-]+),`) {
		scheduled[m[1]] = true
	}
	const target = `(?m)^([\w-]+):.*## \[checks/(\w+)\] (.*)`
	optional := []string{"generate", "publish", "release", "static"}
	needsFiles := regexp.MustCompile(`\b(MODULE|CHECKOUT|SUITES|FILE)=`)
	for _, m := range append(find("Makefile", target), find("checks.mk", target)...) {
		name, group, help := m[1], m[2], m[3]
		if !scheduled[name] && !slices.Contains(optional, group) && !needsFiles.MatchString(help) {
			t.Errorf("make %s is missing from .github/workflows/checks.yml", name)
		}
		delete(scheduled, name)
	}
	for name := range scheduled {
		t.Errorf(".github/workflows/checks.yml runs make %s, which is not a check", name)
	}
}
