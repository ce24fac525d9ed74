package engine

// Encoding the rows of a large unit while it can still be preempted.
//
// EncodeTurn runs between units, and blocks every client. So before a large unit ends, Prepare encodes its rows into a private block, with
// yield points. End then replaces the unit's element touches by that block, and EncodeTurn only hands it over. Until End nothing has
// changed for undo, the change feed or other units.
//
// Prepared rows are current only until the next change, so EncodeTurn must follow before another unit begins.
//
// A collection of which the unit has changed at least as many elements as it now has is rewritten: it keeps its memory, but gets a new
// object ID, and is stored in chunks like a copy. One range deletion drops its old rows.

import (
	"github.com/evald/evald/engine/chunked"
	"github.com/evald/evald/engine/rowblock"
)

const (
	defaultMinBulk = 4096
	// A unit with few touches is large if it has so many bytes for each of MinBulk. Fewer are encoded within one quantum of the
	// scheduler, so Prepare would only copy them twice more. The durable COPY of make bench NAME=sweep shows that.
	bulkRowBytes = 256
	rewriteBytes = 256 // of memory that a rewrite may encode for each row that it saves
)

// prepared is the result of Prepare.
type prepared struct {
	headers, elements rowLog
	block             rowblock.Block      // both, in that order
	kept              chunked.List[touch] // the turn's touches that End keeps
	objects           []*preparedObject   // in the order of their first touch
	left              map[objectRow]bool  // see leavesEntry
	leftBytes         int
	end               int // number of the turn's touches when it was complete; 0 until then
}

// preparedObject says how the rows of one object are prepared.
type preparedObject struct {
	index   uint32
	slot    objectSlot // a copy, with the ID, layout and tombstones that End gives the object
	touches int        // of elements
	made    bool       // by this unit
	whole   bool       // all its rows are written, whatever the touches say
}

// UnitIsBulk reports whether the running unit has enough rows for Prepare.
func (ks *Keyspace) UnitIsBulk() bool {
	return (ks.UnitTouches() >= ks.MinBulk || ks.unit.bytes >= ks.MinBulk*bulkRowBytes) && !ks.unit.applied
}

// Prepare encodes the rows of the running unit if there are many. It must be the unit's last step before End, and can raise Conflict.
// Rewrites may add up to room bytes of rows.
func (ks *Keyspace) Prepare(room int64) {
	if !ks.UnitIsBulk() {
		return
	}
	p := &prepared{headers: rowLog{ks: ks}, elements: rowLog{ks: ks}, left: map[objectRow]bool{}}
	ks.unit.opened = false // its triggers have ended
	byIndex := ks.surveyObjects(p)
	if len(p.objects) == 0 && ks.UnitTouches() < ks.MinBulk { // a few long strings, which would only be copied once more
		return
	}
	ks.unit.prepared = p
	for _, o := range p.objects {
		room -= ks.chooseRows(o, room)
	}
	for i := range ks.turn.touches.Len() {
		ks.YieldPoint(0)
		t := *ks.turn.touches.At(i)
		if i < ks.unit.first || !ks.prepareTouch(p, byIndex, &t) {
			p.kept.Append(t)
		}
	}
	for _, o := range p.objects {
		if o.whole && o.slot.rows == chunkRows {
			ks.encodeChunked(&p.elements, &o.slot)
		} else if o.whole {
			ks.encodeElements(&p.elements, &o.slot)
		}
	}
	p.block = rowblock.Join(ks.YieldPoint, &p.headers.Builder, &p.elements.Builder)
	p.end = ks.turn.touches.Len()
}

// surveyObjects lists the collections that the unit has changed and that still exist.
func (ks *Keyspace) surveyObjects(p *prepared) map[uint32]*preparedObject {
	byIndex := map[uint32]*preparedObject{}
	var o *preparedObject
	for i := ks.unit.first; i < ks.turn.touches.Len(); i++ {
		ks.YieldPoint(0)
		t := ks.turn.touches.At(i)
		if t.kind != touchElement && t.kind != touchWhole && t.kind != touchObject {
			continue
		}
		if o == nil || o.slot.id != t.id {
			slot := ks.objects.at(t.obj)
			if _, isString := slot.v.(*longString); slot.v == nil || slot.id != t.id || slot.gone || isString {
				continue
			}
			if o = byIndex[t.obj]; o == nil {
				o = &preparedObject{index: t.obj, slot: *slot}
				byIndex[t.obj], p.objects = o, append(p.objects, o)
			}
		}
		switch t.kind {
		case touchElement:
			o.touches++
		case touchObject:
			o.made = true
		default:
			o.whole = true
		}
	}
	return byIndex
}

// chooseRows decides whether an object is written whole, and in chunks. It returns the most bytes that a rewrite adds.
func (ks *Keyspace) chooseRows(o *preparedObject, room int64) (bytes int64) {
	s := &o.slot
	if !chunkable(s.v) {
		return 0
	}
	if !o.made {
		saved := int64(o.touches + s.tombstones)
		bytes = s.v.memory() + int64(s.v.length())*rowOverhead
		if saved < int64(max(s.v.length(), ks.MinBulk)) || s.v.memory() > rewriteBytes*saved || bytes > room || ks.exporting() {
			return 0
		}
		s.id, s.rows, s.minChunked, s.tombstones, s.unchunked = ks.objects.newID(), elementRows, 0, 0, nil
	}
	if o.whole = true; ks.suitsChunks(s) {
		s.rows = chunkRows
	}
	return bytes
}

