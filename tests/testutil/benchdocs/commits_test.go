package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testtier"
)

// The suffix is that of a build with uncommitted changes. Git knows no such commit, so the test refuses it.
var citedCommit = regexp.MustCompile(`(?i)\bcommit\s+([0-9a-f]{7,40}(?:-dirty)?)\b`)

var captionText = regexp.MustCompile(`(?s)<sub>Measured by.*?</sub>`)

// A reader can repeat a measurement only if the history has its commit. A commit that is rebased after the measurement is lost.
func TestCitedCommitsAreInTheHistory(t *testing.T) {
	testtier.Slow(t)
	const root = "../../.."
	git := func(args ...string) (string, error) {
		out, err := exec.CommandContext(t.Context(), "git", append([]string{"-C", root}, args...)...).CombinedOutput()
		return strings.TrimSpace(string(out)), err
	}
	if shallow, _ := git("rev-parse", "--is-shallow-repository"); shallow != "false" {
		t.Skip("needs a clone with its whole history")
	}
	pages, err := git("ls-files", "*.md")
	if err != nil {
		t.Fatal(err, pages)
	}
	checked, captions := map[[2]string]bool{}, 0
	for page := range strings.SplitSeq(pages, "\n") {
		text, err := os.ReadFile(filepath.Join(root, page))
		if err != nil {
			t.Fatal(err)
		}
		for _, caption := range captionText.FindAllString(string(text), -1) {
			captions++
			if !citedCommit.MatchString(caption) {
				t.Errorf("%s has a caption without a commit: %s", page, caption)
			}
		}
		for _, m := range citedCommit.FindAllStringSubmatch(string(text), -1) {
			citation := [2]string{page, m[1]}
			if checked[citation] {
				continue
			}
			checked[citation] = true
			if out, err := git("merge-base", "--is-ancestor", m[1], "HEAD"); err != nil {
				t.Errorf("%s cites commit %s, which is not in the history of HEAD: measure again on one that is. %s", page, m[1], out)
			}
		}
	}
	if captions < 3 {
		t.Errorf("found only %d captions: does the pattern still fit them?", captions)
	}
}
