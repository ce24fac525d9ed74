package engine

// The sub-keys of a list's or stream's elements are ordered, so a large trim is one change. It detaches whole chunks, which undo keeps, and
// is stored as one range deletion of element rows. An object with chunk rows also gets a range tombstone (chunks.go). Since store format 9.
//
// Triggers, the change feed and slot moves need a touch for each element. While one of them reads the touches, trims take that slower path.

import (
	"encoding/binary"
	"errors"

	"github.com/evald/evald/engine/stream"
)

// An ordered object can lose a range of elements at once.
type ordered interface {
	// dropRange removes the elements from sub-key first to last, both included. It fails only for sub-keys that no trim gives.
	dropRange(first, last []byte) error
}

var errBadRange = errors.New("bad range of elements")

// dropRange applies a range whose bounds, which have the same length, follow each other in one slice.
func dropRange(o object, bounds []byte) error {
	v, ok := o.(ordered)
	if !ok || len(bounds)%2 != 0 {
		return errBadRange
	}
	return v.dropRange(bounds[:len(bounds)/2], bounds[len(bounds)/2:])
}

func (l *bigList) dropRange(first, last []byte) error {
	if len(first) != 8 {
		return errBadRange
	}
	from, _ := l.l.IndexOfPos(subPos(first))
	to, found := l.l.IndexOfPos(subPos(last))
	if !found {
		to--
	}
	l.l.DeleteRange(from, to, nil)
	l.changed()
	return nil
}

func (b *bigStream) dropRange(first, last []byte) error {
	if string(first) != string(stream.AppendEntryKey(nil, stream.ID{})) || last[0] != stream.RowEntry {
		return errBadRange
	}
	b.s.DropThrough(stream.DecodeID(last[1:]))
	return nil
}

// storesRanges reports whether a trim may be recorded as a range.
func (ks *Keyspace) storesRanges() bool {
	return !ks.Watched && !ks.FeedsChanges && !ks.exporting()
}

func (ks *Keyspace) exporting() bool { return ks.shard != nil && ks.shard.exporter != nil }

// cutRange records the removal of the elements within bounds (see dropRange), and then calls detach. attach undoes that.
func (v *value) cutRange(bounds []byte, detach, attach func()) {
	ks := v.db.ks
	if !v.touched {
		v.touched = true
		v.db.modified(v.key)
	}
	i, o := v.object()
	resize := func(change func()) {
		before := o.memory()
		change()
		ks.objects.used += o.memory() - before
	}
	ks.record(touch{kind: touchRange, obj: i, id: ks.objects.at(i).id, name: ks.save(bounds), undo: func() { resize(attach) }})
	ks.unit.bytes += 3*elementPrefix + 2*len(bounds)
	resize(detach)
}

// cutEnd removes whole chunks among the n elements at an end of a big list, if they are many. It returns how many elements it has removed.
func (l *List) cutEnd(n int, front bool) int {
	if ks := l.db.ks; n < ks.MinBulk || !ks.storesRanges() {
		return 0
	}
	_, o := l.object()
	big := o.(*bigList)
	c := big.l.PlanCut(n, front)
	if c.Len > 0 {
		bounds := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, posBits(c.First)), posBits(c.Last))
		l.cutRange(bounds, func() { big.l.Detach(c); big.changed() }, func() { big.l.Attach(c); big.changed() })
	}
	return c.Len
}

// cutFront removes the whole nodes that spec trims, if they have many entries. It returns how many entries it has removed.
func (s *Stream) cutFront(spec stream.TrimSpec) int {
	ks, data := s.db.ks, s.Data()
	if data.Len() < ks.MinBulk || !ks.storesRanges() {
		return 0
	}
	c := data.PlanCut(spec, ks.MinBulk)
	if c.Len > 0 {
		s.touchMeta() // see trim
		bounds := stream.AppendEntryKey(stream.AppendEntryKey(nil, stream.ID{}), c.Last)
		s.cutRange(bounds, func() { data.Detach(c) }, func() { data.Attach(c) })
	}
	return c.Len
}

// tombstonesPerRange is for how many tombstones a range counts, when chunks are copied to element rows.
const tombstonesPerRange = 256

// encodeRange writes the rows of a touchRange.
func (ks *Keyspace) encodeRange(w RowWriter, t *touch) {
	b, o, bounds := &ks.rowBuf, ks.objects.at(t.obj), ks.span(t.name)
	if o.v == nil || o.id != t.id || o.gone || o.rows == chunksDue {
		return
	}
	b.key = append(o.home.rowPrefix(b.key[:0], o.id), bounds[:len(bounds)/2]...)
	b.end = append(append(o.home.rowPrefix(b.end[:0], o.id), bounds[len(bounds)/2:]...), 0)
	w.DeleteRange(b.key, b.end)
	if o.rows == chunkRows {
		b.key = append(append(o.chunkPrefix(b.key[:0]), subRange), bounds...)
		w.Set(b.key, nil)
		for range min(tombstonesPerRange, ks.MinBulk) {
			b.tombstones = append(b.tombstones, t.obj)
		}
	}
}

// isElementRange reports whether a range deletion that begins at from is that of a trim.
func isElementRange(from []byte) bool { return len(from) > elementPrefix && from[0] == rowElement }

// dropElements applies the range deletion of a trim. An object that the same entry makes has no elements yet.
func (a *Applier) dropElements(from, to []byte) {
	if len(to) != len(from)+1 {
		a.fail(from, errBadRange)
	} else if o := a.openFor(from); o != nil {
		a.tell(o, from[elementPrefix:], false)
		a.fail(from, dropRange(o.v, append(from[elementPrefix:len(from):len(from)], to[elementPrefix:len(from)]...)))
	}
}
