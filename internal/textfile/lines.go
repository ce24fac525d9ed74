package textfile

// Lines of commands or settings, from a file or a stream.

import (
	"bufio"
	"io"
	"iter"
	"strings"
)

// Lines reads lines whose words are quoted as in redis.conf and redis-cli. A CR inside quotes belongs to the value, unless an earlier
// line has ended in a lone CR, or the quote is not closed at the end of a word. A line that begins with # has no quotes.
type Lines struct {
	in      *bufio.Reader
	unread  []byte // input that was read in search of a closing quote
	afterCR bool   // the previous line ended in CR, so an LF may follow
	crEnds  bool   // none did
	ended   bool
}

// NewLines decodes r as NewReader does.
func NewLines(r io.Reader) *Lines { return &Lines{in: bufio.NewReader(NewReader(r))} }

// Next returns a line without its end, as soon as that has arrived. After the last line it returns io.EOF. It never returns a line
// that an error has cut short.
func (l *Lines) Next() (string, error) {
	var line []byte
	var quotes quoting
	quotedCR := -1 // the first CR in a quote that is not yet known to be valid
	for {
		c, err := l.readByte()
		if err != nil && err != io.EOF {
			return "", err
		}
		if quotedCR >= 0 {
			end := err != nil || c == '\n'
			if quotes.open == 0 && (end || strings.IndexByte(" \t\r\v\f", c) >= 0) {
				quotedCR = -1
			} else if quotes.open == 0 || end {
				if err == nil {
					line = append(line, c)
				}
				l.unread, l.afterCR = append(line[quotedCR+1:], l.unread...), true
				return string(line[:quotedCR]), nil
			}
		}
		if err != nil {
			break
		}
		if l.afterCR {
			if l.afterCR = false; c == '\n' {
				continue
			}
			l.crEnds = true
		}
		if c == '\n' || c == '\r' && (quotes.open == 0 || l.crEnds) {
			l.afterCR = c == '\r'
			return string(line), nil
		}
		if c == '\r' && quotedCR < 0 {
			quotedCR = len(line)
		}
		line = append(line, c)
		if quotes.add(c); string(line) == byteOrderMark { // of a file that was appended to another
			line, quotes = line[:0], quoting{}
		}
	}
	if len(line) == 0 {
		return "", io.EOF
	}
	return string(line), nil
}

func (l *Lines) readByte() (c byte, err error) {
	if len(l.unread) > 0 {
		c, l.unread = l.unread[0], l.unread[1:]
		return c, nil
	}
	if l.ended {
		return 0, io.EOF
	}
	c, err = l.in.ReadByte()
	l.ended = err == io.EOF
	return c, err
}

// All returns the remaining lines. An error other than io.EOF comes last.
func (l *Lines) All() iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for {
			if line, err := l.Next(); err == io.EOF || !yield(line, err) || err != nil {
				return
			}
		}
	}
}

// quoting follows the quotes of one line.
type quoting struct {
	open           byte // the quote character, or 0
	escaped        bool
	begun, comment bool
}

func (q *quoting) add(c byte) {
	if !q.begun && c != ' ' && c != '\t' {
		q.begun, q.comment = true, c == '#'
	}
	escaped := q.escaped && (q.open == '"' || c == '\'') // within single quotes, only a quote can be escaped
	q.escaped = false
	switch {
	case q.comment || escaped:
	case q.open == 0 && (c == '"' || c == '\''):
		q.open = c
	case q.open != 0 && c == '\\':
		q.escaped = true
	case c == q.open:
		q.open = 0
	}
}
