package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

// findIn returns what findTests finds in files with these declarations.
func findIn(t *testing.T, files map[string]string) ([]*testPackage, error) {
	root, tree := t.TempDir(), fstest.MapFS{}
	for name, declarations := range files {
		tree[name] = &fstest.MapFile{Data: []byte("package p\nimport " + markerImport + "\n" + declarations)}
	}
	if err := os.CopyFS(root, tree); err != nil {
		t.Fatal(err)
	}
	return findTests(root)
}

func TestEveryTestRunsInOneTier(t *testing.T) {
	const long, short = "func TestLong(t *T) { testtier.Slow(t) }\n", "func TestShort(t *T) {}\n"
	all, err := findIn(t, map[string]string{
		"a/a_test.go":          long + short,
		"a/testdata/a_test.go": long,
		"b/b_test.go":          short,
		"c/c_test.go":          long,
		"d/d_test.go":          short + "func TestThird(t *T) {}\n" + `func TestParts(t *T) { testtier.SlowSubtests(t, "*/x", "*/y") }`,
		"e/e_test.go":          "func TestLong(t *T) {}", // quick, unlike its namesakes
		"f/f_test.go":          "func TestParts(t *T) {}",
		"helpers/h_test.go":    "func helper() {}",
		"slow/a_test.go":       short + "func TestLong(t *T) { testtier.Alone(t) }",
		"slow/b_test.go":       "const _ = testtier.SlowPackage",
	})
	if err != nil {
		t.Fatal(err)
	}
	const longName, parts = `\b(TestLong)$`, `\bTestParts$/^.*$/^(x|y)$`
	want := fmt.Sprintf("[[-skip %s|%s ./d ./a ./b ./c] [-skip  ./e ./f]]", longName, parts)
	if got := fmt.Sprint(planQuick(all)); got != want {
		t.Errorf("the quick runs are %s, want %s", got, want)
	}
	want = fmt.Sprintf("[[-run %s ./a] [-run %[1]s ./c] [-run %s ./d] [-skip %[1]s ./slow] [-run %[1]s ./slow]]", longName, parts)
	if got := fmt.Sprint(planSlow(all)); got != want {
		t.Errorf("the slow runs are %s, want %s", got, want)
	}
}

func TestMisplacedMarkersAreRefused(t *testing.T) {
	for _, source := range []string{
		"func TestA(t *T) { t.Parallel(); testtier.Slow(t) }",
		"func TestA(t *T) { if long { testtier.Slow(t) } }",
		`func TestA(t *T) { t.Run("a", func(t *T) { testtier.Slow(t) }) }`,
		`func TestA(t *T) { t.Run("a", testtier.Slow) }`,
		"func TestA(t *T) { testtier.SlowSubtests(t) }",
		"func TestA(t *T) { testtier.SlowSubtests(t, name) }",
		`func TestA(t *T) { testtier.SlowSubtests(t, "a b") }`,
		"func TestA(t *T) { const _ = testtier.SlowPackage }",
		"func TestA(t *T) { testtier.Alone(t) }",
		"func helper(t *T) { testtier.Slow(t) }",
		"func BenchmarkA(b *B) { testtier.Slow(b) }",
		"import renamed " + markerImport,
	} {
		if _, err := findIn(t, map[string]string{"a_test.go": source}); err == nil || !strings.Contains(err.Error(), "testtier") {
			t.Errorf("%s: got error %v, want one about the marker", source, err)
		}
	}
	if _, err := findIn(t, map[string]string{"a.go": "const _ = testtier.SlowPackage"}); err == nil {
		t.Error("a marker outside a test file was accepted")
	}
}

func TestOnlyPackages(t *testing.T) {
	runs := [][]string{{"-run", "x", "./a"}, {"-skip", "y", "./b"}, {"-run", "y", "./b"}}
	if got, err := onlyPackages(runs, []string{"./b/"}); fmt.Sprint(got) != fmt.Sprint(runs[1:]) || err != nil {
		t.Errorf("the runs of ./b are %v, %v; want %v", got, err, runs[1:])
	}
	if _, err := onlyPackages(runs, []string{"./a", "./c"}); err == nil {
		t.Error("a package without slow tests was accepted")
	}
}
