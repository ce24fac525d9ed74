package engine

import (
	"errors"
	"fmt"
	"math"

	"github.com/evald/evald/engine/compact"
	"github.com/evald/evald/engine/intset"
)

// Check verifies the keyspace's invariants between units and returns every one that is broken. It walks all
// data: for tests.
func (ks *Keyspace) Check() []error {
	faults := ks.CheckData()
	if ks.unit.active {
		faults = append(faults, errors.New("a unit is running"))
	}
	return faults
}

// CheckData is Check for a command. It allows a running unit, which must have changed nothing yet.
func (ks *Keyspace) CheckData() []error {
	c := checker{ks: ks, owners: map[uint32]string{}}
	if ks.walks.depth != 0 {
		c.fault("%d walks have not ended", ks.walks.depth)
	}
	for i, db := range ks.dbs {
		if db.index != i || ks.byID[db.id] != db {
			c.fault("database %d has index %d and id %d", i, db.index, db.id)
		}
		c.database(db)
	}
	c.database(ks.byID[hiddenID])
	c.objects()
	if err := ks.objects.terms.check(&ks.objects); err != nil {
		c.fault("%v", err)
	}
	if err := ks.objects.deadlines.check(&ks.objects); err != nil {
		c.fault("%v", err)
	}
	if c.timed != ks.hashes.items.Len() {
		c.fault("%d hashes with fields that expire, %d in the heap", c.timed, ks.hashes.items.Len())
	}
	c.hashCounts()
	return c.faults
}

type checker struct {
	ks     *Keyspace
	owners map[uint32]string // object index to its key
	timed  int               // hashes with expiring fields
	limit  int               // larger values are not checked as a whole, 0: all are
	faults []error
}

func (c *checker) fault(format string, args ...any) {
	c.faults = append(c.faults, fmt.Errorf(format, args...))
}

func (c *checker) database(db *DB) {
	n, timed, used := 0, 0, int64(0)
	var protected tally
	var foreign, idle int32
	db.dict.All(func(e entry) bool {
		if ix := c.ks.shard; ix != nil && ix.idle(db.slotOf(e)) {
			idle++
			if !db.owns(e) {
				foreign++
			}
		}
		n++
		used += int64(entrySize(e))
		if entryHas(e, flagTTL) {
			timed++
		}
		if db.protects(e) {
			protected.add(e, 1)
		}
		if entryKind(e).big() {
			if _, listed := c.ks.objects.protected[entryObject(e)]; listed != db.protects(e) {
				c.fault("db %d: key %.80q and its object differ in protection", db.index, entryKey(e))
			}
		}
		c.entry(db, e)
		return true
	})
	if n != db.dict.Len() {
		c.fault("db %d: %d keys, counted as %d", db.index, n, db.dict.Len())
	}
	if timed != db.timed() {
		c.fault("db %d: %d keys with an expiry, %d in the heap", db.index, timed, db.timed())
	}
	if in := db.blocks.entries(); in != n {
		c.fault("db %d: %d keys, and memory for %d", db.index, n, in)
	}
	var b blocks
	for _, p := range db.blocks.pages {
		if p != nil {
			b.count(p)
		}
	}
	if b.places != db.blocks.places || b.unfilled != db.blocks.unfilled {
		c.fault("db %d: pages have %v places, %v of them free; counted as %v and %v", db.index, b.places, b.unfilled,
			db.blocks.places, db.blocks.unfilled)
	}
	if protected != db.protected {
		c.fault("db %d: protected entries are %+v, counted as %+v", db.index, protected, db.protected)
	}
	if s := &db.slots; foreign != s.foreign.keys || idle != s.idle.keys {
		c.fault("db %d: %d foreign and %d idle keys, counted as %d and %d", db.index, foreign, idle, s.foreign.keys, s.idle.keys)
	}
	if used != db.used {
		c.fault("db %d: entries take %d bytes, counted as %d", db.index, used, db.used)
	}
	for i := 1; i < db.ttl.items.Len(); i++ {
		if db.ttl.items.At((i-1)/4).when > db.ttl.items.At(i).when {
			c.fault("db %d: the expiry heap is out of order at %d", db.index, i)
		}
	}
}

// entry checks one entry with its value.
func (c *checker) entry(db *DB, e entry) {
	name := fmt.Sprintf("db %d %q", db.index, entryKey(e))
	if entryHas(e, flagOwned) {
		c.fault("%s: still marked as made by a unit", name)
	}
	if db.dict.Find(entryKey(e)) != e {
		c.fault("%s: not found under its key", name)
	}
	if entryHas(e, flagTTL) {
		if i, items := entryHeapIndex(e), &db.heap(e).items; i >= items.Len() || items.At(i).t.entry() != e ||
			items.At(i).when != entryExpire(e) && !(items.At(i).when == Never && db.idle(e)) {
			c.fault("%s: its place %d in the expiry heap is another's", name, i)
		}
	}
	if err := c.value(db, e, name); err != nil {
		c.fault("%s: %w", name, err)
	}
}

