package rest

// The bytes that the HTTP port receives and sends, with their headers.

import (
	"net"
	"sync/atomic"
)

type traffic struct{ in, out, reads, writes atomic.Uint64 }

// TakeTraffic returns the bytes that were received and sent since its last call.
func (g *Gateway) TakeTraffic() (in, out uint64) { return g.traffic.in.Swap(0), g.traffic.out.Swap(0) }

// TakeTransfers returns the number of reads and writes since its last call.
func (g *Gateway) TakeTransfers() (reads, writes uint64) {
	return g.traffic.reads.Swap(0), g.traffic.writes.Swap(0)
}

type countingListener struct {
	net.Listener
	traffic *traffic
}

func (l countingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &countingConn{c.(*net.TCPConn), l.traffic}, nil
}

// countingConn keeps the further methods of a TCP connection, because net/http looks for CloseWrite.
type countingConn struct {
	*net.TCPConn
	traffic *traffic
}

func (c *countingConn) Read(p []byte) (int, error) {
	n, err := c.TCPConn.Read(p)
	c.traffic.in.Add(uint64(n))
	c.traffic.reads.Add(uint64(min(n, 1)))
	return n, err
}

func (c *countingConn) Write(p []byte) (int, error) {
	n, err := c.TCPConn.Write(p)
	c.traffic.out.Add(uint64(n))
	c.traffic.writes.Add(uint64(min(n, 1)))
	return n, err
}
