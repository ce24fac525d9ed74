package lint

// Randomized tests share the flags of tests/testutil/testseed.

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"regexp"
	"strings"
	"testing"
)

// seedFlags returns the names of the flags about seeds that a file declares.
func seedFlags(tree *ast.File) (names []ast.Expr) {
	declares, aboutSeeds := regexp.MustCompile(`^flag\.(CommandLine\.)?\w+$`), regexp.MustCompile("(?i)^[\"`].*seed")
	for n := range ast.Preorder(tree) {
		call, ok := n.(*ast.CallExpr)
		if !ok || len(call.Args) < 3 || !declares.MatchString(types.ExprString(call.Fun)) {
			continue
		}
		name := call.Args[0]
		if strings.HasSuffix(types.ExprString(call.Fun), "Var") {
			name = call.Args[1]
		}
		if aboutSeeds.MatchString(types.ExprString(name)) {
			names = append(names, name)
		}
	}
	return names
}

func TestNoOtherSeedFlag(t *testing.T) {
	for _, f := range moduleFiles(t) {
		dir := path.Dir(f.path)
		if dir == "tests/testutil/testseed" || !f.test && !in(dir, "tests") {
			continue
		}
		for _, name := range seedFlags(f.tree) {
			t.Errorf("%s: declares the flag %s: use -seed and -seeds of tests/testutil/testseed", f.at(name), types.ExprString(name))
		}
	}
}

func TestSeedFlagRule(t *testing.T) {
	for statement, want := range map[string]int{
		`flag.Uint64("seed", 1, "")`:                  1,
		`flag.Int("live-seeds", 1, "")`:               1,
		`flag.IntVar(&n, "firstSeed", 1, "")`:         1,
		`flag.CommandLine.Func("seed-list", "", f)`:   1,
		`flag.Int("minutes", 0, "takes more seeds")`:  0,
		`exec.Command("evald", "bench", "--seed", s)`: 0,
	} {
		tree, err := parser.ParseFile(token.NewFileSet(), "", "package p; func f() {"+statement+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(seedFlags(tree)); got != want {
			t.Errorf("%s: found %d seed flags, want %d", statement, got, want)
		}
	}
}
