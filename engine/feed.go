package engine

import (
	"bytes"
	"slices"

	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/engine/stream"
)

// The change feed turns the touches of the running unit into one net change per key. It costs nothing until it is read.

// A Feed reads the changes of units. Applying Swaps, then Flushed, then Keys to a copy of the old keyspace gives the new
// one. Everything in it is valid until the keyspace changes or the unit ends.
type Feed struct {
	Swaps   [][2]int // pairs of databases, in order
	Flushed []int    // databases, numbered as after the swaps
	Keys    []Change // in the order of their first change; changes before a flush are left out
	Rows    [][]byte // named rows, see TouchRow; a name may repeat
	Records [][]byte // hidden records, see AppendRecord; a name may repeat
	marks   []*touch // see EachProtection

	// Transfers may be applied before Keys, in their order. Then the Keys that are Transferred need only their expiry.
	Transfers []Transfer

	ks    *Keyspace
	index map[uint64]int // key hash to position in Keys; empty while there are few
}

// A Change is the net change of one key. A key that was created and removed again has none.
type Change struct {
	DB      int
	Key     []byte
	Existed bool // before the changes, even if it had expired
	// Whole is set if the value is new, was replaced or is small. Otherwise Elements and Ranges have all changes
	// of a collection or a string.
	Whole    bool
	Header   bool      // the expiry may have changed
	Quiet    bool      // WATCH does not see it: only consumer groups or a cached cardinality changed
	Elements []Element // sorted by name; an element may have its old value again
	Ranges   [][2]int  // of a long string: sorted, disjoint, from <= i < to; they include the last byte if it grew
	// Commands, unless empty, turn the old value of a module into the new one. See NoteCommands.
	Commands [][][]byte

	// Covered is set if noted commands account for the change. They may be those of another key, or none. See NoteEffects.
	Covered bool
	// NewExpiry is set if the expiry of a big module value may have changed, which Commands do not account for.
	NewExpiry bool
	// Transferred is set for the target of one of the feed's Transfers.
	Transferred bool

	made          bool // it was created, perhaps after a removal
	noted         bool // commands were noted for it alone
	edited        bool // the contents of its object have changed
	patchable     bool // moduleTouches has all changes of a module's value
	moduleTouches []*touch
	unexplained   int // touches of the key that no command accounts for

	db     *DB
	e      entry  // nil: removed
	before []byte // its block before the changes, if undo has a copy
}

// An Element is a changed part of a medium or big collection.
type Element struct {
	Name []byte // a field, a member, a list position, or a row key of package stream
	Had  bool   // it existed before the changes
	Old  []byte // its row value then
}

const (
	fewKeys     = 8    // up to which a linear search beats the index
	maxKeptFeed = 1024 // keys, and elements of a key, whose memory is reused
)

// NewFeed returns a reader of the changes of ks.
func (ks *Keyspace) NewFeed() *Feed { return &Feed{ks: ks, index: map[uint64]int{}} }

// Read collects what the running unit has changed after its first touches, and returns how many touches it has now.
// A unit without undo reports every key as Whole. The units of an Applier cannot be read.
func (f *Feed) Read(first int) int {
	ks := f.ks
	if cap(f.Keys) > maxKeptFeed || cap(f.Records)+cap(f.marks) > maxKeptFeed {
		*f = *ks.NewFeed()
	}
	f.Swaps, f.Flushed, f.Keys, f.Rows, f.Records = f.Swaps[:0], f.Flushed[:0], f.Keys[:0], f.Rows[:0], f.Records[:0]
	clear(f.index)
	var notes []*touch
	var transfers []*transferNote
	f.Transfers, f.marks = nil, f.marks[:0]
	joint := false
	for i := ks.unit.first + first; i < ks.turn.touches.Len(); i++ {
		t := ks.turn.touches.At(i)
		f.readKey(t)
		if n, ok := t.undo.(*transferNote); ok {
			if c := f.change(n.src, n.from, true); c.unexplained == 0 && !c.NewExpiry {
				transfers = append(transfers, n)
			}
		}
		if n, ok := t.undo.(*notedCommand); ok {
			if notes, joint = append(notes, t), joint || n.touched != nil; n.touched == nil {
				c := f.change(ks.byID[t.db], n.key, true)
				c.Commands, c.unexplained = append(c.Commands, n.commands...), c.unexplained-n.touches
				c.noted = true
			}
		}
	}
	if joint {
		f.joinNotes(notes)
	}
	// An object's key is only final once all entries are known.
	var c *Change
	var id uint64
	for i := ks.unit.first + first; i < ks.turn.touches.Len(); i++ {
		switch t := ks.turn.touches.At(i); t.kind {
		case touchElement, touchRange, touchPatch, touchObject, touchWhole, touchBase, touchBuffer:
			o := ks.objects.at(t.obj)
			if o.v == nil || o.id != t.id || o.gone {
				continue
			}
			if id != t.id {
				c, id = f.change(ks.byID[o.owner], o.name, true), t.id
			}
			c.readObject(t)
		}
	}
	if notes == nil { // a command may have read a key before its transfer
		f.keepTransfers(transfers)
	}
	f.numberSwaps()
	f.keep((*Change).finish)
	return ks.UnitTouches()
}

