package cli

// The part of `evald profile` that says which loops run as machine code.

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/tidwall/resp"

	"github.com/evald/evald/internal/wire/respclient"
)

type profiledLoop struct {
	line, reasonLine int
	mode, reason     string
}

// profiledLoops returns the loops in the printed part of the source. A loop appears twice if shards disagree about it.
func profiledLoops(lines map[int]profiledLine, reports []resp.Value) (loops []profiledLoop) {
	for _, report := range reports {
		p := respclient.Fields(report)
		if p["measured"].Integer() == 0 {
			continue
		}
		for _, e := range p["loops"].Array() {
			f := respclient.Fields(e)
			l := profiledLoop{f["line"].Integer(), f["reason_line"].Integer(), f["mode"].String(), f["reason"].String()}
			if nearProfiled(lines, l.line) && !slices.Contains(loops, l) {
				loops = append(loops, l)
			}
		}
	}
	slices.SortStableFunc(loops, func(a, b profiledLoop) int { return a.line - b.line })
	return loops
}

func writeLoops(w io.Writer, source listing, loops []profiledLoop) {
	if len(loops) == 0 {
		return
	}
	lines := source.lines
	row := func(label string, n int) {
		if n >= 1 && n <= len(lines) {
			fmt.Fprintf(w, "%-11s %5s  %s\n", label, source.place(n), strings.TrimSpace(lines[n-1]))
		}
	}
	fmt.Fprintln(w, "\nloops:")
	anyCompiled := false
	for _, l := range loops {
		row(l.mode, l.line)
		label := "reason"
		if l.mode == "compiled" {
			label, anyCompiled = "leaves machine code", true
		}
		if l.reason != "" {
			fmt.Fprintf(w, "  %s: %s\n", label, l.reason)
			row("  at", l.reasonLine)
		}
	}
	if anyCompiled {
		fmt.Fprintln(w, "\nA measured call is interpreted for its first millisecond, so compiled loops take less time than shown.")
	}
}
