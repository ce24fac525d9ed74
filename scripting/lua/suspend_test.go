// Tests of suspended runs: the runs during a suspension must change nothing in them.
package lua

import (
	"errors"
	"math/rand"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

// interrupter suspends runs wherever OnSlice is called, at random, and runs other scripts in between.
type interrupter struct {
	t         *testing.T
	s         *State
	rnd       *rand.Rand
	scripts   []*Proto
	answers   []string     // of the scripts when they run alone
	slices    []int        // calls of OnSlice in each
	suspended [2]Suspended // one inside the suspension of the other
	running   []int        // the scripts that are under way
	inside    int          // how often a run was suspended inside a library call or an instruction
}

func newInterrupter(t *testing.T) *interrupter {
	return &interrupter{t: t, s: New(), rnd: rand.New(rand.NewSource(1))}
}

func (r *interrupter) add(script string) {
	p, err := r.s.Load(script, "@user_script")
	if err != nil {
		r.t.Fatal(err)
	}
	n := 0
	r.s.SetBudget(Budget{Slice: 1, OnSlice: func() error { n++; return nil }})
	r.scripts, r.answers = append(r.scripts, p), append(r.answers, r.answer(p))
	r.slices = append(r.slices, n)
}

func (r *interrupter) answer(p *Proto) string {
	text, err := runProto(r.s, p)
	if err != nil {
		return "FAIL " + err.Error()
	}
	return text
}

// run runs a script, which others preempt.
func (r *interrupter) run(i int) {
	r.running = append(r.running, i)
	r.s.SetBudget(Budget{Slice: 1, OnSlice: r.slice})
	if got := r.answer(r.scripts[i]); got != r.answers[i] {
		r.t.Errorf("script %d among %v\n\tgot  %.1000s\n\twant %.1000s", i, r.running, got, r.answers[i])
	}
	r.running = r.running[:len(r.running)-1]
}

// slice suspends the running script about three times while it runs.
func (r *interrupter) slice() error {
	depth, i := len(r.running)-1, r.running[len(r.running)-1]
	if depth == len(r.suspended) || r.rnd.Intn(r.slices[i]) >= 3 || !r.s.CanSuspend(false) {
		return nil
	}
	if !r.s.between {
		r.inside++
	}
	a := &r.suspended[depth]
	r.s.Suspend(a)
	if other := r.rnd.Intn(len(r.scripts)); r.rnd.Intn(2) == 0 {
		r.run(other)
	} else {
		r.run(i) // the same script uses the same caches
	}
	r.s.Resume(a)
	return nil
}

func TestLibraryWithPreemption(t *testing.T) {
	testtier.Slow(t)
	files, err := filepath.Glob("testdata/lib/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no golden files: %v", err)
	}
	for _, path := range files {
		r := newInterrupter(t)
		for _, e := range readSnippets(t, path) {
			if e.script != "" {
				r.add(answerScript(e.script))
			}
		}
		for i := range r.scripts {
			r.run(i)
		}
		if r.inside == 0 {
			t.Errorf("%s: no run was suspended inside a call", path)
		}
	}
}

