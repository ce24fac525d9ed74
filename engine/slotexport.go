package engine

// An export copies slots while they are being written. Units only mark keys and elements as changed. Values are read when
// they are sent, so they are absolute, and many writes to one element cost one transfer. A big value is copied in chunks.
//
// The stream is a sequence of records, in which a field is a varint length and that many bytes:
//
//	flags u8, database u8, key field                                 all that a removed key has
//	kind u8, expiry varint, access clock varint
//	small kind: value field
//	big kind:   length varint, then elements up to opEnd: opPut sub field, value field | opDrop sub field
//
// The sub-key of a part of a long string is its offset, u32.

import (
	"bytes"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/engine/stream"
)

// The flags of a record.
const (
	recordRemoved   = 1 << iota
	recordContinues // the elements add to those sent before
	recordComplete  // the value now has its length
	recordGrown
	recordMarked
	recordPacked
	recordRecognized // the source has completed RecognizeStored
)

const (
	opEnd = iota
	opPut
	opDrop
)

var errFlushed = errors.New("a database was flushed or swapped during the move")

// An Exporter produces the stream. Its methods must not be called while a unit is running or preempted.
type Exporter struct {
	ks      *Keyspace
	slots   slots.Set
	flushes uint64
	scan    SlotScan
	state   ExportProgress

	// Keys are named by their database's number and their name.
	marked  map[string]int64 // to the estimated size of the change
	queue   []string         // the marked keys, oldest first
	big     map[string]*objectCopy
	copying []*objectCopy // incomplete ones

	chunk, end     int // how many bytes to add at once, and the length of out at which to stop
	out, name, row []byte
}

// ExportProgress says how far an export is. Sizes are estimates, and 0 only if nothing is left.
type ExportProgress struct {
	Scanned bool  // all keys have been visited
	Keys    int   // visited so far
	Changed int64 // bytes of changes that wait
	Copying int64 // bytes left of big values
}

// objectCopy is the state of a big value of which at least one chunk was sent.
type objectCopy struct {
	name    string
	id      uint64
	changed map[string]struct{} // sub-keys
	left    int64               // 0: complete or abandoned

	elementCursor             // also the next offset, page or pending entry
	buffers       []uint32    // of a module value, that are left
	entry         entryCursor // the next entry of a module value's maps
	groups        []string    // whose pending entries are left
	pending       bool        // all entries of the stream are sent
}

// Export begins to export slots of a shard. There is one export at a time.
func (ks *Keyspace) Export(set *slots.Set) *Exporter {
	ks.shard.exporter = &Exporter{ks: ks, slots: *set, flushes: ks.shard.flushes, marked: map[string]int64{},
		big: map[string]*objectCopy{}}
	return ks.shard.exporter
}

// Close ends the export.
func (x *Exporter) Close() { x.ks.shard.exporter = nil }

// Progress returns an error if the export cannot be completed.
func (x *Exporter) Progress() (ExportProgress, error) {
	if x.flushes != x.ks.shard.flushes {
		return x.state, errFlushed
	}
	return x.state, nil
}

func (x *Exporter) nameOf(db *DB, key []byte) []byte {
	x.name = append(append(x.name[:0], byte(db.index)), key...)
	return x.name
}

func (ks *Keyspace) numbered(n byte) *DB {
	switch {
	case n == hiddenID:
		return ks.byID[hiddenID]
	case int(n) < len(ks.dbs):
		return ks.dbs[n]
	}
	return nil
}

func (x *Exporter) mark(db *DB, key []byte) {
	if x.marked[string(x.nameOf(db, key))] != 0 {
		return
	}
	name, size := string(x.name), int64(keyOverhead+len(key))
	if e := db.dict.Find(key); e != nil {
		size += int64(entrySize(e))
		if entryKind(e).big() && x.big[name] == nil {
			size += min(x.ks.objects.at(entryObject(e)).memory(), int64(x.chunk))
		}
	}
	x.charge(name, size)
}

