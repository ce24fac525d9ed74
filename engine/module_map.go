package engine

// The maps of a module value, since store format 7, and its tables, since format 13. Like buffers they are numbered, and empty at first.
// A table is a map whose values are rows of package table, and whose order is that of their first index. module_table.go has the rest.
//
// In an inline value, a map is the record with the id mapRecord plus its MapID. It holds the entries in order, each as its key and its
// value after their lengths as varints. In a moduleObject, each entry is an element row with the sub-key
//
//	n u32, "entry" or "table", key

import (
	"bytes"
	"encoding/binary"
	"iter"
	"maps"
	"math"
	"slices"

	"github.com/evald/evald/engine/reserved"
	"github.com/evald/evald/engine/table"
)

const (
	// MaxMapKey is the length limit of a key in a module value's map.
	MaxMapKey = 512 << 20
	// MaxShortMapKey is that limit for terms and vectors, and before store format 13.
	MaxShortMapKey = 64 << 10
	// MaxMapValue is the length limit of a value in it.
	MaxMapValue = 512 << 20

	mapRecord = 1 << 32
	entryMark = "entry"
	tableMark = "table"
	entrySub  = lengthSub + len(entryMark) // bytes of an entry's sub-key before its key; more than a page's
)

// A MapID is the number of a map, or FirstTable plus the number of a table.
type MapID uint64

// The range of the MapIDs of tables.
const (
	FirstTable MapID = 1 << 32
	LastTable        = FirstTable + math.MaxUint32
)

// IsTable reports whether the id names a table.
func (id MapID) IsTable() bool { return id >= FirstTable }

// Accepts reports whether an entry is within the limits, and in a table whether it is a row.
func (id MapID) Accepts(key, value []byte) bool {
	return id <= LastTable && len(key) <= MaxMapKey && len(value) <= MaxMapValue && (!id.IsTable() || table.Valid(key, value))
}

func appendEntrySub(dst []byte, id MapID, key []byte) []byte {
	mark := entryMark
	if id.IsTable() {
		mark = tableMark
	}
	return append(append(binary.BigEndian.AppendUint32(dst, uint32(id)), mark...), key...)
}

func isEntrySub(sub []byte) bool {
	return len(sub) >= entrySub && (string(sub[lengthSub:entrySub]) == entryMark || string(sub[lengthSub:entrySub]) == tableMark)
}

func splitEntrySub(sub []byte) (id MapID, key []byte) {
	if id = MapID(binary.BigEndian.Uint32(sub)); sub[lengthSub] == tableMark[0] {
		id += FirstTable
	}
	return id, sub[entrySub:]
}

// packedMap is the record of an inline map.
type packedMap []byte

// next splits off the first entry. ok is false if there is none, or it is cut short.
func (p packedMap) next() (key, value []byte, rest packedMap, ok bool) {
	if len(p) > 0 && p[0] < 0x80 && int(p[0])+1 < len(p) { // most lengths have one byte
		at := int(p[0]) + 1
		if end := at + 1 + int(p[at]); p[at] < 0x80 && end <= len(p) {
			return p[1:at:at], p[at+1 : end : end], p[end:], true
		}
	}
	var fields [2][]byte
	for i := range fields {
		n, w := binary.Uvarint(p)
		if w <= 0 || n > uint64(len(p)-w) {
			return nil, nil, nil, false
		}
		fields[i], p = p[w:][:n:n], p[w+int(n):]
	}
	return fields[0], fields[1], p, true
}

func (p packedMap) valid(id MapID) bool {
	var last []byte
	for first := true; len(p) > 0; first = false {
		key, value, rest, ok := p.next()
		if !ok || !id.Accepts(key, value) || !first && !id.IsTable() && bytes.Compare(last, key) >= 0 {
			return false
		}
		last, p = key, rest
	}
	return true
}

// seek returns the rank of key, and its entry p[from:to]. If a map lacks it, both are where it belongs.
func (p packedMap) seek(id MapID, key []byte) (rank, from, to int) {
	for rest := p; len(rest) > 0; rank++ {
		k, _, after, _ := rest.next()
		if c := bytes.Compare(k, key); c == 0 {
			return rank, from, len(p) - len(after)
		} else if c > 0 && !id.IsTable() {
			break
		}
		rest, from = after, len(p)-len(after)
	}
	return rank, from, from
}

// A ModuleMap is one map of an opened value. It is valid as long as the ModuleValue, and so are the rules for its slices.
type ModuleMap struct {
	m  *ModuleValue
	id MapID
}

// Map returns map id, which must not be 0: that one holds the value's terms.
func (m *ModuleValue) Map(id MapID) ModuleMap { return ModuleMap{m, id} }

