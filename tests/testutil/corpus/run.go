package corpus

// This file runs a test file.

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/double"
	"github.com/evald/evald/internal/wire/reply"
)

// Target runs the commands of a file.
type Target interface {
	// Do sends a command of a client and returns its reply, or none if the client is blocked. The first
	// command of a client creates it.
	Do(client string, args []string) ([]reply.Value, error)
	// Begin sends a command whose reply does not come now, and returns when the server has begun it.
	Begin(client string, args []string) error
	// Await waits for the next thing that a client gets. closed means that the server has closed its connection.
	Await(client string) (v reply.Value, closed bool, err error)
	// Others returns, per client, what all clients but the named one have received since the last command.
	Others(but string) (map[string][]reply.Value, error)
	// Advance moves the clock on.
	Advance(ms int64) error
	// Between is called after every line.
	Between()
}

// Output is the output of a block: lines of text, and for each of them the command that caused it.
type Output struct {
	Text []string
	By   []*Line
}

// Run runs all blocks and returns the output of each.
func (f *File) Run(t Target) (got []Output, err error) {
	for i := range f.Blocks {
		b := &f.Blocks[i]
		var out Output
		for i := range b.Lines {
			l := &b.Lines[i]
			lines, err := l.run(t)
			if err != nil {
				return got, fmt.Errorf("%s:%d: %q: %w", f.Path, b.Number, l.Args, err)
			}
			for _, text := range lines {
				out.Text, out.By = append(out.Text, text), append(out.By, l)
			}
			t.Between()
		}
		got = append(got, out)
	}
	return got, nil
}

func (l *Line) run(t Target) (out []string, err error) {
	switch {
	case l.Advance > 0:
		err = t.Advance(l.Advance.Milliseconds())
	case l.Await:
		out, err = l.await(t)
	case l.Later:
		err = t.Begin(l.Client, l.Args)
	default:
		out, err = l.do(t)
	}
	if err != nil {
		return nil, err
	}
	others, err := t.Others(l.Client)
	if err != nil {
		return nil, err
	}
	names := make([]string, 0, len(others))
	for name := range others {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		for _, v := range others[name] {
			out = append(out, received(name, v)...)
		}
	}
	return out, nil
}

func (l *Line) do(t Target) (out []string, err error) {
	list, err := t.Do(l.Client, l.Args)
	if err != nil {
		return nil, err
	}
	if len(list) == 0 {
		out = append(out, "(blocked)")
	}
	for _, v := range list {
		out = append(out, strings.Split(l.text(v), "\n")...)
	}
	return out, nil
}

func (l *Line) await(t Target) ([]string, error) {
	v, closed, err := t.Await(l.Client)
	if err != nil || closed {
		return []string{l.Client + "< (closed)"}, err
	}
	return received(l.Client, v), nil
}

// received prints a message that a client gets without having just sent a command.
func received(client string, v reply.Value) []string {
	lines := strings.Split(Normal(v).String(), "\n")
	for i := range lines {
		lines[i] = client + "< " + lines[i]
	}
	return lines
}

// text prints the reply as the directives want it.
func (l *Line) text(v reply.Value) string {
	v = Normal(v)
	switch {
	case l.Loose && v.IsNull():
		return "(loose nil)"
	case l.Loose && v.Kind == '-':
		return "(loose error)"
	case l.Loose:
		return "(loose " + map[byte]string{'*': "array", '%': "map", '~': "set", '$': "string", ':': "integer", '+': "status", ',': "double"}[v.Kind] + ")"
	case l.Approx > 0:
		return fmt.Sprintf("%s +-%d", v, l.Approx)
	case l.Core:
		v.Elems = slices.DeleteFunc(slices.Clone(v.Elems), func(e reply.Value) bool { return command.Category(e.Text) == 0 })
	case l.Help:
		v = withoutExtensions(v)
	case l.Sorted:
		v = Arrange(v, 1)
	case l.Pairs:
		v = Arrange(v, 2)
	}
	return v.String()
}

// withoutExtensions drops from a HELP what Redis does not have: the lines from "evald extensions:" to "HELP".
func withoutExtensions(v reply.Value) reply.Value {
	line := func(text string) int {
		return slices.IndexFunc(v.Elems, func(e reply.Value) bool { return e.Text == text })
	}
	if from, to := line("evald extensions:"), line("HELP"); from >= 0 && from < to {
		v.Elems = slices.Delete(slices.Clone(v.Elems), from, to)
	}
	return v
}

// Arrange sorts the elements of a reply, or of the last element of a SCAN reply. Each step elements stay
// together.
func Arrange(v reply.Value, step int) reply.Value {
	if !v.IsAggregate() || len(v.Elems) == 0 {
		return v
	}
	v.Elems = slices.Clone(v.Elems)
	if last := len(v.Elems) - 1; last == 1 && v.Elems[last].IsAggregate() && !v.Elems[0].IsAggregate() {
		v.Elems[last] = Arrange(v.Elems[last], step)
		return v
	}
	if v.Elems[0].IsAggregate() {
		step = 1
	}
	if v.Kind == '%' {
		step = 2
	}
	var groups [][]reply.Value
	for i := 0; i+step <= len(v.Elems); i += step {
		groups = append(groups, v.Elems[i:i+step])
	}
	slices.SortStableFunc(groups, func(a, b []reply.Value) int { return strings.Compare(a[0].String(), b[0].String()) })
	v.Elems = slices.Concat(groups...)
	return v
}

// Normal rewrites floats in their shortest form, as Redis prints them since 7.2. Replies are recorded from
// 7.0, which prints 17 digits.
func Normal(v reply.Value) reply.Value {
	switch {
	case v.Kind == ',', v.Kind == '$' && long(v.Text):
		if f, err := strconv.ParseFloat(v.Text, 64); err == nil {
			v.Text = string(double.Append(nil, f))
		}
	case v.IsAggregate():
		v.Elems = slices.Clone(v.Elems)
		for i := range v.Elems {
			v.Elems[i] = Normal(v.Elems[i])
		}
	}
	return v
}

// long reports whether s looks like a float printed with %.17g: more digits than a shortest one ever has,
// or an exponent with two.
func long(s string) bool {
	digits, dot := 0, false
	for i := range len(s) {
		switch c := s[i]; {
		case c >= '0' && c <= '9':
			digits++
		case c == '.' || c == 'e':
			dot = true
		case c != '-' && c != '+':
			return false
		}
	}
	return dot && digits >= 3 && (digits >= 16 || strings.Contains(s, "e"))
}

// Compare returns the first difference between the wanted and the actual output of a block, or "".
func Compare(want []string, got Output) string {
	for i := range max(len(want), len(got.Text)) {
		switch {
		case i >= len(got.Text):
			return fmt.Sprintf("no %q at the end", want[i])
		case i >= len(want):
			return fmt.Sprintf("%s\ngot  %s too much", reply.Line(got.By[i].Args), got.Text[i])
		case want[i] != got.Text[i] && !near(want[i], got.Text[i]):
			return fmt.Sprintf("%s\ngot  %s\nwant %s", reply.Line(got.By[i].Args), got.Text[i], want[i])
		}
	}
	return ""
}

// near compares integers printed with a tolerance.
func near(want, got string) bool {
	var a, b, tolerance, same int
	if n, _ := fmt.Sscanf(want, "(integer) %d +-%d", &a, &tolerance); n != 2 {
		return false
	}
	if n, _ := fmt.Sscanf(got, "(integer) %d +-%d", &b, &same); n != 2 {
		return false
	}
	return max(a-b, b-a) <= tolerance
}
