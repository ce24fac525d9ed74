package engine

import (
	"encoding/binary"
	"errors"
	"unsafe"

	"github.com/evald/evald/engine/internal/paged"
	"github.com/evald/evald/internal/bigcopy"
)

// bigHash is a hash in pages. Row value: the expiry as a varint, 0 for none, and the value.
type bigHash struct {
	paged.Hash
	obj     uint32 // its index in the object table, set with its timer
	timer   int32  // its position in Keyspace.hashes, counted from 1; 0: not in it
	counted home   // its place in Keyspace.hashCounts, while it has a timer
	// packed marks a hash that Redis keeps in a listpack. It is big here only because its fields expire.
	packed bool
}

func (ks *Keyspace) newBigHash() *bigHash {
	o := &bigHash{}
	o.SetHashKey(&ks.keys.tables)
	return o
}

func (h *bigHash) element(dst, field []byte) ([]byte, bool) {
	val, at, ok := h.Get(field)
	if !ok {
		return dst, false
	}
	return appendHashRow(dst, val, at), true
}

func appendHashRow(dst, val []byte, at int64) []byte {
	return bigcopy.Append(binary.AppendUvarint(dst, uint64(at)), val)
}

const maxFieldExpiry = 1 << 62

var errBadField = errors.New("bad field of a hash")

// splitHashRow takes a row value apart.
func splitHashRow(row []byte) (at int64, val []byte, err error) {
	u, n := binary.Uvarint(row)
	if n <= 0 || u >= maxFieldExpiry {
		return 0, nil, errBadField
	}
	return int64(u), row[n:], nil
}

func (h *bigHash) putElement(field, row []byte) error {
	at, val, err := splitHashRow(row)
	if err == nil {
		h.Set(field, val, at)
	}
	return err
}

func (h *bigHash) validRow(row []byte) error {
	_, _, err := splitHashRow(row)
	return err
}

func (h *bigHash) stage(field, row []byte) {
	at, val, _ := splitHashRow(row)
	h.Stage(field, val, at)
}

func (h *bigHash) dropElement(field []byte) { h.Delete(field) }

func (h *bigHash) elements(f func(field, row []byte) bool) {
	var row []byte
	h.All(func(field, val []byte, at int64) bool {
		row = appendHashRow(row[:0], val, at)
		return f(field, row)
	})
}

func (h *bigHash) length() int { return h.Len() }
func (h *bigHash) memory() int64 {
	return int64(h.MemUsage()) + int64(unsafe.Sizeof(*h)-unsafe.Sizeof(h.Hash))
}
func (h *bigHash) mustNotBeEmpty() bool { return true }

// fits reports whether Redis would keep the hash in a listpack.
func (h *bigHash) fits(l *Limits) bool {
	small := true
	h.All(func(field, val []byte, _ int64) bool {
		small = !l.outgrowsHash(h.Len(), max(len(field), len(val)))
		return small
	})
	return small
}
