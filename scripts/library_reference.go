package scripts

import (
	"fmt"
	"strings"
)

// Reference returns the table of one library's functions in Markdown, made from their headers.
func (l Library) Reference() string {
	var b strings.Builder
	for _, f := range l.Functions {
		fmt.Fprintf(&b, "**`%s`** %s *%s*\n\n", f.Name, f.Purpose, f.Complexity)
		if f.Deprecated != "" {
			fmt.Fprintf(&b, "**Deprecated.** %s\n\n", f.Deprecated)
		}
		if f.Idempotent {
			b.WriteString("Idempotent: it needs no call id.\n\n")
		}
		if f.Auxiliary {
			b.WriteString("Auxiliary: clients never give it the caller's own call id.\n\n")
		}
		if f.Stamped {
			b.WriteString("Stamped: clients have the server store its refusals too.\n\n")
		}
		if f.Change != "" {
			fmt.Fprintf(&b, "Changed options: %s\n\n", f.Change)
		}
		b.WriteString("| | | |\n|---|---|---|\n")
		for _, p := range f.Keys {
			fmt.Fprintf(&b, "| key `%s` | %s | %s |\n", p, p.Unit, cell(p.Text))
		}
		for _, p := range f.Args {
			text := p.Text
			if p.Default != "" {
				text += "; default " + p.Default
			}
			fmt.Fprintf(&b, "| `%s` | %s | %s |\n", p, cell(p.Unit), cell(text))
		}
		if f.Reply.Nil != "" {
			fmt.Fprintf(&b, "| → nil | | %s |\n", cell(f.Reply.Nil))
		}
		for _, v := range f.Reply.Values {
			fmt.Fprintf(&b, "| → `%s` | %s | %s |\n", v, cell(v.Unit), cell(v.Text))
		}
		for _, e := range f.Errors {
			fmt.Fprintf(&b, "| error `%s` | | %s |\n", e.Code, cell(e.Text))
		}
		fmt.Fprintf(&b, "\n```\n%s\n```\n\n", strings.Join(append(f.Before[:len(f.Before):len(f.Before)], f.Example), "\n"))
	}
	return b.String()
}

// cell escapes what would end a cell of a Markdown table.
func cell(s string) string { return strings.ReplaceAll(s, "|", `\|`) }
