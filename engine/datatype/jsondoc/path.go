package jsondoc

// The path parser: RFC 9535, plus RedisJSON's legacy paths, its wider set of unquoted names and the =~ operator.

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/evald/evald/engine/command"
)

const (
	maxPathBytes   = 64 << 10
	maxPathNesting = 32
	maxIndex       = 1<<53 - 1
	omitted        = math.MinInt // a bound of a slice
)

// Path is a compiled path. It does not change, so goroutines may share it.
type Path struct {
	text    []byte
	steps   []step
	legacy  bool
	anyName bool // see CompileStored
}

type selector uint8

const (
	byName selector = iota
	byIndex
	bySlice
	byWildcard
	byFilter
	byUnion
)

// step is a segment of a path, or one selector of a union.
type step struct {
	selector           selector
	recursive          bool
	name               []byte
	minuend            int // if the name could be a subtraction, the length of its left side
	index, end, stride int
	filter             *expr
	union              []step
}

// Compile parses a JSONPath or a legacy path. An error is a reply that gives the position.
func Compile(text string) (*Path, error) { return newPath(text, false) }

// CompileStored is Compile for a path that evald 0.3 or RedisJSON may have accepted. Like these, it takes the a+1 of a
// filter for a name.
func CompileStored(text string) (*Path, error) { return newPath(text, true) }

func newPath(text string, anyName bool) (*Path, error) {
	p := &Path{anyName: anyName}
	if err := p.compile([]byte(text)); err != nil {
		return nil, err
	}
	return p, nil
}

func isLegacy(text []byte) bool {
	return len(text) == 0 || text[0] != '$' || len(text) > 1 && isNameByte(text[1])
}

// compile reuses the path's memory, and keeps a reference to text.
func (p *Path) compile(text []byte) error {
	p.text, p.steps, p.legacy = text, p.steps[:0], isLegacy(text)
	s := pathParser{text: text, anyName: p.anyName}
	switch {
	case len(text) > maxPathBytes:
		s.at = maxPathBytes
		s.fail("longer than 65536 bytes")
	case !p.legacy || string(text) == ".":
		s.at++
	case s.peek() != '.' && s.peek() != '[':
		p.steps = append(p.steps, s.shorthand())
	}
	p.steps = s.segments(p.steps)
	if s.at < len(text) {
		s.fail("expected '.' or '['")
	}
	return s.err
}

// Singular reports whether the path has only names and indexes, so that it matches at most one value.
func (p *Path) Singular() bool { return singular(p.steps) }

func singular(steps []step) bool {
	for i := range steps {
		if steps[i].recursive || steps[i].selector > byIndex {
			return false
		}
	}
	return true
}

// String returns the path as a JSONPath.
func (p *Path) String() string {
	switch {
	case len(p.steps) == 0:
		return "$"
	case !p.legacy:
		return string(p.text)
	case p.text[0] == '.':
		return "$" + string(p.text)
	}
	return "$." + string(p.text)
}

// pathParser keeps its first error and then skips to the end, where every loop stops.
type pathParser struct {
	text     []byte
	at       int
	nesting  int
	anyName  bool
	patterns int // total size of the regular expressions
	err      error
}

func (s *pathParser) fail(reason string) {
	if s.err == nil {
		s.err = command.Error(fmt.Sprintf("ERR invalid JSON path: %s at position %d", reason, s.at+1))
	}
	s.at = len(s.text)
}

func (s *pathParser) failAt(at int, reason string) {
	s.at = at
	s.fail(reason)
}

func (s *pathParser) peek() byte {
	if s.at == len(s.text) {
		return 0
	}
	return s.text[s.at]
}

func (s *pathParser) skipSpace() {
	for c := s.peek(); c == ' ' || c == '\t' || c == '\r' || c == '\n'; c = s.peek() {
		s.at++
	}
}

// accept consumes a token and the space before it, or nothing.
func (s *pathParser) accept(token string) bool {
	start := s.at
	s.skipSpace()
	if s.peek() == token[0] && (len(token) == 1 || bytes.HasPrefix(s.text[s.at:], []byte(token))) {
		s.at += len(token)
		return true
	}
	s.at = start
	return false
}

