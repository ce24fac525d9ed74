package server

import (
	"net"
	"testing"
)

func TestHalfClosedClientGetsHeldReplies(t *testing.T) {
	m := newMemoryStore()
	s := startServer(t, func(o *Options) {
		o.Addr = "127.0.0.1:0"
		o.OpenStore = func(string, string) (Store, error) { return m, nil }
	})
	other := newWire(t, s.Dial())
	writeAndClose := func(line string) *wire {
		nc, err := net.Dial("tcp", s.Addr())
		if err != nil {
			t.Fatal(err)
		}
		w := newWire(t, nc)
		w.send(line)
		nc.(*net.TCPConn).CloseWrite()
		<-m.commits
		w.silent(other)
		return w
	}
	w := writeAndClose("INCR n")
	m.sync()
	if got := w.read(); got != "1" {
		t.Fatalf("reply after the commit = %s, want 1", got)
	}
	w.ended()
	writeAndClose("INCR n").ended() // the disk stalls
}
