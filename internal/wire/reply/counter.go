package reply

// This file counts the replies in a byte stream without storing them, for the load generator.

import "bytes"

// Counter finds the end of each reply, wherever reads split the stream. It allocates only for FirstError.
type Counter struct {
	Errors     int    // error replies; errors inside an aggregate do not count
	FirstError string // text of the first simple error
	// IsDeclared, if set, says whether a simple error counts in Declared instead of Errors. It gets the number of replies that the
	// current Feed has completed before it, and its code.
	IsDeclared func(reply int, code []byte) bool
	Declared   int

	pending int64 // values that the current reply still lacks, 0 between replies
	nested  bool  // the reply's top-level header has been read
	body    int64 // bytes that the current bulk string still lacks, CRLF included
}

// Feed consumes b and returns the number of bytes used and of replies completed. The unused remainder is an
// incomplete line: pass it again, followed by more bytes.
func (c *Counter) Feed(b []byte) (used, replies int, err error) {
	for used < len(b) {
		if c.body > 0 {
			n := min(max(c.body-2, 0), int64(len(b)-used))
			used, c.body = used+int(n), c.body-n
			for ; c.body > 0; used, c.body = used+1, c.body-1 {
				if used == len(b) {
					return used, replies, nil
				}
				if b[used] != "\r\n"[2-c.body] {
					return used, replies, errBulkEnd
				}
			}
		} else {
			line := b[used : used+bytes.IndexByte(b[used:], '\n')+1]
			if len(line) == 0 {
				break
			}
			n, err := parseLine(line)
			if err != nil {
				return used, replies, err
			}
			used += len(line)
			c.pending = max(c.pending, 1)
			if line[0] == '|' { // attributes precede their value, which stays pending
				c.pending += int64(n)
				continue
			}
			if !c.nested && c.pending == 1 {
				c.begin(line, replies)
			}
			switch {
			case n < 0:
			case !isBulk(line[0]):
				c.pending += int64(n)
			case n <= len(b)-used-2 && string(b[used+n:used+n+2]) == "\r\n": // the whole body has arrived
				used += n + 2
			default:
				c.body = int64(n) + 2
				continue
			}
		}
		c.pending--
		if c.pending == 0 {
			c.nested = false
			replies++
		}
	}
	return used, replies, nil
}

// begin takes the top-level header of a reply.
func (c *Counter) begin(line []byte, reply int) {
	c.nested = true
	switch line[0] {
	case '!':
		c.Errors++
	case '-':
		text := line[1 : len(line)-2]
		code, _, _ := bytes.Cut(bytes.TrimPrefix(text, []byte("ERR ")), []byte(" ")) // a code without a text comes after ERR
		if c.IsDeclared != nil && c.IsDeclared(reply, code) {
			c.Declared++
			return
		}
		c.Errors++
		if c.FirstError == "" {
			c.FirstError = string(text)
		}
	}
}
