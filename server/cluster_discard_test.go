package server

// A change of leader is invisible to a client or closes it, and nothing remembers a discarded write.

import (
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/scripts"
)

// uncommitted sends a pipeline to the leader, which holds its commits, and waits until the first write has been proposed.
func (c *fakeCluster) uncommitted(w *wire, lines string) {
	c.t.Helper()
	c.proposes(w, func() { w.pipeline(lines) })
}

// depose0 lets node 1 lead, and waits until node 0 follows it.
func (c *fakeCluster) depose0() {
	c.elect(1)
	s := c.running(0)
	s.await(c.t, "the step-down", func() bool { return !s.member.leads })
	c.release()
}

func TestSteppingDownClosesClientsOfDiscardedWrites(t *testing.T) {
	c := repairingCluster(t)
	idle, waiting := c.dial(0), c.dial(0)
	idle.until("OK", "SET k v")
	idle.pipeline("CLIENT REPLY OFF; SET committed 1; CLIENT REPLY ON")
	idle.reads("OK")
	waiting.send("BLPOP other 0")
	idle.untilContains("blocked_clients:1", "INFO clients", 1)
	c.hold()
	var lost []*wire
	for _, lines := range []string{
		"CLIENT REPLY OFF; RPUSH l 1; CLIENT REPLY ON",
		"CLIENT REPLY OFF; RPUSH l 2",
		"CLIENT REPLY SKIP; RPUSH l 3",
		"CLIENT REPLY SKIP; XADD s 9-9 f v",
	} {
		lost = append(lost, c.dial(0))
		c.uncommitted(lost[len(lost)-1], lines)
	}
	reader, s := c.dial(0), c.running(0)
	reader.send("XREAD BLOCK 0 STREAMS s $") // it would wait for entries after 9-9
	s.await(t, "the blocked XREAD", func() bool { return s.waits.count == 2 })
	c.depose0()
	for _, w := range append(lost, reader) {
		w.ended()
	}
	idle.expect("RPUSH other x", "1")
	waiting.reads(`["other" "x"]`)
}

// The OK of CLIENT REPLY ON is how a client learns that its silent writes are done.
func TestReplyWaitsForEarlierWritesWithoutOne(t *testing.T) {
	probeGate(t, func(p gateProbe, c *conn) {
		p.must(c, "CLIENT REPLY OFF; SET k v")
		if _, turn := p.call(c, []byte("CLIENT"), []byte("REPLY"), []byte("ON")); turn == 0 {
			t.Error("the reply waits for no commit")
		}
	})
}

func TestLibrariesForgetDiscardedWrites(t *testing.T) {
	c := repairingCluster(t)
	w := c.dial(0)
	w.until(`"blocks"`, `FUNCTION LOAD "#!lua name=blocks\nlocal id, last = 0, 0 redis.export{next=function() `+
		`if id == last then last = redis.call('INCRBY', 'ids', 10) id = last - 10 end id = id + 1 return id end}"`)
	w.expect(`FUNCTION LOAD "#!lua name=ids\nlocal blocks = redis.require('blocks') `+
		`redis.register_function('next_id', function() return blocks.next() end)"`, `"ids"`)
	c.agree()
	c.hold()
	c.uncommitted(c.dial(0), "FCALL next_id 0")
	c.depose0()
	c.dial(1).until("1", "FCALL next_id 0")
	c.agree()
	c.elect(0)
	c.dial(0).expect("FCALL next_id 0", "11")
}

// The second id is read from Lua, but it belongs to a block that only the first call has written.
func TestReplyWaitsForTheWritesBehindLuaState(t *testing.T) {
	for name, code := range map[string]struct{ state, get, set string }{
		"a variable":     {"local id = 0", "id", "id = n"},
		"a field":        {"local s = {id = 0}", "s.id", "s.id = n"},
		"a new field":    {"local s = {}", "s.id or 0", "s.id = n"},
		"an element":     {"local s = {{0}}", "s[1][1]", "s[1][1] = n"},
		"an insertion":   {"local s = {0}", "s[#s]", "table.insert(s, n)"},
		"a raw field":    {"local s = {}", "s.id or 0", "rawset(s, 'id', n)"},
		"a metatable":    {"local s = {}", "s.id or 0", "setmetatable(s, {__index = {id = n}})"},
		"a loop's field": {"local s = {0}", "s[1]", "for i = 1, 10000 do s[1] = n end"},
	} {
		t.Run(name, func(t *testing.T) {
			probeGate(t, func(p gateProbe, c *conn) {
				_, boards, _ := scripts.LookupFunction("lb_top") // it has constant tables
				for _, source := range []string{boards.Source, "#!lua name=ids\n" + code.state + " redis.register_function('next_id', function() " +
					"local n = " + code.get + " if n == 0 then n = redis.call('INCRBY', 'ids', 10) end n = n - 1 " + code.set + " return n end)"} {
					p.call(c, []byte("FUNCTION"), []byte("LOAD"), []byte(source))
				}
				p.sync()
				_, first := p.must(p.client(), "FCALL next_id 0")
				if id, second := p.must(p.client(), "FCALL next_id 0"); id != "8" || first == 0 || second != first {
					t.Errorf("the id %s waits for turn %d, and its block for turn %d", id, second, first)
				}
				p.must(p.client(), "FCALL lb_create 2 other other:info")
				if got, turn := p.must(p.client(), "FCALL lb_top 2 board board:info 10"); turn != 0 {
					t.Errorf("the reply %s of a library that changes no state waits for turn %d", got, turn)
				}
			})
		})
	}
}

