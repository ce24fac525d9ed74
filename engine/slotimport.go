package engine

// This file applies the stream of slotexport.go. The keys are foreign, so they raise no events and fire no triggers. After
// each record the keyspace is valid, so a partly copied value can be committed, replicated and loaded.

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/engine/stream"
)

var errBadRecord = errors.New("malformed record")

// An Importer fills slots that are foreign and empty.
type Importer struct {
	ks      *Keyspace
	slots   slots.Set
	flushes uint64
	// shadowed are hidden records that were left out because an owned one has their name, such as a reused call id.
	shadowed map[string]struct{}
}

// Import begins to import slots into a shard.
func (ks *Keyspace) Import(set *slots.Set) *Importer {
	return &Importer{ks: ks, slots: *set, flushes: ks.shard.flushes, shadowed: map[string]struct{}{}}
}

// Verify compares what has arrived with the source's counts.
func (im *Importer) Verify(want SlotUsage) error {
	got := im.ks.Usage(&im.slots)
	got.Records += len(im.shadowed)
	if got.Keys != want.Keys || got.Expiring != want.Expiring || got.Records != want.Records {
		return fmt.Errorf("verification failed: the source has %+v, the target %+v", want, got)
	}
	return nil
}

// recordReader returns zeros once its input has run out.
type recordReader struct {
	b     []byte
	short bool
}

func (r *recordReader) take(n uint64) (b []byte) {
	if n > uint64(len(r.b)) {
		r.b, r.short = nil, true
		return nil
	}
	b, r.b = r.b[:n], r.b[n:]
	return b
}

func (r *recordReader) u8() byte {
	if b := r.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (r *recordReader) varint() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.b, r.short = nil, true
		return 0
	}
	r.b = r.b[n:]
	return v
}

func (r *recordReader) field() []byte { return r.take(r.varint()) }

// Apply applies records in the running unit. No unit may be preempted. After an error the import must be given up.
func (im *Importer) Apply(records []byte) error {
	if im.flushes != im.ks.shard.flushes {
		return errFlushed
	}
	for r := (recordReader{b: records}); len(r.b) > 0; {
		flags, number := r.u8(), r.u8()
		h := headerRow{db: im.ks.numbered(number), key: r.field()}
		if h.db == nil {
			return fmt.Errorf("key %.80q is in database %d, which the target lacks", h.key, number)
		}
		if err := im.record(&r, &h, flags); err != nil {
			return fmt.Errorf("key %.80q: %w", h.key, err)
		}
	}
	return nil
}

func (im *Importer) record(r *recordReader, h *headerRow, flags byte) error {
	db := h.db
	e := db.dict.Find(h.key)
	if db.id == hiddenID {
		delete(im.shadowed, string(h.key))
	}
	if flags&recordRemoved != 0 && !r.short {
		if e != nil && db.within(e, &im.slots) {
			db.remove(h.key, e)
		}
		return nil
	}
	access, err := im.header(r, h, flags)
	switch {
	case err != nil:
		return err
	case e == nil:
	case !db.foreign(e):
		im.shadowed[string(h.key)] = struct{}{}
		return nil
	case flags&recordContinues == 0:
		db.remove(h.key, e)
		e = nil
	case entryKind(e) != h.kind || !h.kind.big():
		return errBadRecord
	case entryExpire(e) != h.expire || *entryMeta(e)&flagGrown != h.flags&flagGrown:
		e = db.setExpire(db.change(e), h.expire)
		*entryMeta(e) = *entryMeta(e)&^flagGrown | h.flags&flagGrown
	}
	if e == nil {
		if h.kind.big() {
			i := db.newObject(h.key, im.ks.newBig(h.kind))
			im.ks.objects.at(i).minChunked = math.MaxUint32 // this turn may have only its first part
			h.value = binary.LittleEndian.AppendUint32(nil, i)
		}
		e = h.entry(db.blocks, 0)
		db.insert(e)
	}
	setEntryAccess(e, access)
	if db.id != hiddenID {
		db.changeMark(e, flags&recordMarked != 0)
		if flags&recordRecognized == 0 {
			im.ks.recognition.restart(false)
		}
	}
	if !h.kind.big() {
		return nil
	}
	err = im.elements(r, entryObject(e), flags)
	if o := im.ks.objects.at(entryObject(e)).v; err != nil || o.length() == 0 && o.mustNotBeEmpty() {
		db.remove(h.key, e) // if the elements sent so far have all been removed, a later record creates it again
	}
	return err
}

