package paged

import (
	"encoding/binary"

	"github.com/evald/evald/internal/bigcopy"
)

// Hash maps fields to values. A field's expiry, at, is in unix ms, or 0 for none.
//
// The body of a record, little endian:
//
//	byte     expiresFlag, and the length of the padding
//	12 bytes only with expiresFlag: int64 expiry, uint32 position in the expiry heap
//	uvarint  length of the value
//	         value
//	         padding, so that a value of a similar length can overwrite this one
type Hash struct {
	table
	timers *Array[timer] // the expiry heap; nil until a field expires
}

const (
	expiresFlag = 0x80
	maxPadding  = 0x7f
	expirySize  = 12

	// A value of up to counterLen bytes that outgrows its record gets padding for more digits.
	counterLen     = 20
	counterPadding = 3
)

func expires(body []byte) bool { return body[0]&expiresFlag != 0 }

// lengthOffset returns where a body has the length of its value.
func lengthOffset(expires bool) int {
	if expires {
		return 1 + expirySize
	}
	return 1
}

func hashBodySize(body []byte) int {
	start := lengthOffset(expires(body))
	n, w := uvarint(body[start:])
	return start + w + n + int(body[0]&maxPadding)
}

func unpaddedSize(val []byte, at int64) int {
	return lengthOffset(at != 0) + uvarintLen(len(val)) + len(val)
}

func readBody(body []byte) (val []byte, at int64) {
	if expires(body) {
		at = int64(binary.LittleEndian.Uint64(body[1:]))
		body = body[expirySize:]
	}
	n, w := uvarint(body[1:])
	end := 1 + w + n
	return body[1+w : end : end], at
}

// writeBody fills body, apart from the position in the heap. What the value leaves over is padding.
func writeBody(body, val []byte, at int64) {
	offset := lengthOffset(at != 0)
	start := offset + uvarintLen(len(val))
	bigcopy.Copy(body[start:], val) // first, because val may be a part of body
	binary.PutUvarint(body[offset:], uint64(len(val)))
	body[0] = byte(len(body) - start - len(val))
	if at != 0 {
		body[0] |= expiresFlag
		binary.LittleEndian.PutUint64(body[1:], uint64(at))
	}
}

// Get returns the value and expiry of a field.
func (h *Hash) Get(field []byte) (val []byte, at int64, ok bool) {
	b, _, body, _ := h.find(field)
	if b == nil {
		return nil, 0, false
	}
	val, at = readBody(body)
	return val, at, true
}

// Set gives a field its value and expiry. It may overwrite views of the field's previous value, unless only the expiry changes.
func (h *Hash) Set(field, val []byte, at int64) (created bool) {
	b, slot, body, hash := h.find(field)
	if b == nil {
		h.insert(hash, h.addField(field, val, at, 0, false))
		return true
	}
	if oldVal, oldAt := readBody(body); len(oldVal) == len(val) && oldAt == at {
		bigcopy.Copy(oldVal, val)
		return false
	}
	old, padding := b.ref(slot), 0
	if expires(body) == (at != 0) {
		if body := h.refit(old, body, unpaddedSize(val, at)); body != nil {
			writeBody(body, val, at)
			if at != 0 {
				h.sift(timerIndex(body), timer{at, old})
			}
			return false
		}
		if len(val) <= counterLen {
			padding = counterPadding
		}
	}
	h.dropTimer(body) // before addField, which may move the page
	b.setRef(slot, h.addField(field, val, at, padding, false))
	h.compact(h.free(old), h)
	return false
}

// refit returns the body of r if it can take n bytes with little waste, or nil.
func (h *Hash) refit(r Ref, body []byte, n int) []byte {
	if size := hashBodySize(body); n <= size && size-n <= min(16+size/8, maxPadding) {
		return body[:size]
	}
	if p := h.pages.At(r.page()); p.dead == ownPage {
		if size := len(p.b) - len(body) + n; size <= cap(p.b) && size >= cap(p.b)-cap(p.b)/8 {
			p.b = p.b[:size]
			return body[:n]
		}
	}
	return nil
}

func (h *Hash) addField(field, val []byte, at int64, padding int, bulk bool) Ref {
	r, body := h.add(hashKind, field, unpaddedSize(val, at)+padding, bulk)
	writeBody(body, val, at)
	if at != 0 {
		h.addTimer(timer{at, r})
	}
	return r
}

// Delete removes a field, and reports whether it existed.
func (h *Hash) Delete(field []byte) bool {
	r, body, ok := h.unlink(field)
	if ok {
		h.dropTimer(body)
		h.compact(h.free(r), h)
	}
	return ok
}

// All is like Set.All. fn may also set existing fields.
func (h *Hash) All(fn func(field, val []byte, at int64) bool) {
	h.all(func(field, body []byte) bool {
		val, at := readBody(body)
		return fn(field, val, at)
	})
}

// Scan is like Set.Scan. fn may also set existing fields.
func (h *Hash) Scan(cursor uint64, fn func(field, val []byte, at int64)) uint64 {
	return h.scan(cursor, func(field, body []byte) bool {
		val, at := readBody(body)
		fn(field, val, at)
		return true
	})
}

// Random returns a field, each with the same probability, or nil if the hash is empty.
func (h *Hash) Random(rnd func() uint64) (field, val []byte, at int64) {
	if h.used == 0 {
		return nil, nil, 0
	}
	field, body := h.random(rnd)
	val, at = readBody(body)
	return field, val, at
}

// Stage adds a field, which must be new, as part of a bulk load. Index must follow.
func (h *Hash) Stage(field, val []byte, at int64) { h.stage(h.addField(field, val, at, 0, true)) }

// Clone returns a copy. It calls yield, unless that is nil, with the bytes of each step.
func (h *Hash) Clone(yield func(bytes int)) Hash {
	c := Hash{table: h.clone(yield)}
	if h.timers != nil {
		c.timers = new(h.timers.Clone(yield))
	}
	return c
}

// MemUsage returns the heap bytes of the hash, including the struct.
func (h *Hash) MemUsage() int { return sizeOf[Hash]() + h.mem }
