package engine

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"slices"
	"strconv"

	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/intset"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/engine/stream"
)

// DUMP and RESTORE: one value as Redis serialises it.

// maxKeptPayload is the largest buffer that the next DUMP reuses.
const maxKeptPayload = 16 << 20

// Dump is Export, but ignores the failure of a module's save callback. The payload then has evald's own format.
func (db *DB) Dump(key []byte) ([]byte, bool) {
	payload, ok, _ := db.Export(key)
	return payload, ok
}

// Export returns the payload of key's value with its attributes, valid until the unit's next call; false if the key does not exist.
func (db *DB) Export(key []byte) ([]byte, bool, error) {
	e := db.findRead(key)
	if e == nil {
		return nil, false, nil
	}
	a := db.attributes(e, db.ks.layouts(), db.ks.recognition.done && db.looksBundled(e))
	_, a, err := db.dumpEntry(key, e, a, true)
	payload := db.ks.dumper.AddAttributes(a)
	if w := &db.ks.dumper; cap(payload) > maxKeptPayload {
		*w = rdb.Writer{NoCompression: w.NoCompression}
	}
	return payload, true, err
}

// dumpEntry makes the payload of a value with ks.dumper, even with an error: see ModuleCodecs.dump. With parts, it adds
// attribute.ModuleParts to a where the payload is not evald's own form.
func (db *DB) dumpEntry(key []byte, e entry, a rdb.Attributes, parts bool) ([]byte, rdb.Attributes, error) {
	if entryKind(e).Type() != TypeModule {
		return db.dumpBuiltIn(key, e), a, nil
	}
	m, yield := db.moduleAt(key, e), noYield
	if m.o != nil { // an inline value may move while other units run
		yield = db.ks.YieldPoint
	}
	codec := db.ks.Codecs[string(m.header().name())]
	payload, err := db.ks.Codecs.dump(&m, &db.ks.dumper, yield)
	if parts && err == nil && codec.partial() {
		const worthCompressing = 16 << 10 // a new writer's table takes as long to make as compressing this many bytes
		w := rdb.Writer{NoCompression: db.ks.dumper.NoCompression || m.Size() < worthCompressing}
		a = a.With(attribute.ModuleParts, dumpRaw(&m, &w, yield))
	}
	return payload, a, err
}

func (db *DB) dumpBuiltIn(key []byte, e entry) []byte {
	w, v := &db.ks.dumper, value{db: db, key: key, e: e}
	switch entryKind(e).Type() {
	case TypeString:
		var scratch [20]byte
		text, _ := db.ks.stringValue(e, scratch[:])
		return w.String(text)
	case TypeHash:
		return (&Hash{v}).dump(w)
	case TypeSet:
		s := Set{v}
		if reportedKind(e) == KindSetInts {
			return w.IntSet(s.Len(), s.ints())
		}
		return w.Set(s.Len(), s.Each)
	case TypeZSet:
		z := ZSet{v}
		walk := func(reverse bool) iter.Seq2[[]byte, float64] {
			from := 0
			if reverse {
				from = z.Len() - 1
			}
			return func(f func([]byte, float64) bool) { z.Walk(from, z.Len(), reverse, f) }
		}
		if reportedKind(e) == KindZSetCompact {
			return w.ZSetListpack(walk(false))
		}
		return w.ZSet(z.Len(), walk(true))
	case TypeList:
		l := List{v}
		return w.List(func(f func([]byte) bool) { l.Walk(0, l.Len(), false, f) }, db.ks.Limits.ListMaxListpackSize)
	default:
		return w.Stream((&Stream{value: v}).Data())
	}
}

func (h *Hash) dump(w *rdb.Writer) []byte {
	switch {
	case reportedKind(h.e) == KindHashCompact:
		return w.HashListpack(h.Each)
	case !h.Expiring():
		return w.Hash(h.Len(), h.Each)
	}
	return w.HashExpiring(h.value.Len(), func(f func(rdb.Field) bool) { // includes the fields that a follower hides
		h.all(func(field, val []byte, at int64) bool { return f(rdb.Field{Name: field, Value: val, ExpireAt: at}) })
	})
}

// ints iterates over a set of integers.
func (s *Set) ints() iter.Seq[int64] {
	b := s.inline()
	return func(f func(int64) bool) {
		for i := range intset.Len(b) {
			if !f(intset.At(b, i)) {
				return
			}
		}
	}
}

