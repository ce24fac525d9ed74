package lint

import (
	"path"
	"slices"
	"strings"
	"testing"
)

// Exactly the packages of the supported Go API say so, in the last paragraph of their comment.
func TestSupportedPackagesSaySo(t *testing.T) {
	var marked []string
	for _, f := range moduleFiles(t) {
		if strings.HasSuffix(f.tree.Doc.Text(), "\n\nThis package is part of evald's supported Go API.\n") {
			marked = append(marked, path.Dir(f.path))
		}
	}
	slices.Sort(marked)
	if want := []string{"client", "evaldtest", "evaldtest/disk", "scripts", "server"}; !slices.Equal(marked, want) {
		t.Errorf("the packages that call themselves supported are %q, want %q", marked, want)
	}
}
