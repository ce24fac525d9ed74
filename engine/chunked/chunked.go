// Package chunked has a list that grows without moving what it holds. Appending to a slice of a million elements would stop the
// server for tens of milliseconds now and then.
package chunked

const (
	bits = 12
	size = 1 << bits // elements of a chunk
	kept = 16        // chunks that Truncate keeps for later
)

// List is a list of any length. Its zero value is empty.
type List[T any] struct {
	first []T   // most lists are short: it grows as a slice does
	more  [][]T // of size each
	n     int
}

// Len returns the number of elements.
func (l *List[T]) Len() int { return l.n }

// Cap returns how many elements there is memory for.
func (l *List[T]) Cap() int { return cap(l.first) + len(l.more)*size }

// At returns a pointer to element i, which is valid until the next Append.
func (l *List[T]) At(i int) *T {
	if i < size {
		return &l.first[i]
	}
	i -= size
	return &l.more[i>>bits][i&(size-1)]
}

// Append adds an element.
func (l *List[T]) Append(v T) {
	if l.n < size {
		l.first = append(l.first, v)
		l.n++
		return
	}
	l.appendMore(v)
}

func (l *List[T]) appendMore(v T) {
	if l.n == size+len(l.more)*size {
		l.more = append(l.more, make([]T, size))
	}
	l.n++
	*l.At(l.n - 1) = v
}

// Pop removes and returns the last element. It gives memory back as the list shrinks, and keeps one empty chunk.
func (l *List[T]) Pop() T {
	l.n--
	var zero T
	p := l.At(l.n)
	v := *p
	*p = zero
	if l.n < size {
		l.first = l.first[:l.n]
	}
	if last := len(l.more) - 1; last >= 0 && l.n <= last*size {
		l.more[last] = nil
		l.more = l.more[:last]
	}
	return v
}

// All yields the indexes and elements in order.
func (l *List[T]) All(yield func(int, T) bool) {
	for i := 0; i < l.n && yield(i, *l.At(i)); i++ {
	}
}

// Truncate drops the elements from n on.
func (l *List[T]) Truncate(n int) {
	if n >= l.n {
		return
	}
	if most := max(kept, n>>bits); len(l.more) > most { // to clear these would take long
		clear(l.more[most:])
		l.more = l.more[:most]
	}
	if n < size {
		clear(l.first[n:])
		l.first = l.first[:n]
	}
	for i, c := range l.more {
		begin := size + i*size // the index of c's first element
		if begin >= l.n {
			break
		}
		clear(c[min(size, max(0, n-begin)):min(size, l.n-begin)])
	}
	l.n = n
}

// Slice returns a copy of the elements from n on.
func (l *List[T]) Slice(n int) []T {
	s := make([]T, 0, l.n-n)
	for ; n < l.n; n++ {
		s = append(s, *l.At(n))
	}
	return s
}
