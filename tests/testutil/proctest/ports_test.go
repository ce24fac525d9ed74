package proctest

import (
	"net"
	"testing"
)

func TestNoPortIsReservedTwice(t *testing.T) {
	seen := map[int]bool{}
	for range 100 { // 100 random blocks would overlap almost certainly
		first := FreeNodePorts(t, 3)
		for _, offset := range []int{0, 1, 2, 10000, 10001, 10002, 20000, 20001, 20002} {
			port := first + offset
			if seen[port] || port >= 32768 {
				t.Fatalf("port %d is ephemeral, or was reserved before", port)
			}
			seen[port] = true
		}
	}
}

func TestBusyPeerPortIsSkipped(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	busy := ln.Addr().(*net.TCPAddr).Port
	port, release, err := plainPorts().reserve(1)
	if err != nil {
		t.Fatal(err)
	}
	release()
	if release, err := (portRange{offsets: []int{0, busy - port}}).lock(port, 1); err == nil {
		release()
		t.Errorf("reserved port %d, which has a listener", busy)
	}
}
