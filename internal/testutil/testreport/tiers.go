package main

// Which tests are quick and which are slow. Every test is exactly one of the two.

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// slowList has a line for each slow package, such as ./tests/chaos, and for each slow test, such as TestSimulate. A test's name
// counts in every package.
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

// plan returns the arguments for each run of go test that one tier needs.
func plan(all map[string][]string, list string, slow bool) (runs [][]string, err error) {
	var packages, names []string
	mixed := map[string]bool{} // the quick packages with slow tests
	for line := range strings.Lines(list) {
		line, _, _ = strings.Cut(line, "#")
		switch entry := strings.TrimSpace(line); {
		case entry == "":
		case all[entry] != nil:
			packages = append(packages, entry)
		default:
			names = append(names, entry)
		}
	}
	quick := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(p string) bool { return slices.Contains(packages, p) })
	for _, name := range names {
		found := false
		for _, p := range quick {
			if slices.Contains(all[p], name) {
				mixed[p], found = true, true
			}
		}
		if !found {
			return nil, fmt.Errorf("%s lists %s, which is neither a package with tests nor a test of a quick package", slowList, name)
		}
	}
	pattern := "^(" + strings.Join(names, "|") + ")$"
	if !slow {
		return [][]string{append([]string{"-skip", pattern}, quick...)}, nil
	}
	return [][]string{packages, append([]string{"-run", pattern}, slices.Sorted(maps.Keys(mixed))...)}, nil
}