// Maps iterates over the maps that are not empty, by ascending id. Map 0 has the terms as its keys, and must only be read.
func (m *ModuleValue) Maps() iter.Seq2[MapID, ModuleMap] {
	var ids []MapID
	if m.o != nil {
		if all := m.o.allMaps(); len(all) > 0 {
			ids = slices.Sorted(maps.Keys(all))
		}
	} else {
		for id := range inlineRecords(m.v.inline()) {
			if id >= mapRecord {
				ids = append(ids, MapID(id-mapRecord))
			}
		}
	}
	return func(f func(MapID, ModuleMap) bool) {
		for _, id := range ids {
			if !f(id, m.Map(id)) {
				return
			}
		}
	}
}

func (x ModuleMap) tree() *table.Table { return x.m.o.allMaps()[x.id] }

func (x ModuleMap) packed() packedMap {
	b := x.m.v.inline()
	_, from, to := findInline(b, mapRecord+uint64(x.id))
	return b[from:to]
}

// Len returns the number of entries.
func (x ModuleMap) Len() (n int) {
	if x.m.o != nil {
		return x.tree().Len()
	}
	for p := x.packed(); len(p) > 0; n++ {
		_, _, p, _ = p.next()
	}
	return n
}

// Bytes returns about the summed lengths of the keys and values.
func (x ModuleMap) Bytes() int {
	if x.m.o != nil {
		return x.tree().Bytes()
	}
	return len(x.packed())
}

// Get returns the value of key.
func (x ModuleMap) Get(key []byte) (value []byte, found bool) {
	if x.m.o != nil {
		return x.tree().Get(key)
	}
	p := x.packed()
	_, from, to := p.seek(x.id, key)
	_, value, _, found = p[from:to].next()
	return value, found
}

// Rank returns how many keys of a map are below key, and whether it exists.
func (x ModuleMap) Rank(key []byte) (rank int, found bool) {
	if x.m.o != nil {
		return x.tree().Rank(table.Index{}, key)
	}
	rank, from, to := x.packed().seek(x.id, key)
	return rank, from < to
}

// Walk calls f for the entries from a rank on, upwards or downwards, until it returns false. f must not change the value.
func (x ModuleMap) Walk(rank int, down bool, f func(key, value []byte) bool) {
	if x.m.o != nil {
		x.tree().Walk(rank, down, f)
		return
	}
	if !down {
		for key, value, rest, ok := x.packed().next(); ok && rank >= 0; key, value, rest, ok = rest.next() {
			if rank > 0 {
				rank--
			} else if !f(key, value) {
				return
			}
		}
		return
	}
	var room [64]uint16
	p, starts := x.packed(), room[:0]
	for rest := p; len(rest) > 0; _, _, rest, _ = rest.next() {
		starts = append(starts, uint16(len(p)-len(rest)))
	}
	for ; rank >= 0 && rank < len(starts); rank-- {
		if key, value, _, _ := p[starts[rank]:].next(); !f(key, value) {
			return
		}
	}
}

// Set stores copies of key and value, which the MapID must accept, and which must not lie in this module value. It reports
// whether the key is new. The caller has required the Format.
func (x ModuleMap) Set(key, value []byte) (added bool) { return x.change(key, value, true) }

// Delete removes key, which must not lie in this module value, and reports whether it existed.
func (x ModuleMap) Delete(key []byte) bool {
	_, found := x.Get(key)
	if found {
		x.change(key, nil, false)
	}
	return found
}

func (x ModuleMap) change(key, value []byte, set bool) (added bool) {
	m := x.m
	m.touchKey()
	if m.o == nil {
		if added, fits := x.changeInline(key, value, set); fits {
			return added
		}
		m.promote()
	}
	db, before := m.v.db, m.o.memory()
	if db != nil {
		db.ks.unit.bytes += len(value)
		if m.o.scope != db.ks.undoScope() {
			db.ks.scratch = appendEntrySub(db.ks.scratch[:0], x.id, key)
			db.ks.touchElement(entryObject(m.v.e), db.ks.scratch)
			x.keepEntryBase(key, len(value))
		} else {
			db.ks.unit.bytes += elementPrefix + entrySub + len(key)
		}
	}
	added = m.o.changeEntry(x.id, key, value, set)
	if db != nil {
		db.ks.objects.used += m.o.memory() - before
	}
	return added
}

// changeInline changes nothing if the result would be too large, or would have a deadline or an unfinished conversion.
func (x ModuleMap) changeInline(key, value []byte, set bool) (added, fits bool) {
	if x.id == reserved.Map && reserved.IsUpkeep(key) {
		return false, false
	}
	old, id := x.m.v.inline(), mapRecord+uint64(x.id)
	at, start, end := findInline(old, id)
	p := packedMap(old[start:end])
	_, from, to := p.seek(x.id, key)
	size := end - start - (to - from)
	if set {
		size += fieldSize(key) + fieldSize(value)
	}
	b := append(x.m.v.db.ks.scratch[:0], old[:at]...)
	if size > 0 {
		b = appendInlinePrefix(b, id, size)
	}
	if len(b)+size+len(old)-end > typeHeader(old).maxInline() {
		return false, false
	}
	place := from
	if set && x.id.IsTable() {
		place = p.placeRow(key, value)
	}
	// The entry goes to its place, and p[from:to] goes.
	b = append(append(b, p[:min(place, from)]...), p[min(place, to):place]...)
	if set {
		b = appendField(appendField(b, key), value)
	}
	b = append(append(b, p[place:max(place, from)]...), p[max(place, to):]...)
	x.m.v.setInline(kindModule, append(b, old[end:]...))
	return from == to, true
}

