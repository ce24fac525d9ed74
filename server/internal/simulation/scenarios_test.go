package simulation

// Fixed courses of events whose outcome depends on durations.

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// scenario runs f on a cluster that serves.
func scenario(t *testing.T, f func(w *world)) {
	dir := t.TempDir()
	disks := formCluster(t, dir)
	inBubble(t, func(t *testing.T) {
		w := newWorld(t, 0, dir)
		for from := range machines {
			for to := range machines {
				w.net.links[from][to].delay = time.Millisecond
			}
		}
		w.startAll(disks)
		defer w.stopAll()
		f(w)
	})
}

// want asks a node, and compares the text of its reply.
func (w *world) want(node int, want string, command ...string) {
	if got := w.ask(node, command...).Text; got != want {
		w.failf("%q = %q, want %q", command, got, want)
	}
}

func (w *world) kill(i int) (start func()) { return w.restart(i, func(p *process) { p.kill(0) }) }

// Without any write, the only commits are those that confirm the timeouts of blocked clients.
func TestFailoversWithOnlyBlockedClients(t *testing.T) {
	scenario(t, func(w *world) {
		w.calm = true
		var workers sync.WaitGroup
		for i := range 40 {
			c := w.newClient(fmt.Sprint("worker", i), uint64(i))
			c.portable = true
			workers.Go(func() {
				defer c.close()
				for c.connectTo(i % machines); c.conn != nil && !w.stopping.Load(); {
					c.outcome(c.do(words("BLPOP jobs 0.01")), 0, "*")
				}
			})
		}
		for i := range 20 {
			if sleep(time.Duration(20+i) * time.Millisecond); !w.passLeadership(1) {
				w.failf("failover %d has failed", i)
			}
		}
		w.stopping.Store(true)
		workers.Wait()
	})
}

func TestCallIDSurvivesFailoverAndRestart(t *testing.T) {
	scenario(t, func(w *world) {
		leader := w.leader()
		other := (leader + 1) % machines
		sleep(time.Second) // the nodes open their links for messages
		incr := w.ask(other, "SCRIPT", "LOAD", "return redis.call('INCR', 'n')").Text
		publish := w.ask(other, "SCRIPT", "LOAD", "redis.call('PUBLISH', 'news', 'x') return redis.call('TIME')[2]").Text
		published := w.ask(other, "EVALSHA", publish+"@p", "0").Text
		w.want(other, "1", "EVALSHA", incr+"@a", "0")
		check := func() {
			w.want(other, "1", "EVALSHA", incr+"@a", "0")
			w.want(other, "2", "EVALSHA", incr+"@b", "0")
			w.want(other, published, "EVALSHA", publish+"@p", "0") // a message for other nodes' subscribers is not published twice
		}
		startLeader := w.kill(leader)
		check()
		all(startLeader, w.kill(other), w.kill((other+1)%machines))()
		check()
	})
}

func TestLateCopyAfterAFailoverAndRestart(t *testing.T) {
	scenario(t, func(w *world) {
		leader := w.leader()
		other := (leader + 1) % machines
		sleep(time.Second) // the nodes agree on the store format
		spend := w.ask(other, "SCRIPT", "LOAD",
			"if redis.call('GET', 'n') + 0 < 8 then return 'no' end return redis.call('DECRBY', 'n', 8)").Text
		w.want(other, "OK", "SET", "n", "5")
		w.want(other, "no", "EVALSHA", spend+"@a@7", "0")
		startLeader := w.kill(leader)
		w.want(other, "OK", "SET", "n", "10")
		w.want(other, "no", "EVALSHA", spend+"@a", "0")
		all(startLeader, w.kill(other), w.kill((other+1)%machines))()
		w.want(other, "no", "EVALSHA", spend+"@a@6", "0")
		w.want(other, "2", "EVALSHA", spend+"@a@8", "0")
	})
}

// A write from before the outage commits after it. Its timestamp is not the present time.
func TestTimePassesDuringAnOutage(t *testing.T) {
	scenario(t, func(w *world) {
		leader := w.leader()
		startLast := w.kill((leader + 2) % machines)
		w.want(leader, "OK", "SET", "short", "v", "PX", "2000")
		startSurvivor := w.kill((leader + 1) % machines)
		c := w.newClient("writer", 0)
		c.connectTo(leader)
		c.do(words("SET stranded v")) // it ends when the leader gives up
		c.close()
		startLeader := w.kill(leader)
		sleep(2500 * time.Millisecond)
		all(startLeader, startSurvivor)()
		defer startLast()

		w.want(leader, "1", "EXISTS", "stranded")
		at := time.UnixMicro(int64(number(w.ask(leader, "EVAL", "local t = redis.call('TIME') return t[1] * 1000000 + t[2]", "0"))))
		if off := time.Since(at).Abs(); off > 200*time.Millisecond {
			w.failf("TIME is off by %v after the outage", off)
		}
		w.want(leader, "0", "EXISTS", "short")

		const ttl = 2 * time.Second
		asked := time.Now()
		w.want(leader, "OK", "SET", "lock", "first", "PX", fmt.Sprint(ttl.Milliseconds()))
		w.within(ttl, "a failover", func() bool { return w.passLeadership(1) || w.passLeadership(2) })
		w.within(2*ttl, "the end of the lock", func() bool { return !w.ask(leader, words("SET lock second NX PX 1")...).Null })
		if held := time.Since(asked); held < ttl*9/10 {
			w.failf("a second client got a lock of %v after %v", ttl, held)
		}
	})
}

// Service returns between a refused MULTI and the rest of its transaction.
func TestTransactionThatBeganInAnOutage(t *testing.T) {
	scenario(t, func(w *world) {
		node := w.leader()
		startOthers := all(w.kill((node+1)%machines), w.kill((node+2)%machines))
		sleep(3 * time.Second)
		c := w.newClient("payer", 0)
		c.connectTo(node)
		defer c.close()
		c.do(words("MULTI"))
		startOthers()
		w.want(node, "OK", "SET", "alice", "10")
		if got := c.do(words("DECRBY alice 1"), words("EXEC")); len(got) != 2 || !refused(got[1]) {
			w.failf("the rest of the transaction = %v, want a refusal", got)
		}
		w.want(node, "10", "GET", "alice")
	})
}

// inBubble runs f on a new virtual clock, which is later than the cluster's formation.
func inBubble(t *testing.T, f func(t *testing.T)) {
	emptyPools()
	synctest.Test(t, func(t *testing.T) {
		sleep(time.Hour)
		f(t)
	})
}
