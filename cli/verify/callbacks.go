package verify

// This file runs the callbacks of libraries at the same points on both sides, and compares what they do.
//
// While a library has registrations, a batch is one unit, and the next one waits until the consumers have caught up. A virtual clock
// stops at each job and watched expiry. Real clocks reach a time at different points of the replay, so there timers and cron jobs are
// paused, and TRIGGER RUN runs a timer when it is due by the log's clock (jobs.go).

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/internal/wire/reply"
)

// maxLooks bounds how often the effects of callbacks are compared again on real clocks, because one side may have been ahead.
const maxLooks = 20

// callbacks is what the Verifier knows of the libraries' registrations.
type callbacks struct {
	libraries  map[string]bool // those under test
	edited     bool            // one of them has two versions
	redeployed bool            // the registrations must be read again
	registered bool            // a side has some
	patience   time.Duration   // for callbacks that keep each other running
	stepBegan  time.Time
	reported   map[string]bool // of the LibraryDifferences
	schedule
}

func newCallbacks() callbacks {
	return callbacks{libraries: map[string]bool{}, redeployed: true, patience: replyTimeout, reported: map[string]bool{}}
}

// background is what a Server's callbacks have done, and will do.
type background struct {
	fired map[string]*firing // since the last comparison, by kind and name
	next  int64              // on a virtual clock: when the next one is due, in Unix microseconds, or 0
	jobState
}

// firing is some runs of a callback.
type firing struct {
	effects
	runs int
}

// callbackBegins takes the words of MONITOR's line: kind, name and key. It returns where the commands that follow belong.
func (s *Server) callbackBegins(line string) *effects {
	words, err := reply.Words(line)
	if err != nil || len(words) != 3 {
		return nil
	}
	name := words[0] + " " + words[1]
	if s.fired[name] == nil {
		s.fired[name] = &firing{effects: effects{edited: true}}
	}
	f := s.fired[name]
	f.runs, f.key = f.runs+1, words[2]
	return &f.effects
}

// byCallback matches the error of a write that a trigger or consumer has refused.
var byCallback = regexp.MustCompile(`\((trigger|consumer) \w+\)$`)

// withoutAbort returns the reply of EXEC as a client without a transaction would get it, if a callback has refused the unit.
func withoutAbort(v reply.Value) reply.Value {
	if v.Kind == '-' && byCallback.MatchString(v.Text) {
		v.Text = strings.TrimPrefix(v.Text, "EXECABORT Transaction discarded because of: ")
	}
	return v
}

// timed reports whether time alone may run Lua code. Modules have deadlines.
func (v *Verifier) timed() bool { return v.registered || v.VirtualTime && len(v.Modules.all) > 0 }

// awaitCallbacks returns when the server has no callback left that is due and runs by itself.
func (v *Verifier) awaitCallbacks(s *Server) error {
	for began := time.Now(); v.timed() && s.listsJobs; {
		busy, err := v.busy(s)
		if err != nil || !busy {
			return err
		}
		switch waited := time.Since(began); {
		case waited > v.patience:
			return fmt.Errorf("the callbacks on %s are still running after %v: one may set its own timer without a delay", s.Name, v.patience)
		case waited > 10*time.Millisecond: // leave the CPU to them
			time.Sleep(time.Millisecond)
		}
	}
	return nil
}

func (v *Verifier) busy(s *Server) (bool, error) {
	if !v.VirtualTime {
		return s.consuming()
	}
	next, err := s.Do("DEBUG", "CLOCK", "NEXT")
	s.next = integer(next)
	return s.next != 0 && s.next <= v.now, err
}

// step does something on each side, lets the callbacks finish, and compares what they have done.
func (v *Verifier) step(work func(*Server) error) error {
	if err := v.settle(work); err != nil {
		return err
	}
	return v.compareCallbacks()
}