// header reads and validates a record up to its elements.
func (im *Importer) header(r *recordReader, h *headerRow, flags byte) (access uint32, err error) {
	h.kind, h.expire, access = Kind(r.u8()), int64(r.varint()), uint32(r.varint())
	if h.expire != 0 {
		h.flags |= flagTTL
	}
	if flags&recordGrown != 0 {
		h.flags |= flagGrown
	}
	if !h.kind.big() {
		h.value = r.field()
		err = validInline(h.kind, h.value)
	}
	slot := noSlot
	if h.db.id != hiddenID {
		slot = int(Slot(h.key))
	} else if validRecord(h) {
		slot = recordSlot(h.key, h.value, h.flags&flagPlaced != 0)
	}
	if r.short || slot == noSlot || !im.slots.Has(slot) {
		return 0, errBadRecord
	}
	return access, err
}

func (im *Importer) elements(r *recordReader, i uint32, flags byte) error {
	ks, o, length := im.ks, im.ks.objects.at(i).v, r.varint()
	s, isString := o.(*longString)
	if length > math.MaxUint32 {
		return errBadRecord
	}
	for op := r.u8(); op != opEnd; op = r.u8() {
		var val []byte
		sub := r.field()
		if op == opPut {
			val = r.field()
		}
		if r.short || op > opDrop || !validSub(o, sub) {
			return errBadRecord
		}
		if isString {
			at := int(binary.BigEndian.Uint32(sub))
			if at+len(val) > int(length) {
				return errBadRecord
			}
			im.putText(i, s, int(length), at, val)
		} else if err := im.putElement(i, op, sub, val); err != nil {
			return err
		}
	}
	if r.short {
		return errBadRecord
	}
	if isString && len(s.b) < int(length) {
		ks.patch(i, int(length), 0, 0)
	}
	if h, ok := o.(*bigHash); ok {
		h.packed = flags&recordPacked != 0
		ks.retime(i)
	}
	if flags&recordComplete != 0 && o.length() != int(length) {
		return fmt.Errorf("verification failed: length %d instead of %d", o.length(), length)
	}
	return nil
}

func validSub(o object, sub []byte) bool {
	switch o.(type) {
	case *longString:
		return len(sub) == 4
	case *bigList:
		return len(sub) == 8
	case *moduleObject:
		return len(sub) == 0 || len(sub) == lengthSub || len(sub) == pageSub || isEntrySub(sub)
	case *bigStream:
		return stream.ValidKey(sub)
	}
	return true
}

func (im *Importer) putElement(i uint32, op byte, sub, val []byte) (err error) {
	ks, o := im.ks, im.ks.objects.at(i).v
	before := o.memory()
	ks.touchElement(i, sub)
	if op == opPut {
		err = o.putElement(sub, val)
	} else {
		o.dropElement(sub)
	}
	ks.unit.bytes += len(val)
	ks.objects.used += o.memory() - before
	return err
}

// putText stores the first part of a long string as its base row, and the others as pages.
func (im *Importer) putText(i uint32, s *longString, length, at int, part []byte) {
	ks := im.ks
	if at > 0 || len(s.b) > 0 {
		copy(ks.patch(i, length, at, at+len(part))[at:], part)
		return
	}
	before := s.memory()
	ks.touchBase(i, len(part), nil)
	s.setBase(part)
	ks.objects.used += s.memory() - before
}
