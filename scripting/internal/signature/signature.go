// Package signature parses the declared syntax of a module's command, and matches calls against it. docs/modules.md
// describes the notation.
package signature

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/command"
)

// Type is the type of a parameter.
type Type uint8

// The types.
const (
	String Type = iota
	Integer
	Number
	Key
	ReadKey
	Count // the length of the list that follows
	Flag  // an optional token without values
)

var (
	typeNames = []string{"string", "integer", "number", "key", "readkey", "count"}
	docsTypes = []string{"string", "integer", "double", "key", "key", "integer"}
)

const maxParams = 100

// Param is one named argument.
type Param struct {
	Name string
	Type Type
	List bool
}

// A clause is a token, parameters, or a token with parameters, which are given or left out together.
type clause struct {
	token                   string
	first, width            int // its parameters; a flag has one at first, and width 0
	optional, list, counted bool
}

func (c *clause) option() bool { return c.optional && c.token != "" }

// least is the number of arguments that the clause needs.
func (c *clause) least() int {
	if c.optional {
		return 0
	}
	return c.width + min(len(c.token), 1)
}

// Signature is a parsed syntax.
type Signature struct {
	Name   string // lower case
	Params []Param
	// Errors replaces error replies: by the name of a parameter, "syntax" or "arity".
	Errors map[string]string

	clauses []clause
	keys    []command.KeySpec
}

// Parse reads a syntax such as "RING.CREATE key [SIZE size:integer]".
func Parse(syntax string) (*Signature, error) {
	for _, mark := range [...]string{"[", "]", "(", ")", "..."} {
		if strings.Contains(syntax, mark) {
			syntax = strings.ReplaceAll(syntax, mark, " "+mark+" ")
		}
	}
	p := parser{words: strings.Fields(syntax), s: &Signature{}}
	name := p.next()
	if len(name) > 64 || !IsName(strings.ReplaceAll(name, ".", "_")) {
		return nil, errors.New("it must begin with the command's name, of up to 64 letters, digits, '.', '_' and '-'")
	}
	p.s.Name = strings.ToLower(name)
	for len(p.words) > 0 {
		if err := p.clause(); err != nil {
			return nil, err
		}
	}
	return p.s, p.s.link()
}

// IsName reports whether s is a letter followed by letters, digits, '_' and '-'.
func IsName(s string) bool {
	for i, c := range []byte(s) {
		letter := c|0x20 >= 'a' && c|0x20 <= 'z'
		if !letter && (i == 0 || (c < '0' || c > '9') && c != '_' && c != '-') {
			return false
		}
	}
	return s != ""
}

type parser struct {
	words []string
	s     *Signature
}

func (p *parser) peek() string {
	if len(p.words) == 0 {
		return ""
	}
	return p.words[0]
}

func (p *parser) next() string {
	w := p.peek()
	p.words = p.words[min(1, len(p.words)):]
	return w
}

func (p *parser) accept(word string) bool { return p.peek() == word && p.next() != "" }

func (p *parser) atParam() bool { return p.peek() >= "a" && p.peek()[0] <= 'z' }

func (p *parser) clause() error {
	s := p.s
	c := clause{first: len(s.Params), optional: p.accept("[")}
	if w := p.peek(); IsName(w) && w == strings.ToUpper(w) {
		c.token = p.next()
	}
	grouped := p.accept("(")
	for ; p.atParam() && (c.width == 0 || grouped || c.optional); c.width++ {
		if err := p.param(); err != nil {
			return err
		}
	}
	closed := !grouped || p.accept(")")
	c.list = (c.width == 1 || grouped && c.width > 0) && p.accept("...")
	if !closed || c.width == 0 && c.token == "" || c.optional && !p.accept("]") {
		return fmt.Errorf("unexpected %s", cmp.Or(p.peek(), "end"))
	}
	for i := range c.width {
		s.Params[c.first+i].List = c.list
	}
	if c.optional && c.width == 0 {
		s.Params = append(s.Params, Param{Name: c.token, Type: Flag})
	}
	s.clauses = append(s.clauses, c)
	if len(s.clauses) > maxParams {
		return errors.New("too many arguments")
	}
	return nil
}

