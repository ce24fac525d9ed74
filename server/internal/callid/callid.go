// Package callid makes a retried call apply once. FCALL name@ID, EVALSHA sha@ID and commands such as BF.ADD@ID commit their
// reply with their effects, as a record of the hidden database, and a repeat gets that reply. It runs on the event loop.
//
// A call that changes nothing leaves no record, since every cache hit would wait for the disk. A copy of it that was delayed on its way
// could then run after the caller was told of a refusal. So a client adds a stamp to each resend, as in name@ID@STAMP. A stamped call
// leaves a record even if it changes nothing, and only a copy with a higher stamp runs after that.
package callid

import (
	"bytes"
	"encoding/binary"

	"github.com/zeebo/xxh3"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/storeformat"
)

const (
	// A record's key is ID@user, and its time is that of the call in Unix ms. record.go describes its value.
	queueClass = engine.ClassByUser
	queueName  = "{i}" // one hash slot keeps the rows together in the store

	maxID    = 64
	maxReply = 1 << 20
	// maxReplyOnFullDisk keeps replies, such as leased jobs, from taking more space than the calls free.
	maxReplyOnFullDisk = 256
	dropBatch          = 256
	scannedUsers       = 256
)

const (
	errSyntax   command.Error = "ERR a call id must have 1 to 64 bytes, none of them @, and its stamp must be a positive integer"
	errMismatch command.Error = "CALLID this id was used for a call with another command, function, database or arguments"
	errNoReply  command.Error = "CALLID this call has already run, but its reply was too large to keep"
	errNotRun   command.Error = "CALLID this call has not run: another copy of it changed nothing, and its reply was too large to keep"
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
		if s := &specs[i]; callsScript(s) {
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
		if bytes.IndexByte(c.Args[1], '@') < 0 {
			return do(c)
		}
		return t.call(c, do)
	}
}

// idIndex returns the index of the argument that has the id of c, or -1 if c has none.
func idIndex(c *command.Ctx) int {
	switch {
	case c.HasID:
		return 0
	case callsScript(c.Spec) && bytes.IndexByte(c.Args[1], '@') >= 0:
		return 1
	}
	return -1
}

func callsScript(s *command.Spec) bool {
	return s.Group == command.GroupScripting && (s.Name == "fcall" || s.Name == "evalsha")
}

// parse splits name@ID or name@ID@STAMP. The stamp is 0 if there is none.
func parse(word []byte) (name, id []byte, stamp int64, ok bool) {
	name, id, _ = bytes.Cut(word, []byte("@"))
	id, digits, stamped := bytes.Cut(id, []byte("@"))
	if stamped {
		stamp, ok = command.ParseInt(digits)
		if !ok || stamp < 1 {
			return nil, nil, 0, false
		}
	}
	return name, id, stamp, len(id) > 0 && len(id) <= maxID
}

