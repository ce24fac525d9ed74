package array

// A stable sort that its caller can interrupt.

import (
	"math"
	"math/bits"
)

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
	const run, batch = 1024, 4096
	for from := 0; from < len(a); from += run {
		part := a[from:min(from+run, len(a))]
		distribute(part, spare[from:])
		insertionSort(part)
		progress(8 * len(part))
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

// distribute nearly sorts up to 65,535 pairs, and keeps the order of equal keys. It spreads them evenly over buckets by key, and repeats
// that in each large bucket. The range of keys shrinks by at least four bits each time, which bounds the depth.
func distribute(a, spare []Pair) {
	const few, maxBits = 20, 10
	if len(a) <= few {
		return
	}
	least, most := a[0].Key, a[0].Key
	for _, p := range a {
		least, most = min(least, p.Key), max(most, p.Key)
	}
	if least == most {
		return
	}
	span := uint64(most - least)
	shift := max(0, bits.Len64(span)-min(bits.Len(uint(len(a)))+1, maxBits)) & 63
	var all [1 << maxBits]uint16
	ends, start, crowded := all[:span>>shift+1], uint16(0), false
	for _, p := range a {
		ends[uint64(p.Key-least)>>shift]++
	}
	for i, n := range ends {
		ends[i], start, crowded = start, start+n, crowded || n > few
	}
	for _, p := range a {
		end := &ends[uint64(p.Key-least)>>shift]
		spare[*end] = p
		*end++
	}
	copy(a, spare)
	if !crowded {
		return
	}
	start = 0
	for _, end := range ends {
		if end-start > few {
			distribute(a[start:end], spare)
		}
		start = end
	}
}

func insertionSort(a []Pair) {
	for i, p := range a {
		for ; i > 0 && p.Key < a[i-1].Key; i-- {
			a[i] = a[i-1]
		}
		a[i] = p
	}
}
