package peer

// The data that has arrived for streams and has not been read.
//
// smux keeps it for all streams of a channel in one budget of at most 2 GB. When that is used up it stops reading the channel, which stalls
// every stream, until the silence resets the connection. 4,096 streams with full windows suffice. So this file counts what each stream
// holds, which smux does not tell, and resets those that have not been read for longest before the budget runs out.

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sync/atomic"
)

const (
	// maxUnread is what the streams of a channel may hold together.
	maxUnread = 1792 << 20
	// unreadChecks is how often the sum is checked while that much arrives. Between two checks it grows by less than the rest of 2 GB.
	unreadChecks = 56
)

// The header of a smux frame is a version u8, a command u8, a length u16 and a stream ID u32, in little endian.
const (
	muxHeaderSize = 8
	muxData       = 2 // the command
)

// inflow follows the frames that smux reads. Only smux's reading goroutine changes it.
type inflow struct {
	limit atomic.Int64 // maxUnread, or less in tests
	round atomic.Int64 // counts the checks, as a cheap clock

	header    [muxHeaderSize]byte
	have      int // bytes of header
	left      int // bytes of the current frame
	unchecked int64
}

// observe takes the next bytes of the channel.
func (m *multiplexer) observe(p []byte) {
	for in := &m.inflow; len(p) > 0; {
		if n := min(in.left, len(p)); n > 0 {
			in.left, p = in.left-n, p[n:]
			continue
		}
		n := copy(in.header[in.have:], p)
		if in.have, p = in.have+n, p[n:]; in.have < muxHeaderSize {
			return
		}
		in.have, in.left = 0, int(binary.LittleEndian.Uint16(in.header[2:]))
		if in.header[1] == muxData {
			m.arriving(binary.LittleEndian.Uint32(in.header[4:]), int64(in.left))
		}
	}
}

// arriving counts n bytes for a stream.
func (m *multiplexer) arriving(id uint32, n int64) {
	in := &m.inflow
	m.mu.Lock()
	if s := m.streams[id]; s != nil {
		s.addUnread(n)
	} else if m.awaitsAccept(id) {
		m.earlyData[id] += n
	}
	m.mu.Unlock()
	if in.unchecked += n; in.unchecked >= in.limit.Load()/unreadChecks {
		in.unchecked = 0
		in.round.Add(1)
		m.shed()
	}
}

func (s *stream) addUnread(n int64) {
	if s.unread.Add(n) == n {
		s.unreadSince.Store(s.channel.mux.inflow.round.Load())
	}
}

// wasRead notes that Read has returned n bytes.
func (s *stream) wasRead(n int) {
	s.unread.Add(-int64(n))
	s.unreadSince.Store(s.channel.mux.inflow.round.Load())
}

// Unread returns how many bytes have arrived that Read has not returned.
func (s *stream) Unread() int {
	if s.failure() != nil {
		return 0
	}
	return int(s.unread.Load())
}

// shed resets streams until the others are within the limit.
func (m *multiplexer) shed() {
	type holder struct {
		*stream
		bytes, since int64
	}
	var holders []holder
	excess := -m.inflow.limit.Load()
	m.mu.Lock()
	for _, s := range m.streams {
		if n := int64(s.Unread()); n > 0 {
			holders, excess = append(holders, holder{s, n, s.unreadSince.Load()}), excess+n
		}
	}
	m.mu.Unlock()
	if excess <= 0 {
		return
	}
	m.log.printf("closing proxied clients that do not read: the data for all of them exceeds %d MB", m.inflow.limit.Load()>>20)
	slices.SortFunc(holders, func(a, b holder) int { return cmp.Or(cmp.Compare(a.since, b.since), cmp.Compare(b.bytes, a.bytes)) })
	for ; excess > 0; holders = holders[1:] {
		holders[0].end(streamReset)
		holders[0].Abort()
		excess -= holders[0].bytes
	}
}
