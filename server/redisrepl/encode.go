package redisrepl

import (
	"crypto/rand"
	"strconv"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/double"
	"github.com/evald/evald/engine/rdb"
)

// This file turns the change feed into commands. All replicas share one stream, so it avoids the payloads in which Redis
// and Valkey differ. It runs on the event loop.

// writer builds commands.
type writer struct {
	buf      []byte
	commands int
}

func (w *writer) header(kind byte, n int) {
	w.buf = append(strconv.AppendInt(append(w.buf, kind), int64(n), 10), '\r', '\n')
}

// begin starts a command with n arguments after its name.
func (w *writer) begin(name string, n int) *writer {
	w.commands++
	w.header('*', n+1)
	return w.word(name)
}

func bulk[T string | []byte](w *writer, s T) *writer {
	w.header('$', len(s))
	w.buf = append(append(w.buf, s...), '\r', '\n')
	return w
}

func (w *writer) word(s string) *writer  { return bulk(w, s) }
func (w *writer) bytes(b []byte) *writer { return bulk(w, b) }
func (w *writer) int(n int) *writer      { return w.int64(int64(n)) }

func (w *writer) int64(n int64) *writer {
	var text [20]byte
	return w.bytes(strconv.AppendInt(text[:0], n, 10))
}

// An Encoder encodes one unit at a time: Begin, Add for commands that change no key, and Finish.
type Encoder struct {
	// Patches is set while every replica has PatchCapability, and exactly the primary's bytes of the values of Lua modules.
	Patches bool
	// Attributes is set once an evald follows the stream. See AddAttributes.
	Attributes bool
	// NoProducers leaves out the state of idempotent producers, for replicas that lack the streams of Redis 8.8.
	NoProducers bool
	// MaxWhole, unless it is 0, is the size in bytes above which a module's value is not encoded whole. Begin then sets Incomplete, and the
	// stream must end.
	MaxWhole   int
	Incomplete bool

	writer
	selected  int    // by the finished units; -1: unknown
	db        int    // by this one
	tail      writer // see optional
	tailDB    int
	marker    string // a list element that no client can guess
	number    [32]byte
	row       []byte
	pairs     [][]byte
	edits     []listEdit
	converter rdb.Writer
}

const (
	multi      = "*1\r\n$5\r\nMULTI\r\n"
	maxKeptBuf = 1 << 20
)

// NewEncoder returns the encoder of a new stream.
func NewEncoder() *Encoder { return &Encoder{selected: -1, marker: rand.Text()} }

// Reselect makes the next change name its database, for a replica that starts here.
func (e *Encoder) Reselect() { e.selected = -1 }

// Begin starts a unit with the changes that f has read. It returns how many big collections it had to send entirely.
func (e *Encoder) Begin(f *engine.Feed) (wholeKeys uint64) {
	e.writer, e.db = writer{buf: append(e.buf[:0], multi...)}, e.selected
	e.tail = writer{buf: e.tail.buf[:0]}
	for _, s := range f.Swaps {
		e.begin("SWAPDB", 2).int(s[0]).int(s[1])
	}
	for _, db := range f.Flushed {
		e.use(db)
		e.begin("FLUSHDB", 1).word("ASYNC")
	}
	for _, t := range f.Transfers {
		e.transfer(t)
	}
	for i := range f.Keys {
		c := &f.Keys[i]
		e.use(c.DB)
		if c.Transferred || c.SameContents() && len(c.Commands) == 0 && !c.Covered {
			e.expiry(c)
			continue
		}
		if e.Patches && c.Scripted() {
			if !e.patch(c) && c.Big() {
				wholeKeys++
			}
			continue
		}
		for _, args := range c.Commands {
			e.Add(string(args[0]), args[1:]...)
		}
		if before, tail, db := e.writer, e.tail, e.tailDB; len(c.Commands) == 0 && !c.Covered && (c.Whole || !e.parts(c)) {
			e.writer, e.tail, e.tailDB = before, tail, db
			e.whole(c)
			if c.Big() && c.Type() != engine.TypeString {
				wholeKeys++
			}
		}
	}
	for i := range f.Keys { // after all commands, because those of one key can cover others
		if c := &f.Keys[i]; c.NewExpiry && (c.Covered || len(c.Commands) > 0) && c.Type() != engine.TypeNone {
			e.use(c.DB)
			e.expiry(c)
		}
	}
	return wholeKeys
}

func (e *Encoder) transfer(t engine.Transfer) {
	if e.use(t.ToDB); t.FromDB == t.ToDB {
		e.Add("RENAME", t.From, t.To)
		return
	}
	e.Add("UNLINK", t.To) // it may have expired here
	e.use(t.FromDB)
	e.begin("MOVE", 2).bytes(t.From).int(t.ToDB)
}

// Add adds a command to the unit.
func (e *Encoder) Add(name string, args ...[]byte) {
	e.begin(name, len(args))
	for _, a := range args {
		e.bytes(a)
	}
}

