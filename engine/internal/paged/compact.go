package paged

// Compaction empties one page at a time, the victim, by copying its live records to the tail. Mutators pay for it in proportion to the
// dead space that they make. A page whose records all die, as in a queue, is dropped without copying.

const (
	deadShare  = 6    // compaction starts when one part in this many of the collection's memory is dead
	minDead    = 128  // and at least this many bytes are
	minStep    = 512  // the bytes of the victim that a step covers at least
	candidates = 16   // pages among which a step looks for a victim
	sweepLimit = 2048 // up to this many records, a pass over all Refs is cheaper than a look-up for each moved one
)

// holder is what holds Refs outside the table. The old records are still readable when it is called.
type holder interface {
	// moved reports a record's new place. With sweeping, a call of swept follows for all records of the page.
	moved(from, to Ref, sweeping bool)
	swept(page uint32)
}

// compactionDue reports whether compact may have work.
func (t *table) compactionDue() bool { return t.victim != 0 || t.tooMuchDead() || t.sparse() }

func (t *table) tooMuchDead() bool {
	return t.dead >= minDead && (t.dead*deadShare > t.mem || t.dead*2 > t.shared)
}

// sparse reports whether the directory is mostly holes.
func (t *table) sparse() bool { return t.holes > 8 && int(t.holes)*4 > 3*t.pages.Len() }

// compact takes a step after records of freed bytes have died. h may be nil.
func (t *table) compact(freed int, h holder) {
	for budget := minStep + (deadShare+2)*freed; budget > 0 && t.compactionDue(); {
		if t.victim == 0 && !t.chooseVictim(h) {
			return
		}
		if t.used <= sweepLimit && t.buckets.Len() <= sweepLimit {
			budget -= t.sweep(h)
		} else {
			budget -= t.evacuate(budget, h)
		}
	}
}

// chooseVictim picks the deadest of the next few pages or, so that a sparse directory shrinks, the last page.
func (t *table) chooseVictim(h holder) bool {
	t.trimDirectory()
	n := uint32(t.pages.Len())
	if t.tooMuchDead() {
		dead, size := 1, deadShare
		for range min(candidates, n) {
			t.hand = (t.hand + 1) % n
			if p := t.pages.At(t.hand); p.b != nil && p.dead != ownPage && int(p.dead)*size > dead*len(p.b) {
				t.victim, dead, size = t.hand+1, int(p.dead), len(p.b)
			}
		}
	}
	if t.victim == 0 && t.sparse() {
		switch p := t.pages.At(n - 1); {
		case p.dead == ownPage:
			t.renumber(n-1, h)
		case p.b != nil:
			t.victim = n
		}
	}
	if t.victim == t.tail {
		t.tail = 0
	}
	t.resume = 0
	return t.victim != 0
}

// renumber gives the page of a long record the lowest unused number.
func (t *table) renumber(id uint32, h holder) {
	from, to := makeRef(id, 0), makeRef(t.newPage(), 0)
	p := t.pages.At(to.page())
	p.b, p.dead = t.pages.At(id).b, ownPage
	t.mem += cap(p.b)
	name, _ := t.record(to)
	t.relink(t.hash(name), from, to, h)
	t.dropPage(id)
}

func (t *table) relink(hash uint64, from, to Ref, h holder) {
	if h != nil {
		h.moved(from, to, false)
	}
	for b := t.buckets.At(t.home(hash)); b != nil; b = t.next(b) {
		for m := b.match(tagOf(hash)); m != 0; m &= m - 1 {
			if b.ref(slotOf(m)) == from {
				b.setRef(slotOf(m), to)
				return
			}
		}
	}
	panic("paged: a live record is not in the table")
}

// copyRecord appends a copy of the record with which b starts.
func (t *table) copyRecord(b []byte) Ref {
	r, dst := t.alloc(t.size(b), false)
	copy(dst, b)
	return r
}

// evacuate moves the victim's next group of records, and returns the bytes that it has covered.
func (t *table) evacuate(budget int, h holder) int {
	id, start := t.victim-1, int(t.resume)
	b, end := t.pages.At(id).b, start
	refs := make([]Ref, 0, group)
	for ; end < min(len(b), start+budget) && len(refs) < group; end += t.size(b[end:]) {
		if b[end]&deadFlag == 0 {
			refs = append(refs, makeRef(id, end))
		}
	}
	var hashes [group]uint64
	t.hashGroup(refs, &hashes)
	for i, r := range refs {
		t.relink(hashes[i], r, t.copyRecord(b[r.offset():]), h)
		t.free(r)
	}
	t.resume = uint16(end)
	if t.victim != 0 && end == len(b) { // a former tail that had no live record
		t.dropPage(id)
	}
	return end - start
}

// sweep moves all records of the victim in one pass over a small table, and returns the victim's bytes. Without it a sliding window of
// a few hundred members spends most of its time in compaction (zset's BenchmarkWindow).
func (t *table) sweep(h holder) int {
	id := t.victim - 1
	old := *t.pages.At(id)
	if live := len(old.b) - int(old.dead); live > 0 {
		if p := t.tailFor(0); cap(p.b) < min(len(p.b)+live, pageBytes) {
			t.realloc(p, min(len(p.b)+live+t.headroom(), pageBytes))
		}
	}
	for _, in := range [...]*Array[bucket]{&t.buckets, &t.overflow} {
		for i := range uint32(in.Len()) {
			b := in.At(i)
			for m := b.occupied(); m != 0; m &= m - 1 {
				if from := b.ref(slotOf(m)); from.page() == id {
					to := t.copyRecord(old.b[from.offset():])
					b.setRef(slotOf(m), to)
					if h != nil {
						h.moved(from, to, true)
					}
				}
			}
		}
	}
	if h != nil {
		h.swept(id)
	}
	t.dropPage(id)
	return len(old.b)
}
