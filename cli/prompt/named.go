package prompt

// This file prints the replies of functions for people, with the names that their headers give the values.

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/scripts"
)

// named returns the reply of a function with a name for each value. ok is false if it is not as the header says.
func named(p scripts.Pattern, v reply.Value) (text string, ok bool) {
	if !described(p) || v.IsNull() || isError(v) {
		return "", false
	}
	if p.Reply.Single() {
		if v.IsAggregate() {
			return "", false
		}
		return value(p.Reply.Values[0], v), true
	}
	if !v.IsAggregate() || len(v.Elems) == 0 || slices.ContainsFunc(v.Elems, reply.Value.IsAggregate) {
		return "", false
	}
	var b strings.Builder
	columns := 0 // of the table at the end, if the header has a group
	for _, param := range p.Reply.Values {
		if param.Group != "" {
			columns++
		}
	}
	single := len(p.Reply.Values) - columns
	if columns > 0 && (len(v.Elems) < single || (len(v.Elems)-single)%columns != 0) {
		return "", false
	}
	width := len(strconv.Itoa(len(v.Elems)))
	for i, e := range v.Elems {
		param, row, found := scripts.At(p.Reply.Values, i)
		if !found {
			return "", false
		}
		if param.Group != "" {
			break
		}
		name := param.Name
		if param.Repeated {
			name = fmt.Sprintf("%s[%d]", param.Name, row)
		}
		fmt.Fprintf(&b, "%*d) %s: %s\n", width, i+1, name, value(param, e))
	}
	if columns > 0 {
		table(&b, p.Reply.Values[single:], v.Elems[single:])
	}
	return strings.TrimSuffix(b.String(), "\n"), true
}

// table writes the rows of a group, the names of the values above them.
func table(b *strings.Builder, params []scripts.Param, values []reply.Value) {
	if len(values) == 0 {
		fmt.Fprintf(b, "%s: none\n", params[0].Group)
		return
	}
	w := tabwriter.NewWriter(b, 0, 0, 2, ' ', 0)
	line := func(cells []string) { fmt.Fprintln(w, strings.Join(cells, "\t")) }
	var names []string
	for _, p := range params {
		names = append(names, p.Name)
	}
	line(names)
	for row := range slices.Chunk(values, len(params)) {
		var cells []string
		for i, v := range row {
			cells = append(cells, strings.TrimPrefix(value(params[i], v), "(integer) "))
		}
		line(cells)
	}
	w.Flush()
}

// value returns a value with its meaning: (integer) 1 taken, (integer) 250 ms.
func value(p scripts.Param, v reply.Value) string {
	text := scalar(v, quoteReadable)
	if v.IsNull() {
		return text
	}
	if word, ok := p.Outcome(v.Text); ok {
		return text + " " + word
	}
	switch p.Unit {
	case "bool":
		return text + map[string]string{"0": " false", "1": " true"}[v.Text]
	case "ms", "us", "s":
		return text + " " + p.Unit
	}
	return text
}
