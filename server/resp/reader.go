// Package resp is the server's side of the Redis serialization protocol, versions 2 and 3. A Reader cuts
// commands out of received bytes without copying them. A Writer writes replies and implements
// command.Reply. The package does not know sockets.
package resp

import (
	"bytes"
	"encoding/binary"
	"math/bits"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/bigcopy"
)

// Limits on what a client may announce. An announced length reserves no memory: buffers grow as bytes arrive.
const (
	MaxInline      = 64 << 10  // bytes of an inline command, or of a length line, without its end
	MaxArgs        = 1<<31 - 1 // arguments of one command
	unauthMaxArgs  = 10
	unauthMaxBulk  = 16 << 10
	DefaultMaxBulk = 512 << 20
	keepArgs       = 1024     // a longer argument slice is not kept for the next command
	keepBuffer     = 64 << 10 // nor is a longer buffer, once it is empty
)

// ProtocolError is a violation that ends the connection, with the text of Redis's reply.
type ProtocolError string

func (e ProtocolError) Error() string { return "ERR Protocol error: " + string(e) }

// Reader cuts commands out of the bytes of one connection. The zero value is ready for use once MaxBulk is set.
//
// The reader gets its bytes in one of two ways. Feed lends it a buffer, and Keep copies the unfinished
// bytes before the lender uses the buffer again. If an unfinished command is pending, the caller can read
// straight into Space and call Filled instead. Then a large argument is received where it stays.
type Reader struct {
	MaxBulk         int    // longest argument, bytes
	Unauthenticated bool   // stricter limits apply
	Spare           *Spare // may be nil

	buf  []byte // base..len: not yet consumed
	own  []byte // storage of buf unless it is lent
	base int    // where the current command begins
	pos  int    // how far it has been parsed
	left int    // arguments of the current command that are still to come
	bulk int    // 1 + length of the argument that is arriving; 0: its length line is still to come

	index []byte // of the commands from pos on, while buf is lent: see index.go
	args  [][]byte
}

// Pending returns how many received bytes belong to no finished command.
func (r *Reader) Pending() int { return len(r.buf) - r.base }

// Expected returns how long the unfinished command is at least: what has been received of it, and what its argument still lacks.
func (r *Reader) Expected() int { return max(len(r.buf), r.pos+r.bulk) - r.base }

// Awaited returns how many bytes the unfinished command lacks at least for which there is no room yet.
func (r *Reader) Awaited() int {
	if r.Pending() == 0 {
		return 0
	}
	return max(0, r.pos+r.bulk-max(len(r.buf), cap(r.own)))
}

// Rest returns the received bytes behind the last command that Next has returned. They are valid until the next call of
// any method.
func (r *Reader) Rest() []byte { return r.buf[r.base:] }

// Feed lends b to the reader. If there are unfinished bytes, b is copied behind them.
func (r *Reader) Feed(b []byte) {
	if r.Pending() == 0 {
		r.buf, r.base, r.pos = b, 0, 0
		return
	}
	copy(r.Space(len(b)), b)
	r.Filled(len(b))
}

// Keep ends the loan of Feed. It copies unfinished bytes into the reader's own buffer.
func (r *Reader) Keep() {
	r.index = nil
	n := r.Pending()
	if n == 0 {
		r.buf, r.base, r.pos = nil, 0, 0
		if cap(r.own) > keepBuffer {
			r.replaceBuffer(nil)
		}
		return
	}
	if r.lent() {
		r.own = append(r.own[:0], r.buf[r.base:]...)
		r.buf, r.pos, r.base = r.own, r.pos-r.base, 0
	}
}

// replaceBuffer leaves the reader's buffer to others. The arguments of earlier commands would keep it alive.
func (r *Reader) replaceBuffer(b []byte) {
	r.Spare.put(r.own)
	r.own = b
	clear(r.args[:cap(r.args)])
}

func (r *Reader) lent() bool {
	return cap(r.own) == 0 || len(r.buf) == 0 || &r.buf[0] != &r.own[:1][0]
}

