package lua

// The size and the limit of the state that libraries keep between runs.
//
// A trace counts it from the libraries' roots, and gives each object to the oldest library that reaches it. There are two kinds:
//
//   - The host runs one in short steps between runs, some time after a write. Runs may change the state meanwhile, so its result is
//     then an estimate, and it clears no weak table.
//   - A run that writes does a whole one, once the writing runs have allocated a multiple of the state since the last trace, or
//     enough to exceed its limit. So the cost per allocated byte is constant, and weak tables are cleared under any load.
//
// Beyond the limit, a trace flags the objects of each library that has more than its share. The write barrier lets a run remove
// values from these, but not add any.

import (
	"errors"
	"maps"
	"math"
	"slices"
)

// ErrStateFull stops a run that would add to the state of a library which has too much.
var ErrStateFull = errors.New("the state of libraries exceeds its limit")

const (
	minTraceGap  = 1 << 20 // bytes that runs allocate between two traces of their own, at least
	strongGaps   = 16      // without weak tables they allocate so many times the state, and the traces between runs nearly always come first
	limitGaps    = 16      // near the limit they trace after this part of it, by which the state may exceed it
	stepVisits   = 4096    // of a step between runs
	maxStepClear = 4 * stepVisits

	removalBackoff = 16 // see Keepers.removalsNeeded
)

// A Keeper is a library as the owner of state.
type Keeper struct {
	Name string
	// Exempt leaves it out of the total and the limit. It must not change after Keepers.Add.
	Exempt bool

	roots   []Value
	seq     int
	bytes   int64
	full    bool
	unflags bool // it is no longer full, and its objects may still have the flag
}

// Bytes returns the size of the keeper's state at the last trace.
func (k *Keeper) Bytes() int64 { return k.bytes }

// Full reports whether the keeper cannot add to its state. k may be nil.
func (k *Keeper) Full() bool { return k != nil && k.full }

// flag passes the keeper's verdict on to one of its objects. object may be nil.
func (k *Keeper) flag(object *stamp) {
	if object != nil && k.full {
		*object |= full
	} else if object != nil && k.unflags {
		*object &^= full
	}
}

// Keepers are the libraries of a State.
type Keepers struct {
	all   map[*Keeper]bool
	seq   int
	limit int64 // 0: none
	bytes int64 // of all but the exempt
	full  int   // how many have too much

	epoch        uint8  // the mark of the last trace
	traced       int64  // the bytes that it has visited
	hasWeak      bool   // it has found weak tables
	writes       uint64 // barrier.writes when it began
	allocated    int64  // since then, by runs that have written
	outdated     bool   // the verdicts may be wrong, or not all objects have them
	background   *trace // nil unless one is in progress between runs
	disturbances int    // counts what makes the marks of a trace in progress unreliable

	// A write to a full library traces again before it is refused, if the library has removed more values than removalsNeeded. That
	// number grows with each futile trace. Once after each trace between runs, any removal is enough.
	removals, removalsNeeded int
	retry                    bool
}

// Keepers returns the state's libraries.
func (s *State) Keepers() *Keepers { return &s.keepers }

// SetUnmetered sets a function that runs work which must not count as the run's own, such as a trace.
func (s *State) SetUnmetered(f func(work func())) { s.unmetered = f }

// UseKept tells the state that the run can reach what libraries keep. No run that does may start while another is suspended.
func (s *State) UseKept() { s.usesKept = true }

// NewKeeper counts what the roots reach and no older Keeper does. It is called like Adopt.
func (s *State) NewKeeper(name string, roots ...Value) *Keeper {
	ks := &s.keepers
	ks.seq++
	ks.disturbances++
	k := &Keeper{Name: name, roots: roots, seq: ks.seq}
	c := counter{s: s, epoch: ks.epoch, keeper: k}
	c.scan(span{values: roots})
	c.finish()
	k.bytes = c.total
	return k
}

// Add begins to count a keeper's state. k may be nil.
func (ks *Keepers) Add(k *Keeper) {
	if k != nil && !ks.all[k] {
		ks.all[k] = true
		ks.count(k, 1)
		ks.traced += k.bytes
		ks.outdated = ks.outdated || ks.Exceeded() || k.full
	}
}

