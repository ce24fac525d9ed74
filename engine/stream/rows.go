package stream

// This file has the rows of a stream, its durable form: one row per element, and the way back from rows.
//
// A row key is a kind byte with the element's name. Rows can be loaded in the order of their keys. A row
// value is absolute. Put and Drop apply any row in any state, so they serve recovery, replication and undo
// (newest first) alike.

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/evald/evald/internal/bigcopy"
)

// Kinds of rows, the first byte of a row key.
const (
	RowMeta        byte = iota // whole key; LastID, MaxDeletedID, EntriesAdded
	RowEntry                   // ID; names and values
	RowGroup                   // name; LastID, EntriesRead
	RowConsumer                // group, name; SeenTime, ActiveTime
	RowPending                 // group, ID; time, count, consumer, or only the count if the entry is released
	RowIdempotence             // whole key; Duration, MaxSize, Added, Duplicates
	RowMessage                 // position; producer, sequence number of the entry, name
)

// ErrBadRow says that a row cannot be read.
var ErrBadRow = errors.New("stream: bad row")

// AppendMetaKey appends the key of the meta row.
func AppendMetaKey(b []byte) []byte { return append(b, RowMeta) }

// AppendEntryKey appends the key of an entry's row.
func AppendEntryKey(b []byte, id ID) []byte { return id.AppendBinary(append(b, RowEntry)) }

// AppendGroupKey appends the key of a group's row.
func AppendGroupKey(b []byte, group string) []byte { return append(append(b, RowGroup), group...) }

// AppendConsumerKey appends the key of a consumer's row.
func AppendConsumerKey(b []byte, group, consumer string) []byte {
	return append(appendText(append(b, RowConsumer), group), consumer...)
}

// AppendPendingKey appends the key of a pending entry's row.
func AppendPendingKey(b []byte, group string, id ID) []byte {
	return id.AppendBinary(appendText(append(b, RowPending), group))
}

