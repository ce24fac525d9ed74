package server

import "maps"

// pushList is a list of messages that grows in chunks. A script may send hundreds of thousands: a slice would be copied again and
// again, and leave as much garbage as the script may have memory.
type pushList struct {
	chunks [][]push // all but the last one in use are full
	n      int
	told   map[invalidation]*push // the messages that tell clients of changed keys
}

// invalidation is a key that a client is told of.
type invalidation struct {
	c      *conn
	prefix string // of a broadcast client
	key    string // in the memory of the message
	any    bool   // stands for all keys with this prefix

	overflow bool // instead of a key: messages were dropped, so the client is closed
}

const (
	pushesInChunk = 128
	maxKeptChunks = 128 // chunks that are used again
	maxKeptTold   = 1 << 10
)

func (l *pushList) len() int       { return l.n }
func (l *pushList) at(i int) *push { return &l.chunks[i/pushesInChunk][i%pushesInChunk] }
func (l *pushList) append(p push) {
	if l.n == len(l.chunks)*pushesInChunk {
		l.chunks = append(l.chunks, make([]push, pushesInChunk))
	}
	p.at = l.n
	l.n++
	*l.at(p.at) = p
}

// tell notes that p has an invalidation.
func (l *pushList) tell(i invalidation, p *push) {
	if l.told == nil {
		l.told = map[invalidation]*push{}
	}
	l.told[i] = p
}

// truncate keeps the first n messages.
func (l *pushList) truncate(n int) {
	switch {
	case n > 0:
		maps.DeleteFunc(l.told, func(_ invalidation, p *push) bool { return p.at >= n })
	case len(l.told) > maxKeptTold:
		l.told = nil
	default:
		clear(l.told)
	}
	for ; l.n > n; l.n-- {
		*l.at(l.n - 1) = push{}
	}
	if keep := max(maxKeptChunks, (n+pushesInChunk-1)/pushesInChunk); len(l.chunks) > keep {
		clear(l.chunks[keep:])
		l.chunks = l.chunks[:keep]
	}
}
