package lint

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

var (
	codeBlock   = regexp.MustCompile("(?s)```.*?```")
	codeSpan    = regexp.MustCompile("`[^`]*`")
	pageLink    = regexp.MustCompile(`\]\(([^):#\s]*)(?:#([^)\s]+))?\)`)
	heading     = regexp.MustCompile(`(?m)^#+ (.*)$`)
	punctuation = regexp.MustCompile(`[^\w -]`)
	citedPath   = regexp.MustCompile("`(([a-z]+)/[\\w/.*-]*)`")
	citedPage   = regexp.MustCompile(`\bdocs/[\w/-]+\.md\b`)
)

// hasAnchor reports whether a heading of the page has this anchor, by GitHub's rules.
func hasAnchor(page []byte, anchor string) bool {
	headings := heading.FindAllStringSubmatch(codeBlock.ReplaceAllString(string(page), ""), -1)
	return slices.ContainsFunc(headings, func(m []string) bool {
		return strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-") == anchor
	})
}

// brokenReferences returns the pages that a file cites but that do not exist. In Markdown it also checks relative links, their
// anchors, and code spans that start with a top-level directory.
func brokenReferences(root fs.FS, name, text string) (broken []string) {
	exists := func(pattern string) bool {
		found, _ := fs.Glob(root, path.Clean(pattern))
		return len(found) > 0
	}
	broken = slices.DeleteFunc(citedPage.FindAllString(text, -1), exists)
	if path.Ext(name) != ".md" {
		return broken
	}
	text = codeBlock.ReplaceAllString(text, "")
	for _, m := range pageLink.FindAllStringSubmatch(codeSpan.ReplaceAllString(text, ""), -1) {
		target := name
		if m[1] != "" {
			target = path.Join(path.Dir(name), m[1])
		}
		page, _ := fs.ReadFile(root, target) // a directory has no anchors
		if !exists(target) || m[2] != "" && !hasAnchor(page, m[2]) {
			broken = append(broken, strings.Trim(m[0], "]()"))
		}
	}
	for _, m := range citedPath.FindAllStringSubmatch(text, -1) {
		if exists(m[2]+"/*") && !exists(m[1]) {
			broken = append(broken, m[1])
		}
	}
	return broken
}

func TestReferencesResolve(t *testing.T) {
	root := os.DirFS("../../..")
	var names []string
	for _, pattern := range []string{"*.md", "*.mk", "docs/*.md", "docs/*/*.md", "*/*/README.md", "packaging/*.*"} {
		found, _ := fs.Glob(root, pattern)
		if len(found) == 0 {
			t.Errorf("no file matches %s", pattern)
		}
		names = append(names, found...)
	}
	for _, f := range moduleFiles(t) {
		names = append(names, f.path)
	}
	for _, name := range names {
		if strings.HasPrefix(name, "dist/") {
			continue
		}
		text, err := fs.ReadFile(root, name)
		if err != nil {
			t.Fatal(err)
		}
		for _, ref := range brokenReferences(root, name, string(text)) {
			t.Errorf("%s: %s does not resolve", name, ref)
		}
	}
}

func TestBrokenReferencesAreFound(t *testing.T) {
	root := fstest.MapFS{"a/b.md": {Data: []byte("# In `0.2`\n```\n# code\n```\n")}}
	const missing = "docs/" + "gone.md"
	text := missing + " [](b.md#in-02) [](https://x/y) `a/*.md` `other/x` [](c.md) [](#code) `a/c.go`"
	want := []string{missing, "c.md", "#code", "a/c.go"}
	if got := brokenReferences(root, "a/b.md", text); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
