package lua

// New keys in the hash part of a table. The node that a key gets decides the order of pairs, so a table grows through the same sizes as
// PUC's, and cannot be given its final size at once. Most keys are strings, which take a shorter path to the same result.

import (
	"math/bits"
	"unsafe"
)

// newKey puts key, which is absent, into the hash part and returns the slot of its value.
func (t *Table) newKey(s *State, key Value) *Value {
	if key.n == tagString {
		return t.newStringKey(s, key.string())
	}
	checkKey(s, key)
	key = plainKey(key)
	if slot := t.appendSmall(s, key); slot != nil {
		return slot
	}
	if n := t.claim(t.mainPosition(key)); n != nil {
		n.key = key
		return &n.val
	}
	t.rehash(s, key)
	if slot := t.find(key); slot != &noValue {
		return slot
	}
	return t.newKey(s, key)
}

func checkKey(s *State, key Value) {
	if key.n == tagNil {
		s.throwRuntime("table index is nil")
	}
	if key.n > maxTag && key.Number() != key.Number() {
		s.throwRuntime("table index is NaN")
	}
}

// reserve gives an absent key a slot without a value, as PUC does before it calls __newindex. That can change the order of pairs. A table
// that is older than the run is left as it is, because an assignment that stores nothing must not count as a change of Lua state.
func (t *Table) reserve(s *State, key Value) {
	if s.intercepts(t.stamp) {
		checkKey(s, key)
		return
	}
	*t.newKey(s, key) = Nil
}

func (t *Table) newStringKey(s *State, key *String) *Value {
	for hash := key.hashOf(); ; {
		if n := t.claim(t.hashPosition(hash)); n != nil {
			n.key = key.value()
			return &n.val
		}
		if !t.rehashStrings(s) {
			t.rehash(s, key.value())
		}
	}
}

func (t *Table) hashPosition(hash uint32) *node { return t.nodeAt(hash & (1<<(t.lsize%32) - 1)) }

// claim returns the node for a new key whose main position is mp, or nil if the table must be rehashed.
func (t *Table) claim(mp *node) *node {
	if mp.val.n == tagNil && mp != &noNode {
		return mp
	}
	return t.resolveCollision(mp)
}

func (t *Table) resolveCollision(mp *node) *node {
	free := t.freeNode()
	if free == nil {
		return nil
	}
	var other *node
	if mp.key.n == tagString {
		other = t.hashPosition(mp.key.string().hash)
	} else {
		other = t.mainPosition(mp.key)
	}
	toFree := distance(mp, free)
	free.next = 0
	if mp.next != 0 {
		free.next = mp.next - toFree
	}
	if other == mp { // the key there is where it belongs: the new one follows it in the chain
		mp.next = toFree
		return free
	}
	for other.nextNode() != mp {
		other = other.nextNode()
	}
	other.next += toFree
	free.key, free.val = mp.key, mp.val
	mp.val, mp.next = Nil, 0
	return mp
}

func (t *Table) freeNode() *node {
	for t.lastFree > 0 {
		t.lastFree--
		if n := t.nodeAt(t.lastFree); n.key.n == tagNil {
			return n
		}
	}
	return nil
}

// rehashStrings is rehash for one more string, if t is small and has only strings as keys. Otherwise it returns false.
func (t *Table) rehashStrings(s *State) bool {
	old, live := unsafe.Slice((*node)(t.node), 1<<t.lsize), uint(0)
	if t.asize != 0 || len(old) >= pieceNodes {
		return false
	}
	for i := range old {
		if n := &old[i]; n.val.n != tagNil {
			if n.key.n != tagString {
				return false
			}
			live++
		}
	}
	lsize := uint8(bits.Len(live))
	s.charge(int64(nodeSize) << lsize)
	t.node, t.lsize, t.lastFree = unsafe.Pointer(&s.nodesFor(t, 1<<lsize)[0]), lsize, 1<<lsize
	for i := len(old) - 1; i >= 0; i-- {
		if from := &old[i]; from.val.n != tagNil {
			to := t.claim(t.hashPosition(from.key.string().hash))
			to.key, to.val = from.key, from.val
		}
	}
	if &old[0] != &noNode {
		s.charge(-int64(nodeSize) * int64(len(old)))
	}
	return true
}
