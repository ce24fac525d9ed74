package rest

// A parser for commands in JSON. encoding/json would take most of a request's CPU time, and build a tree of 30 times the size of a body
// of small numbers. FuzzPipeline compares the two.

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

var (
	errJSON     = badRequest("the body is not valid JSON in UTF-8")
	errNoName   = badRequest("a command needs a name")
	errNoArray  = badRequest(`expected a JSON array: a command such as ["GET", "key"], or for /pipeline and /multi-exec an array of those`)
	errArgument = badRequest("an argument must be a string, a number or a boolean")
)

type parser struct {
	rest    []byte
	scratch []byte // a string without its escapes
}

// take skips white space, and then c if that comes next.
func (p *parser) take(c byte) bool {
	for len(p.rest) > 0 && (p.rest[0] == ' ' || p.rest[0] == '\n' || p.rest[0] == '\t' || p.rest[0] == '\r') {
		p.rest = p.rest[1:]
	}
	if len(p.rest) == 0 || p.rest[0] != c {
		return false
	}
	p.rest = p.rest[1:]
	return true
}

// end returns an error unless only white space is left.
func (p *parser) end() error {
	if p.take(' '); len(p.rest) > 0 {
		return errJSON
	}
	return nil
}

// array calls element for each element of the next array, with its index, and returns their number.
func (p *parser) array(element func(i int) error) (n int, err error) {
	if !p.take('[') {
		return 0, errNoArray
	}
	for ; !p.take(']'); n++ {
		if n > 0 && !p.take(',') {
			return 0, errJSON
		}
		if err := element(n); err != nil {
			return 0, err
		}
	}
	return n, nil
}

// command adds the next array to the list.
func (p *parser) command(list *commands) error {
	from := len(list.resp)
	n, err := p.array(func(i int) error {
		text, err := p.argument()
		if err == nil && i == 0 && len(text) == 0 {
			return errNoName
		}
		appendArg(list, text)
		return err
	})
	if err == nil && n == 0 {
		return errNoName
	}
	var header [24]byte
	list.resp = slices.Insert(list.resp, from, appendHeader(header[:0], '*', n)...)
	list.ends = append(list.ends, len(list.resp))
	return err
}

// argument returns the text of the next value. A number keeps its text, so no digit is lost.
func (p *parser) argument() (text []byte, err error) {
	if p.take('"') {
		return p.text()
	}
	end := bytes.IndexAny(p.rest, ",] \t\r\n")
	if end <= 0 {
		return nil, errJSON
	}
	switch text, p.rest = p.rest[:end], p.rest[end:]; {
	case text[0] == '[', text[0] == '{', string(text) == "null":
		return nil, errArgument
	case !json.Valid(text):
		return nil, errJSON
	}
	return text, nil
}

// text returns the rest of a string. It is valid until the next call.
func (p *parser) text() ([]byte, error) {
	for p.scratch = p.scratch[:0]; ; {
		s, i := p.rest, 0
		for i < len(s) && s[i] >= ' ' && s[i] != '"' && s[i] != '\\' {
			i++
		}
		switch {
		case i < len(s) && s[i] == '"':
			if p.rest = s[i+1:]; len(p.scratch) == 0 {
				return s[:i], nil
			}
			p.scratch = append(p.scratch, s[:i]...)
			return p.scratch, nil
		case i+1 >= len(s), s[i] != '\\':
			return nil, errJSON
		}
		p.scratch, p.rest = append(p.scratch, s[:i]...), s[i:]
		if j := bytes.IndexByte([]byte(`"\/bfnrt`), s[i+1]); j >= 0 {
			p.scratch, p.rest = append(p.scratch, "\"\\/\b\f\n\r\t"[j]), s[i+2:]
			continue
		}
		r := codeUnit(p.rest)
		if r < 0 {
			return nil, errJSON
		}
		p.rest = p.rest[6:]
		if pair := utf16.DecodeRune(r, codeUnit(p.rest)); pair != utf8.RuneError {
			r, p.rest = pair, p.rest[6:]
		}
		p.scratch = utf8.AppendRune(p.scratch, r) // half of a pair becomes U+FFFD, as in Node's drivers
	}
}

// codeUnit returns the value of \uXXXX at the start of b, or -1.
func codeUnit(b []byte) rune {
	if len(b) < 6 || b[0] != '\\' || b[1] != 'u' {
		return -1
	}
	n, err := strconv.ParseUint(string(b[2:6]), 16, 16)
	if err != nil {
		return -1
	}
	return rune(n)
}
