package redisrepl

import (
	"math"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/listpack"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/engine/stream"
)

// Some replicas would crash on a stream's payload that others need: see rdb.ErrBackLength. XADD lets each encode the entries itself.
// This file runs on the event loop.

// hasBoundary reports whether the payload of a stream would depend on the encoding of back lengths.
func hasBoundary(s *stream.Stream) (found bool) {
	s.EachNode(func(_ stream.ID, lp []byte) bool {
		found = listpack.BackLengthsIn(lp) != 0
		return !found
	})
	return found
}

// streamByEntries sends a whole stream: a payload with all but its entries, and then these.
func (e *Encoder) streamByEntries(c *engine.Change) {
	s, m := c.Stream(), c.Stream().Meta()
	empty := must(rdb.Decode(c.Dump(e.Attributes)))
	empty.Stream.Trim(stream.TrimSpec{}, nil)
	empty.Stream.SetMeta(stream.Meta{MaxDeletedID: m.MaxDeletedID, EntriesAdded: m.EntriesAdded})
	var w rdb.Writer
	w.Stream(empty.Stream)
	payload := w.AddAttributes(empty.Attributes)
	e.restore(c, must(e.converter.Convert(payload, rdb.Valkey))) // as in whole
	if s.Idempotent() && !e.NoProducers {
		e.restore(c, payload)
	}
	for it := s.Range(stream.ID{}, stream.MaxID, false); it.Next(); {
		e.row = it.AppendPairs(e.row[:0])
		e.pairs = must(stream.DecodePairs(e.pairs[:0], e.row))
		e.begin("XADD", 2+len(e.pairs)).bytes(c.Key).id(it.ID())
		for _, text := range e.pairs {
			e.bytes(text)
		}
	}
	added := min(max(m.EntriesAdded, uint64(s.Len())), math.MaxInt64) // XSETID refuses other numbers
	e.begin("XSETID", 4).bytes(c.Key).id(m.LastID).word("ENTRIESADDED").int64(int64(added))
}
