package scripts

import (
	"flag"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/docpage"
)

var write = flag.Bool("write", false, "regenerate docs/reference/functions.md")

// guide returns the pages that teach a library.
func guide(t *testing.T, library string) (text string) {
	t.Helper()
	pages := map[string][]string{"lock": {"locks"}, "ratelimit": {"rate-limits", "budgets"}, "leaderboard": {"leaderboards"},
		"session": {"sessions"}, "cache": {"caching"}, "util": {"queues", "utilities"}}
	for _, page := range pages[library] {
		b, err := os.ReadFile("../docs/build/patterns-" + page + ".md")
		if err != nil {
			t.Fatal(err)
		}
		text += string(b)
	}
	return text
}

func TestReferencePage(t *testing.T) {
	page := "# Function reference\n\nThe [guide](../build/patterns.md) explains the conventions and which function to choose. " +
		"Each table lists keys,\narguments, reply values (→) and errors in order. Brackets mark optional parameters.\n\n"
	for _, lib := range Libraries() {
		page += "## " + lib.Name + "\n\n" + lib.Purpose + "\n\n" + lib.Reference()
	}
	docpage.Check(t, "../docs/reference/functions.md", page, *write)
}

// Every library's guide has examples in Go and another language, and names exactly the functions that are not deprecated.
func TestGuideSections(t *testing.T) {
	name := regexp.MustCompile("`([a-z]+_[a-z0-9_]+)`")
	for _, lib := range Libraries() {
		text := guide(t, lib.Name)
		for _, f := range lib.Functions {
			if got, want := strings.Contains(text, "`"+f.Name+"`"), f.Deprecated == ""; got != want {
				t.Errorf("%s: the guide mentions %s: %v, want %v", lib.Name, f.Name, got, want)
			}
		}
		for _, language := range []string{"go", "ts|python"} {
			if !regexp.MustCompile("\n```(" + language + ")\n").MatchString(text) {
				t.Errorf("%s: no example in %s", lib.Name, language)
			}
		}
		for line := range strings.Lines(text) {
			for _, m := range name.FindAllStringSubmatch(line, -1) {
				if _, _, ok := LookupFunction(m[1]); !ok && strings.HasPrefix(line, "|") {
					t.Errorf("%s: there is no function %s", lib.Name, m[1])
				}
			}
		}
	}
}
