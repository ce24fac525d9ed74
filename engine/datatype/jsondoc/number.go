package jsondoc

// Numbers are stored as the text that replies show, so reading a document formats nothing.

import (
	"bytes"
	"cmp"
	"math"
	"math/big"
	"strconv"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/libm"
)

const (
	errOverflow   command.Error = "ERR numeric overflow"
	errNotANumber command.Error = "ERR result is not a number"
)

// appendNumber appends the item for a valid JSON number. ok is false if it is beyond the range of float64.
func appendNumber(dst, text []byte) (_ []byte, ok bool) {
	point, exponent := -1, false
	for i, c := range text {
		if c == '.' {
			point = i
		} else if c > '9' {
			exponent = true
		}
	}
	switch last := len(text) - 1; {
	case exponent:
	case point < 0:
		if string(text) != "-0" && (len(text) < 19 || fits64(text)) {
			return appendItem(dst, tagInteger, text), true
		}
	case len(text) <= 16 && (text[last] != '0' || point == last-1) && !bytes.HasPrefix(text[point:], []byte(".00000")):
		return appendItem(dst, tagFloat, text), true // 15 digits survive a round trip through float64
	}
	f, err := strconv.ParseFloat(string(text), 64)
	if err != nil {
		return dst, false
	}
	return appendFloat(dst, f), true
}

func fits64(text []byte) bool {
	limit := "18446744073709551615"
	if text[0] == '-' {
		limit = "-9223372036854775808"
	}
	return len(text) < len(limit) || len(text) == len(limit) && string(text) <= limit
}

func appendInt(dst []byte, n int64) []byte {
	var buf [20]byte
	return appendItem(dst, tagInteger, strconv.AppendInt(buf[:0], n, 10))
}

// appendFloat appends the item for a finite number: the shortest text that reads back, with a point or an exponent.
func appendFloat(dst []byte, f float64) []byte {
	var buf [32]byte
	if abs := math.Abs(f); abs == 0 || abs >= 1e-5 && abs < 1e16 {
		text := strconv.AppendFloat(buf[:0], f, 'f', -1, 64)
		if f == math.Trunc(f) {
			text = append(text, ".0"...)
		}
		return appendItem(dst, tagFloat, text)
	}
	text := strconv.AppendFloat(buf[:0], f, 'e', -1, 64)
	e := bytes.IndexByte(text, 'e') + 1
	exponent, _ := strconv.ParseInt(string(text[e:]), 10, 64)
	return appendItem(dst, tagFloat, strconv.AppendInt(text[:e], exponent, 10))
}

// compareNumbers is exact for two integers.
func compareNumbers(a, b Value) int {
	if a.tag != tagInteger || b.tag != tagInteger || (a.b[0] == '-') != (b.b[0] == '-') {
		return cmp.Compare(a.Float(), b.Float())
	}
	if a.b[0] == '-' {
		a, b = b, a
	}
	return cmp.Or(cmp.Compare(len(a.b), len(b.b)), bytes.Compare(a.b, b.b))
}

// calculate appends the item for a op b, where op is one of + * ^. Two integers give an exact integer.
func calculate(dst []byte, a Value, op byte, b Value) ([]byte, error) {
	if a.tag == tagInteger && b.tag == tagInteger && (op != '^' || b.b[0] != '-') {
		return calculateExactly(dst, a, op, b)
	}
	f := a.Float()
	switch op {
	case '+':
		f += b.Float()
	case '*':
		f *= b.Float()
	default:
		f = libm.Pow(f, b.Float())
	}
	if math.IsInf(f, 0) || math.IsNaN(f) {
		return dst, errNotANumber
	}
	return appendFloat(dst, f), nil
}

func calculateExactly(dst []byte, a Value, op byte, b Value) ([]byte, error) {
	if op == '+' && max(len(a.b), len(b.b)) < 19 {
		x, _ := a.Int()
		y, _ := b.Int()
		return appendInt(dst, x+y), nil
	}
	x, _ := new(big.Int).SetString(string(a.b), 10)
	y, _ := new(big.Int).SetString(string(b.b), 10)
	switch {
	case op == '+':
		x.Add(x, y)
	case op == '*':
		x.Mul(x, y)
	case x.BitLen() > 1 && y.BitLen() > 6:
		return dst, errOverflow
	default:
		x.Exp(x, y, nil)
	}
	if !x.IsInt64() && !x.IsUint64() {
		return dst, errOverflow
	}
	return appendItem(dst, tagInteger, x.Append(nil, 10)), nil
}
