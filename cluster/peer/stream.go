package peer

// Streams are connections that share a channel, by smux. Opening one takes no handshake, no name lookup and no round trip. Each has its
// own receive window, so a slow reader holds up no other stream. Any goroutine may use them.
//
// smux cannot tell the other node that a stream is no longer read, or that its data is void. The channel's own frames do that.

import (
	"errors"
	"io"
	"math"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/xtaci/smux"
)

// A window is what a stream that is not read can hold at the receiver, and what a stream can carry in a round trip.
const (
	clientWindow = 512 << 10
	bulkWindow   = 16 << 20 // 200 ms at 640 Mbit/s
)

// streamState only increases.
type streamState = int32

const (
	streamOpen     streamState = iota
	streamDraining             // the other node has closed it, and its data can be read
	streamReset                // the other node has aborted it, or the channel has broken
	streamClosed               // by this node
)

var errReset = errors.New("the stream was reset")

// multiplexer has the streams of one channel.
type multiplexer struct {
	session *smux.Session
	channel *channel
	log     *limitedLog
	inflow  inflow

	mu        sync.Mutex
	streams   map[uint32]*stream     // not closed by this node
	early     map[uint32]streamState // ended before they were accepted
	earlyData map[uint32]int64       // bytes that have arrived before that
	accepted  uint32                 // the last ID
	broken    bool
}

// multiplex starts the streams of a channel.
func (c *channel) multiplex(log *limitedLog) {
	config := smux.DefaultConfig()
	config.Version, config.KeepAliveDisabled = 2, true // version 2 has the windows
	config.MaxStreamBuffer, config.MaxReceiveBuffer = clientWindow, math.MaxInt32
	if c.class == classBulk {
		config.MaxStreamBuffer = bulkWindow
	}
	start := smux.Server
	if c.dialled {
		start = smux.Client
	}
	c.mux = &multiplexer{channel: c, log: log, streams: map[uint32]*stream{}, early: map[uint32]streamState{}, earlyData: map[uint32]int64{}}
	c.mux.inflow.limit.Store(maxUnread)
	var err error
	if c.mux.session, err = start(muxConn{c.conn, c}, config); err != nil {
		panic(err) // the configuration is constant
	}
}

// muxConn is a channel as smux sees it. Writes never wait: the windows of the streams bound them. So the channel stamps each frame with
// the time at which its stream wrote it. smux reads without a buffer, so each frame takes effect before the next one is read.
type muxConn struct {
	net.Conn // for the addresses
	channel  *channel
}

func (m muxConn) Read(p []byte) (int, error) {
	n, err := m.channel.Read(p)
	m.channel.mux.observe(p[:n])
	return n, err
}

func (m muxConn) Write(p []byte) (int, error) {
	select {
	case <-m.channel.done:
		return 0, net.ErrClosed
	default:
		m.channel.post(frameData, p)
		return len(p), nil
	}
}

func (m muxConn) Close() error {
	m.channel.abort()
	return nil
}

// count returns the number of streams that this node has not closed.
func (m *multiplexer) count() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.streams)
}

func (m *multiplexer) open() (net.Conn, error) {
	m.mu.Lock() // so the IDs arrive in order, and the stream is known before it can end
	defer m.mu.Unlock()
	if m.broken {
		return nil, net.ErrClosed
	}
	inner, err := m.session.OpenStream()
	if err != nil {
		m.channel.abort() // a new one has new IDs
		return nil, err
	}
	return m.add(inner), nil
}

func (m *multiplexer) add(inner *smux.Stream) *stream {
	s := &stream{Conn: inner, inner: inner, channel: m.channel}
	m.streams[inner.ID()] = s
	return s
}

// serve calls accept for each stream that the other node opens. It returns when the channel has ended.
func (m *multiplexer) serve(accept func(*stream)) {
	for {
		inner, err := m.session.AcceptStream()
		if err != nil {
			break
		}
		m.mu.Lock()
		s := m.add(inner)
		m.accepted = inner.ID()
		s.end(m.early[m.accepted])
		s.addUnread(m.earlyData[m.accepted])
		delete(m.early, m.accepted)
		delete(m.earlyData, m.accepted)
		m.mu.Unlock()
		accept(s)
	}
	m.channel.abort()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.broken = true
	for _, s := range m.streams {
		if s.state.Load() == streamOpen {
			s.end(streamReset)
		}
	}
	m.release()
}

// release closes the session of a broken channel, but not while a stream is drained: that would discard its data.
func (m *multiplexer) release() {
	if !m.broken {
		return
	}
	for _, s := range m.streams {
		if s.state.Load() == streamDraining {
			return
		}
	}
	clear(m.streams)
	_ = m.session.Close() // fails only if it is closed
}

