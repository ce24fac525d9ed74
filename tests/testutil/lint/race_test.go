package lint

import (
	"go/ast"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Every product package that starts goroutines and has tests is among those of make race.
func TestRaceCoversGoroutines(t *testing.T) {
	makefile, err := os.ReadFile("../../../Makefile")
	if err != nil {
		t.Fatal(err)
	}
	patterns := strings.Fields(regexp.MustCompile(`RACE_PACKAGES = (.*\\\n)*.*`).FindString(string(makefile)))
	tested, concurrent := map[string]bool{}, map[string]string{}
	for _, f := range moduleFiles(t) {
		dir := path.Dir(f.path)
		if f.test {
			tested[dir] = true
		} else if n := firstGoroutine(f); n != nil && !in(dir, "tests") && !in(dir, "examples") {
			concurrent[dir] = f.at(n)
		}
	}
	if concurrent["server"] == "" {
		t.Fatal("found no goroutine in package server")
	}
	delete(concurrent, "scripting/lua") // its goroutine only allocates or waits for the collector, and shares no data
	for dir, place := range concurrent {
		covered := slices.ContainsFunc(patterns, func(pattern string) bool {
			tree, recursive := strings.CutSuffix(pattern, "/...")
			return "./"+dir == pattern || recursive && in("./"+dir, tree)
		})
		if tested[dir] && !covered {
			t.Errorf("%s starts a goroutine: add ./%s to RACE_PACKAGES in the Makefile", place, dir)
		}
	}
}

// firstGoroutine returns a go statement or a call of WaitGroup.Go or AfterFunc, or nil if the file has none.
func firstGoroutine(f file) ast.Node {
	for n := range ast.Preorder(f.tree) {
		switch n := n.(type) {
		case *ast.GoStmt:
			return n
		case *ast.CallExpr:
			if s, ok := n.Fun.(*ast.SelectorExpr); ok && (s.Sel.Name == "Go" || s.Sel.Name == "AfterFunc") {
				return n
			}
		}
	}
	return nil
}
