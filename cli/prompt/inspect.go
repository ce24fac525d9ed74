package prompt

// This file prints the replies of MODULE INSPECT for people.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/evald/evald/internal/wire/reply"
)

// inspected returns a reply of MODULE INSPECT as lines and a table. ok is false for another command or reply.
func inspected(args []string, v reply.Value) (text string, ok bool) {
	if len(args) < 3 || !strings.EqualFold(args[0], "module") || !strings.EqualFold(args[1], "inspect") || !isPairs(v) {
		return "", false
	}
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	size, next := "", ""
	for pair := range slices.Chunk(v.Elems, 2) {
		switch name, value := pair[0].Text, pair[1]; {
		case name == "size":
			size = value.Text
		case name == "next":
			if !value.IsNull() {
				next = value.Text
			}
		case name == "rows":
			if slices.ContainsFunc(value.Elems, func(row reply.Value) bool { return !isPairs(row) }) {
				return "", false
			}
			w.Flush()
			inspectedRows(w, value.Elems)
		case name == "fields" && isPairs(value):
			for field := range slices.Chunk(value.Elems, 2) {
				fmt.Fprintf(w, "field %s:\t%s\n", word(field[0].Text), inspectedCell(field[1]))
			}
		default:
			fmt.Fprintf(w, "%s:\t%s\n", word(name), inspectedCell(value))
		}
	}
	w.Flush()
	if next != "" {
		fmt.Fprintf(&b, "(the size is %s: continue with FROM %s)\n", word(size), word(next))
	}
	return trailingSpace.ReplaceAllString(strings.TrimSuffix(b.String(), "\n"), ""), true
}

func isPairs(v reply.Value) bool { return v.IsAggregate() && len(v.Elems)%2 == 0 }

// inspectedRows writes the names of the columns, and repeats them where they change.
func inspectedRows(w *tabwriter.Writer, rows []reply.Value) {
	if len(rows) == 0 {
		fmt.Fprintln(w, "(no rows)")
	}
	heads := ""
	for _, row := range rows {
		var names, cells []string
		for pair := range slices.Chunk(row.Elems, 2) {
			names, cells = append(names, word(pair[0].Text)), append(cells, inspectedCell(pair[1]))
		}
		if line := strings.Join(names, "\t"); line != heads {
			heads = line
			fmt.Fprintln(w, heads)
		}
		fmt.Fprintln(w, strings.Join(cells, "\t"))
	}
}

func inspectedCell(v reply.Value) string {
	switch {
	case v.IsNull():
		return "(nil)"
	case v.Kind == '#':
		return truth(v, "1", "0") // as in RESP2
	case !v.IsAggregate():
		return word(v.Text)
	case len(v.Elems) == 6 && v.Elems[0].Text == "length":
		return fmt.Sprintf("%s (from byte %s of %s)", inspectedCell(v.Elems[5]), inspectedCell(v.Elems[3]), inspectedCell(v.Elems[1]))
	}
	var list []string
	for _, e := range v.Elems {
		list = append(list, inspectedCell(e))
	}
	return "[" + strings.Join(list, " ") + "]"
}

var (
	plainWord     = regexp.MustCompile(`^[\w.:#+-]+$`)
	trailingSpace = regexp.MustCompile(`(?m) +$`)
)

// word quotes all but the plainest text. RESP2 sends a number as a string, so quotes cannot mark the type.
func word(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return quoteReadable(s)
}