func (x *Exporter) charge(name string, size int64) {
	if x.marked[name] == 0 {
		x.queue = append(x.queue, name)
	}
	x.marked[name] += size
	x.state.Changed += size
}

// forget makes the next record of a key begin its value again.
func (x *Exporter) forget(name []byte) {
	if c := x.big[string(name)]; c != nil {
		x.setLeft(c, 0)
		delete(x.big, c.name)
	}
}

func (x *Exporter) setLeft(c *objectCopy, left int64) {
	x.state.Copying += left - c.left
	c.left = left
}

// note takes a touch of a unit that is ending.
func (x *Exporter) note(t *touch) {
	ks := x.ks
	switch t.kind {
	case touchEntry, touchPin, touchMark:
		db, key := ks.byID[t.db], ks.span(t.name)
		if t.db == hiddenID {
			if e := db.dict.Find(key); e != nil && db.within(e, &x.slots) {
				x.mark(db, key)
			}
		} else if x.slots.Has(int(Slot(key))) {
			if t.kind == touchEntry && (t.had || t.made) { // an object may return after changes under another name
				x.forget(x.nameOf(db, key))
			}
			x.mark(db, key)
		}
	case touchElement, touchRange, touchWhole, touchBase, touchPatch, touchBuffer:
		o := ks.objects.at(t.obj)
		if o.v == nil || o.id != t.id || o.gone || !x.slots.Has(int(o.slot)) {
			return
		}
		db := ks.byID[o.owner]
		c := x.big[string(x.nameOf(db, o.name))]
		if c != nil && c.id == o.id && t.kind != touchWhole && t.kind != touchBase && t.kind != touchRange {
			x.noteElements(c, o.v, t)
			return
		}
		if c != nil {
			x.charge(c.name, min(o.memory(), int64(x.chunk)))
		}
		x.forget(x.name)
		x.mark(db, o.name)
	}
}

func (x *Exporter) noteElements(c *objectCopy, o object, t *touch) {
	ks, be := x.ks, binary.BigEndian
	if c.changed == nil {
		c.changed = map[string]struct{}{}
		x.charge(c.name, keyOverhead)
	}
	add := func(sub []byte, size int) {
		if _, ok := c.changed[string(sub)]; !ok {
			c.changed[string(sub)] = struct{}{}
			x.charge(c.name, int64(keyOverhead+size))
		}
	}
	var sub [pageSub]byte
	switch t.kind {
	case touchElement:
		add(ks.span(t.name), int(o.memory())/(o.length()+1))
	case touchPatch:
		for p, end := ks.patchRange(t).pages(); p < end; p++ {
			add(be.AppendUint32(sub[:0], uint32(p*stringPage)), stringPage)
		}
	case touchBuffer:
		m := o.(*moduleObject)
		add(be.AppendUint32(sub[:0], ks.touchedBuffer(t)), 0)
		ks.touchedRanges(t, func(from, to int) {
			for p, end := m.pages(from, to); p < end; p++ {
				add(be.AppendUint32(sub[:lengthSub], uint32(p)), 1<<m.shift)
			}
		})
	}
}

// Next returns more records, or none. Changes, big values and the scan each get about chunk bytes, so none of them starves.
func (x *Exporter) Next(chunk int) []byte {
	x.chunk, x.out = chunk, x.out[:0]
	for len(x.queue) > 0 && len(x.out) < chunk {
		name := x.queue[0]
		x.queue = x.queue[1:]
		x.state.Changed -= x.marked[name]
		delete(x.marked, name)
		x.sendNamed(name)
	}
	for end := len(x.out) + chunk; len(x.copying) > 0 && len(x.out) < end; {
		c := x.copying[0]
		x.copying = x.copying[1:]
		if c.left > 0 {
			x.sendNamed(c.name)
		}
		if c.left > 0 {
			x.copying = append(x.copying, c)
			break
		}
	}
	end := len(x.out) + chunk
	x.state.Scanned = x.scan.step(x.ks, &x.slots, func(db *DB, e entry) bool {
		if db.id != hiddenID {
			x.state.Keys++
		}
		x.send(db, e)
		return len(x.out) < end
	})
	return bytes.Clone(x.out)
}

