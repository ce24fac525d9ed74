package array

// A stable sort that its caller can interrupt.

import "math"

// Pair is an element to sort by, as SortKey gives it, and one that follows it.
type Pair struct {
	Key   int64
	Value Word
}

// SortKey returns a number that sorts as a word of type t does. NaN comes last.
func (t Type) SortKey(w Word) int64 {
	if !t.Float() {
		return int64(w)
	}
	if math.IsNaN(w.Float()) {
		w &^= 1 << 63
	}
	return int64(t.FromSortKey(int64(w)))
}

// FromSortKey is the inverse of SortKey.
func (t Type) FromSortKey(key int64) Word {
	if t.Float() && key < 0 {
		key ^= math.MaxInt64
	}
	return Word(key)
}

// Sort sorts a by key, with spare of the same length, and returns the one that has the result. It calls progress after every few
// thousand moves, with their number.
func Sort(a, spare []Pair, progress func(moves int)) []Pair {
	const run, batch = 4, 4096
	for i := range a {
		for j := i; j%run > 0 && a[j].Key < a[j-1].Key; j-- {
			a[j], a[j-1] = a[j-1], a[j]
		}
		if i%batch == batch-1 {
			progress(batch)
		}
	}
	for width := run; width < len(a); width *= 2 {
		for from := 0; from < len(a); from += 2 * width {
			mid, end := min(from+width, len(a)), min(from+2*width, len(a))
			for i, j, k := from, mid, from; k < end; {
				stop := min(end, k-k%batch+batch)
				for ; k < stop && i < mid && j < end; k++ { // without a branch on the keys, which the CPU could not predict
					right := 0
					if a[j].Key < a[i].Key {
						right = 1
					}
					spare[k] = a[i+(j-i)&-right]
					i, j = i+1-right, j+right
				}
				n := copy(spare[k:stop], a[i:mid])
				i, j, k = i+n, j+copy(spare[k+n:stop], a[j:end]), stop
				if k%batch == 0 || k == len(a) {
					progress((k-1)%batch + 1)
				}
			}
		}
		a, spare = spare, a
	}
	return a
}
