package main

// Which tests are quick and which are slow. Every test is exactly one of the two.

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// planQuick returns the arguments for each run of go test that the quick tier needs. The pattern of -skip applies to all packages of
// a run, so two packages share one unless a test is slow in one of them, and has a quick namesake in the other.
func planQuick(all []*testPackage) (runs [][]string) {
	quick := slices.DeleteFunc(slices.Clone(all), func(p *testPackage) bool { return p.allSlow })
	// Large packages start first, so that none of them runs alone at the end.
	slices.SortStableFunc(quick, func(a, b *testPackage) int { return len(b.tests) - len(a.tests) })
	for len(quick) > 0 {
		var together, later []*testPackage
		var dirs, slow []string
		for _, p := range quick {
			if slices.ContainsFunc(together, func(q *testPackage) bool { return p.hidesTestOf(q) || q.hidesTestOf(p) }) {
				later = append(later, p)
			} else {
				together, dirs, slow = append(together, p), append(dirs, p.dir), append(slow, p.slow...)
			}
		}
		runs, quick = append(runs, append([]string{"-skip", matching(slow)}, dirs...)), later
	}
	return runs
}

// hidesTestOf reports whether skipping the slow tests of p could skip a quick test of other.
func (p *testPackage) hidesTestOf(other *testPackage) bool {
	return slices.ContainsFunc(p.slow, func(name string) bool {
		function, _, _ := strings.Cut(name, "/")
		return slices.Contains(other.tests, function) && !slices.Contains(other.slow, name)
	})
}

// planSlow returns the arguments for each run of go test that the slow tier needs. A run has one package, its last argument.
// The packages that are slow as a whole take longest, and come last.
func planSlow(all []*testPackage) [][]string {
	var mixed, whole [][]string
	for _, p := range all {
		if p.allSlow {
			whole = append(whole, []string{"-skip", matching(p.alone), p.dir})
			for _, test := range p.alone {
				whole = append(whole, []string{"-run", matching([]string{test}), p.dir})
			}
		} else if len(p.slow) > 0 {
			mixed = append(mixed, []string{"-run", matching(p.slow), p.dir})
		}
	}
	return append(mixed, whole...)
}

func packageOf(slowRun []string) string { return slowRun[len(slowRun)-1] }

// onlyPackages returns those runs of the slow tier that test the given packages.
func onlyPackages(runs [][]string, packages []string) (selected [][]string, err error) {
	for _, p := range packages {
		own := slices.DeleteFunc(slices.Clone(runs), func(args []string) bool { return path.Clean(packageOf(args)) != path.Clean(p) })
		if len(own) == 0 {
			return nil, fmt.Errorf("%s has no slow tests: see go doc ./tests/testutil/testtier", p)
		}
		selected = append(selected, own...)
	}
	return selected, nil
}

// matching returns a pattern for -run or -skip. Package testing compiles each of its alternatives again for every test, so names with
// the same parent share one. A function's name begins at \b instead of ^, with which regexp would build a large one-pass automaton.
func matching(names []string) string {
	children := map[string][]string{}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		parent, child := path.Split(strings.ReplaceAll(regexp.QuoteMeta(name), `\*`, ".*"))
		children[parent] = append(children[parent], child)
	}
	var alternatives []string
	for _, parent := range slices.Sorted(maps.Keys(children)) {
		alternatives = append(alternatives, `\b`+strings.ReplaceAll(parent, "/", "$/^")+"("+strings.Join(children[parent], "|")+")$")
	}
	return strings.Join(alternatives, "|")
}
