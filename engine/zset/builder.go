package zset

import "github.com/evald/evald/internal/siphash"

// A Builder makes a set from distinct members. It is fastest if they come in the set's order. Unlike Stage it checks the order as it
// goes, which leaves less work for the end.
type Builder struct {
	z     *Sorted
	mixed bool // the members are not in order
}

// NewBuilder returns a builder with room for n members. key is for SetHashKey.
func NewBuilder(n int, key *siphash.Key) *Builder {
	z := &Sorted{staged: make([]scored, 0, n)}
	z.SetHashKey(key)
	z.Reserve(n)
	return &Builder{z: z}
}

// Add adds a member that was not added before.
func (b *Builder) Add(member []byte, score float64) {
	z := b.z
	if n := len(z.staged); n > 0 && !b.mixed {
		last, order := z.staged[n-1], orderOf(score)
		b.mixed = last.order > order || last.order == order && string(z.tree.members.Member(last.e)) > string(member)
	}
	z.Stage(member, score)
}

// Finish returns the set. The builder must not be used afterwards.
func (b *Builder) Finish() *Sorted {
	z := b.z
	z.tree.members.Index()
	if b.mixed {
		z.staged = z.tree.inOrder(z.staged)
	}
	z.tree.build(z.staged)
	z.staged = nil
	return z
}
