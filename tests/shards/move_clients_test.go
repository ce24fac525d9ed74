package shards

// What clients and operators see of a move. The tag {b} is in slot 3300 of shard 0, {c} in another one, and {a} in shard 1.

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// session runs commands on a new connection.
func (p movePair) session(shard int, lines ...string) *proctest.Conn {
	p.t.Helper()
	c := p.DialLeader(p.t, shard)
	for _, line := range lines {
		c.Do(line)
	}
	return c
}

func (p movePair) receive(c *proctest.Conn, want string) {
	p.t.Helper()
	c.Timeout = 10 * time.Second
	c.WantNext("..." + want + "...")
}

// replica attaches like a Redis replica, and returns the snapshot and the stream that follows.
func (p movePair) replica(shard int) (string, io.Reader) {
	c, err := net.Dial("tcp", p.Addr(shard, 0))
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { c.Close() })
	_ = c.SetDeadline(time.Now().Add(testwait.Timeout))
	fmt.Fprint(c, "SYNC\r\n")
	r, size := bufio.NewReader(c), 0
	_, _ = r.ReadString('$')
	_, _ = fmt.Fscanln(r, &size)
	rdb := make([]byte, size)
	if _, err := io.ReadFull(r, rdb); err != nil || size == 0 {
		p.t.Fatal("no snapshot: ", err)
	}
	return string(rdb), r
}

const moveJobs = `#!lua name=jobs
local doomed = redis.register_timer{name = 'doomed', retries = 0, callback = function() error('no luck') end}
redis.register_cron{name = 'tick', every = 100, key = 'ticks{b}', callback = function(e)
  if redis.call('SADD', e.key, e.due) == 0 then redis.call('SET', 'twice{b}', 1) end
end}
redis.register_function('doom', function(keys)
  doomed.after(keys[1], 0)
  local n = redis.call('INCR', keys[1])
  redis.protect(keys[1])
  return n
end)`

func TestMoveHandover(t *testing.T) {
	t.Parallel()
	p := startMovePair(t, proctest.Build(t), 1, "--in-memory", "--set", "notify-keyspace-events=KAn")
	for shard := range 2 {
		p.want(shard, "FUNCTION LOAD REPLACE", "^jobs$", moveJobs)
		p.do(shard, "FT.CREATE ix PREFIX 1 {b}doc SCHEMA n NUMERIC")
	}
	p.session(0, "FCALL doom@id 1 n{b}", "HSET {b}doc n 1")
	p.await(0, "TRIGGER DEAD doomed LIST", "no luck")
	blocked, channel := p.session(0), p.session(0, "SSUBSCRIBE news{b}")
	blocked.Send("BLPOP list{b} 0")
	watcher, cache := p.session(0, "WATCH absent{b}"), p.session(0)
	id := cache.Do("CLIENT ID").Text
	cache.Send("SUBSCRIBE __redis__:invalidate")
	p.receive(cache, "subscribe")
	p.session(0, "CLIENT TRACKING ON REDIRECT "+id, "GET n{b}")
	events := []*proctest.Conn{p.session(0, "PSUBSCRIBE *doc"), p.session(1, "PSUBSCRIBE *doc")}
	_, stream := p.replica(1)

	p.move(0, "3300 3300", "success")
	if text, err := io.ReadAll(stream); err != nil || strings.Contains(string(text), "doc") {
		t.Errorf("a replica must see no import, and sync again after it: %q, %v", text, err)
	}
	p.receive(blocked, "MOVED 3300 "+p.Addr(1, 0))
	p.receive(channel, "sunsubscribe news{b} 0")
	p.receive(cache, "n{b}")
	for _, c := range events {
		c.Send("PING")
		p.receive(c, "pong")
	}
	p.want(1, "FCALL doom@id 1 n{b}", "^1$")
	p.want(1, "INFO", "protected_keys:1")
	p.want(1, "TRIGGER DEAD doomed LIST", "no luck")
	p.want(1, "FT.SEARCH ix * NOCONTENT", `^\[1 .b.doc\]$`)
	p.want(0, "TRIGGER DEAD doomed LIST", `^\[\]$`)
	p.want(0, "TRIGGER JOBS tick 0", `^\[0 \[\]\]$`)
	ticks := p.do(1, "SCARD ticks{b}").Integer()
	proctest.Await(t, "the cron", func() bool { return p.do(1, "SCARD ticks{b}").Integer() > ticks })

	p.move(1, "3300 3300", "success")
	p.want(0, "EXISTS twice{b}", "^0$")
	watcher.Send("MULTI")
	p.receive(watcher, "OK")
	watcher.Want("nil", "EXEC") // WATCH must not survive a move and a move back
}

// Scripts that are preempted follow each other without a gap, on another slot and on the moving one.
func TestMoveBetweenSlowScripts(t *testing.T) {
	t.Parallel()
	p := startMovePair(t, proctest.Build(t), 1, "--in-memory")
	var stop, killing atomic.Bool
	var writers sync.WaitGroup
	defer func() { stop.Store(true); writers.Wait() }()
	const script = "redis.call('INCR', KEYS[1]) for i = 1, 3e6 do end return redis.call('INCR', KEYS[1])"
	for _, key := range []string{"n{b}", "n{c}"} {
		writers.Go(func() {
			w := &moveWriter{movePair: p, killing: &killing}
			for want, last := 2, false; !last; want += 2 {
				last = stop.Load()
				if v, err := w.call([]string{"EVAL", script, "1", key}); err != nil || v.Integer() != want {
					t.Errorf("%s is %v (%v), want %d", key, v, err, want)
					return
				}
			}
		})
	}
	p.move(0, "3300 3300", "success")
	p.move(1, "3300 3300", "success")
}

