package lint

// These tests compare the flags of the tests with the go test commands of the makefiles, so that no check lies dormant.

import (
	"go/ast"
	"go/types"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A recipe is a go test command of a make target.
type recipe struct {
	target, text string
	words        []string
}

func recipes(t *testing.T) (list []recipe) {
	// $(or $(RUN),TestName) becomes its default.
	withDefault := regexp.MustCompile(`\$\(or \$\(\w+\),([\w.]+)\)`)
	for _, name := range []string{"Makefile", "checks.mk"} {
		text, err := os.ReadFile("../../../" + name)
		if err != nil {
			t.Fatal(err)
		}
		var target string
		for line := range strings.Lines(strings.NewReplacer("\\\n", " ", "$$", "$", "'", "").Replace(string(text))) {
			if line[0] != '\t' {
				target, _, _ = strings.Cut(line, ":")
			} else if strings.Contains(line, "$(GO) test ") {
				list = append(list, recipe{target, line, strings.Fields(withDefault.ReplaceAllString(line, "$1"))})
			}
		}
	}
	return list
}

func (r recipe) has(word string) bool { return slices.Contains(r.words, word) }

// selects reports whether the recipe's -run pattern matches a top-level test.
func (r recipe) selects(test string) bool {
	i := slices.Index(r.words, "-run")
	if i < 0 {
		return true
	}
	pattern, _, _ := strings.Cut(r.words[i+1], "/")
	return regexp.MustCompile(pattern).MatchString(test)
}

// A testFlag is a flag that the tests of a package declare.
type testFlag struct {
	name, variable string
	off            bool // its default is false or empty
}

// A testPackage holds the flags and functions of a directory's test files.
type testPackage struct {
	flags []testFlag
	funcs []*ast.FuncDecl
}

func testPackages(t *testing.T) map[string]testPackage {
	all := map[string]testPackage{}
	declaration := regexp.MustCompile(`^flag\.\w+\("([^"]+)", ([^,]+),`)
	for _, f := range moduleFiles(t) {
		if !f.test {
			continue
		}
		dir := "./" + path.Dir(f.path)
		p := all[dir]
		ast.Inspect(f.tree, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				p.funcs = append(p.funcs, n)
				return false
			case *ast.ValueSpec:
				for i, value := range n.Values {
					if m := declaration.FindStringSubmatch(types.ExprString(value)); m != nil {
						p.flags = append(p.flags, testFlag{m[1], n.Names[i].Name, m[2] == "false" || m[2] == `""`})
					}
				}
			}
			return true
		})
		all[dir] = p
	}
	return all
}

// hasNode reports whether a node of type T in the tree satisfies f.
func hasNode[T ast.Node](tree ast.Node, f func(T) bool) bool {
	for n := range ast.Preorder(tree) {
		if n, ok := n.(T); ok && f(n) {
			return true
		}
	}
	return false
}

// gatedBy returns the tests that skip depending on a flag, themselves or in a function that they call.
func (p testPackage) gatedBy(flag testFlag) (tests []string) {
	reads := func(e *ast.StarExpr) bool { return types.ExprString(e.X) == flag.variable }
	skips := func(e *ast.SelectorExpr) bool { return strings.HasPrefix(e.Sel.Name, "Skip") }
	gate := func(s *ast.IfStmt) bool { return hasNode(s.Cond, reads) && hasNode(s.Body, skips) }
	gated := map[string]bool{}
	callsGated := func(e *ast.CallExpr) bool {
		id, ok := e.Fun.(*ast.Ident)
		return ok && gated[id.Name]
	}
	for known := -1; known < len(gated); {
		known = len(gated)
		for _, f := range p.funcs {
			if name := f.Name.Name; !gated[name] && (hasNode(f, gate) || known > 0 && hasNode(f, callsGated)) {
				gated[name] = true
				if strings.HasPrefix(name, "Test") {
					tests = append(tests, name)
				}
			}
		}
	}
	return tests
}

// flagsWithoutTarget gives the reasons why no make target has to pass these flags.
func flagsWithoutTarget() map[string]string {
	return map[string]string{
		"record record-arrays record-hostile record-timeseries update write live-pictures profile": "they only write files",

		"addr server servers driver before-0.7.0": "they name a program for a test that runs anyway",
		"avoid bug faults":                        "they narrow a run for debugging",
		"bench-rounds bench-only bench-gopher":    "they belong to make bench",
		"victim empty-handler ./client:shards":    "another test passes them to its child process",
	}
}

// TestNoCheckIsDormant fails if a test skips without a flag, or a flag is off by default, and no make target passes that flag.
func TestNoCheckIsDormant(t *testing.T) {
	all := recipes(t)
	var exempt []string
	for names := range flagsWithoutTarget() {
		exempt = append(exempt, strings.Fields(names)...)
	}
	for dir, p := range testPackages(t) {
		for _, flag := range p.flags {
			if slices.Contains(exempt, flag.name) || slices.Contains(exempt, dir+":"+flag.name) {
				continue
			}
			passes := func(r recipe) bool { return r.has(dir) && r.has("-"+flag.name) }
			if flag.off && !slices.ContainsFunc(all, passes) {
				t.Errorf("%s: no make target passes -%s: add one to checks.mk, or a reason to flagsWithoutTarget", dir, flag.name)
			}
			for _, test := range p.gatedBy(flag) {
				if !slices.ContainsFunc(all, func(r recipe) bool { return passes(r) && r.selects(test) }) {
					t.Errorf("%s: %s skips without -%s, and no make target runs it with that flag", dir, test, flag.name)
				}
			}
		}
	}
}

func TestRecipesSelectTests(t *testing.T) {
	packages := testPackages(t)
	for _, r := range recipes(t) {
		selected := func(f *ast.FuncDecl) bool { return strings.HasPrefix(f.Name.Name, "Test") && r.selects(f.Name.Name) }
		for _, word := range r.words {
			if p, ok := packages[word]; ok && !slices.ContainsFunc(p.funcs, selected) {
				t.Errorf("make %s selects no test of %s", r.target, word)
			}
		}
	}
}

func TestChecksTakeNewSeeds(t *testing.T) {
	randomized := regexp.MustCompile(`\s-(seeds?|[a-z-]*rounds|minutes|programs|histories|steps|commands|decisions) `)
	for _, r := range recipes(t) {
		if randomized.MatchString(r.text) && !strings.Contains(r.text, " -seed $(seed)") {
			t.Errorf("make %s runs a randomized test without -seed $(seed):\n%s", r.target, r.text)
		}
	}
}
