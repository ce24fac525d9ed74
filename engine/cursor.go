package engine

import (
	"encoding/binary"

	"github.com/evald/evald/engine/stream"
)

// An elementCursor visits the elements of a collection in steps, while it changes. It visits every element that stays
// unchanged at least once. Of a stream it visits only the entries.
type elementCursor struct {
	cursor uint64    // of a table; the next list position
	next   stream.ID // the next entry
}

// advance calls put with the rows of further elements until full returns true, and reports whether none is left. row is scratch space.
func (c *elementCursor) advance(o object, row *[]byte, put func(sub, val []byte), full func() bool) (done bool) {
	var sub [1 + stream.IDSize]byte
	switch o := o.(type) {
	case *bigStream:
		for it := o.s.Range(c.next, stream.MaxID, false); it.Next(); {
			if c.next = it.ID(); full() {
				return false
			}
			*row = it.AppendPairs((*row)[:0])
			put(stream.AppendEntryKey(sub[:0], c.next), *row)
		}
		return true
	case *bigList:
		i, _ := o.l.IndexOfPos(subPos(binary.BigEndian.AppendUint64(sub[:0], c.cursor)))
		for cur := o.l.Seek(i); cur.Valid(); cur.Next() {
			if c.cursor = posBits(cur.Pos()); full() {
				return false
			}
			put(binary.BigEndian.AppendUint64(sub[:0], c.cursor), cur.Bytes())
		}
		return true
	}
	for {
		switch o := o.(type) {
		case *bigHash:
			c.cursor = o.Scan(c.cursor, func(field, val []byte, at int64) {
				*row = appendHashRow((*row)[:0], val, at)
				put(field, *row)
			})
		case *bigSet:
			c.cursor = o.Scan(c.cursor, func(member []byte) { put(member, nil) })
		case *bigZSet:
			c.cursor = o.z.Scan(c.cursor, func(member []byte, _ float64) {
				*row, _ = o.element((*row)[:0], member)
				put(member, *row)
			})
		}
		if c.cursor == 0 || full() {
			return c.cursor == 0
		}
	}
}
