package resp

// An index lets one goroutine parse commands for the Reader of another. It is only a shortcut: the bytes stay as they are, and the Reader
// parses them itself wherever the index ends or does not apply. So its maker needs no state, and knows nothing of the connection.
//
// For each command an index has the number of arguments, and then where each begins and ends. All are little-endian uint16.

import (
	"encoding/binary"
	"math"
)

// maxIndexed is the most arguments of a command in an index.
const maxIndexed = 128

// AppendIndex parses the complete commands with which input begins, and appends their index as far as the capacity of input allows.
func AppendIndex(input []byte) []byte {
	buf, out := input[:min(len(input), math.MaxUint16)], input
	for pos := 0; ; {
		whole := len(out)
		n, at := header(buf, pos, '*')
		if n <= 0 || n > maxIndexed || whole+2+4*n > cap(out) {
			return out
		}
		out = binary.LittleEndian.AppendUint16(out, uint16(n))
		for range n {
			size, from := header(buf, at, '$')
			if at = from + size + 2; size < 0 || at > len(buf) {
				return out[:whole]
			}
			out = binary.LittleEndian.AppendUint32(out, uint32(from)|uint32(from+size)<<16)
		}
		pos = at
	}
}

// header reads a line of the given kind with a number of up to five digits, and returns the place behind it. Otherwise n is -1.
func header(buf []byte, at int, kind byte) (n, next int) {
	if at+1 >= len(buf) || buf[at] != kind || buf[at+1]-'0' > 9 {
		return -1, 0
	}
	n = int(buf[at+1] - '0')
	for i := at + 2; i < min(len(buf), at+len("$12345\r")); i++ {
		if buf[i] == '\r' {
			return n, i + 2
		}
		if buf[i]-'0' > 9 || n == 0 {
			break
		}
		n = 10*n + int(buf[i]-'0')
	}
	return -1, 0
}

// FeedIndexed is Feed for bytes to which AppendIndex has appended index. That may be cut short, and is lent like b.
func (r *Reader) FeedIndexed(b, index []byte) {
	applies := r.Pending() == 0 && len(b) <= r.MaxBulk // else b begins inside a command
	if r.Feed(b); applies {
		r.index = index
	}
}

// firstIndexed splits an index into the places of its first command's arguments, and the rest. Both are nil at its end.
func firstIndexed(index []byte) (places, rest []byte) {
	if len(index) >= 2 {
		if end := 2 + 4*int(binary.LittleEndian.Uint16(index)); end <= len(index) {
			return index[2:end], index[end:]
		}
	}
	return nil, nil
}

func (r *Reader) argument(places []byte, i int) []byte {
	place := binary.LittleEndian.Uint32(places[4*i:])
	return r.buf[uint16(place) : place>>16 : place>>16]
}

// nextIndexed returns the next command of the index. Otherwise it drops the index, and returns nil.
func (r *Reader) nextIndexed() [][]byte {
	places, rest := firstIndexed(r.index)
	if places == nil || r.Unauthenticated {
		r.index = nil
		return nil
	}
	args := r.argSlice(len(places) / 4)
	for i := range args {
		args[i] = r.argument(places, i)
	}
	r.pos = int(binary.LittleEndian.Uint16(places[len(places)-2:])) + 2
	r.base, r.index = r.pos, rest
	return args
}

// peekIndexed is PeekKeys for the commands of the index.
func (r *Reader) peekIndexed(dst [][]byte) (keys [][]byte, commands int) {
	for places, rest := firstIndexed(r.index); places != nil && max(len(dst), commands) < cap(dst); places, rest = firstIndexed(rest) {
		first, last, n := 1, 1, len(places)/4
		if name := r.argument(places, 0); n > 2 && len(name) > 1 && startsScript(name[0]|0x20, name[1]|0x20) {
			if count := r.argument(places, 2); len(count) > 0 {
				first, last = 3, 2+min(int(count[0]-'0'), 2)
			}
		}
		for i := first; i <= last && i < n && len(dst) < cap(dst); i++ {
			dst = append(dst, r.argument(places, i))
		}
		commands++
	}
	return dst, commands
}
