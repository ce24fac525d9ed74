package diff

// Options in every order, and repeated. Redis accepts more than its documented syntax, and replicates many calls as they came.

import (
	_ "embed" // for optionTable
	"slices"
	"strings"
)

//go:embed options.txt
var optionTable string

// Arrangements are the calls of one command that differ in their options. In all texts, @ stands for a key.
type Arrangements struct {
	Name  string
	Setup []string // the commands that create the key
	Calls []string
}

// Arrange returns the calls of options.txt that have up to n options besides the required ones.
func Arrange(n int) (list []Arrangements) {
	var setup []string
	for line := range strings.Lines(strings.ReplaceAll(optionTable, "\n\t", " ")) {
		names, syntax, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch names {
		case "", "#":
			continue
		case "setup":
			setup = strings.Split(syntax, "; ")
			continue
		}
		head, syntax, _ := strings.Cut(syntax, "{")
		options, tail, _ := strings.Cut(syntax, "}")
		for name := range strings.SplitSeq(names, "|") {
			var calls []string
			for _, order := range orders(strings.Split(options, ", "), n) {
				calls = append(calls, name+" "+head+strings.Join(order, " ")+tail)
			}
			slices.Sort(calls)
			list = append(list, Arrangements{name, setup, slices.Compact(calls)})
		}
	}
	return list
}

// Misspelt returns each call with one word replaced, removed or added. A peer overlooks some such mistakes, and replicates them.
func (a Arrangements) Misspelt() Arrangements {
	var calls []string
	for _, call := range a.Calls {
		words := append(strings.Fields(call), "")
		for i := 2; i < len(words) && !blocks(words); i++ {
			for _, wrong := range []string{"x", ""} {
				calls = append(calls, strings.Join(slices.Replace(slices.Clone(words), i, i+1, wrong), " "))
			}
		}
	}
	a.Calls = calls
	return a
}

// orders returns every sequence of up to n options, with the required ones added at every position.
func orders(options []string, n int) [][]string {
	list := [][]string{nil}
	for i := 0; len(list[i]) < n; i++ {
		for _, option := range options {
			list = append(list, append(slices.Clone(list[i]), strings.TrimPrefix(option, "!")))
		}
	}
	for _, option := range options {
		if required, ok := strings.CutPrefix(option, "!"); ok {
			var longer [][]string
			for _, order := range list {
				for at := range len(order) + 1 {
					longer = append(longer, slices.Insert(slices.Clone(order), at, required))
				}
			}
			list = longer
		}
	}
	return list
}

// shuffle permutes the clauses of a random call, which begin at the given arguments, and may repeat one.
func (c *call) shuffle(starts []int) {
	var clauses [][]string
	for _, start := range slices.Backward(starts) {
		clauses, c.args = append(clauses, slices.Clone(c.args[start:])), c.args[:start]
	}
	if c.g.one(3) {
		clauses = append(clauses, clauses[c.g.rng.IntN(len(clauses))])
	}
	for _, i := range c.g.rng.Perm(len(clauses)) {
		c.args = append(c.args, clauses[i]...)
	}
}
