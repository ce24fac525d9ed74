package lint

import (
	"go/ast"
	"os"
	"regexp"
	"testing"
)

// named is a function with its file, as documents name it: `Server.turn` (`server/loop.go`).
var named = regexp.MustCompile("`(?:(\\w+)\\.)?(\\w+)` \\(`([\\w/]+\\.go)`\\)")

// TestNamedFunctions makes sure that the functions that documents lead a reader to are where they say.
func TestNamedFunctions(t *testing.T) {
	functions := map[string]bool{}
	for _, f := range moduleFiles(t) {
		for _, d := range f.tree.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok {
				functions[f.path+" "+fn.Name.Name] = true
			}
		}
	}
	found := 0
	for _, name := range []string{"CONTRIBUTING.md", "docs/internals/design.md"} {
		text, err := os.ReadFile("../../../" + name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range named.FindAllStringSubmatch(string(text), -1) {
			found++
			if !functions[m[3]+" "+m[2]] {
				t.Errorf("%s: there is no function %s in %s", name, m[2], m[3])
			}
		}
	}
	if found < 10 {
		t.Errorf("found only %d functions: does the pattern still fit?", found)
	}
}
