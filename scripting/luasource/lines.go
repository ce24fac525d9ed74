// Package luasource reads what Lua source says about itself in comments: its name, the files that it includes, and the origin of each
// line once those are inserted. It needs no valid syntax, and takes linear time. The server and the tools share it.
package luasource

import (
	"bytes"
	"iter"
	"strings"
)

// line is one line of a source. The slices are valid until the next line.
type line struct {
	number  int
	text    string // without its LF
	code    []byte // the text outside comments, trimmed
	comment []byte // the text inside comments, without their dashes and brackets
	inside  bool   // the line begins inside a string or block comment
}

// scanner has the state that outlasts a line.
type scanner struct {
	closing   string // ends the open string or block comment; "" in code
	inComment bool
}

// lines iterates over a source. A shebang is neither code nor comment.
func lines(source string) iter.Seq[*line] {
	return func(yield func(*line) bool) {
		var s scanner
		var l line
		var code []byte
		for text := range strings.Lines(source) {
			l = line{number: l.number + 1, text: strings.TrimSuffix(text, "\n"), code: code[:0], comment: l.comment[:0], inside: s.closing != ""}
			if l.number > 1 || !strings.HasPrefix(text, "#!") {
				s.split(&l)
			}
			code, l.code = l.code, bytes.TrimSpace(l.code)
			if !yield(&l) {
				return
			}
		}
	}
}

// split fills in the code and comment of a line.
func (s *scanner) split(l *line) {
	for rest := strings.TrimSuffix(l.text, "\r"); rest != ""; {
		if s.closing == "" {
			rest = s.readCode(l, rest)
		} else {
			rest = s.readEnclosed(l, rest)
		}
	}
}

// readCode reads up to and including the next character that may open a string or comment.
func (s *scanner) readCode(l *line, text string) (rest string) {
	at := strings.IndexAny(text, `-['"`)
	if at < 0 {
		l.code = append(l.code, text...)
		return ""
	}
	l.code, text = append(l.code, text[:at]...), text[at:]
	if comment, ok := strings.CutPrefix(text, "--"); ok {
		if s.closing = closingBracket(comment); s.closing == "" {
			l.comment = append(l.comment, comment...)
			return ""
		}
		s.inComment = true
		return comment[len(s.closing):]
	}
	if s.closing = closingBracket(text); text[0] == '"' || text[0] == '\'' {
		s.closing = text[:1]
	}
	opening := max(1, len(s.closing))
	l.code = append(l.code, text[:opening]...)
	return text[opening:]
}

// readEnclosed reads to the end of the open string or block comment, or of the line.
func (s *scanner) readEnclosed(l *line, text string) (rest string) {
	end := strings.Index(text, s.closing)
	if len(s.closing) == 1 {
		end = closingQuote(text, s.closing[0])
	}
	inner, after := len(text), len(text)
	if end >= 0 {
		inner, after = end, end+len(s.closing)
	}
	if s.inComment {
		l.comment = append(l.comment, text[:inner]...)
	} else {
		l.code = append(l.code, text[:after]...)
	}
	if end >= 0 {
		*s = scanner{}
	}
	return text[after:]
}

// closingBracket returns "]==]" for a text that begins with "[==[", and "" if it begins with no long bracket.
func closingBracket(text string) string {
	rest, ok := strings.CutPrefix(text, "[")
	level := len(rest) - len(strings.TrimLeft(rest, "="))
	if !ok || !strings.HasPrefix(rest[level:], "[") {
		return ""
	}
	return "]" + rest[:level] + "]"
}

// closingQuote returns the offset of the first quote that no backslash escapes, or -1.
func closingQuote(text string, quote byte) int {
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case quote:
			return i
		case '\\':
			i++
		}
	}
	return -1
}
