package resp

import (
	"encoding/binary"
	"strconv"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/double"
	"github.com/evald/evald/internal/bigcopy"
	"github.com/evald/evald/internal/digits"
)

// Writer writes replies as the client gets them: it implements command.Reply and appends to Buf. The zero
// value writes RESP2.
type Writer struct {
	Buf   []byte
	RESP3 bool
	// Limit is how many bytes Buf may have. 0 stands for DefaultLimit. Strings that exceed it are left out.
	Limit int
	// Spare may be nil.
	Spare *Spare
	// Refused is set when a string was left out, or when Full has returned true. The reply
	// in Buf is then incomplete.
	Refused bool

	expected int // the length of the buffer that was released last
}

// DefaultLimit is how long a reply can be for a client whose class has no limit.
const DefaultLimit = 1 << 30

var _ command.Buffered = (*Writer)(nil)

// Buffer returns the buffer that is appended to.
func (w *Writer) Buffer() *[]byte { return &w.Buf }

// Proto returns 2 or 3.
func (w *Writer) Proto() int {
	if w.RESP3 {
		return 3
	}
	return 2
}

func (w *Writer) header(c byte, n int) {
	if uint(n) < 10 {
		w.Buf = append(w.Buf, c, byte('0'+n), '\r', '\n')
		return
	}
	w.Buf = append(digits.AppendInt(append(w.Buf, c), int64(n)), '\r', '\n')
}

// line writes a reply of one line. A line break would end it early, and becomes a space.
func (w *Writer) line(c byte, s string) {
	w.Buf = append(w.Buf, c)
	w.Buf = append(w.Buf, s...)
	text := w.Buf[len(w.Buf)-len(s):]
	for i, c := range text {
		if c == '\r' || c == '\n' {
			text[i] = ' '
		}
	}
	w.Buf = append(w.Buf, '\r', '\n')
}

// Int writes an integer.
func (w *Writer) Int(n int64) { w.header(':', int(n)) }

// grow makes room for n bytes of a long reply in the spare buffer. Without that it doubles the buffer, which append would copy
// three times as often. A huge one must save memory.
func (w *Writer) grow(n int) {
	have := len(w.Buf)
	size := max(have+n+frame, w.expected) // a client's pipelines tend to be alike
	w.expected = 0
	if size > minSpare/4 { // it can take a buffer above minSpare
		if b := w.Spare.reuse(size, size); b != nil {
			b = append(b, w.Buf...)
			w.Spare.put(w.Buf)
			w.Buf = b
			return
		}
	}
	if have > 4<<10 && have < 64<<20 {
		w.Buf = bigcopy.Grow(w.Buf, max(have, n+frame))
	}
}

// frame is the most that the protocol adds to a string.
const frame = 24

// Release gives the empty buffer of a long reply to others.
func (w *Writer) Release() {
	w.Spare.put(w.Buf)
	w.Buf, w.expected = nil, len(w.Buf)
}

// Bulk writes a string.
func (w *Writer) Bulk(b []byte) {
	if len(w.Buf)+len(b) > w.Limit && w.Full(len(b)) {
		return
	}
	if n, at := len(b), len(w.Buf); n < 100 && cap(w.Buf)-at >= n+7 { // the elements of collections
		out, ones := w.Buf[at:at+n+7], uint32(n)
		line := uint32('$')
		if n >= 10 {
			out[0], line, ones = '$', '0'+ones/10, ones%10
			out, at = out[1:], at+1
		}
		binary.LittleEndian.PutUint32(out, line|('0'+ones)<<8|lineEnd<<16)
		binary.LittleEndian.PutUint16(out[4+n:6+n], lineEnd)
		w.Buf = w.Buf[:at+n+6]
		copy(out[4:4+n], b)
		return
	}
	w.longBulk(b)
}

// lineEnd is CR LF as a little-endian number.
const lineEnd = '\r' | '\n'<<8

// longBulk writes a string that is within the limit.
func (w *Writer) longBulk(b []byte) {
	if cap(w.Buf)-len(w.Buf) < len(b)+frame {
		w.grow(len(b))
	}
	w.header('$', len(b))
	w.Buf = bigcopy.Append(w.Buf, b)
	w.Buf = append(w.Buf, '\r', '\n')
}

// BulkString writes a string.
func (w *Writer) BulkString(s string) {
	if len(w.Buf)+len(s) > w.Limit && w.Full(len(s)) {
		return
	}
	w.header('$', len(s))
	w.Buf = append(w.Buf, s...)
	w.Buf = append(w.Buf, '\r', '\n')
}

// Status writes a status line.
func (w *Writer) Status(s string) {
	if s == "OK" {
		w.Buf = append(w.Buf, '+', 'O', 'K', '\r', '\n')
		return
	}
	w.line('+', s)
}

// Error writes an error. As in Redis, line breaks at its end are dropped, and others become spaces.
func (w *Writer) Error(msg string) {
	for len(msg) > 0 && (msg[len(msg)-1] == '\r' || msg[len(msg)-1] == '\n') {
		msg = msg[:len(msg)-1]
	}
	w.line('-', msg)
}

