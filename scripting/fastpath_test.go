package scripting

import (
	"strings"
	"testing"
)

// The interpreter reads fields in place. Each case reads one, makes the value move or change, and reads it again.
func TestFieldsFollowTheirValue(t *testing.T) {
	for name, change := range map[string]string{
		"field":          "v.a = 2",
		"buffer, field":  "b:set_u8(0, 7) v.a = 2",
		"field, buffer":  "b:set_u8(0, b:u8(0)) v.a = 2 b:set_u8(0, 7) assert(b:read(0, 1) == '\\7')",
		"array, field":   "local x = b:array('u8') local old = x[1] v.a = 2 b:set_u8(0, 7) assert(old == 0 and x[1] == 7)",
		"growth":         "b:resize(5000) v.a = 2",
		"nested command": "redis.call('M.SET', key, 2)",
		"replacement":    "redis.call('DEL', key) redis.call('M.NEW', key, 8) redis.call('M.SET', key, 2)",
		"create":         "T.create(key) assert(v.a == 0) v.a = 2",
		"other type":     "v:delete() U.create(key).a = 2 assert(v.b == 0)",
		"failed open":    "assert(not U.find(key)) v.a = 2",
		"NaN":            "v.b = 0/0 assert(v.b ~= v.b and type(v.b) == 'number') v.a = 2",
	} {
		for _, size := range []string{"8", "200", "2000"} { // lengths of one and two bytes inline, and an object
			w := newWorld(t)
			w.do("FUNCTION", "LOAD", `#!lua name=m
				local m = redis.register_module{}
				local T, U = m.type{name = 't', fields = {'a', 'b'}}, m.type{name = 'u', fields = {'b', 'a:number'}}
				m.command{syntax = 'M.NEW key n:integer', callback = function(key, n) T.create(key):buffer(1):resize(n) end}
				m.command{syntax = 'M.SET key n:integer', callback = function(key, n) T.open(key).a = n end}
				m.command{syntax = 'M.GET key', callback = function(key) return (T.find(key) or U.open(key)).a end}
				m.command{syntax = 'M.TRY key fail:integer', callback = function(key, fail)
					local v = T.open(key)
					local b = v:buffer(1)
					local before = v.a
					`+change+`
					m.check(fail == 0, 'ERR failed')
					return {before, v.a}
				end}`)
			w.do("M.NEW", "k", size)
			w.do("M.SET", "k", "1")
			if got := w.do("M.TRY", "k", "1") + w.do("M.GET", "k"); got != "-ERR failed\r\n:1\r\n" {
				t.Errorf("%s, %s bytes: rolled back = %q, want the error and 1", name, size, got)
			}
			if got := w.do("M.TRY", "k", "0") + w.do("M.GET", "k"); got != "*2\r\n:1\r\n:2\r\n:2\r\n" {
				t.Errorf("%s, %s bytes: replies = %q, want [1 2] and 2", name, size, got)
			}
		}
	}
}

// A command reuses the places of its last call's arguments only if their text did not matter.
func TestCallsWithAsManyArguments(t *testing.T) {
	w := newWorld(t)
	w.do("FUNCTION", "LOAD", `#!lua name=m
		local m = redis.register_module{}
		local function show(...) return {ok = cjson.encode({...})} end
		m.command{syntax = 'M.OPTIONS x [A a] [B b]', callback = show}
		m.command{syntax = 'M.COUNTED n:count x... y...', callback = show}
		m.command{syntax = 'M.PAIRS (x n:integer)...', callback = show}`)
	for _, c := range [][2]string{
		{"M.OPTIONS 1", `+["1"]`}, {"M.OPTIONS 1 A 2", `+["1","2"]`}, {"M.OPTIONS 1 B 2", `+["1",null,"2"]`},
		{"M.OPTIONS 1 C 2", "-ERR syntax error"}, {"M.OPTIONS 2", `+["2"]`},
		{"M.COUNTED 1 a b c", `+[["a"],["b","c"]]`}, {"M.COUNTED 2 a b c", `+[["a","b"],["c"]]`},
		{"M.PAIRS a 1", `+[["a"],[1]]`}, {"M.PAIRS a 1 b", "-ERR wrong number"}, {"M.PAIRS a 1 b", "-ERR wrong number"},
		{"M.PAIRS b 2", `+[["b"],[2]]`}, {"M.PAIRS b x", "-ERR n is not"},
	} {
		if got := w.do(strings.Fields(c[0])...); !strings.HasPrefix(got, c[1]) {
			t.Errorf("%s = %q, want %q", c[0], got, c[1])
		}
	}
}

func TestConstantAsLeftOperand(t *testing.T) {
	w := newWorld(t)
	got := w.do("EVAL", `local function pair(a, b) return type(a) .. type(b) end
		local x, s, t = 4, '4', setmetatable({}, {__add = pair, __sub = pair, __mul = pair, __div = pair})
		return {ok = table.concat({1 + x, 1 - x, 2 * x, 2 / x, 1 + s, 1 - s, 2 * s, 2 / s, 1 + t, 1 - t, 2 * t, 2 / t}, ' ')}`, "0")
	if want := "+5 -3 8 0.5 5 -3 8 0.5" + strings.Repeat(" numbertable", 4) + "\r\n"; got != want {
		t.Errorf("reply = %q, want %q", got, want)
	}
}