func TestModesMoveOrCloseAtAFailover(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	c.dial(0).until("OK", "SET k v")
	c.agree()
	const trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	moved, silent, debuggers := c.dial(2), c.dial(2), []*wire{c.dial(0), c.dial(2)}
	moved.pipeline("CLIENT NO-TOUCH ON; CLIENT NO-EVICT ON; CLIENT SETINFO lib-ver 7; CLIENT SETINFO traceparent " + trace + "; GET k")
	moved.reads("OK", "OK", "OK", "OK", `"v"`)
	hasModes := func(leader int) {
		t.Helper()
		if got := moved.do("CLIENT INFO"); !strings.Contains(got, " flags=eT ") || !strings.HasSuffix(got, ` lib-ver=7\n"`) {
			t.Errorf("at node %d, CLIENT INFO = %s", leader, got)
		}
		s := c.running(leader)
		s.Do(func() {
			if !slices.ContainsFunc(s.clients.all, func(c *conn) bool { return c.Trace == trace }) {
				t.Errorf("node %d lacks the traceparent", leader)
			}
		})
	}
	hasModes(0)
	silent.pipeline("CLIENT REPLY OFF; SET silent 1; CLIENT REPLY ON; GET silent")
	silent.reads("OK", `"1"`)
	for _, w := range debuggers {
		w.expect("SCRIPT DEBUG YES", "OK")
	}
	c.depose0()
	for _, w := range debuggers {
		w.send(`EVAL "redis.call('DEL', 'k')" 0`)
		if got, err := w.next(); err == nil {
			t.Errorf("the dry run replies %s", got)
		}
	}
	moved.expect("GET k", `"v"`)
	hasModes(1)
}

func TestFailoverAfterAnUnconfirmedRead(t *testing.T) {
	c := newFakeCluster(t, 2, nil)
	reader, s := c.dial(0), c.running(0)
	reader.until("OK", "SET k v")
	c.agree()
	c.hold()
	c.change(func() { c.nodes[0].noLease = true })
	c.uncommitted(reader, "GET k")
	c.depose0()
	reader.ended()
	c.change(func() { c.nodes[0].noLease = false })
	c.elect(0)
	s.await(t, "the election", func() bool { return s.member.leads })
	c.dial(0).expect("CLUSTER FAILOVER", "OK")
}

// stalledTransfer is a fakeNode whose first successor waits for the test.
type stalledTransfer struct{ *fakeNode }

func (n stalledTransfer) Transfer(to uint64, done func(error)) {
	if n.View().Term > 1 {
		n.fakeNode.Transfer(to, done)
		return
	}
	n.c.change(func() { n.noLease, n.c.held = true, true })
}

func TestBlockedClientSurvivesItsTimeoutDuringAFailover(t *testing.T) {
	c := newFakeCluster(t, 2, func(o *Options) {
		open := o.OpenStore
		o.Config["cluster-election-timeout"] = "60000"
		o.OpenStore = func(dir, fsync string) (Store, error) {
			node, err := open(dir, fsync)
			return stalledTransfer{node.(*fakeNode)}, err
		}
	})
	w, s := c.dial(0), c.running(0)
	w.until("OK", "SET k v")
	w.send("BLPOP l 3600")
	s.await(t, "the blocked client", func() bool { return s.waits.count == 1 })
	c.dial(0).send("CLUSTER FAILOVER")
	s.await(t, "the transfer", func() bool { return s.member.handover != nil && s.member.handover.transferred })
	s.Do(func() {
		s.waits.timers.set(s.waits.timers[0], 1)
		s.waits.expire()
	})
	c.depose0()
	c.dial(1).until("1", "RPUSH l x")
	w.reads(`["l" "x"]`)
}

// Readers whose confirmations overlap must not keep a failover from starting.
func TestFailoverPausesReadsThatNeedAQuorum(t *testing.T) {
	c := newFakeCluster(t, 2, func(o *Options) {
		o.Config["cluster-reads"], o.Config["cluster-election-timeout"] = "quorum", "60000"
	})
	first, second, admin, s := c.dial(0), c.dial(0), c.dial(0), c.running(0)
	first.until("OK", "SET k v")
	c.agree()
	c.hold()
	c.uncommitted(first, "GET k")
	admin.send("CLUSTER FAILOVER")
	s.await(t, "the failover", func() bool { return s.member.handover != nil && s.member.handover.lastWrite != 0 })
	c.commitThrough(c.waits(second, "GET k") - 1) // only the first read is confirmed
	first.reads(`"v"`)
	first.send("GET k")
	s.await(t, "a paused read", func() bool {
		return slices.ContainsFunc(s.clients.all, func(c *conn) bool { return c.wait.postponed() })
	})
	c.release()
	second.reads(`"v"`)
	admin.reads("OK")
	first.reads(`"v"`)
}