// ended takes the other node's frameClose or frameAbort.
func (m *multiplexer) ended(id uint32, state streamState) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s := m.streams[id]; s != nil {
		s.end(state)
	} else if m.awaitsAccept(id) {
		m.early[id] = state
	}
}

// awaitsAccept reports whether the other node has opened a stream that serve has not seen yet. mu is held.
func (m *multiplexer) awaitsAccept(id uint32) bool {
	theirs := id%2 == 0 == m.channel.dialled // smux's client has the odd IDs
	return theirs && id > m.accepted
}

// stream is one connection on a channel. No method but Read and Write waits.
type stream struct {
	net.Conn // inner, without its further methods
	inner    *smux.Stream
	channel  *channel
	state    atomic.Int32
	onReset  atomic.Pointer[func()]

	unread      atomic.Int64 // bytes
	unreadSince atomic.Int64 // the round of inflow since which Read has not taken any of them
}

// OnReset makes the stream call f, on another goroutine, when it is reset. A goroutine that is busy with earlier data would not notice.
func (s *stream) OnReset(f func()) {
	if s.onReset.Store(&f); s.state.Load() == streamReset {
		go f()
	}
}

// end raises the state, and reports whether it has. It wakes a waiting Write, and unless the stream is draining, a waiting Read.
func (s *stream) end(state streamState) bool {
	for old := s.state.Load(); old < state; old = s.state.Load() {
		if s.state.CompareAndSwap(old, state) {
			if state == streamDraining {
				go s.inner.CloseWrite()
			} else {
				go s.inner.Close()
			}
			if f := s.onReset.Load(); f != nil && state == streamReset {
				go (*f)()
			}
			return true
		}
	}
	return false
}

// failure returns why the stream cannot be read, or nil.
func (s *stream) failure() error {
	switch s.state.Load() {
	case streamReset:
		return errReset
	case streamClosed:
		return net.ErrClosed
	}
	return nil
}

func (s *stream) Read(p []byte) (int, error) {
	n, err := s.inner.Read(p)
	if n == 0 && err != nil && err != smux.ErrTimeout && s.state.Load() == streamDraining {
		n, _ = s.inner.Read(p) // smux may report a broken channel before the last data
		err = io.EOF
	}
	s.wasRead(n)
	switch failure := s.failure(); {
	case failure != nil:
		return 0, failure
	case n > 0 || err == nil: // an error with data is that of a window update
		return n, nil
	case err == smux.ErrTimeout:
		return 0, os.ErrDeadlineExceeded
	case s.state.Load() == streamDraining:
		return 0, io.EOF
	}
	return 0, errReset
}

func (s *stream) Write(p []byte) (int, error) {
	if s.state.Load() != streamOpen {
		return 0, net.ErrClosed
	}
	n, err := s.inner.Write(p)
	if err == smux.ErrTimeout {
		err = os.ErrDeadlineExceeded
	}
	return n, err
}

// Close is that of TCP: the other node can read what was written, and its writes fail.
func (s *stream) Close() error {
	s.close(frameClose)
	return nil
}

// Abort is Close, but discards what the other node has not read when it learns of that.
func (s *stream) Abort() { s.close(frameAbort) }

func (s *stream) close(kind byte) {
	m, id := s.channel.mux, s.inner.ID()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.streams[id] == s {
		delete(m.streams, id)
		s.channel.postEnd(kind, id) // before smux's own frame, which means only the end of the data
		m.release()
	}
	s.end(streamClosed)
}

// StreamID tells the server that the connection has no socket of its own.
func (s *stream) StreamID() uint32 { return s.inner.ID() }

// RoundTrip returns that of the channel, or 0 if it is not known yet.
func (s *stream) RoundTrip() time.Duration { return time.Duration(s.channel.roundTrip.Load()) }

// timelyStream is the receiving end of a proxied client. Bytes on a shared connection cannot be recalled, so after a partition or a pause
// the commands of a client that has long given up still arrive. The abort of their stream follows them. A timelyStream therefore returns
// data only while its channel is current: an abort that was sent more than maxLateness ago has then taken effect.
type timelyStream struct{ *stream }

func (s timelyStream) Read(p []byte) (int, error) {
	n, err := s.stream.Read(p)
	if n == 0 {
		return 0, err
	}
	if err = s.channel.awaitCurrent(); err == nil {
		err = s.failure()
	}
	if err != nil {
		return 0, err
	}
	return n, nil
}
