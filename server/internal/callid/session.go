package callid

// Sessions. An id ~NAME.N is call N of a session, which makes one call at a time. By using it the client says that it has seen the
// replies to the earlier calls, so their records go. The records are those of any id: a server that knows no sessions replays them too.

import (
	"bytes"
	"encoding/binary"
	"strconv"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
)

const minSessionName = 16

// A session is the state of a call's session on this shard. The zero value stands for an id that belongs to none.
//
// The record ~NAME.0 holds the number (u64) of the last call that stored a reply here. That need not be N-1, since calls go to other
// shards or only read. Without the record the number is 1, so a session of one call costs no more than another id.
type session struct {
	prefix       []byte // ~NAME.
	user         string
	number, last int64
	holdsRecord  bool // of the call last
}

// sessionOf looks up the session of an id. It can raise engine.Conflict.
func (t *Table) sessionOf(id []byte, user string) session {
	dot := bytes.LastIndexByte(id, '.')
	if id[0] != '~' || dot <= minSessionName {
		return session{}
	}
	number, ok := command.ParseInt(id[dot+1:])
	if !ok || number < 1 {
		return session{}
	}
	s := session{prefix: id[:dot+1], user: user, number: number, last: 1}
	if r, ok := t.queue().Get(t.keyOf(s, 0)); ok && len(r.Value) == 8 {
		s.last = int64(binary.LittleEndian.Uint64(r.Value))
	}
	if s.last < number {
		_, s.holdsRecord = t.queue().Get(t.keyOf(s, s.last))
	}
	return s
}

// keyOf returns the key of a session's record, which is valid until t.scratch is used again.
func (t *Table) keyOf(s session, number int64) []byte {
	t.scratch = strconv.AppendInt(append(t.scratch[:0], s.prefix...), number, 10)
	t.scratch = append(append(t.scratch, '@'), s.user...)
	return t.scratch
}

// advance releases the session's previous record, after the running call has stored its own.
func (t *Table) advance(s session, now int64) {
	if s.number <= s.last {
		return
	}
	q := t.queue()
	if key := t.keyOf(s, s.last); s.holdsRecord && !q.Park(key) && q.Delete(key) {
		t.released++
	}
	var number [8]byte
	binary.LittleEndian.PutUint64(number[:], uint64(s.number))
	q.Put(engine.Record{Key: t.keyOf(s, 0), Value: number[:], Time: now, Place: engine.Stays})
}
