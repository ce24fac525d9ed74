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
// A slow package followed by one of its tests makes that test run in a process of its own, after the others.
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

// plan returns the arguments for each run of go test that one tier needs. A run of the slow tier has one package, its last argument.
func plan(all map[string][]string, list string, slow bool) (runs [][]string, err error) {
	var packages, names []string
	alone := map[string][]string{} // by package
	mixed := map[string]bool{}     // the quick packages with slow tests
	for line := range strings.Lines(list) {
		line, _, _ = strings.Cut(line, "#")
		switch entry, test, _ := strings.Cut(strings.TrimSpace(line), " "); {
		case entry == "":
		case test != "":
			function, _, _ := strings.Cut(test, "/")
			if !slices.Contains(packages, entry) || !slices.Contains(all[entry], function) {
				return nil, fmt.Errorf("%s lists %s %s, which is not a test of a slow package", slowList, entry, test)
			}
			alone[entry] = append(alone[entry], test)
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
	for _, p := range slices.Sorted(maps.Keys(mixed)) {
		runs = append(runs, []string{"-run", pattern, p})
	}
	for _, p := range packages {
		runs = append(runs, []string{"-skip", matching(alone[p]), p})
		for _, test := range alone[p] {
			runs = append(runs, []string{"-run", matching([]string{test}), p})
		}
	}
	return runs, nil
}

func packageOf(slowRun []string) string { return slowRun[len(slowRun)-1] }

// onlyPackages returns those runs of the slow tier that test the given packages.
func onlyPackages(runs [][]string, packages []string) (selected [][]string, err error) {
	for _, p := range packages {
		own := slices.DeleteFunc(slices.Clone(runs), func(args []string) bool { return path.Clean(packageOf(args)) != path.Clean(p) })
		if len(own) == 0 {
			return nil, fmt.Errorf("%s has no slow tests: see %s", p, slowList)
		}
		selected = append(selected, own...)
	}
	return selected, nil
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