type notedCommand struct {
	commands [][][]byte
	key      []byte
	touches  int      // of key
	touched  [][]byte // instead of key, if there are several: the key of each touch
}

// NoteCommands tells feeds that deterministic commands, whose only key is their first argument, have made the unit's touches from first
// on. It keeps commands.
func (db *DB) NoteCommands(commands [][][]byte, first int) {
	ks, n := db.ks, &notedCommand{commands: commands, key: commands[0][1]}
	for i := ks.unit.first + first; i < ks.turn.touches.Len(); i++ {
		if t := ks.turn.touches.At(i); (t.kind == touchEntry || t.kind == touchModified) && !t.expiry {
			n.touches++
		}
	}
	if n.touches > 0 {
		db.note(n)
	}
}

func (db *DB) note(n *notedCommand) {
	for _, args := range n.commands {
		for _, a := range args {
			db.ks.Hold(len(a))
		}
	}
	db.ks.record(touch{kind: touchShape, db: uint8(db.id), undo: n})
}

func (f *Feed) readKey(t *touch) {
	ks := f.ks
	switch t.kind {
	case touchEntry, touchModified, touchAside:
		if t.relaid {
			return
		}
		if t.db == hiddenID {
			if name, n := ks.span(t.name), len(f.Records); n == 0 || !bytes.Equal(f.Records[n-1], name) {
				f.Records = append(f.Records, name)
			}
			return
		}
		c := f.change(ks.byID[t.db], ks.span(t.name), !t.made)
		if t.kind == touchEntry && c.unexplained == 0 && !t.part {
			c.before = ks.undo[t.prev.from:t.prev.to]
		}
		if c.NewExpiry = c.NewExpiry || t.expiry; !t.expiry {
			c.unexplained++
		}
		c.Whole, c.made = c.Whole || t.made || t.had, c.made || t.made
		c.Header = c.Header || t.kind == touchEntry
		c.Quiet = c.Quiet && (t.mute || t.kind == touchAside)
	case touchMark, touchPin:
		f.marks = append(f.marks, t)
	case touchFlush:
		db := ks.byID[t.db]
		f.Flushed = append(f.Flushed, db.index)
		f.keep(func(c *Change) bool { return c.db != db })
	case touchSwap:
		f.Swaps = append(f.Swaps, [2]int{int(t.db), int(t.id)})
	case touchNamed, touchShape: // see detach for the latter
		if name := ks.span(t.name); len(name) > 0 {
			f.Rows = append(f.Rows, name)
		}
	}
}

func (c *Change) readObject(t *touch) {
	c.edited = true
	switch ks := c.db.ks; {
	case c.Whole:
	case t.kind == touchBuffer, t.kind == touchElement && isModule(ks.objects.at(t.obj).v):
		c.moduleTouches = append(c.moduleTouches, t)
	case t.kind == touchElement:
		c.Elements = append(c.Elements, Element{ks.span(t.name), t.had, ks.undo[t.prev.from:t.prev.to]})
	case t.kind == touchPatch:
		r := ks.patchRange(t)
		if r.from < r.to {
			c.Ranges = append(c.Ranges, [2]int{r.from, r.to})
		}
		if n := ks.objects.at(t.obj).v.length(); n > r.length {
			c.Ranges = append(c.Ranges, [2]int{n - 1, n})
		}
	default:
		c.Whole = true
	}
}

