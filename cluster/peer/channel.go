package peer

// A channel is a connection of peer protocol 3. Both nodes use it alike, whichever has dialled. It carries a byte stream in frames:
//
//	kind     u8
//	length   u32  of the payload
//	sent     i64  the sender's monotonic clock, in ns
//	yours    i64  what the receiver's clock had at least reached at that instant; 0: not known yet
//
// The clocks tell a receiver how old a frame is at most, although the nodes share no time. The age of a frame that has not waited
// anywhere is the round trip. Each node sends a frame at least twice a second, so silence is a fault on every channel (remote.go).
//
// One goroutine reads. Any goroutine may write.

import (
	"context"
	"encoding/binary"
	"io"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/evald/evald/internal/tcpconn"
)

const (
	frameData = iota // without a payload, it is a heartbeat
	framePing        // asks for a framePong at once
	framePong
	frameClose // of the stream whose ID is in the place of the length
	frameAbort // likewise

	frameHeader = 1 + 4 + 8 + 8

	// lastFlush is how long a transport that closes waits for a socket to take the last bytes.
	lastFlush = 100 * time.Millisecond
)

type channel struct {
	conn    *secured
	class   class
	dialled bool          // by this node
	boot    string        // see hello.Boot
	mux     *multiplexer  // nil for Raft messages
	start   time.Time     // of this node's clock
	done    chan struct{} // closed by abort
	once    sync.Once

	heard     atomic.Int64 // when bytes last arrived
	sentAt    atomic.Int64 // the newest frame that has arrived was sent at this time or later
	roundTrip atomic.Int64 // 0: not known yet
	offset    atomic.Int64 // the other clock is at least this far ahead

	// These belong to the reading goroutine.
	left       int // bytes of the current payload
	header     [frameHeader]byte
	ages, lags recentMin

	mu      sync.Mutex
	pending []byte        // frames that are not encrypted yet
	fresh   chan struct{} // see awaitCurrent
	waiting atomic.Bool   // fresh is not nil
	unsent  atomic.Bool   // the socket has not taken everything
	wake    chan struct{} // of flushLoop

	writing sync.Mutex // guards conn's writing side, and taken
	taken   []byte
}

const unknownOffset = math.MinInt64

func newChannel(c *secured, class class, dialled bool, boot string, start time.Time) *channel {
	ch := &channel{conn: c, class: class, dialled: dialled, boot: boot, start: start, done: make(chan struct{}), wake: make(chan struct{}, 1)}
	ch.heard.Store(ch.now())
	ch.offset.Store(unknownOffset)
	if c.raw != nil {
		_ = c.raw.Control(func(fd uintptr) { tcpconn.RetransmitOften(int(fd)) }) // fails only if it is closed
	}
	ch.enqueue(framePing, nil)
	return ch
}

func (c *channel) now() int64 { return int64(time.Since(c.start)) + 1 }

// silence returns for how long nothing has arrived.
func (c *channel) silence() time.Duration { return time.Duration(c.now() - c.heard.Load()) }

// abort closes the connection, and discards what has not been delivered.
func (c *channel) abort() {
	c.once.Do(func() { close(c.done) })
	c.conn.Abort()
}

// enqueue adds a frame. It never waits, so a frame's time is that of the write. The callers bound the queue.
func (c *channel) enqueue(kind byte, payload []byte) {
	c.enqueueFrame(kind, uint32(len(payload)), payload)
}

func (c *channel) enqueueFrame(kind byte, length uint32, payload []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now, yours := c.now(), int64(0)
	if offset := c.offset.Load(); offset != unknownOffset {
		yours = now + offset
	}
	b := binary.BigEndian.AppendUint32(append(c.pending, kind), length)
	b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, uint64(now)), uint64(yours))
	c.pending = append(b, payload...)
	c.unsent.Store(true)
}

// post is enqueue for a frame that flushLoop sends, together with whatever else is posted until it runs.
func (c *channel) post(kind byte, payload []byte) {
	c.enqueue(kind, payload)
	signal(c.wake)
}

// postEnd posts a frameClose or frameAbort.
func (c *channel) postEnd(kind byte, stream uint32) {
	c.enqueueFrame(kind, stream, nil)
	signal(c.wake)
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// take returns the pending frames. c.writing is held, and they are valid until the next call.
func (c *channel) take() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	if cap(c.taken) > 4*writeSize {
		c.taken = nil
	}
	c.taken, c.pending = c.pending, c.taken[:0]
	return c.taken
}

// wrote notes that the socket has everything that take has returned.
func (c *channel) wrote() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unsent.Store(len(c.pending) > 0)
}

