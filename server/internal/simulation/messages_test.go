package simulation

// Publishers and subscribers, and what package pubsub promises them.

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/testwait"
)

// An announcement is a write, and a message about it.
type announcement struct {
	id                 string
	kinds              []string  // of its items, in order
	sent, acknowledged time.Time // zero: it was not
	pipelined          bool      // the message may have been published although the write was refused
	refused            bool      // the write
	receivers          int       // of an ordinary client's PUBLISH, or -1
}

// An item is a keyspace event or a message of an announcement.
type item struct{ id, kind string }

// A subscription is what one connection has heard.
type subscription struct {
	client    string
	kinds     []string // that it gets
	ordinary  bool     // it takes the group for one server
	confirmed time.Time
	items     []item
	heard     map[item]time.Time
	stale     []string // the announcements whose key was missing on its node, after an item
	open      bool     // at the end of the run
}

const announceScript = `redis.call('SET', KEYS[1], 1)
local n = redis.call('PUBLISH', 'news', KEYS[1])
redis.call('APPEND', KEYS[1], 2)
return n`

func announce(c *client, _ bool) {
	a := announcement{id: "event:" + c.newID(), sent: time.Now(), receivers: -1}
	set, done := []string{"SET", a.id, "1"}, false
	switch publish := pick(c.Rand, "PUBLISH", "PUBLISH", "SPUBLISH"); c.IntN(3) {
	case 0:
		a.kinds = words("set PUBLISH append")
		got := c.do([]string{"EVAL", announceScript, "1", a.id})
		if done = c.outcome(got, 0, ":") == ran; done {
			a.receivers = number(got[0])
		}
	case 1:
		a.kinds, a.pipelined, c.trickles = []string{"set", publish}, true, false
		got := c.do(set, []string{publish, "news", a.id})
		a.refused = c.outcome(got, 0, "+") == notRun
		if done = !a.refused && c.outcome(got, 1, ":") == ran; done && publish == "PUBLISH" {
			a.receivers = number(got[1])
		}
	default: // a cluster client publishes on any node
		a.kinds = []string{"set", publish}
		other := c.newClient(c.name+"'s peer", c.Uint64())
		defer other.close()
		other.portable = true
		other.connect()
		done = other.outcome(other.do(words("READWRITE")), 0, "+") == ran && c.outcome(c.do(set), 0, "+") == ran &&
			other.outcome(other.do([]string{publish, "news", a.id}), 0, ":") == ran
	}
	if done {
		a.acknowledged = time.Now()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.announcements = append(c.announcements, a)
}

// subscribe listens until its connection ends, or nothing more can come.
func subscribe(c *client, _ bool) {
	defer c.close()
	s := &subscription{client: c.name, ordinary: c.IntN(2) == 0, heard: map[item]time.Time{}}
	choice := pick(c.Rand,
		[2]string{"SUBSCRIBE news", "PUBLISH"},
		[2]string{"SSUBSCRIBE news", "SPUBLISH"},
		[2]string{"SUBSCRIBE __keyevent@0__:set", "set"},
		[2]string{"PSUBSCRIBE *", "set PUBLISH append"},
		[2]string{"PSUBSCRIBE *", "set PUBLISH append"})
	if !s.ordinary && c.outcome(c.do(words("READONLY")), 0, "+") != ran || c.outcome(c.do(words(choice[0])), 0, "*") != ran {
		return
	}
	s.kinds, s.confirmed = words(choice[1]), time.Now()
	c.mu.Lock()
	c.subscriptions = append(c.subscriptions, s)
	c.mu.Unlock()
	reader := c.newClient(c.name+"'s reader", c.Uint64())
	defer reader.close()
	for {
		last := c.stopping.Load() && c.announcers.Load() == 0
		_ = c.conn.SetReadDeadline(time.Now().Add(testwait.Virtual(time.Second)))
		_, err := c.replies.Peek(1)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			if s.open = last; last {
				return
			}
			continue
		}
		node := c.node
		got := c.receive(1)
		if len(got) == 0 {
			c.reach("end of a subscription")
			return
		}
		e := got[0].Elems
		heard := item{e[len(e)-1].Text, strings.TrimPrefix(e[len(e)-2].Text, "__keyevent@0__:")}
		if heard.kind == "news" {
			heard.kind = map[bool]string{true: "SPUBLISH", false: "PUBLISH"}[e[0].Text == "smessage"]
		}
		if !strings.HasPrefix(heard.id, "event:") {
			continue
		}
		if !s.heard[heard].IsZero() {
			c.failf("%s hears %v twice", c.name, heard)
		}
		s.items, s.heard[heard] = append(s.items, heard), time.Now()
		if c.replies.Buffered() == 0 && reader.misses(node, heard.id) {
			s.stale = append(s.stale, heard.id)
		}
	}
}