func appendField(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

func (x *Exporter) sendNamed(name string) {
	x.name = append(x.name[:0], name...)
	db, key := x.ks.numbered(name[0]), x.name[1:]
	e := db.dict.Find(key)
	if e == nil || !entryKind(e).big() {
		x.forget(x.name)
	}
	if e == nil || db.id == hiddenID && !db.within(e, &x.slots) {
		x.out = appendField(append(x.out, recordRemoved, name[0]), key)
		return
	}
	x.send(db, e)
}

func (x *Exporter) send(db *DB, e entry) {
	at, flags := len(x.out), byte(0)
	x.out = append(appendField(append(x.out, 0, byte(db.index)), entryKey(e)), byte(entryKind(e)))
	x.out = binary.AppendUvarint(binary.AppendUvarint(x.out, uint64(entryExpire(e))), uint64(entryAccess(e)))
	if entryKind(e).big() {
		flags = x.sendObject(x.nameOf(db, entryKey(e)), x.ks.objects.at(entryObject(e)))
	} else {
		x.out = appendField(x.out, entryValue(e))
	}
	if entryHas(e, flagGrown) {
		flags |= recordGrown
	}
	if db.marked(e) {
		flags |= recordMarked
	}
	if x.ks.recognition.done {
		flags |= recordRecognized
	}
	x.out[at] = flags
}

// sendObject sends all changed elements and the next chunk. So whatever an element depends on is there before it.
func (x *Exporter) sendObject(name []byte, o *objectSlot) (flags byte) {
	x.out = binary.AppendUvarint(x.out, uint64(o.v.length()))
	if _, ok := o.v.(*bigStream); ok {
		x.element(o.v, []byte{stream.RowMeta}) // XADD does not always touch it
	}
	c := x.big[string(name)]
	if c != nil && c.id == o.id {
		flags |= recordContinues
		for _, sub := range slices.Sorted(maps.Keys(c.changed)) {
			if b := []byte(sub); !c.comesLater(o.v, b) {
				x.element(o.v, b)
			}
		}
		c.changed = nil
	} else {
		x.forget(name)
		c = x.begin(string(name), o)
	}
	x.end = len(x.out) + x.chunk
	if c.left == 0 || x.copyChunk(c, o.v) {
		flags |= recordComplete
		x.setLeft(c, 0)
	} else {
		x.setLeft(c, max(c.left-int64(x.chunk), o.memory()/8, 1)) // rows can be larger than the memory that they take
	}
	if flags == 0 {
		x.copying = append(x.copying, c)
	}
	if h, ok := o.v.(*bigHash); ok && h.packed {
		flags |= recordPacked
	}
	x.out = append(x.out, opEnd)
	return flags
}

// comesLater reports whether the copy of an ordered collection has yet to reach an element. Appending is cheapest.
func (c *objectCopy) comesLater(o object, sub []byte) bool {
	switch o.(type) {
	case *bigList:
		return c.left > 0 && binary.BigEndian.Uint64(sub) >= c.cursor
	case *bigStream:
		return !c.pending && sub[0] == stream.RowEntry && !stream.DecodeID(sub[1:]).Less(c.next)
	}
	return false
}

func (x *Exporter) begin(name string, o *objectSlot) *objectCopy {
	c := &objectCopy{name: name, id: o.id}
	x.big[name] = c
	x.setLeft(c, o.memory())
	switch v := o.v.(type) {
	case *moduleObject:
		x.element(v, nil)
		c.buffers = slices.Sorted(maps.Keys(v.buffers))
	case *bigStream:
		if v.s.Idempotent() {
			x.element(v, []byte{stream.RowIdempotence})
		}
		for _, g := range v.s.Groups() {
			c.groups = append(c.groups, g.Name)
			x.element(v, stream.AppendGroupKey(nil, g.Name))
			for _, consumer := range g.Consumers() {
				x.element(v, stream.AppendConsumerKey(nil, g.Name, consumer.Name))
			}
		}
	}
	return c
}

func (x *Exporter) put(sub, val []byte) {
	x.out = appendField(appendField(append(x.out, opPut), sub), val)
}

func (x *Exporter) full() bool { return len(x.out) >= x.end }

// element sends the present state of an element.
func (x *Exporter) element(o object, sub []byte) {
	if s, ok := o.(*longString); ok {
		at := int(binary.BigEndian.Uint32(sub))
		x.put(sub, s.b[at:min(at+stringPage, len(s.b))])
		return
	}
	var ok bool
	if x.row, ok = o.element(x.row[:0], sub); ok {
		x.put(sub, x.row)
	} else {
		x.out = appendField(append(x.out, opDrop), sub)
	}
}

// copyChunk continues the copy of o, and reports whether it is complete.
func (x *Exporter) copyChunk(c *objectCopy, o object) bool {
	var sub [8]byte
	switch o := o.(type) {
	case *bigStream:
		return x.copyStream(c, o)
	case *moduleObject:
		return x.copyModule(c, o)
	case *longString:
		part := o.b[c.cursor:min(int(c.cursor)+max(x.chunk, stringPage), len(o.b))]
		if c.cursor == 0 || len(trimZeros(part)) > 0 {
			x.put(binary.BigEndian.AppendUint32(sub[:0], uint32(c.cursor)), part)
		}
		c.cursor += uint64(len(part))
		return int(c.cursor) == len(o.b)
	}
	return c.advance(o, &x.row, x.put, x.full)
}

func (x *Exporter) copyStream(c *objectCopy, o *bigStream) bool {
	var sub []byte
	if !c.pending {
		if !c.advance(o, &x.row, x.put, x.full) {
			return false
		}
		c.pending, c.next = true, stream.ID{}
	}
	for ; len(c.groups) > 0; c.groups, c.next = c.groups[1:], (stream.ID{}) {
		g := o.s.Group([]byte(c.groups[0]))
		for more := g != nil; more; {
			p, ok := g.NextPending(c.next)
			if !ok {
				break
			}
			if x.full() {
				return false
			}
			sub = stream.AppendPendingKey(sub[:0], g.Name, p.ID)
			x.element(o, sub)
			c.next, more = p.ID.Next()
		}
	}
	for more := true; more; {
		at, _, ok := o.s.NextMessage(c.next)
		if !ok {
			break
		}
		if x.full() {
			return false
		}
		sub = stream.AppendMessageKey(sub[:0], at)
		x.element(o, sub)
		c.next, more = at.Next()
	}
	return true
}

func (x *Exporter) copyModule(c *objectCopy, o *moduleObject) bool {
	sub, read := make([]byte, pageSub), 0
	for ; len(c.buffers) > 0; c.buffers, c.cursor = c.buffers[1:], 0 {
		x.element(o, binary.BigEndian.AppendUint32(sub[:0], c.buffers[0]))
		for ; ; c.cursor++ {
			page := o.page(binary.BigEndian.AppendUint32(sub[:lengthSub], uint32(c.cursor)))
			if len(page) == 0 {
				break
			}
			if read >= x.chunk {
				return false
			}
			read += len(page)
			if page = trimZeros(page); len(page) > 0 {
				x.put(sub, page)
			}
		}
	}
	return o.entriesFrom(&c.entry, func(sub, val []byte) bool {
		if x.full() {
			return false
		}
		x.put(sub, val)
		return true
	})
}
