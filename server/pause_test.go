package server

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/evald/evald/internal/wire/quote"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

// pausing is a server whose loop the test takes the part of, with a clock of the test's and a few clients.
type pausing struct {
	*Server
	t   *testing.T
	now int64 // us
}

func newPausing(t *testing.T) *pausing {
	p := &pausing{t: t, now: 1e15}
	s, err := New(Options{Addr: "none", Dir: t.TempDir(), Config: map[string]string{
		"enable-debug-command": "yes", "script-concurrency": "no", // its clients have no sockets
	}, Clock: func() int64 { return p.now }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.closeAll() })
	p.Server = s
	return p
}

func (p *pausing) client() *conn {
	c := p.newConn()
	p.clients.add(c)
	return c
}

// send gives c one command, which runs unless c is stopped.
func (p *pausing) send(c *conn, line string) {
	words, ok := quote.Split(nil, []byte(line))
	if !ok {
		p.t.Fatal(line)
	}
	command := fmt.Appendf(nil, "*%d\r\n", len(words))
	for _, w := range words {
		command = fmt.Appendf(command, "$%d\r\n%s\r\n", len(w), w)
	}
	c.in.Feed(command)
	p.process(c)
}

// replies takes what c has got so far.
func (p *pausing) replies(c *conn) string {
	out := string(c.out.Writer().Buf)
	c.out.Discard()
	return out
}

// expiring are commands on keys that live for some milliseconds.
var expiring = []string{
	"SET K v PX 5", "SET K 7 PX 2", "SET K v", "INCR K", "APPEND K x", "GETDEL K", "PEXPIRE K 3", "PERSIST K", "DEL K", "SETRANGE K 1 x",
	"RPUSH K 1 2", "LPOP K", "SADD K a b", "ZADD K 1 a", "HSET K f v", "HPEXPIRE K 2 FIELDS 1 f", "XADD K * a 1", "RENAME K J", "COPY K J REPLACE", "MOVE K 1",
	"SWAPDB 0 1", "FLUSHDB", "GET K", "EXISTS K J", "SCAN 0", "RANDOMKEY", "DBSIZE", "TTL K", "HGETALL K", "WATCH K", "UNWATCH", "SORT K STORE J",
	"EVAL \"return redis.call('EXISTS', KEYS[1])\" 1 K", "EVAL \"redis.call('DEL', KEYS[1]) redis.call('SET', KEYS[1], 1, 'PX', 2)\" 1 K",
	"EVAL_RO \"return redis.call('DBSIZE')\" 0", "DEBUG POPULATE 3 k 1", "BLPOP K 0.002", "MULTI", "EXEC", "EXEC", "DISCARD",
	"CLIENT PAUSE 3 WRITE", "CLIENT PAUSE 4 WRITE", "CLIENT PAUSE 2 ALL", "CLIENT UNPAUSE",
}

// TestPauseAtAnyCommand begins and ends pauses between, and within transactions of, commands on keys that expire meanwhile. The engine's
// own check runs after each.
func TestPauseAtAnyCommand(t *testing.T) {
	testtier.Slow(t)
	for seed := range testseed.Range(uint64(20)) {
		rng := rand.New(rand.NewPCG(seed, 5))
		p := newPausing(t)
		var clients []*conn
		for range 6 {
			clients = append(clients, p.client())
		}
		paused := 0
		for range 1000 {
			c := clients[rng.IntN(len(clients))]
			line := []byte(expiring[rng.IntN(len(expiring))])
			for i, b := range line {
				if (b == 'K' || b == 'J') && (i+1 == len(line) || line[i+1] == ' ') && line[i-1] == ' ' {
					line[i] = "KJLM"[rng.IntN(4)]
				}
			}
			p.send(c, string(line))
			for _, err := range p.ks.Check() {
				t.Fatalf("seed %d, after %s: %v", seed, line, err)
			}
			if p.defects.panics > 0 {
				t.Fatalf("seed %d: %s panics", seed, line)
			}
			if p.paused.until != 0 {
				paused++
			}
			p.now += rng.Int64N(1500)
			if rng.IntN(2) == 0 {
				p.tick() // as after a long command
			}
			if rng.IntN(3) == 0 {
				p.tick()
				p.waits.expire()
				p.sched.resume()
				p.expire()
			}
		}
		if paused < 100 || paused > 900 {
			t.Errorf("seed %d: a pause was on after %d of 1000 commands", seed, paused)
		}
		p.now += 1e6
		for len(p.clients.resumed) > 0 || p.paused.until != 0 || len(p.waits.timers) > 0 {
			p.tick()
			p.waits.expire()
			p.sched.resume()
		}
		for _, c := range clients {
			if c.stopped() {
				t.Errorf("seed %d: a client is still stopped", seed)
			}
		}
	}
}

// TestPausedCommandComesFirst: what a client sends when the pause is over, and its command still waits, comes after that command.
func TestPausedCommandComesFirst(t *testing.T) {
	p := newPausing(t)
	writer, other := p.client(), p.client()
	p.send(other, "CLIENT PAUSE 1000 WRITE")
	p.send(writer, "SET k v")
	p.send(other, "CLIENT UNPAUSE")
	p.send(writer, "GET k")
	p.sched.resume()
	if got := p.replies(writer); got != "+OK\r\n$1\r\nv\r\n" {
		t.Errorf("%q", got)
	}
}

// TestPauseKeepsKeys: while a pause lasts, what is expired is hidden, and neither expiry nor eviction removes a key.
func TestPauseKeepsKeys(t *testing.T) {
	p := newPausing(t)
	c := p.client()
	p.send(c, "SET k v PX 5")
	p.send(c, "SET big "+string(bytes.Repeat([]byte("x"), 5000)))
	p.send(c, "CLIENT PAUSE 1000 WRITE")
	p.send(c, "CONFIG SET maxmemory 1000 maxmemory-policy allkeys-lru")
	p.now += 10_000
	p.tick()
	p.expire()
	p.memory.evict()
	p.replies(c)
	for _, line := range []string{"EXISTS k", "DBSIZE", "CLIENT UNPAUSE", "EXISTS k", "DBSIZE"} {
		p.send(c, line)
	}
	if got := p.replies(c); got != ":0\r\n:2\r\n+OK\r\n:0\r\n:0\r\n" {
		t.Errorf("%q", got)
	}
}
