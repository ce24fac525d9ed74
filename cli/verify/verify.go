// Package verify sends the same calls to two servers, and compares the replies and the data: it is `evald verify`.
//
// A script that uses time, randomness or an unspecified order is not excused. It gets the same inputs on both sides (tape.lua), and its
// results must then be equal. Each unit runs in a transaction between two probes of its keys, which ties a difference to its call.
// A pass needs evidence, so MONITOR shows what each call has done (trace.go), and the VM which changed code has run (coverage.go).
// Triggers, timers and consumers run between the units, at the same points on both sides (callbacks.go).
// The caller's goroutine does the work.
package verify

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/scripting/project/changes"
	"github.com/evald/evald/scripts"
)

const (
	batchUnits  = 32      // the second server lags by a batch, and that lag is the tolerance for TTLs
	batchMicros = 20_000  // of the log; a key whose TTL is set in a batch can expire only after it
	maxDiverged = 100_000 // keys that are remembered as different
	rounding    = 2       // ms that two readings of a real clock can lose
)

// Call is a request for both sides.
type Call struct {
	*monitorlog.Request
	Sources [2]string // of a script, for each side

	*script        // texts only for a script
	now      int64 // what TIME returns, in Unix microseconds
	repeated bool  // another attempt of a blocking pop
}

// unit is a single call or a transaction, with its results on each side.
type unit struct {
	calls         []Call
	keys          []monitorlog.Key
	before, after [2]snapshot // nil if the server refused the transaction
	outcomes      [2][]outcome
}

// Options describe a comparison.
type Options struct {
	Servers  [2]*Server
	Shared   [2]*Shared // nil for a server whose keys may all be deleted
	Commands *command.Table
	Modules  // see Code.PrepareModules
	// VirtualTime says that both servers' clocks stand still. DEBUG CLOCK then moves them to the time of each call.
	VirtualTime bool
	Delay       int64 // by how many microseconds the keys that the servers have expire later than in the log
	KeepData    bool  // the servers must not be flushed
	RunWaiting  bool  // with VirtualTime: after the log, waiting jobs run early if a library has changed
	Progress    func(step string, done, total int)
	Sent        func(Call) // if set, gets the calls in the order in which they take effect, and those that are skipped
	Waits       func()     // set with Sent; is called for each blocking pop, which Sent only gets when it is served
}

// Verifier is a comparison in progress.
type Verifier struct {
	Options
	report Report
	rows   map[string]*Row
	taper  *taper
	variations
	batch []*unit
	now   int64 // of the last call, in Unix microseconds
	began int64 // by the first side's clock, in Unix ms
	shift int64 // from the log's times to what TIME returns on real clocks

	waiting waiters
	callbacks

	token          string // begins the markers in MONITOR
	scripts        map[any]*script
	changes        map[Versions]*change
	libraryChanges changes.Libraries
	headers        [2]map[string]scripts.Header // of the functions that check their keys, by name in lower case
	running        []*unit                      // that a server has been sent, and has not answered
	last           *Call                        // nil before the first

	minLag, maxLag int64                    // of the second server's clock at the same call, in ms
	diverged       map[monitorlog.Key]bool  // their difference has been reported
	raced          map[monitorlog.Key]bool  // in this batch, used by a call that met an expiry on one side only
	spoiled        map[monitorlog.Key]bool  // a module's command has made them differ; small ones are copied after the batch
	due            map[monitorlog.Key]int64 // on real clocks: when keys expire by the log's clock, in Unix microseconds
}

// New prepares the servers.
func New(o Options) (*Verifier, error) {
	v := &Verifier{Options: o, rows: map[string]*Row{}, token: "evald:" + rand.Text()[:8] + ":",
		scripts: map[any]*script{}, changes: map[Versions]*change{}, shift: math.MinInt64, callbacks: newCallbacks(),
		diverged: map[monitorlog.Key]bool{}, raced: map[monitorlog.Key]bool{}, spoiled: map[monitorlog.Key]bool{},
		due: map[monitorlog.Key]int64{}, headers: [2]map[string]scripts.Header{{}, {}}}
	v.variations, v.loadEnded = v.findVariations(), time.Now()
	v.taper = newTaper(o.VirtualTime, v.variations)
	for side, s := range o.Servers {
		sha, err := s.Do("SCRIPT", "LOAD", probeSource)
		if err != nil {
			return nil, err
		}
		s.probeSHA, s.rollback, v.report.Sides[side] = sha.Text, "no", s.Name
		if setting, err := s.Do("CONFIG", "GET", "script-rollback"); err == nil && len(setting.Elems) == 2 {
			s.rollback = setting.Elems[1].Text
		}
	}
	s, err := v.snapshots([]monitorlog.Key{{}}, noValues)
	if err != nil {
		return nil, fmt.Errorf("%w (verify needs evald, Valkey, or Redis 7 or later)", err)
	}
	v.now, v.began = s[0].now()*1000, s[0].now()
	return v, nil
}

