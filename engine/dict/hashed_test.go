package dict

import (
	"fmt"
	"testing"

	"github.com/evald/evald/internal/siphash"
)

func filled(n int) *Dict {
	d := New(8)
	for i := range n {
		d.Insert(entry(fmt.Sprintf("key:%04d", i), uint32(i)))
	}
	return d
}

// Under another hash key, a search succeeds only with a hash that was computed before.
func TestHashesAreReused(t *testing.T) {
	d, key, other := filled(1000), []byte("key:0007"), siphash.RandomKey()
	withOtherKey := func(f func()) {
		own := d.hashKey
		d.hashKey = &other
		f()
		d.hashKey = own
	}
	d.Prefetch([][]byte{key})
	withOtherKey(func() {
		if d.Find(key) == nil {
			t.Error("Find does not use the hash of Prefetch")
		}
		if d.Delete(key) == nil {
			t.Error("Delete does not use the hash of Find")
		}
	})
	d.Find(key)
	withOtherKey(func() { d.Insert(entry(string(key), 7)) })
	check(t, d)
}

func TestBufferOfAKeyIsReused(t *testing.T) {
	d, buffer := filled(1000), []byte("key:0007")
	d.Prefetch([][]byte{buffer})
	copy(buffer, "key:0008")
	if e := d.Find(buffer); e == nil || value(e) != 8 {
		t.Error("the hint for the previous key in the buffer hides a key")
	}
	copy(buffer, "new:0001")
	d.Find(buffer)
	copy(buffer, "now:0001")
	d.Insert(entry(string(buffer), 1))
	d.Find([]byte("nil:0002"))
	check(t, d)
}

func TestNoteBelongsToOneKey(t *testing.T) {
	d := filled(10)
	d.Find([]byte("key:0001"))
	*d.Note() = 5
	for _, want := range []struct {
		key  string
		note uint64
	}{{"key:0001", 5}, {"key:0002", 0}} {
		d.Find([]byte(want.key))
		if got := *d.Note(); got != want.note {
			t.Errorf("note of %s = %d, want %d", want.key, got, want.note)
		}
	}
}

// A load replaces the hash key of an empty keyspace in place.
func TestHashKeyChangesWhileEmpty(t *testing.T) {
	d := filled(1)
	d.Find([]byte("new"))
	d.Delete([]byte("key:0000"))
	*d.hashKey = siphash.RandomKey()
	d.Reserve(10_000)
	d.Insert(entry("new", 1))
	d.Find([]byte("other"))
	check(t, d)
}
