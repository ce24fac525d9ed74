package peer

import (
	"io"
	"net"
	"testing"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/tests/testutil/testwait"
)

func TestUnreadCountsWhatHasArrived(t *testing.T) {
	t.Parallel()
	near, far := bothEnds(t)
	if _, err := near.Write(make([]byte, 100_000)); err != nil {
		t.Fatal(err)
	}
	testwait.For(t, "the data to arrive", func() bool { return far.Unread() == 100_000 })
	if _, err := io.ReadFull(far, make([]byte, 30_000)); err != nil || far.Unread() != 70_000 {
		t.Errorf("Unread() = %d after a read with the error %v, want 70000", far.Unread(), err)
	}
	reset := make(chan struct{}, 2)
	far.OnReset(func() { reset <- struct{}{} })
	near.Abort()
	if <-reset; far.Unread() != 0 {
		t.Errorf("Unread() = %d after a reset", far.Unread())
	}
}

func TestStreamsThatAreNotReadGiveWay(t *testing.T) {
	t.Parallel()
	a, b := pair(t)
	accepted := make(chan net.Conn)
	b.Accept(func(c net.Conn) { accepted <- c })
	a.Members([]cluster.Node{{ID: 2, Host: "127.0.0.1", Port: b.Port}})
	open := func() (near *stream, far net.Conn) {
		c, err := a.Dial(2)
		if err != nil {
			t.Fatal(err)
		}
		far = <-accepted
		t.Cleanup(func() { c.Close(); far.Close() })
		return c.(*stream), far
	}
	const size, fit, count = 100_000, 10, 30
	healthy, healthyFar := open()
	healthy.channel.mux.inflow.limit.Store(fit * size)
	var stalled []*stream
	for range count {
		near, far := open()
		stalled = append(stalled, near)
		for _, c := range []net.Conn{far, healthyFar} {
			if _, err := c.Write(make([]byte, size)); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := io.ReadFull(healthy, make([]byte, size)); err != nil {
			t.Fatalf("the stream that is read: %v", err)
		}
	}
	for i, s := range stalled { // the healthy stream's data takes the room of one
		if reset := s.failure() != nil; i < count-fit && !reset || i > count-fit && reset {
			t.Errorf("stream %d of %d: reset = %v, want only the oldest reset, until %d fit", i, count, reset, fit)
		}
	}
}
