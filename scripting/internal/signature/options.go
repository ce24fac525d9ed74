package signature

// Options that reach the callback by name.

import (
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
)

// Option is a name under which the callback finds a part of the options: a value, or a token that no value follows.
type Option struct {
	Name  string
	Param int
	Flag  bool
	word  string // of a Flag that is one alternative of a Choice
}

// Given reports whether a call has the option, if its parameter has arguments at that place.
func (o *Option) Given(args [][]byte, place *Place) bool {
	return o.word == "" || command.EqualFold(args[place.At], o.word)
}

const hintSlots = 256

func hint(name []byte) uint8 {
	return name[0]*7 + name[len(name)/2]*3 + name[len(name)-1]*29 + uint8(len(name))
}

// Option returns the index of a name in Options, which must not be empty, or -1. A callback asks for many in each call.
func (s *Signature) Option(name []byte) int {
	if len(name) == 0 {
		return -1
	}
	if i := s.hints[hint(name)]; s.Options[i].Name == string(name) {
		return int(i)
	}
	return slices.IndexFunc(s.Options, func(o Option) bool { return o.Name == string(name) })
}

// Names returns the names of options.
func Names(options []Option) (names []string) {
	for _, o := range options {
		names = append(names, o.Name)
	}
	return names
}

// options reads a group of named options, and appends it to the syntax.
func (p *parser) options(group string) {
	p.words = splitBars(words(group))
	list := p.sequence(0)
	if len(p.words) > 0 || len(list) == 0 {
		p.unexpected()
	}
	if slices.ContainsFunc(list, func(n node) bool { return n.starts == nil }) {
		p.fail("an option must begin with a token: %s", group)
	}
	if p.err == nil {
		p.s.nodes = append(p.s.nodes, list...)
		p.name(list)
	}
}

// name adds the names in a sequence to Options.
func (p *parser) name(list []node) {
	for _, n := range list {
		for i := n.first; i < n.first+n.width; i++ {
			if p.s.Params[i].Type != Count {
				p.addOption(Option{Name: p.s.Params[i].Name, Param: i})
			}
		}
		for _, alternative := range n.alternatives {
			switch first := alternative[0].token; {
			case n.first < 0 || slices.ContainsFunc(alternative, func(m node) bool { return m.width > 0 }):
			case len(n.alternatives) > 1:
				p.addOption(Option{Name: strings.ToLower(first), Param: n.first, Flag: true, word: first})
			default:
				p.addOption(Option{Name: strings.ToLower(first), Param: n.first, Flag: true})
			}
			p.name(alternative)
		}
	}
}

func (p *parser) addOption(o Option) {
	if slices.Contains(Names(p.s.Options), o.Name) {
		p.fail("the name %s is used twice", o.Name)
	}
	if p.s.Options = append(p.s.Options, o); p.s.hints == nil {
		p.s.hints = new([hintSlots]uint8)
	}
	p.s.hints[hint([]byte(o.Name))] = uint8(len(p.s.Options) - 1)
}