func (v *Verifier) settle(work func(*Server) error) error {
	v.stepBegan = time.Now()
	for _, s := range v.Servers {
		err := v.observe(s, nil, func() error {
			if err := work(s); err != nil {
				return err
			}
			return v.awaitCallbacks(s)
		})
		if err == nil && s.Twin != nil {
			err = v.awaitCallbacks(s.Twin)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func nothing(*Server) error { return nil }

// runJobsUntil runs the jobs that are due by a time of the log.
func (v *Verifier) runJobsUntil(micros int64) error {
	if v.redeployed {
		if err := v.readRegistrations(); err != nil {
			return err
		} else if err := v.step(nothing); err != nil {
			return err
		}
	}
	if err := v.lookAtJobs(micros); err != nil {
		return err
	}
	for v.VirtualTime && v.timed() {
		a, b := v.Servers[0].next, v.Servers[1].next
		next := min(cmp.Or(a, b), cmp.Or(b, a))
		if next == 0 || next > micros {
			break
		}
		v.now = next
		if err := v.step(func(s *Server) error { return s.run("DEBUG", "CLOCK", strconv.FormatInt(next, 10)) }); err != nil {
			return err
		}
	}
	return nil
}

// compareCallbacks counts the runs since its last call. It compares their messages, and the keys that they have written.
func (v *Verifier) compareCallbacks() error {
	for looks := 1; v.fired() > 0; looks++ {
		found, keys, err := v.callbackDifferences()
		if err != nil {
			return err
		}
		if before := v.fired(); len(found) > 0 && !v.VirtualTime && looks < maxLooks { // an expiry or a retry may have come in between
			time.Sleep(time.Duration(v.tolerance()) * time.Millisecond)
			if err := v.settle(nothing); err != nil {
				return err
			} else if v.fired() > before {
				continue
			}
		}
		for _, key := range keys {
			v.noteDiverged(key)
		}
		for _, name := range v.firedNames() {
			row, runs := v.namedRow(name), 0
			for _, s := range v.Servers {
				runs = max(runs, cmp.Or(s.fired[name], &firing{}).runs)
				delete(s.fired, name)
			}
			if row.Callback, row.Calls = true, row.Calls+runs; found[name] != nil {
				row.add(v.afterLastCall(found[name]))
				runs--
			}
			row.Equal, row.Passed = row.Equal+runs, row.Passed+runs
		}
	}
	return nil
}

func (v *Verifier) fired() (runs int) {
	for _, s := range v.Servers {
		for _, f := range s.fired {
			runs += f.runs
		}
	}
	return runs
}

func (v *Verifier) firedNames() []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(v.Servers[0].fired)), maps.Keys(v.Servers[1].fired))
	slices.Sort(names)
	return slices.Compact(names)
}

// callbackDifferences returns a difference for each callback that has caused one, and the keys that have become different.
func (v *Verifier) callbackDifferences() (found map[string]*Difference, differing []monitorlog.Key, _ error) {
	found = map[string]*Difference{}
	if !v.bothList() { // the callbacks of a port have no counterpart that MONITOR shows
		return found, nil, nil
	}
	var keys []monitorlog.Key
	writers := map[monitorlog.Key]string{}
	for _, name := range v.firedNames() {
		var sides [2]*effects
		for side, s := range v.Servers {
			if s.monitor == nil {
				continue
			}
			e := &cmp.Or(s.fired[name], &firing{}).effects
			slices.SortStableFunc(e.messages, func(a, b message) int { return strings.Compare(a.key, b.key) }) // jobs have no order
			for _, key := range e.written {
				if writers[key] == "" && !v.diverged[key] {
					writers[key], keys = name, append(keys, key)
				}
			}
			sides[side] = e
		}
		if d := v.compareMessages(v.namedRow(name), sides); d != nil {
			found[name] = d
		}
	}
	s, err := v.snapshots(keys, smallValues)
	if err != nil {
		return nil, nil, err
	}
	// The callbacks have set TTLs and timers at any moment of the step.
	v.maxLag = max(v.maxLag, s[1].now()-s[0].now()+time.Since(v.stepBegan).Milliseconds())
	for i, key := range keys {
		if d := v.compareWritten(key, s, i); d != nil {
			found[writers[key]], differing = cmp.Or(found[writers[key]], d), append(differing, key)
		}
	}
	return found, differing, nil
}

// afterLastCall gives a difference the call that it follows.
func (v *Verifier) afterLastCall(d *Difference) *Difference {
	if v.last != nil {
		d.Line, d.Call = v.last.Line, callText(*v.last)
	}
	return d
}
