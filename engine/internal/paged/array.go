package paged

import (
	"math/bits"
	"reflect"
	"slices"
)

// pageBytes is the size of a full page, and Go's largest size class.
const pageBytes = 32 << 10

// allocSize returns the bytes that Go allocates for an object of n bytes.
func allocSize(n int) int {
	if n > pageBytes {
		return (n + 8191) &^ 8191
	}
	classes := [...]uint16{0, 16, 24, 32, 48, 64, 80, 96, 112, 128, 144, 160, 176, 192, 208, 224, 240, 256, 288, 320, 352, 384, 416, 448,
		480, 512, 576, 640, 704, 768, 896, 1024, 1152, 1280, 1408, 1536, 1792, 2048, 2304, 2688, 3072, 3200, 3456, 4096, 4864, 5376, 6144,
		6528, 6784, 6912, 8192, 9472, 9728, 10240, 10880, 12288, 13568, 14336, 16384, 18432, 19072, 20480, 21760, 24576, 27264, 28672, 32768}
	i, _ := slices.BinarySearch(classes[:], uint16(n))
	return int(classes[i])
}

func sizeOf[T any]() int { return int(reflect.TypeFor[T]().Size()) }

// Array is a growable array that never copies more than one page of items at a time. Methods that allocate or free memory add the
// difference to *mem, and may move the items: a pointer from At is valid until the next Push, Pop or Grow.
type Array[T any] struct {
	small []T // all items, while they fit in one page
	large *largeArray[T]
}

type largeArray[T any] struct {
	pages [][]T // all but the last have 1<<shift items
	n     int
	shift uint32
	mask  uint32
}

// Len returns the number of items.
func (a *Array[T]) Len() int {
	if a.large != nil {
		return a.large.n
	}
	return len(a.small)
}

// At returns item i.
func (a *Array[T]) At(i uint32) *T {
	if l := a.large; l != nil {
		return &l.pages[i>>(l.shift&31)][i&l.mask]
	}
	return &a.small[i]
}

func (a *Array[T]) capacity() int {
	if l := a.large; l != nil {
		last := len(l.pages) - 1
		return last<<l.shift + len(l.pages[last])
	}
	return cap(a.small)
}

func (a *Array[T]) setLen(n int) {
	if a.large != nil {
		a.large.n = n
	} else {
		a.small = a.small[:n]
	}
}

// Push appends a zero item and returns its index.
func (a *Array[T]) Push(mem *int) uint32 {
	n := a.Len()
	if n == a.capacity() {
		a.fit(mem)
	}
	a.setLen(n + 1)
	return uint32(n)
}

// Pop removes the last item.
func (a *Array[T]) Pop(mem *int) {
	n := a.Len() - 1
	var zero T
	*a.At(uint32(n)) = zero
	a.setLen(n)
	if unused := a.capacity() - n; unused > n/2+2 || a.large != nil && unused > 3<<a.large.shift/2 {
		a.fit(mem)
	}
}

// Grow makes the capacity at least n items.
func (a *Array[T]) Grow(n int, mem *int) {
	if n > a.capacity() {
		a.resize(n, mem)
	}
}

func pageShift[T any]() int { return bits.Len(uint(pageBytes/sizeOf[T]())) - 1 }

// fit leaves some capacity for new items, but not beyond the page of the next one.
func (a *Array[T]) fit(mem *int) {
	n, shift := a.Len(), pageShift[T]()
	a.resize(min(n+n/6+1, (n>>shift+1)<<shift), mem)
}

// resize sets the capacity, which must be positive and at least Len.
func (a *Array[T]) resize(capacity int, mem *int) {
	n, shift := a.Len(), pageShift[T]()
	full, l := 1<<shift, a.large
	if l == nil && capacity <= full {
		a.small = resized(a.small, capacity, mem)[:n]
		return
	}
	if l == nil {
		l = &largeArray[T]{pages: [][]T{a.small}, n: n, shift: uint32(shift), mask: uint32(full - 1)}
	} else {
		*mem -= l.overhead()
	}
	last := (capacity - 1) >> shift
	for i := len(l.pages) - 1; i > last; i-- {
		l.pages[i] = resized(l.pages[i], 0, mem)
		l.pages = l.pages[:i]
	}
	for i := len(l.pages) - 1; i < last; i++ {
		l.pages[i] = resized(l.pages[i], full, mem)
		l.pages = append(l.pages, nil)
	}
	l.pages[last] = resized(l.pages[last], capacity-last<<shift, mem)
	if last == 0 {
		*a = Array[T]{small: l.pages[0][:n]}
		return
	}
	if 4*len(l.pages) < cap(l.pages) {
		l.pages = slices.Clone(l.pages)
	}
	*mem += l.overhead()
	*a = Array[T]{large: l}
}

func (l *largeArray[T]) overhead() int {
	return allocSize(sizeOf[largeArray[T]]()) + allocSize(cap(l.pages)*sizeOf[[]T]())
}

// resized returns a page with the items of p, whose length is n or as much more as its size class holds.
func resized[T any](p []T, n int, mem *int) []T {
	size := sizeOf[T]()
	n = min(allocSize(n*size)/size, 1<<pageShift[T]())
	if n == cap(p) {
		return p[:n]
	}
	*mem += allocSize(n*size) - allocSize(cap(p)*size)
	q := make([]T, n)
	copy(q, p)
	return q
}

// Clone returns a copy that takes the same memory. It calls yield, unless that is nil, before each page.
func (a *Array[T]) Clone(yield func(bytes int)) Array[T] {
	if a.large == nil {
		return Array[T]{small: clonePage(a.small, yield)}
	}
	l := *a.large
	l.pages = clonePage(l.pages, yield)
	for i, p := range l.pages {
		l.pages[i] = clonePage(p, yield)
	}
	return Array[T]{large: &l}
}

// clonePage copies p with its capacity. A long record is copied in steps.
func clonePage[T any](p []T, yield func(bytes int)) []T {
	if p == nil {
		return nil
	}
	q, size := make([]T, 0, cap(p)), sizeOf[T]()
	for part := range slices.Chunk(p, pageBytes/size) {
		if yield != nil {
			yield(len(part) * size)
		}
		q = append(q, part...)
	}
	return q
}