func (p *parser) param() error {
	name, typeName, typed := strings.Cut(p.next(), ":")
	t := slices.Index(typeNames, typeName)
	switch {
	case !IsName(name) || p.s.Has(name):
		return fmt.Errorf("the name %s is invalid or used twice", name)
	case len(p.s.Params) >= maxParams:
		return errors.New("too many arguments")
	case !typed && name == "key":
		t = int(Key)
	case !typed:
		t = int(String)
	case t < 0:
		return fmt.Errorf("the type of %s must be one of %s", name, strings.Join(typeNames, ", "))
	}
	p.s.Params = append(p.s.Params, Param{Name: name, Type: Type(t)})
	return nil
}

// Has reports whether there is a parameter of that name.
func (s *Signature) Has(name string) bool {
	return slices.ContainsFunc(s.Params, func(p Param) bool { return p.Name == name })
}

// least is the number of arguments that the clauses from i on need.
func (s *Signature) least(i int) (n int) {
	for ; i < len(s.clauses); i++ {
		n += s.clauses[i].least()
	}
	return n
}

// link connects counts with their lists, refuses ambiguous syntaxes, and derives the key specs.
func (s *Signature) link() error {
	at, fixed, greedy := 1, true, false
	for i := range s.clauses {
		c := &s.clauses[i]
		if greedy && (c.optional || c.list) {
			return errors.New("only single required arguments may follow a list without a count")
		}
		at += c.least()
		for j, p := range s.Params[c.first : c.first+c.width] {
			switch p.Type {
			case Count:
				rest := s.clauses[i+1:]
				if c.optional || c.list || c.width > 1 || len(rest) == 0 || !rest[0].list || rest[0].least() != rest[0].width {
					return fmt.Errorf("the count %s must stand directly before a required list", p.Name)
				}
				rest[0].counted = true
			case Key, ReadKey:
				if !fixed || c.optional {
					return fmt.Errorf("the key %s must start at a fixed position", p.Name)
				}
				s.keys = append(s.keys, s.keySpec(i, at-c.width, j))
			}
		}
		fixed = fixed && !c.optional && !c.list
		greedy = greedy || c.list && !c.counted
	}
	return nil
}

// keySpec describes parameter j of clause i, whose values begin at argument at.
func (s *Signature) keySpec(i, at, j int) command.KeySpec {
	c, use := &s.clauses[i], command.RW|command.Access|command.Update
	if s.Params[c.first+j].Type == ReadKey {
		use = command.RO | command.Access
	}
	switch {
	case c.counted:
		return command.KeySpec{Use: use, Index: at - 1, KeyNum: true, First: 1 + j, Step: c.width}
	case c.list:
		return command.From(at+j, -1-s.least(i+1), c.width, use)
	}
	return command.At(at+j, use)
}

// Spec returns a declaration with the name, arity, keys and documented arguments.
func (s *Signature) Spec(readOnly bool) command.Spec {
	spec := command.Spec{Name: s.Name, Arity: 1 + s.least(0), Keys: slices.Clone(s.keys)}
	for i := range spec.Keys {
		if readOnly {
			spec.Keys[i].Use = command.RO | command.Access
		}
	}
	var parts []string
	for _, c := range s.clauses {
		text := ""
		for _, p := range s.Params[c.first : c.first+c.width] {
			text += " " + p.Name
			spec.ArgTypes = append(spec.ArgTypes, [2]string{p.Name, docsTypes[p.Type]})
		}
		if c.list {
			text += " [" + text[1:] + " ...]"
		}
		text = strings.TrimSpace(c.token + text)
		if c.optional {
			text = "[" + text + "]"
		}
		if c.optional || c.list {
			spec.Arity = -1 - s.least(0)
		}
		parts = append(parts, text)
	}
	spec.Syntax = strings.Join(parts, " ")
	return spec
}
