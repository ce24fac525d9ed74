package rowpatch

// Finding the edit between two versions of a value.

import (
	"bytes"
	"encoding/binary"
	"math/bits"
)

const (
	maxChanges = 64   // of an edit. The last one replaces all that still differs
	maxWrites  = 24   // of appendWrites
	maxRun     = 64   // bytes of a change that are searched for its end without a shift
	minKept    = 8    // equal bytes that end such a change
	probeBytes = 32   // of the new value, searched in the old one
	maxTries   = 4    // of their occurrences
	longMatch  = 128  // equal bytes that end the search
	maxMove    = 1024 // how far they are searched from their expected place
)

// Diff appends an edit that turns base into value. It returns false if that has more than half the size of value.
// moved is how many bytes the edit shifts when it is applied.
func Diff(dst, base, value []byte) (edit []byte, moved int, ok bool) {
	limit, tail := len(dst)+len(value)/2, commonSuffix(base, value)
	old, rest := base[:len(base)-tail], value[:len(value)-tail]
	if edit, ok := appendWrites(dst, old, rest); ok && len(edit) <= limit {
		return appendCheck(edit, value), 0, true
	}
	for at, changes := 0, 1; ; changes++ {
		same := commonPrefix(old, rest)
		if at, old, rest = at+same, old[same:], rest[same:]; len(old)+len(rest) == 0 {
			break
		}
		removed, added := len(old), len(rest)
		if changes < maxChanges {
			removed, added = nextMatch(old, rest)
		}
		if len(dst)+added > limit {
			return dst, 0, false
		}
		if removed == added {
			dst = AppendWrite(dst, at, rest[:added])
		} else {
			dst = appendCounted(binary.AppendUvarint(appendOp(dst, opSplice, at), uint64(removed)), rest[:added])
			moved += len(old) - removed + tail
		}
		at, old, rest = at+added, old[removed:], rest[added:]
	}
	return appendCheck(dst, value), moved, true
}

func appendCheck(dst, value []byte) []byte {
	return binary.BigEndian.AppendUint32(appendOp(dst, opCheck, len(value)), checksum(value))
}

// appendWrites is the quick way for values in which a few short parts are overwritten, such as the bits of a filter, and nothing moves.
func appendWrites(dst, a, b []byte) (edit []byte, ok bool) {
	for at, writes := 0, 0; len(a) == len(b) && writes <= maxWrites; writes++ {
		if at += commonPrefix(a[at:], b[at:]); at == len(a) {
			return dst, true
		}
		n := changedRun(a[at:], b[at:])
		if n > maxRun {
			break
		}
		dst, at = AppendWrite(dst, at, b[at:at+n]), at+n
	}
	return dst, false
}

// changedRun returns the first offset up to maxRun from which minKept bytes of a and b agree, or else the length of a.
func changedRun(a, b []byte) int {
	for i, end := 1, min(min(len(a), len(b))-minKept, maxRun); i <= end; i++ {
		if binary.LittleEndian.Uint64(a[i:]) == binary.LittleEndian.Uint64(b[i:]) {
			return i
		}
	}
	return len(a)
}

// nextMatch returns the offsets from which a and b, whose first bytes differ, agree again, or their lengths. Elements that are alike agree
// for a short while at many offsets, so it takes the longest of several matches.
func nextMatch(a, b []byte) (i, j int) {
	i, j = len(a), len(b)
	longest := 0
	convinces := func(x, y int) bool {
		back := commonSuffix(a[:x], b[:y])
		n := commonPrefix(a[x:min(len(a), x+longMatch)], b[y:])
		if back+n > longest {
			i, j, longest = x-back, y-back, back+n
		}
		return n == longMatch
	}
	if x := changedRun(a, b); x < len(a) && convinces(x, x) {
		return i, j
	}
	for y := 0; y <= maxMove && y+probeBytes <= len(b); y = max(4*y, 16) {
		for x, tries := 0, 0; tries < maxTries; x, tries = x+1, tries+1 {
			found := bytes.Index(a[x:min(len(a), y+maxMove)], b[y:y+probeBytes])
			if found < 0 {
				break
			}
			if x += found; convinces(x, y) {
				return i, j
			}
		}
	}
	return i, j
}

// Changed returns the range from <= i < to outside of which a and b, which have one length, are equal.
func Changed(a, b []byte) (from, to int) {
	from = commonPrefix(a, b)
	return from, len(a) - commonSuffix(a[from:], b[from:])
}

// Equal stretches are passed in large blocks, then in small ones. Comparing strings is vectorized.
const (
	largeBlock = 512
	smallBlock = 64
)

func commonPrefix(a, b []byte) (n int) {
	end := min(len(a), len(b))
	for n+largeBlock <= end && string(a[n:n+largeBlock]) == string(b[n:n+largeBlock]) {
		n += largeBlock
	}
	for n+smallBlock <= end && string(a[n:n+smallBlock]) == string(b[n:n+smallBlock]) {
		n += smallBlock
	}
	for ; n+8 <= end; n += 8 {
		if x := binary.LittleEndian.Uint64(a[n:]) ^ binary.LittleEndian.Uint64(b[n:]); x != 0 {
			return n + bits.TrailingZeros64(x)/8
		}
	}
	for n < end && a[n] == b[n] {
		n++
	}
	return n
}

func commonSuffix(a, b []byte) int {
	end := min(len(a), len(b))
	a, b = a[len(a)-end:], b[len(b)-end:]
	i := end
	for i >= largeBlock && string(a[i-largeBlock:i]) == string(b[i-largeBlock:i]) {
		i -= largeBlock
	}
	for i >= smallBlock && string(a[i-smallBlock:i]) == string(b[i-smallBlock:i]) {
		i -= smallBlock
	}
	for ; i >= 8; i -= 8 {
		if x := binary.LittleEndian.Uint64(a[i-8:]) ^ binary.LittleEndian.Uint64(b[i-8:]); x != 0 {
			return end - i + bits.LeadingZeros64(x)/8
		}
	}
	for i > 0 && a[i-1] == b[i-1] {
		i--
	}
	return end - i
}
