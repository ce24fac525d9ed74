package statements

import (
	"fmt"
	"testing"
)

func TestSplit(t *testing.T) {
	for _, c := range []struct{ source, listing, positions string }{
		{" if a then b(); else c('end; x') end;", "if a then\n  b();\nelse\n  c('end; x')\nend;", "[1:2 1:12 1:17 1:22 1:34]"},
		{"#!lua\n-- c\r\nf();(g)() -- end", "#!lua\n-- c\nf();\n(g)() -- end", "[1:1 2:1 3:1 3:5]"},
		{"repeat f(function() g() end) until [[\n x]]", "repeat\n  f(function()\n    g()\n  end)\nuntil [[\n x]]",
			"[1:1 1:8 1:21 1:25 1:30 2:2]"},
	} {
		got := Split(c.source)
		if at := fmt.Sprint(Positions(c.source, got)); got != c.listing || at != c.positions {
			t.Errorf("Split(%q) = %q at %s, want %q at %s", c.source, got, at, c.listing, c.positions)
		}
	}
	for _, source := range []string{"", "#!lua", " return 1", "if a then return end\nreturn 2", "f() g(", "f()\rg()", "--#line 1 a\nf() g()"} {
		if got := Split(source); got != source {
			t.Errorf("Split(%q) = %q, want it unchanged", source, got)
		}
	}
}
