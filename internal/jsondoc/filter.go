package jsondoc

// Filter expressions: parsing and evaluation.

import (
	"bytes"
	"regexp"
	"regexp/syntax"
	"strconv"
	"unicode/utf8"
)

// expr is a node of a filter. op is an operator, a function name, "@" or "$" for a query, or "" for a literal.
type expr struct {
	op      string
	args    []*expr
	steps   []step
	literal Value
	pattern *pattern // of a literal regular expression
}

func (x *expr) isQuery() bool   { return x.op == "@" || x.op == "$" }
func (x *expr) isPattern() bool { return x.op == "match" || x.op == "search" || x.op == "=~" }

func (s *pathParser) enter() {
	s.nesting++
	if s.nesting > maxPathNesting {
		s.fail("filters nest deeper than 32 levels")
	}
}

func (s *pathParser) disjunction() *expr {
	s.enter()
	or := &expr{op: "||"}
	for more := true; more; more = s.accept("||") {
		and := &expr{op: "&&"}
		for more := true; more; more = s.accept("&&") {
			and.args = append(and.args, s.condition())
		}
		or.args = append(or.args, and.simplified())
	}
	s.nesting--
	return or.simplified()
}

func (x *expr) simplified() *expr {
	if len(x.args) == 1 {
		return x.args[0]
	}
	return x
}

func (s *pathParser) condition() (x *expr) {
	negated := s.accept("!")
	if s.accept("(") {
		x = s.disjunction()
		s.expect(")")
	} else {
		x = s.comparison(negated)
	}
	if negated {
		return &expr{op: "!", args: []*expr{x}}
	}
	return x
}

func (s *pathParser) comparison(negated bool) *expr {
	left := s.operand()
	for _, op := range [...]string{"==", "!=", "<=", ">=", "<", ">", "=~"} {
		if !negated && s.accept(op) {
			return s.apply(op, left, s.operand())
		}
	}
	if !left.isQuery() && !left.isPattern() {
		s.fail("expected a comparison")
	}
	return left
}

// apply checks the arguments of an operator or function.
func (s *pathParser) apply(op string, args ...*expr) *expr {
	x := &expr{op: op, args: args}
	for _, arg := range args {
		if arg.isPattern() || (op == "count" || op == "value") && !arg.isQuery() {
			s.fail("wrong type of argument for " + op)
		}
	}
	if x.isPattern() && args[1].literal.Kind() == String {
		x.pattern = compilePattern(args[1].literal.b, op)
		s.patterns += x.pattern.size
		if x.pattern.re == nil || s.patterns > maxPatternSize {
			s.fail("invalid or too large regular expression")
		}
	}
	return x
}

func (s *pathParser) operand() *expr {
	s.skipSpace()
	start := s.at
	switch c := s.peek(); c {
	case '@', '$':
		s.at++
		return &expr{op: string(c), steps: s.segments(nil)}
	case '"', '\'':
		return &expr{literal: Value{b: s.quoted(), tag: tagString}}
	}
	word := s.span(func(c byte) bool { return isLetter(c) || isDigit(c) || c == '-' || c == '+' || c == '.' })
	if s.peek() == '(' {
		return s.function(string(word))
	}
	v, err := Parse(word)
	if err != nil {
		s.failAt(start, "expected a value or a path")
	}
	return &expr{literal: v}
}

func (s *pathParser) function(name string) *expr {
	binary := name == "match" || name == "search"
	if !binary && name != "length" && name != "count" && name != "value" {
		s.failAt(s.at-len(name), "expected length, count, value, match or search")
	}
	s.enter()
	s.expect("(")
	args := []*expr{s.operand()}
	if binary {
		s.expect(",")
		args = append(args, s.operand())
	}
	s.expect(")")
	s.nesting--
	return s.apply(name, args...)
}

// maxPatternSize bounds the regular expressions of a path, with their repetitions expanded.
const maxPatternSize = 10_000

type pattern struct {
	re   *regexp.Regexp // nil if invalid
	size int
}

func compilePattern(text []byte, op string) *pattern {
	p := new(pattern)
	if len(text) > maxPatternSize {
		return p
	}
	tree, err := syntax.Parse(string(text), syntax.Perl)
	if err != nil {
		return p
	}
	p.size = patternSize(tree)
	if p.size > maxPatternSize {
		return p
	}
	source := string(text)
	if op != "=~" { // in RFC 9485 a dot does not match a carriage return
		source = replaceDots(text)
	}
	if op == "match" {
		source = `\A(?:` + source + `)\z`
	}
	p.re, _ = regexp.Compile(source)
	return p
}

