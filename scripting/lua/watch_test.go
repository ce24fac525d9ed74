package lua

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/evald/evald/tests/testutil/testseed"
)

// watchedLibrary runs a library that returns its exports, and makes them the global name.
func watchedLibrary(t *testing.T, s *State, name, source string, required ...*CodeWatch) (w *CodeWatch) {
	t.Helper()
	p := mustLoad(t, s, source)
	if e := s.Run(p, func(c *Call) {
		s.Protect(c.Arg(1).Table())
		s.SetGlobal(name, c.Arg(1))
		s.SetGlobal(name+"_own", c.Arg(2))
		w = s.WatchCode(p, c.Arg(1), required, c.Arg(1), c.Arg(2))
		w.Expose()
	}); e != nil {
		t.Fatal(e)
	}
	return w
}

// foundByWalk is Found without regions.
func foundByWalk(w *CodeWatch) (found bool) {
	c := counter{s: w.state, seen: w.objects}
	w.state.reachable([]Value{w.exports}, func(p unsafe.Pointer) {
		c.references(p, func(to unsafe.Pointer) {
			found = found || !slices.ContainsFunc(w.trusted, func(lib *CodeWatch) bool { return lib.accepts(edge{p, to}) })
		})
	})
	return found
}

// The second result stands for the registered functions, which make the library's private code.
const sharingLibrary = `local root, variable, required = {}, nil, %s
	return {get = function() return root, variable, required end, set = function(v) variable = v end},
		{closure = function(x) return function() return x end, function(v) x = v end end}`

// TestWatchAgreesWithAWalk changes the state of four libraries at random. b requires a, c requires both, and d is unrelated.
// The table stash keeps what they no longer reach.
func TestWatchAgreesWithAWalk(t *testing.T) {
	verdicts, skipped := map[bool]int{}, 0
	for seed := range testseed.Range(uint64(150)) {
		random, s := rand.New(rand.NewPCG(seed, 0)), New()
		s.SetCompile(CompileEverything)
		pick := func(list ...string) string { return list[random.IntN(len(list))] }
		a := watchedLibrary(t, s, "a", fmt.Sprintf(sharingLibrary, "nil"))
		b := watchedLibrary(t, s, "b", fmt.Sprintf(sharingLibrary, "a"), a)
		c := watchedLibrary(t, s, "c", fmt.Sprintf(sharingLibrary, pick("b", "(a.get())")), a, b)
		d := watchedLibrary(t, s, "d", fmt.Sprintf(sharingLibrary, "nil"))
		s.SetGlobal("stash", s.NewTable(0, 0).value())
		library := func() string { return pick("a", "a", "b", "c", "d") }
		table := func() string {
			from := pick(library()+".get()", "select(2, "+library()+".get())", "stash")
			return "T(T((" + from + "))" + pick("", "[1]", "[2]", "[1] and T(stash[1])[1]") + ")"
		}
		var log []string
		for range 120 {
			value := pick("nil", "nil", "nil", "'text'", "{}", "{{}, {}}", table(), table(), "{"+table()+"}",
				pick("function() end", "{{pcall}}", "{type}", "a.get", "_G", "open()", "own("+library()+"_own)", "own(a_own)", "own(a_own)"))
			statement := pick("$t[1] = $v", "$t[1] = $v", "$t[2] = $v", "rawset($t, 1, $v)", "table.insert($t, 1, $v)", "table.remove($t, 1)",
				library()+".set($v)", "setmetatable($t, T($v))", "setmetatable($t, nil)", "stash[1] = $t", "stash[2] = $t",
				"local t = $t for k in pairs(t) do t[k] = nil end", "if stash.set then stash.set($v) end", "local t, v = $t, $v t[v or 1] = 1",
				"local t, o, v = $t, {0}, $v for i = 1, 200 do if i == 200 then o = t end o[1] = v end")
			statement = strings.NewReplacer("$t", table(), "$v", "("+value+")").Replace(statement)
			log = append(log, statement)
			if got := answer(s, `local function T(v) return type(v) == 'table' and v ~= _G and v or {} end
				local function own(lib) local f f, stash.set = lib.closure() return f end
				local function open() return coroutine.wrap(function(x)
					stash.set = coroutine.wrap(function() while true do x = coroutine.yield() end end)
					return function() return x end end)() end
				`+statement); got != "" {
				t.Fatalf("seed %d: %s: %s", seed, statement, got)
			}
			for _, i := range random.Perm(4)[:random.IntN(5)] {
				w := []*CodeWatch{a, b, c, d}[i]
				before := s.visits
				got := w.Found()
				if s.visits == before && !got {
					skipped++
				}
				verdicts[got]++
				if want := foundByWalk(w); got != want {
					t.Fatalf("seed %d: library %c: Found = %t, want %t after\n%s", seed, 'a'+i, got, want, strings.Join(log, "\n"))
				}
			}
		}
	}
	if testseed.AtLeast(10) && (verdicts[true] < skipped/10 || skipped < verdicts[false]/2) {
		t.Errorf("the histories are one-sided: verdicts %v, of which %d needed no inspection", verdicts, skipped)
	}
}