// longOperations keep the server in one library call or instruction for some milliseconds. Each returns a text that tells
// whether all of it is right.
var longOperations = []string{
	"local t = {} for i = 1, 9e3 do t[i] = i end local n = 0 for i, v in ipairs(t) do n = n + v * i end return n",
	"local t = {} for i = 1, 9e3 do t['k' .. i] = i end local n = 0 for k, v in pairs(t) do n = n + #k * v end return n",
	"local t = {} for i = 1, 9e3 do t[i] = i .. 'x' end return #(table.concat(t, ','))",
	"local t = {} for i = 1, 9e3 do t[i] = i * 7919 % 30011 end table.sort(t) return table.concat(t, ',', 1, 50) .. #t",
	"local t = {} for i = 1, 5e3 do t[i] = i * 7919 % 30011 end " +
		"table.sort(t, function(a, b) return a > b end) return table.concat(t, ',', 1, 50)",
	"local t = {} for i = 1, 9e3 do t[i] = 's' .. i * 7919 % 30011 end table.sort(t) return table.concat(t, ',', 1, 50)",
	"local t = {} for i = 1, 5e3 do t[i] = {a = i, b = {i, 'x'}} end " +
		"local u = cjson.decode(cjson.encode(t)) return #u .. u[5000].a .. u[77].b[2]",
	"local t = {} for i = 1, 5e3 do t[i] = {a = i, b = {i, 'x'}} end " +
		"local u = cmsgpack.unpack(cmsgpack.pack(t)) return #u .. u[5000].a .. u[77].b[2]",
	"local s = string.rep('ab', 5e4) local r, n = s:gsub('a(.-)b', '%1x') return n .. #r .. r:sub(-9)",
	"local s = string.rep('a b ', 3e4) local n = 0 for w in s:gmatch('%a+') do n = n + 1 end return n",
	"local s = string.rep('x', 2e5) .. 'y' return s:find('y', 1, true) .. s:reverse():sub(1, 9) .. s:upper():sub(-9)",
	"local s = string.rep('x', 2e5) .. 'y' local u = s .. s .. 1 return #u .. tostring(s < u) .. tostring(u == s) .. u:sub(-4)",
	"local s = string.rep('1', 7e4) return tostring(tonumber(s)) .. #string.format('%s%q', s, s)",
	"local s = string.rep('x', 2e5) return #struct.pack('Lss', 7, s, s) .. #struct.unpack('s', s .. '\\0')",
	"local t = {} for i = 1, 7000 do t[i] = i end return select('#', unpack(t)) .. table.remove(t, 1) .. #t .. t[1]",
	"local t = {} for i = 1, 9e3 do table.insert(t, 1, i) if #t > 2e3 then t = {} end end return #t .. t[1]",
	"local s = string.rep('a = (a or 0) + 1 ', 1e3) local e = {} setfenv(loadstring(s), e)() return e.a",
	"math.randomseed(7) local t = {} for i = 1, 9 do t[i] = #string.rep('x', 1e5) + math.random(1000) end return table.concat(t, ',')",
	"local s = string.rep('x', 1e5) local t = {[s] = 1} s = s .. '' t[s .. 'y'] = 2 return t[string.rep('x', 1e5)] + t[s .. 'y']",
	"local co = coroutine.wrap(function() for i = 1, 20 do coroutine.yield(#string.rep('x', 1e5 + i)) end end) " +
		"local n = 0 for i = 1, 19 do n = n + co() end return n",
	"return tostring(pcall(string.rep, 'x', {})) .. tostring(pcall(function() local s = string.rep('x', 1e5) error(s) end))",
}

func TestLongOperationsWithPreemption(t *testing.T) {
	testtier.Slow(t)
	r := newInterrupter(t)
	for _, script := range longOperations {
		r.add(script)
	}
	for range 3 {
		for i := range r.scripts {
			r.run(i)
		}
	}
	if r.inside < 100 {
		t.Errorf("runs were suspended %d times inside a call", r.inside)
	}
	for i, answer := range r.answers {
		if strings.HasPrefix(answer, "FAIL") {
			t.Errorf("script %d: %s", i, answer)
		}
	}
}

// TestWaits: a run that is stopped while it waits for a big block leaves nothing of that to the next run.
func TestWaits(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // the allocating goroutine does not begin until the run lets it
	s := New()
	waited := false
	s.SetBudget(Budget{OnSlice: func() error {
		if waited = s.Waits(); waited {
			return errors.New("stopped")
		}
		return nil
	}})
	run := func(text string) {
		p, err := s.Load(text, "@user_script")
		if err != nil {
			t.Fatal(err)
		}
		_ = s.Run(p, nil)
	}
	// Go's scheduler sometimes runs that goroutine first, and then the run does not wait.
	testwait.For(t, "a run that is stopped while it waits", func() bool {
		run("return string.rep('x', 1e6)")
		return waited
	})
	if run("for i = 1, 1e6 do end"); waited {
		t.Error("the next run seems to wait")
	}
}

// TestHostPanicPassesThrough: the host rolls a preempted run back by a panic in OnSlice. No operation may replace or catch it.
func TestHostPanicPassesThrough(t *testing.T) {
	testtier.Slow(t)
	type conflict struct{}
	r := newInterrupter(t)
	for _, script := range longOperations {
		r.add(script)
		r.add("return pcall(function() " + script + " end)")
	}
	for i, p := range r.scripts {
		for part := range 8 {
			left := r.slices[i] * part / 10
			r.s.SetBudget(Budget{Slice: 1, OnSlice: func() error {
				if left--; left < 0 {
					panic(conflict{})
				}
				return nil
			}})
			func() {
				defer func() {
					if got := recover(); got != (conflict{}) && left < 0 {
						t.Errorf("script %d: the host got %v", i, got)
					}
				}()
				r.answer(p)
			}()
			r.s.Reset()
		}
		r.s.SetBudget(Budget{})
		if got := r.answer(p); got != r.answers[i] {
			t.Errorf("script %d after the panics\n\tgot  %.100s\n\twant %.100s", i, got, r.answers[i])
		}
	}
}
