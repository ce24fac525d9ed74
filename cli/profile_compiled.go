package cli

// The part of `evald profile` that says what runs as machine code: the profiled function as a whole, and its loops.

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/tidwall/resp"

	"github.com/evald/evald/internal/wire/respclient"
)

// A verdict says how a function or loop runs. The lines are 0 if they are in another source.
type verdict struct {
	line, reasonLine int
	mode, reason     string
}

// verdicts returns those that list finds in the reports. One appears twice if shards disagree about it.
func verdicts(reports []resp.Value, list func(report map[string]resp.Value) []resp.Value) (all []verdict) {
	for _, report := range reports {
		p := respclient.Fields(report)
		if p["measured"].Integer() == 0 {
			continue
		}
		for _, e := range list(p) {
			f := respclient.Fields(e)
			v := verdict{f["line"].Integer(), f["reason_line"].Integer(), f["mode"].String(), f["reason"].String()}
			if len(f) > 0 && !slices.Contains(all, v) {
				all = append(all, v)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b verdict) int { return a.line - b.line })
	return all
}

// writeCompiled describes the function, and the loops in the printed part of the source.
func writeCompiled(w io.Writer, source listing, lines map[int]profiledLine, reports []resp.Value) {
	callback := verdicts(reports, func(p map[string]resp.Value) []resp.Value { return []resp.Value{p["callback"]} })
	loops := verdicts(reports, func(p map[string]resp.Value) []resp.Value { return p["loops"].Array() })
	loops = slices.DeleteFunc(loops, func(l verdict) bool { return !nearProfiled(lines, l.line) })
	writeVerdicts(w, "callback", source, callback)
	writeVerdicts(w, "loops", source, loops)
	if slices.ContainsFunc(slices.Concat(callback, loops), func(v verdict) bool { return v.mode == "compiled" }) {
		fmt.Fprintln(w, "\nA measured call is interpreted for its first millisecond, so compiled code takes less time than shown.")
	}
}

func writeVerdicts(w io.Writer, title string, source listing, list []verdict) {
	if len(list) == 0 {
		return
	}
	row := func(label string, n int) bool {
		if n < 1 || n > len(source.lines) {
			return false
		}
		fmt.Fprintf(w, "%-11s %5s  %s\n", label, source.place(n), strings.TrimSpace(source.lines[n-1]))
		return true
	}
	fmt.Fprintf(w, "\n%s:\n", title)
	for _, v := range list {
		if !row(v.mode, v.line) {
			fmt.Fprintln(w, v.mode)
		}
		label := "reason"
		if v.mode == "compiled" {
			label = "most frequent exit"
		}
		if v.reason != "" {
			fmt.Fprintf(w, "  %s: %s\n", label, v.reason)
			row("  at", v.reasonLine)
		}
	}
}
