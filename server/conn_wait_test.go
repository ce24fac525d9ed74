package server

import (
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/evald/evald/engine/datatype/search"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// A waitRig is a group of two, with a client whose pipeline is `command; ECHO end`.
type waitRig struct {
	*testing.T
	group  *fakeCluster
	excess atomic.Int64
	reads  sync.Mutex
	admin  *wire // on the first leader

	s       *Server // of the client
	client  *wire
	conn    *conn
	release func()
}

// slowReads delays ReadIndex while its mutex is held.
type slowReads struct {
	congested
	mu *sync.Mutex
}

func (s slowReads) ReadIndex(ready func(bool)) {
	go func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.congested.ReadIndex(ready)
	}()
}

type waitCase struct {
	reason  waitReason
	node    int
	command string
	begin   func(r *waitRig) (release func())

	afterClose, beforeShutdown bool // the pipeline is sure to run
}

var waitCases = map[string]waitCase{
	"key": {reason: forKey, command: "BLPOP list 0", begin: func(r *waitRig) func() {
		return func() { r.admin.send("RPUSH list x") }
	}},
	"pause": {reason: forPause, command: "INCR a", begin: func(r *waitRig) func() {
		r.admin.expect("CLIENT PAUSE 1000000 WRITE", "OK")
		return func() { r.admin.send("CLIENT UNPAUSE") }
	}},
	"script": {reason: forScript, command: "INCR a", afterClose: true, begin: func(r *waitRig) func() {
		script := startSlow(r.T, r.s, "redis.call('GET', 'a')", "return 7")
		return func() {
			if got := script.end(); got != "7" {
				r.Errorf("the script's reply is %s, want 7", got)
			}
		}
	}},
	"checkpoint": {reason: forCheckpoint, command: "INCR a", afterClose: true, begin: func(r *waitRig) func() {
		r.s.Do(r.s.paused.freeze)
		return func() { r.s.Do(r.s.paused.thaw) }
	}},
	"backlog": {reason: forBacklog, command: "INCR a", afterClose: true, begin: func(r *waitRig) func() {
		r.excess.Store(maxExcess + 1)
		return func() { r.excess.Store(0); r.s.Wake() }
	}},
	"indexes": {reason: forIndexes, command: "INCR a", afterClose: true, begin: func(r *waitRig) func() {
		r.s.Do(func() { r.s.config.MaxMemory = 1 << 40 })
		r.s.setIndexWork(search.Pending{Wait: true})
		return func() { r.s.setIndexWork(search.Pending{}) }
	}},
	"value": {reason: forValue, command: "GATE.PASS gate", afterClose: true, begin: func(r *waitRig) func() {
		r.admin.expectArgs(`"gate"`, "FUNCTION", "LOAD", gateModule)
		r.admin.expect("GATE.CLOSE gate", "OK")
		return func() { r.admin.send("SET open 1") }
	}},
	"own commit": {reason: forOwnCommit, command: "INCR b\r\nINCR a", afterClose: true, begin: func(r *waitRig) func() {
		r.excess.Store(1)
		r.group.hold()
		return r.group.release
	}},
	"leader": {reason: forLeader, command: "INCR a", begin: func(r *waitRig) func() {
		r.group.depose()
		r.s.await(r, "the step-down", func() bool { return !r.s.member.leads })
		return func() { r.group.elect(1) }
	}},
	"read index": {reason: forReadIndex, node: 1, command: "GET a", afterClose: true, begin: func(r *waitRig) func() {
		r.client.expect("READONLY", "OK")
		r.s.Do(func() { r.s.config.ClusterReads = "quorum" })
		r.reads.Lock()
		release := sync.OnceFunc(r.reads.Unlock)
		r.Cleanup(release)
		return release
	}},
	"task": {reason: forTask, node: 1, command: "CONFIG SET maxmemory-policy allkeys-lru loglevel notice", afterClose: true,
		beforeShutdown: true, begin: func(r *waitRig) func() {
			r.group.hold()
			return r.group.release
		}},
}

func newWaitRig(t *testing.T, w waitCase) *waitRig {
	r := &waitRig{T: t}
	r.group = newFakeCluster(t, 2, func(o *Options) {
		open := o.OpenStore
		o.Config["busy-reply-threshold"], o.Config["shutdown-timeout"], o.Config["cluster-election-timeout"] = "600000", "600", "60000"
		o.OpenStore = func(dir, fsync string) (Store, error) {
			store, err := open(dir, fsync)
			return slowReads{congested{store.(*fakeNode), &r.excess}, &r.reads}, err
		}
	})
	r.admin = r.group.dial(0)
	r.admin.until("OK", "SET a 0")
	r.s, r.client = r.group.running(w.node), r.group.dial(w.node)
	r.s.await(t, "the load", func() bool { return !r.s.env.Loading })
	r.client.expect("CLIENT SETNAME waiter", "OK")
	r.s.Do(func() {
		r.conn = r.s.clients.all[slices.IndexFunc(r.s.clients.all, func(c *conn) bool { return c.Name == "waiter" })]
		r.s.housekeeping.next = r.s.clock.Uptime + 3_600_000 // no timeout depends on the machine
	})
	r.release = w.begin(r)
	r.client.sendRaw(w.command + "\r\nECHO end\r\n")
	r.s.await(t, "the wait", func() bool { return r.conn.wait.reason == w.reason })
	return r
}

func (w *wire) sendRaw(text string) {
	w.t.Helper()
	if _, err := io.WriteString(w.conn, text); err != nil {
		w.t.Fatal(err)
	}
}

