package server

import (
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/delay"
)

// plantedDelay is the length of a planted delay. It passes on the server's clock only, and dwarfs any real delay of the test.
const plantedDelay = time.Hour

// victim is a client whose script is delayed.
type victim struct {
	*wire
	s         *Server
	sha, call string
	skipped   atomic.Int64
}

func newVictim(t *testing.T, s *Server, command string) *victim {
	v := &victim{wire: newWire(t, s.Dial()), s: s}
	v.sha = strings.Trim(v.do(`SCRIPT LOAD "return redis.call('`+command+`', KEYS[1])"`), `"`)
	v.call = "EVALSHA " + v.sha + " 1 k"
	s.Do(func() {
		now := s.env.Nanotime
		s.env.Nanotime = func() int64 { return now() + v.skipped.Load() }
		s.clock.Use(func() int64 { return time.Now().UnixMicro() }) // makes delays.at read Nanotime
		s.scripts.Limits.BusyAfter, s.scripts.Limits.MaxRuntime = 0, 0
	})
	v.skip()      // the store's goroutine keeps the old clock, whose readings are now too old to be used
	for range 3 { // iterations after which that skip no longer counts
		s.Do(func() {})
	}
	return v
}

func (v *victim) skip() { v.skipped.Add(int64(plantedDelay)) }

// sendToBusyLoop sends the call, and returns when it is in the inbox.
func (v *victim) sendToBusyLoop() {
	v.send(v.call)
	for n := 0; n == 0; runtime.Gosched() {
		v.s.inbox.mu.Lock()
		n = len(v.s.inbox.arrivals)
		v.s.inbox.mu.Unlock()
	}
}

// blames reads the reply, and checks that SCRIPT STATS gives about want to one cause and nothing to the others, until it is reset.
func (v *victim) blames(culprit delay.Cause, want time.Duration) {
	v.t.Helper()
	v.read()
	stats := v.do("SCRIPT STATS " + v.sha)
	for cause := range delay.Causes {
		var total, longest, long int64
		_, fields, _ := strings.Cut(stats, fmt.Sprintf("%q [", cause))
		if _, err := fmt.Sscanf(fields, `"usec" %d "max_usec" %d "over_1ms" %d`, &total, &longest, &long); err != nil {
			v.t.Fatalf("%v in %s: %v", cause, stats, err)
		}
		got := (time.Duration(total) * time.Microsecond).Round(time.Minute)
		if longest != total || cause == culprit && (got != want || long != 1) || cause != culprit && got != 0 {
			v.t.Errorf("%v: %v, max %d us, %d long; want %v for %v only", cause, got, longest, long, want, culprit)
		}
	}
	v.expect("SCRIPT STATS RESET", "OK")
	if got := v.do("SCRIPT STATS " + v.sha); strings.Count(got, `["usec" 0 "max_usec" 0 "over_1ms" 0]`) != int(delay.Causes) {
		v.t.Errorf("after a reset: %s, want no waits", got)
	}
}

func TestDelayBySlowFsync(t *testing.T) { delayBySlowCommit(t, "always", delay.Fsync) }
func TestDelayBySlowWrite(t *testing.T) { delayBySlowCommit(t, "everysec", delay.Store) }

func delayBySlowCommit(t *testing.T, policy string, cause delay.Cause) {
	m := newMemoryStore()
	m.auto = true
	v := newVictim(t, startStored(t, m), "INCR")
	v.s.Do(func() { v.s.config.AppendFsync = policy })
	v.s.Do(func() { m.auto = false })
	for len(m.commits) > 0 {
		<-m.commits
	}
	v.send(v.call)
	<-m.commits
	// A slow call is committed in the middle of its turn, and waits for the loop until that ends.
	v.s.await(t, "the next turn", func() bool { return len(v.s.gate.held) > 0 })
	v.skip()
	m.sync()
	v.blames(cause, plantedDelay)
}

// stallingStore runs stall inside the next inline commit.
type stallingStore struct {
	*memoryStore
	stall func()
}

