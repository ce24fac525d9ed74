package migrate

// Keys that keep changing, and cannot be read during a pause: the source must not be paused, or the value is too large for that.
// A real difference stays the same from one comparison to the next, unless a write replaces it.

import (
	"slices"
)

const (
	// largeDump is the size in bytes from which a value that is compared by its records is not read during a pause.
	largeDump = 1 << 20
	// steadyRounds is how many comparisons in a row prove a difference. The middle one lies between two equal readings of the source.
	steadyRounds = 3
)

// A mismatch is how a suspect has differed in its latest comparisons.
type mismatch struct {
	parts  []string // that have differed in all of them, sorted
	rounds int
}

// noteMismatch takes the sorted parts in which a key differs, and reports whether all that differed before have changed since.
func (v *verifier) noteMismatch(key string, parts []string) (changed bool) {
	old := v.mismatches[key]
	steady := slices.DeleteFunc(old.parts, func(part string) bool {
		_, found := slices.BinarySearch(parts, part)
		return !found
	})
	if len(steady) > 0 {
		v.mismatches[key] = mismatch{steady, old.rounds + 1}
		return false
	}
	v.mismatches[key] = mismatch{parts, 1}
	return old.rounds > 0
}

// withoutBusy returns the keys whose difference is steady, and notes the others.
func (v *verifier) withoutBusy(keys []string) []string {
	return slices.DeleteFunc(keys, func(key string) bool {
		busy := v.mismatches[key].rounds < steadyRounds
		if busy {
			v.busy = append(v.busy, key)
		}
		return busy
	})
}
