package search

// The expressions of APPLY and FILTER, compiled to closures. Arithmetic on a missing value gives a missing value.

import (
	"math"
	"strings"
)

type expression func(*row) value

type compiler struct {
	scanner
	p *pipeline
}

func (p *pipeline) compile(text string) expression {
	c := &compiler{newScanner(text, p.parameters), p}
	e := c.binary(0)
	c.end()
	p.hold(c.nodes * 2 * valueSize)
	return func(r *row) value {
		p.tick(c.nodes * valueSize)
		return e(r)
	}
}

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
				left, found = operation(op, left, c.binary(level+1)), true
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
		operand := c.unary()
		return func(r *row) value { return truth(!isTrue(operand(r))) }
	case c.accept("-"):
		return operation("-", constant(0.0), c.unary())
	case c.accept("+"):
		return operation("+", constant(0.0), c.unary())
	}
	e := c.atom()
	if c.accept("^") {
		return operation("^", e, c.unary())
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
		column := c.p.column(c.word())
		return func(r *row) value { return r.values[column] }
	case next == '$':
		return constant(c.param())
	case next == '"' || next == '\'':
		return constant(unescape(c.quoted()))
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
		return constant(nil)
	}
	if !c.accept("(") {
		c.failAt(at, "Syntax error")
	}
	return c.functionCall(at, word)
}

func (c *compiler) functionCall(at int, name string) expression {
	var operands []expression
	for !c.accept(")") {
		if operands != nil {
			c.expect(",")
		}
		operands = append(operands, c.binary(0))
	}
	f := c.p.function(name)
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
	values := make([]value, len(operands))
	return func(r *row) value {
		defer func(held int) {
			c.p.held = held
			clear(values)
		}(c.p.held)
		for i, operand := range operands {
			values[i] = operand(r)
			if values[i] == nil && name != "format" {
				return nil
			}
			c.p.hold(sizeOf(values[i]))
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

func operation(op string, left, right expression) expression {
	switch op {
	case "||":
		return func(r *row) value { return truth(isTrue(left(r)) || isTrue(right(r))) }
	case "&&":
		return func(r *row) value { return truth(isTrue(left(r)) && isTrue(right(r))) }
	case "==", "!=", "<=", ">=", "<", ">":
		return func(r *row) value { return truth(holds(op, left(r), right(r))) }
	}
	return func(r *row) value {
		a, b := left(r), right(r)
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
			return math.Pow(x, y)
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
