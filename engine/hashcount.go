package engine

// hashCounts counts the hashes in Keyspace.hashes by database id and slot, so that INFO does not have to visit them.
type hashCounts map[uint8]*hashTally

type hashTally struct {
	all    int
	bySlot [Slots]int32
}

// add counts h as the value of a key.
func (c *hashCounts) add(h *bigHash, db uint8, key []byte) {
	t := (*c)[db]
	if t == nil {
		if *c == nil {
			*c = hashCounts{}
		}
		t = &hashTally{}
		(*c)[db] = t
	}
	h.counted = home{db, Slot(key)}
	t.all++
	t.bySlot[h.counted.slot]++
}

func (c *hashCounts) remove(h *bigHash) {
	t := (*c)[h.counted.db]
	t.all--
	t.bySlot[h.counted.slot]--
}

// FieldExpires returns the number of hashes with expiring fields.
func (db *DB) FieldExpires() (n int) {
	if t := db.ks.hashCounts[uint8(db.id)]; t != nil {
		n = db.countOwned(t.all, &t.bySlot)
	}
	return n + db.countOwned(db.timedHashes.items.Len(), db.timedHashes.bySlot)
}

// countOwned returns how many of some keys are not foreign.
func (db *DB) countOwned(all int, bySlot *[Slots]int32) (n int) {
	if all == 0 || db.slots.foreign.keys == 0 {
		return all
	}
	for slot := range db.ks.shard.owned.Each {
		n += int(bySlot[slot])
	}
	return n
}

// hashCounts compares the counts with the heap.
func (c *checker) hashCounts() {
	ks := c.ks
	var owned [len(ks.byID)]int
	for i := range ks.hashes.items.Len() {
		h := ks.hashes.items.At(i).t.h
		o := ks.objects.at(h.obj)
		if want := (home{o.owner, Slot(o.name)}); h.counted != want {
			c.fault("hash %.80q is counted in database and slot %v, not %v", o.name, h.counted, want)
		}
		if !ks.foreignKey(o.name) {
			owned[o.owner]++
		}
	}
	for _, db := range ks.dbs {
		for _, it := range db.timedHashes.items.All {
			if e := it.t.entry(); db.dict.Find(entryKey(e)) != e || entryKind(e) != kindHashTimed {
				c.fault("database %d waits for the fields of a hash that it does not have", db.index)
			} else if !db.foreign(e) {
				owned[db.id]++
			}
		}
		if n := db.FieldExpires(); n != owned[db.id] {
			c.fault("database %d counts %d hashes with fields that expire, and has %d", db.index, n, owned[db.id])
		}
	}
}
