package enginetest

// This file has a store in memory, and compares keyspaces.

import (
	"bytes"
	"fmt"
	"slices"
	"sort"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rowpatch"
)

// Rows is a store in memory: an engine.PatchWriter with the rows in the order of their keys.
type Rows struct {
	Patches int // how many it has taken

	keys, values [][]byte
}

func (r *Rows) find(key []byte) (int, bool) {
	return slices.BinarySearchFunc(r.keys, key, bytes.Compare)
}

// Set implements engine.RowWriter.
func (r *Rows) Set(key, value []byte) {
	i, ok := r.find(key)
	if !ok {
		r.keys = slices.Insert(r.keys, i, bytes.Clone(key))
		r.values = slices.Insert(r.values, i, nil)
	}
	r.values[i] = bytes.Clone(value)
}

// Patch implements engine.PatchWriter. A patch that does not match leaves a row that no keyspace loads.
func (r *Rows) Patch(key, patch []byte) {
	r.Patches++
	var scratch []byte
	rows := rowpatch.Read(key, patch)
	for key, edit, ok := rows.NextEdit(&scratch); ok; key, edit, ok = rows.NextEdit(&scratch) {
		var value []byte
		if i, ok := r.find(key); ok {
			value = bytes.Clone(r.values[i])
		}
		if value, rows.Err = rowpatch.Apply(value, edit); rows.Err != nil {
			break
		}
		r.Set(key, value)
	}
	if rows.Err != nil {
		r.Set(append([]byte("?bad patch of "), key...), nil)
	}
}

// Delete implements engine.RowWriter.
func (r *Rows) Delete(key []byte) {
	if i, ok := r.find(key); ok {
		r.keys, r.values = slices.Delete(r.keys, i, i+1), slices.Delete(r.values, i, i+1)
	}
}

// DeleteRange implements engine.RowWriter.
func (r *Rows) DeleteRange(from, to []byte) {
	i, _ := r.find(from)
	j := sort.Search(len(r.keys), func(j int) bool { return bytes.Compare(r.keys[j], to) >= 0 })
	if i < j {
		r.keys, r.values = slices.Delete(r.keys, i, j), slices.Delete(r.values, i, j)
	}
}

// Clone returns a copy that later writes leave alone.
func (r *Rows) Clone() Rows { return Rows{r.Patches, slices.Clone(r.keys), slices.Clone(r.values)} }

// Len is the number of rows.
func (r *Rows) Len() int { return len(r.keys) }

// Row returns row i in the order of the keys.
func (r *Rows) Row(i int) (key, value []byte) { return r.keys[i], r.values[i] }

// Scan is an engine.RowScanner.
func (r *Rows) Scan(from, to []byte, f func(key, value []byte) error) error {
	for i, _ := r.find(from); i < len(r.keys) && bytes.Compare(r.keys[i], to) < 0; i++ {
		if err := f(r.keys[i], r.values[i]); err != nil {
			return err
		}
	}
	return nil
}

// Load fills ks from the rows.
func (r *Rows) Load(ks *engine.Keyspace) error {
	l := ks.NewLoader()
	for i, k := range r.keys {
		if err := l.Load(k, r.values[i]); err != nil {
			return err
		}
	}
	return l.Finish()
}

// Verify loads the rows into a new keyspace and returns an error if that differs from ks.
func (r *Rows) Verify(ks *engine.Keyspace) error {
	again := New(1)
	if err := r.Load(again); err != nil {
		return err
	}
	if again.Digest() != ks.Digest() {
		return fmt.Errorf("the rows give another keyspace:\n%s", Diff(ks, again))
	}
	return nil
}

// Diff lists the keys that differ between a and b.
func Diff(a, b *engine.Keyspace) string {
	var out bytes.Buffer
	x, y := describe(a), describe(b)
	for k, v := range x {
		if y[k] != v {
			fmt.Fprintf(&out, "%s: %s, then %s\n", k, v, y[k])
		}
	}
	for k, v := range y {
		if _, ok := x[k]; !ok {
			fmt.Fprintf(&out, "%s: absent, then %s\n", k, v)
		}
	}
	return out.String()
}

func describe(ks *engine.Keyspace) map[string]string {
	m := map[string]string{}
	for i := range ks.Databases() {
		db := ks.DB(i)
		db.Keys(func(key []byte) bool {
			in, _ := db.Inspect(key)
			at, _ := db.Expire(key)
			var sum engine.ValueSum
			db.ValueDigest(key, &sum)
			m[fmt.Sprintf("db %d %q", i, key)] = fmt.Sprintf("%s of %d, expires %d, sum %x", in.Encoding, in.Len, at, sum[:4])
			return true
		})
	}
	return m
}
