// Package slots has sets of cluster hash slots.
package slots

import (
	"fmt"
	"math/bits"
	"strconv"
	"strings"
)

// Count is the number of hash slots.
const Count = 16384

// A Set is a comparable set of slots. Its text form is "0-99,120".
type Set [Count / 64]uint64

// A Range is the slots from First to Last, inclusive.
type Range struct{ First, Last int }

// Of returns the set of some ranges.
func Of(ranges ...Range) (s Set) {
	for _, r := range ranges {
		for slot := r.First; slot <= r.Last; slot++ {
			s.Add(slot)
		}
	}
	return s
}

// All returns the set of all slots.
func All() Set { return Of(Range{0, Count - 1}) }

// Has reports whether slot is in s.
func (s *Set) Has(slot int) bool { return s[slot/64]&(1<<(slot%64)) != 0 }

// Add puts slot into s.
func (s *Set) Add(slot int) { s[slot/64] |= 1 << (slot % 64) }

// Len returns the number of slots.
func (s Set) Len() (n int) {
	for _, w := range s {
		n += bits.OnesCount64(w)
	}
	return n
}

// With returns the union of s and t.
func (s Set) With(t Set) Set {
	for i := range s {
		s[i] |= t[i]
	}
	return s
}

// Without returns the slots of s that are not in t.
func (s Set) Without(t Set) Set {
	for i := range s {
		s[i] &^= t[i]
	}
	return s
}

// Each iterates over the slots in order.
func (s *Set) Each(yield func(slot int) bool) {
	for i, w := range s {
		for ; w != 0; w &= w - 1 {
			if !yield(i*64 + bits.TrailingZeros64(w)) {
				return
			}
		}
	}
}

// Ranges returns the maximal ranges of s in order.
func (s Set) Ranges() (list []Range) {
	for slot := range s.Each {
		if n := len(list) - 1; n >= 0 && list[n].Last == slot-1 {
			list[n].Last = slot
		} else {
			list = append(list, Range{slot, slot})
		}
	}
	return list
}

func (r Range) String() string {
	if r.First == r.Last {
		return strconv.Itoa(r.First)
	}
	return fmt.Sprintf("%d-%d", r.First, r.Last)
}

func (s Set) String() string {
	var parts []string
	for _, r := range s.Ranges() {
		parts = append(parts, r.String())
	}
	return strings.Join(parts, ",")
}

// MarshalText implements encoding.TextMarshaler.
func (s Set) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler. After an error s is unchanged.
func (s *Set) UnmarshalText(text []byte) error {
	var ranges []Range
	for part := range strings.FieldsFuncSeq(string(text), func(r rune) bool { return r == ',' }) {
		from, to, isRange := strings.Cut(part, "-")
		if !isRange {
			to = from
		}
		first, err1 := strconv.Atoi(from)
		last, err2 := strconv.Atoi(to)
		if err1 != nil || err2 != nil || first > last || last >= Count {
			return fmt.Errorf("invalid slot range %q", part)
		}
		ranges = append(ranges, Range{first, last})
	}
	*s = Of(ranges...)
	return nil
}