// call replays c, which has an id, or runs do with the id cut off. It can raise engine.Conflict.
func (t *Table) call(c *command.Ctx, do command.Handler) error {
	args, at := c.Args, idIndex(c)
	word := args[at]
	name, id, stamp, ok := parse(word)
	if !ok {
		return errSyntax
	}
	user, debugging := t.Caller(c.Client)
	out, buffered := c.Reply.(command.Buffered)
	if debugging || !buffered {
		return errState
	}
	key := t.enter(id, user)
	args[at], c.HasID = name, false
	defer func() {
		t.depth--
		args[at], c.HasID = word, at == 0 // after a Conflict the command runs again
	}()

	ttl, memory := t.Limits()
	sum := t.fingerprint(c)
	r, found := t.queue().Get(key)
	if found && r.Time+ttl > t.KS.Now() {
		switch stored, ok := decodeRecord(r.Value); {
		case stored.yieldsTo(stamp):
		case !ok || stored.sum != sum:
			return errMismatch
		default:
			t.replayed++
			return stored.replay(out)
		}
	}
	flags := c.Spec.CallFlags(args)
	if flags&(command.Write|command.MayReplicate) == 0 { // no-writes
		return do(c)
	}
	s := t.sessionOf(id, user)
	if s.number < s.last {
		return errReleased // a copy that was delayed on its way
	}
	diskFull := c.Env.RefuseWrites != nil && c.Env.Removals == command.AllRemovals
	replaces := s.holdsRecord || found && r.Time+ttl > t.KS.Now()
	if err := t.admit(s, user, memory, diskFull, replaces, flags&command.DenyOOM != 0); err != nil {
		if err == errFull || err == errDisk {
			t.refused++
		}
		return err
	}

	place, result := placeOf(c), record{sum: sum, proto: out.Proto()}
	written, touches, messages := command.BeginDraft(out), t.KS.UnitTouches(), t.Messages()
	err := do(c)
	if t.KS.UnitTouches() == touches && t.Messages() == messages {
		if stamp == 0 || notStarted(c.Env, err) || t.KS.RequireFormat(storeformat.V14) != nil {
			return err
		}
		result.stamp = stamp
	}
	failure := command.BeginDraft(out)
	if err != nil {
		out.Error(err.Error())
	}
	if reply := written.Bytes(); len(reply) <= longestReply(diskFull) && !out.Full(0) {
		result.reply = reply
	}
	t.scratch = result.append(t.scratch[:0])
	failure.TakeBack() // command.Call writes the error
	now := max(1, t.KS.Now())
	t.queue().Put(engine.Record{Key: key, Value: t.scratch, Time: now, Place: place})
	t.advance(s, now)
	return err
}

// notStarted reports whether err says that a call could not start for now. That is no answer to the call, so it is not recorded, and
// the same copy may be sent again: after NOSCRIPT, for example, once the script is loaded.
func notStarted(env *command.Env, err error) bool {
	switch err {
	case command.ErrNoScript, command.ErrNoFunction, command.ErrOOM, command.ErrScriptDisk, command.ErrScriptReplica, command.ErrNoReplicas:
		return true
	}
	return err != nil && err == env.RefuseWrites
}

func longestReply(diskFull bool) int {
	if diskFull {
		return maxReplyOnFullDisk
	}
	return maxReply
}

// Refuse records reason as the reply to c, if c has a stamp. The server calls it after a rollback that took the record of c with it, as
// when a trigger refuses the write. It returns the error to reply, which is NOCALLID if there is no room for the record. It can raise
// engine.Conflict.
func (t *Table) Refuse(c *command.Ctx, reason command.Error) command.Error {
	at := idIndex(c)
	out, buffered := c.Reply.(command.Buffered)
	if at < 0 || !buffered {
		return reason
	}
	if _, _, stamp, _ := parse(c.Args[at]); stamp == 0 {
		return reason
	}
	draft, replayed := command.BeginDraft(out), t.replayed
	err := t.call(c, func(*command.Ctx) error { return reason })
	draft.TakeBack() // a transaction may have held a repeat, whose record stays as it is
	t.replayed = replayed
	if err == errFull || err == errDisk {
		return err.(command.Error)
	}
	return reason
}

// placeOf makes a record move with the call's first key, to which a retry is routed. A call without keys has no slot.
func placeOf(c *command.Ctx) engine.Place {
	if callsScript(c.Spec) { // which may have thousands of keys
		if n, _ := command.ParseInt(c.Args[2]); n > 0 && len(c.Args) > 3 {
			return engine.With(c.Args[3])
		}
		return engine.Stays
	}
	var room [8]command.KeyRef
	if refs, _ := c.Spec.KeyRefs(room[:0], c.Args); len(refs) > 0 {
		return engine.With(c.Args[refs[0].Arg])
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
	sum, args := uint64(c.DB.Index()), c.Args[1:]
	if !callsScript(c.Spec) {
		sum += xxh3.HashString(c.Spec.FullName()) // the same in any case, and on a node that has renamed the command
		if c.Spec.Parent() != nil {
			args = args[1:]
		}
	}
	for _, arg := range args {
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
