// Package rowpatch encodes changes of rows, so that a small change of a large value is a small record. Since store format 12.
//
// An edit of a row is a sequence of operations, so two edits in a row are one edit. An operation begins with the varint 4*offset + kind:
//
//	0  one byte                               writes it. The row grows with zeros as needed, and an absent row counts as empty
//	1  length varint, bytes                   writes them; a length of 0 cuts the row off at the offset instead
//	2  removed varint, length varint, bytes   puts the bytes in the place of so many others
//	3  CRC-32C u32                            checks the row, whose length is the offset
//
// A patch is what a commit has for a key: one byte, and operations. If that byte is 0, they are an edit of the row with that key. Otherwise
// it is the log2 of a page size, and they are writes to a sequence of pages. Page n is the row whose key is that key followed by n as a
// big-endian u32, and no write crosses a page's end.
package rowpatch

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
)

const (
	opByte = iota
	opWrite
	opSplice
	opCheck

	maxOffset = 1 << 31
	maxShift  = 16
	// maxGap is the most zeros that a write may add before its bytes. It bounds the memory that a corrupt edit can take.
	maxGap = 1 << maxShift
)

// ErrMismatch says that a patch is corrupt, or was made for another value.
var ErrMismatch = errors.New("a patch does not match its row")

func appendOp(dst []byte, kind, at int) []byte {
	return binary.AppendUvarint(dst, uint64(at)<<2|uint64(kind))
}

func appendCounted(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

// AppendWrite appends an operation that writes b at an offset. If b is empty, it cuts the row off there.
func AppendWrite(dst []byte, at int, b []byte) []byte {
	if len(b) == 1 {
		return append(appendOp(dst, opByte, at), b[0])
	}
	return appendCounted(appendOp(dst, opWrite, at), b)
}

func checksum(value []byte) uint32 { return crc32.Checksum(value, crc32.MakeTable(crc32.Castagnoli)) }

// An operation is decoded. Its bytes point into the edit.
type operation struct {
	kind, at, removed int
	bytes             []byte
}

// cut decodes the first operation of ops.
func (o *operation) cut(ops []byte) (rest []byte, ok bool) {
	head, n := binary.Uvarint(ops)
	if n <= 0 || head>>2 > maxOffset {
		return nil, false
	}
	o.kind, o.at, ops = int(head&3), int(head>>2), ops[n:]
	size := uint64(1)
	switch o.kind {
	case opCheck:
		size = 4
	case opSplice:
		if size, n = binary.Uvarint(ops); n <= 0 || size > maxOffset {
			return nil, false
		}
		o.removed, ops = int(size), ops[n:]
		fallthrough
	case opWrite:
		if size, n = binary.Uvarint(ops); n <= 0 {
			return nil, false
		}
		ops = ops[n:]
	}
	if size > uint64(len(ops)) {
		return nil, false
	}
	o.bytes = ops[:size]
	return ops[size:], true
}

// Apply edits value in place, and returns it. Like append, it uses the capacity of value before it allocates. After an error the bytes
// of value are undefined. Of several checksums it verifies the one that ends the edit.
func Apply(value, edit []byte) ([]byte, error) {
	var o operation
	for ok := true; len(edit) > 0; {
		if edit, ok = o.cut(edit); !ok {
			return nil, ErrMismatch
		}
		switch {
		case o.kind == opCheck:
			ok = len(value) == o.at && (len(edit) > 0 || checksum(value) == binary.BigEndian.Uint32(o.bytes))
		case o.kind == opSplice:
			if ok = o.at+o.removed <= len(value); ok {
				value = slices.Replace(value, o.at, o.at+o.removed, o.bytes...)
			}
		case len(o.bytes) == 0:
			value = value[:min(o.at, len(value))]
		default:
			if ok = o.at <= len(value)+maxGap; ok {
				value = append(value, make([]byte, max(o.at+len(o.bytes)-len(value), 0))...)
				copy(value[o.at:], o.bytes)
			}
		}
		if !ok {
			return nil, ErrMismatch
		}
	}
	return value, nil
}

// A Reader is a cursor over a patch.
type Reader struct {
	Shift int   // log2 of the page size, or 0 for the patch of one row
	Err   error // set if the patch is corrupt

	key, rest []byte
}

// Read returns a Reader that stands before the first operation.
func Read(key, patch []byte) Reader {
	if len(patch) == 0 || patch[0] > maxShift {
		return Reader{Err: ErrMismatch}
	}
	return Reader{Shift: int(patch[0]), key: key, rest: patch[1:]}
}

// More reports whether operations are left.
func (r *Reader) More() bool { return len(r.rest) > 0 }

// NextWrite returns the next write of a patch of pages, with its offset from the first page. Empty bytes cut their page off.
// It returns false at the end, or after setting Err.
func (r *Reader) NextWrite() (at int, b []byte, ok bool) {
	if !r.More() {
		return 0, nil, false
	}
	var o operation
	if r.rest, ok = o.cut(r.rest); !ok || o.kind > opWrite || o.at&(1<<r.Shift-1)+len(o.bytes) > 1<<r.Shift {
		r.rest, r.Err = nil, ErrMismatch
		return 0, nil, false
	}
	return o.at, o.bytes, true
}

// NextEdit returns the next row and its edit, which lie in the patch or are appended to scratch. It returns false like NextWrite.
func (r *Reader) NextEdit(scratch *[]byte) (key, edit []byte, ok bool) {
	if r.Shift == 0 {
		edit, r.rest = r.rest, nil
		return r.key, edit, len(edit) > 0
	}
	at, b, ok := r.NextWrite()
	if !ok {
		return nil, nil, false
	}
	start := len(*scratch)
	s := binary.BigEndian.AppendUint32(append(*scratch, r.key...), uint32(at>>r.Shift))
	middle := len(s)
	s = AppendWrite(s, at&(1<<r.Shift-1), b)
	*scratch = s
	return s[start:middle], s[middle:], true
}
