// A generator of random loop programs that end, for comparing compiled loops with the interpreter.
package lua

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// loopPrelude declares what the programs work on. The host's functions are in compiler_host_test.go.
const loopPrelude = `local band, bxor, floor, min, byte = bit.band, bit.bxor, math.floor, math.min, string.byte
local class = {z = 7, get = function(self, k) return self.x + k end}
class.__index = class
local T, U, H = {3, 1, 4, 1.5, 9, 2, 6, 5}, {}, {[0] = 1, [100] = 2, [-3] = 4, [2^47] = 5, a = 1, bb = 2}
H[int64.new(2^48)] = 6
local O, P = setmetatable({x = 1, y = 2.5}, class), {y = 0, z = 1, w = 2, x = 3, get = class.get}
local M = setmetatable({1, nil, 3}, {__index = function(_, k) return 11 end, __newindex = function(_, k, v) U.last = v end})
local mixed = {1, 'a', false, 2.5, T, true, 'b' .. 'b', floor, '12', O, int64.new(5), -0, ('x'):rep(70), ('x'):rep(70), math}
local odd = {0, -1 * 0, 1 / 0, -1 / 0, 0 / 0, -(0 / 0), 2^53, -2^52, 2^52 - 1, 2^51 + 1, 2^31, -2^31, 2^63, 1e-310, 0.5, -2.5}
odd[2] = -odd[1]
local S, A, B, F, buf = 'hello, world', array(%d, 8), array(%d, 8), array(%d, 8), buffer(24)
local layout, fixed = {x = 0, y = 8, z = 16}, freeze{x = 4, y = 0.5, z = -2, 6, 7, name = 'a', list = {1, 2}}
local V, W, short = value(24, layout, buf, buffer(32)), value(24, {z = 0, x = 8, y = 16}, buffer(40), buf), value(16, layout)
local handles = {V, W, short, A, buf, buffer(23), buffer(9), newproxy()}
local u1, u2, sum, seven, half = 1, 2.5, 0, 7, 0.5
local function see(v) sum = digest(sum, v) end
`

type loopWriter struct {
	*rand.Rand
	strings.Builder
	numbers, others, functions []string // in scope
	names, loops, budget       int
	risk                       int // one in so many operands may cause an error
}

func randomLoops(r *rand.Rand) string {
	w := &loopWriter{Rand: r, numbers: []string{"u1", "u2"}, risk: 10 << r.IntN(7)}
	whole := r.IntN(2) == 0 // the host calls main, whose upvalues are closed by then
	if whole {
		w.WriteString("local main, report = (function() ")
	}
	fmt.Fprintf(w, loopPrelude, r.IntN(4), r.IntN(4), 4+r.IntN(2))
	for range r.IntN(4) {
		w.function()
	}
	w.WriteString("local function main(" + w.pick("round", "round", "round, ...") + ")\n")
	w.numbers = append(w.numbers, "round")
	for range 1 + r.IntN(14) {
		w.declare(&w.numbers, "{number}")
	}
	w.declare(&w.others, "{any}")
	for range r.IntN(3) {
		w.function()
	}
	w.budget = 3 + r.IntN(25)
	const report = "emit(u1, u2, sum) for _, t in ipairs({T, U, H, O, P, M}) do for k, v in pairs(t) do emit(k, v) end end"
	results := "return " + strings.Join(append(w.numbers, w.others...), ", ") + " end"
	if whole {
		for range r.IntN(3) {
			w.line("do")
			w.block("end")
			w.budget += 3
		}
		w.line(w.pick(results, results, "return {function}({var}, {number}) end", "return {number} end", "end"))
		w.line("return main, function() " + report + " end end)() for round = 1, 40 do emit(pcall(callback, main, round)) end report()")
		return w.String()
	}
	w.loop()
	w.line(results)
	w.line("for round = 1, 5 do emit(" + w.pick("pcall(main, round)", "coroutine.resume(coroutine.create(main), round, 2)") +
		") end " + report)
	return w.String()
}

func (w *loopWriter) pick(list ...string) string { return list[w.IntN(len(list))] }

func (w *loopWriter) line(template string) { w.WriteString(w.expand(template, 3) + "\n") }

func (w *loopWriter) name() string {
	w.names++
	return fmt.Sprint("v", w.names)
}

func (w *loopWriter) declare(list *[]string, template string) {
	name := w.name()
	w.line("local " + name + " = " + template)
	*list = append(*list, name)
}

// expand replaces each {symbol} by one of its rules.
func (w *loopWriter) expand(template string, depth int) string {
	before, rest, found := strings.Cut(template, "{")
	if !found {
		return template
	}
	symbol, after, _ := strings.Cut(rest, "}")
	if rule := w.rule(symbol, depth); rule != "" {
		return before + w.expand(rule, depth-1) + w.expand(after, depth)
	}
	return before + "{" + w.expand(rest, depth)
}

