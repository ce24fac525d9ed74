package zset

import "github.com/evald/evald/engine/dict"

// A Builder makes a set from distinct members. It is fastest if they come in the set's order.
type Builder struct {
	z     *ZSet
	list  []scored
	batch []dict.Entry // not yet in the dict
	mixed bool         // list is not in order
}

// NewBuilder returns a builder with room for n members.
func NewBuilder(n int) *Builder {
	b := &Builder{z: New(), list: make([]scored, 0, n), batch: make([]dict.Entry, 0, min(n, 256))}
	b.z.Reserve(n)
	return b
}

// Add adds a member that was not added before.
func (b *Builder) Add(member []byte, score float64) {
	if len(b.batch) == cap(b.batch) {
		b.z.dict.InsertAll(b.batch)
		b.batch = b.batch[:0]
	}
	e := NewEntry(member, score)
	b.z.entries += blockSize(len(member))
	next := scored{orderOf(score), e}
	if len(b.list) > 0 && !b.mixed {
		last := b.list[len(b.list)-1]
		b.mixed = last.order > next.order || last.order == next.order && string(memberOf(last.e)) > string(member)
	}
	b.list, b.batch = append(b.list, next), append(b.batch, e)
}

// Finish returns the set. The builder must not be used afterwards.
func (b *Builder) Finish() *ZSet {
	b.z.dict.InsertAll(b.batch)
	if b.mixed {
		b.list = inOrder(b.list)
	}
	b.z.tree.build(b.list)
	return b.z
}
