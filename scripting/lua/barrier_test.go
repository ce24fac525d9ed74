package lua

import (
	"fmt"
	"runtime"
	"testing"
)

// keptFunctions runs source, and makes the two functions that it returns the globals put and get. Nothing tells the state that they
// can keep values.
func keptFunctions(t *testing.T, s *State, source string) {
	t.Helper()
	s.SetGlobal("cell", s.NewNative("cell", func(c *Call) int {
		return c.Return1(c.NewFunction("cell", func(c *Call) int {
			if c.Has(1) {
				c.SetUpvalue(1, c.Arg(1))
			}
			return c.Return1(c.Upvalue(1))
		}, Nil))
	}))
	if e := s.Run(mustLoad(t, s, source), func(c *Call) {
		s.SetGlobal("put", c.Arg(1))
		s.SetGlobal("get", c.Arg(2))
	}); e != nil {
		t.Fatal(e)
	}
}

func TestWriteBarrier(t *testing.T) {
	const loop = "for i = 1, 200 do "
	for name, c := range map[string]struct{ state, put, get string }{
		"variable":         {"local x", "x = v", "x"},
		"field":            {"local t = {x = 0}", "t.x = v", "t.x"},
		"new field":        {"local t = {}", "t.x = v", "t.x"},
		"element":          {"local t = {0}", "local i = 1 t[i] = v", "t[1]"},
		"constant index":   {"local t = {0}", "t[1] = v", "t[1]"},
		"key":              {"local t = {}", "t[next(t) or 1] = nil t[v] = true", "(next(t))"},
		"append":           {"local t = {}", "table.insert(t, v)", "t[#t]"},
		"insert":           {"local t = {0, 0, 0, nil}", "table.insert(t, 1, v)", "t[1]"},
		"rawset":           {"local t = {}", "rawset(t, 'x', v)", "t.x"},
		"metatable":        {"local t = {}", "setmetatable(t, {v})", "getmetatable(t)[1]"},
		"__newindex":       {"local t = {}", "setmetatable({}, {__newindex = t}).x = v", "t.x"},
		"global":           {"local t = {}", "setfenv(function() x = v end, t)()", "t.x"},
		"proxy":            {"local u = newproxy(true)", "getmetatable(u).x = v", "getmetatable(u).x"},
		"native's upvalue": {"local f = cell()", "f(v)", "f()"},
		"coroutine":        {"local f = coroutine.wrap(function(x) while true do x = coroutine.yield(x) or x end end)", "f(v)", "f()"},
		"open upvalue":     {"local f = coroutine.wrap(function(x) coroutine.yield(function(v) x = v or x return x end) end)()", "f(v)", "f()"},
		"loop's field":     {"local t = {x = 0}", "local o = {x = 0} " + loop + "if i > 190 then o = t end o.x = v end", "t.x"},
		"loop's element":   {"local t = {0}", "local o = {0} " + loop + "if i > 190 then o = t end o[1] = v end", "t[1]"},
		"loop's variable":  {"local x", loop + "if i > 100 then x = v end end", "x"},
		"inlined call":     {"local x local function set(v) x = v end", loop + "if i > 100 then set(v) end end", "x"},
	} {
		t.Run(name, func(t *testing.T) {
			s, writes := New(), 0
			s.SetCompile(CompileEverything)
			s.OnSharedWrite(func() { writes++ })
			keptFunctions(t, s, c.state+" return function(v) "+c.put+" end, function() return "+c.get+" end")
			for i := range 6 {
				runtime.GC() // loops are interpreted while the collector marks
				writes = 0
				if got := answer(s, fmt.Sprintf("put({'mine' .. %d})", i)); got != "" || writes != 1 {
					t.Fatalf("call %d: put = %q with %d shared writes, want no result and 1", i, got, writes)
				}
				answer(s, "local t, n = {}, 0 local function f() n = n + 1 t[n] = {'secret' .. n} end for i = 1, 200 do f() end")
				if writes != 1 {
					t.Fatal("a run's writes to its own objects count as shared")
				}
				if got := answer(s, fmt.Sprintf("return get()[1] == 'mine%d'", i)); got != "b:true" {
					t.Fatalf("call %d: the stored value is intact: %s", i, got)
				}
			}
		})
	}
}

// These writes store nothing of the run, but the host must still learn of them.
func TestWriteBarrierReportsEveryChange(t *testing.T) {
	for _, change := range []string{"table.sort(t)", "table.sort(t, function(a, b) return a < b end)", "table.remove(t, 1)", "words()"} {
		s, writes := New(), 0
		s.OnSharedWrite(func() { writes++ })
		keptFunctions(t, s, "local t, words = {3, 1, 2}, ('a b'):gmatch('%a') return function() "+change+" end")
		if got := answer(s, "put() put()"); got != "" || writes != 1 {
			t.Errorf("%s = %q with %d shared writes, want no result and 1", change, got, writes)
		}
	}
}

func TestFailedRunClosesItsUpvalues(t *testing.T) {
	s := New()
	keptFunctions(t, s, "local f return function(v) f = v end, function() return f() end")
	answer(s, "local mine = 7 put(function() return mine end) error('failed')")
	if got := answer(s, "local secret = 42 return (get())"); got != "n:7" {
		t.Errorf("the variable of a failed run = %s, want 7", got)
	}
}

func TestResumeKeepsWhatTheHostHasSetUp(t *testing.T) {
	s, writes := New(), 0
	s.SetGlobal("pause", s.NewNative("pause", func(*Call) int {
		var run Suspended
		s.Suspend(&run)
		keptFunctions(t, s, "local t = {} return function(v) t.x = v end")
		s.Guard(func() { writes++ }, nil, s.Global("put"))
		s.FilterInputs(func(*Call, string, float64) float64 { return 5 })
		s.Resume(&run)
		return 0
	}))
	answer(s, "pause()")
	if got := answer(s, "put(1) return os.clock()"); got != "n:5" || writes != 1 {
		t.Errorf("the filtered clock = %s with %d guarded writes, want 5 and 1", got, writes)
	}
}

func TestOpenBarrierStillProtectsTables(t *testing.T) {
	s := New()
	s.SetCompile(CompileEverything)
	keptFunctions(t, s, "local n return function(t) n = 1 local o = {pi = 3} for i = 1, 200 do if i == 200 then o = t end o.pi = i end end, "+
		"{pi = 3}")
	guard := s.Guard(nil, nil, s.Global("get"))
	for range 3 {
		runtime.GC()
		if got := answer(s, "put({pi = 3}) return (pcall(put, math))"); got != "b:false" || guard.Broken() {
			t.Fatalf("a write to math succeeds: %s; the guard is broken: %t", got, guard.Broken())
		}
	}
	if got := answer(s, "put(get)"); got != "" || !guard.Broken() {
		t.Errorf("a write to a guarded table = %q, and is noticed: %t", got, guard.Broken())
	}
}