// The registers of a coroutine change without a write to any object that the exports reach.
func TestWatchSeesAnOpenUpvalueChange(t *testing.T) {
	s := New()
	w := watchedLibrary(t, s, "lib", `local get
		local set = coroutine.wrap(function(x) get = function() return x end while true do x = coroutine.yield() end end)
		set()
		return {get = get}, set`)
	for _, c := range []struct {
		value string
		found bool
	}{{"{}", false}, {"function() end", true}, {"1", false}} {
		if answer(s, "lib_own("+c.value+")"); w.Found() != c.found {
			t.Errorf("after storing %s, Found = %t", c.value, !c.found)
		}
	}
}

// A library's own function is foreign code to another library, with which a script has made it share a table.
func TestSharedTableIsCheckedForBothLibraries(t *testing.T) {
	s := New()
	a := watchedLibrary(t, s, "a", fmt.Sprintf(sharingLibrary, "nil"))
	b := watchedLibrary(t, s, "b", fmt.Sprintf(sharingLibrary, "nil"))
	if answer(s, "b.set((a.get()))"); a.Found() || b.Found() {
		t.Fatal("code is found in an empty table")
	}
	if answer(s, "a.get().f = a_own.closure()"); a.Found() || !b.Found() {
		t.Errorf("Found = %t in the function's library and %t in the other, want false and true", a.Found(), b.Found())
	}
}

func TestStoppedInspectionTrustsNothing(t *testing.T) {
	s := New()
	w := watchedLibrary(t, s, "lib", fmt.Sprintf(sharingLibrary, "nil"))
	answer(s, "lib.set(1)")
	s.SetGlobal("big", s.NewTable(0, 0).value())
	answer(s, "big[1] = {{print = pcall}} for i = 2, 20000 do big[i] = {} end")
	if w.Found() {
		t.Fatal("code is found before it is stored")
	}
	s.SetBudget(Budget{OnSlice: func() error { return ErrMemory }})
	if got := answer(s, "lib.set(big)"); got == "" {
		t.Fatal("the inspection was not stopped")
	}
	s.SetBudget(Budget{})
	if answer(s, "lib.set(big)"); !w.Found() {
		t.Error("code in a table that a stopped inspection has reached is not found")
	}
}

// A loop over a watched table must not take the slow path for ever.
func TestBusyRegionRetires(t *testing.T) {
	s := New()
	w := watchedLibrary(t, s, "lib", fmt.Sprintf(sharingLibrary, "nil"))
	w.Found()
	before := s.visits
	answer(s, "local t = lib.get() for i = 1, 1e6 do t[1] = i end")
	if n := s.visits - before; n > 2*minRegionCost {
		t.Errorf("a million writes took the barrier %d times, want at most %d", n, 2*minRegionCost)
	}
}
