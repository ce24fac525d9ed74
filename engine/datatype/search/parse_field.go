package search

// The query parser: clauses that name a field.

import (
	"math"
	"slices"
	"strings"

	"github.com/evald/evald/engine/geohash"
)

// resolve returns the field whose name is at an offset. An empty kind allows any.
func (p *parser) resolve(at int, name, kind string) *field {
	f := p.schema.field(name)
	switch {
	case p.schema.fields == nil:
		return &field{kind: kind, indexEmpty: true, indexMissing: true}
	case f == nil:
		p.failAt(at, "Unknown field")
	case kind != "" && f.kind != kind:
		p.failAt(at, "ERR expected a "+kind+" field")
	}
	return f
}

func (p *parser) fieldName() (at int, name string) {
	p.expect("@")
	at = p.at
	return at, p.word()
}

func leaf(op operator, f *field, ranges ...termRange) *node {
	n := newNode(op)
	n.ranges = ranges
	if !f.noIndex {
		n.fields = []*field{f}
	}
	return n
}

func (p *parser) missing() *node {
	at, name := p.fieldName()
	f := p.resolve(at, name, "")
	if !f.indexMissing || f.noIndex {
		p.failAt(at, "ERR ismissing needs a field with INDEXMISSING")
	}
	p.expect(")")
	return leaf(opMissing, f)
}

func (p *parser) fieldClause() *node {
	at, name := p.fieldName()
	for _, comparison := range []string{"==", "!=", "<=", ">=", "<", ">"} {
		if p.accept(comparison) {
			return p.comparison(p.resolve(at, name, numericField), comparison)
		}
	}
	names := []string{name}
	for len(names) < maxFields && p.accept("|") {
		names = append(names, p.word())
	}
	p.expect(":")
	switch {
	case len(names) == 1 && p.accept("{"):
		return p.tags(p.resolve(at, name, tagField))
	case len(names) == 1 && p.accept("["):
		return p.brackets(at, name)
	}
	defer func(scope []*field) { p.scope = scope }(p.scope)
	p.scope = nil
	for _, name := range names {
		if f := p.resolve(at, name, textField); p.searches(f) && !slices.Contains(p.scope, f) {
			p.scope = append(p.scope, f)
		}
	}
	return p.operandOf(':')
}

func (p *parser) tags(f *field) *node {
	n, at := leaf(opTerms, f), p.at
	for more := true; more; more = p.accept("|") {
		n.add(p.pattern(f.normalize, p.tag))
	}
	p.expect("}")
	if slices.Contains(n.words, "") {
		p.requireEmpty(at, n.fields)
	}
	return n
}

func (p *parser) tag() string {
	var tag string
	switch c := p.peek(); {
	case c == '$':
		tag = p.param()
	case c == '"' || c == '\'':
		tag = unescapeLiteral(p.quoted())
	default:
		tag = unescapeExcept(p.take(func(c byte) bool { return strings.IndexByte("|{}*", c) < 0 }), isAlphanumeric)
	}
	if strings.HasPrefix(p.rest(), "*") {
		return tag
	}
	return strings.TrimSpace(tag) // like the tags of documents
}

// operand reads a number, a name or a parameter.
func (p *parser) operand() string {
	switch {
	case p.peek() == '$':
		return p.param()
	case p.adjacent("-$"):
		p.at--
		return strings.TrimPrefix("-"+strings.TrimPrefix(p.param(), "+"), "--")
	}
	return unescape(p.take(func(c byte) bool { return inWord(c) || c == '.' || c == '-' || c == '+' }))
}

// located runs f and adds an offset to its error.
func (p *parser) located(at int, f func()) {
	if err := try(f); err != nil {
		p.failAt(at, err.Error())
	}
}

func (p *parser) comparison(f *field, op string) (n *node) {
	at, x := p.mark(), p.operand()
	if len(op) == 1 {
		x = "(" + x
	}
	from, to := x, x
	switch op[0] {
	case '<':
		from = "-inf"
	case '>':
		to = "inf"
	}
	p.located(at, func() { n = numericLeaf(f, &args{from, to}) })
	if op == "!=" {
		return newNode(opNot, n)
	}
	return n
}

