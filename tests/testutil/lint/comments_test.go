package lint

import (
	"path"
	"strings"
	"testing"
)

// TestPackageComments makes sure that go doc opens with the package's own sentence. Every comment above a package
// clause is part of what it prints, so a note about one file stands below the clause.
func TestPackageComments(t *testing.T) {
	described := map[string]string{} // folder to the file with its package's comment
	for _, f := range moduleFiles(t) {
		folder, name := path.Dir(f.path), f.tree.Name.Name
		if name == "main" || strings.HasSuffix(name, "_test") {
			continue
		}
		first := described[folder]
		switch ok := strings.HasPrefix(f.tree.Doc.Text(), "Package "+name+" "); {
		case ok && first != "":
			t.Errorf("%s: %s describes the package, too", f.at(f.tree.Doc), first)
		case ok:
			first = f.path
		case f.tree.Doc != nil && !f.test:
			t.Errorf("%s: go doc takes this note for the package's: put it below the package clause", f.at(f.tree.Doc))
		}
		described[folder] = first
	}
	for folder, file := range described {
		if file == "" {
			t.Errorf("%s: no file says what the package is", folder)
		}
	}
}
