package search

// The query parser: operators and attributes. A nil node stands for a clause that had only stop words.

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/RoaringBitmap/roaring/v2"
)

type operator string

const (
	opAll      operator = "WILDCARD"
	opAnd      operator = "INTERSECT"
	opOr       operator = "UNION"
	opNot      operator = "NOT"
	opOptional operator = "OPTIONAL"
	opText     operator = "TEXT"
	opTerms    operator = "TERMS" // of a TAG, NUMERIC, GEO or GEOSHAPE field
	opMissing  operator = "ISMISSING"
	opNear     operator = "VECTOR_RANGE"
)

type node struct {
	op       operator
	children []*node
	source   string // of a leaf, for FT.EXPLAIN
	weight   float64
	slop     int // of opAnd; negative: any distance
	inOrder  bool
	split    bool // of opAnd: the children are the words of one term, such as what’s

	// A leaf matches the terms of its fields that are among words or in one of the ranges.
	fields   []*field
	words    []string
	ranges   []termRange
	stemmed  bool
	synonyms []string // match too, and score like other words with the stem

	probe  *probe
	radius float64

	// Set by evaluation.
	terms map[uint32]bool // of opText
	hits  *roaring.Bitmap // of a scored opAnd
}

// A termRange selects the terms from <= t < to that accept allows. An empty to and a nil accept allow all.
type termRange struct {
	from, to string
	accept   func(string) bool
}

func newNode(op operator, children ...*node) *node {
	return &node{op: op, children: children, weight: 1, slop: -1}
}

type parser struct {
	scanner
	*query
	schema *schema  // without fields, only syntax is checked
	scope  []*field // in which words are searched
}

// parse sets the query's root, probes and KNN clause.
func (q *query) parse(s *schema, text string) {
	p := &parser{scanner: newScanner(text, q.parameters), query: q, schema: s}
	for _, f := range s.fields {
		if f.kind == textField && q.searches(f) {
			p.scope = append(p.scope, f)
		}
	}
	if p.next() != 0 {
		q.root = p.expression()
	}
	q.root = cmp.Or(q.root, newNode(opOr))
	if p.accept("=>") {
		p.knnClause()
	}
	p.end()
}

// next is peek that also skips punctuation without a meaning.
func (p *parser) next() byte {
	for p.peek() != 0 && p.isSeparator() {
		_, n := utf8.DecodeRuneInString(p.rest())
		p.at += n
	}
	return p.peek()
}

// isSeparator reports whether the next character only separates words, as it does in documents.
func (p *parser) isSeparator() bool {
	switch c, after := p.text[p.at], p.text[p.at+1:]; c {
	case '=':
		return !strings.HasPrefix(after, ">")
	case '@', '$':
		if wordLength(after) > 0 {
			return false
		}
		name := unescape(after[:span(after, inWord)]) // it can begin with a typographic character
		_, isParam := p.params[name]
		return name == "" || !isParam && p.schema.field(name) == nil
	case '\'':
		before, _ := utf8.DecodeLastRuneInString(p.text[:p.at])
		withinWord := p.at > 0 && inWord(p.text[p.at-1]) && !unicode.IsSpace(before) && after != "" && inWord(after[0])
		return p.dialect == 1 || withinWord || p.afterQuoted() < 0
	default:
		r, _ := utf8.DecodeRuneInString(p.rest())
		return unicode.IsSpace(r) || strings.IndexByte("!#&+,./<>?^`\x7f", c) >= 0
	}
}

func (p *parser) combine(op operator, list []*node) *node {
	list = slices.DeleteFunc(list, func(n *node) bool { return n == nil })
	if len(list) <= 1 {
		return cmp.Or(list...)
	}
	n := newNode(op)
	n.slop, n.inOrder = p.slop, p.inOrder
	for _, child := range list {
		if op == opAnd && child.split { // SLOP and INORDER count each of its words
			n.children = append(n.children, child.children...)
		} else {
			n.children = append(n.children, child)
		}
	}
	return n
}

func (p *parser) expression() *node {
	if p.dialect == 1 {
		return p.unions("")
	}
	return p.union(func() *node { return p.intersection(p.unary, "") })
}

// unions reads an intersection in dialect 1, where | binds tighter than a space.
func (p *parser) unions(until string) *node {
	return p.intersection(func() *node { return p.union(p.unary) }, until)
}

func (p *parser) union(operand func() *node) *node {
	list := []*node{operand()}
	for p.next() == '|' {
		p.at++
		list = append(list, operand())
	}
	return p.combine(opOr, list)
}