// Space returns room for at least n bytes behind the unfinished ones. The caller reads into it and calls
// Filled. Space ends the loan of Feed, as Keep does.
func (r *Reader) Space(n int) []byte {
	r.Keep()
	if len(r.buf) == 0 {
		r.buf = r.own[:0]
	}
	if cap(r.buf)-len(r.buf) < n {
		r.makeRoom(n)
	}
	return r.buf[len(r.buf):cap(r.buf)]
}

// makeRoom moves the unfinished bytes to the start of the buffer, or to a larger one, so that n more fit.
//
// The buffer doubles, but not far beyond the end of the argument that is arriving: a huge argument must not take twice its size.
// The spare room is in proportion to the other bytes. Otherwise each further argument or command would copy them all again.
func (r *Reader) makeRoom(n int) {
	pending := r.buf[r.base:]
	arriving := min(r.bulk, len(r.buf)-r.pos)
	room := n + (len(pending)-arriving)/2
	r.pos, r.base = r.pos-r.base, 0
	if len(pending)+room <= cap(r.own) {
		r.own = r.own[:bigcopy.Copy(r.own[:cap(r.own)], pending)]
	} else {
		size := max(2*cap(r.own), len(pending)+n)
		whole := max(len(pending), r.pos+r.bulk+1) + room
		if r.left > 0 {
			size = min(size, whole)
		}
		r.replaceBuffer(bigcopy.Append(r.Spare.take(size, whole), pending))
	}
	r.buf = r.own
}

// Filled adds the first n bytes of Space to the unfinished ones.
func (r *Reader) Filled(n int) {
	r.buf = r.buf[:len(r.buf)+n]
	r.own = r.buf
}

// Buffered returns the size of the reader's memory for CLIENT LIST: the bytes in use, with those of the
// running command, and the free ones.
func (r *Reader) Buffered() (used, free int) { return len(r.buf), max(0, cap(r.own)-len(r.buf)) }

// End leaves the memory to other readers. The connection has gone.
func (r *Reader) End() {
	r.replaceBuffer(nil)
	r.buf, r.index = nil, nil
}

// Release gives the memory of an idle reader back.
func (r *Reader) Release() {
	if r.Pending() == 0 {
		r.buf, r.own, r.base, r.pos, r.args = nil, nil, 0, 0, nil
	}
}

// Next returns the next command, or nil if it has not fully arrived. The arguments lie in the buffer. They are
// valid until the next call of any method. An error is a ProtocolError. The connection must then be closed.
func (r *Reader) Next() ([][]byte, error) {
	if len(r.index) > 0 {
		if args := r.nextIndexed(); args != nil {
			return args, nil
		}
	}
	for {
		if r.left == 0 {
			r.base = r.pos
			if r.pos >= len(r.buf) {
				return nil, nil
			}
			if args := r.arrived(); args != nil {
				return args, nil
			}
			if r.buf[r.pos] != '*' {
				args, ok, err := r.inline()
				if !ok || err != nil || len(args) > 0 {
					return args, err
				}
				continue
			}
			n, next, ok := r.number(r.pos + 1)
			if next == 0 {
				return nil, r.incomplete("too big mbulk count string")
			}
			if !ok || n > MaxArgs {
				return nil, ProtocolError("invalid multibulk length")
			}
			if n > unauthMaxArgs && r.Unauthenticated {
				return nil, ProtocolError("unauthenticated multibulk length")
			}
			r.pos = next
			if n <= 0 {
				continue
			}
			r.left = n
		}
		return r.multibulk()
	}
}