func (w *loopWriter) rule(symbol string, depth int) string {
	risky := depth > -3 && w.IntN(w.risk) == 0
	switch symbol {
	case "var":
		return w.numbers[max(w.IntN(len(w.numbers)), w.IntN(len(w.numbers)))]
	case "other":
		return w.pick(append([]string{"U.other"}, w.others...)...)
	case "function":
		return w.pick(append([]string{"min", "O:get"}, w.functions...)...)
	case "table":
		return w.pick("T", "T", "U", "U", "H", "M", "({var} % 2 == 0 and T or H)")
	case "object":
		if risky {
			return "handles[{index}]"
		}
		return w.pick("O", "P", "({var} % 2 == 0 and O or P)")
	case "value":
		if risky {
			return "handles[{index}]"
		}
		return w.pick("V", "W", "({var} % 2 == 0 and V or W)")
	case "buffer":
		if risky {
			return w.pick("handles[{index}]", "V:buffer({index} - 2)", "V.buffer")
		}
		return w.pick("buf", "buf", "{value}:buffer(1)", "{value}:buffer(band({var}, 2) + 1)")
	case "half":
		if risky {
			return w.pick("{number}", "2^32 - band({var}, 1)", "band({var}, 1) - 1")
		}
		return w.pick("{index}", "2^32 - {index}", "5")
	case "text":
		if risky {
			return "{any}"
		}
		return w.pick("S", "mixed[13]", "fixed.name", "''")
	case "array":
		return w.pick("A", "B", "F", "({var} % 3 == 0 and A or F)")
	case "index":
		if risky {
			return w.pick("{var}", "{var} % 10", "{number}", "9", "0", "band({var}, 31)")
		}
		return w.pick("band({var}, 7) + 1", "band({number}, 7) + 1", "bit.tobit({var}) % 8 + 1", "1", "8")
	case "key":
		return w.pick("{index}", "{index}", "band({var}, 31) - 4", "'a'", "mixed[band({var}, 7) + 1]", "2^(band({var}, 1) + 47)")
	case "any":
		return w.pick("mixed[band({var}, 15)]", "mixed[band({var}, 15)]", "{other}", "{number}", "nil", "'bb'", "{table}[{key}]",
			"({test})", "type({other})", "({other} or {var})", "({other} and S)")
	case "test":
		return w.pick("{number} < {number}", "{var} <= {number}", "{var} > {var}", "{number} == {number}", "{var} % 3 ~= 0", "{other}",
			"{any} == {any}", "not ({var} >= 3)", "{var} < 5 and {var} > 1", "{other} or {var} % 2 == 0", "type({any}) == 'number'",
			"{buffer}:has({index} * 3, {index} * 30"+w.pick("", "", ", {other}")+")", "{buffer}:has({index} - 2, {index} - 1)")
	case "number":
		return w.number(depth, risky)
	}
	return ""
}

func (w *loopWriter) number(depth int, risky bool) string {
	switch n := w.IntN(20); {
	case risky:
		return w.pick("{any}", "{other}", "mixed[{index}]", "odd[band({var}, 15) + 1]", "odd[band({var}, 15) + 1]", "A[{var}]")
	case n < 3:
		return w.pick("0", "1", "2", "3", "7", "(-1)", "(-5)", "0.5", "31", "256", "2^32", "1000003", "2^50", "2^51", "1e15")
	case n < 8 || depth <= 0:
		return "{var}"
	case n < 13:
		return "({number} " + w.pick("+", "+", "-", "-", "*", "*", "%", "/") + " {number})"
	case n < 14:
		return w.pick("{value}."+w.pick("x", "y", "z"), "{value}.x", "{buffer}:size()", "hash32({text}, {half})",
			"hash64({text}, {half}, {half})",
			"select(2, hash64({text}, 1, {half}))", "fixed."+w.pick("x", "y", "z"), "fixed[2]", "fixed.list[1]", "seven", "half", "where()",
			"check({var}, 'no')", "check({test} and 1 or {other} and 2)", "({var} + '1')", "tonumber(int64.new(3) + {index})")
	case n < 17:
		return w.pick("(tonumber({table}[{key}] or 0) or 1)", "T[{index}]", "{array}[{index}]", "{object}."+w.pick("x", "y", "z"), "#{table}",
			"#S", "#{array}", "byte(S, {index})", "S:byte({index})", "{buffer}:"+w.accessor()+"(8 + {index})", "{function}({number}, {number})",
			"{function}({var}, {function}({var}, 1))", "{object}:get({var})")
	}
	return w.pick("(-{var})", "{var}^2", "2^({var} % 60)", "({number} % 7)", "({number} % 16)", "floor({number} / 2)",
		w.pick("math.ceil", "math.abs", "math.sqrt", "bit.bnot", "bit.tobit", "tonumber", "math.sin")+"({number})",
		w.pick("band", "bxor", "bit.bor", "min", "math.max")+w.pick("({number}, {number})", "({var}, {number}, {var}, {var}, 3, {var})"),
		"bit."+w.pick("lshift", "rshift", "arshift", "rol", "ror")+"({number}, {number})", "({test} and {number} or {number})")
}

