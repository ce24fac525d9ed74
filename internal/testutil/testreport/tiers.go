package main

// Which tests are quick and which are slow. Every test is exactly one of the two.

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// slowList has a line for each slow package, such as ./tests/chaos, and for each slow test, such as TestSimulate or
// TestProgram/bench. A test's name counts in every package, and * stands for all subtests of one level.
// A slow package followed by one of its tests makes that test run last, with no other package beside it.
const slowList = "tests/slow.txt"

var testFunction = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Example)\w*)\(`)

// findTests returns the names of the tests in each package below root. It passes over what the pattern ./... does.
func findTests(root string) (map[string][]string, error) {
	all := map[string][]string{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != root && (strings.ContainsAny(d.Name()[:1], "._") || d.Name() == "testdata" || d.Name() == "node_modules"):
			return filepath.SkipDir
		case !strings.HasSuffix(path, "_test.go"):
			return nil
		}
		source, err := os.ReadFile(path)
		dir, _ := filepath.Rel(root, filepath.Dir(path))
		for _, m := range testFunction.FindAllSubmatch(source, -1) {
			all["./"+dir] = append(all["./"+dir], string(m[1]))
		}
		return err
	})
	return all, err
}

// planTier is plan for the module in the current directory.
func planTier(slow bool) ([][]string, error) {
	all, err := findTests(".")
	if err != nil {
		return nil, err
	}
	list, err := os.ReadFile(slowList)
	if err != nil {
		return nil, err
	}
	return plan(all, string(list), slow)
}

// plan returns the arguments for each run of go test that one tier needs.
func plan(all map[string][]string, list string, slow bool) (runs [][]string, err error) {
	var packages, names, aloneNames []string
	var alone [][]string
	mixed := map[string]bool{} // the quick packages with slow tests
	for line := range strings.Lines(list) {
		line, _, _ = strings.Cut(line, "#")
		switch entry, test, _ := strings.Cut(strings.TrimSpace(line), " "); {
		case entry == "":
		case test != "":
			function, _, _ := strings.Cut(test, "/")
			elsewhere := func(p string) bool { return p != entry && slices.Contains(all[p], function) }
			if !slices.Contains(packages, entry) || !slices.Contains(all[entry], function) || slices.ContainsFunc(packages, elsewhere) {
				return nil, fmt.Errorf("%s lists %s %s, which must be a test of only that slow package", slowList, entry, test)
			}
			aloneNames = append(aloneNames, test)
			alone = append(alone, []string{"-run", matching([]string{test}), entry})
		case all[entry] != nil:
			packages = append(packages, entry)
		default:
			names = append(names, entry)
		}
	}
	quick := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(p string) bool { return slices.Contains(packages, p) })
	// Large packages start first, so that none of them runs alone at the end.
	slices.SortStableFunc(quick, func(a, b string) int { return len(all[b]) - len(all[a]) })
	for _, name := range names {
		function, _, _ := strings.Cut(name, "/")
		found := false
		for _, p := range quick {
			if slices.Contains(all[p], function) {
				mixed[p], found = true, true
			}
		}
		if !found {
			return nil, fmt.Errorf("%s lists %s, which is neither a package with tests nor a test of a quick package", slowList, name)
		}
	}
	pattern := matching(names)
	if !slow {
		return [][]string{append([]string{"-skip", pattern}, quick...)}, nil
	}
	return append([][]string{
		append([]string{"-skip", matching(aloneNames)}, packages...),
		append([]string{"-run", pattern}, slices.Sorted(maps.Keys(mixed))...),
	}, alone...), nil
}

// matching returns a pattern for -run or -skip. Package testing compiles each of its alternatives again for every test, so names with
// the same parent share one. A function's name begins at \b instead of ^, with which regexp would build a large one-pass automaton.
func matching(names []string) string {
	children := map[string][]string{}
	for _, name := range names {
		parent, child := path.Split(strings.ReplaceAll(regexp.QuoteMeta(name), `\*`, ".*"))
		children[parent] = append(children[parent], child)
	}
	var alternatives []string
	for _, parent := range slices.Sorted(maps.Keys(children)) {
		alternatives = append(alternatives, `\b`+strings.ReplaceAll(parent, "/", "$/^")+"("+strings.Join(children[parent], "|")+")$")
	}
	return strings.Join(alternatives, "|")
}
