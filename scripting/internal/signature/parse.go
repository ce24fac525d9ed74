package signature

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Parse reads a syntax such as "RING.CREATE key [SIZE size:integer]", and the groups of named options that follow it.
func Parse(syntax string, options ...string) (*Signature, error) {
	p := parser{words: words(syntax), s: &Signature{}}
	s, names := p.s, strings.SplitN(p.next(), "|", 2)
	for _, name := range names {
		if len(name) > 64 || !IsName(strings.ReplaceAll(name, ".", "_")) {
			return nil, errors.New("it must begin with the command's name, of up to 64 letters, digits, '.', '_' and '-'")
		}
	}
	s.Name, s.words = strings.ToLower(strings.Join(names, "|")), len(names)
	p.words = splitBars(p.words)
	if s.nodes = p.sequence(0); len(p.words) > 0 {
		p.unexpected()
	}
	s.Positional, s.Shortest = len(s.Params), s.words+least(s.nodes)
	for i := 0; i < len(options) && p.err == nil; i++ {
		p.options(options[i])
	}
	if len(options) > 0 && len(s.Options) == 0 {
		p.fail("the options have neither values nor optional tokens")
	}
	if p.err == nil {
		p.link(s.nodes, following{})
	}
	if p.err != nil {
		return nil, p.err
	}
	s.findKeySpecs()
	return s, nil
}

func words(syntax string) []string {
	for _, mark := range [...]string{"[", "]", "(", ")", "<", ">", "..."} {
		if strings.Contains(syntax, mark) {
			syntax = strings.ReplaceAll(syntax, mark, " "+mark+" ")
		}
	}
	return strings.Fields(syntax)
}

// splitBars makes a word of each bar that is not part of an enumeration.
func splitBars(words []string) (split []string) {
	for _, w := range words {
		for {
			head, rest, found := strings.Cut(w, "|")
			if _, typeName, typed := strings.Cut(head, ":"); !found || typed && !slices.Contains(typeNames, typeName) {
				break
			}
			split, w = append(split, head, "|"), rest
		}
		split = append(split, w)
	}
	return slices.DeleteFunc(split, func(w string) bool { return w == "" })
}

type parser struct {
	words []string
	s     *Signature
	nodes int
	err   error
}

// fail keeps the first error, and ends the input.
func (p *parser) fail(format string, args ...any) {
	p.err, p.words = cmp.Or(p.err, fmt.Errorf(format, args...)), nil
}

func (p *parser) unexpected() { p.fail("unexpected %s", cmp.Or(p.peek(), "end")) }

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

func (p *parser) sequence(depth int) (list []node) {
	for {
		switch w := p.peek(); {
		case p.nodes > 3*maxParams || depth > maxDepth:
			p.fail("too many arguments")
			return list
		case w == "[" || w == "<":
			list = append(list, p.group(depth))
		case w == "(" || p.atParam():
			list = append(list, p.values())
		case IsName(w) && w == strings.ToUpper(w):
			list = append(list, node{token: p.next(), starts: []string{w}, least: 1})
		default:
			return list
		}
		p.nodes++
	}
}

func (p *parser) values() node {
	n, grouped := node{first: len(p.s.Params)}, p.accept("(")
	for ; p.atParam() && (n.width == 0 || grouped); n.width++ {
		p.param()
	}
	if n.width == 0 || grouped && !p.accept(")") {
		p.unexpected()
	}
	n.list, n.least = p.accept("..."), n.width
	for i := range n.width {
		p.s.Params[n.first+i].List = n.list
	}
	return n
}

func (p *parser) param() {
	name, typeName, typed := strings.Cut(p.next(), ":")
	param := Param{Name: name}
	switch t, words := slices.Index(typeNames, typeName), strings.Split(typeName, "|"); {
	case !IsName(name) || p.s.Has(name):
		p.fail("the name %s is invalid or used twice", name)
	case len(p.s.Params) >= maxParams:
		p.fail("too many arguments")
	case !typed && name == "key":
		param.Type = Key
	case !typed:
	case len(words) > 1 && !slices.Contains(words, ""):
		param.Type, param.Words = Enum, words
	case t < 0:
		p.fail("the type of %s must be one of %s, or words such as MIN|MAX", name, strings.Join(typeNames, ", "))
	default:
		param.Type = Type(t)
	}
	p.s.Params = append(p.s.Params, param)
}

// hasBar reports whether the group that has just been opened has alternatives.
func (p *parser) hasBar() bool {
	for depth, i := 0, 0; depth >= 0 && i < len(p.words); i++ {
		switch w := p.words[i]; {
		case w == "[" || w == "<":
			depth++
		case w == "]" || w == ">":
			depth--
		case w == "|" && depth == 0:
			return true
		}
	}
	return false
}