// intersection reads operands up to the end of the group, or up to one that begins with a byte of until.
func (p *parser) intersection(operand func() *node, until string) *node {
	list := []*node{operand()}
	for strings.IndexByte("\x00|)=", p.next()) < 0 && strings.IndexByte(until, p.peek()) < 0 {
		list = append(list, operand())
	}
	return p.combine(opAnd, list)
}

func (p *parser) unary() *node {
	p.enter()
	defer p.leave()
	if c := p.next(); c == '-' || c == '~' {
		p.at++
		n := p.operandOf(c)
		switch {
		case n == nil:
			return nil
		case c == '-':
			return newNode(opNot, n)
		}
		return newNode(opOptional, n)
	}
	from := p.at
	n := p.atom()
	if n != nil && n.source == "" {
		n.source = strings.TrimSpace(p.text[from:p.at])
	}
	p.attributes(cmp.Or(n, &node{}))
	return n
}

// operandOf reads what -, ~ or a field's colon applies to. In dialect 1 that is more than the next clause, and differs between
// them, as in RediSearch. Unlike there, - and ~ never swallow a later field clause or group, which may be the filter that keeps
// tenants apart (TestPrecedence).
func (p *parser) operandOf(operator byte) *node {
	switch {
	case p.dialect > 1, operator != ':' && (p.next() == '@' || p.next() == '('):
		return p.unary()
	case operator == '-':
		return p.unions(`@(-~"`)
	case operator == '~':
		return p.unions("@(~")
	}
	return p.union(p.unary)
}

func (p *parser) atom() *node {
	switch c := p.next(); {
	case p.accept("("):
		n := p.expression()
		p.expect(")")
		return n
	case c == '@':
		return p.fieldClause()
	case p.quotedAffix():
		return p.term(func() string { return unescapeLiteral(p.quoted()) })
	case c == '"' || c == '\'':
		return p.phrase()
	case c == '%':
		return p.fuzzy()
	case p.accept("ismissing("):
		return p.missing()
	case c == '*' && termLength(p.rest()[1:]) == 0 && !strings.HasPrefix(p.rest(), "*$"):
		p.at++
		return newNode(opAll)
	}
	if p.dialect > 1 || !p.plainWordFollows() {
		return p.term(p.termOrParam)
	}
	var list []*node
	for p.plainWordFollows() { // in dialect 1, adjacent words bind tightest
		list = append(list, p.term(p.termOrParam))
	}
	return p.combine(opAnd, list)
}

// param counts each use of a parameter, because its value is normalized or copied for each.
func (p *parser) param() string {
	s := p.scanner.param()
	p.call.hold(len(s))
	return s
}

func (p *parser) requireEmpty(at int, fields []*field) {
	if len(fields) > 0 && !slices.ContainsFunc(fields, func(f *field) bool { return f.indexEmpty }) {
		p.failAt(at, "Use `INDEXEMPTY` in field creation to search for the empty string")
	}
}

// attributes reads an optional =>{$name: value; ...}.
func (p *parser) attributes(n *node) {
	if from := p.at; !p.accept("=>") || !p.accept("{") {
		p.at = from
		return
	}
	n.split = false
	for !p.accept("}") {
		p.expect("$")
		name := p.word()
		p.expect(":")
		p.attribute(n, strings.ToUpper(name), args{p.operand()})
		if p.peek() != '}' {
			p.expect(";")
		}
	}
}

func (p *parser) attribute(n *node, name string, value args) {
	switch vector := n.probe != nil; {
	case name == "WEIGHT":
		n.weight = value.float(name, math.MaxFloat32)
	case !vector && name == "SLOP":
		n.slop = value.integer(name, -1, math.MaxInt32)
	case !vector && name == "INORDER":
		n.inOrder = value.oneOf(name, "TRUE", "FALSE") == "TRUE"
	case vector && (name == "AS" || name == "YIELD_DISTANCE_AS"):
		n.probe.name = value[0]
	case vector && (name == "EF_RUNTIME" || name == "SEARCH_WINDOW_SIZE"):
		n.probe.runtime = candidates(&value)
	case vector && (name == "EPSILON" || name == "BATCH_SIZE"): // range queries are exact, and a filtered walk needs no batches
		value.float(name, math.MaxInt64)
	case vector && name == "SEARCH_BUFFER_CAPACITY": // this and the next tune structures that only SVS-VAMANA has
		value.count(name)
	case vector && name == "USE_SEARCH_HISTORY":
		value.oneOf(name, "ON", "OFF", "AUTO")
	case vector && name == "HYBRID_POLICY":
		n.probe.policy = value.oneOf(name, "BATCHES", "ADHOC_BF")
	default:
		unsupported("query attribute", name)
	}
}
