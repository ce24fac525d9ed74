package server

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/internal/stats"
)

// bigKeys is the walk of a BIGKEYS command through all keys. Each turn of the loop looks at some of them, so other clients
// do not wait for it. The client that has asked is blocked meanwhile.
type bigKeys struct {
	wait   *wait
	count  int
	typ    string // only keys of this type; "" for all
	db     int
	cursor uint64
	found  []bigKey // the biggest first
}

type bigKey struct {
	name   string
	db     int
	typ    string
	bytes  int64
	length int
}

// maxBigKeys is the highest COUNT.
const maxBigKeys = 1000

// maxBigName is how many bytes of a key's name are shown.
const maxBigName = 1024

// walkBudget is how many ns of a turn the walk may take.
const walkBudget = 50_000

// keyScan runs BIGKEYS, one at a time.
type keyScan struct {
	ks      *engine.Keyspace
	env     *command.Env
	waits   *waits
	ownUnit func(f func()) (ok bool)

	current *bigKeys // nil: nobody waits for BIGKEYS
}

func (k *keyScan) spec() command.Spec {
	return command.Spec{Name: "bigkeys", Arity: -1, Since: "8.6.0", Do: k.bigkeys,
		Flags:      command.Admin | command.NoScript | command.NoMulti | command.Blocking | command.NodeLocal,
		Syntax:     "[COUNT count] [TYPE type]",
		Summary:    "Returns the keys that use the most memory. An extension.",
		Complexity: "O(N) where N is the number of keys. Other commands run meanwhile.",
		Tips:       []string{"nondeterministic_output"}}
}

func (k *keyScan) bigkeys(x *command.Ctx) error {
	if k.current != nil && x.Mode == command.Rerun {
		x.KS.ReadAll()
		k.current.reply(x.Reply)
		k.current = nil
		return nil
	}
	b := &bigKeys{count: 10}
	for i := 1; i < len(x.Args); i += 2 {
		switch {
		case i+1 == len(x.Args):
			return command.ErrSyntax
		case x.Is(i, "count"):
			n, ok := command.ParseInt(x.Args[i+1])
			if !ok || n < 1 || n > maxBigKeys {
				return command.Error(fmt.Sprintf("ERR COUNT must be a number from 1 to %d", maxBigKeys))
			}
			b.count = int(n)
		case x.Is(i, "type"):
			b.typ = strings.ToLower(string(x.Args[i+1]))
		default:
			return command.ErrSyntax
		}
	}
	if k.current != nil {
		return command.Error("ERR another BIGKEYS scan is in progress")
	}
	c := x.Client.(*conn)
	x.Block(command.Block{Timeout: command.Reply.NilArray})
	b.wait, k.current = c.wait.block, b
	return nil
}

// step continues the scan, and replies to the client at its end.
func (k *keyScan) step() {
	b := k.current
	switch {
	case b == nil:
	case b.wait.c.wait.block != b.wait: // the client has gone
		k.current = nil
	case b.db < k.ks.Databases():
		if !k.ownUnit(func() { b.walk(k.ks, k.env.Nanotime) }) {
			k.waits.fail(b.wait, "ERR the key scan failed: see the server log")
		}
	default:
		k.waits.rerun(b.wait)
	}
}

func (b *bigKeys) walk(ks *engine.Keyspace, now func() int64) {
	for start := now(); now()-start < walkBudget; {
		db := ks.DB(b.db)
		b.cursor = db.Scan(b.cursor, func(key []byte, typ engine.Type) {
			if name := db.TypeName(key, typ); b.typ == "" || strings.EqualFold(b.typ, name) {
				b.add(db, key, name)
			}
		})
		if b.cursor == 0 {
			if b.db++; b.db == ks.Databases() {
				return
			}
		}
	}
}

// add puts the key in its place, if it is one of the biggest.
func (b *bigKeys) add(db *engine.DB, key []byte, typ string) {
	in, ok := db.Inspect(key)
	if !ok || len(b.found) == b.count && in.Size <= b.found[b.count-1].bytes {
		return
	}
	k := bigKey{name: stats.Shorten(key, maxBigName), db: db.Index(), typ: typ, bytes: in.Size, length: in.Len}
	// A walk may come to a key twice, if the table has shrunk meanwhile.
	b.found = slices.DeleteFunc(b.found, func(o bigKey) bool { return o.name == k.name && o.db == k.db })
	at, _ := slices.BinarySearchFunc(b.found, k, func(o, k bigKey) int { return cmp.Compare(k.bytes, o.bytes) })
	b.found = slices.Insert(b.found, at, k)
	b.found = b.found[:min(len(b.found), b.count)]
}

func (b *bigKeys) reply(r command.Reply) {
	r.Array(len(b.found))
	for _, k := range b.found {
		r.Map(5)
		r.BulkString("key")
		r.BulkString(k.name)
		r.BulkString("db")
		r.Int(int64(k.db))
		r.BulkString("type")
		r.BulkString(k.typ)
		r.BulkString("bytes")
		r.Int(k.bytes)
		r.BulkString("length")
		r.Int(int64(k.length))
	}
}
