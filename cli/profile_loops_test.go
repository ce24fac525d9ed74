package cli

import (
	"strings"
	"testing"

	"github.com/tidwall/resp"
)

func respList(items ...any) resp.Value {
	var values []resp.Value
	for _, item := range items {
		v, ok := item.(resp.Value)
		if !ok {
			v = resp.AnyValue(item)
		}
		values = append(values, v)
	}
	return resp.ArrayValue(values)
}

func TestProfileCounts(t *testing.T) {
	var out strings.Builder
	err := writeProfile(&out, "f", profiled{}.listing("first()\nsecond()"), respList("runs", 2, "measured", 2, "lines", respList(
		respList("line", 1, "runs", 2, "usec", "2"), respList("line", 2, "runs", 6, "calls", 8, "usec", "6"))))
	_, got, _ := strings.Cut(strings.Join(strings.Fields(out.String()), " "), "cmds/call ")
	if want := "25.0% 1.00 1 1 first() 75.0% 3.00 3 4 2 second()"; err != nil || got != want {
		t.Errorf("lines = %q, %v; want %q", got, err, want)
	}
}

func TestProfileShowsLoops(t *testing.T) {
	const source = "while a do\n  f()\nend\n\n\nwhile unrelated do end"
	lines := respList(respList("line", 2, "usec", "1"))
	older := respList("measured", 1, "lines", lines)
	newer := respList("measured", 1, "lines", lines, "loops", respList(
		respList("line", 1, "mode", "interpreted", "reason", "a call", "reason_line", 2), respList("line", 6, "mode", "compiled")))
	idle := respList("measured", 0, "loops", respList(respList("line", 1, "mode", "compiled")))
	for want, reports := range map[string][]resp.Value{
		"": {older},
		"\ninterpreted     1  while a do\n  reason: a call\n  at            2  f()\n": {older, newer, newer, idle},
	} {
		var out strings.Builder
		err := writeProfile(&out, "f", profiled{}.listing(source), reports...)
		if _, got, _ := strings.Cut(out.String(), "loops:"); err != nil || got != want {
			t.Errorf("loops = %q, %v; want %q", got, err, want)
		}
	}
}
