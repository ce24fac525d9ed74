package engine

// A deposed leader's keyspace has changes that were never committed. A repair reads the rows that they wrote back from the committed store.
//
// Hashes, sets, sorted sets and lists are repaired element by element. The rows of other big values depend on each other, so such a value
// is loaded again. So is a list that has lost a range, and a value whose object ID the next leader may have given to another one.
//
// The rows of each kind (headers, elements, chunks) are read in ascending order. After a step back, the store would walk over the same
// tombstones again, and the repair would take quadratic time (TestRepairWorkIsLinear in package persistence).

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// maxRepairRows bounds the rows of a Divergence. Each costs a lookup in the store, during which the loop serves nobody.
const maxRepairRows = 250_000

// A Divergence names the rows in which a keyspace may differ from a store. It is a PatchWriter. It first takes the uncommitted rows, and
// after Committed those that the store has and the keyspace lacks. The zero value is ready.
type Divergence struct {
	rows      map[string]struct{} // all but those of elements
	objects   map[uint64]*divergedObject
	count     int
	committed bool
	err       error
}

type divergedObject struct {
	trimmed  bool                // it has lost a range of elements
	changed  bool                // more than its header
	missing  bool                // the keyspace had no such object, so it is loaded whole
	elements map[string]struct{} // sub-keys
	named    [2]bool             // by a header among the uncommitted rows, and among the committed ones
}

// Committed says that the rows which follow are committed.
func (d *Divergence) Committed() { d.committed = true }

// Err returns why the keyspace cannot be repaired, or nil.
func (d *Divergence) Err() error { return d.err }

func (d *Divergence) object(id uint64) *divergedObject {
	if d.objects == nil {
		d.objects = map[uint64]*divergedObject{}
	}
	if d.objects[id] == nil {
		d.objects[id] = &divergedObject{elements: map[string]struct{}{}}
	}
	return d.objects[id]
}

func (d *Divergence) add(set map[string]struct{}, name []byte) {
	if _, known := set[string(name)]; !known {
		set[string(name)] = struct{}{}
		if d.count++; d.count > maxRepairRows {
			d.err = fmt.Errorf("more than %d rows have changed", maxRepairRows)
		}
	}
}

// Set implements RowWriter.
func (d *Divergence) Set(key, value []byte) {
	if d.Delete(key); d.err == nil && key[0] == rowHeader {
		if id := headerObject(value); id != 0 {
			named := &d.object(id).named
			named[0], named[1] = named[0] || !d.committed, named[1] || d.committed
		}
	}
}

// Patch implements PatchWriter. A patched header names no object, and an object with patched rows is loaded again.
func (d *Divergence) Patch(key, _ []byte) { d.Delete(key) }

// headerObject returns the ID of the object in a header row's value, or 0.
func headerObject(value []byte) uint64 {
	if len(value) < 2+11 || !Kind(value[0]).big() {
		return 0
	}
	return binary.BigEndian.Uint64(value[len(value)-8:])
}

// Delete implements RowWriter.
func (d *Divergence) Delete(key []byte) {
	switch {
	case d.err != nil:
	case len(key) == 0 || ofObject(key) && len(key) < elementPrefix:
		d.err = errShortRow
	case string(key) == string(swapRow), string(key) == ownershipRow, string(key) == formatRow:
		d.err = fmt.Errorf("the row %s has changed", key)
	case ofObject(key):
		o := d.object(binary.BigEndian.Uint64(key[4:]))
		if o.changed = true; key[0] == rowElement { // a tombstone comes with its element's row, and chunks come with a header
			d.add(o.elements, key[elementPrefix:])
		}
	default:
		if d.rows == nil {
			d.rows = map[string]struct{}{}
		}
		d.add(d.rows, key)
	}
}

// DeleteRange implements RowWriter.
func (d *Divergence) DeleteRange(from, _ []byte) {
	if ofObject(from) && len(from) >= elementPrefix {
		o := d.object(binary.BigEndian.Uint64(from[4:]))
		o.changed, o.trimmed = true, o.trimmed || isElementRange(from)
	} else if d.err == nil {
		d.err = errors.New("a database was flushed")
	}
}

