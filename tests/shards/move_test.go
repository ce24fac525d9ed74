package shards

// Slot moves under random writes and kill -9. An unsharded server gets the same calls, and must give the same replies and
// end with the same digest. Retries carry call ids, so a lost record shows as a call that ran twice.

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

var moveRounds = flag.Int("move-rounds", 0, "further moves, each with kill -9")

// movePair is a cluster of two shards.
type movePair struct {
	*proctest.Shards
	t *testing.T
}

func startMovePair(t *testing.T, bin string, machines int, args ...string) movePair {
	return movePair{proctest.StartShards(t, bin, 2, machines, append(args, "--set", "enable-debug-command=yes")...), t}
}

// do runs a command on the leader of a shard. An error is a reply like any other.
func (p movePair) do(shard int, line string, more ...string) resp.Value {
	c := proctest.DialClient(p.t, p.LeaderAddr(p.t, shard))
	defer c.Close()
	v, err := c.Do(append(strings.Fields(line), more...)...)
	if err != nil {
		return resp.ErrorValue(err)
	}
	return v
}

func (p movePair) matches(shard int, line, pattern string, more ...string) error {
	if got := p.do(shard, line, more...).String(); !regexp.MustCompile(pattern).MatchString(got) {
		return fmt.Errorf("shard %d: %s: got %.900q, want %s", shard, line, got, pattern)
	}
	return nil
}

func (p movePair) want(shard int, line, pattern string, more ...string) {
	p.t.Helper()
	if err := p.matches(shard, line, pattern, more...); err != nil {
		p.t.Fatal(err)
	}
}

func (p movePair) await(shard int, line, pattern string, more ...string) {
	p.t.Helper()
	proctest.Eventually(p.t, func() error { return p.matches(shard, line, pattern, more...) })
}

func (p movePair) start(from int, ranges string) {
	p.t.Helper()
	p.await(from, "CLUSTER MIGRATESLOTS SLOTSRANGE "+ranges+" NODE", "OK", p.do(1-from, "CLUSTER MYID").String())
}

// settle waits until no move and no hidden key is left.
func (p movePair) settle() {
	p.t.Helper()
	for _, shard := range []int{0, 1, 0} {
		p.await(shard, "INFO cluster", `(?s)moves_active:0.*in_doubt:0.*hidden_keys:0`)
	}
}

// move returns the move's entry in GETSLOTMIGRATIONS.
func (p movePair) move(from int, ranges, state string) map[string]resp.Value {
	p.t.Helper()
	p.start(from, ranges)
	p.settle()
	status := respclient.Fields(p.do(from, "CLUSTER GETSLOTMIGRATIONS").Array()[0])
	if status["state"].String() != state {
		p.t.Fatalf("want state %s: %v", state, status)
	}
	return status
}

const moveLibrary = `#!lua name=moved
local once = redis.register_timer{name = 'once', callback = function(e) redis.call('INCR', e.key) end}
redis.register_consumer{name = 'sum', prefix = 'stream', callback = function(e) redis.call('INCR', 'consumed' .. e.key) end}
redis.register_trigger{name = 'count', prefix = 'hash', callback = function(e) redis.call('INCR', 'changed' .. e.key) end}
redis.register_function('apply', function(keys, args)
  if args[1] == 'TIMER' then once.after(args[2], tonumber(args[3])) return 0 end
  local reply = redis.pcall(unpack(args))
  return {redis.call('INCR', keys[1]), type(reply) == 'table' and reply.err or reply}
end)`

// In these, # is a hash tag, % a random number, & a serial number and ~ a text of random length.
const moveWrites = `SET text# ~;APPEND text# ~;SETRANGE long# %00 ~;SETBIT bits# %000 1;DEL text#;PFADD hll# &
PEXPIREAT text# 9000000000%;PEXPIRETIME text#;HSET hash# % ~;HDEL hash# %;HPEXPIREAT hash# 9000000000% FIELDS 1 %
HPEXPIRETIME hash# FIELDS 1 %;SADD set# % ~;SREM set# %;ZADD zset# % ~ % &;ZPOPMIN zset#;RPUSH list# ~ ~ ~;LPOP list#
RENAME list# other#;RENAME other# list#;COPY hash# copy# REPLACE;COPY zset# zset# DB 3 REPLACE;XADD stream# &-0 f ~
XGROUP CREATE stream# g 0;XREADGROUP GROUP g c% COUNT 1 STREAMS stream# >;XACK stream# g %-0;XPENDING stream# g
BF.ADD bloom# &;BF.CARD bloom#;JSON.SET json# $ [] NX;JSON.ARRAPPEND json# $ "~";TIMER timer#& %`

// moveWriter follows MOVED. Only while processes are being killed does it tolerate anything else.
type moveWriter struct {
	movePair
	conn    *respclient.Client
	killing *atomic.Bool
}

func (w *moveWriter) call(args []string) (v resp.Value, err error) {
	addr, retry := w.Addr(0, 0), time.NewTicker(testwait.Workload(10*time.Millisecond))
	defer retry.Stop()
	for end := time.Now().Add(testwait.Timeout); time.Now().Before(end); {
		if w.conn == nil {
			w.conn, err = respclient.Dial(w.t.Context(), addr)
		}
		if w.conn != nil {
			if v, err = w.conn.Do(args...); err == nil {
				break
			}
			w.conn.Close()
			w.conn = nil
		}
		if words := strings.Fields(err.Error()); words[0] == "MOVED" {
			addr = words[2]
			continue
		}
		if !w.killing.Load() || w.t.Context().Err() != nil {
			break
		}
		addr = w.Addr(rand.IntN(2), rand.IntN(len(w.Addrs)))
		<-retry.C
	}
	return v, err
}

