package scripting

// A hot call of a generated program is preempted, killed or limited at every point. generated_test.go has the harness.

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/tests/testutil/testtier"
)

// A sweep repeats one call from the same data.
type sweep struct {
	*trial
	entry *generatedEntry
	words []string

	dumps  [2]string // of sweptKeys
	shown  [2]string // by G.SHOW
	before [32]byte

	// The outcomes without an interruption, and after otherWrite. They hold only for a library without state.
	alone, afterWrite outcome
}

const (
	memoryLimit = "script-max-memory"
	unitLimit   = "max-unit-bytes"
)

var (
	sweptKeys  = [2]string{"a", "b"}
	otherWrite = []string{"G.POKE", "b", "1", "99", "3000"} // it also moves the buffer
)

func (tr *trial) newSweep(e *generatedEntry) *sweep {
	w := &sweep{trial: tr, entry: e, words: e.randomCall(tr.random, true)}
	w.doing = fmt.Sprintf("before the sweep of %q", w.words)
	tr.sendToAll("DEL", "c")
	for i, key := range sweptKeys {
		tr.sendToAll("G.POKE", key, "0", "1", "0")
		_, dump, _ := strings.Cut(tr.interpreted.must("DUMP", key), "\r\n")
		w.dumps[i] = strings.TrimSuffix(dump, "\r\n")
		tr.compiled.must("G.SHOW", key)
		w.shown[i] = tr.interpreted.must("G.SHOW", key)
	}
	w.restore(tr.interpreted)
	w.before = tr.interpreted.ks.Digest()
	w.afterWrite = w.onBoth(func(s *subject) outcome { s.must(otherWrite...); return s.call(e, w.words) })
	w.alone = w.onBoth(func(s *subject) outcome { return s.call(e, w.words) })
	return w
}

func (w *sweep) restore(s *subject) {
	s.must("DEL", "c")
	for i, key := range sweptKeys {
		s.must("RESTORE", key, "0", w.dumps[i], "REPLACE")
	}
	s.commit()
}

// onEach runs f for both subjects, from the same data.
func (w *sweep) onEach(f func(*subject) outcome) (interpreted, compiled outcome) {
	var results []outcome
	for _, s := range w.subjects() {
		w.restore(s)
		saved := s.r.Limits
		results = append(results, f(s))
		s.r.Limits, s.ctx.Env.MaxUnit, s.tick, s.atSlice, s.beside = saved, 0, 0, nil, nil
		s.verifyRows()
	}
	return results[0], results[1]
}

// onBoth is onEach for outcomes that must be equal.
func (w *sweep) onBoth(f func(*subject) outcome) outcome {
	want, got := w.onEach(f)
	w.compare(want, got)
	return want
}

// callUpTo makes the call so that its first slice ends after about that many of its own steps.
func (w *sweep) callUpTo(s *subject, step int) outcome {
	words := slices.Clone(w.words)
	words[w.entry.padIndex()] = strconv.Itoa(lua.DefaultSlice - step)
	s.tick = DefaultPreemptAfter
	return s.call(w.entry, words)
}

// expect checks that a call has either been stopped with that error and left no write, or has the wanted effect.
func (w *sweep) expect(s *subject, got, want outcome, stop string) {
	switch {
	case stop != "" && got.failed() && strings.Contains(got.reply, stop):
		w.counts[stop]++
		if got.data != w.before {
			w.fail("%s: the stopped call has changed data: %v", s.name, got)
		}
	case w.program.state == noState && !got.sameEffect(want):
		w.fail("%s: %v\nwithout the interruption: %v", s.name, got, want)
	}
}

func (w *sweep) kill(step int) {
	w.doing = fmt.Sprintf("%q killed at step %d", w.words, step)
	w.onBoth(func(s *subject) outcome {
		s.r.Limits.Concurrent, s.r.Limits.BusyAfter, s.atSlice = false, 1, s.r.Stop
		got := w.callUpTo(s, step)
		w.expect(s, got, w.alone, "killed")
		return got
	})
}

// preempt lets others read the keys, run the same code on keys of their own, and then perhaps write or kill.
func (w *sweep) preempt(step int) {
	w.doing = fmt.Sprintf("%q preempted at step %d", w.words, step)
	last := w.random.IntN(3)
	w.onBoth(func(s *subject) outcome {
		want, others := w.alone, ""
		s.atSlice = func() {
			s.beside = func() {
				s.beside = nil
				others = w.readBeside(s) + w.reenter(s)
				if last == 1 && s.send(otherWrite...) != conflictReply {
					want = w.afterWrite
					w.counts["writes during a preemption"]++
				} else if last == 2 {
					s.r.Stop()
				}
			}
		}
		got := w.callUpTo(s, step)
		w.expect(s, got, want, "killed")
		got.reply += others
		return got
	})
}

