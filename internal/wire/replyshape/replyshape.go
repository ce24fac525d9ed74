// Package replyshape reads the notation in which a module's command declares how its reply varies between servers with the same data.
// The declaration travels in the command's tips, beside Redis's own tip, which only says that something varies.
//
//	name          a part that does not vary
//	name:ms       a time or a duration in milliseconds; name:seconds is one in seconds
//	name:any      a part that may differ freely
//	name:cursor   the cursor of a scan, which the next call passes as the argument of that name
//	[a b]         a list that begins with these parts
//	[a b ...]     a list that repeats them
//	{a b}         a list that repeats them, in any order
package replyshape

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Kind says how a part of a reply varies.
type Kind int

// The kinds, in the order of the notation above.
const (
	Exact Kind = iota
	Millis
	Seconds
	Any
	Cursor
	List
	Repeated
	Unordered
)

const (
	tipPrefix = "varies:"
	maxLength = 1000 // which also bounds the recursion
)

// A Shape describes a reply or a part of one.
type Shape struct {
	Kind  Kind
	Name  string  // of a part that is not a list
	Items []Shape // of a list
}

// Parse reads the notation.
func Parse(text string) (Shape, error) {
	if len(text) > maxLength {
		return Shape{}, fmt.Errorf("it is longer than %d bytes", maxLength)
	}
	p := parser{strings.Fields(strings.NewReplacer("[", " [ ", "]", " ] ", "{", " { ", "}", " } ", "...", " ... ").Replace(text))}
	s, err := p.shape()
	switch {
	case err != nil:
		return s, err
	case len(p.words) > 0:
		return s, fmt.Errorf("unexpected %q: put the parts of a list in [] or {}", p.words[0])
	case s.Has(Cursor) && !s.IsScan():
		return s, errors.New("a scan has the form [name:cursor {...}]")
	case !s.Has(Millis, Seconds, Any, Unordered):
		return s, errors.New("nothing in it varies")
	}
	return s, nil
}

type parser struct{ words []string }

func (p *parser) take(word string) bool {
	found := len(p.words) > 0 && p.words[0] == word
	if found {
		p.words = p.words[1:]
	}
	return found
}

func (p *parser) shape() (Shape, error) {
	switch {
	case p.take("["):
		return p.list(List, "]")
	case p.take("{"):
		return p.list(Unordered, "}")
	case len(p.words) == 0:
		return Shape{}, errors.New("it ends too early")
	}
	word := p.words[0]
	p.words = p.words[1:]
	name, typeName, _ := strings.Cut(word, ":")
	kind := slices.Index([]string{Exact: "", Millis: "ms", Seconds: "seconds", Any: "any", Cursor: "cursor"}, typeName)
	switch {
	case name == "" || word == "]" || word == "}" || word == "...":
		return Shape{}, fmt.Errorf("unexpected %q", word)
	case kind < 0:
		return Shape{}, fmt.Errorf("%q has an unknown type: use ms, seconds, any or cursor", word)
	}
	return Shape{Kind: Kind(kind), Name: name}, nil
}

func (p *parser) list(kind Kind, end string) (Shape, error) {
	s := Shape{Kind: kind}
	for {
		item, err := p.shape()
		if err != nil {
			return s, err
		}
		s.Items = append(s.Items, item)
		if kind == List && p.take("...") {
			s.Kind = Repeated
		}
		if p.take(end) {
			return s, nil
		} else if s.Kind == Repeated {
			return s, errors.New(`"..." must end its list`)
		}
	}
}

// Has reports whether the shape or any part of it has one of the kinds.
func (s Shape) Has(kinds ...Kind) bool {
	return slices.Contains(kinds, s.Kind) || slices.ContainsFunc(s.Items, func(item Shape) bool { return item.Has(kinds...) })
}

// IsScan reports whether the reply is a cursor and a page.
func (s Shape) IsScan() bool {
	return s.Kind == List && len(s.Items) == 2 && s.Items[0].Kind == Cursor && s.Items[1].Kind == Unordered && !s.Items[1].Has(Cursor)
}

// CursorIndex returns the position of a scan's cursor among the arguments in a command's syntax, from 0. It is -1 unless the cursor has a
// fixed position.
func (s Shape) CursorIndex(syntax string) int {
	for i, word := range strings.Fields(syntax) {
		if strings.ContainsAny(word, "[<(") {
			break
		} else if word == s.Items[0].Name {
			return i
		}
	}
	return -1
}

// Tips returns the tips of a command with this declaration. syntax is that of its arguments, as in COMMAND DOCS.
func Tips(text, syntax string) ([]string, error) {
	s, err := Parse(text)
	if err != nil {
		return nil, err
	}
	if s.IsScan() && s.CursorIndex(syntax) < 0 {
		return nil, fmt.Errorf("the syntax has no argument %s at a fixed position", s.Items[0].Name)
	}
	standard := "nondeterministic_output_order"
	if s.Has(Millis, Seconds, Any, Cursor) {
		standard = "nondeterministic_output"
	}
	return []string{standard, tipPrefix + strings.Join(strings.Fields(text), " ")}, nil
}

// FromTips returns the shape that Tips has put among a command's tips.
func FromTips(tips []string) (_ Shape, found bool) {
	for _, tip := range tips {
		if text, ok := strings.CutPrefix(tip, tipPrefix); ok {
			s, err := Parse(text)
			return s, err == nil
		}
	}
	return Shape{}, false
}
