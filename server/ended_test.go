package server

import (
	"testing"

	"golang.org/x/sys/unix"
)

// TestEndedServerIsSilent: goroutines of connections may outlive their server, and wake it once more. By then the system may
// have given the poller's descriptor to somebody else.
func TestEndedServerIsSilent(t *testing.T) {
	s := startServer(t, nil)
	s.Close()
	var pairs [][2]int
	for range 20 {
		pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer unix.Close(pair[0])
		defer unix.Close(pair[1])
		pairs = append(pairs, pair)
	}
	s.inbox.arrived(arrival{})
	s.Wake()
	for _, pair := range pairs {
		for _, fd := range pair {
			if n, _, err := unix.Recvfrom(fd, make([]byte, 16), unix.MSG_DONTWAIT); err != unix.EAGAIN {
				t.Fatalf("%d bytes came out of a socket that nobody writes to: %v", n, err)
			}
		}
	}
}
