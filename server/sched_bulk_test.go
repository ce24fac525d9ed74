package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/storeformat"
	"github.com/evald/evald/tests/testutil/testtier"
)

// countingStore counts the rows of each batch, and keeps none.
type countingStore struct {
	*memoryStore
	rows int
}

func (c *countingStore) Batch() engine.RowWriter { return c }
func (c *countingStore) Set(_, _ []byte)         { c.rows++ }
func (c *countingStore) Delete([]byte)           { c.rows++ }
func (c *countingStore) DeleteRange(_, _ []byte) { c.rows++ }

func fillWith(w *wire, n int, call string) {
	w.t.Helper()
	w.expect(fmt.Sprintf(`EVAL "for i = 1, %d do redis.call(%s) end" 0`, n, call), "(nil)")
}

// Between two yield points a command changes few elements. And it leaves the commit few rows, or else has encoded them itself.
func TestWorkBetweenYieldPoints(t *testing.T) {
	testtier.Slow(t)
	const (
		n, few                  = 40_000, 3000
		list, set, hash         = "'RPUSH', 'k', 'e' .. i % 2", "'SADD', 'k', 'new' .. i - 1", "'HSET', 'k', 'new' .. i - 1, i"
		zset, entries, anyCount = "'ZADD', 'k', i, 'new' .. i - 1", "'XADD', 'k', i, 'f', i", 3 * n
	)
	quarter := manyMembers(n / 4)
	for _, c := range []struct {
		fill string
		line string // after the last semicolon; what is before prepares it
		rows int    // at most
	}{
		{list, "LTRIM k 0 999", few},
		{list, "LTRIM k 10000 -10000", 4 * few},
		{list, "LPOP k 30000", 100},
		{list, "LREM k 0 e1", 100},
		{list, "RPUSH k" + quarter, anyCount},
		{list, "COPY k copy", 100},
		{list, "SORT k ALPHA STORE sorted", 100},
		{entries, "XTRIM k MAXLEN 1000", few},
		{entries, "XTRIM k MINID 20000", few},
		{entries, "XADD k MAXLEN 20000 * f v", few},
		{entries, "XGROUP CREATE k g 0;XREADGROUP GROUP g c STREAMS k >", anyCount},
		{entries, "XGROUP CREATE k g 0;XREADGROUP GROUP g c STREAMS k >;XGROUP DELCONSUMER k g c", anyCount},
		{entries, "XGROUP CREATE k g 0;XREADGROUP GROUP g c STREAMS k >;XGROUP DESTROY k g", anyCount},
		{entries, "XGROUP CREATE k g 0;XREADGROUP GROUP g c STREAMS k >;XAUTOCLAIM k g d 0 0 COUNT 40000 JUSTID", anyCount},
		{entries, "XTRIM k MAXLEN 1000 DELREF", anyCount},
		{zset, "ZREMRANGEBYSCORE k 0 20000", 100},
		{zset, "ZREMRANGEBYRANK k 0 9999", anyCount},
		{zset, "ZPOPMAX k 30000", 100},
		{zset, "ZREM k" + quarter, anyCount},
		{zset, "ZUNIONSTORE k 1 k WEIGHTS 2", 100},
		{set, "SPOP k 20000", 100},
		{set, "SREM k" + quarter, anyCount},
		{set, "SDIFFSTORE k k none", 100},
		{hash, "HDEL k" + quarter, anyCount},
		{hash, "HEXPIRE k 1000 FIELDS 10000" + quarter, anyCount},
		{hash, "HGETDEL k FIELDS 10000" + quarter, anyCount},
		{"'SET', 'new' .. i - 1, i", "DEL" + quarter, anyCount},
		{set, "MSET" + quarter, anyCount},
	} {
		lines := strings.Split(c.line, ";")
		line := lines[len(lines)-1]
		t.Run(fmt.Sprintf("%.24s", line), func(t *testing.T) {
			t.Parallel()
			store := &countingStore{memoryStore: newMemoryStore()}
			store.auto = true
			s := startServer(t, func(o *Options) { o.OpenStore = func(string, string) (Store, error) { return store, nil } })
			w := newWire(t, s.Dial())
			fillWith(w, n, c.fill)
			for _, line := range lines[:len(lines)-1] {
				w.do(line)
			}
			var all, touches, most, prepared int
			s.Do(func() {
				store.rows = 0
				s.ks.Planted = func() { all, touches, most, prepared = all+1, touches+1, max(most, touches+1), 0 }
				s.ks.OnRest = func() { touches, prepared = 0, prepared+1 }
			})
			if got := w.do(line); strings.HasPrefix(got, "-") {
				t.Fatal(got)
			}
			s.Do(func() {
				if most > few {
					t.Errorf("%d changes between two yield points", most)
				}
				if store.rows > c.rows || all > s.ks.MinBulk && prepared < store.rows/few {
					t.Errorf("%d rows, and %d yield points after the last change", store.rows, prepared)
				}
			})
		})
	}
}