// Restore stores v under key, which must be absent. It leaves out hash fields that have expired.
// A module's value must come from ModuleCodecs.Decode.
func (db *DB) Restore(key []byte, v rdb.Value) {
	expired := func(f rdb.Field) bool { return f.ExpireAt != 0 && f.ExpireAt < db.ks.now }
	if !db.ks.Replaying && slices.ContainsFunc(v.Fields, expired) {
		v.Fields = slices.DeleteFunc(slices.Clone(v.Fields), expired)
	}
	if v.Kind == rdb.Stream {
		v.Stream.DateMessages(db.ks.now, func(stream.ID) {})
	}
	if kind, o := db.ks.buildObject(&v); o != nil {
		db.insertObject(key, kind, o, NoTTL)
		return
	}
	absent := value{db: db, key: key}
	switch v.Kind {
	case rdb.Module:
		db.SetModule(key, v.Loaded.(*ModuleValue))
	case rdb.String:
		db.SetString(key, v.String, NoTTL)
	case rdb.List:
		db.StoreList(key, v.EachItem)
	case rdb.Set:
		db.StoreSet(key, len(v.Items), func(i int) []byte { return v.Items[i] })
	case rdb.ZSet:
		z := ZSet{absent}
		inOrder := slices.IsSortedFunc(v.Members, func(a, b rdb.Member) int {
			return cmp.Or(cmp.Compare(a.Score, b.Score), bytes.Compare(a.Name, b.Name))
		})
		if inOrder && z.storeSmall(len(v.Members), func(i int) ([]byte, float64) { return v.Members[i].Name, v.Members[i].Score }) {
			return
		}
		outgrows := slices.ContainsFunc(v.Members, func(m rdb.Member) bool { return !z.StaysSmall(len(v.Members), len(m.Name)) })
		for _, m := range v.Members {
			old, existed := z.Score(m.Name)
			z.put(m.Name, m.Score, old, existed, outgrows)
		}
	case rdb.Hash:
		h := Hash{absent}
		if h.storeSmall(v.Fields) {
			return
		}
		for _, f := range v.Fields {
			if h.Set(f.Name, f.Value); f.ExpireAt != 0 {
				h.SetExpire(f.Name, f.ExpireAt)
			}
		}
	}
}

// ValueDigest adds key's value to d as Redis's DEBUG DIGEST does. It returns false if the key does not
// exist. It notes no access.
func (db *DB) ValueDigest(key []byte, d *ValueSum) bool {
	e := db.find(key)
	if e == nil {
		return false
	}
	v := value{db: db, key: key, e: e}
	t := entryKind(e).Type()
	d.Mix(binary.BigEndian.AppendUint32(nil, digestTypes[t]))
	switch t {
	case TypeString:
		var scratch [20]byte
		text, _ := db.ks.stringValue(e, scratch[:])
		d.Mix(text)
	case TypeList:
		l := List{v}
		l.Walk(0, l.Len(), false, func(b []byte) bool { d.Mix(b); return true })
	case TypeSet:
		(&Set{v}).Each(func(b []byte) bool { d.Xor(b); return true })
	case TypeZSet:
		z := ZSet{v}
		z.Walk(0, z.Len(), false, func(m []byte, score float64) bool {
			d.XorPair(m, rdb.AppendScore(nil, score))
			return true
		})
	case TypeHash:
		(&Hash{v}).Each(func(f, val []byte) bool { d.XorPair(f, val); return true })
	case TypeModule:
		m := db.moduleAt(key, e)
		m.digest(d)
	case TypeStream:
		s := Stream{value: v}
		for it := s.Data().Range(stream.ID{}, stream.MaxID, false); it.Next(); {
			id := strconv.AppendUint(nil, it.ID().Ms, 10)
			d.Mix(strconv.AppendUint(append(id, '.'), it.ID().Seq, 10))
			for it.NextPair() {
				d.Mix(it.Name())
				d.Mix(it.Value())
			}
		}
	}
	if entryHas(e, flagTTL) {
		d.Xor([]byte("!!expire!!"))
	}
	return true
}

// digestTypes are Redis's type numbers.
var digestTypes = map[Type]uint32{TypeString: 0, TypeList: 1, TypeSet: 2, TypeZSet: 3, TypeHash: 4, TypeModule: 5,
	TypeStream: 6}
