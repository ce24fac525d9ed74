package peer

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/tests/testutil/tcpproxy"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

// A cable is a proxy to a node's peer port.
type cable struct {
	*tcpproxy.Proxy
	port int // for clients, as the other node knows it
}

func newCable(t *testing.T, to *node) *cable {
	port := freePort(t)
	l, err := net.Listen("tcp", address("127.0.0.1", port+PortOffset))
	if err != nil {
		t.Fatal(err)
	}
	return &cable{tcpproxy.Start(t, to.Transport.Addr(), tcpproxy.Options{Listener: l, Retransmit: true}), port}
}

// connected returns both ends of a connection between two nodes, which goes through a cable.
func connected(t *testing.T, dial func(a *node, port int) (net.Conn, error)) (near, far net.Conn, c *cable) {
	a, b := newNode(t, 1, freePort(t), nil), newNode(t, 2, freePort(t), nil)
	a.Tune(0, 0) // the default limits of silence
	b.Tune(0, 0)
	accepted := make(chan net.Conn, 1)
	b.Accept(func(c net.Conn) { accepted <- c })
	b.AcceptShards(func(c net.Conn) { accepted <- c })
	c = newCable(t, b)
	near, err := dial(a, c.port)
	if err != nil {
		t.Fatal(err)
	}
	return near, <-accepted, c
}

func TestSilenceEndsBothEnds(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	for name, dial := range map[string]func(a *node, port int) (net.Conn, error){
		"shard": func(a *node, port int) (net.Conn, error) {
			return a.DialNode(t.Context(), cluster.Node{Host: "127.0.0.1", Port: port})
		},
		"proxy": func(a *node, port int) (net.Conn, error) {
			a.Members([]cluster.Node{{ID: 2, Host: "127.0.0.1", Port: port}})
			return a.Dial(2)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			near, far, cable := connected(t, dial)
			cable.Pause()
			defer cable.Resume()
			if _, err := near.Write([]byte("late")); err != nil {
				t.Fatal(err)
			}
			for _, end := range []net.Conn{near, far} {
				_ = end.SetReadDeadline(time.Now().Add(testwait.Promised(20 * time.Second)))
				_, err := end.Read(make([]byte, 1))
				if timeout, ok := err.(net.Error); err == nil || ok && timeout.Timeout() {
					t.Errorf("a read from a silent node: %v, want a closed connection", err)
				}
			}
		})
	}
}

// A reader that takes longer than any timeout, with all buffers full, is not silence.
func TestSlowReaderKeepsItsConnection(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	near, far, _ := connected(t, func(a *node, port int) (net.Conn, error) {
		return a.DialNode(t.Context(), cluster.Node{Host: "127.0.0.1", Port: port})
	})
	const size = 32 << 20
	go func() {
		_, _ = near.Write(make([]byte, size))
		near.Close()
	}()
	time.Sleep(testwait.Workload(setupTime + time.Second))
	if n, err := io.Copy(io.Discard, far); n != size {
		t.Errorf("%d of %d bytes have arrived: %v", n, size, err)
	}
}
