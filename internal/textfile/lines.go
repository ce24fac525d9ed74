package textfile

// Lines of commands or settings, from a file or a stream.

import (
	"bufio"
	"fmt"
	"io"
	"iter"
	"strings"
	"unicode"
	"unicode/utf8"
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

// Lookalike describes the first character of a line that looks like a space, a plain quote or nothing, as in text from a web page.
// It returns "" if there is none. It serves the error for a line that seems right.
func Lookalike(line string) string {
	for _, r := range line {
		switch {
		case r == ' ' || r >= '\t' && r <= '\r':
		case unicode.IsSpace(r):
			return fmt.Sprintf("%U, which is no plain space", r)
		case strings.ContainsRune("‘’“”„", r):
			return fmt.Sprintf("%U, which is no plain quote", r)
		case unicode.In(r, unicode.Cc, unicode.Cf):
			return fmt.Sprintf("%U, which is invisible", r)
		}
	}
	return ""
}

// CheckKeywords is for files whose lines begin with a keyword or #. It fails if such a word is not UTF-8, so that a binary file gets
// one error instead of one for each line.
func CheckKeywords(lines []string) error {
	for i, line := range lines {
		for word := range strings.FieldsSeq(line) {
			if word[0] != '#' && !utf8.ValidString(word) {
				return fmt.Errorf("the file is binary, or line %d is not UTF-8: want a text file in UTF-8", i+1)
			}
			break
		}
	}
	return nil
}
