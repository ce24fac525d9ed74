package server

// A node that has lost the leadership, or lags behind it, shows no outdated or uncommitted data.

import (
	"bytes"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testwait"
)

func TestOnlyALeaseLetsAReadSkipTheQuorum(t *testing.T) {
	c := newFakeCluster(t, 1, nil)
	w, s := c.dial(0), c.running(0)
	for _, mode := range []string{"lease", "quorum"} {
		for _, lease := range []bool{true, false} {
			w.until("OK", "CONFIG SET cluster-reads "+mode)
			c.change(func() { c.nodes[0].noLease = !lease })
			s.Do(func() {
				reader := gateProbe{s: s}.client()
				defer s.clients.close(reader)
				s.execute(reader, bytes.Fields([]byte("GET k")))
				s.router.confirmReads()
				if got, want := reader.out.Held(), mode == "quorum" || !lease; got != want {
					t.Errorf("cluster-reads %s, lease %v: the reply is held: %v, want %v", mode, lease, got, want)
				}
			})
		}
	}
}

// A leader whose loop is stalled during another node's whole term must apply that node's writes before it leads again.
func TestLeaderThatMissedATermStepsDown(t *testing.T) {
	c := newFakeCluster(t, 2, nil)
	w := c.dial(0)
	w.until("OK", "SET k old")
	c.agree()
	func() {
		stalled, resume := make(chan struct{}), make(chan struct{})
		defer close(resume)
		go c.running(0).Do(func() {
			close(stalled)
			<-resume
		})
		<-stalled
		c.elect(1)
		c.dial(1).until("OK", "SET k new")
		c.elect(0)
	}()
	for range 2 { // the stalled turn ends, and the next one sees the new term
		c.running(0).Do(func() {})
	}
	w.expect("GET k", `"new"`)
}

// Each way to read is the first command of its connection after the write, so it cannot profit from the confirmation of another.
func TestQuorumReadsOfScriptsAndTransactions(t *testing.T) {
	c := newFakeCluster(t, 2, nil)
	leader, script, tx := c.dial(0), c.dial(1), c.dial(1)
	leader.until("OK", "CONFIG SET cluster-reads quorum")
	script.expect("READONLY", "OK")
	script.until(`["cluster-reads" "quorum"]`, "CONFIG GET cluster-reads")
	tx.expect("READONLY", "OK")
	tx.queue("GET k")
	c.change(func() { c.nodes[1].behind = true })
	leader.expect("SET k new", "OK")
	script.send(`EVAL "return redis.call('GET', 'k')" 0`)
	tx.send("EXEC")
	observer := c.dial(1)
	observer.untilContains("cmd=eval ", "CLIENT LIST", 1)
	observer.untilContains("cmd=exec ", "CLIENT LIST", 1)
	c.change(func() { c.nodes[1].behind = false })
	if got, want := script.read()+" "+tx.read(), `"new" ["new"]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// unconfirmedNode is a fakeNode whose leader never tells it the commit index.
type unconfirmedNode struct{ *fakeNode }

func (unconfirmedNode) ReadIndex(ready func(ok bool)) { ready(false) }

func unconfirmedCluster(t *testing.T) *fakeCluster {
	c := newFakeCluster(t, 2, func(o *Options) {
		open := o.OpenStore
		o.Config["cluster-reads"] = "quorum"
		o.OpenStore = func(dir, fsync string) (Store, error) {
			node, err := open(dir, fsync)
			return unconfirmedNode{node.(*fakeNode)}, err
		}
	})
	c.dial(0).until("OK", "SET k v")
	c.agree()
	return c
}

func TestUnconfirmedQuorumReadIsRefused(t *testing.T) {
	w := unconfirmedCluster(t).dial(1)
	w.expect("READONLY", "OK")
	w.expect("GET k", "-CLUSTERDOWN The cluster is down")
}

// A follower authenticates new connections itself, so it must have a change before the client that made it gets the reply.
func TestFollowerHasTheSettingsThatItAcknowledges(t *testing.T) {
	for _, test := range []struct{ change, probe, want string }{
		{"CONFIG SET requirepass pw", "GET k", "NOAUTH"},
		{"ACL SETUSER app on >pw", "AUTH app pw", "OK"},
		{"EXEC", "AUTH app pw", "OK"},
	} {
		t.Run(test.change, func(t *testing.T) {
			c := newFakeCluster(t, 2, nil)
			admin, follower := c.dial(1), c.nodes[1]
			admin.until("OK", "SET k v")
			if test.change == "EXEC" {
				admin.queue("ACL SETUSER app on >pw")
			}
			c.change(func() { follower.behind = true })
			admin.send(test.change)
			replied := make(chan error, 1)
			go func() {
				_, err := admin.next()
				replied <- err
			}()
			testwait.For(t, "the follower to reply, or to wait for the change", func() (waits bool) {
				c.change(func() {
					waits = len(follower.asked) > 0
					follower.behind = !waits
				})
				return waits || len(replied) > 0
			})
			if err := <-replied; err != nil {
				t.Fatal(err)
			}
			if got := c.dial(1).do(test.probe); !strings.Contains(got, test.want) {
				t.Errorf("%s on a new connection = %s, want %s", test.probe, got, test.want)
			}
			c.change(func() { follower.behind = true })
			admin.expect("SET k w", "OK") // other writes do not wait for the follower
		})
	}
}