// Nil writes the null that stands for a missing string.
func (w *Writer) Nil() {
	if w.RESP3 {
		w.Buf = append(w.Buf, "_\r\n"...)
	} else {
		w.Buf = append(w.Buf, "$-1\r\n"...)
	}
}

// NilArray writes the null that stands for a missing array.
func (w *Writer) NilArray() {
	if w.RESP3 {
		w.Buf = append(w.Buf, "_\r\n"...)
	} else {
		w.Buf = append(w.Buf, "*-1\r\n"...)
	}
}

// Double writes a number, in RESP2 as a string.
func (w *Writer) Double(f float64) {
	if w.RESP3 {
		w.Buf = append(w.Buf, ',')
		w.Buf = double.Append(w.Buf, f)
		w.Buf = append(w.Buf, '\r', '\n')
		return
	}
	var text [32]byte
	w.Bulk(double.Append(text[:0], f))
}

// Position writes a double with 17 decimals, in RESP2 as a string.
func (w *Writer) Position(f float64) {
	var text [48]byte
	b := double.AppendFixed(text[:0], f)
	if !w.RESP3 {
		w.Bulk(b)
		return
	}
	w.Buf = append(w.Buf, ',')
	w.Buf = append(w.Buf, b...)
	w.Buf = append(w.Buf, '\r', '\n')
}

// Full reports whether n more bytes exceed Limit, or whether earlier ones have done so.
func (w *Writer) Full(n int) bool {
	limit := w.Limit
	if limit == 0 {
		limit = DefaultLimit
	}
	w.Refused = w.Refused || n > limit-len(w.Buf)
	return w.Refused
}

// Bool writes a boolean, in RESP2 as 1 or 0.
func (w *Writer) Bool(b bool) {
	switch {
	case w.RESP3 && b:
		w.Buf = append(w.Buf, "#t\r\n"...)
	case w.RESP3:
		w.Buf = append(w.Buf, "#f\r\n"...)
	case b:
		w.Int(1)
	default:
		w.Int(0)
	}
}

// BigNumber writes a decimal integer of any size, in RESP2 as a string.
func (w *Writer) BigNumber(s string) {
	if w.RESP3 {
		w.line('(', s)
	} else {
		w.BulkString(s)
	}
}

// Verbatim writes text for people, with its format, such as "txt". In RESP2 it is a plain string. The
// format is cut or filled to three letters, because scripts may give any.
func (w *Writer) Verbatim(format, s string) {
	if !w.RESP3 {
		w.BulkString(s)
		return
	}
	w.header('=', len(s)+4)
	w.Buf = append(w.Buf, (format + "   ")[:3]...)
	w.Buf = append(w.Buf, ':')
	w.Buf = append(w.Buf, s...)
	w.Buf = append(w.Buf, '\r', '\n')
}

// Array begins an array of n elements.
func (w *Writer) Array(n int) { w.header('*', n) }

// Map begins a map of n pairs.
func (w *Writer) Map(n int) {
	if w.RESP3 {
		w.header('%', n)
	} else {
		w.header('*', 2*n)
	}
}

// Set begins a set of n elements.
func (w *Writer) Set(n int) {
	if w.RESP3 {
		w.header('~', n)
	} else {
		w.header('*', n)
	}
}

// Push begins an out-of-band message of n elements; in RESP2 it is an array.
func (w *Writer) Push(n int) {
	if w.RESP3 {
		w.header('>', n)
	} else {
		w.header('*', n)
	}
}

// deferred holds the place of a length that is not yet known. It has room for one digit. If there are more,
// endHeader moves the bytes behind it.
const deferred = "*0\r\n"

func (w *Writer) deferHeader() int {
	w.Buf = append(w.Buf, deferred...)
	return len(w.Buf) - len(deferred)
}

func (w *Writer) endHeader(c byte, mark, n int) {
	w.Buf[mark] = c
	if n < 10 {
		w.Buf[mark+1] = byte('0' + n)
		return
	}
	var digits [20]byte
	text := strconv.AppendInt(digits[:0], int64(n), 10)
	w.Buf = append(w.Buf, digits[:len(text)-1]...)
	copy(w.Buf[mark+len(text):], w.Buf[mark+1:len(w.Buf)-len(text)+1])
	copy(w.Buf[mark+1:], text)
}

// DeferArray begins an array whose length EndArray says.
func (w *Writer) DeferArray() int { return w.deferHeader() }

// EndArray says the length of the array begun at mark.
func (w *Writer) EndArray(mark, n int) { w.endHeader('*', mark, n) }

// DeferMap begins a map whose length EndMap says.
func (w *Writer) DeferMap() int { return w.deferHeader() }

// EndMap says the number of pairs of the map begun at mark.
func (w *Writer) EndMap(mark, n int) {
	if w.RESP3 {
		w.endHeader('%', mark, n)
	} else {
		w.endHeader('*', mark, 2*n)
	}
}

// DeferSet begins a set whose length EndSet says.
func (w *Writer) DeferSet() int { return w.deferHeader() }

// EndSet says the length of the set begun at mark.
func (w *Writer) EndSet(mark, n int) {
	if w.RESP3 {
		w.endHeader('~', mark, n)
	} else {
		w.endHeader('*', mark, n)
	}
}
