package command

import (
	"math"
	"strconv"

	"github.com/evald/evald/engine/decimal"
	"github.com/evald/evald/internal/digits"
)

// EqualFold reports whether b is the word s in upper or lower case. Only ASCII letters have a case here.
func EqualFold(b []byte, s string) bool {
	if len(b) != len(s) {
		return false
	}
	for i := range b {
		if lower(b[i]) != lower(s[i]) {
			return false
		}
	}
	return true
}

func lower(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
}

// Is reports whether argument i is the word s in any case; false past the end.
func (c *Ctx) Is(i int, s string) bool { return i < len(c.Args) && EqualFold(c.Args[i], s) }

// Int returns argument i as an int64, strictly as Redis's string2ll parses: no spaces, no plus sign, no
// leading zeros.
func (c *Ctx) Int(i int) (int64, error) {
	n, ok := ParseInt(c.Args[i])
	if !ok {
		return 0, ErrNotInt
	}
	return n, nil
}

// Float returns argument i as a finite or infinite float64; NaN and bad text are ErrNotFloat.
func (c *Ctx) Float(i int) (float64, error) {
	f, ok := ParseFloat(c.Args[i])
	if !ok {
		return 0, ErrNotFloat
	}
	return f, nil
}

// ParseInt parses a canonical decimal int64.
func ParseInt(b []byte) (int64, bool) { return decimal.ParseInt(b) }

// ParseFloat parses a float64 as strtod does for Redis: decimal, hexadecimal, inf and infinity in any case,
// no spaces, no NaN.
func ParseFloat(b []byte) (float64, bool) {
	if n, ok := ParseInt(b); ok && n > -1<<53 && n < 1<<53 {
		return float64(n), true
	}
	if f, ok := digits.ParseFraction(b); ok {
		return f, true
	}
	switch string(b) {
	case "":
		return 0, false
	case "+inf": // the usual ends of a range
		return math.Inf(1), true
	case "-inf":
		return math.Inf(-1), true
	}
	for _, c := range b {
		if c == '_' || c <= ' ' {
			return 0, false // strconv would take digit separators
		}
	}
	f, err := strconv.ParseFloat(hexFloat(string(b)), 64)
	if err != nil && !math.IsInf(f, 0) || math.IsNaN(f) {
		return 0, false
	}
	if err != nil || f == 0 && underflows(b) {
		return 0, false // ERANGE: Redis refuses strtod's HUGE_VAL, too
	}
	return f, true
}

// underflows reports whether a text that was read as 0 names another number, which is too small.
func underflows(b []byte) bool {
	hex := false
	for _, c := range b {
		switch {
		case c == 'x' || c == 'X':
			hex = true
		case c == 'p' || c == 'P' || !hex && (c == 'e' || c == 'E'):
			return false
		case c >= '1' && c <= '9' || hex && c|0x20 >= 'a' && c|0x20 <= 'f':
			return true
		}
	}
	return false
}

// hexFloat adds the exponent that Go requires in a hexadecimal float and C does not.
func hexFloat(s string) string {
	for i := 0; i+1 < len(s); i++ {
		if s[i] == '0' && (s[i+1] == 'x' || s[i+1] == 'X') {
			for _, c := range s[i+2:] {
				if c == 'p' || c == 'P' {
					return s
				}
			}
			return s + "p0"
		}
	}
	return s
}