// tolerance bounds, in ms, how far equal TTLs can be apart because the servers ran the same calls at different moments.
func (v *Verifier) tolerance() int64 {
	if v.VirtualTime {
		return 0
	}
	return v.maxLag - v.minLag + rounding
}

// add appends a unit to the batch.
func (v *Verifier) add(calls []Call) (_ *unit, err error) {
	if err := v.advance(calls[0].Micros); err != nil {
		return nil, err
	}
	u := &unit{calls: calls}
	for i, c := range calls {
		if c.now = max(v.now, c.Micros); !v.VirtualTime { // time passes as it did in the log, but is never behind the servers' clocks
			v.shift = max(v.shift, time.Now().UnixMicro()-c.Micros)
			v.now = max(v.now+1, c.Micros+v.shift)
			c.now = v.now
		}
		if c.script = (&script{taped: v.taper.needs(c), recorded: true}); c.IsScript() {
			if c.script, err = v.prepare(c); err != nil {
				return nil, err
			}
		}
		calls[i], u.keys = c, append(append(u.keys, c.Keys(v.Commands)...), c.Touched...)
	}
	slices.SortFunc(u.keys, func(a, b monitorlog.Key) int { return cmp.Or(a.DB-b.DB, strings.Compare(a.Name, b.Name)) })
	u.keys = slices.Compact(u.keys)
	if err := v.expireDue(u); err != nil {
		return nil, err
	}
	v.batch = append(v.batch, u)
	v.redeployed = slices.ContainsFunc(calls, func(c Call) bool { return c.Name() == "function" })
	return u, nil
}

// advance does what must precede a unit at a time of the log. It ends the batch if that is full, or if callbacks may follow it.
func (v *Verifier) advance(micros int64) error {
	if v.last == nil && len(v.batch) == 0 {
		if err := v.readCoverage(true); err != nil {
			return err
		}
	}
	later := v.VirtualTime && micros/1000 > v.now/1000
	if later || v.redeployed || v.registered || len(v.batch) == batchUnits ||
		len(v.batch) > 0 && micros-v.batch[0].calls[0].Micros > batchMicros {
		if err := v.flush(); err != nil {
			return err
		}
	}
	if err := v.runJobsUntil(micros); err != nil || !later {
		return err
	}
	v.now = micros
	return v.OnBoth("DEBUG", "CLOCK", strconv.FormatInt(v.now, 10))
}

// OnBoth runs a command that must succeed on both servers, after the calls so far.
func (v *Verifier) OnBoth(args ...string) error {
	err := v.flush()
	for _, s := range v.Servers {
		if err == nil {
			_, err = s.doWithTwin(args...)
		}
	}
	return err
}

func (v *Verifier) flush() error {
	if len(v.batch) == 0 {
		return nil
	}
	v.stepBegan = time.Now()
	for side := range v.Servers {
		if err := v.run(side); err != nil {
			return err
		} else if err := v.runTwin(side); err != nil {
			return err
		}
	}
	if err := v.compareUndeclared(); err != nil {
		return err
	}
	for _, u := range v.batch {
		v.judge(u)
		v.last = &u.calls[len(u.calls)-1]
	}
	v.batch = nil
	if err := v.compareCallbacks(); err != nil {
		return err
	}
	for key := range v.spoiled {
		if !v.large[key] { // copying it after each batch would take too long
			v.raced[key] = true
			delete(v.diverged, key)
			delete(v.spoiled, key)
		}
	}
	return v.repairRaced()
}

// sendUnit queues the transaction of a unit. marker is the index of its first call in the batch.
func (v *Verifier) sendUnit(side int, u *unit, marker int) {
	s := v.Servers[side]
	s.send("MULTI")
	if len(v.codecs) > 0 && !v.VirtualTime { // the call may remove a part of a value that has expired on the other side
		s.send(v.probe(s, u.keys, smallValues)...)
	} else {
		s.send(v.probe(s, u.keys, noValues)...)
	}
	for i, c := range u.calls {
		tape := ""
		if side == 1 {
			tape = u.outcomes[0][i].tape
		}
		v.mark(s, strconv.Itoa(marker+i))
		s.send("SELECT", strconv.Itoa(c.DB))
		if v.Shared[side] != nil && c.isFlush() {
			s.send("SELECT", strconv.Itoa(c.DB)) // for its OK: addFlush has done the work
		} else {
			s.send(v.taper.request(c, side, tape)...)
		}
	}
	v.mark(s, endOfCalls)
	s.send(v.probe(s, u.keys, smallValues)...)
	s.send("EXEC")
}

