package tcpconn

import (
	"net"
	"slices"
	"time"
)

// progressChunk is how many bytes of a long write get one timeout.
const progressChunk = 32 << 10

// WithProgress returns c with reads and writes that fail after timeout without progress. Unlike a deadline, that does not limit the size of
// a transfer on a slow link.
func WithProgress(c net.Conn, timeout time.Duration) net.Conn { return &progressConn{c, timeout} }

type progressConn struct {
	net.Conn
	timeout time.Duration
}

func (c *progressConn) Read(p []byte) (int, error) {
	_ = c.SetReadDeadline(time.Now().Add(c.timeout)) // if the connection is closed, Read says so
	return c.Conn.Read(p)
}

func (c *progressConn) Write(p []byte) (total int, err error) {
	for chunk := range slices.Chunk(p, progressChunk) {
		_ = c.SetWriteDeadline(time.Now().Add(c.timeout))
		n, err := c.Conn.Write(chunk)
		if total += n; err != nil {
			return total, err
		}
	}
	return total, nil
}