func patternSize(re *syntax.Regexp) int {
	n := 1
	if re.Op == syntax.OpLiteral {
		n = len(re.Rune)
	}
	for _, sub := range re.Sub {
		n += patternSize(sub) * max(1, re.Min, re.Max)
	}
	return n
}

func replaceDots(text []byte) string {
	var out []byte
	escaped, inClass := false, false
	for _, c := range text {
		switch {
		case escaped || c == '\\':
			escaped = !escaped
		case c == '[' || c == ']':
			inClass = c == '['
		case c == '.' && !inClass:
			out = append(out, `[^\n\r]`...)
			continue
		}
		out = append(out, c)
	}
	return string(out)
}

func (f *Finder) test(x *expr, current Value) bool {
	if !f.spend(1) {
		return false
	}
	switch x.op {
	case "||", "&&":
		decisive := x.op == "||"
		for _, arg := range x.args {
			if f.test(arg, current) == decisive {
				return decisive
			}
		}
		return !decisive
	case "!":
		return !f.test(x.args[0], current)
	case "@", "$":
		return f.query(x, current).count > 0
	}
	a, b := f.evaluate(x.args[0], current), f.evaluate(x.args[1], current)
	switch x.op {
	case "==":
		return f.equal(a, b, false)
	case "!=":
		return !f.equal(a, b, false)
	case "<":
		return f.less(a, b)
	case ">":
		return f.less(b, a)
	case "<=":
		return f.less(a, b) || f.equal(a, b, false)
	case ">=":
		return f.less(b, a) || f.equal(a, b, false)
	}
	return a.Kind() == String && b.Kind() == String && f.matchPattern(x, a.Bytes(), b.Bytes())
}

func (f *Finder) matchPattern(x *expr, subject, source []byte) bool {
	p := x.pattern
	if p == nil {
		p = compilePattern(source, x.op)
		f.spend(50 + 10*(p.size+min(len(source), maxPatternSize)))
	}
	return p.re != nil && f.spend(p.size*len(subject)/16) && p.re.Match(subject)
}

// evaluate returns the value of an operand. A query has one only if it matches exactly once.
func (f *Finder) evaluate(x *expr, current Value) Value {
	n := 0
	switch x.op {
	case "":
		return x.literal
	case "value":
		return f.evaluate(x.args[0], current)
	case "count":
		n = f.query(x.args[0], current).count
	case "length":
		v := f.evaluate(x.args[0], current)
		if v.Kind() < String {
			return Value{}
		}
		n = v.Len()
		if v.Kind() == String && f.spend(n/16) {
			n = utf8.RuneCount(v.Bytes())
		}
	default:
		if t := f.query(x, current); t.count == 1 {
			return t.last
		}
		return Value{}
	}
	return Value{b: strconv.AppendInt(nil, int64(n), 10), tag: tagInteger}
}

func (f *Finder) query(x *expr, current Value) tally {
	if x.op == "$" {
		current = f.root
	}
	outer := f.tally
	f.tally = tally{active: true}
	f.walk(current, x.steps)
	inner := f.tally
	f.tally = outer
	return inner
}

func (f *Finder) less(a, b Value) bool {
	if a.IsNumber() && b.IsNumber() {
		return compareNumbers(a, b) < 0
	}
	return a.Kind() == String && b.Kind() == String && f.spend(min(a.Len(), b.Len())/256) &&
		bytes.Compare(a.Bytes(), b.Bytes()) < 0
}

// equal compares deeply, ignoring member order. If strict, 1 differs from 1.0. It looks names up in a, so b may be a
// wide object without an index.
func (f *Finder) equal(a, b Value, strict bool) bool {
	switch kind := a.Kind(); {
	case !f.spend(1):
		return false
	case a.IsNumber() && b.IsNumber():
		return (!strict || a.tag == b.tag) && compareNumbers(a, b) == 0
	case kind != b.Kind():
		return false
	case kind < Array:
		return f.spend(min(a.Len(), b.Len())/256) && bytes.Equal(a.Bytes(), b.Bytes())
	}
	x, y := a.entries(0), b.entries(0)
	for y.next() {
		if !x.next() {
			return false
		}
		v := x.value
		if !bytes.Equal(x.name.b, y.name.b) {
			v, _ = a.member(y.name.b)
		}
		if !f.equal(v, y.value, strict) {
			return false
		}
	}
	return !x.next()
}
