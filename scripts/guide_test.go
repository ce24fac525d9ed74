package scripts

import (
	"flag"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/evald/evald/internal/testutil/docpage"
)

var write = flag.Bool("write", false, "regenerate docs/reference/functions.md")

const guideFile = "../docs/patterns.md"

// section returns the place of an area's section in the guide.
func section(t *testing.T, guide, area string) (start, end int) {
	t.Helper()
	headings := map[string]string{"lock": "Locks", "ratelimit": "Rate limits", "leaderboard": "Leaderboards", "session": "Sessions",
		"cache": "Caching", "util": "Utilities"}
	start = strings.Index(guide, "\n## "+headings[area]+"\n")
	if headings[area] == "" || start < 0 {
		t.Fatalf("%s has no section", area)
	}
	return start, start + 1 + strings.Index(guide[start+1:], "\n## ")
}

func TestReferencePage(t *testing.T) {
	page := "# Function reference\n\nThe [guide](../patterns.md) explains the conventions and which function to choose. " +
		"Each table lists keys,\narguments, reply values (→) and errors in order. Brackets mark optional parameters.\n\n"
	for _, lib := range Libraries() {
		page += "## " + lib.Name + "\n\n" + lib.Purpose + "\n\n" + lib.Reference()
	}
	docpage.Check(t, "../docs/reference/functions.md", page, *write)
}

// Every section has examples of the three kinds, names all its functions, and names none that does not exist.
func TestGuideSections(t *testing.T) {
	b, err := os.ReadFile(guideFile)
	if err != nil {
		t.Fatal(err)
	}
	name := regexp.MustCompile("`([a-z]+_[a-z0-9_]+)`")
	for _, lib := range Libraries() {
		start, end := section(t, string(b), lib.Name)
		text := string(b[start:end])
		for _, f := range lib.Functions {
			if f.Deprecated == "" && !strings.Contains(text, "`"+f.Name+"`") {
				t.Errorf("%s: the guide does not mention %s", lib.Name, f.Name)
			}
		}
		for _, language := range []string{"sh", "go", "js"} {
			if !strings.Contains(text, "\n```"+language+"\n") {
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
