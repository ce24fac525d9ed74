package static_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/scripting/internal/static"
	"github.com/evald/evald/scripting/lua/syntax"
)

func commands(source string) []static.Command {
	tree := syntax.ParseValid("local module, g = redis.register_module{}, redis.require('other').g\n" + source)
	return static.Analyse(tree, func(e syntax.Expr) *syntax.Function {
		f, _ := syntax.Follow(e).(*syntax.Function)
		return f
	}).Commands()
}

func TestCommands(t *testing.T) {
	const declare = "local function f(name) module.command{syntax = name} end "
	for source, want := range map[string]string{
		declare + "f('A') f('B' .. 'C')":                           "a bc",
		declare + "f('A') f(g())":                                  "a ?",
		declare + "f('A') g(f)":                                    "a ?",
		declare + "for _, name in ipairs{'A', 'B'} do f(name) end": "a b",
		declare + "for name, on in pairs{A = true, B = false} do f(on and name or 'C') end":         "a c",
		declare + "for _, list in ipairs{{'A'}, {'B'}} do for _, s in ipairs(list) do f(s) end end": "a b",
		declare + "for _, name in ipairs{'A', 'B'} do if g(name) then f(name) end end":              "?",
		declare + "local t = {name = 'A', other = 1} t.other = 2 f(t.name)":                         "a",
		declare + "local t = {name = 'A'} g(t) f(t.name)":                                           "?",
		declare + "local t = {name = 'A'} local function h() return t end h().name = 'B' f(t.name)": "?",
		"local function f(name) module.command{syntax = name} f(name .. 'X') end":                   "?",
	} {
		var names []string
		for _, c := range commands(source) {
			if c.Signature == nil {
				names = append(names, "?")
			} else {
				names = append(names, c.Signature.Name)
			}
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%s\ndeclares %q, want %q", source, got, want)
		}
	}
}

// A source of 30 lines declares 2^30 commands, or one with a name of 2^30 bytes.
func TestWorkIsBounded(t *testing.T) {
	helpers, texts := "local function f0(s) module.command{syntax = s} end\n", "local s0 = 'A'\n"
	for i := range 30 {
		helpers += fmt.Sprintf("local function f%d(s) f%d(s) f%[2]d(s) end\n", i+1, i)
		texts += fmt.Sprintf("local s%d = s%d .. s%[2]d\n", i+1, i)
	}
	for _, source := range []string{helpers + "f30('A')", texts + "module.command{syntax = s30}"} {
		if list := commands(source); len(list) > 100_000 || list[0].Signature != nil {
			t.Errorf("found %d commands, and the first has the signature %v", len(list), list[0].Signature)
		}
	}
}