// Finish returns the unit, valid until the next Begin.
func (e *Encoder) Finish() []byte {
	e.selected = e.db
	start := len(multi)
	if e.commands > 1 {
		start = 0
		e.begin("EXEC", 0)
	}
	if e.tail.commands > 0 {
		e.buf, e.selected = append(e.buf, e.tail.buf...), e.tailDB
	}
	unit := e.buf[start:]
	if cap(e.buf) > maxKeptBuf {
		e.tail.buf = nil
		e.buf, e.row, e.pairs, e.edits, e.converter = nil, nil, nil, nil, rdb.Writer{}
	}
	return unit
}

func (e *Encoder) use(db int) {
	if db != e.db {
		e.db = db
		e.begin("SELECT", 1).int(db)
	}
}

func (e *Encoder) whole(c *engine.Change) {
	switch t := c.Type(); {
	case t == engine.TypeNone:
		e.begin("UNLINK", 1).bytes(c.Key)
	case e.omits(c):
	case t == engine.TypeString && c.ExpireAt() == 0:
		e.begin("SET", 2).bytes(c.Key).bytes(c.Text(e.number[:]))
	case t == engine.TypeString:
		e.begin("SET", 4).bytes(c.Key).bytes(c.Text(e.number[:])).word("PXAT").int64(c.ExpireAt())
	case t == engine.TypeHash && c.FieldsExpire():
		e.begin("UNLINK", 1).bytes(c.Key)
		c.EachName(func(name []byte) bool { return e.put(c, name) })
		e.expiry(c)
	case t == engine.TypeStream && hasBoundary(c.Stream()):
		e.streamByEntries(c)
	case t == engine.TypeStream && (c.Stream().HasReleased() || c.Stream().Idempotent()):
		payload := c.Dump(e.Attributes)
		e.restore(c, must(e.converter.Convert(payload, rdb.Valkey))) // which every Redis reads too
		if c.Stream().Idempotent() && !e.NoProducers {
			e.restore(c, payload) // on an older Redis this one fails without an effect
		}
	default:
		e.restore(c, c.Dump(e.Attributes))
	}
}

// omits reports whether a value is too large to be encoded whole.
func (e *Encoder) omits(c *engine.Change) bool {
	e.Incomplete = e.Incomplete || e.MaxWhole > 0 && c.ModuleBytes() > e.MaxWhole
	return e.Incomplete
}

func (e *Encoder) restore(c *engine.Change, payload []byte) {
	e.begin("RESTORE", 5).bytes(c.Key).int64(c.ExpireAt()).bytes(payload).word("REPLACE").word("ABSTTL")
}

// must is for decoding what the engine has just encoded.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// parts encodes only what has changed. If it returns false, the caller discards the output.
func (e *Encoder) parts(c *engine.Change) bool {
	ok := true
	switch c.Type() {
	case engine.TypeString:
		for _, r := range c.Ranges {
			e.begin("SETRANGE", 3).bytes(c.Key).int(r[0]).bytes(c.Text(nil)[r[0]:r[1]])
		}
	case engine.TypeHash:
		e.members(c, "HDEL")
	case engine.TypeSet:
		e.members(c, "SREM")
	case engine.TypeZSet:
		e.members(c, "ZREM")
	case engine.TypeList:
		ok = e.list(c)
	case engine.TypeStream:
		ok = e.stream(c)
	default:
		ok = false
	}
	if ok && c.Header {
		e.expiry(c)
	}
	return ok
}

func (e *Encoder) expiry(c *engine.Change) {
	if at := c.ExpireAt(); at != 0 {
		e.begin("PEXPIREAT", 2).bytes(c.Key).int64(at)
	} else {
		e.begin("PERSIST", 1).bytes(c.Key)
	}
}

// members adds before it removes: a key that became empty in between would lose its expiry.
func (e *Encoder) members(c *engine.Change, remove string) {
	e.pairs = append(e.pairs[:0], c.Key)
	for _, el := range c.Elements {
		if !e.put(c, el.Name) && el.Had {
			e.pairs = append(e.pairs, el.Name)
		}
	}
	if len(e.pairs) > 1 {
		e.Add(remove, e.pairs...)
	}
}

// put encodes a field or a member, and reports whether it exists.
func (e *Encoder) put(c *engine.Change, name []byte) bool {
	switch c.Type() {
	case engine.TypeHash:
		val, at, ok := c.Field(name)
		if ok {
			e.begin("HSET", 3).bytes(c.Key).bytes(name).bytes(val)
		}
		if at != 0 {
			e.begin("HPEXPIREAT", 5).bytes(c.Key).int64(at).word("FIELDS").int(1).bytes(name)
		}
		return ok
	case engine.TypeZSet:
		score, ok := c.Score(name)
		if ok {
			e.begin("ZADD", 3).bytes(c.Key).bytes(double.Append(e.number[:0], score)).bytes(name)
		}
		return ok
	}
	_, ok := c.AppendElement(nil, name)
	if ok {
		e.begin("SADD", 2).bytes(c.Key).bytes(name)
	}
	return ok
}
