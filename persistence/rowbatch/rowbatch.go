// Package rowbatch encodes and decodes the rows of a commit. They are in Pebble's batch encoding, with one more kind of row. WAL
// records, Raft entries and the archive share it. Decoding neither copies nor allocates.
package rowbatch

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
)

// The kinds of rows.
const (
	Set         = pebble.InternalKeyKindSet
	Delete      = pebble.InternalKeyKindDelete
	DeleteRange = pebble.InternalKeyKindRangeDelete // from Key up to, but not including, Value
	Patch       = pebble.InternalKeyKind(64)        // since store format 12: see package rowpatch
	Delta       = pebble.InternalKeyKindMerge       // only in the WAL of formats 3 to 11: Value describes a change to the row's previous value
)

// A Reader is a cursor over the rows of a batch. Key and Value point into the batch.
type Reader struct {
	Kind       pebble.InternalKeyKind
	Key, Value []byte
	Err        error // set if the batch is corrupt
	rest       []byte
}

// Read returns a Reader that stands before the first row.
func Read(batch []byte) Reader { return Reader{rest: batchrepr.Read(batch)} }

// Next advances to the next row. It returns false at the end, or after setting Err.
// Pebble's own reader is no substitute: it reads out of bounds if a batch ends before or within a length.
func (r *Reader) Next() bool {
	if len(r.rest) == 0 {
		return false
	}
	var rest []byte
	var ok bool
	switch r.Kind = pebble.InternalKeyKind(r.rest[0]); r.Kind {
	case Delete:
		r.Value = nil
		r.Key, rest, ok = cut(r.rest[1:])
	case Set, DeleteRange, Patch, Delta:
		if r.Key, rest, ok = cut(r.rest[1:]); ok {
			r.Value, rest, ok = cut(rest)
		}
	default:
		r.Err = fmt.Errorf("%w %d", ErrUnknownKind, r.Kind)
		return false
	}
	if !ok {
		r.Err = pebble.ErrInvalidBatch
		return false
	}
	r.rest = rest
	return true
}

// cut removes a length, and that many bytes, from the front of data.
func cut(data []byte) (field, rest []byte, ok bool) {
	length, n := binary.Uvarint(data)
	if n <= 0 || n > binary.MaxVarintLen32 || length > uint64(len(data)-n) {
		return nil, nil, false
	}
	return data[n:][:length], data[n:][length:], true
}

// Len returns the number of bytes after the current row.
func (r *Reader) Len() int { return len(r.rest) }

// A Writer receives rows, as an engine.RowWriter does. For a batch with patches it must be an engine.PatchWriter.
type Writer interface {
	Set(key, value []byte)
	Delete(key []byte)
	DeleteRange(from, to []byte)
}

// ErrUnknownKind is wrapped by the error about a row of another kind than ours, or of one that a Writer has no method for.
var ErrUnknownKind = errors.New("a commit has a row of the unknown kind")

// Apply gives w the rows of a batch in order. After an error, w has the rows before the bad one.
func Apply(w Writer, batch []byte) error {
	r := Read(batch)
	patcher, patches := w.(interface{ Patch(key, patch []byte) })
	for r.Next() {
		switch {
		case r.Kind == Set:
			w.Set(r.Key, r.Value)
		case r.Kind == Delete:
			w.Delete(r.Key)
		case r.Kind == DeleteRange:
			w.DeleteRange(r.Key, r.Value)
		case r.Kind == Patch && patches:
			patcher.Patch(r.Key, r.Value)
		default:
			return fmt.Errorf("%w %d", ErrUnknownKind, r.Kind)
		}
	}
	return r.Err
}