// Remove ends that. k may be nil.
func (ks *Keepers) Remove(k *Keeper) {
	if ks.all[k] {
		delete(ks.all, k)
		ks.count(k, -1)
		ks.outdated = true // others may hold some of its objects
	}
}

func (ks *Keepers) count(k *Keeper, sign int) {
	if !k.Exempt {
		ks.bytes += int64(sign) * k.bytes
	}
}

// Bytes returns the size of all state at the last trace.
func (ks *Keepers) Bytes() int64 { return ks.bytes }

// Largest returns the keeper that has the most state, or an empty one if none has any.
func (ks *Keepers) Largest() *Keeper {
	largest := &Keeper{}
	for k := range ks.all {
		if !k.Exempt && k.bytes > largest.bytes {
			largest = k
		}
	}
	return largest
}

// Limit returns what SetLimit has set.
func (ks *Keepers) Limit() int64 { return ks.limit }

// SetLimit sets the size of all state beyond which the larger libraries cannot add to theirs. 0 is no limit.
func (ks *Keepers) SetLimit(bytes int64) {
	changed := bytes != ks.limit
	ks.limit = bytes
	ks.outdated = ks.outdated || changed && (ks.full > 0 || ks.Exceeded())
}

// Admits reports whether the state of a new keeper is within the limit, or within its share.
func (ks *Keepers) Admits(k *Keeper) bool { return k.bytes <= ks.share(k.bytes) }

// Exceeded reports whether all state together is beyond the limit.
func (ks *Keepers) Exceeded() bool { return ks.limit > 0 && ks.bytes > ks.limit }

// share returns how much a keeper may have, if one more had that many bytes. The keepers that need less than an equal part of the limit
// leave the remainder to the others.
func (ks *Keepers) share(more int64) int64 {
	if ks.limit == 0 || ks.bytes+more <= ks.limit {
		return math.MaxInt64
	}
	sizes := []int64{more}
	for k := range ks.all {
		if !k.Exempt {
			sizes = append(sizes, k.bytes)
		}
	}
	slices.Sort(sizes)
	left := ks.limit
	for sizes[0] <= left/int64(len(sizes)) { // not the last one, because the sum exceeds the limit
		left, sizes = left-sizes[0], sizes[1:]
	}
	return left / int64(len(sizes))
}

// A trace counts the state of all keepers.
type trace struct {
	counter
	keepers []*Keeper
	sizes   []int64 // of those that are done

	// As it began:
	outdated     bool
	allocated    int64
	writes       uint64
	disturbances int
}

func (s *State) beginTrace() *trace {
	ks := &s.keepers
	ks.epoch = (ks.epoch + 1) | keptMarks
	t := &trace{counter: counter{s: s, epoch: ks.epoch, clears: allWeak},
		keepers:  slices.SortedFunc(maps.Keys(ks.all), func(a, b *Keeper) int { return a.seq - b.seq }),
		outdated: ks.outdated, allocated: ks.allocated, writes: s.barrier.writes, disturbances: ks.disturbances}
	ks.background, ks.outdated, ks.writes = nil, false, s.barrier.writes
	return t
}

// advance does a bounded part of the trace. It returns false when the trace is complete.
func (t *trace) advance() bool {
	if t.step() {
		return true
	}
	if t.keeper != nil {
		t.sizes, t.total, t.keeper = append(t.sizes, t.total), 0, nil
	}
	if len(t.sizes) == len(t.keepers) {
		return false
	}
	t.keeper = t.keepers[len(t.sizes)]
	t.scan(span{values: t.keeper.roots})
	return true
}

// exact reports whether the trace has marked all that the keepers reach.
func (t *trace) exact() bool { return t.disturbances == t.s.keepers.disturbances }

// conclude takes the sizes of a complete trace, and decides which keepers are full.
func (ks *Keepers) conclude(t *trace) {
	ks.traced, ks.full, ks.hasWeak = 0, 0, len(t.weak) > 0
	for i, k := range t.keepers {
		if ks.all[k] {
			ks.count(k, -1)
			k.bytes, k.unflags = t.sizes[i], false
			ks.count(k, 1)
		}
	}
	share := ks.share(0)
	for k := range ks.all {
		ks.traced += k.bytes
		if verdict := !k.Exempt && k.bytes > share; verdict != k.full {
			k.full, k.unflags, ks.outdated = verdict, !verdict, true
		}
		if k.full {
			ks.full++
		}
	}
	if ks.full == 0 {
		ks.removals, ks.removalsNeeded = 0, 0
	}
}