// arrived parses the usual command in one pass: all its arguments are in the buffer, and each length is valid and has up to five
// digits. For any other it returns nil and consumes nothing.
func (r *Reader) arrived() [][]byte {
	buf := r.buf
	n, at := digitLine(buf, r.pos, '*'), r.pos+len("*1\r\n")
	if n > 9 {
		n, at = header(buf, r.pos, '*')
	}
	if n <= 0 || n > min(cap(r.args), keepArgs) || r.Unauthenticated {
		return nil
	}
	args := r.args[:n]
	for i := range args {
		size, from := digitLine(buf, at, '$'), at+len("$1\r\n")
		if size > 9 {
			if size, from = header(buf, at, '$'); size < 0 {
				return nil
			}
		}
		end := from + size
		at = end + 2
		if at > len(buf) || size > r.MaxBulk {
			return nil
		}
		args[i] = buf[from:end:end]
	}
	r.pos, r.base = at, at
	return args
}

// digitLine returns the number of a line of the given kind with one digit. For anything else it returns more than 9.
func digitLine(buf []byte, at int, kind uint32) int {
	if at+4 > len(buf) {
		return 10
	}
	line := binary.LittleEndian.Uint32(buf[at:at+4]) ^ (kind | '0'<<8 | '\r'<<16 | '\n'<<24)
	return int(bits.RotateLeft32(line, -8))
}

// multibulk parses the arguments of the current command, as far as they have arrived.
func (r *Reader) multibulk() ([][]byte, error) {
	buf := r.buf
	for r.left > 0 {
		if r.bulk == 0 {
			if r.pos >= len(buf) {
				return nil, nil
			}
			if buf[r.pos] == '\r' && r.pos+1 < len(buf) {
				return nil, ProtocolError("expected '$', got ' '") // sic: Redis shows the line break as a space
			}
			n, next, ok := r.number(r.pos + 1)
			if next == 0 {
				return nil, r.incomplete("too big bulk count string")
			}
			if buf[r.pos] != '$' {
				return nil, ProtocolError("expected '$', got '" + string(buf[r.pos:r.pos+1]) + "'")
			}
			if !ok || n < 0 || n > r.MaxBulk {
				return nil, ProtocolError("invalid bulk length")
			}
			if n > unauthMaxBulk && r.Unauthenticated {
				return nil, ProtocolError("unauthenticated bulk length")
			}
			r.pos, r.bulk = next, n+1
		}
		end := r.pos + r.bulk - 1
		if end+2 > len(buf) {
			return nil, nil
		}
		r.pos, r.bulk = end+2, 0 // the two bytes after the argument are not looked at, as in Redis
		r.left--
	}
	return r.cut(), nil
}

// cut returns the arguments of the current command, which is complete and valid. Parsing its lengths again costs less than to remember
// them: for empty arguments that would take three times the memory of the input.
func (r *Reader) cut() [][]byte {
	n, at, _ := r.number(r.base + 1)
	args := r.argSlice(n)
	for i := range args {
		size, from, _ := r.number(at + 1)
		args[i], at = r.buf[from:from+size:from+size], from+size+2
	}
	r.base = r.pos
	return args
}

func (r *Reader) argSlice(n int) [][]byte {
	if n > keepArgs {
		return make([][]byte, n)
	}
	if cap(r.args) < n {
		r.args = make([][]byte, max(8, 2*n))
	}
	return r.args[:n]
}

// number parses the decimal line at i and returns the place after it. next is 0 if the line is not complete.
func (r *Reader) number(i int) (n, next int, ok bool) {
	buf, start := r.buf, i
	for ; i < len(buf) && i < start+9; i++ {
		d := buf[i] - '0'
		if d > 9 {
			break
		}
		n = n*10 + int(d)
	}
	if i+1 < len(buf) && buf[i] == '\r' && i > start && (buf[start] != '0' || i == start+1) {
		return n, i + 2, true
	}
	end := bytes.IndexByte(buf[start:], '\r')
	if end < 0 || start+end+1 >= len(buf) {
		return 0, 0, false
	}
	v, ok := command.ParseInt(buf[start : start+end])
	return int(v), start + end + 2, ok
}

// incomplete returns an error with this text if a line has become too long without an end.
func (r *Reader) incomplete(text ProtocolError) error {
	if len(r.buf)-r.pos > MaxInline {
		return text
	}
	return nil
}
