// Package output has a client's output buffer: the replies and messages that have not been sent, and the commits that they wait for.
//
//	| sent | sendable | waits for turn 7 | waits for turn 9 |
//	                  ^                  ^
//	              holds[0]           holds[1]
//
// A turn is an iteration of the event loop, with its commit batch. server/gate.go decides which turn a reply waits for. The buffer keeps
// these invariants:
//
//  1. Holds are ordered by position and by turn. So a reply never overtakes an earlier one, and a release only moves the boundary forward.
//  2. No held byte is sent, and no sent byte is changed or taken back.
//  3. Saw never decreases, and is at least the turn of every Hold.
//  4. A byte that replaces one that was taken back is unconfirmed.
//
// Only the loop uses a Buffer.
package output

import (
	"slices"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/bigcopy"
	"github.com/evald/evald/server/resp"
)

// A Buffer is the output of one client. The zero value is empty.
type Buffer struct {
	w resp.Writer
	positions

	saw     uint64
	muted   uint64
	notices int    // bytes of invalidations that the client cannot have taken yet
	late    *Saved // what was written during a suspension
}

// positions count bytes from the client's first one.
type positions struct {
	base      int64 // of w.Buf[0]
	sent      int64
	confirmed int64
	holds     []hold
}

// A Mark is a position in the output. It stays valid when the buffer is compacted. The methods that take one leave out what has been sent.
// The zero value is the beginning.
type Mark struct{ at int64 }

// Writer returns the encoder that appends to the buffer. Its user may change only what it has written itself.
func (b *Buffer) Writer() *resp.Writer { return &b.w }

// Mark returns the position of the next byte.
func (b *Buffer) Mark() Mark { return Mark{b.end()} }

func (b *Buffer) end() int64 { return b.base + int64(len(b.w.Buf)) }

func (b *Buffer) clamp(m Mark) int64 { return min(max(m.at, b.sent), b.end()) }

// Grew reports whether there is output after m, sent or not.
func (b *Buffer) Grew(m Mark) bool { return b.end() > m.at }

// Reply returns the output after m, or nil if some of it has been sent. The caller may change it in place.
func (b *Buffer) Reply(m Mark) []byte {
	if m.at < b.sent {
		return nil
	}
	return b.w.Buf[b.clamp(m)-b.base:]
}

// Since returns how many unsent bytes follow m.
func (b *Buffer) Since(m Mark) int { return int(b.end() - b.clamp(m)) }

// Append adds encoded output, regardless of the limit.
func (b *Buffer) Append(p []byte) { b.w.Buf = append(b.w.Buf, p...) }

// Grow makes room for n more bytes.
func (b *Buffer) Grow(n int) { b.w.Buf = slices.Grow(b.w.Buf, n) }

// Extend adds n bytes, which the caller must fill or take back.
func (b *Buffer) Extend(n int) []byte {
	from := len(b.w.Buf)
	b.w.Buf = slices.Grow(b.w.Buf, n)[:from+n]
	return b.w.Buf[from:]
}

// Prefix inserts p before the reply at m, with which it waits.
func (b *Buffer) Prefix(m Mark, p []byte) {
	if len(b.Reply(m)) == 0 {
		panic("output: a prefix for a reply that is missing or partly sent")
	}
	b.w.Buf = slices.Insert(b.w.Buf, int(m.at-b.base), p...)
	for i := b.holdsThrough(m.at); i < len(b.holds); i++ {
		b.holds[i].from += int64(len(p))
	}
	b.confirmed = min(b.confirmed, m.at)
}

// TakeBack removes the output after m. The client still depends on the turns that it has waited for.
func (b *Buffer) TakeBack(m Mark) {
	at := b.clamp(m)
	b.w.Buf, b.holds, b.confirmed = b.w.Buf[:at-b.base], b.holds[:b.holdsThrough(at-1)], min(b.confirmed, at)
}

// Discard takes back everything.
func (b *Buffer) Discard() { b.TakeBack(Mark{}) }

// Limit makes the Writer refuse strings that would take the unsent output above n bytes. It must be set again after Compact.
func (b *Buffer) Limit(n int) { b.w.Limit = int(b.sent-b.base) + n }

// Overflowed reports whether the limit has left a reply incomplete.
func (b *Buffer) Overflowed() bool { return b.w.Refused }

// Unsent returns how many bytes are sendable or held.
func (b *Buffer) Unsent() int { return int(b.end() - b.sent) }

// Sendable returns the output before the first hold.
func (b *Buffer) Sendable() []byte { return b.w.Buf[b.sent-b.base : b.boundary()-b.base] }

// Sent records that the transport has taken the first n bytes of Sendable.
func (b *Buffer) Sent(n int) {
	if b.sent += int64(n); b.sent > b.boundary() {
		panic("output: held bytes were sent")
	}
}

// Compact frees the sent bytes, if that is worth the copy. It must not be called while a command writes its reply.
func (b *Buffer) Compact() {
	switch sent, left := int(b.sent-b.base), b.Unsent(); {
	case left == 0:
		if cap(b.w.Buf) > command.SmallOutput {
			b.w.Release()
		}
		b.w.Buf, b.base = b.w.Buf[:0], b.sent
	case sent > left && sent > command.SmallOutput:
		bigcopy.Copy(b.w.Buf, b.w.Buf[sent:])
		b.w.Buf, b.base = b.w.Buf[:left], b.sent
	}
	b.notices = min(b.notices, int(b.end()-b.boundary()))
}

// Shrink drops the memory of an empty buffer whose capacity exceeds keep.
func (b *Buffer) Shrink(keep int) {
	if len(b.w.Buf) == 0 && cap(b.w.Buf) > keep {
		b.w.Buf = nil
	}
}

// Free discards the output, and gives its memory to other clients.
func (b *Buffer) Free() {
	b.Discard()
	b.w.Release()
	b.base = b.sent
}

// Len returns how many bytes are in memory, sent ones included.
func (b *Buffer) Len() int { return len(b.w.Buf) }

// Cap returns how many bytes are allocated.
func (b *Buffer) Cap() int { return cap(b.w.Buf) }

// Exempt records that the output after m is an invalidation.
func (b *Buffer) Exempt(m Mark) { b.notices += b.Since(m) }

// Exempted returns how much of Cap is due to invalidations that the client has had no chance to take.
func (b *Buffer) Exempted() int {
	if b.notices == 0 {
		return 0
	}
	return cap(b.w.Buf) - len(b.w.Buf) + b.notices
}
