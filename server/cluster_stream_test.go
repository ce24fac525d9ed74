package server

// The cases that need an exact state. server/internal/simulation checks order and gaps under faults.

import (
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/server/internal/proxy"
	"github.com/evald/evald/server/logs"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// newStreamingCluster returns three nodes without timeouts, whose followers have the leader's stream.
func newStreamingCluster(t *testing.T, change func(o *Options)) *fakeCluster {
	c := newFakeCluster(t, 3, func(o *Options) {
		if o.Config["cluster-election-timeout"] = "60000"; change != nil {
			change(o)
		}
	})
	for i := range c.nodes {
		s := c.running(i)
		s.await(t, "the stream", func() bool { return len(s.group.Links()) == 2 && (s.member.leads || s.group.Accepts()) })
	}
	t.Cleanup(c.depose) // or each node would hand over to the next, and that would wait for the subscribers of the stopped one
	return c
}

// local returns a client that stays on node i.
func (c *fakeCluster) local(i int, lines ...string) *wire {
	w := c.dial(i)
	for _, line := range append([]string{"READONLY"}, lines...) {
		w.do(line)
	}
	return w
}

// hasMore waits for a reply, or for the end of the connection.
func (w *wire) hasMore() bool {
	_, err := w.r.Peek(1)
	return err == nil
}

func news(payload string) string { return `["message" "news" "` + payload + `"]` }

func TestMessageWaitsForItsClientsWrite(t *testing.T) {
	m := newMemoryStore()
	s := startStored(t, m)
	subscriber, writer, other := newWire(t, s.Dial()), newWire(t, s.Dial()), newWire(t, s.Dial())
	subscriber.do("SUBSCRIBE news")
	writer.pipeline("SET order paid; PUBLISH news paid")
	<-m.commits
	subscriber.silent(other)
	m.sync()
	subscriber.reads(news("paid"))
}

// A node that has just started may proxy a subscriber before it opens its link.
func TestRelayGetsStampsWithoutALink(t *testing.T) {
	const recordStamp = 4
	c := newFakeCluster(t, 2, nil)
	c.dial(0).until("OK", "SET k v")
	nc, err := c.nodes[1].Dial(1)
	if err != nil {
		t.Fatal(err)
	}
	relay := newWire(t, &proxy.Conn{Conn: nc})
	relay.send("PROXY " + takesStamps + "9 7 127.0.0.1:1 0")
	relay.send(`CLIENT default 0 2 name "" "" 127.0.0.1:2`)
	relay.send("SUBSCRIBE news")
	if got, err := newWire(t, nc).r.ReadByte(); got != recordStamp {
		t.Errorf("the first record is of kind %d (%v), want %d", got, err, recordStamp)
	}
}

func TestPublishNeedsNoCommit(t *testing.T) {
	c := newStreamingCluster(t, nil)
	subscribers := []*wire{c.local(0, "SUBSCRIBE news"), c.local(1, "SUBSCRIBE news"), c.local(2, "SUBSCRIBE news")}
	c.hold()
	c.uncommitted(c.dial(0), "SET k v")
	for i := range 2 {
		c.local(i).expect(fmt.Sprint("PUBLISH news ", i), "1")
		for _, w := range subscribers {
			w.reads(news(fmt.Sprint(i)))
		}
	}
	c.release()
}

func TestFollowerDeliversAfterItsInvalidations(t *testing.T) {
	c := newStreamingCluster(t, nil)
	leader, reader := c.dial(0), c.local(1, "HELLO 3", "CLIENT TRACKING ON", "GET k", "SUBSCRIBE news")
	c.change(func() { c.nodes[1].behind = true })
	leader.do("SET k v")
	leader.do("PUBLISH news k")
	c.awaitWaitingLink(1)
	c.change(func() { c.nodes[1].behind = false })
	reader.reads(`>["invalidate" ["k"]]`, ">"+news("k"))
}

func (c *fakeCluster) awaitWaitingLink(i int) {
	s := c.running(i)
	s.await(c.t, "an item that waits", func() bool {
		for _, link := range s.clients.all {
			if link.wait.reason == forStream {
				return true
			}
		}
		return false
	})
}

// Items wait on a follower for the log, or on the leader for a commit. Either way the output limit bounds them, and the subscribers notice.
func TestWaitingItemsAreBounded(t *testing.T) {
	for _, where := range []string{"follower", "leader"} {
		t.Run(where, func(t *testing.T) {
			c := newStreamingCluster(t, func(o *Options) { o.Config["client-output-buffer-limit"] = "pubsub 1mb 0 0" })
			publisher, subscriber := c.dial(0), c.local(1, "SUBSCRIBE news")
			if where == "follower" {
				c.change(func() { c.nodes[1].behind = true })
				publisher.do("SET k v")
			} else {
				c.hold()
				c.uncommitted(c.dial(0), "SET k v; PUBLISH news first")
			}
			payload := strings.Repeat("x", 200_000)
			for sent := 0; !strings.Contains(c.nodes[0].log.String(), "reached its output buffer limit"); sent += len(payload) {
				if publisher.args("PUBLISH", "news", payload); sent > 100<<20 {
					t.Fatal("100 MB of messages wait")
				}
			}
			c.change(func() { c.nodes[1].behind = false })
			c.release()
			for where == "follower" && subscriber.hasMore() { // those before the gap
				subscriber.read()
			}
			subscriber.ended()
			subscriber = c.local(1, "SUBSCRIBE news")
			publisher.do("PUBLISH news again")
			subscriber.reads(news("again"))
		})
	}
}

func TestFollowersPublisherWaitsForTheLeader(t *testing.T) {
	c := newStreamingCluster(t, nil)
	publisher, other, subscriber := c.local(1), c.local(1), c.local(2, "SUBSCRIBE news")
	leader := c.running(0)
	leader.Do(func() {
		leader.member.handover = &handover{transferred: true, until: never, done: func(error) {}, resume: func() {}}
	})
	publisher.pipeline("PUBLISH news a; EVAL \"return redis.call('PUBLISH', 'news', 'b')\" 0; PUBLISH news c")
	c.awaitWaitingLink(0)
	publisher.silent(other)
	c.elect(1) // the former leader refuses them, and this node takes them itself
	publisher.reads("0", "0", "0")
	subscriber.reads(news("a"), news("b"), news("c"))
}

func TestPublisherIsClosedIfItsMessageMayBeLost(t *testing.T) {
	c := newStreamingCluster(t, nil)
	publisher, leader, follower := c.local(1), c.running(0), c.running(1)
	leader.Do(func() {
		leader.member.handover = &handover{transferred: true, until: never, done: func(error) {}, resume: func() {}}
	})
	publisher.send("PUBLISH news a")
	c.awaitWaitingLink(0)
	follower.Do(func() {
		for _, l := range follower.group.Links() {
			l.Conn.Close()
		}
	})
	publisher.ended()
	leader.Do(func() { leader.member.handover = nil })
}

func TestPublishIsRefusedWithoutALeader(t *testing.T) {
	c := newStreamingCluster(t, func(o *Options) { o.Config["cluster-election-timeout"] = "500" })
	publisher, subscriber := c.local(1), c.local(1, "SUBSCRIBE news")
	c.cut(1, true)
	publisher.untilContains("leader:nobody", "INFO replication", 1)
	publisher.expect("PUBLISH news a", clusterDown)
	subscriber.ended()
}

func TestLinksTakeLargeMessagesDespiteAPassword(t *testing.T) {
	c := newStreamingCluster(t, func(o *Options) { o.Config["requirepass"] = "pw" })
	publisher, subscriber := c.local(1, "AUTH pw", "READONLY"), c.local(2, "AUTH pw", "READONLY", "SUBSCRIBE news")
	payload := strings.Repeat("x", 2<<20)
	publisher.args("PUBLISH", "news", payload)
	if got := subscriber.read(); got != news(payload) {
		t.Errorf("got %.50s", got)
	}
}

func TestSubscribersSurviveAPlannedFailover(t *testing.T) {
	var ports []restClient
	c := newStreamingCluster(t, func(o *Options) {
		o.Config["rest-port"], o.Config["rest-max-requests"] = proctest.FreePort(t), fewRequests
		ports = append(ports, newRESTClient(t, o.Config["rest-port"]))
	})
	publisher := c.dial(0)
	publisher.expect("ACL SETUSER app on >pw ~* &* +@all", "OK")
	c.agree()
	var plain, patterns, shards []*wire
	var streams []func(string)
	for i := range 3 {
		plain, patterns, shards = append(plain, c.dial(i)), append(patterns, c.dial(i)), append(shards, c.dial(i))
		plain[i].do("SUBSCRIBE news")
		patterns[i].do("PSUBSCRIBE *ews")
		shards[i].do("SSUBSCRIBE news")
		streams = append(streams, ports[i].events("/subscribe/news"))
		streams[i]("data: subscribe,news,1")
	}
	for _, leader := range []int{1, 2, 0, 2} {
		c.local(leader).expect("CLUSTER FAILOVER", "OK")
		payload := fmt.Sprint(leader)
		publisher.expect("PUBSUB NUMSUB news", `["news" 6]`)
		publisher.expect("PUBLISH news "+payload, "9")
		publisher.expect("SPUBLISH news "+payload, "3")
		for i := range 3 {
			plain[i].reads(news(payload))
			patterns[i].reads(`["pmessage" "*ews" "news" "` + payload + `"]`)
			shards[i].reads(`["smessage" "news" "` + payload + `"]`)
			streams[i]("data: message,news," + payload)
		}
	}
	plain[0].expect("SUBSCRIBE other", `["subscribe" "other" 2]`)
}

// The invalidations of a tracking client come from its node, so their receiver must stay there too.
func TestReceiverOfInvalidationsStays(t *testing.T) {
	c := newStreamingCluster(t, nil)
	receiver, reader := c.dial(0), c.dial(0)
	reader.expect("CLIENT TRACKING ON REDIRECT "+receiver.do("CLIENT ID"), "OK")
	receiver.do("SUBSCRIBE __redis__:invalidate")
	reader.do("GET k")
	c.depose0()
	c.dial(1).expect("SET k v", "OK")
	receiver.reads(`["message" "__redis__:invalidate" ["k"]]`)
}

func TestSkippedTermIsAGap(t *testing.T) {
	c := newStreamingCluster(t, nil)
	subscribers := []*wire{c.dial(0), c.dial(1), c.local(0), c.local(1), c.local(2)}
	for _, w := range subscribers {
		w.do("SUBSCRIBE news")
	}
	c.change(func() { c.leader, c.term = c.nodes[1], c.term+2 }) // a leader may have come in between
	for _, w := range subscribers {
		w.ended()
	}
	testwait.For(t, "the reason in the log", func() bool { return strings.Contains(c.nodes[2].log.String(), "may have missed messages") })
}

func TestSentinelModeKeepsSubscribers(t *testing.T) {
	c := newStreamingCluster(t, func(o *Options) { o.Config["cluster-client-mode"] = modeSentinel })
	subscribers := []*wire{c.dial(0), c.dial(1), c.dial(2)}
	for _, w := range subscribers {
		w.do("SUBSCRIBE news")
	}
	c.elect(1)
	leader := c.running(1)
	leader.await(t, "the new leader", func() bool { return leader.member.leads })
	c.dial(1).expect("PUBLISH news a", "2")
	for _, w := range subscribers {
		w.reads(news("a"))
	}
}

func TestReadWaitsForTheWriteOfAProxiedMessage(t *testing.T) {
	c := newStreamingCluster(t, nil)
	leader, subscriber, reader := c.dial(0), c.dial(1), c.local(1)
	subscriber.do("SUBSCRIBE news")
	c.change(func() { c.nodes[1].behind = true })
	leader.do("SET k v")
	leader.do("PUBLISH news k")
	subscriber.reads(news("k"))
	reader.pipeline("GET k; GET k")
	follower := c.running(1)
	follower.await(t, "the read to wait", func() bool { return len(follower.router.behind) > 0 })
	c.change(func() { c.nodes[1].behind = false })
	reader.reads(`"v"`, `"v"`)
}

// The handshake between nodes does not tell 0.5.0 and 0.6.0 from 0.7.0, but the greeting of a link does.
func TestLinkOfAnOldNodeIsReported(t *testing.T) {
	var log syncBuffer
	c := newFakeCluster(t, 2, func(o *Options) { o.Log = logs.New(&log) })
	c.dial(0).until("OK", "SET k v")
	nc, err := c.nodes[1].Dial(1)
	if err != nil {
		t.Fatal(err)
	}
	newWire(t, nc).send("MESSAGES old")
	c.running(0).await(t, "the error in the log", func() bool { return strings.Contains(log.String(), "upgrade starts from 0.7.0") })
}
