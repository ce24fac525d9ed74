package keycheck

// This file builds the same keys as scripts.Pattern.BuildKeys, without allocating. It runs on the event loop.

import (
	"bytes"
	"slices"
	"strings"

	"github.com/evald/evald/scripts"
)

// encoded are the bytes of a value that are percent-encoded in a key.
const encoded = "%:{}"

type template struct {
	text     string
	segments []segment
}

// segment is fixed text, or a placeholder with its argument's type.
type segment struct {
	scripts.Segment
	integer bool
	words   []string // of an enumeration
}

func newTemplate(p scripts.Pattern, key scripts.Param) template {
	t := template{text: key.Template}
	for _, part := range p.Segments(key) {
		s := segment{Segment: part}
		if s.Text == "" {
			if arg := p.Args[s.Arg]; strings.Contains(arg.Unit, "|") {
				s.words = strings.Split(arg.Unit, "|")
			} else {
				s.integer = arg.KeyForm() != ""
			}
		}
		t.segments = append(t.segments, s)
	}
	return t
}

// appendKey appends the key for a call's arguments, or returns the placeholder whose argument is missing or invalid.
func (t template) appendKey(key []byte, args [][]byte) (_ []byte, bad *segment) {
	const hex = "0123456789ABCDEF"
	for i := range t.segments {
		s := &t.segments[i]
		if s.Text != "" {
			key = append(key, s.Text...)
			continue
		}
		if s.Arg >= len(args) || !s.accepts(args[s.Arg]) {
			return nil, s
		}
		for _, b := range args[s.Arg] {
			if strings.IndexByte(encoded, b) >= 0 {
				key = append(key, '%', hex[b>>4], hex[b&15])
			} else {
				key = append(key, b)
			}
		}
	}
	return key, nil
}

// accepts reports whether a placeholder can have a value. It is stricter than the clients about a verbatim one, where a colon would add a
// segment, and a percent sign could spell the encoding of another value.
func (s *segment) accepts(value []byte) bool {
	switch {
	case s.integer:
		digits := bytes.TrimPrefix(value, []byte("-"))
		return string(value) == "0" || len(digits) > 0 && digits[0] != '0' && len(bytes.TrimLeft(digits, "0123456789")) == 0
	case s.words != nil:
		return slices.ContainsFunc(s.words, func(word string) bool { return word == string(value) })
	}
	return len(value) > 0 && (!s.Verbatim || !bytes.ContainsAny(value, encoded))
}

// describe words the values that a placeholder accepts.
func (s *segment) describe() string {
	switch {
	case s.integer:
		return "an integer without leading zeros"
	case s.words != nil:
		return "one of " + strings.Join(s.words, "|")
	case s.Verbatim:
		return "a non-empty string without any of " + encoded
	}
	return "a non-empty string"
}

// reaches reports whether an argument of t can spell fixed text of other, so that both give the same key.
func (t template) reaches(other template) (found bool) {
	if len(t.segments) != len(other.segments) {
		return false
	}
	for i := range t.segments {
		switch a, b := &t.segments[i], &other.segments[i]; {
		case a.Text == b.Text:
		case a.spells(b.Text):
			found = true
		case !b.spells(a.Text):
			return false
		}
	}
	return found
}

func (s *segment) spells(text string) bool {
	return s.Text == "" && !strings.ContainsAny(text, encoded) && s.accepts([]byte(text))
}