// readBeside checks that neither a client nor the log sees a write of the suspended call.
func (w *sweep) readBeside(s *subject) (replies string) {
	for i, key := range sweptKeys {
		reply := s.send("G.SHOW", key)
		if reply == conflictReply {
			w.counts["conflicts"]++
		} else if reply != w.shown[i] {
			w.fail("%s: another client reads %q from %s, want %q", s.name, reply, key, w.shown[i])
		}
		replies += reply
	}
	s.commit()
	if s.recovered() != w.before {
		w.fail("%s: the log has a write of the suspended call", s.name)
	}
	return replies
}

// reenter runs the suspended code with other keys and arguments.
func (w *sweep) reenter(s *subject) string {
	reply := s.send("G.POKE", "x", "0", "1", "0")
	reply += s.send(slices.Concat(w.entry.words, []string{"x", "x", "1", "12", "other", "0"})...)
	s.send("DEL", "x")
	return reply
}

// risingLimits yields rising numbers of bytes.
func risingLimits(yield func(int) bool) {
	for limit := 1; yield(limit); limit += 16 + limit/16 {
	}
}

// callLimited makes the call after a limit of that name has been set.
func (w *sweep) callLimited(s *subject, name string) outcome {
	got := s.call(w.entry, w.words)
	if got.failed() && w.entry.rollback && got.data != w.before {
		w.fail("%s: the failed call has changed data: %v", s.name, got)
	}
	if strings.Contains(got.reply, name) {
		w.counts[name]++
	}
	return got
}

// limitUnit raises max-unit-bytes until the call stays below it.
func (w *sweep) limitUnit() {
	for limit := range risingLimits {
		w.doing = fmt.Sprintf("%q with %s %d", w.words, unitLimit, limit)
		got := w.onBoth(func(s *subject) outcome { s.ctx.Env.MaxUnit = limit; return w.callLimited(s, unitLimit) })
		if !strings.Contains(got.reply, unitLimit) {
			return
		}
	}
}

// limitMemory raises script-max-memory until the call stays below it. A count of live memory includes dead registers, which machine
// code need not write. So a call that is close to the limit can stop elsewhere. That must be rare, and ends the comparison.
func (w *sweep) limitMemory() {
	for limit := range risingLimits {
		w.doing = fmt.Sprintf("%q with %s %d", w.words, memoryLimit, limit)
		want, got := w.onEach(func(s *subject) outcome { s.r.Limits.MaxMemory = int64(limit); return w.callLimited(s, memoryLimit) })
		want.bytes, got.bytes, got.paused = 0, 0, false
		if !strings.Contains(want.reply+got.reply, memoryLimit) {
			w.compare(want, got)
			return
		}
		if want != got {
			w.t.Logf("seed %d, %s:\ninterpreted: %v\ncompiled:    %v", w.seed, w.doing, want, got)
			w.diverged = true
			w.counts["diverged"]++
			return
		}
	}
}

// sweepCalls sweeps a call of that many entry points. Of a call with more than most steps it takes a sample.
func sweepCalls(tr *trial, entries, most int) {
	tr.play(warmCalls, false)
	tr.play(lateCalls/3, true)
	for _, i := range tr.random.Perm(len(tr.program.entries))[:entries] {
		w := tr.newSweep(&tr.program.entries[i])
		steps := tr.random.Perm(min(int(w.alone.steps)+3, lua.DefaultSlice))
		for _, step := range steps[:min(most, len(steps))] {
			w.kill(step)
			w.preempt(step)
		}
		w.limitUnit()
		w.limitMemory()
		if tr.diverged {
			return
		}
	}
	tr.play(lateCalls/9, true)
}

func testSweeps(t *testing.T, first uint64, seeds, entries, most int) {
	counts := runTrials(t, first, seeds, func(tr *trial) { sweepCalls(tr, entries, most) },
		"killed", "conflicts", "writes during a preemption", memoryLimit, unitLimit)
	if counts["diverged"] > 1+counts[memoryLimit]/500 {
		t.Error("the memory limit often stops compiled code elsewhere")
	}
}

func TestGeneratedModulesAtEveryStep(t *testing.T) { testSweeps(t, 1, 10, 2, 120) }

func TestManyGeneratedModulesAtEveryStep(t *testing.T) {
	testtier.Slow(t)
	testSweeps(t, 1000, 40, 5, 600)
}