func (m *stallingStore) CommitInline(seq uint64, _ bool) func() {
	m.Commit(seq)
	stall := m.stall
	m.stall = nil
	return stall
}

func TestDelayByInlineFsyncOfAnother(t *testing.T) { delayByInlineCommit(t, "always", delay.Fsync) }
func TestDelayByInlineWriteOfAnother(t *testing.T) { delayByInlineCommit(t, "everysec", delay.Store) }

func delayByInlineCommit(t *testing.T, policy string, cause delay.Cause) {
	m := newMemoryStore()
	m.auto = true
	v := newVictim(t, startStored(t, m), "GET")
	v.s.Do(func() { v.s.config.AppendFsync = policy })
	v.s.Do(func() {
		v.sendToBusyLoop()
		v.s.threads.spareCore = false // otherwise the loop would not commit while a command waits
		v.s.commits.inline = &stallingStore{m, v.skip}
		v.s.ownUnit(func() { v.s.ks.DB(0).SetInt([]byte("other"), 1, engine.NoTTL) })
	})
	v.blames(cause, plantedDelay/2)
}

func TestDelayByBusyLoop(t *testing.T) {
	v := newVictim(t, startServer(t, nil), "GET")
	v.s.Do(func() {
		v.sendToBusyLoop()
		v.skip()
	})
	v.blames(delay.Loop, plantedDelay/2)
}

func TestDelayByConflictingScript(t *testing.T) {
	s := startServer(t, nil)
	v := newVictim(t, s, "INCR")
	slow := &slowScript{newWire(t, s.Dial()), s}
	slow.send(`EVAL "redis.call('SET', 'k', 1) ` + untilGo + `" 0`)
	for preempted := false; !preempted; {
		s.Do(func() { preempted = s.preempt.depth > 0 })
	}
	v.send(v.call)
	for waits := false; !waits; {
		s.Do(func() { waits = len(s.preempt.waits) > 0 })
	}
	v.skip()
	slow.end()
	v.blames(delay.Script, plantedDelay)
}

// during runs f once, inside the script that next calls a command.
func (v *victim) during(f func()) {
	v.s.Do(func() {
		after := v.s.env.AfterCall
		v.s.env.AfterCall = func(*command.Ctx, int64) {
			v.s.env.AfterCall = after
			f()
		}
	})
}

func TestDelayByScriptThatBlocksTheLoop(t *testing.T) {
	v := newVictim(t, withConfig(t, map[string]string{"script-concurrency": "no"}), "GET")
	v.during(func() {
		v.sendToBusyLoop()
		v.skip()
	})
	newWire(t, v.s.Dial()).do(`EVAL "redis.call('PING')" 0`)
	v.blames(delay.Script, plantedDelay/2)
}

func TestDelayByCollection(t *testing.T) {
	v := newVictim(t, startServer(t, nil), "GET")
	v.during(func() { v.s.delays.timeCollection(v.skip)() })
	v.send(v.call)
	v.blames(delay.GC, plantedDelay)
}

func TestDelayByRaft(t *testing.T) {
	for name, reads := range map[string]string{"INCR": "lease", "GET": "quorum"} {
		c := newFakeCluster(t, 3, nil)
		c.dial(0).until("OK", "SET k 1")
		c.dial(0).until("OK", "CONFIG SET cluster-reads "+reads)
		v := newVictim(t, c.nodes[0].server, name)
		c.hold()
		c.waits(v.wire, v.call)
		v.skip()
		c.release()
		v.blames(delay.Raft, plantedDelay)
	}
}

func TestDelayIgnoresBlockingCommands(t *testing.T) {
	v := newVictim(t, startServer(t, nil), "GET")
	fmt.Fprintf(v.conn, "BLPOP list 0\r\n%s\r\n", v.call)
	other := newWire(t, v.s.Dial())
	for !strings.Contains(other.do("INFO clients"), "blocked_clients:1") {
		runtime.Gosched()
	}
	v.skip()
	other.do("LPUSH list x")
	v.read()
	v.blames(delay.Causes, 0)
}
