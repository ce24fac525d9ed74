package cli

import (
	"fmt"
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

func TestLongProfileEndsWithHottestLines(t *testing.T) {
	profile := func(file string, length int) string {
		source, lines := "", []any{}
		for n := 1; n <= length; n++ {
			source, lines = source+fmt.Sprintf("\tstep(%d)\n", n), append(lines, respList("line", n, "usec", fmt.Sprint(n%20)))
		}
		var out strings.Builder
		report := respList("measured", 1, "lines", respList(lines...))
		if err := writeProfile(&out, "f", profiled{file: file}.listing(source), report); err != nil {
			t.Fatal(err)
		}
		_, hottest, _ := strings.Cut(out.String(), "\nhottest lines:\n")
		return hottest
	}
	if got := profile("f.lua", 20); got != "" {
		t.Errorf("a short profile has the hottest lines %q, want none", got)
	}
	const first = "  9.9%  f.lua:19  step(19)\n  9.4%  f.lua:18  step(18)\n"
	if got := profile("f.lua", 21); !strings.HasPrefix(got, first) || strings.Count(got, "\n") != 10 {
		t.Errorf("hottest lines = %q, want 10 that begin with %q", got, first)
	}
	if got := profile("The first words of a comment", 21); !strings.HasPrefix(got, "  9.9%  script:19  ") {
		t.Errorf("hottest lines of an unnamed script = %q, want script:19 first", got)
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

func TestProfileShowsTheCallback(t *testing.T) {
	lines := respList(respList("line", 2, "usec", "1"))
	for want, callback := range map[string]resp.Value{
		"\ninterpreted     1  function f()\n  reason: a call\n  at            2  g()\n": respList("line", 1, "mode", "interpreted",
			"reason", "a call", "reason_line", 2),
		"\ninterpreted\n  reason: in Go\n": respList("mode", "interpreted", "reason", "in Go"),
	} {
		var out strings.Builder
		report := respList("measured", 1, "lines", lines, "callback", callback)
		err := writeProfile(&out, "f", profiled{}.listing("function f()\n  g()\nend"), report)
		if _, got, _ := strings.Cut(out.String(), "callback:"); err != nil || got != want {
			t.Errorf("callback = %q, %v; want %q", got, err, want)
		}
	}
}
