package table

// Bulk loads. The positions of new rows wait in a list, which is sorted when the load ends or an index is needed.

import (
	"encoding/binary"

	"github.com/evald/evald/engine/order"
)

// staging has the entries that one index lacks.
type staging struct {
	pages [][]byte // a growing slice would need their memory twice
	ends  []staged
	bytes int // of the positions
}

// staged is the place of an entry: its position is pages[page][from:to].
type staged struct{ page, from, to, keyLen uint32 }

const stagingPage = 256 << 10

func (s *staging) add(position []byte, keyLen int) {
	last := len(s.pages) - 1
	if last < 0 || len(s.pages[last])+len(position) > stagingPage {
		s.pages, last = append(s.pages, make([]byte, 0, min(s.bytes, stagingPage))), last+1
	}
	from := len(s.pages[last])
	s.pages[last] = append(s.pages[last], position...)
	s.ends = append(s.ends, staged{uint32(last), uint32(from), uint32(from + len(position)), uint32(keyLen)})
	s.bytes += len(position)
}

func (s *staging) position(i int) []byte {
	e := s.ends[i]
	return s.pages[e.page][e.from:e.to]
}

// Stage is Set as part of a bulk load, which Settle should end.
func (t *Table) Stage(key, value []byte) (added bool) {
	r := t.rows
	if r == nil {
		return t.Set(key, value)
	}
	if _, found := t.Get(key); found {
		return t.Set(key, value)
	}
	var room [positionRoom]byte
	for i, x := range r.enter(value).distinct {
		if x.staged == nil {
			x.staged, r.staging = &staging{}, true
		}
		position, _ := AppendPosition(room[:0], i, key, value)
		x.staged.add(position, len(key))
		r.countEntry(position, len(key), 1)
	}
	return r.set(key, nil, value)
}

// Settle enters the staged rows into the indexes. yield may be nil. It is told about the work done, and if it panics the table is broken.
func (t *Table) Settle(yield func(bytes int)) {
	if t != nil && t.rows != nil && t.rows.staging {
		t.settle(yield)
	}
}

func (t *Table) settle(yield func(bytes int)) {
	if yield == nil {
		yield = func(int) {}
	}
	for x := range t.rows.eachIndex {
		s := x.staged
		if s == nil {
			continue
		}
		keys := make([]order.Key, len(s.ends))
		for j := range keys {
			keys[j].Index = j
		}
		sorter := order.Sorter{Text: s.position, Progress: yield}
		sorter.Sort(keys, make([]order.Key, len(keys)), 0, len(keys))
		var keyLen [binary.MaxVarintLen64]byte
		x.entries.SetSorted(len(keys), func(j int) (key, value []byte) {
			at := keys[j].Index
			yield(len(s.position(at)))
			return s.position(at), binary.AppendUvarint(keyLen[:0], uint64(s.ends[at].keyLen))
		})
		x.staged = nil
	}
	t.rows.staging = false
}