// value checks one entry's value.
func (c *checker) value(db *DB, e entry, name string) error {
	k := entryKind(e)
	if !k.big() {
		if err := validInline(k, entryValue(e)); err != nil {
			return err
		}
		if k == kindHashTimed {
			return errors.Join(checkCompact(k, entryValue(e), 3), db.timedHashes.check(e, db.idle(e)))
		}
		return checkInline(k, entryValue(e))
	}
	i := entryObject(e)
	if int(i) >= c.ks.objects.slots.Len() || c.ks.objects.at(i).v == nil {
		return fmt.Errorf("its object %d does not exist", i)
	}
	o := c.ks.objects.at(i)
	if other, taken := c.owners[i]; taken {
		return fmt.Errorf("its object %d belongs to %s too", i, other)
	}
	c.owners[i] = name
	if o.gone || o.owner != uint8(db.id) {
		return fmt.Errorf("its object says gone %v, owner %d; the database's id is %d", o.gone, o.owner, db.id)
	}
	if string(o.name) != string(entryKey(e)) {
		return fmt.Errorf("its object says that it is %q", o.name)
	}
	if o.v.length() == 0 && o.v.mustNotBeEmpty() {
		return errors.New("empty")
	}
	if t, ok := o.v.(keyed); ok && t.HashKey() != &c.ks.keys.tables {
		return errors.New("its table has a hash key of its own")
	}
	if h, ok := o.v.(*bigHash); ok {
		if err := c.hash(h, db.idle(e)); err != nil {
			return err
		}
	}
	if c.limit > 0 && o.v.length() > c.limit {
		return nil
	}
	return checkObject(k, o.v)
}

// hash checks the expiry bookkeeping of a hash.
func (c *checker) hash(h *bigHash, idle bool) error {
	first, timer := h.NextExpiry(), int(h.timer)
	if (first != 0) != (h.timer > 0) {
		return fmt.Errorf("its first field expires at %d, its place among the hashes is %d", first, h.timer)
	}
	if first != 0 && (timer > c.ks.hashes.items.Len() || c.ks.hashes.items.At(timer-1).t.h != h ||
		c.ks.hashes.items.At(timer-1).when != first && !(idle && c.ks.hashes.items.At(timer-1).when == Never)) {
		return fmt.Errorf("its place %d among the hashes is another's", h.timer)
	}
	if first != 0 {
		c.timed++
	}
	return nil
}

// checkInline checks that elements are in order and distinct. validInline, which checks rows of the store,
// leaves this out.
func checkInline(k Kind, b []byte) error {
	switch k {
	case KindSetInts:
		for i := 1; i < intset.Len(b); i++ {
			if intset.At(b, i-1) >= intset.At(b, i) {
				return errors.New("integers out of order")
			}
		}
	case KindHashCompact, KindSetCompact, KindZSetCompact:
		step := 2
		if k == KindSetCompact {
			step = 1
		}
		return checkCompact(k, b, step)
	}
	return nil
}

func checkCompact(k Kind, b []byte, step int) error {
	seen := map[string]bool{}
	last, lastMember := math.Inf(-1), ""
	for off, i := compact.First(b), 0; off >= 0; off, i = compact.Next(b, off), i+1 {
		if i%step == 0 {
			name := string(compact.Get(b, off).AppendTo(nil))
			if seen[name] {
				return fmt.Errorf("element %q stands twice", name)
			}
			seen[name] = true
			if k == KindZSetCompact {
				s := elemScore(compact.Get(b, compact.Next(b, off)))
				if math.IsNaN(s) || s < last || s == last && i > 0 && name <= lastMember {
					return fmt.Errorf("member %q is out of order", name)
				}
				last, lastMember = s, name
			}
		}
	}
	return nil
}

func checkObject(k Kind, o object) error {
	if v, ok := o.(interface{ check() error }); ok {
		if err := v.check(); err != nil {
			return err
		}
	}
	n := 0
	o.elements(func(sub, _ []byte) bool {
		if _, ok := o.element(nil, sub); !ok {
			n = math.MinInt
		}
		n++
		return true
	})
	if n < 0 {
		return errors.New("an element is not found under its name")
	}
	if k != KindStream && k != kindLongString && k != kindModuleBig && n != o.length() {
		return fmt.Errorf("%d elements, counted as %d", n, o.length())
	}
	return nil
}

func (h *bigHash) check() error { return h.Check() }
func (s *bigSet) check() error  { return s.Check() }
func (z *bigZSet) check() error { return z.z.Check() }
func (l *bigList) check() error { return l.l.Check() }
func (l *bigList) mend()        { l.l.Mend() }

// objects checks the object table against the owners that the entries named.
func (c *checker) objects() {
	t, used, free := &c.ks.objects, int64(0), map[uint32]bool{}
	for _, i := range t.free.Slice(0) {
		if free[i] {
			c.fault("object place %d is free twice", i)
		}
		free[i] = true
	}
	for i := range t.slots.Len() {
		o, i := t.slots.At(i), uint32(i)
		if (o.v == nil) != free[i] {
			c.fault("object place %d: free %v, empty %v", i, free[i], o.v == nil)
		}
		if o.v == nil {
			continue
		}
		used += o.memory()
		if _, owned := c.owners[i]; !owned {
			c.fault("object %d in place %d belongs to no key", o.id, i)
		}
		if o.id == 0 || o.id >= t.next {
			c.fault("object place %d has id %d, the next is %d", i, o.id, t.next)
		}
	}
	if used != t.used {
		c.fault("objects take %d bytes, counted as %d", used, t.used)
	}
}
