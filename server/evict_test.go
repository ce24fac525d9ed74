package server

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

// TestAnnouncedCommandsCount: what a client has begun to send counts as a whole for maxmemory-clients, as in Redis. The newest of
// the largest goes, and the others can finish.
func TestAnnouncedCommandsCount(t *testing.T) {
	const size = 1 << 20
	s := startServer(t, func(o *Options) { o.Addr = "127.0.0.1:0"; o.Config["maxmemory-clients"] = "3500kb" })
	begin := func(i int) *wire {
		c := newWire(t, dialNet(t, s.Addr()))
		c.do("PING")
		fmt.Fprintf(c.conn, "*3\r\n$3\r\nSET\r\n$2\r\nk%d\r\n$%d\r\n%s", i, size, strings.Repeat("v", 100_000))
		return c
	}
	var clients []*wire
	for i := range 3 {
		clients = append(clients, begin(i))
	}
	newest := begin(3)
	if n, _ := newest.conn.Read(make([]byte, 1)); n > 0 {
		t.Fatal("the newest client has got a reply")
	}
	for i, c := range clients {
		io.WriteString(c.conn, strings.Repeat("v", size-100_000)+"\r\n")
		if got := c.read(); got != "OK" {
			t.Errorf("client %d: %s", i, got)
		}
	}
	s.Do(func() {
		if s.stats.EvictedClients != 1 {
			t.Errorf("%d clients were evicted, not 1", s.stats.EvictedClients)
		}
		if s.memory.measure(); s.clients.awaited != 0 {
			t.Errorf("%d bytes are awaited, and all have come", s.clients.awaited)
		}
	})
}

// TestOutputCountsAtOnce: a client that does not take its output is evicted in the turn in which that gets too large. There is no
// housekeeping meanwhile.
func TestOutputCountsAtOnce(t *testing.T) {
	s := startServer(t, func(o *Options) { o.Addr = "127.0.0.1:0"; o.Config["maxmemory-clients"] = "3500kb" })
	s.Do(func() { s.housekeeping.next = s.clock.Uptime + 3_600_000 })
	c := newWire(t, dialNet(t, s.Addr()))
	c.do("SETRANGE k 30000000 x")
	io.WriteString(c.conn, "GET k\r\n")
	s.await(t, "the eviction of the client", func() bool { return s.stats.EvictedClients > 0 })
}
