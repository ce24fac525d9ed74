package search

// The functions of expressions. Times are unix seconds, in UTC.

import (
	"math"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/evald/evald/engine/geohash"
	"github.com/evald/evald/internal/libm"
)

type function struct {
	least, most int // arguments
	do          func([]value) value
}

// function returns the zero value for an unknown name.
func (c *compiler) function(name string) function {
	if f := numericFunction(name); f != nil {
		return function{1, 1, func(a []value) value { return f(number(a[0])) }}
	}
	if f := timeFunction(name); f != nil {
		return function{1, 1, ofTime(func(a []value) value { return f(number(a[0])) })}
	}
	return map[string]function{
		"exists":      {1, 1, nil}, // the compiler has these two
		"case":        {3, 3, nil},
		"upper":       {1, 1, func(a []value) value { return mapText(c, toText(a[0]), strings.ToUpper) }},
		"lower":       {1, 1, c.lower},
		"to_str":      {1, 1, func(a []value) value { return toText(a[0]) }},
		"strlen":      {1, 1, func(a []value) value { return float64(len(toText(a[0]))) }},
		"startswith":  {2, 2, func(a []value) value { return truth(strings.HasPrefix(toText(a[0]), toText(a[1]))) }},
		"contains":    {2, 2, c.occurrences},
		"substr":      {3, 3, substring},
		"format":      {1, maxNodes, c.format},
		"split":       {1, 3, c.split},
		"timefmt":     {1, 2, ofTime(c.formatTime)},
		"geodistance": {2, 4, geoDistance},
	}[name]
}

func utc(seconds float64) time.Time { return time.Unix(int64(math.Floor(seconds)), 0).UTC() }

func numericFunction(name string) func(float64) float64 {
	return map[string]func(float64) float64{
		"abs": math.Abs, "ceil": math.Ceil, "floor": math.Floor, "exp": libm.Exp, "log": libm.Log, "log2": libm.Log2,
		"sqrt": math.Sqrt, "to_number": func(x float64) float64 { return x },
	}[name]
}

// ofTime makes a function give a missing value if no calendar has its first argument.
func ofTime(f func([]value) value) func([]value) value {
	return func(a []value) value {
		if math.Abs(number(a[0])) < 1<<55 {
			return f(a)
		}
		return nil
	}
}

func timeFunction(name string) func(float64) float64 {
	roundDown := func(x, unit float64) float64 { return math.Floor(x/unit) * unit }
	const day = 24 * 3600
	return map[string]func(float64) float64{
		"minute":      func(x float64) float64 { return roundDown(x, 60) },
		"hour":        func(x float64) float64 { return roundDown(x, 3600) },
		"day":         func(x float64) float64 { return roundDown(x, day) },
		"month":       func(x float64) float64 { return roundDown(x, day) - day*float64(utc(x).Day()-1) },
		"year":        func(x float64) float64 { return float64(utc(x).Year()) },
		"dayofweek":   func(x float64) float64 { return float64(utc(x).Weekday()) },
		"dayofmonth":  func(x float64) float64 { return float64(utc(x).Day()) },
		"dayofyear":   func(x float64) float64 { return float64(utc(x).YearDay() - 1) },
		"monthofyear": func(x float64) float64 { return float64(utc(x).Month() - 1) },
	}[name]
}

func optionalText(a []value, i int, otherwise string) string {
	if i < len(a) {
		return toText(a[i])
	}
	return otherwise
}

// lower is fold with yield points.
func (c *compiler) lower(a []value) value {
	s, valid := toText(a[0]), true
	eachChunk(c, s, func(chunk string) { valid = valid && utf8.ValidString(chunk) })
	if !valid {
		return s
	}
	return mapText(c, s, strings.ToLower)
}

// occurrences counts overlapping ones too.
func (c *compiler) occurrences(a []value) value {
	s, part, n := toText(a[0]), toText(a[1]), 0.0
	if part == "" {
		return float64(len(s) + 1)
	}
	for i := strings.Index(s, part); i >= 0; i = strings.Index(s, part) {
		c.tick(len(part))
		s, n = s[i+1:], n+1
	}
	return n
}

// substring counts a negative offset from the end, and leaves out that many last bytes for a negative length. An offset
// outside the text gives nothing.
func substring(a []value) value {
	s := toText(a[0])
	position := func(v value) int {
		n := int(max(min(number(v), math.MaxInt32), math.MinInt32))
		if n < 0 {
			n += len(s)
		}
		return min(n, len(s))
	}
	from := position(a[1])
	if from < 0 {
		from = len(s)
	}
	s = s[from:]
	return strings.Clone(s[:max(0, position(a[2]))]) // a part would keep the whole text in memory, uncounted
}

// expandVerbs replaces each %x of a format. The result will have about size bytes.
func (c *compiler) expandVerbs(format string, size int, verb func(string) string) string {
	var b strings.Builder
	b.Grow(size)
	for {
		before, after, found := strings.Cut(format, "%")
		write(c, &b, before)
		switch {
		case !found:
			return b.String()
		case after == "":
			fail("ERR the format ends in %%")
		case after[0] == '%':
			write(c, &b, "%")
		default:
			write(c, &b, verb(after[:1]))
		}
		format = after[1:]
	}
}

func (c *compiler) format(a []value) value {
	text := toText(a[0])
	size := len(text)
	for _, v := range a[1:min(len(a), 1+strings.Count(text, "%s"))] {
		s, _ := v.(string)
		size += len(s)
	}
	result := c.expandVerbs(text, size, func(verb string) string {
		a = a[1:]
		switch {
		case verb != "s":
			unsupported("format", "%"+verb)
		case len(a) == 0:
			fail("ERR too few arguments for the format")
		case a[0] == nil:
			return "(null)"
		}
		return toText(a[0])
	})
	if len(result) < size/2 { // an argument was not used, and its share of the buffer would stay uncounted
		return strings.Clone(result)
	}
	return result
}

func (c *compiler) split(a []value) value {
	var list []value
	separators, strip := optionalText(a, 1, ","), optionalText(a, 2, " ")
	if len(separators)+len(strip) > maxWord {
		fail("ERR split is limited to %d separators", maxWord)
	}
	seen := 0
	in := func(set string) func(rune) bool {
		return func(r rune) bool {
			if seen++; seen%heavyStep == 0 {
				c.pace(checkEffort)
			}
			return strings.ContainsRune(set, r)
		}
	}
	stripped := in(strip)
	for part := range strings.FieldsFuncSeq(toText(a[0]), in(separators)) {
		c.hold(valueSize)
		if part = strings.TrimFunc(part, stripped); part != "" {
			list = append(list, strings.Clone(part))
		}
	}
	return list
}

// geoDistance returns metres. A position is "longitude,latitude" or two numbers.
func geoDistance(a []value) value {
	parts := make([]string, 0, 5)
	for part := range strings.FieldsFuncSeq(toText(a), isCoordinateSeparator) {
		if parts = append(parts, part); len(parts) > 4 {
			break
		}
	}
	if len(parts) != 4 {
		fail("ERR geodistance needs two positions")
	}
	return math.Round(100*geohash.Distance(number(parts[0]), number(parts[1]), number(parts[2]), number(parts[3]))) / 100
}

func isCoordinateSeparator(c rune) bool { return c == ',' || c == ' ' }
