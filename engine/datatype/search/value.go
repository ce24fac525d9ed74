package search

// The values of results and expressions.

import (
	"cmp"
	"math"
	"strconv"
	"strings"
)

// A value is nil, a string, a float64, a []value or allMatches. Replies may also contain int, double and pairs.
type value = any

// allMatches is what a JSON path selects from dialect 3 on, and before that the array of a NUMERIC field. Replies and groups use all
// of it; computing and sorting use the first value.
type allMatches struct {
	first value
	text  string // a JSON array
}

func firstMatch(v value) value {
	if m, ok := v.(allMatches); ok {
		return m.first
	}
	return v
}

// pairs are names and values in turn: a map in RESP3.
type pairs []value

// double is a number that RESP3 does not reply as text.
type double float64

func (p pairs) has(name string) bool {
	for i := 0; i < len(p); i += 2 {
		if p[i] == name {
			return true
		}
	}
	return false
}

func listOf(texts []string) []value {
	list := make([]value, len(texts))
	for i, s := range texts {
		list[i] = s
	}
	return list
}

func truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

func isTrue(v value) bool {
	if list, ok := v.([]value); ok {
		return len(list) > 0
	}
	v = firstMatch(v)
	return v != nil && v != "" && v != 0.0
}

// toNumber takes the empty string for 0, as RediSearch does.
func toNumber(v value) (float64, bool) {
	switch v := firstMatch(v).(type) {
	case float64:
		return v, true
	case string:
		return parseNumber(cmp.Or(v, "0"))
	}
	return 0, false
}

// toText prints fractions with 12 digits, as RediSearch does.
func toText(v value) string {
	switch v := v.(type) {
	case string:
		return v
	case allMatches:
		return v.text
	case float64:
		if v == math.Trunc(v) && math.Abs(v) < 1<<63 {
			return strconv.FormatInt(int64(v), 10)
		}
		return strings.ToLower(strings.TrimPrefix(strconv.FormatFloat(v, 'g', 12, 64), "+"))
	case []value:
		texts := make([]string, len(v))
		for i, element := range v {
			texts[i] = toText(element)
		}
		return strings.Join(texts, ",")
	}
	return ""
}

// appendIdentity appends bytes that are equal only for equal values.
func appendIdentity(dst []byte, v value) []byte {
	switch v := v.(type) {
	case string:
		return append(append(strconv.AppendInt(dst, int64(len(v)), 10), ':'), v...)
	case allMatches:
		return appendIdentity(append(dst, '$'), v.text)
	case float64:
		return append(append(dst, '#'), numberTerm(v)...)
	case []value:
		dst = append(dst, '[')
		for _, element := range v {
			dst = appendIdentity(dst, element)
		}
		return append(dst, ']')
	}
	return append(dst, '_')
}

// compareNumbers orders NaN last.
func compareNumbers(a, b float64) int { return cmp.Compare(-b, -a) }

// compareValues compares as numbers if one value is a number and the other converts, and otherwise as text.
func compareValues(a, b value) int {
	_, aText := a.(string)
	if _, bText := b.(string); !aText || !bText {
		x, aOK := toNumber(a)
		if y, bOK := toNumber(b); aOK && bOK {
			return compareNumbers(x, y)
		}
	}
	return strings.Compare(toText(a), toText(b))
}

func sizeOf(v value) int {
	switch v := v.(type) {
	case string:
		return valueSize + len(v)
	case allMatches:
		return sizeOf(v.first) + sizeOf(v.text)
	case []value:
		return sizeOfAll(v)
	}
	return valueSize
}

func sizeOfAll(list []value) int {
	n := valueSize
	for _, v := range list {
		n += sizeOf(v)
	}
	return n
}

// detached returns a value for replies that shares no memory with an index or a larger text.
func detached(v value) value {
	switch v := v.(type) {
	case string:
		return strings.Clone(v)
	case allMatches:
		return v.text
	case []value:
		list := make([]value, len(v))
		for i, element := range v {
			list[i] = detached(element)
		}
		return list
	}
	return v
}

func (c *call) byProtocol(resp2, resp3 value) value {
	if c.x.Reply.Proto() == 2 {
		return resp2
	}
	return resp3
}

func (c *call) replySet(members []string) {
	c.x.Reply.Set(len(members))
	for _, s := range members {
		if !c.reply(s) {
			return
		}
	}
}

// reply writes the command's reply. It raises no error, and returns false if the receiver is full.
func (c *call) reply(v value) bool {
	r := c.x.Reply
	var elements []value
	switch v := v.(type) {
	case nil:
		r.Nil()
	case int:
		r.Int(int64(v))
	case double:
		r.Double(float64(v))
	case pairs:
		r.Map(len(v) / 2)
		elements = v
	case []value:
		r.Array(len(v))
		elements = v
	default:
		text := toText(v)
		c.full = c.full || r.Full(len(text))
		if c.full {
			return false
		}
		r.BulkString(text)
		c.x.KS.YieldPoint(len(text))
	}
	for _, element := range elements {
		if !c.reply(element) {
			return false
		}
	}
	return true
}
