package main

// Finds the tests of each package, and their markers from tests/testutil/testtier, in the source.

import (
	"bytes"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const markerImport = `"` + modulePrefix + `tests/testutil/testtier"`

var testFunction = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Example)\w*)\(`)

// A testPackage is a directory with tests.
type testPackage struct {
	dir     string   // such as ./server
	tests   []string // its top-level tests
	allSlow bool
	slow    []string // such as TestSimulate or TestProgram/bench; * stands for all subtests of one level
	alone   []string
}

// findTests returns the packages below root that have tests, sorted by directory. It passes over what the pattern ./... does.
func findTests(root string) ([]*testPackage, error) {
	byDir := map[string]*testPackage{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != root && (strings.ContainsAny(d.Name()[:1], "._") || d.Name() == "testdata" || d.Name() == "node_modules"):
			return filepath.SkipDir
		case !strings.HasSuffix(path, ".go"):
			return nil
		}
		source, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		dir, _ := filepath.Rel(root, filepath.Dir(path))
		if byDir[dir] == nil {
			byDir[dir] = &testPackage{dir: "./" + dir}
		}
		return byDir[dir].addFile(path, source)
	})
	var all []*testPackage
	for _, p := range byDir {
		if len(p.alone) > 0 && !p.allSlow {
			err = errors.Join(err, fmt.Errorf("%s: %s has testtier.Alone, which needs testtier.SlowPackage", p.dir, p.alone[0]))
		}
		if len(p.tests) > 0 {
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(a, b *testPackage) int { return strings.Compare(a.dir, b.dir) })
	return all, err
}

// addFile adds the tests and markers of a Go file. It refuses every use of package testtier that it does not understand.
func (p *testPackage) addFile(path string, source []byte) error {
	isTest := strings.HasSuffix(path, "_test.go")
	if isTest {
		for _, m := range testFunction.FindAllSubmatch(source, -1) {
			p.tests = append(p.tests, string(m[1]))
		}
	}
	if !bytes.Contains(source, []byte(markerImport)) {
		return nil
	}
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, path, source, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	understood := map[ast.Node]bool{}
	for _, decl := range file.Decls {
		if isTest {
			understood[p.addMarker(decl)] = true
		}
	}
	for n := range ast.Preorder(file) {
		spec, isImport := n.(*ast.ImportSpec)
		renamed := isImport && spec.Path.Value == markerImport && spec.Name != nil
		if renamed || markerName(n) != "" && !understood[n] {
			return fmt.Errorf("%s: unsupported use of a marker: see go doc -all ./tests/testutil/testtier", fset.Position(n.Pos()))
		}
	}
	return nil
}

// addMarker records the marker of a top-level declaration, and returns its node. It returns nil if there is no valid one.
func (p *testPackage) addMarker(decl ast.Decl) ast.Node {
	switch decl := decl.(type) {
	case *ast.GenDecl:
		for _, spec := range decl.Specs {
			if spec, ok := spec.(*ast.ValueSpec); ok && len(spec.Values) == 1 && markerName(spec.Values[0]) == "SlowPackage" {
				p.allSlow = true
				return spec.Values[0]
			}
		}
	case *ast.FuncDecl:
		if decl.Recv != nil || !slices.Contains(p.tests, decl.Name.Name) || decl.Body == nil || len(decl.Body.List) == 0 {
			return nil
		}
		if first, ok := decl.Body.List[0].(*ast.ExprStmt); ok {
			if call, ok := first.X.(*ast.CallExpr); ok && p.addCall(decl.Name.Name, call) {
				return call.Fun
			}
		}
	}
	return nil
}

// addCall records the call with which a test begins, and reports whether it is a valid marker.
func (p *testPackage) addCall(test string, call *ast.CallExpr) bool {
	switch name := markerName(call.Fun); {
	case name == "Slow":
		p.slow = append(p.slow, test)
	case name == "Alone":
		p.alone = append(p.alone, test)
	case name == "SlowSubtests" && len(call.Args) > 1:
		for _, arg := range call.Args[1:] {
			literal, ok := arg.(*ast.BasicLit)
			if !ok {
				return false
			}
			subtest, _ := strconv.Unquote(literal.Value)
			if subtest == "" || strings.Contains(subtest, " ") { // go test replaces spaces, so the name would match nothing
				return false
			}
			p.slow = append(p.slow, test+"/"+subtest)
		}
	default:
		return false
	}
	return true
}

// markerName returns X for the expression testtier.X, and otherwise "".
func markerName(n ast.Node) string {
	if selector, ok := n.(*ast.SelectorExpr); ok {
		if pkg, ok := selector.X.(*ast.Ident); ok && pkg.Name == "testtier" {
			return selector.Sel.Name
		}
	}
	return ""
}
