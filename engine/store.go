package engine

// Collections that a command makes at once. Each gets the encoding that adding its elements one by one would give it, but
// a small one is written once, and a big one has one touch (bulk.go). The key must be absent, and there must be an element.
// The result is open, for Finish.

import (
	"slices"

	"github.com/evald/evald/engine/compact"
	"github.com/evald/evald/engine/decimal"
	"github.com/evald/evald/engine/intset"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/engine/zset"
)

// setObject makes o the absent value. bytes is the size of its elements' sub-keys and values.
func (v *value) setObject(kind Kind, o object, bytes int) {
	v.e, v.touched = v.db.insertSized(v.key, kind, o, NoTTL, bytes+o.length()*elementPrefix), true
}

// StoreSet makes key a set of n distinct members.
func (db *DB) StoreSet(key []byte, n int, member func(i int) []byte) Set {
	s := Set{value{db: db, key: key}}
	if s.storeSmall(n, member) {
		return s
	}
	big, bytes := db.ks.newBigSet(), 0
	big.Reserve(n)
	for i := range n {
		m := member(i)
		db.ks.YieldPoint(len(m))
		bytes += len(m)
		big.Stage(m)
	}
	big.Index()
	s.setObject(KindSetBig, big, bytes)
	return s
}

func (s *Set) storeSmall(n int, member func(i int) []byte) bool {
	l := &s.db.ks.Limits
	if n > max(l.SetMaxIntsetEntries, l.SetMaxListpackEntries) {
		return false
	}
	ints := make([]int64, 0, 512) // the members before the first text
	for len(ints) < n && l.SetMaxIntsetEntries > 0 {
		v, ok := decimal.ParseInt(member(len(ints)))
		if !ok {
			break
		}
		ints = append(ints, v)
	}
	if len(ints) > l.SetMaxIntsetEntries || len(ints) < n && n > l.SetMaxListpackEntries {
		return false
	}
	slices.Sort(ints)
	b := s.edit()
	if len(ints) == n {
		s.setInline(KindSetInts, intset.Make(b, ints))
		return true
	}
	for _, v := range ints {
		b = compact.AppendInt(b, v)
	}
	for i := len(ints); i < n; i++ {
		m := member(i)
		if len(m) > l.SetMaxListpackValue {
			return false
		}
		b = compact.Append(b, m)
	}
	s.setInline(KindSetCompact, b)
	return true
}

// StoreZSet makes key a sorted set of n distinct members, which come in its order.
func (db *DB) StoreZSet(key []byte, n int, member func(i int) ([]byte, float64)) ZSet {
	z := ZSet{value{db: db, key: key}}
	if z.storeSmall(n, member) {
		return z
	}
	b, bytes := zset.NewBuilder(n, &db.ks.keys.tables), 0
	for i := range n {
		m, score := member(i)
		db.ks.YieldPoint(len(m))
		bytes += len(m) + 8
		b.Add(m, score)
	}
	z.setObject(KindZSetBig, &bigZSet{z: *b.Finish()}, bytes)
	return z
}

func (z *ZSet) storeSmall(n int, member func(i int) ([]byte, float64)) bool {
	b := z.edit()
	for i := range n {
		m, score := member(i)
		if !z.StaysSmall(n, len(m)) {
			return false
		}
		if score == 0 {
			score = 0 // as in Put
		}
		b = compact.AppendFloat(compact.Append(b, m), score)
	}
	z.setInline(KindZSetCompact, b)
	return true
}

// StoreList makes key a list of the elements that each passes to its argument. each must not use the keyspace.
func (db *DB) StoreList(key []byte, each func(add func(elem []byte))) List {
	l := List{value{db: db, key: key}}
	var big *bigList
	b, bytes := l.edit(), 0
	each(func(elem []byte) {
		bytes += 8 + len(elem)
		if big == nil {
			if db.ks.Limits.listFits(compact.Len(b)+1, len(b)+len(elem)+1) {
				b = compact.Append(b, elem)
				return
			}
			big = newBigList()
			var digits [decimal.MaxLen]byte
			for off := compact.First(b); off >= 0; off = compact.Next(b, off) {
				big.l.Load(elemBytes(compact.Get(b, off), digits[:]))
			}
		}
		db.ks.YieldPoint(len(elem))
		big.l.Load(elem)
	})
	if big == nil {
		l.setInline(KindListCompact, b)
		return l
	}
	big.changed()
	l.setObject(KindListBig, big, bytes)
	return l
}

// storeSmall makes the absent hash of distinct fields, unless they need the big encoding.
func (h *Hash) storeSmall(fields []rdb.Field) bool {
	l, b := &h.db.ks.Limits, h.edit()
	if len(fields) == 0 || len(fields) > l.HashMaxListpackEntries {
		return false
	}
	for _, f := range fields {
		if f.ExpireAt != 0 || max(len(f.Name), len(f.Value)) > l.HashMaxListpackValue {
			return false
		}
		b = compact.Append(compact.Append(b, f.Name), f.Value)
	}
	h.setInline(KindHashCompact, b)
	return true
}
