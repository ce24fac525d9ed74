package lua

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"weak"
)

// TestReusedClosures: closures and upvalues that served an earlier run are as good as new, whatever that run did with them.
func TestReusedClosures(t *testing.T) {
	s := New()
	// Each variable of a loop is captured by a closure of its own, by two closures, or by none, and more of them than are kept for reuse.
	const source = `
		local n, made = %d, {}
		for i = 1, n do
			local v, w = i * 10, i
			if i %% 3 == 0 then made[#made + 1] = function() v = v + 1 return v end end
			if i %% 2 == 0 then
				local inner = function() v = v + 1 return v + w end
				made[#made + 1] = function() return inner() end
			end
		end
		local sum, seen = 0, {}
		for _, f in ipairs(made) do
			assert(not seen[f])
			seen[f] = true
			sum = sum + f()
		end
		for _, f in ipairs(made) do sum = sum * 3 %% 1000003 + f() end
		return #made .. ' ' .. sum`
	for _, n := range []int{2, 40, 3, 7, maxPooled + 100, 1, 12, 6} {
		script := fmt.Sprintf(source, n)
		want := answer(New(), script)
		for range 3 {
			if got := answer(s, script); got != want {
				t.Errorf("%d variables: %s, on a new state %s", n, got, want)
			}
			answer(s, "local x = {} local function f() x.f = f error(f) end local g = coroutine.wrap(function() f() end) setfenv(f, x) g()")
		}
	}
}

// TestReuseLetsGo: a value that only the last run's closures refer to is not kept by them.
func TestReuseLetsGo(t *testing.T) {
	s := New()
	answer(s, "local big = ('x'):rep(100) local function f() return big end local function g() return f() end return g()")
	for _, c := range s.reuse.closures.objects {
		if c != nil && *c != (closure4{}) {
			t.Error("a closure still refers to something")
		}
	}
	for _, u := range s.reuse.upvalues.objects {
		if u != nil && *u != (upvalue{}) {
			t.Error("an upvalue still refers to something")
		}
	}
}

// TestKeepAlive: what the host lets outlive a run is not used again.
func TestKeepAlive(t *testing.T) {
	s := New()
	var kept Value
	s.SetGlobal("keep", s.NewNative("keep", func(c *Call) int {
		s.KeepAlive()
		kept = c.Arg(1)
		return c.Return0()
	}))
	answer(s, "local n = 0 local function up() n = n + 1 return n end local function twice() up() return up() end keep(twice)")
	for want := 2; want < 12; want += 2 {
		if got := answer(s, "local a, b = 1 local function f() return a end local function g() b = f() return b end return g()"); got != "n:1" {
			t.Fatal(got)
		}
		got := 0
		if e := s.CallFunction(kept, func(c *Call) { got = int(c.Arg(1).Number()) }); e != nil {
			t.Fatal(e)
		}
		if got != want {
			t.Errorf("the kept function returned %d, not %d", got, want)
		}
	}
}

// TestReusedStrings: long strings that lie where those of an earlier run lay are as good as new ones.
func TestReusedStrings(t *testing.T) {
	s := New()
	run := func(source string, reuse bool) (answers []string) {
		p, err := s.Load(source, "@user_script")
		if err != nil {
			t.Fatal(err)
		}
		if reuse {
			s.ReuseMemory()
		}
		if e := s.Run(p, func(c *Call) {
			for i := range c.N() {
				answers = append(answers, c.Arg(i+1).Str())
			}
		}); e != nil {
			t.Fatal(e)
		}
		return answers
	}
	for round := range 40 {
		var source strings.Builder
		var want []string
		source.WriteString("return ''")
		for i := range round % 12 { // more of them than are kept
			n, c := 10_000+7919*(round*i%23), 'a'+rune((round+i)%26)
			fmt.Fprintf(&source, ", ('%c'):rep(%d)", c, n)
			want = append(want, strings.Repeat(string(c), n))
		}
		if got := run(source.String(), round%5 > 0)[1:]; !slices.Equal(got, want) {
			t.Fatalf("round %d: other strings", round)
		}
	}

	kept := run("return ('x'):rep(50000)", true)[0]
	if run("return ('y'):rep(50000)", true); kept != strings.Repeat("x", 50000) {
		t.Errorf("a later run has changed a result of Str to %.10q", kept)
	}
	for i := range 3 * patternCacheSize { // patterns at the same address, some of which share a place in the cache
		if got := answer(s, fmt.Sprintf("local n = 1000 + %d return ('<' .. n .. '>'):find(n .. '%%p')", i)); got != "n:2 n:6" {
			t.Fatalf("pattern %d: find = %s, want 2 and 6", i, got)
		}
	}
}

func TestReusedTables(t *testing.T) {
	s := New()
	const source = `
		local all, out = {}, ''
		for i = 1, %d do
			local t = i %% 2 == 0 and {} or {i, nil, x = i}
			assert(not getmetatable(t) and not t[2] and not t.k1)
			for j = 1, i do t[j], t['k' .. j %% 3] = j, i end
			if i %% 5 == 0 then for j = 1, i do t[j] = nil end t.a, t.b, t.c = 1, 2, 3 t[1] = 0 end
			all[i] = setmetatable(t, all)
		end
		for _, t in ipairs(all) do for k, v in pairs(t) do out = out .. k .. v end end
		return out`
	for _, n := range []int{2, 40, 3, 7, 150, 1, 12} {
		p, plain, want := mustLoad(t, s, fmt.Sprintf(source, n)), New(), ""
		if e := plain.Run(mustLoad(t, plain, fmt.Sprintf(source, n)), func(c *Call) { want = c.Arg(1).Str() }); e != nil {
			t.Fatal(e)
		}
		if got, err := runProto(s, p); got != want {
			t.Errorf("%d tables: %.200s %v, without reuse %.200s", n, got, err, want)
		}
		if s.Memory() != plain.Memory() || s.Steps() != plain.Steps() {
			t.Errorf("%d tables: %d bytes and %d steps, without reuse %d and %d", n, s.Memory(), s.Steps(), plain.Memory(), plain.Steps())
		}
	}
}

// The pools refer to tables that are garbage. The memory limit does not count what those hold, so the pools must let go of it.
func TestReuseHoldsNoLargeGarbage(t *testing.T) {
	s := New()
	s.SetBudget(Budget{Memory: 16 << 20})
	var first weak.Pointer[String]
	s.SetGlobal("watch", s.NewNative("watch", func(c *Call) int {
		first = weak.Make(c.Arg(1).string())
		return 0
	}))
	s.SetGlobal("freed", s.NewNative("freed", func(c *Call) int {
		runtime.GC()
		return c.Return1(Bool(first.Value() == nil))
	}))
	const script = "for i = 1, 20 do local t = {('x'):rep(2^20)} if i == 1 then watch(t[1]) end end return freed()"
	if got := answer(s, script); got != "b:true" {
		t.Errorf("the first of 20 MB of garbage is freed: %s, want true", got)
	}
}

func TestThrownTableOutlivesItsRun(t *testing.T) {
	s := New()
	p, err := s.Load("error({err = ('KEPT'):lower()})", "@test")
	if err != nil {
		t.Fatal(err)
	}
	s.ReuseMemory()
	thrown := s.Run(p, nil).Value.Table()
	answer(s, "return #{1, ('x'):rep(9)}")
	if v := thrown.GetStr("err"); !v.IsString() || v.Str() != "kept" {
		t.Error("the thrown table has changed")
	}
}
