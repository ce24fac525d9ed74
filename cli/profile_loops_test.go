package cli

import (
	"strings"
	"testing"

	"github.com/tidwall/resp"
)

func TestProfileShowsLoops(t *testing.T) {
	list := func(items ...any) resp.Value {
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
	const source = "while a do\n  f()\nend\n\n\nwhile unrelated do end"
	lines := list(list("line", 2, "usec", "1"))
	older := list("measured", 1, "lines", lines)
	newer := list("measured", 1, "lines", lines, "loops", list(
		list("line", 1, "mode", "interpreted", "reason", "a call", "reason_line", 2), list("line", 6, "mode", "compiled")))
	idle := list("measured", 0, "loops", list(list("line", 1, "mode", "compiled")))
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