// While a follower applies a large entry, its readers see the state before it, or wait for a key that it has changed.
func TestFollowerServesReadersDuringALargeEntry(t *testing.T) {
	c := newFakeCluster(t, 2, nil)
	c.change(func() { c.format = storeformat.Current })
	w, free, waits := c.dial(0), c.dial(1), c.dial(1)
	w.until("OK", "MSET free 1 last old")
	fillWith(w, 20_000, "'ZADD', 'board', i, i")
	for _, reader := range []*wire{free, waits} {
		reader.expect("READONLY", "OK")
		reader.until("20000", "ZCARD board")
	}
	free.expect("CONFIG RESETSTAT", "OK")
	h := holdNext(c.running(1), 5)
	w.expect(`EVAL "redis.call('ZREMRANGEBYRANK', 'board', 0, 2999) redis.call('SET', 'last', 'new')" 0`, "(nil)")
	h.await(t)
	defer h.end.Store(true)
	waits.send("ZCARD board")
	free.expect("GET free", `"1"`)
	free.expect("GET last", `"old"`)
	free.untilContains("commands_waited_for_script:1\\r", "INFO stats", 1)
	h.end.Store(true)
	if got := waits.read(); got != "17000" {
		t.Errorf("ZCARD = %s, want 17000", got)
	}
	free.expect("GET last", `"new"`)
	c.agree()
}

// A short script is not slow because the process has lost the CPU during its runs.
func TestShortScriptStaysInTheFastLane(t *testing.T) {
	s := startServer(t, nil)
	const short = `EVAL "return redis.call('SCARD', KEYS[1]) + #redis.call('SMEMBERS', KEYS[1])" 1 set`
	w := newWire(t, s.Dial())
	w.do("SADD set" + manyMembers(300))
	s.Do(func() {
		lost, clock := int64(0), s.env.Nanotime
		s.env.Nanotime = func() int64 { return clock() + lost }
		s.ks.OnRest = func() {
			lost += 3_000_000
			s.yieldPoint()
		}
	})
	for range 10 {
		w.expect(short, "600")
	}
	slow := startSlow(t, s, "", "return 1")
	w.expect(short, "600")
	slow.end()
}

// slowWork makes a script slow. A wait for os.clock would not: that clock also runs while the script is preempted.
const slowWork = "for i = 1, 100000 do redis.call('PING') end "

// One user's many slow scripts do not keep another user's waiting.
func TestUsersShareTheTimeOfSlowScripts(t *testing.T) {
	s := startServer(t, nil)
	const slow = `EVAL "` + slowWork + `return redis.call('INCR', 'order')" 0`
	w := newWire(t, s.Dial())
	w.do("ACL SETUSER other on nopass +@all ~*")
	for range 5 { // now it is known to be slow
		w.do(slow)
	}
	first := startSlow(t, s, "", "return 1")
	var all []*wire
	for i := range 10 {
		all = append(all, newWire(t, s.Dial()))
		if i == 9 {
			all[i].expect("AUTH other x", "OK")
		}
		all[i].send(slow)
		w.untilContains(fmt.Sprintf("commands_waited_for_script:%d\\r", i+1), "INFO stats", 1)
	}
	first.end()
	if got := all[9].read(); got != "6" {
		t.Errorf("the other user's script was run number %s, want 6", got)
	}
	if got := w.do("INFO scriptusers"); !strings.Contains(got, "script_user1:calls=1,") || !strings.Contains(got, ",name=other") {
		t.Errorf("INFO scriptusers = %s", got)
	}
}

// A script without a history starts at once. If it turns out slow, it waits for the users who have had less time.
func TestNewScriptsDoNotJumpTheQueue(t *testing.T) {
	s := startServer(t, nil)
	const slow = `EVAL "` + slowWork + `return redis.call('INCR', 'order') + 0 * %d" 0`
	w, busy := newWire(t, s.Dial()), newWire(t, s.Dial())
	w.do("ACL SETUSER busy on nopass +@all ~*")
	busy.expect("AUTH busy x", "OK")
	busy.expect(fmt.Sprintf(slow, 1), "1")
	first := startSlow(t, s, "", "return redis.call('INCR', 'order')")
	busy.send(fmt.Sprintf(slow, 2))
	w.untilContains("commands_waited_for_script:1\\r", "INFO stats", 1)
	if got := first.end() + busy.read(); got != "23" {
		t.Errorf("the scripts ended in the order %s, want 23", got)
	}
}

func TestCollectorTicksAfterAScript(t *testing.T) {
	s := startServer(t, nil)
	s.Do(func() {
		s.preempt.depth, s.housekeeping.next = 1, 0
		s.housekeeping.run()
		during := s.housekeeping.tuningDue
		s.preempt.depth = 0
		if s.housekeeping.run(); !during || s.housekeeping.tuningDue {
			t.Errorf("a tick is due during the script: %v, and after it: %v", during, s.housekeeping.tuningDue)
		}
	})
}