// flush returns when the socket has taken all frames.
func (c *channel) flush() error {
	c.writing.Lock()
	defer c.writing.Unlock()
	if _, err := c.conn.Write(c.take()); err != nil {
		c.abort()
		return err
	}
	c.wrote()
	return nil
}

// flushLoop sends posted frames and heartbeats. When ctx ends it closes the connection, after what was written before.
func (c *channel) flushLoop(ctx context.Context) {
	defer context.AfterFunc(ctx, func() { _ = c.conn.SetWriteDeadline(time.Now().Add(lastFlush)) })()
	ticker := time.NewTicker(heartbeatEvery)
	defer ticker.Stop()
	for c.flush() == nil {
		select {
		case <-c.wake:
		case <-ticker.C:
			c.enqueue(frameData, nil)
		case <-c.done:
			return
		case <-ctx.Done():
			if c.flush() == nil {
				c.conn.Close()
			}
			return
		}
	}
}

// Write sends p, and waits for the socket.
func (c *channel) Write(p []byte) (int, error) {
	c.enqueue(frameData, p)
	return len(p), c.flush()
}

func (c *channel) idle() bool { return !c.unsent.Load() }

// writeNow is secured.writeNow.
func (c *channel) writeNow(p []byte) (all bool, err error) {
	c.enqueue(frameData, p)
	if !c.writing.TryLock() {
		return false, nil
	}
	defer c.writing.Unlock()
	if c.conn.idle() {
		if all, err = c.conn.writeNow(c.take()); all {
			c.wrote()
		}
	}
	return all, err
}

// Read returns the payloads of the frames.
func (c *channel) Read(p []byte) (int, error) {
	for c.left == 0 {
		if _, err := io.ReadFull(c.conn, c.header[:]); err != nil {
			return 0, err
		}
		c.arrived()
	}
	n, err := c.conn.Read(p[:min(len(p), c.left)])
	if c.left -= n; c.left > 0 { // a long frame on a slow link is no silence
		c.heard.Store(c.now())
	}
	return n, err
}

// more is secured.more.
func (c *channel) more() bool { return c.left > 0 || c.conn.more() }

// arrived takes the header of a frame.
func (c *channel) arrived() {
	h, now := c.header[:], c.now()
	kind, sent, ours := h[0], int64(binary.BigEndian.Uint64(h[5:])), int64(binary.BigEndian.Uint64(h[13:]))
	switch length := binary.BigEndian.Uint32(h[1:]); {
	case kind == frameClose && c.mux != nil:
		c.mux.ended(length, streamDraining)
	case kind == frameAbort && c.mux != nil:
		c.mux.ended(length, streamReset)
	default:
		c.left = int(length)
	}
	c.heard.Store(now)
	c.offset.Store(-c.lags.add(now, now-sent))
	if ours != 0 {
		c.sentAt.Store(ours)
		c.roundTrip.Store(max(1, c.ages.add(now, now-ours)))
	}
	if kind == framePing {
		c.post(framePong, nil)
	}
	if c.waiting.Load() && (kind == framePong || c.current()) {
		c.mu.Lock()
		defer c.mu.Unlock()
		close(c.fresh)
		c.fresh = nil
		c.waiting.Store(false)
	}
}

// maxLateness is how much longer than a round trip a frame may have taken, and still count as news.
const maxLateness = 200 * time.Millisecond

// current reports whether everything has arrived that the other node sent more than maxLateness and a round trip ago.
func (c *channel) current() bool {
	at := c.sentAt.Load()
	return at != 0 && c.now()-at <= int64(maxLateness)+c.roundTrip.Load()
}

// awaitCurrent returns when the channel is current, or broken. All callers share one ping at a time.
func (c *channel) awaitCurrent() error {
	for !c.current() {
		c.mu.Lock()
		first := c.fresh == nil
		if first {
			c.fresh = make(chan struct{})
			c.waiting.Store(true)
		}
		fresh := c.fresh
		c.mu.Unlock()
		if first {
			c.post(framePing, nil)
		}
		select {
		case <-fresh:
		case <-c.done:
			return net.ErrClosed
		}
	}
	return nil
}

// recentMin is the least value of the last one to two periods. So it ignores queueing, and still follows a new route or a drifting clock.
type recentMin struct {
	began          int64 // of the current period; 0: there is no value
	current, prior int64
}

const minPeriod = 4 * time.Second

func (m *recentMin) add(now, value int64) (least int64) {
	switch {
	case m.began == 0:
		*m = recentMin{now, value, value}
	case now-m.began > int64(minPeriod):
		*m = recentMin{now, value, m.current}
	}
	m.current = min(m.current, value)
	return min(m.current, m.prior)
}
