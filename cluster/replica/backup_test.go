package replica

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/tests/testutil/testwait"
)

// eachCopy runs test for every kind of copy, with a leader and a follower that have the row "old".
func eachCopy(t *testing.T, test func(t *testing.T, c *nodes, leader, follower *testServer, take func(*testServer) error)) {
	for name, take := range map[string]func(*testServer) error{
		"BACKUP": func(s *testServer) error { return s.Store.Checkpoint("") },
		"SAVE":   func(s *testServer) error { return s.SaveCopy("", 1) },
		"SYNC":   func(s *testServer) error { return s.ReadCommitted(func(engine.RowScanner) error { return nil }) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newNodes(t, 3)
				defer c.close()
				leader := c.lead()
				leader.waitFor(leader.write("old", "1"))
				test(t, c, leader, c.list[leader.core.id%3], take)
			})
		})
	}
}

func (s *testServer) wantRow(key string) {
	s.all.t.Helper()
	s.rows.mu.Lock()
	defer s.rows.mu.Unlock()
	if s.rows.rows[key] == "" {
		s.all.t.Errorf("the copy lacks the acknowledged row %q", key)
	}
}

func TestCopyOfACutOffFollowerFails(t *testing.T) {
	eachCopy(t, func(t *testing.T, c *nodes, leader, follower *testServer, take func(*testServer) error) {
		c.setCut(follower.core.id, true)
		leader.waitFor(leader.write("new", "1"))
		if err := take(follower); !errors.Is(err, cluster.ErrMayBeStale) {
			t.Errorf("got %v, want ErrMayBeStale", err)
		}
		if err := follower.CheckpointStale(""); err != nil {
			t.Errorf("stale checkpoint: %v", err)
		}
	})
}

// The follower's server takes no entries meanwhile, as during SAVE.
func TestCopyOfAFollowerCatchesUp(t *testing.T) {
	eachCopy(t, func(t *testing.T, c *nodes, leader, follower *testServer, take func(*testServer) error) {
		c.setCut(follower.core.id, true)
		leader.waitFor(leader.write("new", "1"))
		c.setCut(follower.core.id, false)
		if err := take(follower); err != nil {
			t.Fatal(err)
		}
		follower.wantRow("new")
	})
}

// The leader has no write in flight that would fail.
func TestCopyOfAnIsolatedLeaderFails(t *testing.T) {
	eachCopy(t, func(t *testing.T, c *nodes, leader, _ *testServer, take func(*testServer) error) {
		c.setCut(leader.core.id, true)
		if err := take(leader); !errors.Is(err, cluster.ErrMayBeStale) {
			t.Errorf("got %v, want ErrMayBeStale", err)
		}
		leader.write("uncommitted", "1")
		if err := leader.CheckpointStale(""); err != nil {
			t.Errorf("stale checkpoint: %v", err)
		}
		leader.wantRow("old")
	})
}

// The new leader would confirm the copy, but it would not match the server's turns.
func TestCopyOfADeposedLeaderFails(t *testing.T) {
	eachCopy(t, func(t *testing.T, c *nodes, leader, _ *testServer, take func(*testServer) error) {
		c.setCut(leader.core.id, true)
		next := c.lead()
		next.waitFor(next.write("new", "1"))
		c.setCut(leader.core.id, false)
		if err := take(leader); !errors.Is(err, cluster.ErrMayBeStale) {
			t.Errorf("got %v, want ErrMayBeStale", err)
		}
		leader.Resign()
		if err := take(leader); err != nil {
			t.Fatalf("as a follower: %v", err)
		}
		leader.wantRow("new")
	})
}

func TestCopyWaitsWhileTheTablesCatchUp(t *testing.T) {
	eachCopy(t, func(t *testing.T, c *nodes, leader, follower *testServer, take func(*testServer) error) {
		follower.rows.delay.Store(int64(testwait.Virtual(3 * time.Second)))
		defer follower.rows.delay.Store(0)
		for i := range 20 {
			leader.waitFor(leader.write(fmt.Sprint(i), "1"))
		}
		if err := take(follower); err != nil {
			t.Fatal(err)
		}
		follower.wantRow("19")
	})
}
