package redisrepl

// This file encodes the state of idempotent producers. Replicas expire and evict messages on their own.

import (
	"bytes"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/stream"
)

// optional returns the writer for a command that older replicas lack. Such a command would make them discard the whole
// transaction, so it follows the EXEC unless all replicas are evald.
func (e *Encoder) optional(db int) *writer {
	if e.Patches {
		return &e.writer
	}
	if e.tail.commands == 0 || e.tailDB != db {
		e.tailDB = db
		e.tail.begin("SELECT", 1).int(db)
	}
	return &e.tail
}

func (e *Encoder) producerRow(c *engine.Change, el engine.Element) bool {
	s := c.Stream()
	var has bool
	e.row, has = s.AppendRow(e.row[:0], el.Name)
	if e.NoProducers || !has || bytes.Equal(e.row, el.Old) {
		return true
	}
	if el.Name[0] == stream.RowMessage {
		_, m, _ := s.NextMessage(stream.DecodeID(el.Name[1:]))
		e.optional(c.DB).begin("XIDMPRECORD", 4).bytes(c.Key).word(m.Producer).word(m.Name).id(m.Entry)
		return s.Has(m.Entry) // Redis refuses a deleted entry
	}
	if i, old := s.Idempotence(), stream.DecodeIdempotence(el.Old); i.Duration != old.Duration || i.MaxSize != old.MaxSize {
		e.optional(c.DB).begin("XCFGSET", 5).bytes(c.Key).word("IDMP-DURATION").int(int(i.Duration)).
			word("IDMP-MAXSIZE").int(int(i.MaxSize))
	}
	return true
}
