package redisrepl

import "slices"

const chunkSize = 64 << 10

// A Backlog holds the newest part of a primary's stream, for all its replicas.
type Backlog struct {
	ID         string
	Start, End int64 // it has the bytes after offset Start, up to End

	chunks  [][]byte // all but the last are full
	spare   []byte
	control int64 // bytes of control commands at the end
}

// Append adds to the stream.
func (b *Backlog) Append(p []byte) {
	for len(p) > 0 {
		if (b.End-b.Start)%chunkSize == 0 {
			b.chunks, b.spare = append(b.chunks, slices.Grow(b.spare[:0], chunkSize)), nil
		}
		last := &b.chunks[len(b.chunks)-1]
		n := min(len(p), chunkSize-len(*last))
		*last, p = append(*last, p[:n]...), p[n:]
		b.End, b.control = b.End+int64(n), 0
	}
}

// AppendControl adds a command that changes no data, such as PING.
func (b *Backlog) AppendControl(p []byte) {
	control := b.control + int64(len(p))
	b.Append(p)
	b.control = control
}

// Written returns the offset at which a replica has all changes.
func (b *Backlog) Written() int64 { return b.End - b.control }

// Slice returns the first bytes between two offsets, Start <= from < to <= End.
func (b *Backlog) Slice(from, to int64) []byte {
	p := b.chunks[(from-b.Start)/chunkSize][(from-b.Start)%chunkSize:]
	return p[:min(int64(len(p)), to-from)]
}

// Trim frees the chunks that lie before offset, which must not exceed End.
func (b *Backlog) Trim(offset int64) {
	for b.Start+chunkSize <= offset {
		b.spare, b.chunks[0], b.chunks = b.chunks[0], nil, b.chunks[1:]
		b.Start += chunkSize
	}
}

// A Watermark follows an offset through the commit pipeline.
type Watermark struct {
	Durable int64
	pending []mark
}

type mark struct {
	turn   uint64
	offset int64
}

// Add notes that offset is durable once turn is.
func (w *Watermark) Add(turn uint64, offset int64) {
	if n := len(w.pending); n > 0 && w.pending[n-1].turn >= turn {
		w.pending[n-1].offset = offset
		return
	}
	w.pending = append(w.pending, mark{turn, offset})
}

// Advance takes the newest durable turn, and reports whether any offset has waited for it.
func (w *Watermark) Advance(turn uint64) bool {
	n := 0
	for ; n < len(w.pending) && w.pending[n].turn <= turn; n++ {
		w.Durable = w.pending[n].offset
	}
	w.pending = slices.Delete(w.pending, 0, n)
	return n > 0
}

// Pending returns the number of turns that are not durable yet.
func (w *Watermark) Pending() int { return len(w.pending) }
