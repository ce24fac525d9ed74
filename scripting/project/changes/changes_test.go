package changes

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/scripting/lua"
)

// marked shows each changed piece of a version as a ^ where it begins.
func marked(source string, pieces []Piece) string {
	for _, p := range slices.Backward(pieces) {
		source = source[:p.Offset] + "^" + source[p.Offset:]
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

// Each case is the new version, in which the old one has 1 for 2.
func TestLibraries(t *testing.T) {
	for _, want := range []string{
		"local A, f = 2, function() end local function g() ^h(A) i() return x or ^A end",
		"local A = 2 local B = A * 60 local C = 3 r(function() ^h(B) h(C) end)",
		"local A = x or 2 r(function() ^h(A) end)",
		"local T = {a = 2, b = 3} r(function() ^h(T.a) h(T.b) ^h(T) ^h(T[k]) end)",
		"local T = {2, b = 3} r(function() ^h(T.b) end)",
		"local T = {} r(function() ^h(T.a.x) h(T.b) ^h(T) end) T.a.x = 2",
		"local T = {} table.insert(T, 2) r(function() ^h(T[3]) end)",
		"local T = {} for i = 0, 2 do T[i] = i end r(function() ^h(T[3]) end)",
		"local function m(n) ^return n * 2 end local A = m(3) r(function() ^h(A) m(4) end)",
		"r('name', 2, function() ^h() i() end) r('other', function() h() end)",
		"local function f() ^h() end local function g() h() end r('name', f, 2) r('other', g)",
		"local M = {f = function() ^h() end, g = function() h() end} function M.i() ^h() end r(2, M.f, M.i)",
		"local A, B if x then B = 3 elseif y > 2 then A = 5 r('name', function() ^h() end) end r(function() ^h(A) h() end)",
		"local function make(n) ^return function() ^h(n) end end r('name', make(2))",
	} {
		source := strings.ReplaceAll(want, "^", "")
		pieces, changed := new(Libraries).Between("l", [2]string{strings.Replace(source, "2", "1", 1), source})
		if got := marked(source, pieces[1]); got != want || !changed || len(pieces[0]) != len(pieces[1]) {
			t.Errorf("changes = %q and %d old ones, want %q", got, len(pieces[0]), want)
		}
	}
	const reader = " r(function() h(A, B) end)"
	pieces, _ := new(Libraries).Between("l", [2]string{"local A = 1 local B = 2" + reader, "local B = 2 local A = 1" + reader})
	if pieces[1] != nil {
		t.Errorf("moving a declaration affects %+v", pieces[1])
	}
}

func TestChangedExports(t *testing.T) {
	const want = "local A = redis.require('a') local B = A.delay * 60 " +
		"r(function() ^h(A.delay) h(A.other) ^h(B) ^h(redis.require('a').delay) h(redis.require('b').delay) end)"
	for _, old := range []string{"redis.export{delay = 1, other = 3}", "local M = {other = 3} M.delay = 1 redis.export(M)",
		"local D = 1 local M = {delay = D, other = 3} redis.export(M)", "redis.export{other = 3, --[[1]] }"} {
		var l Libraries
		l.Between("a", [2]string{old, strings.NewReplacer("--[[1]]", "delay = 2", "1", "2").Replace(old)})
		source := strings.ReplaceAll(want, "^", "")
		if pieces, changed := l.Between("user", [2]string{source, source}); marked(source, pieces[1]) != want || !changed {
			t.Errorf("after a change of %q: %q, want %q", old, marked(source, pieces[1]), want)
		}
	}
}

// The VM reports the offset of a piece exactly if it has run. Those with ^ do not.
func TestPiecesHaveProbes(t *testing.T) {
	const want = `local a, T = true, {k = 1}
		local function f(x) return x end
		local function never() ^do end ^return 1 end
		if not a then ^local z elseif a or ^(f(1)) then f(a and -1, a or ^0, {a and T.k}) elseif ^true then ^f() end
		while true do if a or ^T then break end ^f() end
		for i = 1, 2 do if i == 5 then ^f() end break end
		repeat local x until a and true
		repeat break until ^a
		function T.m() ^return end
		return not a and ^f() or nil`
	source := strings.ReplaceAll(want, "^", "")
	s := lua.New()
	p, err := s.LoadProbed(source, "@x", nil)
	if err != nil {
		t.Fatal(err)
	}
	p.MarkProbes()
	if e := s.Run(p, nil); e != nil {
		t.Fatal(e)
	}
	reached := p.AppendReached(nil)
	missed := slices.DeleteFunc(split(source), func(p Piece) bool { return slices.Contains(reached, p.Offset) })
	if got := marked(source, missed); got != want {
		t.Errorf("pieces that have not run:\n%s\nwant\n%s", got, want)
	}
}