// run runs the batch on one side.
func (v *Verifier) run(side int) error {
	s, spans := v.Servers[side], make([][2]int, len(v.batch)) // of each unit's replies
	step := len(v.batch)
	if len(v.lacking) > 0 || len(v.ports) > 0 && v.ports[0].side != side {
		step = 1 // a C module may crash its server, which then sends no reply of the pipeline
	}
	var shown []effects
	for _, u := range v.batch {
		for _, c := range u.calls {
			shown = append(shown, effects{edited: c.IsFunction() || c.Sources[0] != c.Sources[1]})
		}
	}
	var replies []reply.Value
	err := v.observe(s, shown, func() error {
		n, marker := 0, 0
		for v.running = range slices.Chunk(v.batch, step) {
			for _, u := range v.running {
				s.sendAs(v.callerOf(u), func() {
					from := len(replies) + s.pending
					v.sendUnit(side, u, marker)
					spans[n] = [2]int{from, len(replies) + s.pending}
				})
				n, marker = n+1, marker+len(u.calls)
			}
			more, err := s.exchange()
			if err != nil {
				return err
			}
			replies = append(replies, more...)
		}
		v.running = nil
		return v.awaitCallbacks(s)
	})
	if err != nil {
		return err
	}
	for n, u := range v.batch {
		if err := u.receive(side, replies[spans[n][0]:spans[n][1]]); err != nil {
			return fmt.Errorf("line %d on %s: %w", u.calls[0].Line, s.Name, err)
		}
		for i := 0; i < len(u.calls) && s.monitor != nil; i++ {
			u.outcomes[side][i].effects, shown = &shown[0], shown[1:]
		}
	}
	return nil
}

// receive takes the replies from MULTI to EXEC.
func (u *unit) receive(side int, replies []reply.Value) error {
	if i := slices.IndexFunc(replies, func(v reply.Value) bool { return v.Kind == '-' }); i >= 0 {
		u.outcomes[side] = slices.Repeat([]outcome{{reply: withoutAbort(replies[i])}}, len(u.calls))
		return nil
	}
	results := replies[len(replies)-1].Elems
	if want := 3 + 3*len(u.calls); len(results) != want { // two probes, and a marker and SELECT before each call
		return fmt.Errorf("EXEC has %d replies, want %d", len(results), want)
	}
	for i, result := range results {
		if i > 0 && i%3 == 0 {
			u.outcomes[side] = append(u.outcomes[side], outcomeOf(u.calls[i/3-1], result))
		} else if result.Kind == '-' {
			return fmt.Errorf("read the call's keys: %s", result.Text)
		}
	}
	u.before[side], u.after[side] = results[0].Elems, results[len(results)-1].Elems
	return nil
}