// group reads [...] or <...>.
func (p *parser) group(depth int) node {
	s, n, closing := p.s, node{optional: p.next() == "[", first: -1, least: maxParams}, ">"
	if n.optional {
		closing, n.least = "]", 0
	}
	choice, from := p.hasBar(), len(s.Params)
	if choice {
		n.first, s.Params = from, append(s.Params, Param{Type: Choice})
	}
	for more := true; more; more = p.accept("|") {
		list := p.sequence(depth + 1)
		if len(list) == 0 || !choice && !n.optional {
			p.unexpected()
			return n
		}
		if choice && (list[0].token == "" || slices.Contains(n.starts, list[0].token)) {
			p.fail("each alternative must begin with a token of its own")
		}
		n.alternatives, n.starts, n.least = append(n.alternatives, list), append(n.starts, starts(list)...), min(n.least, least(list))
	}
	if !p.accept(closing) {
		p.unexpected()
	}
	list := n.alternatives[0]
	switch n.repeated = p.accept("..."); {
	case n.repeated:
		p.repeat(&n, s.Params[from:])
	case choice:
		s.Params[from].Name, s.Params[from].Words = strings.Join(n.starts, "|"), n.starts
	case len(s.Params) == from:
		n.first, s.Params = from, append(s.Params, Param{Name: list[0].token, Type: Flag})
	}
	return n
}

// repeat makes lists of the parameters of a repeated option.
func (p *parser) repeat(n *node, params []Param) {
	list := n.alternatives[0]
	if len(n.alternatives) > 1 || list[0].token == "" || len(params) == 0 ||
		slices.ContainsFunc(list, func(m node) bool { return m.list || m.alternatives != nil }) {
		p.fail("a repeated option must be a token with single values")
	}
	for i := range list {
		list[i].repeated = true
	}
	for i := range params {
		params[i].List = true
	}
}

func least(list []node) (n int) {
	for i := range list {
		n += list[i].least
	}
	return n
}

// starts returns the tokens with which a sequence begins, or nil if it may begin with a value.
func starts(list []node) (tokens []string) {
	for _, n := range list {
		if n.starts == nil {
			return nil
		}
		if tokens = append(tokens, n.starts...); !n.optional {
			break
		}
	}
	return tokens
}

// following describes what comes after a node.
type following struct {
	least     int
	options   []string // tokens of the options that come directly next
	tokens    []string // all tokens that may come next
	variable  bool     // the number of arguments is not fixed
	ambiguous bool     // nor is that of the values before the next required token
}

// link tells the nodes what follows them, connects counts with their lists, and refuses ambiguous syntaxes.
func (p *parser) link(list []node, next following) {
	for i := len(list) - 1; i >= 0; i-- {
		n, inner := &list[i], next
		n.after = next.least
		switch {
		case n.option():
			if n.end = i + 1; n.end < len(list) && list[n.end].option() {
				n.end = list[n.end].end
			}
			for j := i; j >= 0 && list[j].option(); j-- {
				inner.options, inner.tokens = slices.Concat(inner.options, list[j].starts), slices.Concat(inner.tokens, list[j].starts)
			}
		case n.optional:
			n.stops = next.options
		case n.width > 0:
			p.linkValues(list, i, next)
		}
		for _, alternative := range n.alternatives {
			p.link(alternative, inner)
		}
		next = next.before(n)
	}
}

// before returns what follows the node that precedes n.
func (f following) before(n *node) following {
	f.least += n.least
	f.variable = f.variable || n.list || n.alternatives != nil
	switch {
	case n.option():
		f.options, f.tokens = slices.Concat(f.options, n.starts), slices.Concat(f.tokens, n.starts)
	case n.starts != nil:
		f.options, f.tokens, f.ambiguous = nil, n.starts, false
	default:
		f.options, f.tokens, f.ambiguous = nil, nil, f.variable
	}
	return f
}

func (p *parser) linkValues(list []node, i int, next following) {
	n, params := &list[i], p.s.Params
	n.counted = n.list && i > 0 && list[i-1].width > 0 && params[list[i-1].first].Type == Count
	for _, param := range params[n.first : n.first+n.width] {
		if param.Type == Count && (n.list || n.width > 1 || i+1 == len(list) || !list[i+1].list) {
			p.fail("the count %s must stand directly before a required list", param.Name)
		}
	}
	if !n.list || n.counted || !next.variable {
		return
	}
	if next.ambiguous {
		p.fail("a token must mark the end of the list %s", params[n.first].Name)
	}
	n.stops = next.tokens
}
