package server

import (
	"bytes"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// TestUsedMemoryKeepsItsLimit writes ten times what maxmemory allows. What INFO shows never stands above it.
func TestUsedMemoryKeepsItsLimit(t *testing.T) {
	p := newPausing(t)
	c := p.client()
	const limit = 6 << 20
	p.send(c, fmt.Sprintf("CONFIG SET maxmemory %d maxmemory-policy allkeys-lru", limit))
	value := string(bytes.Repeat([]byte("x"), 1000))
	used := regexp.MustCompile(`used_memory:(\d+)`)
	most := 0
	for i := range 20_000 {
		p.send(c, fmt.Sprintf("SET key%d %s", i, value))
		if i%500 != 0 {
			continue
		}
		p.replies(c)
		p.send(c, "INFO memory")
		m := used.FindStringSubmatch(p.replies(c))
		if m == nil {
			t.Fatal("INFO has no used_memory")
		}
		n, _ := strconv.Atoi(m[1])
		if most = max(most, n); n > limit+2*len(value) { // the newest key is there before another one goes
			t.Fatalf("%d bytes are used after %d keys, and maxmemory is %d", n, i+1, limit)
		}
	}
	if most < limit*9/10 {
		t.Errorf("at most %d bytes were used of %d", most, limit)
	}
	p.replies(c)
	p.send(c, "MEMORY STATS")
	stats := p.replies(c)
	for _, share := range []string{"data", "clients", "scripts", "libraries", "undo", "garbage"} {
		if !strings.Contains(stats, "share."+share) {
			t.Errorf("MEMORY STATS does not name %s", share)
		}
	}
}

// TestClientNames: what the server remembers for a client counts as the client's memory, until it is forgotten.
func TestClientNames(t *testing.T) {
	s := startServer(t, nil)
	w := newWire(t, s.Dial())
	w.do("HELLO 3") // a subscriber may send other commands
	size := func() (n int) {
		s.Do(func() { n = s.clients.all[0].usage.names })
		return n
	}
	name := strings.Repeat("n", 1000)
	for _, c := range []struct{ remember, forget string }{
		{"WATCH " + name, "UNWATCH"}, {"WATCH a " + name, "MULTI | EXEC"},
		{"SUBSCRIBE " + name, "UNSUBSCRIBE"}, {"PSUBSCRIBE " + name, "PUNSUBSCRIBE " + name}, {"SSUBSCRIBE " + name, "SUNSUBSCRIBE"},
		{"CLIENT TRACKING on BCAST PREFIX a | CLIENT TRACKING on BCAST PREFIX " + name, "CLIENT TRACKING off"},
		{"CLIENT TRACKING on BCAST", "CLIENT TRACKING off"},
		{"WATCH a b | SUBSCRIBE a " + name, "RESET"},
	} {
		for line := range strings.SplitSeq(c.remember, " | ") {
			w.do(line)
		}
		w.do("PING")
		if n := size(); n < 1000 && strings.Contains(c.remember, name) || n == 0 {
			t.Errorf("%.20s: %d bytes", c.remember, n)
		}
		for line := range strings.SplitSeq(c.forget, " | ") {
			w.do(line)
		}
		w.do("PING")
		if n := size(); n != 0 {
			t.Errorf("%s: %d bytes are left", c.forget, n)
		}
	}
}

// TestEvictionDoesNotFeedItself: clients are told of the evicted keys. The memory of these messages evicts no more keys.
func TestEvictionDoesNotFeedItself(t *testing.T) {
	p := newPausing(t)
	admin := p.client()
	var trackers []*conn
	for range 10 {
		c := p.client()
		p.send(c, "HELLO 3")
		p.send(c, "CLIENT TRACKING on")
		trackers = append(trackers, c)
	}
	for i := range 300 {
		key := strconv.Itoa(i) + strings.Repeat("x", 1000)
		p.send(admin, "SET "+key+" v")
		for _, c := range trackers {
			p.send(c, "GET "+key)
		}
	}
	for _, c := range p.clients.all {
		p.replies(c)
	}
	p.memory.measure()
	p.send(admin, fmt.Sprintf("CONFIG SET maxmemory %d maxmemory-policy allkeys-lru", p.memory.used()-40_000))
	for range 10 {
		p.memory.measure()
		p.memory.evict()
	}
	if n := p.ks.DB(0).Len(); n < 200 || n > 290 {
		t.Errorf("%d of 300 keys are left", n)
	}
}

// TestMemoryComesBackAtRest: the pages of keys that have gone are emptied at once when nobody asks for anything.
func TestMemoryComesBackAtRest(t *testing.T) {
	s := startServer(t, nil)
	c := newWire(t, s.Dial())
	c.expect("EVAL \"for i = 1, 100000 do redis.call('SET', i, i) end\" 0", "(nil)")
	steps, sleeps := 0, 0 // turns that leave work for the compaction, and those after which the loop would wait
	s.Do(func() {
		phases := s.phases
		s.phases.deadlines[ordinary] = []func() int64{func() int64 {
			next := phases.deadline(ordinary)
			if s.ks.Compacting() {
				steps++
				if next != atOnce {
					sleeps++
				}
			}
			return next
		}}
	})
	c.expect("EVAL \"for i = 1, 100000 do if i % 8 > 0 then redis.call('DEL', i) end end\" 0", "(nil)")
	s.await(t, "the compaction of the pages", func() bool { return steps > 0 && !s.ks.Compacting() })
	s.Do(func() {
		if sleeps != 0 {
			t.Errorf("the loop has waited after %d of %d steps of the compaction, want 0", sleeps, steps)
		}
	})
}

// TestScriptWhileKeysAreEvicted: as in Redis, a script may write when there are still keys to evict.
func TestScriptWhileKeysAreEvicted(t *testing.T) {
	c := newWire(t, startServer(t, nil).Dial())
	c.expect("EVAL \"for i = 1, 50000 do redis.call('SET', i, i) end\" 0", "(nil)")
	c.expect("CONFIG SET maxmemory-eviction-tenacity 0 maxmemory-policy allkeys-lru maxmemory 1", "OK")
	c.expect("EVAL \"return redis.call('SET', KEYS[1], 1)\" 1 k", "OK")
	if got := c.do("DBSIZE"); got == "0" || got == "1" {
		t.Fatalf("all keys were evicted at once: %s are left", got)
	}
	c.expect("CONFIG SET maxmemory-policy noeviction", "OK")
	if got := c.do("EVAL \"return redis.call('SET', KEYS[1], 1)\" 1 k"); !strings.HasPrefix(got, "-OOM") {
		t.Errorf("a script writes when nothing may be evicted: %s", got)
	}
}

// TestRollbackWithoutMemory: the way back is open when a new version of a library has filled the memory.
func TestRollbackWithoutMemory(t *testing.T) {
	c := newWire(t, startServer(t, nil).Dial())
	for _, answer := range []string{"old", "new"} {
		c.expect(`FUNCTION LOAD REPLACE "#!lua name=l\nredis.register_function{function_name = 'f', flags = {'no-writes'}, callback = function() return '`+
			answer+`' end}"`, `"l"`)
	}
	c.expect("CONFIG SET maxmemory 1", "OK")
	if got := c.do("SET k v"); !strings.HasPrefix(got, "-OOM") {
		t.Fatalf("the memory is not full: %s", got)
	}
	c.expect("FUNCTION ROLLBACK l", "1")
	c.expect("FCALL f 0", `"old"`)
}

// A command that waits for others takes memory for its client, which counts for maxmemory-clients.
func TestCommandsThatWaitCount(t *testing.T) {
	s := startServer(t, nil)
	c, waiting := newWire(t, s.Dial()), newWire(t, s.Dial())
	c.expect("CLIENT PAUSE 100000 WRITE", "OK")
	waiting.send("SET k " + strings.Repeat("x", 1<<20))
	c.untilContains("blocked_clients:1", "INFO clients", 1)
	count := func() (n int64) {
		s.Do(func() { s.memory.measure(); n = s.clients.memory })
		return n
	}
	if n := count(); n < 1<<20 || n > 3<<20 {
		t.Errorf("clients take %d bytes, one of them waits with 1 MB", n)
	}
	c.expect("CLIENT UNPAUSE", "OK")
	if got := waiting.read(); got != "OK" {
		t.Errorf("SET replies %s", got)
	}
	if n := count(); n > 200_000 {
		t.Errorf("clients take %d bytes, and none of them waits", n)
	}
}
