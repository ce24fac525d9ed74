package rowbatch

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
)

// transcript records the rows that it receives.
type transcript []byte

func (t *transcript) Set(key, value []byte) { *t = append(append(append(*t, '='), key...), value...) }
func (t *transcript) Delete(key []byte)     { *t = append(append(*t, '-'), key...) }
func (t *transcript) DeleteRange(from, to []byte) {
	*t = append(append(append(*t, '~'), from...), to...)
}

func TestApply(t *testing.T) {
	batch := append(make([]byte, 12), byte(Set), 1, 'a', 1, 'b', byte(Delete), 1, 'c', byte(DeleteRange), 1, 'd', 1, 'e')
	got := new(transcript)
	var err error
	allocs := testing.AllocsPerRun(10, func() { *got = (*got)[:0]; err = Apply(got, batch) })
	if err != nil || string(*got) != "=ab-c~de" || allocs != 0 {
		t.Errorf("Apply gave %q, %v with %v allocations, want =ab-c~de with none", *got, err, allocs)
	}
	if err := Apply(got, batch[:len(batch)-1]); err == nil {
		t.Error("Apply accepted a truncated batch")
	}
	if err := Apply(got, append(batch, byte(Delta), 1, 'f', 0)); !errors.Is(err, ErrUnknownKind) {
		t.Errorf("Apply of a delta = %v, want ErrUnknownKind", err)
	}
}

// Pebble writes the batch, with lengths of one, two and three bytes.
func TestEveryTruncationIsAnError(t *testing.T) {
	var batch pebble.Batch
	ends := []int{batchrepr.HeaderLen}
	for _, n := range []int{0, 1, 127, 128, 1 << 14} {
		key, value := bytes.Repeat([]byte{'k'}, n), bytes.Repeat([]byte{0xff}, n)
		for _, add := range []func(key, value []byte, _ *pebble.WriteOptions) error{
			batch.Set, batch.DeleteRange, batch.Merge,
			func(key, _ []byte, o *pebble.WriteOptions) error { return batch.Delete(key, o) },
		} {
			if err := add(key, value, nil); err != nil {
				t.Fatal(err)
			}
			ends = append(ends, batch.Len())
		}
	}
	for end := batchrepr.HeaderLen; end <= batch.Len(); end++ {
		rows, r := 0, Read(batch.Repr()[:end:end])
		for r.Next() {
			rows++
		}
		want, whole := slices.BinarySearch(ends, end)
		wantErr := error(nil)
		if !whole {
			want, wantErr = want-1, pebble.ErrInvalidBatch
		}
		if rows != want || !errors.Is(r.Err, wantErr) {
			t.Fatalf("the first %d bytes gave %d rows and %v, want %d and %v", end, rows, r.Err, want, wantErr)
		}
	}
}

// Whatever the Reader accepts, Pebble decodes to the same rows. It has no patches, which are laid out like a Set.
func FuzzReader(f *testing.F) {
	f.Add([]byte{byte(Set), 1, 'a', 1, 'b', byte(Delete), 1, 'c', byte(DeleteRange), 0, 0, byte(Delta), 1, 'd', 0})
	f.Add([]byte{byte(Set), 0, 0xff})
	f.Add([]byte{byte(Delete), 0x80, 0x80, 0x80, 0x80, 0x80, 0})
	f.Add([]byte{0xff})
	f.Add([]byte{byte(Patch), 1, 'a', 1, 'b', byte(Delete), 0})
	f.Fuzz(func(t *testing.T, rows []byte) {
		ours, theirs := Read(append(make([]byte, batchrepr.HeaderLen), rows...)), batchrepr.Reader(bytes.Clone(rows))
		for ours.Next() {
			want := ours.Kind
			if want == Patch && theirs[0] == byte(Patch) {
				want, theirs[0] = Set, byte(Set)
			}
			kind, key, value, ok, err := theirs.Next()
			if !ok || kind != want || !bytes.Equal(key, ours.Key) || !bytes.Equal(value, ours.Value) {
				t.Fatalf("got %v %q %q, and Pebble %v %q %q (%v)", ours.Kind, ours.Key, ours.Value, kind, key, value, err)
			}
			if ours.Len() != len(theirs) {
				t.Fatalf("%d bytes follow the row, and %d for Pebble", ours.Len(), len(theirs))
			}
		}
		if (ours.Len() > 0) != (ours.Err != nil) {
			t.Fatalf("stopped %d bytes before the end with the error %v", ours.Len(), ours.Err)
		}
	})
}
