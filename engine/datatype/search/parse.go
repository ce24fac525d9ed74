package search

// The query parser: operators, text and attributes. A nil node stands for a clause that had only stop words.

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/evald/evald/engine/glob"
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
		p.at++
	}
	return p.peek()
}

// isSeparator reports whether the next byte only separates words, as it does in documents.
func (p *parser) isSeparator() bool {
	switch c, after := p.text[p.at], p.text[p.at+1:]; c {
	case '=':
		return !strings.HasPrefix(after, ">")
	case '@', '$':
		return after == "" || !inWord(after[0])
	case '\'':
		withinWord := p.at > 0 && inWord(p.text[p.at-1]) && after != "" && inWord(after[0])
		return p.dialect == 1 || withinWord || p.afterQuoted() < 0
	default:
		return strings.IndexByte("!#&+,./<>?^`\x7f", c) >= 0
	}
}

func (p *parser) combine(op operator, list []*node) *node {
	list = slices.DeleteFunc(list, func(n *node) bool { return n == nil })
	if len(list) <= 1 {
		return cmp.Or(list...)
	}
	n := newNode(op, list...)
	n.slop, n.inOrder = p.slop, p.inOrder
	return n
}

func (p *parser) expression() *node {
	if p.dialect == 1 {
		return p.intersection(func() *node { return p.union(p.unary) })
	}
	return p.union(func() *node { return p.intersection(p.unary) })
}

func (p *parser) union(operand func() *node) *node {
	list := []*node{operand()}
	for p.next() == '|' {
		p.at++
		list = append(list, operand())
	}
	return p.combine(opOr, list)
}

func (p *parser) intersection(operand func() *node) *node {
	list := []*node{operand()}
	for strings.IndexByte("\x00|)=", p.next()) < 0 {
		list = append(list, operand())
	}
	return p.combine(opAnd, list)
}

func (p *parser) unary() *node {
	p.enter()
	defer p.leave()
	if c := p.next(); c == '-' || c == '~' {
		p.at++
		n := p.unary()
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

func (p *parser) atom() *node {
	switch c := p.next(); {
	case p.accept("("):
		scope := p.scope
		n := p.expression()
		p.scope = scope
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
	case c == '*' && span(p.rest()[1:], inWord) == 0 && !strings.HasPrefix(p.rest(), "*$"):
		p.at++
		return newNode(opAll)
	}
	list := []*node{p.term(p.wordOrParam)}
	for p.dialect == 1 && inWord(p.next()) { // there, adjacent words bind tightest
		list = append(list, p.term(p.wordOrParam))
	}
	return p.combine(opAnd, list)
}

func (p *parser) textNode(source string, words ...string) *node {
	p.enter()
	p.leave()
	n := newNode(opText)
	n.fields, n.source, n.words = p.scope, source, words
	return n
}

// param counts each use of a parameter, because its value is normalized or copied for each.
func (p *parser) param() string {
	s := p.scanner.param()
	p.call.hold(len(s))
	return s
}

func (p *parser) wordOrParam() string {
	if p.peek() == '$' {
		return p.param()
	}
	return p.word()
}

// quotedAffix reports whether "prefix"*, *"suffix" or *"infix"* follows.
func (p *parser) quotedAffix() bool {
	s := p.scanner
	suffix := s.adjacent("*")
	end := s.afterQuoted()
	return p.dialect > 1 && end >= 0 && (suffix || strings.HasPrefix(s.text[end:], "*"))
}

func (p *parser) term(read func() string) *node {
	from, n := p.mark(), p.textNode("")
	p.pattern(n, fold, read)
	n.source, n.stemmed = p.text[from:p.at], !p.verbatim && !p.noStems
	if len(n.words) == 1 && p.isStopword(n.words[0]) {
		return nil
	}
	if len(n.words) == 1 && !p.verbatim {
		n.synonyms = p.synonymsOf(n.words[0])
	}
	return n
}

func (p *parser) isStopword(word string) bool { return !p.noStopwords && p.schema.stopwords[word] }

// pattern adds a word, prefix*, *suffix, *infix* or w'wildcard' to a leaf.
func (p *parser) pattern(n *node, normalize func(string) string, read func() string) {
	if p.dialect > 1 && p.accept("w'") {
		p.at--
		at, text := p.at, p.quoted()
		if value, ok := p.params[strings.TrimPrefix(text, "$")]; ok && strings.HasPrefix(text, "$") {
			text = value
		}
		p.limitPattern(at, text)
		pattern := []byte(strings.NewReplacer(`\\`, `\\`, `\[`, `\[`, `[`, `\[`).Replace(normalize(text)))
		n.ranges = append(n.ranges, termRange{accept: func(s string) bool { return glob.Match(pattern, []byte(s)) }})
		return
	}
	at, suffix := p.mark(), p.accept("*")
	word := normalize(read())
	p.call.hold(len(word))
	switch prefix := p.adjacent("*"); {
	case (prefix || suffix) && len(word) < p.minPrefix:
		p.failAt(at, "ERR the pattern is shorter than MINPREFIX")
	case prefix && suffix:
		n.ranges = append(n.ranges, termRange{accept: func(s string) bool { return strings.Contains(s, word) }})
	case suffix:
		n.ranges = append(n.ranges, termRange{accept: func(s string) bool { return strings.HasSuffix(s, word) }})
	case prefix:
		n.ranges = append(n.ranges, termRange{from: word, to: afterPrefix(word)})
	default:
		n.words = append(n.words, word)
	}
}

// afterPrefix returns the first string after all that begin with s, or "" if there is none.
func afterPrefix(s string) string {
	for i := len(s) - 1; i >= 0; i-- {
		if s[i] < 0xff {
			return s[:i] + string([]byte{s[i] + 1})
		}
	}
	return ""
}

func (p *parser) limitPattern(at int, text string) {
	if len(text) > maxWord {
		fail("ERR the pattern at offset %d exceeds %d bytes", at, maxWord)
	}
}

func (p *parser) fuzzy() *node {
	from, edits := p.at, 0
	for edits < 3 && p.adjacent("%") {
		edits++
	}
	word := fold(p.wordOrParam())
	p.limitPattern(from, word)
	p.expect(strings.Repeat("%", edits))
	n := p.textNode(p.text[from:p.at])
	n.ranges = []termRange{{accept: func(s string) bool { return withinEdits(word, s, edits) }}}
	return n
}

func (p *parser) phrase() *node {
	from := p.at + 1
	text := p.quoted()
	if text == "" {
		p.requireEmpty(from-1, p.scope)
		return p.textNode(`""`, "")
	}
	var list []*node
	for at, word := range tokens(text) {
		if !p.isStopword(word) {
			list = append(list, p.textNode(word, word))
		} else if p.dialect == 1 {
			p.failAt(from+at, "Syntax error")
		}
	}
	n := cmp.Or(p.combine(opAnd, list), newNode(opOr))
	n.slop, n.inOrder = 0, true
	return n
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
