package lint

import (
	"io/fs"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The release archive has the manual, so it needs every file that the manual links to.
func TestArchiveHasLinkedFiles(t *testing.T) {
	root := os.DirFS("../../..")
	script, err := fs.ReadFile(root, "packaging/release.sh")
	if err != nil {
		t.Fatal(err)
	}
	var staged []string
	for _, m := range regexp.MustCompile(`(?m)^  (?:cp -R|git ls-files -z) ([^"|]+)`).FindAllStringSubmatch(string(script), -1) {
		staged = append(staged, strings.Fields(strings.NewReplacer("'", "", "*", "[^/]*").Replace(m[1]))...)
	}
	inArchive := regexp.MustCompile("^(" + strings.Join(staged, "|") + ")(/|$)")
	pages, _ := fs.Glob(root, "docs/*/*.md")
	for _, name := range append(pages, "README.md", "docs/README.md") {
		text, _ := fs.ReadFile(root, name)
		prose := codeSpan.ReplaceAllString(codeBlock.ReplaceAllString(string(text), ""), "")
		for _, m := range pageLink.FindAllStringSubmatch(prose, -1) {
			if target := path.Join(path.Dir(name), m[1]); m[1] != "" && !inArchive.MatchString(target) {
				t.Errorf("%s links to %s, which packaging/release.sh leaves out", name, target)
			}
		}
	}
}

// Time zone data gets old after a release. That must stop the next release, but not a user's build.
func TestOnlyReleasesCheckTimeZones(t *testing.T) {
	rules, err := os.ReadFile("../../../checks.mk")
	if err != nil {
		t.Fatal(err)
	}
	got := regexp.MustCompile(`(?m)^[\w-]+:[^#\n]* tzdata-check`).FindAllString(string(rules), -1)
	if want := []string{"release-check: tzdata-check"}; !slices.Equal(got, want) {
		t.Errorf("got the rules %q, want %q", got, want)
	}
}

func TestReleaseRefusesOldGo(t *testing.T) {
	for version, want := range map[string]bool{
		"go1.26.12": true, "go1.26.100": true, "go1.26.11": false, "go1.26.2": false, "go1.26rc1": false, "go1.25.20": false, "go1.27.20": false,
	} {
		out, err := exec.CommandContext(t.Context(), "../../../packaging/check-go.sh", version).CombinedOutput()
		if got := err == nil; got != want {
			t.Errorf("check-go.sh %s passes = %v, want %v: %s", version, got, want, out)
		}
	}
}