func (w *moveWriter) run(seed int, oracle *respclient.Client, calls *atomic.Int64, stop *atomic.Bool) {
	rng := rand.New(rand.NewPCG(uint64(seed), 0))
	writes, tag := strings.Split(strings.ReplaceAll(moveWrites, "\n", ";"), ";"), fmt.Sprintf("{%d}", seed)
	for n := 100; !stop.Load(); n++ {
		line := strings.NewReplacer("#", tag, "%", fmt.Sprint(100+rng.IntN(40)), "&", fmt.Sprint(n),
			"~", strings.Repeat("x", 1<<rng.IntN(13))).Replace(writes[rng.IntN(len(writes))])
		args := strings.Fields(fmt.Sprintf("FCALL apply@%d.%d 1 fence%s %s", seed, n, tag, line))
		got, err := w.call(args)
		want, err2 := oracle.Do(args...)
		if err = errors.Join(err, err2); err != nil || got.String() != want.String() {
			w.t.Errorf("%.80s: got %.200s, want %.200s: %v", line, got, want, err)
			return
		}
		calls.Add(1)
	}
}

func TestMoveUnderWrites(t *testing.T) {
	t.Parallel()
	bin := proctest.Build(t)
	t.Run("single", func(t *testing.T) {
		t.Parallel()
		moveUnderWrites(startMovePair(t, bin, 1, "--appendfsync", "everysec"), bin)
	})
	t.Run("raft", func(t *testing.T) {
		t.Parallel()
		moveUnderWrites(startMovePair(t, bin, 3), bin)
	})
}

func moveUnderWrites(p movePair, bin string) {
	t, oracle := p.t, proctest.Start(p.t, bin, "--in-memory", "--set", "enable-debug-command=yes")
	if _, err := proctest.Do(oracle, "FUNCTION", "LOAD", moveLibrary); err != nil {
		t.Fatal(err)
	}
	p.await(0, "FUNCTION LOAD REPLACE", "^moved$", moveLibrary)
	p.await(1, "FUNCTION LOAD REPLACE", "^moved$", moveLibrary)
	var calls atomic.Int64
	var stop, killing atomic.Bool
	var writers sync.WaitGroup
	finish := func() { stop.Store(true); writers.Wait() }
	defer finish()
	killing.Store(len(p.Addrs) > 1) // leaderships still move to their preferred nodes
	for seed := range 6 {
		c := proctest.DialClient(p.t, oracle)
		writers.Go(func() { (&moveWriter{movePair: p, killing: &killing}).run(seed, c, &calls, &stop) })
	}
	progress := func() {
		n := calls.Load()
		proctest.Await(t, "more calls", func() bool { return calls.Load() > n+200 || t.Failed() })
	}
	owner := func() int { // of the lower half, which is all that moves
		if p.matches(0, "INFO cluster", "shard_slots:0") == nil {
			return 1
		}
		return 0
	}
	moveFrom := func(shard int) {
		proctest.Eventually(t, func() error {
			if owner() == shard {
				p.start(shard, "0 8191")
				p.settle()
			}
			if owner() != shard {
				return nil
			}
			err := fmt.Errorf("the move failed: %.600s", p.do(shard, "CLUSTER GETSLOTMIGRATIONS"))
			if !killing.Load() {
				t.Fatal(err)
			}
			return err
		})
	}
	for round := 0; round < 4+*moveRounds && !t.Failed(); round++ {
		progress()
		from := owner()
		if round < 2 {
			moveFrom(from)
			continue
		}
		killing.Store(true)
		p.killDuringMove(from, (from+round)%2)
	}
	progress()
	finish()
	moveFrom(0)
	for machine := range p.Addrs {
		proctest.Eventually(t, func() error {
			want, _ := proctest.Do(oracle, "DEBUG", "DIGEST")
			got, err := proctest.Do(p.Addr(1, machine), "DEBUG", "DIGEST")
			info, _ := proctest.Do(p.Addr(0, machine), "INFO", "cluster", "keyspace")
			if err != nil || got != want || strings.Contains(info, "keys=") || !strings.Contains(info, "hidden_keys:0") {
				return fmt.Errorf("machine %d: digest %s (%v), want %s; the other shard: %s", machine, got, err, want, info)
			}
			return nil
		})
	}
}

// killDuringMove kills a leader when the move has reached a random state.
func (p movePair) killDuringMove(from, victim int) {
	c, addr := proctest.DialClient(p.t, p.LeaderAddr(p.t, from)), p.LeaderAddr(p.t, victim)
	early := []string{"queued connecting", "queued connecting copying", "queued connecting copying frozen"}[rand.IntN(3)]
	p.start(from, "0 8191")
	state, message := "", ""
	for strings.Contains(early, state) {
		v, _ := c.Do("CLUSTER", "GETSLOTMIGRATIONS")
		if len(v.Array()) == 0 {
			break
		}
		status := respclient.Fields(v.Array()[0])
		state, message = status["state"].String(), status["message"].String()
	}
	watch := proctest.DialClient(p.t, addr)
	p.KillShard(p.t, addr)
	_, _ = watch.Receive() // returns when the process has gone
	p.settle()
	p.t.Logf("killed shard %d while the move from %d was %s %s", victim, from, state, message)
	p.AwaitWhole(p.t)
}
