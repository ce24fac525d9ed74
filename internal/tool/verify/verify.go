// Package verify sends the same calls to two servers, and compares the replies and the data: it is `evald verify`.
//
// A script that uses time, randomness or an unspecified order is not excused. It gets the same inputs on both sides (tape.lua), and its
// results must then be equal. Each unit runs in a transaction between two probes of its keys, which ties a difference to its call.
// The caller's goroutine does the work.
package verify

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/command"
	"github.com/evald/evald/internal/tool/monitorlog"
	"github.com/evald/evald/internal/wire/reply"
)

const (
	batchUnits  = 32      // the second server lags by a batch, and that lag is the tolerance for TTLs
	maxDiverged = 100_000 // keys that are remembered as different
	rounding    = 2       // ms that two readings of a real clock can lose
)

// Call is a request for both sides.
type Call struct {
	*monitorlog.Request
	Sources [2]string // of a script, for each side

	taped bool
}

func (c Call) isFunction() bool {
	return len(c.Args) > 1 && strings.HasPrefix(strings.ToLower(c.Args[0]), "fcall")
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
	// VirtualTime says that both servers' clocks stand still. DEBUG CLOCK then moves them to the time of each call.
	VirtualTime bool
	Progress    func(step string, done, total int)
}

// Verifier is a comparison in progress.
type Verifier struct {
	Options
	report Report
	rows   map[string]*Row
	taper  *taper
	batch  []*unit
	now    int64 // Unix time in microseconds

	minLag, maxLag int64                   // of the second server's clock at the same call, in ms
	diverged       map[monitorlog.Key]bool // their difference has been reported
	raced          map[monitorlog.Key]bool // in this batch, used by a call that met an expiry on one side only
}

// New prepares the servers.
func New(o Options) (*Verifier, error) {
	v := &Verifier{Options: o, rows: map[string]*Row{}, taper: newTaper(),
		diverged: map[monitorlog.Key]bool{}, raced: map[monitorlog.Key]bool{}}
	for side, s := range o.Servers {
		sha, err := s.Do("SCRIPT", "LOAD", probeSource)
		if err != nil {
			return nil, err
		}
		s.probeSHA, v.report.Sides[side] = sha.Text, s.Name
	}
	s, err := v.snapshots([]monitorlog.Key{{}})
	if err != nil {
		return nil, fmt.Errorf("%w (verify needs evald, Valkey, or Redis 7 or later)", err)
	}
	v.now = s[0].now() * 1000
	return v, nil
}

// tolerance bounds, in ms, how far equal TTLs can be apart because the servers ran the same calls at different moments.
func (v *Verifier) tolerance() int64 {
	if v.VirtualTime {
		return 0
	}
	return v.maxLag - v.minLag + rounding
}

// Add replays a single call or a transaction, now or with the next ones.
func (v *Verifier) Add(calls ...Call) error {
	if i := slices.IndexFunc(calls, Call.isFlush); i >= 0 && v.Shared != [2]*Shared{} {
		return v.addFlush(calls, i)
	}
	return v.add(calls)
}

func (v *Verifier) add(calls []Call) error {
	if len(calls) == 0 {
		return nil
	}
	later := v.VirtualTime && calls[0].Micros/1000 > v.now/1000
	if later || len(v.batch) == batchUnits {
		if err := v.flush(); err != nil {
			return err
		}
	}
	if later {
		v.now = calls[0].Micros
		if err := v.OnBoth("DEBUG", "CLOCK", strconv.FormatInt(v.now, 10)); err != nil {
			return err
		}
	}
	u := &unit{calls: calls}
	for i, c := range calls {
		calls[i].taped = v.taper.needs(c)
		u.keys = append(append(u.keys, c.Keys(v.Commands)...), c.Touched...)
	}
	slices.SortFunc(u.keys, func(a, b monitorlog.Key) int { return cmp.Or(a.DB-b.DB, strings.Compare(a.Name, b.Name)) })
	u.keys = slices.Compact(u.keys)
	v.batch = append(v.batch, u)
	return nil
}

