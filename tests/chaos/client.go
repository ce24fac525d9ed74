package chaos

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/tidwall/resp"

	"github.com/evald/evald/internal/wire/respclient"
)

// patience is how long a client waits for a reply before it gives the connection up.
const patience = 3 * time.Second

// A client sends one operation after the other and notes when it began and ended. It goes where MOVED says, and to any node when it lost
// its connection. It repeats an operation only if the server has refused it.
type client struct {
	id    int
	rng   *rand.Rand
	w     *world
	conn  *respclient.Client
	node  string // address
	reads bool   // only reads: it does not get stuck at a node that has lost the others
	moves bool   // follows MOVED, as a client that knows clusters; else it stays where it is, and the node relays

	token  int               // makes new values
	locked map[string]string // token of each lock that the client holds
	seen   map[string]string // newest value that it has read of each register
}

func newClient(w *world, id int, seed uint64) *client {
	return &client{id: id, w: w, rng: rand.New(rand.NewPCG(seed, uint64(id))), moves: id%2 == 0, reads: id%4 == 3, locked: map[string]string{}, seen: map[string]string{}}
}

// world is what the clients share.
type world struct {
	start   time.Time
	nodes   []string // addresses
	sharded bool
	paced   bool // clients leave CPU time to the many processes, and ports for the redirections

	mu      sync.Mutex
	history []porcupine.Operation
	phases  map[int]int // by client: the phase of its current operation
	acked   int
	refused map[string]int // replies that say that nothing happened, by their first word
	longest time.Duration  // without a single acknowledged write
	last    time.Time      // newest acknowledged write
}

func (w *world) now() int64 { return int64(time.Since(w.start)) }

// run works until ctx ends. phase names the present set of objects: short histories are checked much faster than long ones.
func (c *client) run(ctx context.Context, phase func() int) {
	defer c.close()
	for ctx.Err() == nil {
		if c.w.paced {
			time.Sleep(5 * time.Millisecond)
		}
		op := c.next(phase())
		c.w.enter(c.id, op.phase)
		began := c.w.now()
		result, ok := c.try(ctx, op)
		if c.w.sharded && !ok && c.node != "" { // MOVED
			result, ok = c.try(ctx, op)
		}
		if !ok {
			continue
		}
		ended := c.w.now()
		if result == unknown {
			ended = math.MaxInt64
		}
		c.w.note(porcupine.Operation{ClientId: c.id, Input: op, Call: began, Output: result, Return: ended}, op.name != "get")
	}
}

func (w *world) note(op porcupine.Operation, write bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.history = append(w.history, op)
	if op.Output == unknown || !write {
		return
	}
	w.acked++
	now := time.Now()
	w.longest = max(w.longest, now.Sub(w.last))
	w.last = now
}

// next chooses an operation.
func (c *client) next(phase int) operation {
	k := kind(c.rng.IntN(int(kinds)))
	op := operation{kind: k, phase: phase, key: fmt.Sprintf("{%d:%d:%d}", phase, k, c.rng.IntN(2))}
	c.token++
	op.value = fmt.Sprintf("%d.%d", c.id, c.token)
	read := c.reads || c.rng.IntN(2) == 0
	switch {
	case k == lock && c.reads:
		op.kind = register
		op.key, op.name, op.value = fmt.Sprintf("{%d:%d:%d}", phase, register, c.rng.IntN(2)), "get", ""
	case k == lock && c.locked[op.key] != "":
		op.name, op.value = "release", c.locked[op.key]
	case k == lock:
		op.name = "acquire"
	case read:
		op.name, op.value = "get", ""
	case k == register && c.rng.IntN(2) == 0:
		op.name, op.expect = "cas", c.seen[op.key]
	case k == register && c.w.sharded && c.rng.IntN(2) == 0: // a move must not bring a deleted key back
		op.name, op.value = "getdel", ""
	default:
		op.name = []string{"set", "incr", "push", "", "move", "push", "incr"}[k]
	}
	return op
}

// try sends an operation. ok is false if it did not happen.
func (c *client) try(ctx context.Context, op operation) (result string, ok bool) {
	if !c.connect(ctx) {
		return "", false
	}
	conn := c.conn // the timer may run when c has another one, or none
	timer := time.AfterFunc(patience, func() { conn.Close() })
	reply, err := conn.Do(op.command()...)
	timer.Stop()
	var refusal respclient.Error
	switch {
	case errors.As(err, &refusal):
		c.refuse(string(refusal))
		return "", false
	case err != nil:
		c.close()
		c.forget(op)
		return unknown, true
	}
	result = op.result(reply)
	c.remember(op, result)
	return result, true
}

// refuse acts on an error reply: nothing has happened.
func (c *client) refuse(text string) {
	words := strings.Fields(text)
	if words[0] == "ERR" { // this code does not say why
		words[0] = text
	}
	c.w.mu.Lock()
	c.w.refused[words[0]]++
	c.w.mu.Unlock()
	c.close()
	if words[0] == "MOVED" && len(words) == 3 {
		c.node = words[2]
		return
	}
	time.Sleep(time.Duration(c.rng.IntN(20)) * time.Millisecond) // no leader, or loading: as clients do
	c.node = ""
}