func (w *loopWriter) accessor() string { return w.pick("u8", "u16", "u32", "i32", "f32", "f64") }

// block writes statements in a scope with some more number variables, and then its end.
func (w *loopWriter) block(end string, variables ...string) {
	numbers, others, functions := w.numbers, w.others, w.functions
	w.numbers = append(w.numbers, variables...)
	for n := 1 + w.IntN(6); n > 0 && w.budget > 0; n-- {
		w.budget--
		w.statement()
	}
	w.line(end)
	w.numbers, w.others, w.functions = numbers, others, functions
}

func (w *loopWriter) function() {
	name, a, b, loops := w.name(), w.name(), w.name(), w.loops
	w.line(fmt.Sprintf("local function %s(%s, %s, missing)", name, a, b))
	w.loops, w.budget = 0, w.IntN(4)
	w.block(w.pick("return {number}", "return {var}, {number}", "return {function}({number}, {var})", "return missing or {var}")+" end", a, b)
	w.functions, w.loops = append(w.functions, name), loops
}

func (w *loopWriter) loop() {
	i, j, n := w.name(), w.name(), fmt.Sprint(2+w.IntN(24>>w.loops))
	w.loops++
	switch w.IntN(8) {
	case 0:
		w.line("local " + i + " = 0 while " + i + " < " + n + " do " + i + " = " + i + " + 1 local " + j + " = " + i)
		w.block("end", j)
	case 1:
		w.line("local " + i + " = 0 repeat " + i + " = " + i + " + 1 local " + j + " = " + i)
		w.block("until "+i+" > "+n+w.pick("", " or {test}"), j)
	case 2:
		w.line("for " + i + ", " + j + " in " + w.pick("ipairs(odd)", "ipairs(T)", "pairs(odd)") + " do")
		w.block("end", i, j)
	default:
		w.line("for " + i + " = " + w.pick("1, "+n, "1, "+n, n+", -2, -1", "0, 3, 0.25", "1, {index} % 9", "2^52 - 3, 2^52 + 3", "1, 4.5",
			"4, band({var}, 7), band({var}, 2) - 1", "1, 9, {test} and 2 or 3") + " do")
		w.block("end", i)
	}
	w.loops--
}

func (w *loopWriter) statement() {
	switch n := w.IntN(24); {
	case n < 3 && w.loops < 3:
		w.loop()
	case n < 5:
		w.line("if {test} then")
		w.block("else")
		w.block("end")
	case n < 7:
		w.declare(&w.numbers, "{number}")
	case n < 8:
		w.declare(&w.others, "{any}")
	case n < 9 && w.loops > 0:
		w.line("if {test} then " + w.pick("break", "break", "return {var}") + " end")
	case n < 15:
		w.line(w.pick("{var} = {number}", "{var} = {number} % 1000", "if {test} then {var} = {number} end", "{other} = {any}",
			"{var}, {var}, {var} = {var}, {var}, {var}", "{var}, {other} = {function}({var}, {number})"))
	case n < 21:
		w.line("do " + w.pick("T[{index}] = {number}", "U[{key}] = {any}", "H[{key}] = {any}", "M[{key}] = {var}", "U[#U + 1] = {number}",
			"U[#U] = nil", "{object}.x = {number}", "O.z = {var} % 2 == 0 and 1 or nil", "{array}[{index}] = band({number}, 255)",
			"F[{index}] = {number}", "{array}[{index}] = {index} * 30", "{buffer}:set_"+w.accessor()+"(8 + {index}, {index} * 30)",
			"{value}."+w.pick("x", "y", "z")+" = {number}", "for i = 1, 50 do {array}[i % 8 + 1] = i V.y = i end") + " end")
	default:
		w.line(w.pick("see({any})", "see({number})", "relocate()", "{other} = { {var}, {function}(1, 2) }", "see({var} .. '')",
			"U.f = function() return {var} end see(U.f())", "{var} = select('#', unpack(T, 1, band({var}, 3)))",
			"{var}, {var} = hash64({text}, {half}, 1)"))
	}
}
