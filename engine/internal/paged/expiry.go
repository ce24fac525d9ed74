package paged

// This file has a hash's min-heap of field expiries. Each record knows its position in the heap.

import "encoding/binary"

const (
	arity       = 4 // the children of a timer take 64 bytes
	indexOffset = 9 // of the position in a record's body
)

type timer struct {
	at  int64
	ref Ref
}

func timerIndex(body []byte) int { return int(binary.LittleEndian.Uint32(body[indexOffset:])) }

func (h *Hash) timer(i int) *timer { return h.timers.At(uint32(i)) }

// Expiring returns the number of fields with an expiry.
func (h *Hash) Expiring() int {
	if h.timers == nil {
		return 0
	}
	return h.timers.Len()
}

// NextExpiry returns the earliest expiry, or 0 if there is none.
func (h *Hash) NextExpiry() int64 {
	if h.Expiring() == 0 {
		return 0
	}
	return h.timer(0).at
}

// NextField returns the field with the earliest expiry, or nil if there is none.
func (h *Hash) NextField() []byte {
	if h.Expiring() == 0 {
		return nil
	}
	field, _ := h.record(h.timer(0).ref)
	return field
}

// CountBefore returns the number of expiries that are less than when. It takes time in proportion to the result.
func (h *Hash) CountBefore(when int64) int { return h.countBefore(0, when) }

func (h *Hash) countBefore(i int, when int64) int {
	if i >= h.Expiring() || h.timer(i).at >= when {
		return 0
	}
	n := 1
	for child := range arity {
		n += h.countBefore(arity*i+1+child, when)
	}
	return n
}

// Expiries yields the earliest expiry, and then the others in no order.
func (h *Hash) Expiries(yield func(at int64) bool) {
	for i := 0; i < h.Expiring(); i++ {
		if !yield(h.timer(i).at) {
			return
		}
	}
}

func (h *Hash) addTimer(t timer) {
	if h.timers == nil {
		h.timers = new(Array[timer])
		h.mem += sizeOf[Array[timer]]()
	}
	h.sift(int(h.timers.Push(&h.mem)), t)
}

// dropTimer removes a record's timer, if it has one.
func (h *Hash) dropTimer(body []byte) {
	if !expires(body) {
		return
	}
	n := h.timers.Len() - 1
	last := *h.timer(n)
	h.timers.Pop(&h.mem)
	if i := timerIndex(body); i < n {
		h.sift(i, last)
	}
}

// sift puts t into the heap, whose position i is vacant.
func (h *Hash) sift(i int, t timer) {
	for ; i > 0 && h.timer((i-1)/arity).at > t.at; i = (i - 1) / arity {
		h.place(i, *h.timer((i - 1) / arity))
	}
	for n := h.timers.Len(); ; {
		next, earliest := i, t
		for child := arity*i + 1; child < min(arity*i+1+arity, n); child++ {
			if c := h.timer(child); c.at < earliest.at {
				next, earliest = child, *c
			}
		}
		h.place(i, earliest)
		if next == i {
			return
		}
		i = next
	}
}

func (h *Hash) place(i int, t timer) {
	*h.timer(i) = t
	_, body := h.record(t.ref)
	binary.LittleEndian.PutUint32(body[indexOffset:], uint32(i))
}

func (h *Hash) moved(_, to Ref, _ bool) {
	if h.timers == nil {
		return
	}
	if _, body := h.record(to); expires(body) {
		h.timer(timerIndex(body)).ref = to
	}
}

func (h *Hash) swept(uint32) {}
