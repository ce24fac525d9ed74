package lua

// Lists that the host fills. Redis appends to an empty table, and the resulting size decides what # finds once the list has holes.

// NewList returns an empty table with the size that it would have after n values, none of them nil, were appended.
func (s *State) NewList(n int) *Table {
	size := listSize(n)
	if size != 1<<(sliceClasses-1) {
		return newTable(s, size, 0)
	}
	t := newTable(s, 0, 0) // newTable would allocate for the largest pooled size
	t.resize(s, size, 0)
	return t
}

// TrimList gives a table from NewList the size for the n values that it has so far. Call it before appending a nil, from where on the
// table must grow by itself.
func (s *State) TrimList(t *Table, n int) {
	if size := listSize(n); size < int(t.asize) {
		t.resize(s, size, 0)
	}
}
