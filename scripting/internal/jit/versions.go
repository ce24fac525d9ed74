package jit

// Merging paths: choosing or creating a version of an instruction, and the code on the edge that leads to it.

import (
	"math/bits"
	"slices"
	"unsafe"
)

// A version is code for an instruction that expects the slots in a certain state. No two of them share a register.
type version struct {
	slots []slot
	start int
}

// As an instruction collects versions, new ones become more general, so that their number is bounded.
const (
	exactVersions   = 2 // up to so many, a trace prefers a new version to one that needs conversions
	typedVersions   = 4 // from then on, a new version forgets the types in which it differs from the others
	generalVersions = 8 // from then on, it forgets all types, and so fits every trace
	spareRegisters  = 3 // for temporaries
)

// merge ends the trace with a jump to a version that fits, and returns true. Otherwise it creates a version here.
func (t *trace) merge() bool {
	versions, best, least := t.versions[t.Position], -1, 0
	for i, v := range versions {
		if cost, ok := t.distance(v); ok && (best < 0 || cost < least) {
			best, least = i, cost
		}
	}
	if best >= 0 && (least == 0 || len(versions) >= exactVersions) {
		t.adapt(versions[best].slots)
		t.shuffle(versions[best].slots)
		t.jumpTo(always, versions[best].start)
		return true
	}
	if t.point().header && len(versions) < typedVersions {
		t.prepareLoop()
	}
	for n := range t.extent() {
		differs := func(v version) bool { return v.slots[n].kind != t.slots[n].kind }
		if len(versions) >= generalVersions || len(versions) >= typedVersions && slices.ContainsFunc(versions, differs) {
			t.forget(n)
		}
	}
	t.generalize()
	t.versions[t.Position] = append(versions, version{slices.Clone(t.slots[:t.extent()]), t.here()})
	t.metadata += t.extent() * int(unsafe.Sizeof(slot{}))
	return false
}

// distance counts the conversions and lost types on the way to v. ok is false if the samples do not fit it.
func (t *trace) distance(v version) (cost int, ok bool) {
	for n, want := range v.slots {
		have, sample := t.slots[n].kind, t.samples[n]
		switch {
		case want.kind == unknown, want.kind == isFloat && sample.N > MaxTag:
		case want.kind != kindOf(sample), want.constant() && t.data[want.at] != uint64(uintptr(sample.P)):
			return 0, false
		}
		if have != unknown && have != want.kind {
			cost++
		}
	}
	return cost, true
}

// adapt gives each slot the kind that a version expects.
func (t *trace) adapt(slots []slot) {
	for n, want := range slots {
		t.pinned = 0
		s := &t.slots[n]
		if want.kind == unknown {
			t.forget(n)
			continue
		}
		switch {
		case s.kind == unknown:
			*s = t.load(onStack(n), t.samples[n]).slot
		case s.stacked() && want.stacked() && s.kind == want.kind:
			continue
		case s.stacked():
			t.fetch(n)
		}
		switch {
		case want.kind == isInt:
			t.narrow(t.peek(n))
		case want.kind == isFloat && s.kind == isInt:
			s.at, s.kind = t.widen(t.peek(n)).at, isFloat
		case want.constant() && s.at != want.at:
			t.guardSame(s.at, want.at)
			s.at = want.at
		}
		if s.kind != want.kind {
			panic("jit: a sample contradicts its slot")
		}
		if !want.dirty {
			t.flush(n)
		}
	}
}

// shuffle moves all values to the places that a version expects, as if at once.
func (t *trace) shuffle(slots []slot) {
	type transfer struct{ to, from place }
	var pending []transfer
	for n, want := range slots {
		if from := t.slots[n].at; want.kind.payload() && !want.stacked() && from != want.at {
			pending = append(pending, transfer{want.at, from})
		}
	}
	for len(pending) > 0 {
		ready := slices.IndexFunc(pending, func(a transfer) bool {
			return !slices.ContainsFunc(pending, func(b transfer) bool { return b.from == a.to })
		})
		if ready >= 0 {
			t.move(pending[ready].to, pending[ready].from)
			pending = slices.Delete(pending, ready, ready+1)
			continue
		}
		scratch := ax // only cycles of registers are left
		if pending[0].from.xmm() {
			scratch = x0
		}
		t.move(scratch, pending[0].from)
		pending[0].from = scratch
	}
}

// prepareLoop checks the types of what a loop reads, and frees the registers of everything else.
func (t *trace) prepareLoop() {
	p, base := t.point(), t.Frame.Base
	if i := t.Frame.function.Code[max(t.PC-1, 0)]; i.Op == ForPrep {
		t.narrowIfLikely(t.peek(base + i.A + 1)) // the limit
	}
	for n := range t.extent() {
		t.pinned = 0
		if p.loop.reads.has(n-base) && p.live.has(n-base) {
			t.peek(n)
		}
		if s := t.slots[n]; s.inRegister() && !p.loop.writes.has(n-base) {
			t.relocate(n, home(n))
		}
	}
	for _, wanted := range []Registers{p.loop.writes, p.loop.reads} {
		for n := t.extent() - 1; n >= base; n-- {
			if t.slots[n].at == home(n) && wanted.has(n-base) {
				t.separate(n)
			}
		}
	}
}

// separate gives a slot a place of its own: a register, if enough are free.
func (t *trace) separate(n int) {
	t.pinned = 0
	if k := t.slots[n].kind; bits.OnesCount32(t.free(k.registers())) > spareRegisters {
		t.relocate(n, t.allocate(k))
	} else {
		t.relocate(n, home(n))
	}
}

// generalize drops what other paths are unlikely to share: constants other than functions, ranges, and equal values.
func (t *trace) generalize() {
	var taken uint32
	l := t.point().loop
	for n := range t.extent() {
		s, r := &t.slots[n], n-t.Frame.Base
		if s.constant() && s.kind != isNative && s.kind != isClosure || s.inRegister() && taken>>s.at&1 != 0 {
			switch {
			case l != nil && l.reads.has(r), l == nil && s.dirty:
				t.separate(n)
			case s.dirty:
				t.relocate(n, home(n))
			default:
				s.at = stacked
			}
		}
		if s.inRegister() {
			taken |= 1 << s.at
		}
		if s.kind != unknown {
			s.bits = intBits
		}
		if s.kind != unknown && !s.stacked() && l != nil && l.writes.has(r) && !t.captured(n) {
			s.dirty = true // or each path that assigns it would have to store it
		}
	}
}