// completes reports whether the pipeline gets all of its replies, none of which may be an error.
func (w *wire) completes() bool {
	w.t.Helper()
	for {
		got, err := w.next()
		if isTimeout(err) || strings.HasPrefix(got, "-") {
			w.t.Fatalf("the client reads %q and %v", got, err)
		}
		if err != nil || got == `"end"` {
			return err == nil
		}
	}
}

// runsAfter ends the connection, and then the wait.
func (r *waitRig) runsAfter(end func() error, want bool) {
	if err := end(); err != nil {
		r.Fatal(err)
	}
	r.s.await(r, "the end of the input", func() bool { return r.conn.inputDone || r.conn.flags&(hungUp|closed) != 0 })
	r.release()
	r.s.await(r, "the close", func() bool { return r.conn.flags&closed != 0 })
	if ran := r.conn.last.Name == "echo"; ran != want {
		r.Errorf("the pipeline has run: %v, want %v", ran, want)
	}
}

func (r *waitRig) mustComplete(want bool) {
	if got := r.client.completes(); got != want {
		r.Errorf("the client has all replies: %v, want %v", got, want)
	}
}

var waitEndings = map[string]func(r *waitRig, w waitCase){
	"close": func(r *waitRig, w waitCase) { r.runsAfter(r.client.conn.Close, w.afterClose) },
	"reset": func(r *waitRig, w waitCase) {
		_ = tcpOf(r.client.conn).SetLinger(0)
		r.runsAfter(r.client.conn.Close, w.afterClose)
	},
	"half close": func(r *waitRig, w waitCase) {
		r.runsAfter(tcpOf(r.client.conn).CloseWrite, w.afterClose)
		r.mustComplete(w.afterClose)
	},
	"long half close": func(r *waitRig, w waitCase) {
		release := r.release
		r.release = func() {
			r.s.Do(func() { r.s.clients.endIfIdle(r.conn, 2*halfClosedTimeout) })
			release()
		}
		r.runsAfter(tcpOf(r.client.conn).CloseWrite, w.afterClose)
		r.mustComplete(w.reason == forScript)
	},
	"timeout": func(r *waitRig, _ waitCase) {
		r.s.Do(func() {
			r.s.config.Timeout = 1
			r.s.clients.endIfIdle(r.conn, 2000)
		})
		r.release()
		r.mustComplete(true)
	},
	"failover": func(r *waitRig, w waitCase) {
		leader, done := r.group.running(0), make(chan error, 1)
		if w.reason == forTask {
			leader.await(r, "the command", func() bool { return leader.commits.newest > leader.gate.durable })
		}
		leader.Do(func() { leader.leadership.transfer(0, func(err error) { done <- err }) })
		if w.reason == forPause {
			<-done
		}
		r.release()
		r.mustComplete(true)
	},
	"shutdown": func(r *waitRig, w waitCase) {
		r.s.Do(func() { r.s.stop("the test"); r.s.stopRequested() })
		if w.beforeShutdown || w.reason == forScript || w.reason == forOwnCommit {
			r.release()
		}
		completed := r.client.completes()
		<-r.s.ending.done
		if w.beforeShutdown && !completed {
			r.Error("the shutdown has left a started command without a reply")
		}
		if w.node == 0 && w.reason != forLeader { // the leadership was transferred, and a write has its reply
			r.group.dial(1).until(map[bool]string{false: `"0"`, true: `"1"`}[completed], "GET a")
		}
	},
}

func TestEveryWaitMeetsEveryEnding(t *testing.T) {
	covered := []waitReason{notWaiting, forStandIns, forBatch, forTurn} // no test can prolong these
	covered = append(covered, forStream)                                // only links wait for it: see cluster_stream_test.go
	for name, w := range waitCases {
		covered = append(covered, w.reason)
		for ending, check := range waitEndings {
			t.Run(name+"/"+ending, func(t *testing.T) { check(newWaitRig(t, w), w) })
		}
	}
	for reason := range waitReasons {
		if !slices.Contains(covered, reason) {
			t.Errorf("wait reason %d has no case", reason)
		}
	}
}

// Redis has three of the waits. Its script cannot wait for a signal, so that one runs for 0.3 s.
func TestWaitsEndAsInRedis(t *testing.T) {
	testtier.Slow(t)
	const script = `EVAL "local function now() local t = redis.call('TIME') return t[1] + t[2] / 1e6 end ` +
		`local from = now() while now() < from + 0.3 do end" 0`
	for name, around := range map[string][2]string{
		"key": {"PING", "RPUSH list x"}, "pause": {"CLIENT PAUSE 1000000 WRITE", "CLIENT UNPAUSE"}, "script": {script, "PING"},
	} {
		for _, ending := range []string{"close", "half close", "timeout"} {
			t.Run(name+"/"+ending, func(t *testing.T) {
				addr, want := redistest.Start(t, "--timeout", "1"), waitCases[name].afterClose
				admin, client := newWire(t, dialNet(t, addr)), newWire(t, dialNet(t, addr))
				client.expect("PING", "PONG")
				if admin.send(around[0]); name != "script" {
					admin.read()
				}
				switch client.sendRaw(waitCases[name].command + "\r\nECHO end\r\n"); ending {
				case "close":
					client.conn.Close()
				case "half close":
					_ = tcpOf(client.conn).CloseWrite()
				default:
					want = true
				}
				newWire(t, dialNet(t, addr)).ended() // by the timeout, so the client's has passed too
				admin = newWire(t, dialNet(t, addr))
				admin.do(around[1])
				if ending != "close" && client.completes() != want || strings.Contains(admin.do("INFO commandstats"), "cmdstat_echo") != want {
					t.Errorf("Redis differs from evald, for which the pipeline runs: %v", want)
				}
			})
		}
	}
}
