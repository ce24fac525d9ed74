package list

// Names of earlier releases.

import "fmt"

// FindBack returns the index of the last element equal to elem at index from or before, or -1.
//
// Deprecated: use Seek and Cursor.Prev.
func (l *List) FindBack(elem []byte, from int) int {
	for c := l.Seek(from); c.Valid(); c.Prev() {
		if c.Elem().Equal(elem) {
			return c.i
		}
	}
	return -1
}

// LoadAppend adds an element at its position, which must come after all others.
//
// Deprecated: evald no longer uses it.
func (l *List) LoadAppend(pos int64, elem []byte) error {
	if l.n > 0 && pos <= l.tail().last() {
		return fmt.Errorf("list: position %d does not come after %d", pos, l.tail().last())
	}
	l.append(pos, elem)
	return nil
}
