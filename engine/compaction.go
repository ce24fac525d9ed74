package engine

// Compaction moves entries out of pages that are half empty. Otherwise pages with a few entries each would stay for ever when
// many keys have been removed, or when values have become shorter.

// compactionWork is how many entries a step moves before it ends.
const compactionWork = 128

// loosen notes it if a size has many free places: more than one of 128, and more than two pages have.
func (b *blocks) loosen(class uint16) {
	if b.unfilled[class] > max(b.places[class]/128, 2*placesIn[class]) {
		b.loose = int(class) + 1
	}
}

// Compacting reports whether Compact has something to do.
func (ks *Keyspace) Compacting() bool {
	return (ks.loose || ks.objects.slabs.loose()) && len(ks.suspended) == 0 && !ks.InUnit() && !ks.TurnTouched()
}

// Compact does a step of the compaction if there is need for it. It must be called between two turns.
func (ks *Keyspace) Compact() {
	if !ks.Compacting() {
		return
	}
	ks.objects.slabs.compact()
	ks.loose = false
	for _, db := range ks.stored {
		if b := db.blocks; b.loose != 0 && len(b.retired) == 0 {
			db.compact(uint16(b.loose - 1))
		}
		ks.loose = ks.loose || db.blocks.loose != 0
	}
}

// compact empties pages of a size until one of 256 places is free.
func (db *DB) compact(class uint16) {
	b := db.blocks
	for moved := 0; moved < compactionWork; {
		p := b.emptiest(class)
		if p == nil || b.unfilled[class] < max(b.places[class]/256, 2*placesIn[class]) {
			b.loose = 0
			for c := range pagedSizes {
				b.loosen(uint16(c))
			}
			break
		}
		b.unlink(p)
		moved += int(p.used)
		for e := range p.entries {
			db.relocate(e)
		}
		b.drop(p)
	}
	b.sweep()
}

// emptiest returns the page with the fewest entries among some pages with room.
func (b *blocks) emptiest(class uint16) *page {
	best := b.room[class]
	for p, n := best, 0; n < 16 && p != nil && p.next != 0; n++ {
		if p = b.pages[p.next-1]; p.used < best.used {
			best = p
		}
	}
	return best
}

// relocate gives an entry a new place. Its key and value stay the same.
func (db *DB) relocate(e entry) {
	c := db.blocks.entryOf(entryBlock(e))
	*db.dict.FindSlot(entryKey(e)) = c
	revive(c)
	if entryKind(e) == kindHashTimed {
		db.timedHashes.replaced(e, c)
	}
	if entryHas(c, flagTTL) {
		db.heap(c).items.At(entryHeapIndex(c)).t = timerOf(c)
	}
}

// entries calls yield for the entries of a page, all of which must be in the table.
func (p *page) entries(yield func(entry) bool) {
	var free [pageBytes / 8 / 64]uint64
	for at := p.free; at != 0; at = uint16(*entryBlockWord(p.at(at))) {
		free[at/64] |= 1 << (at % 64)
	}
	for at := uint16(pageHeader); at < p.fresh; at += pagedSizes[p.class] / 8 {
		if free[at/64]&(1<<(at%64)) == 0 && !yield(p.at(at)) {
			return
		}
	}
}
