package changes

import (
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/scripting/lua/syntax"
)

// marked shows each changed piece of a version as a ^ where it begins.
func marked(source string, pieces []Piece) string {
	for i := len(pieces) - 1; i >= 0; i-- {
		source = source[:pieces[i].offset] + "^" + source[pieces[i].offset:]
	}
	return source
}

func TestBetween(t *testing.T) {
	for _, want := range [][2]string{
		{"f(1) -- a\nreturn 'x'", "f( 1.0 );\n\n--[[b]] return \"x\""},
		{"if a then ^return -1 end return 0", "if a then ^return -2 end return 0"},
		{"^if a < 1 then return 1 end", "^if a <= 1 then return 1 end"},
		{"if a then f() elseif ^b then g() end", "if a then f() elseif ^c then g() end"},
		{"return f(a or ^0, 1)", "return f(a or ^1, 1)"},
		{"^return f(a or 0, 1)", "^return f(a or 0, 2)"},
		{"if a then f() ^g() h() end", "if a then f() h() end"},
		{"if a then f() ^g() else h() end", "if a then f() else ^g() h() end"},
		{"local function f(a, b) ^g(a) h(b) end", "local function f(b, a) ^g(a) h(b) end"},
		{"repeat f() until ^a", "repeat f() until ^b"},
		{"^f() g() ^h()", "^F() g() ^H()"},
		{"^return {a, b}", "^return {[a] = b}"},
		{"^f(g(a), b)", "^f(g(a, b))"},
		{"#!lua\n^f() g()", "#!lua flags=no-writes\n^f() g()"},
		{"^f()", "^f("},
	} {
		sources := [2]string{strings.ReplaceAll(want[0], "^", ""), strings.ReplaceAll(want[1], "^", "")}
		for side, pieces := range Between(sources) {
			if got := marked(sources[side], pieces); got != want[side] {
				t.Errorf("changes = %q, want %q", got, want[side])
			}
			text := Instrument(sources[side], pieces, "p", 0)
			if _, err := syntax.Parse(text, ""); err != nil && text != "f(" || strings.Count(text, "\n") != strings.Count(sources[side], "\n") {
				t.Errorf("instrumented source %q: %v", text, err)
			}
		}
	}
}

func TestOnlyFunctionsAreShared(t *testing.T) {
	const source = "%slocal function f() return %[2]d end\nreturn %[2]d"
	a := Between([2]string{fmt.Sprintf(source, "", 1), fmt.Sprintf(source, "", 2)})[1]
	b := Between([2]string{fmt.Sprintf(source, "g()\n", 1), fmt.Sprintf(source, "g()\n", 2)})[1]
	if a[0].Shared == "" || a[0].Shared != b[0].Shared || a[1].Shared != "" || b[1].Line != 3 {
		t.Errorf("pieces = %+v and %+v", a, b)
	}
}
