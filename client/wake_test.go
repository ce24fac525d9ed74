package client

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/tests/testutil/testwait"
)

// countSubscribers asks the node that has the channel. A cluster client would send PUBSUB to any node.
func countSubscribers(t *testing.T, c *Client, channel string) int64 {
	var node redis.Cmdable = c.rdb
	if cluster, ok := c.rdb.(*redis.ClusterClient); ok {
		owner, err := cluster.MasterForKey(t.Context(), channel)
		if err != nil {
			t.Fatal(err)
		}
		node = owner
	}
	return node.PubSubShardNumSub(t.Context(), channel).Val()[channel]
}

// A release wakes only the waiter whose turn has come, and the waiters share one connection, which ends with the last.
func TestReleaseWakesNextWaiter(t *testing.T) {
	ctx, c := t.Context(), dial(t, Options{Prefix: "shop"})
	s := NewSemaphore(c, name(), 1, quick)
	held, err := s.TryAcquire(ctx, 1)
	if err != nil {
		t.Fatal(err)
	}
	await := func(w *listener) {
		t.Helper()
		select {
		case <-w.listen(ctx):
		case <-time.After(testwait.Timeout):
			t.Fatalf("%q was not woken", w.name)
		}
	}
	channel := s.keys[5]
	subscribers := func() int64 { return countSubscribers(t, c, c.Key(channel)) }
	next, later := c.newListener(channel, "w11"), c.newListener(channel, "w1")
	for _, id := range []string{"w11", "w1"} {
		s.try(ctx, 1, id, time.Hour)
	}
	await(next) // by the confirmation of the subscription
	await(later)
	if err := held.Release(ctx); err != nil {
		t.Fatal(err)
	}
	await(next)
	next.close()
	if woken, n := len(later.woken), subscribers(); woken != 0 || n != 1 {
		t.Errorf("the later waiter has %d signals and %d subscriptions, want 0 and 1", woken, n)
	}
	later.close()
	if !testwait.Until(func() bool { return subscribers() == 0 }) {
		t.Error("the subscription outlives its waiters")
	}
}