// judge counts the results of a unit.
func (v *Verifier) judge(u *unit) {
	ran := u.after[0] != nil && u.after[1] != nil
	inherited := slices.ContainsFunc(u.keys, func(key monitorlog.Key) bool { return v.diverged[key] })
	ofModule := false
	for _, c := range u.calls {
		ofModule = v.ofModule(c.Request) || ofModule
	}
	follows := slices.ContainsFunc(u.keys, func(key monitorlog.Key) bool { return v.spoiled[key] })
	var raced, differs bool
	var ofKeys map[int]*Difference
	if ran {
		v.minLag = min(v.minLag, u.before[1].now()-u.after[0].now())
		v.maxLag = max(v.maxLag, u.after[1].now()-u.before[0].now())
		v.noteExpiries(u)
		if raced = v.metRace(u); !raced {
			ofKeys = v.compareKeys(u)
		}
	}
	for i, c := range u.calls {
		a, b := u.outcomes[0][i], u.outcomes[1][i]
		first, d := v.render(a.reply), ofKeys[i]
		ofReply, cause := v.compareOutcomes(u, i)
		if c.repeated && (raced || ofReply == nil && d == nil) { // the first attempt was counted
			continue
		}
		row := v.row(c)
		d = cmp.Or(d, v.compareEffects(row, c, [2]*effects{a.effects, b.effects}), b.undeclared)
		if ofReply != nil {
			d = ofReply
			d.Lacking = v.lacking[c.Name()]
		} else if d != nil && a.reply.Kind == '-' && (c.IsScript() || c.IsFunction()) && strings.Contains(a.reply.Text, " script: ") {
			d.Rollback = v.rollbackSide()
		} else if d == nil && b.gap > v.tolerance() {
			d = differ("TTL that the call read", "its own", fmt.Sprintf("at least %d ms more or less", b.gap))
		}
		switch {
		case raced:
			row.Raced++
			if slices.ContainsFunc(u.keys, v.isWoken) {
				row.woken++
			}
		case d != nil && follows && !d.Lacking:
			row.Follows++
		case d != nil:
			d.Line, d.Call, d.Inherited = c.Line, callText(c), inherited
			row.add(d)
		case ofModule && len(u.calls) == 1 && (u.after[0] != nil) != (u.after[1] != nil): // a C module checks the arity itself
			row.Equal++
			row.Passed++
		case !ran && !byCallback.MatchString(a.reply.Text) || a.reply.Kind == '-' && didNotRun.MatchString(a.reply.Text):
			row.skip(c, "both sides reply "+shorten(first, 200))
		case c.taped && v.taper.failed(c, a.reply):
			row.skip(c, "verify's wrapper fails on both sides with "+shorten(first, 200))
		case cause != "" || b.cause != "":
			row.Depends[cmp.Or(b.cause, cause)]++
			row.Passed++
		default:
			row.Equal++
			row.Passed++
		}
		if a.reply.Kind == '-' && d == nil {
			row.Errors++
		}
		if !raced && d == nil {
			v.checkTwins(u, i, first)
		}
		differs = differs || d != nil
	}
	relative := slices.ContainsFunc(u.keys, func(key monitorlog.Key) bool { return v.relative[key] })
	for i, key := range u.keys {
		if relative { // RENAME and COPY pass the value on
			v.relative[key] = true
		}
		if ran && u.after[0].expiry(i) == absent {
			delete(v.large, key)
			delete(v.relative, key)
		} else if ran {
			v.saw(key, len(u.after[0].value(i).Text))
		}
		if (ofModule || follows) && differs && !raced && (!ran || v.diverged[key]) { // so that the later calls show only their own faults
			v.spoiled[key] = true
		}
	}
}

// rollbackSide returns the name of the server that rolls back more failed scripts than the other, or "".
func (v *Verifier) rollbackSide() string {
	order := []string{"no", "accidents", "yes"}
	switch a, b := v.Servers[0], v.Servers[1]; {
	case a.rollback == b.rollback:
		return ""
	case slices.Index(order, a.rollback) > slices.Index(order, b.rollback):
		return a.Name
	default:
		return b.Name
	}
}

// compareKeys returns the differences that a unit has caused, by the index of the last call that used the key.
func (v *Verifier) compareKeys(u *unit) map[int]*Difference {
	found := map[int]*Difference{}
	var lastCall map[monitorlog.Key]int // made at the first difference
	elapsed := u.after[0].now() - u.before[0].now() + u.after[1].now() - u.before[1].now()
	old := map[int64]bool{} // RENAME and COPY pass an expiry time on
	for i := range u.keys {
		old[u.before[0].expiry(i)], old[u.before[1].expiry(i)] = true, true
	}
	for i, key := range u.keys {
		tolerance := v.tolerance()
		if !old[u.after[0].expiry(i)] && !old[u.after[1].expiry(i)] { // just set, so the lag has no part in it
			tolerance = min(tolerance, elapsed+rounding)
		}
		if v.isWoken(key) || elapsed > 0 && v.expiring(u.after, i) { // the clock has moved within the transaction
			continue
		}
		d := v.compareKey(key, u.after, i, tolerance)
		if d == nil {
			delete(v.diverged, key)
		}
		if d == nil || v.diverged[key] {
			continue
		}
		v.noteDiverged(key)
		if lastCall == nil {
			lastCall = v.lastCalls(u)
		}
		found[lastCall[key]] = cmp.Or(found[lastCall[key]], d)
	}
	return found
}

func (v *Verifier) noteDiverged(key monitorlog.Key) {
	if len(v.diverged) < maxDiverged {
		v.diverged[key] = true
	}
}

// lastCalls returns the index of the last call that uses each key of a unit.
func (v *Verifier) lastCalls(u *unit) map[monitorlog.Key]int {
	last := map[monitorlog.Key]int{}
	for n, c := range u.calls {
		for _, key := range slices.Concat(c.Touched, c.Keys(v.Commands)) {
			last[key] = n
		}
	}
	return last
}

func (v *Verifier) snapshots(keys []monitorlog.Key, values string) (s [2]snapshot, _ error) {
	for side, server := range v.Servers {
		result, err := server.Do(v.probe(server, keys, values)...)
		if err != nil {
			return s, err
		}
		s[side] = result.Elems
	}
	lag := s[1].now() - s[0].now()
	v.minLag, v.maxLag = min(v.minLag, lag), max(v.maxLag, lag)
	return s, nil
}