func (p *parser) brackets(fieldAt int, name string) (n *node) {
	at := p.mark()
	if p.accept("VECTOR_RANGE") {
		n = newNode(opNear)
		radius := args{p.operand()}
		p.located(at, func() { n.radius = radius.float("VECTOR_RANGE", math.Inf(1)) })
		n.probe = p.vector(p.resolve(fieldAt, name, vectorField))
		p.expect("]")
		return n
	}
	for _, relation := range []string{"WITHIN", "CONTAINS", "INTERSECTS", "DISJOINT"} {
		if p.accept(relation) {
			f, shape := p.resolve(fieldAt, name, shapeField), p.param()
			p.located(at, func() { n = p.shapeLeaf(f, relation, shape) })
			p.expect("]")
			return n
		}
	}
	var a args
	for len(a) == 0 || len(a) < 4 && p.peek() != ']' {
		if p.accept("(") {
			a = append(a, "("+p.operand())
		} else {
			a = append(a, p.operand())
		}
		p.accept(",")
	}
	p.expect("]")
	kind, build := geoField, geoLeaf
	if len(a) <= 2 {
		kind, build, a = numericField, numericLeaf, args{a[0], a[len(a)-1]}
	}
	f := p.resolve(fieldAt, name, kind)
	p.located(at, func() { n = build(f, &a) })
	return n
}

// numericLeaf reads "min max".
func numericLeaf(f *field, a *args) *node {
	bound := func(upper bool) string {
		text, exclusive := strings.CutPrefix(a.next("FILTER"), "(")
		x, ok := parseNumber(text)
		if !ok {
			fail("ERR %.64q is not a number", text)
		}
		if exclusive != upper {
			return numberTerm(x) + "\x00"
		}
		return numberTerm(x)
	}
	return leaf(opTerms, f, termRange{from: bound(false), to: bound(true)})
}

// geoLeaf reads "longitude latitude radius unit".
func geoLeaf(f *field, a *args) *node {
	const what = "a GEO filter"
	lon, lonOK := parseNumber(a.next(what))
	lat, latOK := parseNumber(a.next(what))
	radius := a.float("the radius", math.MaxInt64)
	unit, ok := geohash.ParseUnit([]byte(a.next(what)))
	if !ok || !lonOK || !latOK || !geohash.Valid(lon, lat) {
		fail("ERR %s needs a longitude, a latitude, a radius and m, km, mi or ft", what)
	}
	shape := geohash.Shape{Longitude: lon, Latitude: lat, Radius: radius, Unit: unit}
	inside := func(s string) bool {
		_, _, _, ok := shape.Match(termBits(s))
		return ok
	}
	n, cells := leaf(opTerms, f), shape.Search()
	for _, r := range cells.All() {
		n.ranges = append(n.ranges, termRange{bitsTerm(r.Min), bitsTerm(r.Max), inside})
	}
	return n
}

func (p *parser) vector(f *field) (v *probe) {
	at, blob := p.mark(), p.param()
	p.located(at, func() { v = newProbe(f, blob) })
	p.call.hold(8 * len(v.vector))
	p.probes = append(p.probes, v)
	return v
}

// knnClause reads [KNN k @field $vector name value ...] and its attributes.
func (p *parser) knnClause() {
	p.expect("[")
	p.expect("KNN")
	at, k := p.mark(), args{p.operand()}
	p.located(at, func() { p.k = k.count("KNN") })
	at, name := p.fieldName()
	p.knn = p.vector(p.resolve(at, name, vectorField))
	p.knn.name = "__" + name + "_score"
	n := &node{probe: p.knn}
	for !p.accept("]") {
		p.attribute(n, strings.ToUpper(p.word()), args{p.operand()})
	}
	p.attributes(n)
}
