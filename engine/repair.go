package engine

// A deposed leader's keyspace has changes that were never committed. A repair reads the rows that they wrote back from the committed store.
//
// Hashes, sets, sorted sets and lists are repaired element by element. The rows of other big values depend on each other, so such a value
// is loaded again. So is a list that has lost a range, and a value whose object ID the next leader may have given to another one.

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

// A Divergence names the rows in which a keyspace may differ from a store. It is a RowWriter. It first takes the uncommitted rows, and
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
	for _, id := range slices.Sorted(maps.Keys(d.objects)) {
		if i, ok := a.objects[id]; ok && a.err == nil && d.objects[id].changed && !a.ks.objects.at(i).gone {
			r.patch(a.ks.objects.at(i), d.objects[id].elements)
		}
	}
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

// restore sets a row. If that is the header of an object that the keyspace lacks, it loads the object.
func (r repair) restore(d *Divergence, key, value []byte) {
	id := uint64(0)
	if key[0] == rowHeader {
		id = headerObject(value)
	}
	_, known := r.objects[id]
	if r.Set(key, value); id == 0 || known || r.err != nil {
		return
	}
	delete(d.objects, id)
	prefix := r.ks.objects.at(r.objects[id]).home.rowPrefix(nil, id)
	o := r.openFor(prefix)
	r.each(o.chunkPrefix(nil), func(sub, value []byte) error {
		if o.rows = chunkRows; len(sub) > 0 && sub[0] == subRange {
			return dropRange(o.v, sub[1:])
		}
		return readChunkRow(o.v, sub, value, o.v.putElement, o.v.dropElement)
	})
	r.each(prefix, o.v.putElement)
	r.close()
}

var errFound = errors.New("found")

// patch restores some elements of an object.
func (r repair) patch(o *objectSlot, elements map[string]struct{}) {
	prefix, chunks := o.home.rowPrefix(nil, o.id), o.chunkPrefix(nil)
	r.openFor(prefix)
	r.tell(o, nil, true)
	o.rows, o.unchunked = elementRows, nil
	if err := r.scan(chunks, prefixEnd(nil, chunks), func(_, _ []byte) error { return errFound }); err == errFound {
		o.rows = chunkRows
	} else {
		r.fail(chunks, err)
	}
	inChunks := map[string]bool{} // or nowhere
	for _, sub := range slices.Sorted(maps.Keys(elements)) {
		if value, ok := r.get(slices.Concat(prefix, []byte(sub))); ok {
			r.fail(prefix, o.v.putElement([]byte(sub), value))
			continue
		}
		if o.v.dropElement([]byte(sub)); o.rows == chunkRows {
			if _, removed := r.get(slices.Concat(chunks, []byte{subTombstone}, []byte(sub))); !removed {
				inChunks[sub] = true
			}
		}
	}
	if len(inChunks) > 0 {
		r.each(append(chunks, subRange), func(bounds, _ []byte) error {
			first, last := string(bounds[:len(bounds)/2]), string(bounds[len(bounds)/2:])
			maps.DeleteFunc(inChunks, func(sub string, _ bool) bool { return first <= sub && sub <= last })
			return nil
		})
		r.each(append(chunks, subChunk), func(_, chunk []byte) error {
			return readChunkRow(o.v, []byte{subChunk}, chunk, func(sub, value []byte) error {
				if !inChunks[string(sub)] {
					return nil
				}
				return o.v.putElement(sub, value)
			}, nil)
		})
	}
	r.close()
}
