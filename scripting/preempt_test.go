package scripting

import (
	"strings"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
)

// pauses runs a script for some 3 ms, by a clock that goes on whenever somebody looks at it. It returns how the script was
// asked to let others run, and when.
func (w *world) pauses(script string) (times []int64, short []bool) {
	var now int64
	w.ctx.Env.Nanotime = func() int64 { now += 50_000; return now }
	w.r.opt.Waiting = func(_ int, s bool) bool {
		times, short = append(times, now-w.r.run.started), append(short, s)
		return true
	}
	w.r.opt.Beside = func() {}
	w.r.Limits.Concurrent = true
	if out := w.do("EVAL", script+" for i = 1, 1e5 do if redis.call('GET', 'x') then return i end end return 'end'", "0"); !strings.Contains(out, "end") {
		w.t.Errorf("the script replies %q", out)
	}
	return times, short
}

// TestScriptsYieldToShortCommandsFirst: others are looked for now and then, and at first only short ones.
func TestScriptsYieldToShortCommandsFirst(t *testing.T) {
	times, short := newWorld(t).pauses("")
	if len(times) < 5 || times[0] >= DefaultPreemptAfter {
		t.Fatalf("others were looked for at %v ns", times)
	}
	last := int64(0)
	for i, at := range times {
		least := int64(longQuantum)
		if last < DefaultPreemptAfter {
			least = firstQuantum
		}
		if at-last < least {
			t.Errorf("others were looked for at %d ns, and again at %d", last, at)
		}
		if short[i] != (at < DefaultPreemptAfter) {
			t.Errorf("at %d ns: for short commands only: %v", at, short[i])
		}
		last = at
	}
}

// TestClientsThatWereServedWaitLess: they are looked for again soon, but the script has most of the time. If nobody waits, it has more.
func TestClientsThatWereServedWaitLess(t *testing.T) {
	for _, pause := range []int64{0, 10_000, 50_000, 200_000} {
		w := newWorld(t)
		var now, last, most int64
		least := int64(1 << 60)
		w.ctx.Env.Nanotime = func() int64 { now += 500; return now }
		w.r.opt.Waiting = func(int, bool) bool {
			if now-w.r.run.started > DefaultPreemptAfter+longQuantum {
				least, most = min(least, now-last), max(most, now-last)
			}
			last = now
			return pause > 0
		}
		w.r.opt.Beside = func() { now += pause; last = now }
		w.r.Limits.Concurrent = true
		w.do("EVAL", "for i = 1, 3e5 do redis.call('GET', 'x') end", "0")
		wanted := map[int64]int64{0: 300_000, 10_000: 100_000, 50_000: 200_000, 200_000: 300_000}[pause]
		if least < wanted || most > wanted+100_000 {
			t.Errorf("after %d ns for others the script goes on for %d to %d ns, not %d", pause, least, most, wanted)
		}
	}
}

// TestKillWhileOthersAreServedInACall: a script that is killed in the middle of redis.call begins no other one.
func TestKillWhileOthersAreServedInACall(t *testing.T) {
	w := newWorld(t)
	var now int64
	calls, killed := 0, 0
	w.ctx.Env.Nanotime = func() int64 { now += 2_000; return now }
	w.r.opt.Waiting = func(int, bool) bool { return true }
	w.r.opt.Beside = func() {
		if calls > 1000 && killed == 0 {
			killed = calls
			w.r.Stop()
		}
	}
	w.r.Limits.Concurrent = true
	w.ctx.Env.Table = command.NewTable(w.r.Commands(), []command.Spec{{Name: "walk", Arity: 1, Since: "1.0.0", Group: command.GroupGeneric,
		Complexity: "O(1)", Summary: "Yields.", Do: func(*command.Ctx) error {
			calls++
			now += 50_000
			w.r.YieldInCall()
			return nil
		}}})
	if out := w.do("EVAL", "for i = 1, 1e5 do redis.call('WALK') end", "0"); !strings.Contains(out, "killed") {
		t.Errorf("the script replies %q", out)
	}
	if calls != killed {
		t.Errorf("killed in call %d, the script went on until call %d", killed, calls)
	}
}

// TestShortScriptsAreNotRunAgain: a script has changed a key that the turn has changed before, so that it must run again if it is
// to be suspended. That does not happen as long as it may end soon.
func TestShortScriptsAreNotRunAgain(t *testing.T) {
	w := newWorld(t)
	w.ks.Begin(false)
	w.ctx.Args = [][]byte{[]byte("SET"), []byte("k"), []byte("v")}
	w.ctx.Spec, _ = w.ctx.Env.Table.Resolve(w.ctx.Args)
	if err := command.Call(&w.ctx); err != nil {
		t.Fatal(err)
	}
	w.ks.End()
	defer func() {
		if _, conflict := recover().(engine.Conflict); !conflict {
			t.Error("the script was not to run again")
		}
		if ran := w.ctx.Env.Nanotime() - w.r.run.started; ran < DefaultPreemptAfter {
			t.Errorf("the script was to run again after %d ns", ran)
		}
	}()
	w.pauses("redis.call('SET', 'k', 'w')")
}