func appendText[T string | []byte](b []byte, s T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// AppendRow appends the current value of the row key; ok is false if the element does not exist. A stream's
// meta row always exists.
func (s *Stream) AppendRow(b, key []byte) (row []byte, ok bool) {
	k, err := parseKey(key)
	if err != nil {
		panic(err)
	}
	if k.kind >= RowIdempotence {
		return s.appendProducerRow(b, k)
	}
	var g *Group
	if k.kind >= RowGroup {
		if g = s.Group(k.group); g == nil {
			return b, false
		}
	}
	switch k.kind {
	case RowMeta:
		b = s.meta.LastID.AppendBinary(b)
		b = s.meta.MaxDeletedID.AppendBinary(b)
		return binary.BigEndian.AppendUint64(b, s.meta.EntriesAdded), true
	case RowEntry:
		return s.appendEntryRow(b, k.id)
	case RowGroup:
		return binary.BigEndian.AppendUint64(g.LastID.AppendBinary(b), uint64(g.EntriesRead)), true
	case RowConsumer:
		c := g.Consumer(k.consumer)
		if c == nil {
			return b, false
		}
		b = binary.BigEndian.AppendUint64(b, uint64(c.SeenTime))
		return binary.BigEndian.AppendUint64(b, uint64(c.ActiveTime)), true
	}
	p, ok := g.Pending(k.id)
	if !ok {
		return b, false
	}
	if p.Consumer == nil {
		return binary.BigEndian.AppendUint64(b, uint64(p.Count)), true
	}
	b = binary.BigEndian.AppendUint64(b, uint64(p.Time))
	b = binary.BigEndian.AppendUint64(b, uint64(p.Count))
	return append(b, p.Consumer.Name...), true
}

// appendEntryRow is AppendRow for an entry. A commit asks for the new entries in order, so the search resumes at the previous
// one, or starts from the end in the last node. Scanning from the front would take half the time of a pipelined XADD.
func (s *Stream) appendEntryRow(b []byte, id ID) (row []byte, ok bool) {
	if id.Less(s.first) || s.length == 0 { // XTRIM asks for each entry that it has removed
		return b, false
	}
	i := s.seek(id)
	n := &s.nodes[i]
	resume := n.resumes(id)
	it := Iterator{s: s, start: id, end: id, i: i, rev: !resume && i == len(s.nodes)-1}
	it.enter()
	if resume {
		it.p = n.cursor
	}
	if !it.Next() {
		return b, false
	}
	n.cursor = it.e.at
	return it.AppendPairs(b), true
}

// EachRow calls f for every row, kind by kind, until it returns false. The bytes are valid during the call.
func (s *Stream) EachRow(f func(key, row []byte) bool) {
	var key, row []byte
	visit := func() bool {
		row, _ = s.AppendRow(row[:0], key)
		return f(key, row)
	}
	if key = AppendMetaKey(key[:0]); !visit() {
		return
	}
	for it := s.Range(ID{}, MaxID, false); it.Next(); {
		key = AppendEntryKey(key[:0], it.ID())
		row = it.AppendPairs(row[:0])
		if !f(key, row) {
			return
		}
	}
	for _, g := range s.groups {
		if key = AppendGroupKey(key[:0], g.Name); !visit() {
			return
		}
	}
	for _, g := range s.groups {
		for _, c := range g.consumers {
			if key = AppendConsumerKey(key[:0], g.Name, c.Name); !visit() {
				return
			}
		}
	}
	for _, g := range s.groups {
		for _, chunk := range g.pending.chunks {
			for i := range chunk {
				if key = AppendPendingKey(key[:0], g.Name, chunk[i].id); !visit() {
					return
				}
			}
		}
	}
	if key = append(key[:0], RowIdempotence); !s.Idempotent() || !visit() {
		return
	}
	for x := range s.idmp.messages.all {
		if key = AppendMessageKey(key[:0], x.id); !visit() {
			return
		}
	}
}

// Put sets the element of the row key to value. A group must exist before its consumers, and a consumer
// before its pending entries. An entry above LastID counts as added after the meta row was written, so that
// appending needs no meta row.
func (s *Stream) Put(key, value []byte, limits Limits) error {
	k, err := parseKey(key)
	if err != nil {
		return err
	}
	switch k.kind {
	case RowMeta:
		if len(value) != 2*IDSize+8 {
			return fmt.Errorf("%w: meta of %d bytes", ErrBadRow, len(value))
		}
		s.meta = DecodeMeta(value)
		return nil
	case RowIdempotence, RowMessage:
		return s.putProducerRow(k, value)
	case RowEntry:
		return s.putEntry(k.id, value, limits)
	case RowGroup:
		if len(value) != IDSize+8 {
			return fmt.Errorf("%w: group of %d bytes", ErrBadRow, len(value))
		}
		g, _ := s.CreateGroup(k.group, ID{}, 0)
		g.DecodePosition(value)
		return nil
	}
	g := s.Group(k.group)
	if g != nil && k.kind == RowPending && len(value) == 8 {
		g.SetPending(Pending{ID: k.id, Count: int64(binary.BigEndian.Uint64(value))})
		return nil
	}
	if g == nil || len(value) < 16 || k.kind == RowConsumer && len(value) > 16 {
		return fmt.Errorf("%w: consumer or pending entry of %d bytes in group %q", ErrBadRow, len(value), k.group)
	}
	first, second := int64(binary.BigEndian.Uint64(value)), int64(binary.BigEndian.Uint64(value[8:]))
	if k.kind == RowConsumer {
		c, _ := g.CreateConsumer(k.consumer, 0)
		c.SeenTime, c.ActiveTime = first, second
		return nil
	}
	c := g.Consumer(value[16:])
	if c == nil {
		return fmt.Errorf("%w: pending entry of unknown consumer %q", ErrBadRow, value[16:])
	}
	g.SetPending(Pending{ID: k.id, Consumer: c, Time: first, Count: second})
	return nil
}

func (s *Stream) putEntry(id ID, value []byte, limits Limits) error {
	var room [16][]byte // on the stack: most entries have fewer
	pairs, err := DecodePairs(room[:0], value)
	if err != nil {
		return err
	}
	if last := len(s.nodes) - 1; last < 0 || s.nodes[last].lastID().Less(id) {
		s.appendLast(id, pairs, limits)
	} else {
		if i, e, ok := s.find(id); ok && !s.nodes[i].samePairs(&e, pairs) {
			s.Remove(id)
		}
		s.Insert(id, pairs, limits)
	}
	if s.meta.LastID.Less(id) {
		s.meta.LastID = id
		s.meta.EntriesAdded++
	}
	return nil
}

// Drop removes the element of the row key. A group or consumer goes with everything that it holds. Dropping
// the meta row clears the meta data.
func (s *Stream) Drop(key []byte) error {
	k, err := parseKey(key)
	if err != nil {
		return err
	}
	switch k.kind {
	case RowMeta:
		s.meta = Meta{}
		return nil
	case RowIdempotence:
		s.SetIdempotence(Idempotence{})
		return nil
	case RowMessage:
		s.DropMessage(k.id)
		return nil
	case RowEntry:
		s.Remove(k.id)
		return nil
	case RowGroup:
		s.DestroyGroup(k.group)
		return nil
	}
	g := s.Group(k.group)
	if g == nil {
		return nil
	}
	if k.kind == RowPending {
		g.Ack(k.id)
		return nil
	}
	if c := g.Consumer(k.consumer); c != nil {
		g.DeleteConsumer(c)
	}
	return nil
}

// DecodeMeta reads a valid meta row.
func DecodeMeta(value []byte) Meta {
	return Meta{DecodeID(value), DecodeID(value[IDSize:]), binary.BigEndian.Uint64(value[2*IDSize:])}
}

// ValidKey reports whether key is the key of a row.
func ValidKey(key []byte) bool {
	_, err := parseKey(key)
	return err == nil
}

// SplitKey returns the parts that a valid row key of its kind has.
func SplitKey(key []byte) (group, consumer []byte, id ID) {
	k, _ := parseKey(key)
	return k.group, k.consumer, k.id
}

// rowKey is a row key taken apart.
type rowKey struct {
	kind            byte
	id              ID
	group, consumer []byte
}

func parseKey(b []byte) (k rowKey, err error) {
	key := b
	if len(b) == 0 {
		return k, badKey(key)
	}
	k.kind, b = b[0], b[1:]
	switch k.kind {
	case RowMeta, RowIdempotence:
		if len(b) != 0 {
			return k, badKey(key)
		}
		return k, nil
	case RowGroup:
		k.group = b
		return k, nil
	case RowConsumer, RowPending:
		var ok bool
		if k.group, b, ok = cutText(b); !ok {
			return k, badKey(key)
		}
		if k.kind == RowConsumer {
			k.consumer = b
			return k, nil
		}
	case RowEntry, RowMessage:
	default:
		return k, badKey(key)
	}
	if len(b) != IDSize {
		return k, badKey(key)
	}
	k.id = DecodeID(b)
	return k, nil
}

func badKey(key []byte) error { return fmt.Errorf("%w: key %q", ErrBadRow, key) }

func cutText(b []byte) (text, rest []byte, ok bool) {
	n, size := binary.Uvarint(b)
	if size <= 0 || n > uint64(len(b)-size) {
		return nil, nil, false
	}
	end := size + int(n)
	return b[size:end:end], b[end:], true
}

// AppendPairs appends the pairs of the entry that were not read yet. The form is that of an entry's row
// value: each text with its length.
func (it *Iterator) AppendPairs(b []byte) []byte {
	for it.NextPair() {
		b = appendText(b, it.Name())
		value := it.Value()
		b = bigcopy.Append(binary.AppendUvarint(b, uint64(len(value))), value)
	}
	return b
}

// DecodePairs appends the names and values of a row value to dst. They are views into value.
func DecodePairs(dst [][]byte, value []byte) ([][]byte, error) {
	rest := value
	for len(rest) > 0 {
		text, next, ok := cutText(rest)
		if !ok {
			return dst, fmt.Errorf("%w: entry of %d bytes", ErrBadRow, len(value))
		}
		dst, rest = append(dst, text), next
	}
	if len(dst) == 0 || len(dst)%2 != 0 {
		return dst, fmt.Errorf("%w: entry of %d bytes", ErrBadRow, len(value))
	}
	return dst, nil
}

// DecodePosition sets LastID and EntriesRead from the value of the group's row.
func (g *Group) DecodePosition(value []byte) {
	g.LastID, g.EntriesRead = DecodeID(value), int64(binary.BigEndian.Uint64(value[IDSize:]))
}
