package search

// The expressions of APPLY and FILTER, compiled to closures. Arithmetic on a missing value gives a missing value.

import (
	"math"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/libm"
)

type expression func(*row) value

// A host gives an expression its properties and its limits. It is a pipeline, or the filter of an index.
type host interface {
	// property returns the column of a property. The expression expects that an optional one may be missing.
	property(name string, optional bool) int
	tick(bytes int)
	hold(bytes int)
	// keep and pace are hold and tick for what does not count as a filter's work. That count decides which keys an index has,
	// so it must stay the same in all releases.
	keep(v value)
	pacer
	memory() *command.Budget // what hold and keep add to
}

type compiler struct {
	scanner
	host
	inExists bool
	inFilter bool // of an index
}

func compile(h host, text string, parameters map[string]string) expression {
	c := &compiler{scanner: newScanner(text, parameters), host: h}
	_, c.inFilter = h.(*indexFilter)
	e := c.binary(0)
	c.end()
	h.hold(c.nodes * 2 * valueSize)
	return func(r *row) value {
		h.tick(c.nodes * valueSize)
		return e(r)
	}
}

const comparisons = 2 // their precedence

// binary parses operators of at least the given precedence.
func (c *compiler) binary(level int) expression {
	levels := [...]string{"||", "&&", "== != <= >= < >", "+ -", "* / %"}
	if level == len(levels) {
		return c.unary()
	}
	left := c.binary(level + 1)
	for found := true; found; {
		found = false
		for op := range strings.FieldsSeq(levels[level]) {
			if c.accept(op) {
				left, found = c.operation(op, left, c.binary(level+1)), true
				break
			}
		}
	}
	return left
}

func constant(v value) expression { return func(*row) value { return v } }

func (c *compiler) unary() expression {
	c.enter()
	defer c.leave()
	switch {
	case c.accept("!"):
		operand := c.binary(comparisons)
		return func(r *row) value { return truth(!isTrue(operand(r))) }
	case c.accept("-"):
		return c.operation("-", constant(0.0), c.unary())
	case c.accept("+"):
		return c.operation("+", constant(0.0), c.unary())
	}
	e := c.atom()
	if c.accept("^") {
		return c.operation("^", e, c.unary())
	}
	return e
}

func (c *compiler) atom() expression {
	switch next := c.peek(); {
	case c.accept("("):
		e := c.binary(0)
		c.expect(")")
		return e
	case c.accept("@"):
		column := c.property(c.word(), c.inExists)
		if c.nodes == 1 && c.peek() == 0 { // a copy
			return func(r *row) value { return r.values[column] }
		}
		return func(r *row) value { return firstMatch(r.values[column]) }
	case next == '$':
		return constant(c.param())
	case next == '"' || next == '\'':
		return constant(unescapeLiteral(c.quoted()))
	}
	at, previous := c.at, byte(0)
	word := fold(c.take(func(b byte) bool {
		exponent := previous|0x20 == 'e' && (b == '-' || b == '+')
		previous = b
		return inWord(b) || b == '.' || exponent
	}))
	if x, ok := parseNumber(word); ok {
		return constant(x)
	}
	if word == "null" {
		if c.inFilter { // there, no comparison with a missing value holds
			c.failAt(at, "ERR use exists() instead of NULL")
		}
		return constant(nil)
	}
	if !c.accept("(") {
		c.failAt(at, "Syntax error")
	}
	return c.functionCall(at, word)
}

func (c *compiler) functionCall(at int, name string) expression {
	defer func(outer bool) { c.inExists = outer }(c.inExists)
	c.inExists = name == "exists"
	var operands []expression
	for !c.accept(")") {
		if operands != nil {
			c.expect(",")
		}
		operands = append(operands, c.binary(0))
	}
	f := c.function(name)
	switch {
	case f.most == 0:
		c.failAt(at, "ERR unknown or unsupported function")
	case len(operands) < f.least || len(operands) > f.most:
		c.failAt(at, "ERR wrong number of arguments")
	case name == "exists":
		return func(r *row) value { return truth(operands[0](r) != nil) }
	case name == "case":
		return func(r *row) value { return operands[2-int(truth(isTrue(operands[0](r))))](r) }
	}
	values, memory := make([]value, len(operands)), c.memory()
	return func(r *row) value {
		defer func(before int) {
			memory.Release(memory.Held() - before)
			clear(values)
		}(memory.Held())
		for i, operand := range operands {
			values[i] = operand(r)
			if values[i] == nil && name != "format" {
				return nil
			}
			c.hold(sizeOf(values[i]))
		}
		return f.do(values)
	}
}

func number(v value) float64 {
	x, ok := toNumber(v)
	if !ok {
		fail("ERR %.64q is not a number", toText(v))
	}
	return x
}

// operands evaluates both sides of an operator. A long left value counts while the right one is computed.
func (c *compiler) operands(left, right expression, r *row) (a, b value) {
	if a = left(r); sizeOf(a) <= heavyStep {
		b = right(r)
	} else {
		memory := c.memory()
		before := memory.Held()
		c.keep(a)
		b = right(r)
		memory.Release(memory.Held() - before)
	}
	if n := sizeOf(b); n > heavyStep {
		c.pace(n)
	}
	return a, b
}

func (c *compiler) operation(op string, left, right expression) expression {
	switch op {
	case "||":
		return func(r *row) value { return truth(isTrue(left(r)) || isTrue(right(r))) }
	case "&&":
		return func(r *row) value { return truth(isTrue(left(r)) && isTrue(right(r))) }
	case "==", "!=", "<=", ">=", "<", ">":
		return func(r *row) value {
			a, b := c.operands(left, right, r)
			return truth((!c.inFilter || a != nil && b != nil) && holds(op, a, b))
		}
	}
	return func(r *row) value {
		a, b := c.operands(left, right, r)
		if a == nil || b == nil {
			return nil
		}
		switch x, y := number(a), number(b); op {
		case "+":
			return x + y
		case "-":
			return x - y
		case "*":
			return x * y
		case "/":
			return x / y
		case "%":
			return math.Mod(x, y)
		default:
			return libm.Pow(x, y)
		}
	}
}

func holds(op string, a, b value) bool {
	isNaN := func(v value) bool {
		x, _ := v.(float64)
		return math.IsNaN(x)
	}
	switch {
	case op == "!=":
		return !holds("==", a, b)
	case a == nil || b == nil || isNaN(a) || isNaN(b):
		return op == "==" && a == b
	}
	return strings.IndexByte(op, "<=>"[compareValues(a, b)+1]) >= 0
}