// remember notes which locks the client holds. A lock whose release or acquisition got no reply is left alone.
func (c *client) remember(op operation, result string) {
	switch {
	case op.name == "acquire" && result[0] == '1':
		c.locked[op.key] = op.value
	case op.name == "release":
		delete(c.locked, op.key)
	case op.name == "get" && op.kind == register:
		c.seen[op.key] = result
	}
}

func (c *client) forget(op operation) { delete(c.locked, op.key) }

func (c *client) connect(ctx context.Context) bool {
	if c.conn != nil {
		return true
	}
	if c.node == "" {
		c.node = c.w.nodes[c.rng.IntN(len(c.w.nodes))]
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second/2)
	defer cancel()
	conn, err := respclient.Dial(ctx, c.node)
	if err != nil {
		c.node = ""
		time.Sleep(time.Millisecond)
		return false
	}
	c.conn = conn
	if c.moves {
		timer := time.AfterFunc(patience, func() { conn.Close() })
		defer timer.Stop()
		if _, err := conn.Do("CLUSTER", "SLOTS"); err != nil {
			c.close()
			c.node = ""
			return false
		}
	}
	return true
}

func (c *client) close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

const (
	casScript  = "if (redis.call('GET', KEYS[1]) or '') ~= ARGV[1] then return 0 end redis.call('SET', KEYS[1], ARGV[2]) return 1"
	moveScript = "redis.call('SET', KEYS[1], ARGV[1]) redis.call('SET', KEYS[2], ARGV[1]) return redis.status_reply('OK')"
	bothScript = "return (redis.call('GET', KEYS[1]) or '') .. ' ' .. (redis.call('GET', KEYS[2]) or '')"

	appendScript = `local padding = {}
for i = 1, 50 do padding[i] = ('x'):rep(100) end
redis.json.set(KEYS[1], '$', padding, 'NX')
return redis.json.arrappend(KEYS[1], '$', ARGV[1]) - 50`

	countScript = `redis.pcall('CMS.INITBYDIM', KEYS[1], 500, 3)
redis.pcall('TDIGEST.CREATE', KEYS[3], 'COMPRESSION', 2)
local n = redis.call('CMS.INCRBY', KEYS[1], 'item', 1)[1]
redis.call('BF.INSERT', KEYS[2], 'CAPACITY', 4, 'EXPANSION', 16, 'ITEMS', n)
redis.call('TDIGEST.ADD', KEYS[3], n)
redis.call('SHELF.ADD', KEYS[4])
return n`
	countedScript = `if redis.call('EXISTS', unpack(KEYS)) == 0 then return '' end
local n = redis.call('CMS.QUERY', KEYS[1], 'item')[1]
return redis.call('BF.EXISTS', KEYS[2], n) == 1 and redis.call('TDIGEST.RANK', KEYS[3], 'inf')[1] == n and
  redis.call('SHELF.COUNT', KEYS[4]) == n and n or 'torn'`
)

// command returns what is sent for the operation.
func (op operation) command() []string {
	switch op.name {
	case "getdel":
		return []string{"GETDEL", op.key}
	case "set":
		return []string{"SET", op.key, op.value}
	case "cas":
		return []string{"EVAL", casScript, "1", op.key, op.expect, op.value}
	case "incr":
		if op.kind == sketch {
			return []string{"EVAL", countScript, "4", op.key, op.key + "b", op.key + "t", op.key + "s"}
		}
		return []string{"INCR", op.key}
	case "push":
		if op.kind == document {
			return []string{"EVAL", appendScript, "1", op.key, op.value}
		}
		return []string{"RPUSH", op.key, op.value}
	case "move":
		return []string{"EVAL", moveScript, "2", op.key + "a", op.key + "b", op.value}
	case "acquire":
		return []string{"FCALL", "lock_acquire", "2", op.key, op.key + "fence", op.value, "3600000"}
	case "lease":
		return []string{"FCALL", "lock_acquire", "2", op.key, op.key + "fence", op.value, op.expect}
	case "release":
		return []string{"FCALL", "lock_release", "1", op.key, op.value}
	}
	switch op.kind {
	case list:
		return []string{"LRANGE", op.key, "0", "-1"}
	case sketch:
		return []string{"EVAL_RO", countedScript, "4", op.key, op.key + "b", op.key + "t", op.key + "s"}
	case document:
		return []string{"JSON.RESP", op.key, "$[50:]"}
	case pair:
		return []string{"EVAL_RO", bothScript, "2", op.key + "a", op.key + "b"}
	}
	return []string{"GET", op.key}
}

// result returns the reply as the model writes it.
func (op operation) result(reply resp.Value) string {
	if reply.Type() != resp.Array {
		return strings.TrimSpace(reply.String())
	}
	var words []string
	for _, v := range reply.Array() {
		words = append(words, v.String())
	}
	if op.name == "acquire" {
		words = words[:2]
	}
	return strings.Join(words, " ")
}
