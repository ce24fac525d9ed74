package lua

// Lists that the host fills. Redis appends to an empty table, and the resulting size decides what # finds once the list has holes.

// NewList returns an empty table with the size that it would have after n values, none of them nil, were appended.
func (s *State) NewList(n int) *Table { return newTable(s, listSize(n), 0) }

// TrimList gives a table from NewList the size for the n values that it has so far. Call it before appending a nil, from where on the
// table must grow by itself.
func (s *State) TrimList(t *Table, n int) {
	if size := listSize(n); size < int(t.asize) {
		t.resize(s, size, 0)
	}
}
