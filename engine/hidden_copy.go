package engine

// Hidden records on their way to a replica. A record travels as its entry's key and a body: the time (u64), the Place (u16)
// and the value. An empty body says that the record is gone.

import (
	"encoding/binary"
	"errors"

	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/engine/slots"
)

// RecordsDB is the database in which a snapshot has the hidden records.
const RecordsDB = rdb.RecordsDB

// RecordAttribute returns what a record is, by its name.
func RecordAttribute(name []byte) attribute.ID {
	if len(name) > 0 && name[0] == ClassByUser {
		return attribute.CallIDs
	}
	return attribute.Jobs
}

const bodyHeader = 8 + placeBytes

func appendBody(dst []byte, e entry) []byte {
	value, place := splitPlace(entryValue(e), entryHas(e, flagPlaced))
	dst = binary.BigEndian.AppendUint64(dst, uint64(entryExpire(e)))
	return append(binary.BigEndian.AppendUint16(dst, uint16(place)), value...)
}

// AppendRecord appends the present body of one of Records.
func (f *Feed) AppendRecord(dst, name []byte) []byte {
	db := f.ks.byID[hiddenID]
	if e := db.dict.Find(name); e != nil && !db.foreign(e) {
		return appendBody(dst, e)
	}
	return dst
}

// writeRecords writes the records that the medium holds, and that belong to the owned slots or to none.
func (ks *Keyspace) writeRecords(w *rdb.FileWriter, owned *slots.Set) (err error) {
	db := ks.byID[hiddenID]
	if db.dict.Len() == 0 {
		return nil
	}
	w.SelectRecords()
	var body []byte
	var payload rdb.Writer
	db.dict.All(func(e entry) bool {
		if slot := db.slotOf(e); (slot == noSlot || owned.Has(slot)) && w.Medium.Holds(RecordAttribute(entryKey(e))) {
			body = appendBody(body[:0], e)
			err = w.Key(entryKey(e), 0, payload.String(body))
		}
		return err == nil
	})
	return err
}

var errBadBody = errors.New("the job, dead letter or call id is corrupt")

func validRecordName(name []byte) bool {
	return len(name) >= queueHeader && len(name) >= queuePrefixLen(name)
}

// RecordSlot returns the slot with which a record moves. ok is false if it has none, or is corrupt.
func RecordSlot(name, body []byte) (slot int, ok bool) {
	if !validRecordName(name) || len(body) < bodyHeader {
		return 0, false
	}
	slot = recordSlot(name, body[8:bodyHeader], true)
	return slot, slot != noSlot
}

// SetRecord stores or deletes a record that another server has sent, as part of the running unit.
func (ks *Keyspace) SetRecord(name, body []byte) error {
	if !validRecordName(name) || len(body) > 0 && len(body) < bodyHeader {
		return errBadBody
	}
	r := Record{Key: name[queuePrefixLen(name):]}
	if len(body) == 0 {
		ks.queueOf(name).Delete(r.Key)
		return nil
	}
	r.Time, r.Place, r.Value = int64(binary.BigEndian.Uint64(body)), Place(binary.BigEndian.Uint16(body[8:])), body[bodyHeader:]
	if r.Time <= 0 || r.Place > Stays {
		return errBadBody
	}
	if slot := recordSlot(name, body[8:bodyHeader], true); ks.shard != nil && slot != noSlot && !ks.shard.owned.Has(slot) {
		return errors.New("the job, dead letter or call id belongs to a slot of another shard")
	}
	ks.queueOf(name).Put(r)
	return nil
}

// Clear deletes all records of the queue, as part of the running unit.
func (q *Queue) Clear() {
	q.db.ks.ReadAll() // a preempted unit may put back a record that it has removed
	for q.users != nil && q.Len() > 0 {
		q.users.Largest().Items.Clear()
	}
	for q.Len() > 0 {
		q.Delete(q.At(q.Len() - 1).Key)
	}
}
