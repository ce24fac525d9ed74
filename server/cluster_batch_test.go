package server

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/testwait"
)

// TestGather: writes that come while a commit is under way share the next one. That does not wait for a slow network for ever.
func TestGather(t *testing.T) {
	var clock atomic.Int64
	clock.Store(time.Now().UnixMicro())
	c := newFakeCluster(t, 1, func(o *Options) { o.Clock = clock.Load })
	w := c.dial(0)
	w.until("OK", "SET k v")
	c.hold()
	c.waits(w, "SET k w")
	committed := func() (n int) {
		c.change(func() { n = len(c.log) + len(c.open) })
		return n
	}
	before := committed()

	var clients []*wire
	set := func() {
		w := c.dial(0)
		w.send("SET k v")
		clients = append(clients, w)
		for waiting := 0; waiting < len(clients)+1; { // until the loop has run it
			s := c.running(0)
			s.Do(func() { waiting = len(s.gate.held) })
		}
	}
	for range 3 {
		set()
	}
	if n := committed() - before; n != 0 {
		t.Errorf("%d more commits have begun while one was under way", n)
	}
	clock.Add(gatherTime.Microseconds())
	testwait.For(t, "the next commit", func() bool { return committed() > before })
	if n := committed() - before; n != 1 {
		t.Errorf("3 writes have taken %d commits, want 1", n)
	}
	set()
	c.release()
	for _, w := range append(clients, w) {
		if got := w.read(); got != "OK" {
			t.Errorf("a write replied %q", got)
		}
	}
	if n := committed() - before; n != 2 {
		t.Errorf("4 writes have taken %d commits, want 2", n)
	}
}

// TestGathering has the decisions about an open turn while clients come back, or do not.
func TestGathering(t *testing.T) {
	const us = int64(time.Microsecond)
	var g gathering
	at := int64(time.Second)
	commit := func(clients int) { // takes 200 us
		g.begin(at)
		at += 200 * us
		g.end(at, clients)
	}
	keeps := func(want bool, waiting int, idle bool, why string) {
		t.Helper()
		if got := g.keeps(at, waiting, idle); got != want || g.waits != want {
			t.Errorf("%s: the turn stays open: %v, the loop waits: %v, want %v", why, got, g.waits, want)
		}
	}
	commit(1)
	keeps(false, 1, false, "a single client is back")
	commit(10)
	keeps(true, 1, false, "1 of 10 clients is back")
	if g.pause == 0 {
		t.Error("the loop makes a round for each client that comes back")
	}
	at += 200 * us
	keeps(true, 9, false, "9 of 10 clients are back")
	if g.pause != 0 {
		t.Error("the loop does not wake up for the last client")
	}
	keeps(false, 10, false, "all clients are back")
	commit(10)
	keeps(true, 1, false, "1 of 10 clients is back")
	keeps(false, 8, true, "most clients are back, and no other has come meanwhile")
	commit(10)
	keeps(true, 1, false, "1 of 10 clients is back")
	keeps(false, 2, true, "no other client has come meanwhile")
	for range 2 {
		commit(10)
		keeps(false, 1, false, "the last wait was in vain")
	}
	commit(10)
	keeps(true, 1, false, "after some commits the loop waits again")
	at += 601 * us
	keeps(false, 2, false, "to wait takes longer than three commits")
	for range 1 << 2 {
		commit(10)
		keeps(false, 1, false, "two waits were in vain")
	}
	commit(10)
	keeps(true, 1, false, "after more commits the loop waits again")
}
