package textfile

// Lines of commands or settings, from a file or a stream.

import (
	"bufio"
	"bytes"
	"io"
	"iter"
)

// Lines reads lines whose words are quoted as in redis.conf and redis-cli. A CR inside quotes belongs to the value, unless an earlier
// line has ended in a lone CR. A line that begins with # has no quotes.
type Lines struct {
	in      *bufio.Reader
	afterCR bool // the previous line ended in CR, so an LF may follow
	crEnds  bool // none did
	ended   bool
}

// NewLines decodes r as NewReader does.
func NewLines(r io.Reader) *Lines { return &Lines{in: bufio.NewReader(NewReader(r))} }

// Next returns a line without its end, as soon as that has arrived. After the last line it returns io.EOF. It never returns a line
// that an error has cut short.
func (l *Lines) Next() (string, error) {
	var line []byte
	var quotes quoting
	for !l.ended {
		c, err := l.in.ReadByte()
		if l.ended = err == io.EOF; l.ended {
			break
		} else if err != nil {
			return "", err
		}
		if l.afterCR {
			if l.afterCR = false; c == '\n' {
				continue
			}
			l.crEnds = true
		}
		if c == '\n' || c == '\r' && (quotes.open == 0 || l.crEnds) {
			l.afterCR = c == '\r'
			return string(bytes.TrimSuffix(line, []byte("\r"))), nil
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