func (s *pathParser) expect(token string) {
	if !s.accept(token) {
		s.skipSpace()
		s.fail("expected '" + token + "'")
	}
}

func (s *pathParser) span(in func(byte) bool) []byte {
	start := s.at
	for in(s.peek()) {
		s.at++
	}
	return s.text[start:s.at]
}

func isDigit(c byte) bool  { return '0' <= c && c <= '9' }
func isLetter(c byte) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' }

func isNameByte(c byte) bool {
	return isLetter(c) || isDigit(c) || c >= utf8.RuneSelf || strings.IndexByte("_-$:/#%^+~@`", c) >= 0
}

func (s *pathParser) segments(steps []step) []step {
	for s.at < len(s.text) {
		recursive := s.accept("..")
		switch dot := recursive || s.accept("."); {
		case dot && s.peek() != '[':
			steps = append(steps, s.shorthand())
		case s.accept("["):
			steps = append(steps, s.brackets())
		default:
			return steps
		}
		steps[len(steps)-1].recursive = recursive
	}
	return steps
}

func (s *pathParser) shorthand() step {
	if s.peek() == '*' {
		s.at++
		return step{selector: byWildcard}
	}
	name := s.span(isNameByte)
	if len(name) == 0 || !utf8.Valid(name) {
		s.failAt(s.at-len(name), "expected a name")
	}
	return step{name: name, minuend: s.checkName(name)}
}

func (s *pathParser) brackets() step {
	st := s.selector()
	for s.accept(",") {
		if st.selector != byUnion {
			st = step{selector: byUnion, union: []step{st}}
		}
		st.union = append(st.union, s.selector())
	}
	s.expect("]")
	return st
}

func (s *pathParser) selector() step {
	s.skipSpace()
	switch s.peek() {
	case '"', '\'':
		return step{name: s.quoted()}
	case '*':
		return s.shorthand()
	case '?':
		s.at++
		return step{selector: byFilter, filter: s.disjunction()}
	}
	st := step{selector: byIndex, index: s.integer(omitted), stride: 1}
	if s.accept(":") {
		st.selector, st.end = bySlice, s.integer(omitted)
		if s.accept(":") {
			st.stride = s.integer(1)
		}
	} else if st.index == omitted {
		s.fail("expected a quoted name, an index, a slice, '*' or a filter")
	}
	return st
}

func (s *pathParser) integer(otherwise int) int {
	s.skipSpace()
	text := s.span(func(c byte) bool { return c == '-' || isDigit(c) })
	if len(text) == 0 {
		return otherwise
	}
	n, err := strconv.Atoi(string(text))
	if err != nil || n > maxIndex || n < -maxIndex {
		s.failAt(s.at-len(text), "invalid index")
	}
	return n
}

// quoted reads a string in single or double quotes.
func (s *pathParser) quoted() []byte {
	start, quote, escaped := s.at, s.peek(), false
	for s.at++; s.peek() != quote; s.at++ {
		if s.peek() == '\\' {
			escaped = true
			s.at++
		}
		if s.at == len(s.text) {
			s.failAt(start, "unterminated string")
			return nil
		}
	}
	text := s.text[start+1 : s.at]
	s.at++
	ok := utf8.Valid(text)
	if escaped {
		text, ok = unescape(text)
	}
	if !ok {
		s.failAt(start, "invalid escape or UTF-8 in the string")
	}
	return text
}

// unescape resolves JSON's escapes and \'.
func unescape(text []byte) ([]byte, bool) {
	quoted := []byte{'"'}
	for i := 0; i < len(text); i++ {
		if text[i] != '\\' {
			quoted = appendEscaped(quoted, text[i:i+1])
			continue
		}
		i++
		if text[i] != '\'' {
			quoted = append(quoted, '\\')
		}
		quoted = append(quoted, text[i])
	}
	text, err := jsontext.AppendUnquote(nil, append(quoted, '"'))
	return text, err == nil
}