func fieldSize(b []byte) int {
	var prefix [binary.MaxVarintLen64]byte
	return binary.PutUvarint(prefix[:], uint64(len(b))) + len(b)
}

// pack calls f with the entries as packedMaps of about limit bytes each.
func (x ModuleMap) pack(limit int, f func(packedMap)) {
	var p []byte
	x.Walk(0, false, func(key, value []byte) bool {
		if p = appendField(appendField(p, key), value); len(p) >= limit {
			f(p)
			p = nil
		}
		return true
	})
	if len(p) > 0 {
		f(p)
	}
}

// allMaps returns the maps that are not empty.
func (o *moduleObject) allMaps() map[MapID]*table.Table {
	if o.revertMaps != nil {
		o.maps, o.revertMaps = o.revertMaps(), nil
	}
	return o.maps
}

// changeEntry sets or deletes an entry, and reports whether it has added one.
func (o *moduleObject) changeEntry(id MapID, key, value []byte, set bool) (added bool) {
	t := o.maps[id]
	if t == nil {
		if o.maps == nil {
			o.maps = map[MapID]*table.Table{}
		}
		if t = (&table.Table{}); id.IsTable() {
			t = table.NewRows(o.hashKey)
		}
		o.maps[id] = t
	}
	before := t.Len()
	o.countMap(id, t, -1)
	switch {
	case !set:
		t.Delete(key)
		value = nil
	case o.table == nil: // it is being loaded
		added = t.Stage(key, value)
	default:
		added = t.Set(key, value)
	}
	o.longKeys = o.longKeys || len(key) > MaxShortMapKey
	if o.countMap(id, t, 1); t.Len() == 0 {
		delete(o.maps, id)
	}
	if id == termsMap && o.table != nil {
		o.table.terms.change(key, o.slot, set)
	} else if reserved.Is(uint64(id), key) {
		o.changedReserved(key, value, t.Len()-before)
	}
	return added
}

// countMap adds a map to the object's sums, or with a sign of -1 subtracts it.
func (o *moduleObject) countMap(id MapID, t *table.Table, sign int) {
	o.entries, o.bytes, o.used = o.entries+sign*t.Len(), o.bytes+sign*t.Bytes(), o.used+sign*t.Memory()
	if id == termsMap {
		o.used += sign * (t.Bytes()*9/8 + termBytes*t.Len())
	}
}

// copyMaps gives o, which has none, the maps of m.
func (o *moduleObject) copyMaps(m *ModuleValue) {
	for id, x := range m.Maps() {
		if m.o == nil {
			o.unpack(id, x.packed())
			continue
		}
		if o.maps == nil {
			o.maps = map[MapID]*table.Table{}
		}
		o.maps[id] = x.tree().Clone()
		o.countMap(id, o.maps[id], 1)
		o.longKeys = m.o.longKeys
		if id == reserved.Map {
			o.countReserved()
		}
	}
}

// unpack adds the entries of a valid record.
func (o *moduleObject) unpack(id MapID, p packedMap) {
	for key, value, rest, ok := p.next(); ok; key, value, rest, ok = rest.next() {
		o.changeEntry(id, key, value, true)
	}
}

// An entryCursor is a place in the entries of all maps. The zero value is before the first.
type entryCursor struct {
	id MapID
	at table.Cursor
}

// entriesFrom calls f with the row of every entry from the cursor on, in order. If f returns false, the cursor is set to that entry.
func (o *moduleObject) entriesFrom(c *entryCursor, f func(sub, val []byte) bool) (done bool) {
	var sub []byte
	for _, id := range slices.Sorted(maps.Keys(o.maps)) {
		if id < c.id {
			continue
		} else if id > c.id {
			*c = entryCursor{id: id}
		}
		if !o.maps[id].Resume(&c.at, func(key, value []byte) bool {
			sub = appendEntrySub(sub[:0], id, key)
			return f(sub, value)
		}) {
			return false
		}
	}
	return true
}

// revertedMaps returns the maps of o as they were before the touches, which are those of entries, newest first.
func (ks *Keyspace) revertedMaps(o *moduleObject, touches []*touch) map[MapID]*table.Table {
	earlier, copied := &moduleObject{maps: maps.Clone(o.maps)}, map[MapID]bool{}
	for _, t := range touches {
		id, key := splitEntrySub(ks.span(t.name))
		if !copied[id] && o.maps[id] != nil {
			earlier.maps[id] = o.maps[id].Clone()
		}
		copied[id] = true
		earlier.changeEntry(id, key, ks.undo[t.prev.from:t.prev.to], t.had)
	}
	return earlier.maps
}

func (o *moduleObject) check() error {
	for _, t := range o.maps {
		if err := t.Check(); err != nil {
			return err
		}
	}
	return nil
}
