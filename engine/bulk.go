package engine

// COPY, RESTORE and store.go build a big collection outside the keyspace, with its tables in their final size, and then
// record one touch for all its elements. Undo only has to drop the object.

import (
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/engine/zset"
)

// rowOverhead bounds what an element's row takes beyond the element's memory: prefix, list position, a number's digits.
const rowOverhead = elementPrefix + 8 + 20

// insertObject makes o the value of key, which must be absent.
func (db *DB) insertObject(key []byte, kind Kind, o object, expire int64) {
	bytes := int(o.memory()) + o.length()*rowOverhead
	if s, ok := o.(*bigStream); ok {
		bytes += s.s.EstimateRows()
	}
	db.insertSized(key, kind, o, expire, bytes)
}

// insertSized is insertObject for a caller that knows the bytes of the element rows.
func (db *DB) insertSized(key []byte, kind Kind, o object, expire int64, bytes int) entry {
	ks := db.ks
	if m, ok := ks.mediumFormOf(o); ok {
		return db.insertMedium(key, m, expire)
	}
	i := db.newObject(key, o)
	e := db.insertBig(key, kind, i, expire)
	ks.record(touch{kind: touchWhole, obj: i, id: ks.objects.at(i).id})
	ks.unit.bytes += bytes
	ks.retime(i)
	return e
}

// insertBig inserts an entry for object i under key, which must be absent.
func (db *DB) insertBig(key []byte, kind Kind, i uint32, expire int64) entry {
	flags := uint32(0)
	if expire > 0 {
		flags = flagTTL
	}
	e := db.blocks.bigEntry(kind, flags, key, i)
	if expire > 0 {
		setEntryExpire(e, expire)
	}
	db.insert(e)
	db.Notify(EventNew, "new", key)
	return e
}

// encodeWhole writes every element row of the object of a touchWhole.
func (ks *Keyspace) encodeWhole(w RowWriter, t *touch) {
	if o := ks.objects.at(t.obj); o.v != nil && o.id == t.id && !o.gone && o.rows != chunksDue {
		ks.encodeElements(w, o)
	}
}

func (ks *Keyspace) encodeElements(w RowWriter, o *objectSlot) {
	b := &ks.rowBuf
	b.key = o.home.rowPrefix(b.key[:0], o.id)
	o.v.elements(func(sub, val []byte) bool {
		b.key = append(b.key[:elementPrefix], sub...)
		w.Set(b.key, val)
		return true
	})
}

// cloneObject returns a copy of a big collection.
func (ks *Keyspace) cloneObject(o object) object {
	switch o := o.(type) {
	case *moduleObject:
		return (&ModuleValue{o: o}).clone()
	case *bigSet:
		return &bigSet{o.Clone(ks.YieldPoint)}
	case *bigHash:
		return &bigHash{Hash: o.Clone(ks.YieldPoint), packed: o.packed}
	case *bigZSet:
		return &bigZSet{o.z.Clone(ks.YieldPoint)}
	case *bigList:
		l := newBigList()
		l.l = o.l.Clone(ks.YieldPoint)
		l.changed()
		return l
	}
	return &bigStream{ks, o.(*bigStream).s.Clone(ks.YieldPoint)}
}

// buildObject returns a stream, a hash or a sorted set as a big collection, or nil if the number of its elements does not
// rule out a small encoding.
func (ks *Keyspace) buildObject(v *rdb.Value) (Kind, object) {
	switch l := &ks.Limits; {
	case v.Kind == rdb.Stream:
		return KindStream, &bigStream{ks, v.Stream}
	case v.Kind == rdb.Hash && len(v.Fields) > l.HashMaxListpackEntries:
		h := ks.newBigHash()
		h.Reserve(len(v.Fields))
		for _, f := range v.Fields {
			ks.YieldPoint(len(f.Value))
			h.Stage(f.Name, f.Value, f.ExpireAt)
		}
		h.Index()
		return KindHashBig, h
	case v.Kind == rdb.ZSet && len(v.Members) > l.ZSetMaxListpackEntries:
		b := zset.NewBuilder(len(v.Members), &ks.keys.tables)
		for i := len(v.Members) - 1; i >= 0; i-- { // DUMP writes the highest score first
			ks.YieldPoint(len(v.Members[i].Name))
			b.Add(v.Members[i].Name, v.Members[i].Score)
		}
		return KindZSetBig, &bigZSet{z: *b.Finish()}
	}
	return 0, nil
}