func TestMoveRefusals(t *testing.T) {
	t.Parallel()
	p := startMovePair(t, proctest.Build(t), 1, "--in-memory", "--set", "maxmemory-policy=allkeys-lru")
	self, other := " NODE "+p.do(0, "CLUSTER MYID").String(), " NODE "+p.do(1, "CLUSTER MYID").String()
	for args, want := range map[string]string{
		"1 2": "syntax error", "3 2" + other: "greater than", "1 20000" + other: "out of range", "1 2 3" + other: "out of range",
		"1 2 NODE x": "Invalid node name", "1 2 NODE " + strings.Repeat("a", 40): "Unknown node name", "1 2" + self: "this node",
		"1 5 4 6" + other: "4-6 overlaps with previous range 1-5", "1 2" + other + " SLOTSRANGE 9000 9000" + other: "not served",
	} {
		p.want(0, "CLUSTER MIGRATESLOTS SLOTSRANGE "+args, want)
	}
	p.want(0, "CLUSTER GETSLOTMIGRATIONS", `^\[\]$`)
	p.want(0, "CLUSTER CANCELSLOTMIGRATIONS", "No migrations ongoing")
	user := p.session(0, "ACL SETUSER app on nopass +@all -@admin", "AUTH app x")
	user.Send("CLUSTER MIGRATESLOTS SLOTSRANGE 1 2" + other)
	p.receive(user, "NOPERM")

	p.session(1, "SETRANGE big{a} 30000000 x")
	p.session(0, "SETRANGE big{b} 30000000 x", "CONFIG SET max-unit-bytes 1mb proto-max-bulk-len 1mb")
	p.want(0, "CLUSTER SLOT-STATS ORDERBY memory-bytes LIMIT 1", `^\[\[3300 \[key-count 1 memory-bytes 3\d{7}\]\]\]$`)
	p.want(1, "CONFIG SET maxmemory 55mb", "OK")
	if s := p.move(0, "3300 3300", "failed"); !strings.Contains(s["message"].String(), "memory") || s["bytes_copied"].Integer() != 0 {
		t.Error(s)
	}
	p.want(1, "DBSIZE", "^1$")
	p.want(1, "CONFIG SET maxmemory 0", "OK")
	p.move(0, "3300 3300", "success")
	p.want(1, "GETRANGE big{b} 30000000 -1", "^x$")
}

// stall starts a move, and pauses the source when the target has some keys.
func (p movePair) stall(keys int) {
	p.t.Helper()
	source, target := p.session(0), p.session(1)
	step := [][]string{{"CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", "3300", "3300", "NODE", p.do(1, "CLUSTER MYID").String()}}
	for {
		source.DoAll(append(step, []string{"CLIENT", "PAUSE", "60000", "WRITE"})...)
		if int(target.Number("slot_hidden_keys")) >= keys {
			return
		}
		if source.Number("slot_moves_active") == 0 {
			p.t.Fatal("the move has ended")
		}
		// In one pipeline with the next pause, so that the move takes few steps however slow this client is.
		step = [][]string{{"CLIENT", "UNPAUSE"}, {"BLPOP", "absent{c}", "0.001"}}
	}
}

func TestMoveInterrupted(t *testing.T) {
	t.Parallel()
	p := startMovePair(t, proctest.Build(t), 1, "--appendfsync", "no")
	p.want(0, "EVAL", "^1$", "for i = 1, 60000 do redis.call('SET', 'moving{b}' .. i, ARGV[1]) end return 1", "1", "b", strings.Repeat("v", 100))
	p.session(1, "SET own{a} 1")
	ends := func(pattern string) {
		t.Helper()
		p.do(0, "CLIENT UNPAUSE")
		p.settle()
		p.want(0, "CLUSTER GETSLOTMIGRATIONS", `^\[\[[^\]]*`+pattern)
	}

	p.stall(15_000)
	for line, want := range map[string]string{
		"DBSIZE": "^1$", "KEYS *": `^\[own.a.\]$`, "SCAN 0 COUNT 1000000": `^\[0 \[own.a.\]\]$`, "RANDOMKEY": "^own",
		"INFO keyspace": "keys=1,", "CLUSTER COUNTKEYSINSLOT 3300": "^0$", "CLUSTER GETKEYSINSLOT 3300 1": `^\[\]$`,
		"GET moving{b}1": "^MOVED", "REPLICAOF " + strings.Replace(p.Addr(0, 0), ":", " ", 1): "while slots are moving",
	} {
		p.want(1, line, want)
	}
	p.want(1, "CONFIG SET maxmemory-policy allkeys-lru maxmemory", "OK", fmt.Sprint(int(p.session(1).Number("used_memory"))-1<<20))
	p.want(1, "INCR own{a}", "^2$")
	p.want(1, "CONFIG SET maxmemory 0", "OK")
	if rdb, _ := p.replica(1); strings.Contains(rdb, "moving") || !strings.Contains(rdb, "own{a}") {
		t.Errorf("the snapshot is %.200q", rdb)
	}
	p.want(0, "CLUSTER MIGRATESLOTS SLOTSRANGE 3000 4000 NODE x", "already migrating slot 3300")
	p.want(0, "CLUSTER CANCELSLOTMIGRATIONS", "OK")
	ends("cancelled")

	p.stall(1)
	p.want(1, "FLUSHALL", "OK")
	ends("flushed")
	p.want(0, "DBSIZE", "^60000$")

	p.stall(1)
	flush := p.session(0)
	flush.Send("FLUSHDB")
	ends("flushed")
	p.receive(flush, "OK")
	p.want(1, "DBSIZE", "^0$")
}