// misses reports whether a node itself replies that a key does not exist.
func (c *client) misses(node int, key string) bool {
	if c.patience = 100 * time.Millisecond; c.calm {
		c.patience = 800 * time.Millisecond
	}
	if c.conn == nil && (!c.connectTo(node) || c.outcome(c.do(words("READONLY")), 0, "+") != ran) {
		c.close()
		return false
	}
	got := c.do([]string{"GET", key})
	if c.calm && len(got) == 0 {
		c.failf("a planned failover has stalled a read of %s", c.name)
	}
	if len(got) > 0 && got[0].Kind != '-' {
		c.reach("read after a message")
	}
	return len(got) > 0 && got[0].Null
}

// checkSubscriptions compares what was heard with what was announced. stored has the announcements that the data has.
func (w *world) checkSubscriptions(stored []string) {
	announced := map[string]announcement{}
	for _, a := range w.announcements {
		announced[a.id] = a
		w.checkReceivers(a)
	}
	for i, s := range w.subscriptions {
		for _, heard := range s.items {
			a := announced[heard.id]
			const parkTime = 1900 * time.Millisecond // before a refusal
			if !slices.Contains(stored, a.id) && !(a.pipelined && (a.refused || s.heard[heard].Sub(a.sent) > parkTime)) {
				w.failf("%s has heard %v, whose write was discarded", s.client, heard)
			}
		}
		for _, id := range s.stale {
			if slices.Contains(stored, id) {
				w.failf("%s has heard of %s before its node had the write", s.client, id)
			}
		}
		w.checkOrder(s, announced)
		w.checkGaps(s, announced)
		for _, other := range w.subscriptions[:i] {
			if !slices.Equal(common(s, other), common(other, s)) {
				w.failf("%s and %s have heard the same items in different orders", s.client, other.client)
			}
		}
	}
}

// common returns the items of s that other has heard too.
func common(s, other *subscription) []item {
	return slices.DeleteFunc(slices.Clone(s.items), func(i item) bool { return other.heard[i].IsZero() })
}

// checkReceivers checks that PUBLISH has counted the ordinary subscribers. Only a calm run keeps all of them.
func (w *world) checkReceivers(a announcement) {
	least := 0
	for _, s := range w.subscriptions {
		if s.ordinary && slices.Contains(s.kinds, "PUBLISH") && s.confirmed.Before(a.sent) {
			least++
		}
	}
	if w.calm && a.receivers >= 0 && a.receivers < least {
		w.failf("PUBLISH of %s has counted %d subscribers, want at least %d", a.id, a.receivers, least)
	}
}

// checkOrder checks that items come in the order of their commands, and of the announcements that did not overlap.
func (w *world) checkOrder(s *subscription, announced map[string]announcement) {
	var newest announcement // by the time that it was sent
	last := map[string]int{}
	for _, heard := range s.items {
		a := announced[heard.id]
		place := 1 + slices.Index(a.kinds, heard.kind)
		if place <= last[a.id] {
			w.failf("%s hears %v after a later item of the same announcement", s.client, heard)
		}
		if !a.acknowledged.IsZero() && a.acknowledged.Before(newest.sent) {
			w.failf("%s hears %v after %s, which was announced later", s.client, heard, newest.id)
		}
		if last[a.id] = place; a.sent.After(newest.sent) {
			newest = a
		}
	}
}

// checkGaps checks that nothing is missing before the last item, nor after it if the connection has stayed open.
func (w *world) checkGaps(s *subscription, announced map[string]announcement) {
	var until time.Time // it must have heard what was acknowledged before
	for _, heard := range s.items {
		if sent := announced[heard.id].sent; sent.After(until) {
			until = sent
		}
	}
	if s.open {
		until = time.Now()
	}
	for _, a := range w.announcements {
		for _, kind := range a.kinds {
			due := a.sent.After(s.confirmed) && !a.acknowledged.IsZero() && a.acknowledged.Before(until)
			if due && slices.Contains(s.kinds, kind) && s.heard[item{a.id, kind}].IsZero() {
				w.failf("%s has missed %s of %s, and its connection has stayed open", s.client, kind, a.id)
			}
		}
	}
}

// A subscriber whose follower is slow to reach the next leader is counted there meanwhile.
func TestLateSubscriberMissesNothing(t *testing.T) {
	scenario(t, func(w *world) {
		sleep(time.Second) // the nodes open their links for messages
		leader := w.leader()
		next, third := (leader+1)%machines, (leader+2)%machines
		c := w.newClient("subscriber", 0)
		defer c.close()
		c.connectTo(third)
		c.do(words("PSUBSCRIBE n*"))
		heal := w.net.cut(third, next)
		if !w.passLeadership(1) {
			w.failf("the failover has failed")
		}
		w.want(next, "1", "PUBLISH", "news", "first")
		w.want(next, "0", "PUBLISH", "other", "channel")
		heal()
		got := c.receive(1)
		w.want(next, "1", "PUBLISH", "news", "second")
		if got = append(got, c.receive(1)...); len(got) != 2 || got[0].Elems[3].Text != "first" || got[1].Elems[3].Text != "second" {
			w.failf("the subscriber got %v, want first and second", got)
		}
	})
}
