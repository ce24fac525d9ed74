package engine

// The vectors of a module value are reserved entries of a map. The engine counts them, and tells their index of every change, including
// undo and a leader's rows.
//
// A large set is charged for its index even while it has none. So its size is the same on every node, and a query that starts an index
// cannot exceed maxmemory.

import "github.com/evald/evald/engine/reserved"

// A VectorIndex is derived from one set of vectors. Its methods must not use the keyspace.
type VectorIndex interface {
	// Change follows a change of a vector, which is empty if it was removed. If it returns false, the index is closed.
	Change(id, vector []byte) bool
	// Close is the last call: the value or the set's options are gone.
	Close()
}

type vectorSet struct {
	number         byte
	count, idBytes int
	indexBytes     int // for each vector
	index          VectorIndex
	scratch        []byte
}

func (s *vectorSet) memory() int {
	if s.count < reserved.MinIndexed {
		return 0
	}
	return s.count*s.indexBytes + s.idBytes
}

func (s *vectorSet) closeIndex() {
	if s.index != nil {
		s.index.Close()
		s.index, s.scratch = nil, nil
	}
}

func (o *moduleObject) closeIndexes() {
	for i := range o.vectors {
		o.vectors[i].closeIndex()
	}
}

// tellIndex passes copies. Otherwise the keys and values of all map operations would escape to the heap.
func (s *vectorSet) tellIndex(id, vector []byte) {
	if s.index == nil {
		return
	}
	s.scratch = append(append(s.scratch[:0], id...), vector...)
	if !s.index.Change(s.scratch[:len(id)], s.scratch[len(id):]) {
		s.closeIndex()
	}
}

// vectorSet returns nil if the value has never had that set.
func (o *moduleObject) vectorSet(number byte) *vectorSet {
	for i := range o.vectors {
		if o.vectors[i].number == number {
			return &o.vectors[i]
		}
	}
	return nil
}

// changedReserved follows the change of a reserved entry, which has added 1, 0 or -1 entries. value is nil after a removal.
func (o *moduleObject) changedReserved(key, value []byte, added int) {
	switch string(key) {
	case reserved.DeadlineKey:
		o.setDeadline(reserved.Deadline(value))
	case reserved.ConversionKey:
		o.setConverting(value != nil)
	}
	number, id, ok := reserved.SplitVectorKey(key)
	if !ok {
		return
	}
	if o.vectorSet(number) == nil {
		o.vectors = append(o.vectors, vectorSet{number: number})
	}
	s := o.vectorSet(number)
	o.used -= s.memory()
	if id == nil {
		s.indexBytes = 0
		if value != nil {
			s.indexBytes = reserved.DecodeOptions(value).IndexBytes()
		}
		s.closeIndex()
	} else {
		s.count, s.idBytes = s.count+added, s.idBytes+added*len(id)
		s.tellIndex(id, value)
	}
	o.used += s.memory()
	o.askForIndexes()
}

func (s *vectorSet) lacksIndex() bool {
	return s.index == nil && s.count >= reserved.MinIndexed && s.indexBytes > 0
}

// askForIndexes notes a stored value that has a large set without an index.
func (o *moduleObject) askForIndexes() {
	for i := range o.vectors {
		if t := o.table; t != nil && o.vectors[i].lacksIndex() {
			if t.unindexed == nil {
				t.unindexed = map[*moduleObject]struct{}{}
			}
			t.unindexed[o] = struct{}{}
		}
	}
}

// LacksVectorIndexes reports whether StartVectorIndexes may have work.
func (ks *Keyspace) LacksVectorIndexes() bool { return len(ks.objects.unindexed) > 0 }

// UnindexedVectors returns the number of vectors in large sets without an index.
func (ks *Keyspace) UnindexedVectors() (n int) {
	for o := range ks.objects.unindexed {
		for i := range o.vectors {
			if o.vectors[i].lacksIndex() {
				n += o.vectors[i].count
			}
		}
	}
	return n
}

// StartVectorIndexes gives an index to the large sets of one value that lack it. start is as for ModuleValue.VectorIndex.
func (ks *Keyspace) StartVectorIndexes(start func(entries ModuleMap, set byte) VectorIndex) {
	for o := range ks.objects.unindexed {
		delete(ks.objects.unindexed, o)
		for i := range o.vectors {
			if s := &o.vectors[i]; s.lacksIndex() {
				s.index = start((&ModuleValue{o: o}).Map(reserved.Map), s.number)
			}
		}
		return
	}
}

// countReserved derives the deadline and the sets of vectors from maps that were copied as a whole.
func (o *moduleObject) countReserved() {
	o.maps[reserved.Map].Walk(0, false, func(key, value []byte) bool {
		if reserved.Is(reserved.Map, key) {
			o.changedReserved(key, value, 1)
		}
		return true
	})
}

// VectorIndex returns the index of a set of vectors, or nil. If a large set of a stored value has none, and start is not nil, start makes
// one. It gets the map of the vectors, which it may read outside of units until the index is closed.
func (m *ModuleValue) VectorIndex(set byte, start func(ModuleMap) VectorIndex) VectorIndex {
	if m.o == nil || m.o.table == nil {
		return nil
	}
	s := m.o.vectorSet(set)
	if s == nil {
		return nil
	}
	if s.index == nil && start != nil && s.count >= reserved.MinIndexed {
		s.index = start((&ModuleValue{o: m.o}).Map(reserved.Map))
	}
	return s.index
}
