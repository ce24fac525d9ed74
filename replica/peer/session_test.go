package peer

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/internal/testutil/testtier"
	"github.com/evald/evald/internal/testutil/testwait"
)

// A cable forwards connections to a node's peer port until it is pulled. Then they stay open, and nothing passes.
type cable struct {
	port   int // for clients, as the other node knows it
	pulled sync.RWMutex
	budget atomic.Int64 // if positive, the cable is pulled after so many bytes
	spent  atomic.Bool  // that has happened
}

func newCable(t *testing.T, to *node) *cable {
	c := &cable{port: freePort(t)}
	l, err := net.Listen("tcp", address("127.0.0.1", c.port+PortOffset))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for near, err := l.Accept(); err == nil; near, err = l.Accept() {
			if far, err := net.Dial("tcp", to.Transport.Addr()); err == nil {
				go c.forward(near, far)
				go c.forward(far, near)
			}
		}
	}()
	return c
}

func (c *cable) forward(to, from net.Conn) {
	defer to.Close()
	for buf := make([]byte, 64<<10); ; {
		n, err := from.Read(buf)
		if left := c.budget.Add(-int64(n)); left <= 0 && left+int64(n) > 0 {
			c.pulled.Lock()
			c.spent.Store(true)
		}
		read := time.Now()
		c.pulled.RLock()
		_, failed := to.Write(buf[:n])
		c.pulled.RUnlock()
		// After an outage, TCP repeats one packet first.
		time.Sleep(testwait.Workload(min(time.Since(read)/8, 100*time.Millisecond)))
		if err != nil || failed != nil {
			return
		}
	}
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
			cable.pulled.Lock()
			defer cable.pulled.Unlock()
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
