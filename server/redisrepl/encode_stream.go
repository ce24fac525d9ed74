package redisrepl

import (
	"bytes"
	"math"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/stream"
)

// The elements of a stream are sorted as a replica needs them: metadata, entries, groups, consumers, pending entries, producers.

func (w *writer) id(id stream.ID) *writer {
	var text [41]byte
	return w.bytes(id.AppendText(text[:0]))
}

func (e *Encoder) stream(c *engine.Change) bool {
	n := 0
	for n < len(c.Elements) && c.Elements[n].Name[0] < stream.RowGroup {
		n++
	}
	if n > 0 && !e.entries(c, c.Elements[0], c.Elements[1:n]) {
		return false
	}
	for _, el := range c.Elements[n:] {
		encode := (*Encoder).groupRow
		if el.Name[0] >= stream.RowIdempotence {
			encode = (*Encoder).producerRow
		}
		if !encode(e, c, el) {
			return false
		}
	}
	return true
}

func (e *Encoder) entries(c *engine.Change, meta engine.Element, entries []engine.Element) bool {
	if meta.Name[0] != stream.RowMeta {
		return false
	}
	s, replica, trimmed := c.Stream(), stream.DecodeMeta(meta.Old), false
	for _, el := range entries {
		var has bool
		e.row, has = s.AppendRow(e.row[:0], el.Name)
		switch id := stream.DecodeID(el.Name[1:]); {
		case has == el.Had && bytes.Equal(e.row, el.Old):
		case has && !replica.LastID.Less(id): // after XSETID
			return false
		case has:
			e.pairs = must(stream.DecodePairs(e.pairs[:0], e.row))
			e.begin("XADD", 2+len(e.pairs)).bytes(c.Key).id(id)
			for _, text := range e.pairs {
				e.bytes(text)
			}
			replica.LastID = id
			replica.EntriesAdded++
		case s.Len() == 0 || id.Less(s.FirstID()):
			trimmed = true
		default:
			e.begin("XDEL", 2).bytes(c.Key).id(id)
			if replica.MaxDeletedID.Less(id) {
				replica.MaxDeletedID = id
			}
		}
	}
	if trimmed {
		e.begin("XTRIM", 3).bytes(c.Key).word("MAXLEN").int(s.Len())
	}
	m := s.Meta()
	if m == replica {
		return true
	}
	e.begin("XSETID", 6).bytes(c.Key).id(m.LastID).word("ENTRIESADDED").int64(int64(m.EntriesAdded)).
		word("MAXDELETEDID").id(m.MaxDeletedID)
	// XSETID refuses or ignores other values.
	return !m.LastID.Less(m.MaxDeletedID) && !m.MaxDeletedID.Less(replica.MaxDeletedID) &&
		m.EntriesAdded >= uint64(s.Len()) && m.EntriesAdded <= math.MaxInt64
}

func (e *Encoder) groupRow(c *engine.Change, el engine.Element) bool {
	group, consumer, id := stream.SplitKey(el.Name)
	g := c.Stream().Group(group)
	xgroup := func(sub string, n int) *writer { return e.begin("XGROUP", 3+n).word(sub).bytes(c.Key).bytes(group) }
	switch kind := el.Name[0]; {
	case g == nil:
		if kind == stream.RowGroup && el.Had {
			xgroup("DESTROY", 0)
		}
	case kind == stream.RowGroup && el.Had:
		xgroup("SETID", 3).id(g.LastID).word("ENTRIESREAD").int64(max(g.EntriesRead, stream.UnknownRead))
	case kind == stream.RowGroup:
		xgroup("CREATE", 3).id(g.LastID).word("ENTRIESREAD").int64(max(g.EntriesRead, stream.UnknownRead))
	case kind == stream.RowConsumer:
		if has := g.Consumer(consumer) != nil; has && !el.Had {
			xgroup("CREATECONSUMER", 1).bytes(consumer)
		} else if !has && el.Had {
			xgroup("DELCONSUMER", 1).bytes(consumer)
			return len(consumer) > 0 // on the replica, the consumer "" also has the released entries
		}
	case kind == stream.RowPending:
		if p, has := g.Pending(id); has {
			e.begin("XCLAIM", 11).bytes(c.Key).bytes(group).word(p.Owner()).int(0).id(id).word("TIME").int64(p.Time).
				word("RETRYCOUNT").int64(p.Count).word("FORCE").word("JUSTID")
			return c.Stream().Has(id) // XCLAIM drops a deleted entry
		}
		if el.Had {
			e.begin("XACK", 3).bytes(c.Key).bytes(group).id(id)
		}
	}
	return true
}
