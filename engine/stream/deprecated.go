package stream

// Names of earlier releases.

import "slices"

// RestoreConsumer puts back a consumer that DeleteConsumer removed, without pending entries.
//
// Deprecated: use CreateConsumer.
func (g *Group) RestoreConsumer(c *Consumer) {
	i, ok := g.consumerIndex([]byte(c.Name))
	if ok || c.PendingCount() != 0 {
		panic("stream: restored a consumer that exists")
	}
	g.insertConsumer(i, c)
}

// RestoreGroup puts back what DestroyGroup returned.
//
// Deprecated: use Put with the group's rows.
func (s *Stream) RestoreGroup(g *Group) {
	i, ok := s.groupIndex([]byte(g.Name))
	if ok {
		panic("stream: restored a group that exists")
	}
	s.groups = slices.Insert(s.groups, i, g)
	s.held += g.memory()
}

// EncodePairs appends the row value of an entry of pairs.
//
// Deprecated: use Iterator.AppendPairs.
func EncodePairs(b []byte, pairs [][]byte) []byte {
	for _, s := range pairs {
		b = appendText(b, s)
	}
	return b
}