// repair is one run of Applier.Repair.
type repair struct {
	*Applier
	scan RowScanner
}

// Repair gives the rows of d the values that scan finds. It is called between Begin and End, and causes no keyspace events: nobody has
// heard of the changes that it undoes. After an error the keyspace is of no use.
func (a *Applier) Repair(d *Divergence, scan RowScanner) error {
	if a.err = d.err; a.err != nil {
		return a.err
	}
	r := repair{a, scan}
	a.ks.stamps = timestamps{} // they may be of turns that were not committed
	d.Delete(stateRow)
	r.discardObjects(d)
	present := map[string][]byte{}
	for _, key := range slices.Sorted(maps.Keys(d.rows)) { // deletions first: a hidden record can move to another row
		if value, ok := r.get([]byte(key)); ok {
			present[key] = value
		} else if key == linkRow {
			a.fail([]byte(key), errors.New("the first change of the link was not committed"))
		} else if a.err == nil {
			a.Delete([]byte(key))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(present)) {
		if a.err == nil {
			r.restore(d, []byte(key), present[key])
		}
	}
	r.restoreObjects(d)
	a.ks.events.list = a.ks.events.list[:a.ks.unit.events]
	return a.err
}

// discardObjects frees the objects that cannot be repaired by element, and adds their keys to d.
func (r repair) discardObjects(d *Divergence) {
	for _, id := range slices.Sorted(maps.Keys(d.objects)) {
		i, ok := r.objects[id]
		if !ok {
			continue
		}
		o, diverged := r.ks.objects.at(i), d.objects[id]
		if diverged.named == [2]bool{true, true} || diverged.trimmed || diverged.changed && !independentElements(o.v) {
			key := headerKey(nil, int(o.owner), o.name)
			d.rows[string(key)] = struct{}{}
			r.Delete(key)
		}
	}
	r.finish()
}

func independentElements(o object) bool {
	switch o.(type) {
	case *bigHash, *bigSet, *bigZSet, *bigList:
		return true
	}
	return false
}

// each scans the rows with a prefix.
func (r repair) each(prefix []byte, f func(sub, value []byte) error) {
	r.fail(prefix, r.scan(prefix, prefixEnd(nil, prefix), func(key, value []byte) error { return f(key[len(prefix):], value) }))
}

func (r repair) get(key []byte) (value []byte, ok bool) {
	r.fail(key, r.scan(key, append(key[:len(key):len(key)], 0), func(_, v []byte) error {
		value, ok = bytes.Clone(v), true
		return nil
	}))
	return value, ok
}

// restore sets a row. If that is the header of an object that the keyspace lacks, it marks the object to be loaded.
func (r repair) restore(d *Divergence, key, value []byte) {
	id := uint64(0)
	if key[0] == rowHeader {
		id = headerObject(value)
	}
	_, known := r.objects[id]
	if r.Set(key, value); id != 0 && !known {
		d.object(id).missing = true
	}
}

// restoreObjects loads or patches the objects of d that have a key, in the order of their rows.
func (r repair) restoreObjects(d *Divergence) {
	byPrefix := map[string]*divergedObject{}
	for id, diverged := range d.objects {
		if i, ok := r.objects[id]; ok && (diverged.missing || diverged.changed) && !r.ks.objects.at(i).gone {
			byPrefix[string(r.ks.objects.at(i).home.rowPrefix(nil, id))] = diverged
		}
	}
	for _, prefix := range slices.Sorted(maps.Keys(byPrefix)) {
		if r.err != nil {
			return
		}
		if o, diverged := r.openFor([]byte(prefix)), byPrefix[prefix]; diverged.missing {
			r.load(o)
		} else {
			r.patch(o, slices.Sorted(maps.Keys(diverged.elements)))
		}
		r.close()
	}
}

// load fills an empty object.
func (r repair) load(o *objectSlot) {
	r.each(o.chunkPrefix(nil), func(sub, value []byte) error {
		if o.rows = chunkRows; len(sub) > 0 && sub[0] == subRange {
			return dropRange(o.v, sub[1:])
		}
		return readChunkRow(o.v, sub, value, o.v.putElement, o.v.dropElement)
	})
	r.each(o.home.rowPrefix(nil, o.id), o.v.putElement)
}

var errFound = errors.New("found")

// patch restores the elements of an object that have the sorted sub-keys subs.
func (r repair) patch(o *objectSlot, subs []string) {
	prefix, chunks := o.home.rowPrefix(nil, o.id), o.chunkPrefix(nil)
	r.tell(o, nil, true)
	o.rows, o.unchunked = elementRows, nil
	if err := r.scan(chunks, prefixEnd(nil, chunks), func(_, _ []byte) error { return errFound }); err == errFound {
		o.rows = chunkRows
	} else {
		r.fail(chunks, err)
	}
	values := map[string][]byte{}
	var withoutRow []string
	for _, sub := range subs {
		if value, ok := r.get(slices.Concat(prefix, []byte(sub))); ok {
			values[sub] = value
		} else {
			withoutRow = append(withoutRow, sub)
		}
	}
	if o.rows == chunkRows && len(withoutRow) > 0 {
		maps.Copy(values, r.findInChunks(o, withoutRow))
	}
	var drops, puts []string
	for _, sub := range subs {
		if _, ok := values[sub]; ok {
			puts = append(puts, sub)
		} else {
			drops = append(drops, sub)
		}
	}
	if l, ok := o.v.(*bigList); ok {
		l.orderFromEnds(drops, puts)
	}
	for _, sub := range drops {
		o.v.dropElement([]byte(sub))
	}
	for _, sub := range puts {
		r.fail(prefix, o.v.putElement([]byte(sub), values[sub]))
	}
}

// findInChunks returns the values that an object's chunks have for the sorted sub-keys subs, except those that a tombstone has removed.
func (r repair) findInChunks(o *objectSlot, subs []string) map[string][]byte {
	chunks, wanted, values := o.chunkPrefix(nil), map[string]bool{}, map[string][]byte{}
	for _, sub := range subs {
		wanted[sub] = true
	}
	r.each(append(chunks, subChunk), func(_, chunk []byte) error {
		return readChunkRow(o.v, []byte{subChunk}, chunk, func(sub, value []byte) error {
			if wanted[string(sub)] {
				values[string(sub)] = bytes.Clone(value)
			}
			return nil
		}, nil)
	})
	rest := subs
	r.each(append(chunks, subRange), func(bounds, _ []byte) error { // in the order of their first sub-keys
		first, last := string(bounds[:len(bounds)/2]), string(bounds[len(bounds)/2:])
		for ; len(rest) > 0 && rest[0] <= last; rest = rest[1:] {
			if rest[0] >= first {
				delete(values, rest[0])
			}
		}
		return nil
	})
	for _, sub := range subs {
		if _, ok := values[sub]; !ok {
			continue
		}
		if _, removed := r.get(slices.Concat(chunks, []byte{subTombstone}, []byte(sub))); removed {
			delete(values, sub)
		}
	}
	return values
}

// orderFromEnds reorders the sorted sub-keys that are to be dropped, and those that are to be put afterwards, so that undoing pushes and
// pops changes the list only at its ends. Elsewhere, adding or removing a chunk takes time in proportion to the list's length.
func (l *bigList) orderFromEnds(drops, puts []string) {
	subAt := func(i int) string {
		cur := l.l.Seek(i)
		return string(binary.BigEndian.AppendUint64(nil, posBits(cur.Pos())))
	}
	isDropped := func(i int) bool {
		_, found := slices.BinarySearch(drops, subAt(i))
		return found
	}
	first, last := 0, l.length()-1 // the outermost elements that stay
	for first <= last && isDropped(first) {
		first++
	}
	for first <= last && isDropped(last) {
		last--
	}
	if first > last {
		return
	}
	afterLast, _ := slices.BinarySearch(drops, subAt(last))
	beforeFirst, _ := slices.BinarySearch(puts, subAt(first))
	slices.Reverse(drops[afterLast:])
	slices.Reverse(puts[:beforeFirst])
}
