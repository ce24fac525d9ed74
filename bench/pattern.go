package bench

// This file makes a workload of every benchmark in the .cases files of the pattern library. The comment of
// package scripts says what their words mean.

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/scripts"
)

// pattern is one benchmark of a function.
type pattern struct {
	function scripts.Function
	scripts.Case
}

// name is what the report calls the benchmark.
func (p pattern) name() string { return strings.TrimSpace(p.function.Name + " " + p.Variant) }

// numbers returns how many numbers a round has.
func (p pattern) numbers(o Options) int {
	if p.Share == 0 {
		return o.Keyspace
	}
	return max(1, o.Requests/p.Share)
}

// workload returns the benchmark as a workload. It removes everything that a round wrote, before and after
// the round.
func (p pattern) workload() workload {
	return workload{
		name: p.name(), function: p.function.Name, everyRound: true,
		command: p.command,
		fill: func(s setup) error {
			if err := p.remove(s); err != nil {
				return err
			}
			return s.each(p.numbers(s.o)*len(p.Before), func(i int) []string {
				return prepared(p.Before[i%len(p.Before)], i/len(p.Before))
			})
		},
		clean: p.remove,
	}
}

// command returns the words of a request after the function's name.
func (p pattern) command(o Options) []arg {
	lead := arg{pick: inOrder}
	if p.Share != 1 {
		lead = arg{pick: random, span: p.numbers(o)}
	}
	words := []arg{text(strconv.Itoa(len(p.Call.Keys)))}
	for _, word := range slices.Concat(p.Call.Keys, p.Call.Args) {
		words = append(words, p.arg(word, &lead, o))
	}
	return words
}

// arg is one word of a request. lead says how the request's first # is chosen; those after it repeat that
// number.
func (p pattern) arg(word string, lead *arg, o Options) arg {
	word = expand(word)
	if head, tail, ok := strings.Cut(word, "#"); ok {
		a := arg{text: head, pick: lead.pick, span: lead.span, tail: tail}
		*lead = arg{pick: same}
		return a
	}
	if head, tail, ok := strings.Cut(word, "~"); ok {
		return arg{text: head, pick: noise, span: o.Keyspace, tail: tail}
	}
	return text(word)
}

// expand writes out the short forms of a word.
func expand(word string) string {
	if word == `""` {
		return ""
	}
	if key, ok := strings.CutPrefix(word, "@"); ok {
		return "bench:{#}:" + key
	}
	return word
}

// prepared returns one of the calls that prepare number i.
func prepared(c scripts.Call, i int) []string {
	words := []string{c.Name}
	if !c.Command() {
		words = []string{"FCALL", c.Name, strconv.Itoa(len(c.Keys))}
	}
	for _, word := range slices.Concat(c.Keys, c.Args) {
		words = append(words, strings.ReplaceAll(expand(word), "#", number(i)))
	}
	return words
}

// remove unlinks the keys of every number.
func (p pattern) remove(s setup) error {
	unlink := scripts.Call{Name: "UNLINK"}
	for _, c := range append(p.Before[:len(p.Before):len(p.Before)], p.Call) {
		unlink.Keys = append(unlink.Keys, c.Keys...)
	}
	slices.Sort(unlink.Keys)
	unlink.Keys = slices.Compact(unlink.Keys)
	n := 1
	if slices.ContainsFunc(unlink.Keys, func(key string) bool { return strings.Contains(expand(key), "#") }) {
		n = p.numbers(s.o)
	}
	return s.each(n, func(i int) []string { return prepared(unlink, i) })
}

// choosePatterns turns names of functions and areas, or "all", into workloads in the order of the library.
func choosePatterns(names []string) (chosen []workload, err error) {
	for _, name := range names {
		if !slices.ContainsFunc(patterns(), func(p pattern) bool { return p.is(name) }) {
			var areas []string
			for _, lib := range scripts.Libraries() {
				areas = append(areas, lib.Name)
			}
			return nil, fmt.Errorf("unknown pattern %q: use all, a library (%s) or a function from evald scripts list",
				name, strings.Join(areas, ", "))
		}
	}
	for _, p := range patterns() {
		if slices.ContainsFunc(names, p.is) {
			chosen = append(chosen, p.workload())
		}
	}
	return chosen, nil
}

// is reports whether a name means this benchmark, perhaps among others.
func (p pattern) is(name string) bool {
	return name == "all" || name == p.function.Library || name == p.function.Name
}

// patterns returns the benchmarks of all functions in the order of the library.
func patterns() (list []pattern) {
	for _, lib := range scripts.Libraries() {
		for _, f := range lib.Functions {
			for _, c := range f.Cases().Bench {
				list = append(list, pattern{f, c})
			}
		}
	}
	return list
}
