package list

import (
	"slices"

	"github.com/evald/evald/engine/compact"
)

// Clone returns a copy of the list, with the same positions. It calls progress with the bytes of each chunk.
func (l *List) Clone(progress func(bytes int)) *List {
	c := New()
	for _, from := range l.slots[l.lo:l.hi] {
		progress(len(from.pack))
		to := &chunk{base: from.base, step: from.step}
		c.pushBack(to)
		to.pack, to.positions = append(make([]byte, 0, cap(from.pack)), from.pack...), slices.Clone(from.positions)
		c.measure(to)
		c.n += to.len()
	}
	return c
}

// Load is PushTail for a list that only Load has changed.
func (l *List) Load(elem []byte) {
	const maxOverhead = 10 // of an encoded element
	if l.n == 0 || !l.tail().fits(len(elem)+maxOverhead) {
		l.append(int64(l.n)*stride, elem)
		return
	}
	c := l.tail()
	c.reserve(elem)
	c.pack = compact.Append(c.pack, elem)
	l.measure(c)
	l.n++
}
