package peer

// Streams are connections that share a channel, by yamux. Opening one takes no handshake, no name lookup and no round trip. Each has its
// own receive window, so a slow reader holds up no other stream. Any goroutine may use them.

import (
	"context"
	"errors"
	"io"
	"math"
	"net"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-yamux/v5"
)

const (
	// A window starts at yamux's 256 KB, and grows while it limits the stream's speed. maxWindow is 200 ms at 640 Mbit/s.
	maxWindow = 16 << 20
	// maxGrowth bounds the sum by which the windows of one process have grown.
	maxGrowth = 64 << 20
	// acceptBacklog is how many new streams may be on their way. The opening of a further one waits.
	acceptBacklog = 16 << 10
)

// multiplex starts the streams of a channel. growth counts towards maxGrowth.
func (c *channel) multiplex(growth *atomic.Int64) {
	config := yamux.DefaultConfig()
	config.AcceptBacklog, config.MaxIncomingStreams, config.MaxStreamWindowSize = acceptBacklog, math.MaxUint32, maxWindow
	config.EnableKeepAlive, config.LogOutput = false, io.Discard
	config.ReadBufSize = 0 // awaitCurrent needs each frame to take effect before the next one is read
	start := yamux.Server
	if c.dialled {
		start = yamux.Client
	}
	var err error
	c.mux, err = start(muxConn{c.conn, c}, config, func() (yamux.MemoryManager, error) { return &window{total: growth}, nil })
	if err != nil {
		panic(err) // the configuration is constant
	}
}

// muxConn is a channel as yamux sees it. Writes never wait: the windows of the streams bound them. So closing a stream does not wait
// either, and the channel stamps each frame with the time at which its stream wrote it.
type muxConn struct {
	net.Conn // for the addresses
	channel  *channel
}

func (m muxConn) Read(p []byte) (int, error) { return m.channel.Read(p) }

func (m muxConn) Write(p []byte) (int, error) {
	m.channel.post(frameData, p)
	return len(p), nil
}

func (m muxConn) SetWriteDeadline(time.Time) error { return nil }

func (m muxConn) Close() error {
	m.channel.abort()
	return nil
}

// window accounts for the growth of one stream's receive window.
type window struct {
	total *atomic.Int64
	grown atomic.Int64 // hugely negative after Done
}

var errWindows = errors.New("the receive windows have reached their limit")

// ReserveMemory implements yamux.MemoryManager. The initial window has the highest priority, and refusing it would end all streams.
func (w *window) ReserveMemory(size int, priority uint8) error {
	n := int64(size)
	if priority < math.MaxUint8 && (w.total.Add(n) > maxGrowth || w.grown.Add(n) < 0) {
		w.total.Add(-n)
		return errWindows
	}
	return nil
}

func (w *window) ReleaseMemory(int) {} // yamux calls only Done

func (w *window) Done() { w.total.Add(-max(0, w.grown.Swap(math.MinInt64))) }

// stream is one connection on a channel. No method but Read and Write waits for the network.
type stream struct {
	*yamux.Stream
	channel *channel
}

func (c *channel) open(ctx context.Context) (net.Conn, error) {
	s, err := c.mux.OpenStream(ctx)
	if err != nil {
		return nil, err
	}
	return &stream{s, c}, nil
}

// serveStreams calls serve for each stream that the other node opens. It returns when the channel has ended.
func (c *channel) serveStreams(serve func(*stream)) error {
	defer c.mux.Close()
	for {
		s, err := c.mux.AcceptStream()
		if err != nil {
			return err
		}
		serve(&stream{s, c})
	}
}

// Read leaves an error that comes together with data to the next call. It is that of a window update, and more data may be buffered.
func (s *stream) Read(p []byte) (int, error) {
	n, err := s.Stream.Read(p)
	if n > 0 {
		return n, nil
	}
	return 0, err
}

// Close is that of TCP: the other node can read what was written, and its writes fail. In yamux, a reset after the end of the data
// does just that.
func (s *stream) Close() error {
	err := s.CloseWrite()
	s.Abort()
	return err
}

// Abort is Close, but discards what the other node has not read when the reset arrives.
func (s *stream) Abort() { _ = s.Reset() } // never fails

// RoundTrip returns that of the channel, or 0 if it is not known yet.
func (s *stream) RoundTrip() time.Duration { return time.Duration(s.channel.roundTrip.Load()) }

// timelyStream is the receiving end of a proxied client. Bytes on a shared connection cannot be recalled, so after a partition or a pause
// the commands of a client that has long given up still arrive. The reset of their stream follows them. A timelyStream therefore returns
// data only while its channel is current: a reset that was sent more than maxLateness ago has then taken effect.
type timelyStream struct{ *stream }

func (s timelyStream) Read(p []byte) (int, error) {
	if _, err := s.Stream.Read(nil); err != nil { // waits for data, and takes none
		return s.stream.Read(p)
	}
	if err := s.channel.awaitCurrent(); err != nil {
		return 0, err
	}
	return s.stream.Read(p)
}