func isModule(o object) bool {
	_, ok := o.(*moduleObject)
	return ok
}

// change finds or adds the record of a key.
func (f *Feed) change(db *DB, key []byte, existed bool) *Change {
	if len(f.Keys) <= fewKeys {
		for i := range f.Keys {
			if c := &f.Keys[i]; c.db == db && bytes.Equal(c.Key, key) {
				return c
			}
		}
	} else {
		for i := len(f.index); i < len(f.Keys); i++ {
			slot, _ := f.probe(f.Keys[i].db, f.Keys[i].Key)
			f.index[slot] = i
		}
		if _, c := f.probe(db, key); c != nil {
			return c
		}
	}
	f.Keys = slices.Grow(f.Keys, 1)[:len(f.Keys)+1]
	c := &f.Keys[len(f.Keys)-1]
	if cap(c.Elements)+cap(c.Ranges)+cap(c.moduleTouches) > maxKeptFeed {
		c.Elements, c.Ranges, c.moduleTouches = nil, nil, nil
	}
	*c = Change{DB: db.index, Key: key, Existed: existed, Whole: !f.ks.unit.undo, Quiet: true,
		Elements: c.Elements[:0], Ranges: c.Ranges[:0], moduleTouches: c.moduleTouches[:0], db: db}
	return c
}

// probe returns the key's record, or a free slot of the index.
func (f *Feed) probe(db *DB, key []byte) (uint64, *Change) {
	for slot := f.ks.keyHash(uint8(db.id), key); ; slot++ {
		i, ok := f.index[slot]
		if !ok {
			return slot, nil
		}
		if c := &f.Keys[i]; c.db == db && bytes.Equal(c.Key, key) {
			return slot, c
		}
	}
}

// keep filters Keys. It swaps records, so that no two share their buffers.
func (f *Feed) keep(wanted func(*Change) bool) {
	n := 0
	for i := range f.Keys {
		if wanted(&f.Keys[i]) {
			f.Keys[n], f.Keys[i] = f.Keys[i], f.Keys[n]
			n++
		}
	}
	f.Keys = f.Keys[:n]
	clear(f.index)
}

// numberSwaps replaces the ids in Swaps by the numbers that the databases had at the time.
func (f *Feed) numberSwaps() {
	if len(f.Swaps) == 0 {
		return
	}
	numbers := make([]int, len(f.ks.dbs))
	for id, db := range f.ks.byID[:len(numbers)] {
		numbers[id] = db.index
	}
	for i, ids := range slices.Backward(f.Swaps) {
		a, b := &numbers[ids[0]], &numbers[ids[1]]
		*a, *b = *b, *a
		f.Swaps[i] = [2]int{*a, *b}
	}
}

// finish completes the record, and reports whether it is a net change.
func (c *Change) finish() bool {
	if c.db.ks.foreignKey(c.Key) {
		return false
	}
	c.e = c.db.dict.Find(c.Key)
	if !c.Covered && (c.Whole || c.unexplained != 0 || !c.Big()) {
		c.Commands = nil
	} else {
		c.Covered = c.Covered || c.noted
	}
	if c.patchable = !c.Whole && c.Big() && c.Type() == TypeModule; c.patchable {
		c.Header = c.Header || entryHas(c.e, flagOwned)
	}
	if c.Whole || !c.Big() && !c.findElements() || c.Type() == TypeModule {
		c.Whole, c.Elements, c.Ranges = true, c.Elements[:0], c.Ranges[:0]
		return c.Existed || c.e != nil
	}
	c.Header = c.Header || c.Big() && entryHas(c.e, flagOwned) // only the first change of an owned entry is a touchEntry
	slices.SortStableFunc(c.Elements, func(a, b Element) int { return bytes.Compare(a.Name, b.Name) })
	c.Elements = slices.CompactFunc(c.Elements, func(a, b Element) bool { return bytes.Equal(a.Name, b.Name) })
	slices.SortFunc(c.Ranges, func(a, b [2]int) int { return a[0] - b[0] })
	merged := c.Ranges[:0]
	for _, r := range c.Ranges {
		if n := len(merged) - 1; n >= 0 && r[0] <= merged[n][1] {
			merged[n][1] = max(merged[n][1], r[1])
		} else {
			merged = append(merged, r)
		}
	}
	c.Ranges = merged
	return true
}

