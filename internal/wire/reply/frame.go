package reply

// This file is the RESP framing that all readers share: the header line of a value, and the body of a bulk string.

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
)

const (
	// MaxLength bounds the length of a line, a bulk string or an aggregate.
	MaxLength = math.MaxInt32
	// MaxDepth bounds nesting, so that a corrupt stream cannot overflow the stack of a recursive reader.
	MaxDepth = 1 << 16
)

// Errors for replies that exceed a limit.
var (
	ErrLongLine = errors.New("reply line is too long")
	ErrDepth    = errors.New("reply is nested too deeply")
)

var errBulkEnd = errors.New("bulk string does not end in CRLF")

// Header is the first line of a value.
type Header struct {
	Kind byte
	Text []byte // the line without its type byte and CRLF; valid until the next read
	Len  int    // bytes of a bulk string, or values of an aggregate (two per map entry); -1 for null
}

func isBulk(kind byte) bool { return kind == '$' || kind == '=' || kind == '!' }

// parseLine validates a header line that ends in LF, and returns its Header.Len.
func parseLine(line []byte) (int, error) {
	if len(line) < 3 || line[len(line)-2] != '\r' {
		return 0, fmt.Errorf("malformed reply line %.64q", line)
	}
	scale := int64(1)
	switch line[0] {
	case '+', '-', ':', ',', '#', '(', '_':
		return 0, nil
	case '$', '*':
		if string(line[1:]) == "-1\r\n" {
			return -1, nil
		}
	case '%', '|':
		scale = 2
	case '=', '!', '~', '>':
	default:
		return 0, fmt.Errorf("reply of unknown type %q", line[0])
	}
	digits := line[1 : len(line)-2]
	n, ok := int64(0), len(digits) > 0 && len(digits) <= 10
	for _, c := range digits {
		n, ok = n*10+int64(c-'0'), ok && c-'0' <= 9
	}
	if !ok || n*scale > MaxLength {
		return 0, fmt.Errorf("invalid length in a reply: %.64q", digits)
	}
	return int(n * scale), nil
}

// ReadHeader reads a header of at most limit bytes. It returns io.EOF only if the stream ends before the first byte.
func ReadHeader(r *bufio.Reader, limit int) (Header, error) {
	line, err := r.ReadSlice('\n')
	if err == bufio.ErrBufferFull {
		line = bytes.Clone(line)
	}
	for err == bufio.ErrBufferFull && len(line) <= limit {
		var more []byte
		more, err = r.ReadSlice('\n')
		line = append(line, more...)
	}
	switch {
	case len(line) > limit:
		return Header{}, ErrLongLine
	case err != nil && len(line) > 0:
		return Header{}, Truncated(err)
	case err != nil:
		return Header{}, err
	}
	n, err := parseLine(line)
	if err != nil {
		return Header{}, err
	}
	return Header{line[0], line[1 : len(line)-2], n}, nil
}

// ReadBody reads the n bytes of a bulk string and its CRLF. Memory grows with the bytes received, not with n.
func ReadBody(r *bufio.Reader, n int) ([]byte, error) {
	b := []byte{}
	for len(b) < n {
		have, more := len(b), min(n-len(b), max(3*len(b), 1<<20))
		b = slices.Grow(b, more)[:have+more]
		if _, err := io.ReadFull(r, b[have:]); err != nil {
			return nil, Truncated(err)
		}
	}
	return b, StreamBody(r, 0, nil)
}

// StreamBody is like ReadBody, but passes the bytes to use in chunks, each valid only during the call.
func StreamBody(r *bufio.Reader, n int, use func([]byte) error) error {
	for n > 0 {
		chunk, err := r.Peek(min(n, max(1, r.Buffered())))
		if err != nil {
			return Truncated(err)
		}
		if err := use(chunk); err != nil {
			return err
		}
		n -= len(chunk)
		r.Discard(len(chunk))
	}
	end, err := r.Peek(2)
	if err != nil {
		return Truncated(err)
	}
	if string(end) != "\r\n" {
		return errBulkEnd
	}
	_, err = r.Discard(2)
	return err
}

// Truncated turns io.EOF into io.ErrUnexpectedEOF, for a read in the middle of a reply.
func Truncated(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}
