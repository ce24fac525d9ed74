package search

// What the parsers of queries and of expressions share.

import "strings"

const (
	maxQuery = 1 << 20 // bytes of a query or an expression
	maxDepth = 128
	maxNodes = 4096 // clauses or operands; a list of tags is one
)

type scanner struct {
	text         string
	at           int
	depth, nodes int
	params       map[string]string
}

func newScanner(text string, params map[string]string) scanner {
	if len(text) > maxQuery {
		fail("ERR a query or expression is limited to %d bytes", maxQuery)
	}
	return scanner{text: text, params: params}
}

func (s *scanner) rest() string { return s.text[s.at:] }

// failAt raises an error in RediSearch's form, which clients match.
func (s *scanner) failAt(at int, problem string) {
	near := "the end"
	if rest := s.text[at:]; rest != "" {
		near = rest[:max(1, span(rest, inWord))]
	}
	fail("%s at offset %d near %.64s", problem, at, near)
}

func (s *scanner) syntaxError() { s.failAt(s.at, "Syntax error") }

// peek skips white space and returns the next byte, or 0 at the end.
func (s *scanner) peek() byte {
	for ; s.at < len(s.text); s.at++ {
		if c := s.text[s.at]; c > ' ' {
			return c
		}
	}
	return 0
}

// mark returns the offset of the next token.
func (s *scanner) mark() int {
	s.peek()
	return s.at
}

// adjacent consumes a token if it follows without white space.
func (s *scanner) adjacent(token string) bool {
	ok := len(s.rest()) >= len(token) && strings.EqualFold(s.rest()[:len(token)], token)
	if ok {
		s.at += len(token)
	}
	return ok
}

func (s *scanner) accept(token string) bool { return s.peek() != 0 && s.adjacent(token) }

func (s *scanner) expect(token string) {
	if !s.accept(token) {
		s.syntaxError()
	}
}

func (s *scanner) end() {
	if s.peek() != 0 {
		s.syntaxError()
	}
}

// take consumes at least one accepted byte, and keeps escapes.
func (s *scanner) take(accept func(byte) bool) string {
	from := s.mark()
	s.at += span(s.rest(), accept)
	if s.at == from {
		s.syntaxError()
	}
	return s.text[from:s.at]
}

func (s *scanner) word() string { return unescape(s.take(inWord)) }

// afterQuoted returns the offset after the quoted string that begins with the next byte, or -1.
func (s *scanner) afterQuoted() int {
	rest := s.rest()
	if rest == "" || rest[0] != '"' && rest[0] != '\'' {
		return -1
	}
	n := span(rest[1:], func(c byte) bool { return c != rest[0] })
	if n == len(rest)-1 {
		return -1
	}
	return s.at + n + 2
}

// quoted consumes a string whose opening quote is the next byte, and keeps escapes.
func (s *scanner) quoted() string {
	from, end := s.at, s.afterQuoted()
	if end < 0 {
		s.syntaxError()
	}
	s.at = end
	return s.text[from+1 : end-1]
}

// param consumes $name and returns its value, which is never parsed as syntax.
func (s *scanner) param() string {
	s.expect("$")
	at := s.at
	value, ok := s.params[s.word()]
	if !ok {
		s.failAt(at, "No such parameter")
	}
	return value
}

// enter counts a node and a level of nesting, which leave ends.
func (s *scanner) enter() {
	s.depth, s.nodes = s.depth+1, s.nodes+1
	if s.depth > maxDepth || s.nodes > maxNodes {
		fail("ERR more than %d levels or %d clauses at offset %d", maxDepth, maxNodes, s.at)
	}
}

func (s *scanner) leave() { s.depth-- }
