package jsondoc

// Filter expressions: parsing and evaluation.

import (
	"bytes"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"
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
		s.refuseOperator()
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
	x := s.term()
	s.refuseOperator()
	return x
}

// refuseOperator fails if arithmetic follows an operand. A name may have taken the operator, as in @.a+ 1.
func (s *pathParser) refuseOperator() {
	end := s.at
	s.skipSpace()
	switch c := s.peek(); {
	case strings.IndexByte(operators+"*", c) >= 0:
		s.fail(textArithmetic)
	case (isDigit(c) || c == '@' || c == '$' || c == '(') && strings.IndexByte(operators, s.text[end-1]) >= 0:
		s.failAt(end-1, textArithmetic)
	default:
		s.at = end
	}
}

func (s *pathParser) term() *expr {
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
	if err != nil && bytes.ContainsAny(word, "+-") && !isLetter(word[0]) {
		s.failAt(start, textArithmetic)
	} else if err != nil {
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

// operators are the arithmetic operators that an unquoted name may contain.
const operators = "+-/%^"

const textArithmetic = "filters have no arithmetic; write a member with such a name as ['name']"

// checkName looks for arithmetic in an unquoted name inside a filter, because a name may contain + - / % and ^. It refuses a
// name that ends in an operator and an operand, such as a+1, or the a-@ of @.a-@.b. Names like sha-256 are common, so for
// these it only returns the length of the part before the minus sign, and the document decides.
func (s *pathParser) checkName(name []byte) (minuend int) {
	if s.nesting == 0 || s.anyName || len(name) == 0 {
		return 0
	}
	stem, last := bytes.TrimRight(name, operators+"0123456789"), len(name)-1
	tail := name[len(stem):]
	switch {
	case last > 0 && (name[last] == '@' || name[last] == '$') && strings.IndexByte(operators, name[last-1]) >= 0:
	case !isDigit(name[last]):
		return 0
	case !bytes.ContainsAny(tail, "+/%^"):
		if i := bytes.IndexByte(tail, '-'); i >= 0 {
			return len(stem) + i
		}
		return 0
	}
	s.failAt(s.at-len(name), textArithmetic)
	return 0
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
		return f.query(x, current, false) > 0
	}
	first := len(f.operands)
	f.evaluate(x.args[0], current)
	middle := len(f.operands)
	f.evaluate(x.args[1], current)
	holds := f.anyPair(x, f.operands[first:middle], f.operands[middle:])
	f.dropOperands(first)
	return holds != (x.op == "!=") // as in RFC 9535 and RedisJSON, != is the negation of ==
}

func (f *Finder) anyPair(x *expr, left, right []Value) bool {
	for _, a := range left {
		for _, b := range right {
			if holds := f.compare(x, a, b); holds || !f.spend(1) {
				return holds
			}
		}
	}
	return false
}

func (f *Finder) compare(x *expr, a, b Value) bool {
	switch x.op {
	case "==", "!=":
		return f.equal(a, b, false)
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

// evaluate pushes the values of an operand on f.operands, one for each node of a query. A singular query and value() always
// push one, which may be Missing: RFC 9535 makes two of these equal.
func (f *Finder) evaluate(x *expr, current Value) {
	first := len(f.operands)
	switch x.op {
	case "":
		f.operands = append(f.operands, x.literal)
	case "count":
		n := f.query(x.args[0], current, false)
		f.operands = append(f.operands, integerValue(n))
	case "value":
		if f.query(x.args[0], current, true) != 1 {
			f.dropOperands(first)
			f.operands = append(f.operands, Value{})
		}
	case "length":
		f.evaluate(x.args[0], current)
		for i := first; i < len(f.operands); i++ {
			f.operands[i] = f.length(f.operands[i])
		}
	default:
		if f.query(x, current, true) == 0 && singular(x.steps) {
			f.operands = append(f.operands, Value{})
		}
	}
}

func (f *Finder) dropOperands(from int) {
	clear(f.operands[from:])
	f.operands = f.operands[:from]
}

func integerValue(n int) Value {
	return Value{b: strconv.AppendInt(nil, int64(n), 10), tag: tagInteger}
}

func (f *Finder) length(v Value) Value {
	switch {
	case v.Kind() < String:
		return Value{}
	case v.Kind() == String && f.spend(v.Len()/16):
		return integerValue(utf8.RuneCount(v.Bytes()))
	}
	return integerValue(v.Len())
}

// query returns the number of nodes that x selects. With keep, it also pushes them on f.operands.
func (f *Finder) query(x *expr, current Value, keep bool) int {
	if x.op == "$" {
		current = f.root
	}
	outer := f.tally
	f.tally = tally{active: true, keep: keep}
	f.walk(current, x.steps)
	n := f.tally.count
	f.tally = outer
	return n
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
