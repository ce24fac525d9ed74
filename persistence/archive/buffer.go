package archive

// The commits that wait in memory for the archive. The store's commit path adds to the buffer, and the archiver reads it.

import (
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/evald/evald/persistence"
)

const (
	chunkBytes   = 256 << 10
	segmentBytes = 4 << 20
)

// A buffer is a persistence.Tap. When it is full it forgets its oldest commits, so it never holds up a writer.
type buffer struct {
	limit  int
	filled func() // a segment's worth has been added; must not block

	mu     sync.Mutex
	origin uint64
	chunks []chunk // never empty after Begin. Their data only grows, so readers can use it without mu
	bytes  int
	added  int // since filled was called
}

type chunk struct {
	after persistence.Position
	last  uint64
	data  []byte // commits as in a segment
	rows  []byte // of the newest commit in it that has any
	ended time.Time

	// The numbers of the two newest commits with rows, before the chunk and at its end. The older one is 0 if it is unknown.
	timedBefore, timed [2]uint64
}

// chunkAt returns an empty chunk that follows a position.
func chunkAt(at persistence.Position) chunk {
	timed := [2]uint64{0, at.Number}
	return chunk{after: at, last: at.Number, timedBefore: timed, timed: timed}
}

func (c *chunk) end() persistence.Position {
	return advance(c.after, c.last, c.rows)
}

// advance returns the position after a commit.
func advance(p persistence.Position, number uint64, rows []byte) persistence.Position {
	if t := persistence.CommitTime(rows); t != 0 {
		p.Time = t
	}
	p.Number = number
	return p
}

// segmentSize is the size from which a segment is full. A small buffer must hold several.
func (b *buffer) segmentSize() int { return min(segmentBytes, b.limit/4) }

// Begin implements persistence.Tap.
func (b *buffer) Begin(at persistence.Position, origin uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.origin, b.chunks, b.bytes = origin, []chunk{chunkAt(at)}, 0
}

// Add implements persistence.Tap.
func (b *buffer) Add(number uint64, rows []byte) {
	if !persistence.HasRows(rows) {
		rows = nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	c := &b.chunks[len(b.chunks)-1]
	if size := len(rows) + 2*binary.MaxVarintLen64; len(c.data)+size > cap(c.data) {
		c = b.grow(max(size, chunkBytes))
	}
	c.data, c.last = appendCommit(c.data, number, rows), number
	if rows != nil {
		c.rows, c.timed = c.data[len(c.data)-len(rows):], [2]uint64{c.timed[1], number}
	}
}

// Needed implements persistence.Tap. A start takes the time of its position from a commit with rows, so the log must also keep the last
// one before the buffer. In a Raft log that may have several entries, which begin after the commit before it.
func (b *buffer) Needed() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.chunks[0].timedBefore[0]
}

// grow begins a chunk. The largest one does not count against the limit, so that a commit of any size can be archived.
func (b *buffer) grow(size int) *chunk {
	old := &b.chunks[len(b.chunks)-1]
	old.ended = time.Now()
	b.chunks = append(b.chunks, chunk{after: old.end(), last: old.last, data: make([]byte, 0, size),
		timedBefore: old.timed, timed: old.timed})
	b.bytes += size
	if b.added += size; b.added >= b.segmentSize() {
		b.added = 0
		b.filled()
	}
	if b.bytes > b.limit {
		largest := 0
		for i := range b.chunks {
			largest = max(largest, cap(b.chunks[i].data))
		}
		b.drop(func(c *chunk) bool { return b.bytes-largest > b.limit })
	}
	return &b.chunks[len(b.chunks)-1]
}

// drop removes the oldest chunks while unwanted says so. The newest one stays. mu is held.
func (b *buffer) drop(unwanted func(*chunk) bool) {
	for len(b.chunks) > 1 && unwanted(&b.chunks[0]) {
		b.bytes -= cap(b.chunks[0].data)
		b.chunks[0] = chunk{}
		b.chunks = b.chunks[1:]
	}
}

// release forgets commits up to a number, and those added before a time.
func (b *buffer) release(number uint64, before time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if n := len(b.chunks); n > 0 && cap(b.chunks[n-1].data) > chunkBytes { // an idle server must not keep a large commit
		b.grow(0)
	}
	b.drop(func(c *chunk) bool { return c.last <= number || c.ended.Before(before) })
}

// newest returns the position after the newest commit, and the store's origin.
func (b *buffer) newest() (persistence.Position, uint64) {
	b.mu.Lock()
	c, origin := b.chunks[len(b.chunks)-1], b.origin
	b.mu.Unlock()
	return c.end(), origin
}

// number returns that of the newest commit.
func (b *buffer) number() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.chunks[len(b.chunks)-1].last
}

// oldest returns the number after which the buffer has every commit.
func (b *buffer) oldest() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.chunks[0].after.Number
}

func (b *buffer) size() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.bytes
}

// Why the buffer cannot continue a stream.
var (
	errLost     = errors.New("the commits are no longer in memory")
	errAhead    = errors.New("the archive has newer commits than this server")
	errDiverged = errors.New("the archive has other commits than this server")
)

// read returns the segment that follows head, and its content in pieces. Its Through is that of head or of its last commit.
func (b *buffer) read(head Segment) (s Segment, content [][]byte, size int, err error) {
	b.mu.Lock()
	chunks := slices.Clone(b.chunks)
	b.mu.Unlock()
	from := head.Last
	for len(chunks) > 1 && chunks[0].last < from.Number {
		chunks = chunks[1:]
	}
	at, data := chunks[0].after, chunks[0].data
	var rows []byte // of the newest commit that has any
	for {
		number, next, rest, ok := cutCommit(data)
		if !ok || number > from.Number {
			break
		}
		if at.Number, data = number, rest; len(next) > 0 {
			rows = next
		}
	}
	switch at = advance(at, at.Number, rows); {
	case chunks[0].last < from.Number:
		return s, nil, 0, errAhead
	case at.Number > from.Number:
		// The missing commits had no rows if the time has not changed, and head has every commit of that microsecond.
		if at.Time != from.Time || head.Through <= from.Time+1 {
			return s, nil, 0, errLost
		}
	case at != from:
		return s, nil, 0, errDiverged
	}
	chunks[0].data = data
	n := 0
	content = [][]byte{binary.BigEndian.AppendUint64(nil, uint64(from.Time))}
	for ; n < len(chunks) && size < b.segmentSize(); n++ {
		content, size = append(content, chunks[n].data), size+len(chunks[n].data)
	}
	last := chunks[n-1].end()
	return Segment{After: from.Number, Last: last, Through: max(head.Through, last.Time+1)}, content, size, nil
}
