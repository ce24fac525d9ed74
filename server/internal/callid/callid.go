// Package callid makes a retried call apply once. FCALL name@ID and EVALSHA sha@ID commit their reply with their
// effects, as a record of the hidden database, and a repeat gets that reply. It runs on the event loop.
package callid

import (
	"bytes"
	"encoding/binary"

	"github.com/zeebo/xxh3"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
)

const (
	// A record's key is ID@user, and its time is that of the call in Unix ms. Its value is the call's fingerprint (u64),
	// the reply's RESP version (u8) and the reply, which is empty if it was too large.
	queueClass = engine.ClassByUser
	queueName  = "{i}" // one hash slot keeps the rows together in the store
	headerSize = 9

	maxID    = 64
	maxReply = 1 << 20
	// maxReplyOnFullDisk keeps replies, such as leased jobs, from taking more space than the calls free.
	maxReplyOnFullDisk = 256
	dropBatch          = 256
	scannedUsers       = 256
)

const (
	errSyntax   command.Error = "ERR a call id must have 1 to 64 bytes, none of them @"
	errMismatch command.Error = "CALLID this id was used for a call with another function, database or arguments"
	errNoReply  command.Error = "CALLID this call has already run, but its reply was too large to keep"
	errReleased command.Error = "CALLID this id was released by a later call of its session"

	// NOCALLID means that the call did not run. The first two pass, so a client tries again later.
	errFull command.Error = "NOCALLID no memory for call ids: retry later, or raise call-id-max-memory (at most 5% of maxmemory counts)"
	errDisk command.Error = "NOCALLID the disk has no room for call ids"
	// After an error that begins like these, a client does without ids.
	errOff   command.Error = "NOCALLID call ids are off: call-id-max-memory is 0"
	errState command.Error = "NOCALLID call ids are not available on a replica or in the debugger"
)

// Table holds the ids of one server.
type Table struct {
	KS *engine.Keyspace
	// Limits returns how long ids are kept, in ms, and how many bytes they may take.
	Limits func() (ttl, memory int64)
	// Caller returns the name of the client's user, and whether the client is debugging.
	Caller func(command.Client) (user string, debugging bool)
	// Messages returns the number of Pub/Sub messages that the running unit has sent.
	Messages func() int

	records                     *engine.Queue
	running                     [][]byte // keys of the calls in progress; those from depth on are spare buffers
	depth                       int
	scanned                     int // the user at whom the search for expired records continues
	scratch                     []byte
	oldest                      [engine.PrefetchBatch][]byte // scratch of Drop
	replayed, released, refused uint64
}

func (t *Table) queue() *engine.Queue {
	if t.records == nil {
		t.records = t.KS.Queue(queueClass, engine.NoDatabase, queueName)
	}
	return t.records
}

// Wrap lets the FCALL and EVALSHA among specs take ids.
func (t *Table) Wrap(specs []command.Spec) []command.Spec {
	for i := range specs {
		if s := &specs[i]; s.Name == "fcall" || s.Name == "evalsha" {
			t.wrap(s)
		}
	}
	return specs
}

func (t *Table) wrap(s *command.Spec) {
	do, flagsOf := s.Do, s.FlagsOf
	s.FlagsOf = func(s *command.Spec, args [][]byte) command.Flags {
		word := args[1]
		at := bytes.IndexByte(word, '@')
		if at < 0 {
			return flagsOf(s, args)
		}
		args[1] = word[:at]
		flags := flagsOf(s, args)
		args[1] = word
		if flags&command.MayReplicate != 0 {
			flags |= command.Write
		}
		return flags &^ command.DenyOOM // a repeat needs no memory, and a first call is checked when its script starts
	}
	s.Do = func(c *command.Ctx) error {
		args, word := c.Args, c.Args[1]
		at := bytes.IndexByte(word, '@')
		if at < 0 {
			return do(c)
		}
		args[1] = word[:at]
		defer func() { args[1] = word }() // after a Conflict the command runs again
		return t.call(c, word[at+1:], do)
	}
}