// Type returns the key's new type, TypeNone if it was removed. The methods below read the new value, which must exist and
// have their type. They expire nothing, note no access and never preempt the unit.
func (c *Change) Type() Type {
	if c.e == nil {
		return TypeNone
	}
	return entryKind(c.e).Type()
}

// Big reports whether the value is stored by element or by page.
func (c *Change) Big() bool { return c.e != nil && entryKind(c.e).big() }

// ModuleBytes returns the summed lengths of the buffers and entries of a big module value, and 0 for any other.
func (c *Change) ModuleBytes() int {
	if o := c.db.moduleObject(c.e); o != nil {
		return o.bytes
	}
	return 0
}

// ExpireAt returns the expiry in unix ms, 0 for none.
func (c *Change) ExpireAt() int64 { return entryExpire(c.e) }

// Dump returns the payload of DUMP, valid until the next one is made. It has attributes only if they are asked for.
func (c *Change) Dump(attributes bool) []byte {
	ks := c.db.ks
	defer func(onRest func()) { ks.OnRest = onRest }(ks.OnRest)
	ks.OnRest = nil
	var a rdb.Attributes
	if attributes {
		a = c.db.attributes(c.e, ks.layouts(), true)
	}
	_, a, _ = c.db.dumpEntry(c.Key, c.e, a, attributes) // a codec logs its failures
	return ks.dumper.AddAttributes(a)
}

// Text returns a string. The bytes lie in the keyspace, or in scratch.
func (c *Change) Text(scratch []byte) []byte {
	text, _ := c.db.ks.stringValue(c.e, scratch)
	return text
}

func (c *Change) object() object { return c.db.ks.objects.at(entryObject(c.e)).v }

// Len returns the number of elements of a collection.
func (c *Change) Len() int { return (&value{db: c.db, e: c.e}).Len() }

// AppendElement appends the row value of an element of a medium or big collection; false if there is no such element.
func (c *Change) AppendElement(dst, name []byte) ([]byte, bool) {
	return (&value{db: c.db, e: c.e}).appendElement(dst, name)
}

func (c *Change) hash() *Hash { return &Hash{value{db: c.db, e: c.e}} }

// Field returns a field of a hash, and its expiry in unix ms or 0.
func (c *Change) Field(name []byte) (val []byte, expireAt int64, ok bool) {
	return c.hash().find(name, nil)
}

// FieldsExpire reports whether a hash has a field with an expiry.
func (c *Change) FieldsExpire() bool { return c.hash().Expiring() }

// EachName iterates over the names of all elements of a hash or a big collection.
func (c *Change) EachName(yield func(name []byte) bool) {
	if c.Type() == TypeHash {
		c.hash().all(func(field, _ []byte, _ int64) bool { return yield(field) })
		return
	}
	c.object().elements(func(sub, _ []byte) bool { return yield(sub) })
}

// Score returns the score of a member of a sorted set.
func (c *Change) Score(member []byte) (float64, bool) {
	return (&ZSet{value{db: c.db, e: c.e}}).Score(member)
}

// ListIndex returns how many elements of a big list precede a position, and whether there is one at it.
func (c *Change) ListIndex(position []byte) (int, bool) {
	return c.object().(*bigList).l.IndexOfPos(subPos(position))
}

// ListAt returns element i of a big list, valid until the next call.
func (c *Change) ListAt(i int) []byte {
	elem, _ := c.object().(*bigList).l.At(i)
	return elem
}

// Stream returns a stream, for reading.
func (c *Change) Stream() *stream.Stream { return c.object().(*bigStream).s }