// OnBoth runs a command that must succeed on both servers, after the calls so far.
func (v *Verifier) OnBoth(args ...string) error {
	err := v.flush()
	for _, s := range v.Servers {
		if err == nil {
			_, err = s.Do(args...)
		}
	}
	return err
}

func (v *Verifier) flush() error {
	if len(v.batch) == 0 {
		return nil
	}
	if !v.VirtualTime {
		v.now = max(v.now+batchUnits, time.Now().UnixMicro())
	}
	for side := range v.Servers {
		if err := v.run(side); err != nil {
			return err
		}
	}
	for _, u := range v.batch {
		v.judge(u)
	}
	v.batch = nil
	return v.dropRaced()
}

// run runs the batch on one side.
func (v *Verifier) run(side int) error {
	s, ends := v.Servers[side], []int{-1}
	for n, u := range v.batch {
		s.send("MULTI")
		s.send(s.probe(u.keys, noValues)...)
		for i, c := range u.calls {
			now, tape := v.now+int64(n), ""
			if v.VirtualTime {
				now = max(v.now, c.Micros)
			}
			if side == 1 {
				tape = u.outcomes[0][i].tape
			}
			s.send("SELECT", strconv.Itoa(c.DB))
			if v.Shared[side] != nil && c.isFlush() {
				s.send("SELECT", strconv.Itoa(c.DB)) // for its OK: addFlush has done the work
			} else {
				s.send(v.taper.request(c, side, now, tape)...)
			}
		}
		s.send(s.probe(u.keys, smallValues)...)
		ends = append(ends, s.send("EXEC"))
	}
	replies, err := s.exchange()
	if err != nil {
		return err
	}
	for n, u := range v.batch {
		if err := u.receive(side, replies[ends[n]+1:ends[n+1]+1]); err != nil {
			return fmt.Errorf("line %d on %s: %w", u.calls[0].Line, s.Name, err)
		}
	}
	return nil
}