// TraceDue reports whether StepTrace has work.
func (s *State) TraceDue() bool {
	ks := &s.keepers
	return ks.background != nil || len(ks.all) > 0 && (ks.outdated || ks.writes != s.barrier.writes)
}

// StepTrace does a step of a trace, which takes about 0.1 ms. It returns false when the trace is complete. No run may be in progress or
// suspended.
func (s *State) StepTrace() bool {
	ks := &s.keepers
	if ks.background == nil {
		ks.background = s.beginTrace()
	}
	t := ks.background
	for end := s.visits + stepVisits; t.advance(); {
		if s.visits >= end {
			return true
		}
	}
	ks.conclude(t)
	ks.background, ks.retry = nil, true
	if t.exact() && t.writes == s.barrier.writes && t.weakEntries() <= maxStepClear { // no run may see some entries gone and others not
		t.clearWeak()
	}
	if len(t.weak) == 0 {
		ks.allocated -= t.allocated
	}
	return false
}

// traceKept does a whole trace in a run, and leaves the weak tables to countAfter. It returns nil if there is nothing to trace, or if
// it cannot know what is in use.
func (s *State) traceKept() (t *trace) {
	ks := &s.keepers
	if len(ks.all) == 0 || s.suspended > 0 || s.loading != nil || !s.running {
		return nil
	}
	s.KeepAlive()
	if s.keptBefore < 0 {
		s.keptBefore = ks.bytes + ks.allocated
	}
	s.unmetered(func() {
		for again := true; again; { // a new verdict takes another pass to reach the objects
			first := t == nil
			t = s.beginTrace()
			ks.outdated = true // in case the run is stopped
			for t.advance() {
			}
			ks.outdated = !t.exact()
			ks.conclude(t)
			again = first && ks.outdated
		}
	})
	ks.allocated, s.tracedAt = 0, s.used()
	return t
}

// traceIfDue is called by a run that writes, at its first write and then once a lap.
func (s *State) traceIfDue() {
	ks := &s.keepers
	gap, usual := ks.allocated+s.used()-s.tracedAt, ks.traced
	if !ks.hasWeak {
		usual *= strongGaps
	}
	if ks.verdictsPending() || gap > max(minTraceGap, usual) || ks.limit > 0 && gap > max(ks.limit-ks.bytes, ks.limit/limitGaps) {
		s.collectKept()
	}
}

// verdictsPending reports whether a keeper is full, and a trace has yet to confirm that or to flag its objects.
func (ks *Keepers) verdictsPending() bool {
	return ks.full > 0 && (ks.outdated || ks.background != nil && ks.background.outdated)
}

func (s *State) collectKept() {
	if t := s.traceKept(); t != nil && len(t.weak) > 0 {
		s.unmetered(func() { s.countAfter(t) })
	}
}

// leaveKept ends a run.
func (s *State) leaveKept() {
	if s.barrierOpen() {
		s.keepers.allocated += s.used()
	}
	s.usesKept, s.keptBefore, s.tracedAt = false, -1, 0
}

// shrinks reports whether v takes no more memory than the value that it replaces in the state of a full library.
func (s *State) shrinks(old, v Value) bool {
	switch {
	case v.IsNil(), v.clean().p == nil && !old.IsNil():
	case v.IsTable() && old.IsTable() && v.table().asize == 0 && !v.table().HasHashPart() && v.table().meta == nil:
		v.table().stamp |= full
	default:
		return false
	}
	if old.clean().p != nil || v.IsNil() && !old.IsNil() {
		s.keepers.removals++
	}
	return true
}

// admitGrowth stops the run, unless the library that has the flagged object has room again. compact precedes a new trace.
func (s *State) admitGrowth(object *stamp, compact func()) {
	ks := &s.keepers
	if ks.verdictsPending() || ks.full > 0 && (ks.removals > ks.removalsNeeded || ks.removals > 0 && ks.retry) {
		ks.removals, ks.removalsNeeded, ks.retry = 0, max(ks.removalsNeeded, removalBackoff*ks.removals), false
		compact()
		s.collectKept()
	}
	if ks.full == 0 {
		*object &^= full
	} else if *object&full != 0 {
		s.stop(ErrStateFull)
	}
}
