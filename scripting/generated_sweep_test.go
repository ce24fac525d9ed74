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

// onBoth runs f for the interpreted and the compiled subject, from the same data. Their outcomes must be equal.
func (w *sweep) onBoth(f func(*subject) outcome) outcome {
	var results []outcome
	for _, s := range w.subjects() {
		w.restore(s)
		limits := s.r.Limits
		results = append(results, f(s))
		s.r.Limits, s.ctx.Env.MaxUnit, s.tick, s.atSlice, s.beside = limits, 0, 0, nil, nil
		s.verifyRows()
	}
	w.compare(results[0], results[1])
	return results[0]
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

// raise repeats the call under a limit that rises until the call stays below it.
func (w *sweep) raise(name string, set func(s *subject, limit int)) {
	for limit, stopped := 1, true; stopped; limit += 16 + limit/16 {
		w.doing = fmt.Sprintf("%q with %s %d", w.words, name, limit)
		stopped = strings.Contains(w.onBoth(func(s *subject) outcome {
			set(s, limit)
			got := s.call(w.entry, w.words)
			if got.failed() && w.entry.rollback && got.data != w.before {
				w.fail("%s: the failed call has changed data: %v", s.name, got)
			}
			if strings.Contains(got.reply, name) {
				w.counts[name]++
			}
			return got
		}).reply, name)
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
		if !strings.Contains(tr.program.source, "coroutine") { // the VM panics if a growing call stack meets the limit: see growCalls
			w.raise("script-max-memory", func(s *subject, limit int) { s.r.Limits.MaxMemory = int64(limit) })
		}
		w.raise("max-unit-bytes", func(s *subject, limit int) { s.ctx.Env.MaxUnit = limit })
	}
	tr.play(lateCalls/9, true)
}

func testSweeps(t *testing.T, first uint64, seeds, entries, most int) {
	runTrials(t, first, seeds, func(tr *trial) { sweepCalls(tr, entries, most) },
		"killed", "conflicts", "writes during a preemption", "script-max-memory", "max-unit-bytes")
}

func TestGeneratedModulesAtEveryStep(t *testing.T) { testSweeps(t, 1, 10, 2, 120) }

func TestManyGeneratedModulesAtEveryStep(t *testing.T) {
	testtier.Slow(t)
	testSweeps(t, 1000, 40, 5, 600)
}
