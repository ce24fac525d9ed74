package rest

// The memory of requests.

import (
	"errors"
	"sync"

	"github.com/evald/evald/internal/bigcopy"
	"github.com/evald/evald/internal/fair"
)

// smallBuffer is how many bytes of a body or of replies do not count towards rest-max-memory. Small requests are served even while
// large ones have used that up.
const smallBuffer = 64 << 10

var errMemory = errors.New("rest-max-memory is used up")

// A Budget is rest-max-memory. The gateway shares it with the event loop, which holds replies until they are durable. Any goroutine may
// use it.
type Budget struct {
	Max int

	mu   sync.Mutex
	pool fair.Pool[*charge]
}

// A Holder is the request that a buffer belongs to.
type Holder interface {
	UserName() string
	// GiveWay ends the request, because another user needs its memory. Any goroutine may call it, and it must not block.
	GiveWay()
}

// A Share is what one buffer takes of a Budget. Only one goroutine at a time may use it.
type Share struct{ charge *charge }

type charge struct {
	fair.Claim[*charge]
	holder Holder
	lost   bool // to another user
}

// Resize makes share cover a buffer of size bytes. It returns false, and leaves share as it is, if the budget lacks them.
func (b *Budget) Resize(share *Share, h Holder, size int) bool {
	if share.charge == nil && size <= smallBuffer {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if share.charge == nil {
		share.charge = &charge{holder: h}
		share.charge.Item = share.charge
	}
	c, want := share.charge, int64(max(0, size-smallBuffer))
	if c.lost && want > 0 || !b.pool.MakeRoom(h.UserName(), want-c.Size(), int64(b.Max), (*charge).lose) {
		return false
	}
	b.pool.Set(&c.Claim, h.UserName(), want)
	return true
}

func (c *charge) lose() {
	c.lost = true
	c.holder.GiveWay()
}

// Room returns the size to which the buffer of a share can grow at the moment.
func (b *Budget) Room(share Share, h Holder) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	room := b.pool.Room(h.UserName(), int64(b.Max))
	if share.charge != nil {
		room += share.charge.Size()
	}
	return smallBuffer + int(room)
}

// Top returns the n users who hold the most.
func (b *Budget) Top(n int) []fair.Holding {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.pool.Top(n)
}

func (b *Budget) used() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.pool.Total()
}

// A Buffer holds the body or the replies of a request, within the memory that all requests share.
type Buffer struct {
	Bytes []byte

	x     *exchange
	share Share
	full  bool // a write has failed, and so do all later ones
}

func (x *exchange) newBuffer() Buffer { return Buffer{x: x} }

func (b *Buffer) cover(size int) bool { return b.x.g.Memory.Resize(&b.share, b.x, size) }

// Write appends all of p or nothing. It never blocks, so the event loop may call it while the request's goroutine waits.
func (b *Buffer) Write(p []byte) (int, error) {
	size := len(b.Bytes) + len(p)
	if b.full = b.full || !b.cover(size); b.full {
		return 0, errMemory
	}
	if size > cap(b.Bytes) && size > smallBuffer { // append would grow by a quarter, and leave four times the size as garbage
		b.Bytes = bigcopy.Append(bigcopy.Uncleared(max(size, min(2*len(b.Bytes), b.x.g.Memory.Room(b.share, b.x))))[:0], b.Bytes)
	}
	b.Bytes = append(b.Bytes, p...)
	return len(p), nil
}

// Overflow notes that the loop has dropped replies for which the budget had no room.
func (b *Buffer) Overflow() { b.full = true }

// keepLast removes all but the last n bytes.
func (b *Buffer) keepLast(n int) {
	if n == len(b.Bytes) {
		return
	}
	last := b.Bytes[len(b.Bytes)-n:]
	if cap(b.Bytes) > smallBuffer {
		b.Bytes = nil
	}
	b.Bytes = append(b.Bytes[:0], last...)
	b.cover(n)
}

func (b *Buffer) release() {
	b.Bytes = nil
	b.cover(0)
}