// prepareTouch encodes the row of a touch if it can. It reports whether End can drop the touch.
func (ks *Keyspace) prepareTouch(p *prepared, objects map[uint32]*preparedObject, t *touch) (done bool) {
	switch t.kind {
	case touchEntry:
		if !ks.renumbers(objects, t) {
			ks.encodeTouch(&p.headers, t)
			t.encoded = true
		}
	case touchObject:
		t.encoded = !t.had // chooseRows has decided
	case touchWhole, touchRange:
		return objects[t.obj] != nil && objects[t.obj].whole
	case touchElement:
		o := objects[t.obj]
		if o != nil && !o.whole {
			if ks.leavesEntry(p, t) {
				return false
			}
			ks.rowBuf.tombstones = ks.rowBuf.tombstones[:0]
			ks.encodeTouch(&p.elements, t)
			o.slot.tombstones += len(ks.rowBuf.tombstones) // no copies now: these count toward a later rewrite
		}
		return o != nil || ks.objects.at(t.obj).gone
	}
	return false
}

// renumbers reports whether the key of a touch has an object that gets a new ID when the unit ends. Its header must wait for that.
func (ks *Keyspace) renumbers(objects map[uint32]*preparedObject, t *touch) bool {
	if len(objects) == 0 {
		return false
	}
	e := ks.byID[t.db].dict.Find(ks.span(t.name))
	if e == nil || !entryKind(e).big() {
		return false
	}
	o := objects[entryObject(e)]
	return o != nil && o.slot.id != ks.objects.at(o.index).id
}

// adoptPrepared puts the result of Prepare into effect, when the unit ends.
func (ks *Keyspace) adoptPrepared(p *prepared) {
	if p.end != ks.turn.touches.Len() {
		ks.discardPrepared()
		return
	}
	if ks.exporting() {
		ks.endShardUnit() // a slot move needs the touch of every element
	}
	ks.turn.touches, ks.turn.prepared, ks.unit.prepared = p.kept, p, nil
	p.kept = chunked.List[touch]{}
	for _, o := range p.objects {
		slot := ks.objects.at(o.index)
		if slot.id != o.slot.id {
			ks.renumber(slot, o.slot.id)
		}
		slot.rows, slot.outgrown, slot.tombstones, slot.unchunked = o.slot.rows, o.slot.outgrown, o.slot.tombstones, o.slot.unchunked
		ks.objects.measure(o.index)
	}
}

// renumber gives an object a new ID, and records that its header changes and its old rows go. The unit has touched its key already.
func (ks *Keyspace) renumber(o *objectSlot, id uint64) {
	ts := &ks.turn.touches
	ts.Append(touch{kind: touchRows, name: ks.save(o.home.rowPrefix(nil, o.id))})
	if o.rows == chunkRows {
		ts.Append(touch{kind: touchChunks, name: ks.save(o.chunkPrefix(nil))})
	}
	ts.Append(touch{kind: touchEntry, db: o.owner, mute: true, name: ks.save(o.name)})
	*entryMeta(ks.byID[o.owner].dict.Find(o.name)) |= flagDirty
	o.id = id
}

// discardPrepared forgets the rows that Prepare has encoded so far.
func (ks *Keyspace) discardPrepared() {
	ks.unit.prepared = nil
	ks.markHeadersDirty()
}

// markHeadersDirty sets the flags again that encoding the running unit's touches has cleared.
func (ks *Keyspace) markHeadersDirty() {
	for i := ks.unit.first; i < ks.turn.touches.Len(); i++ {
		if t := ks.turn.touches.At(i); t.kind == touchEntry || t.kind == touchMark {
			if e := ks.byID[t.db].dict.Find(ks.span(t.name)); e != nil {
				*entryMeta(e) |= flagDirty
			}
		}
	}
}

// TurnPrepared reports whether the last unit has prepared rows. EncodeTurn must then be called before the next Begin.
func (ks *Keyspace) TurnPrepared() bool { return ks.turn.prepared != nil }

// rowLog is a RowWriter with a yield point after each row.
type rowLog struct {
	rowblock.Builder
	ks *Keyspace
}

func (l *rowLog) Set(key, value []byte) {
	l.Builder.Set(key, value)
	l.ks.YieldPoint(len(value))
}

func (l *rowLog) Delete(key []byte) {
	l.Builder.Delete(key)
	l.ks.YieldPoint(0)
}

func (l *rowLog) DeleteRange(_, _ []byte) { panic("engine: a range among prepared rows") }

// writeBlock gives w prepared rows, as a whole if it can take them so.
func writeBlock(w RowWriter, block rowblock.Block) {
	if whole, ok := w.(interface{ WriteBlock(rowblock.Block) }); ok {
		whole.WriteBlock(block)
	} else {
		block.Each(w.Set, w.Delete)
	}
}