// call replays or runs c, whose id has been cut off. It can raise engine.Conflict.
func (t *Table) call(c *command.Ctx, id []byte, do func(*command.Ctx) error) error {
	if len(id) == 0 || len(id) > maxID || bytes.IndexByte(id, '@') >= 0 {
		return errSyntax
	}
	user, debugging := t.Caller(c.Client)
	out, buffered := c.Reply.(command.Buffered)
	if debugging || !buffered {
		return errState
	}
	key := t.enter(id, user)
	defer func() { t.depth-- }()

	ttl, memory := t.Limits()
	sum := t.fingerprint(c)
	if r, ok := t.queue().Get(key); ok && r.Time+ttl > t.KS.Now() {
		if len(r.Value) < headerSize || binary.LittleEndian.Uint64(r.Value) != sum {
			return errMismatch
		}
		t.replayed++
		return replay(out, int(r.Value[headerSize-1]), r.Value[headerSize:])
	}
	flags := c.Spec.CallFlags(c.Args)
	if flags&command.MayReplicate == 0 { // no-writes
		return do(c)
	}
	s := t.sessionOf(id, user)
	if s.number < s.last {
		return errReleased // a copy that was delayed on its way
	}
	diskFull := c.Env.RefuseWrites != nil && c.Env.Removals == command.AllRemovals
	if err := t.admit(s, user, memory, diskFull, flags&command.DenyOOM != 0); err != nil {
		if err == errFull || err == errDisk {
			t.refused++
		}
		return err
	}

	place, longest := placeOf(c.Args), maxReply
	if diskFull {
		longest = maxReplyOnFullDisk
	}
	written, touches, messages := command.BeginDraft(out), t.KS.UnitTouches(), t.Messages()
	err := do(c)
	if t.KS.UnitTouches() == touches && t.Messages() == messages {
		return err // safe to run again; a record would make every cache hit wait for the disk
	}
	failure := command.BeginDraft(out)
	if err != nil {
		out.Error(err.Error())
	}
	t.scratch = append(binary.LittleEndian.AppendUint64(t.scratch[:0], sum), byte(out.Proto()))
	if reply := written.Bytes(); len(reply) <= longest && !out.Full(0) {
		t.scratch = append(t.scratch, reply...)
	}
	failure.TakeBack() // command.Call writes the error
	now := max(1, t.KS.Now())
	t.queue().Put(engine.Record{Key: key, Value: t.scratch, Time: now, Place: place})
	t.advance(s, now)
	return err
}

// placeOf makes a record move with the call's first key, to which a retry is routed. A call without keys has no slot.
func placeOf(args [][]byte) engine.Place {
	if n, _ := command.ParseInt(args[2]); n > 0 && len(args) > 3 {
		return engine.With(args[3])
	}
	return engine.Stays
}

// enter returns the key of a call that begins. If a preempted call has that key, a Conflict makes this one wait for it.
func (t *Table) enter(id []byte, user string) []byte {
	if t.depth == len(t.running) {
		t.running = append(t.running, nil)
	}
	key := append(append(append(t.running[t.depth][:0], id...), '@'), user...)
	for _, other := range t.running[:t.depth] {
		if bytes.Equal(key, other) {
			panic(engine.Conflict{})
		}
	}
	t.running[t.depth] = key
	t.depth++
	return key
}

// fingerprint hashes what a repeat must not change. It is part of the store format.
func (t *Table) fingerprint(c *command.Ctx) uint64 {
	sum := uint64(c.DB.Index())
	for _, arg := range c.Args[1:] {
		t.scratch = binary.LittleEndian.AppendUint64(t.scratch[:0], sum)
		t.scratch = binary.LittleEndian.AppendUint64(t.scratch, xxh3.Hash(arg))
		sum = xxh3.Hash(t.scratch)
	}
	return sum
}

// Info returns the names and values of the fields in INFO stats.
func (t *Table) Info() []any {
	count, memory := 0, int64(0)
	if len(t.KS.Queues()) > 0 {
		count, memory = t.queue().Len(), t.queue().Memory()
	}
	return []any{"call_ids", count, "call_ids_bytes", memory, "call_ids_replayed", t.replayed,
		"call_ids_released", t.released, "call_ids_evicted", 0, "call_ids_refused", t.refused}
}