// receive takes the replies from MULTI to EXEC.
func (u *unit) receive(side int, replies []reply.Value) error {
	if i := slices.IndexFunc(replies, func(v reply.Value) bool { return v.Kind == '-' }); i >= 0 {
		u.outcomes[side] = slices.Repeat([]outcome{{reply: replies[i]}}, len(u.calls))
		return nil
	}
	results := replies[len(replies)-1].Elems
	if len(results) != 2+2*len(u.calls) {
		return fmt.Errorf("EXEC has %d replies, want %d", len(results), 2+2*len(u.calls))
	}
	for i, result := range results {
		if i > 0 && i%2 == 0 {
			u.outcomes[side] = append(u.outcomes[side], outcomeOf(u.calls[i/2-1], result))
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
	var raced bool
	var ofKeys map[int]*Difference
	if ran {
		v.minLag = min(v.minLag, u.before[1].now()-u.after[0].now())
		v.maxLag = max(v.maxLag, u.after[1].now()-u.before[0].now())
		if raced = v.metExpiry(u); !raced {
			ofKeys = v.compareKeys(u)
		}
	}
	for i, c := range u.calls {
		row, a, b := v.row(c), u.outcomes[0][i], u.outcomes[1][i]
		first, second, d := render(a.reply), render(b.reply), ofKeys[i]
		if first != second {
			d = differ("reply", first, second)
		} else if d == nil && b.gap > v.tolerance() {
			d = differ("TTL that the call read", "its own", fmt.Sprintf("at least %d ms more or less", b.gap))
		}
		switch {
		case raced:
			row.Raced++
		case d != nil:
			d.Line, d.Call, d.Inherited = c.Line, callText(c), inherited
			row.add(d)
		case !ran || a.reply.Kind == '-' && didNotRun.MatchString(a.reply.Text):
			row.skip(c, "both sides reply "+shorten(first, 200))
		case b.cause != "":
			row.Depends[b.cause]++
		default:
			row.Equal++
		}
		if a.reply.Kind == '-' && d == nil {
			row.Errors++
		}
	}
}

// metExpiry reports whether a unit began with different data because a key had expired on one side only.
func (v *Verifier) metExpiry(u *unit) (met bool) {
	for i, key := range u.keys {
		met = met || v.raced[key] || !v.diverged[key] && v.expiring(u.before, i)
	}
	if met {
		for _, key := range u.keys {
			v.raced[key] = true
		}
	}
	return met
}

// compareKeys returns the differences that a unit has caused, by the index of the last call that used the key.
func (v *Verifier) compareKeys(u *unit) map[int]*Difference {
	found := map[int]*Difference{}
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
		if elapsed > 0 && v.expiring(u.after, i) { // the clock has moved within the transaction
			continue
		}
		d := v.compareKey(key, u.after, i, tolerance)
		if d == nil {
			delete(v.diverged, key)
		}
		if d == nil || v.diverged[key] {
			continue
		}
		if len(v.diverged) < maxDiverged {
			v.diverged[key] = true
		}
		for n, c := range slices.Backward(u.calls) {
			if slices.Contains(c.Touched, key) || slices.Contains(c.Keys(v.Commands), key) {
				found[n] = cmp.Or(found[n], d)
				break
			}
		}
	}
	return found
}

// dropRaced deletes, on both sides, the keys that an expiry has made different. Later calls can then be compared again.
// A key that the replay has not made stays, and so does its difference.
func (v *Verifier) dropRaced() error {
	defer clear(v.raced)
	for key := range v.raced {
		s, err := v.snapshots([]monitorlog.Key{key})
		drop := err == nil && v.compareKey(key, s, 0, v.tolerance()) != nil
		if drop {
			drop, err = v.owns(key.Name)
		}
		if drop {
			err = v.OnBoth("EVAL", "redis.call('SELECT', ARGV[1]) redis.call('DEL', KEYS[1])", "1", key.Name, strconv.Itoa(key.DB))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (v *Verifier) snapshots(keys []monitorlog.Key) (s [2]snapshot, _ error) {
	for side, server := range v.Servers {
		result, err := server.Do(server.probe(keys, allValues)...)
		if err != nil {
			return s, err
		}
		s[side] = result.Elems
	}
	lag := s[1].now() - s[0].now()
	v.minLag, v.maxLag = min(v.minLag, lag), max(v.maxLag, lag)
	return s, nil
}

// Finish compares all keys of all databases, and returns the report.
func (v *Verifier) Finish() (*Report, error) {
	if err := v.flush(); err != nil {
		return nil, err
	}
	for side, s := range v.Servers {
		info, err := s.Info()
		if err != nil {
			return nil, err
		}
		done := 0
		for _, db := range slices.Sorted(maps.Keys(info.Databases())) {
			for cursor := ""; cursor != "0"; {
				s.send("SELECT", strconv.Itoa(db))
				page, err := s.Do("SCAN", cmp.Or(cursor, "0"), "COUNT", "64")
				if err == nil {
					err = v.comparePage(side, db, page.Elems[1].Elems)
				}
				if err != nil {
					return nil, err
				}
				cursor, done = page.Elems[0].Text, done+len(page.Elems[1].Elems)
				v.Progress("keys of "+s.Name, done, int(info.Keys()))
			}
		}
	}
	v.report.Tolerance = v.tolerance()
	slices.SortStableFunc(v.report.Rows, func(a, b *Row) int { return b.Calls - a.Calls })
	return &v.report, nil
}

func (v *Verifier) comparePage(side, db int, names []reply.Value) error {
	keys := make([]monitorlog.Key, len(names))
	for i, name := range names {
		keys[i] = monitorlog.Key{DB: db, Name: name.Text}
	}
	s, err := v.snapshots(keys)
	if err != nil {
		return err
	}
	for i, key := range keys {
		if side == 1 && s[0].expiry(i) != absent || v.expiring(s, i) { // the first side's keys are done
			continue
		}
		v.report.Keys++
		if d := v.compareKey(key, s, i, v.tolerance()); d != nil {
			v.report.DifferentKeys++
			if !v.diverged[key] && len(v.report.KeyExamples) < maxKeyExamples {
				v.report.KeyExamples = append(v.report.KeyExamples, d)
			}
		}
	}
	return nil
}
