package moduledump

// This file compares values whose items depend on the clock.

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/wire/reply"
)

// maxQuoted is the length from which a string is represented by its start and its hash.
const maxQuoted = 256

// A record is some items. Its text has placeholders for those that depend on the clock.
type record struct {
	text   string
	times  []moment // of the placeholders
	expiry int64    // in Unix ms; 0 for never
}

// A moment is a time or a duration. A remaining time is converted to a Unix time.
type moment struct {
	millis, unit int64
	drift        int64 // see Value
}

// parts is a Value in the form that is compared.
type parts struct {
	fixed   record   // all items outside of records, in order
	records []record // sorted
}

func unitOf(letter byte) int64 {
	if letter < 'a' {
		return 1000
	}
	return 1
}

func (v *Value) split() *parts {
	if v == nil {
		return &parts{}
	} else if v.parts != nil {
		return v.parts
	}
	p, r, expires := &parts{}, record{}, false
	var fixed, text []byte
	for letter, f := range v.items {
		switch n, unit := int64(f.Int), unitOf(letter); {
		case letter == endOfWrite:
			if expires {
				r.text = string(text[len(", "):])
				p.records = append(p.records, r)
			} else {
				fixed, p.fixed.times = append(fixed, text...), append(p.fixed.times, r.times...)
			}
			r, expires, text = record{}, false, text[:0]
		case letter == 'n':
			text = append(text, ", (count)"...)
		case strings.IndexByte(timeLetters, letter) >= 0:
			m, remains := moment{millis: n * unit, unit: unit}, letter == 'r' || letter == 'R'
			isExpiry := remains || letter == 'e' || letter == 'E'
			expires = expires || isExpiry
			if n < 0 || n == 0 && !remains { // it stands for no time
				text = appendField(text, f)
				break
			}
			if remains {
				m.millis, m.drift = m.millis+v.now, v.drift
			}
			if isExpiry {
				r.expiry = m.millis
			}
			text, r.times = append(text, ", (time)"...), append(r.times, m)
		default:
			text = appendField(text, f)
		}
	}
	p.fixed.text = strings.TrimPrefix(string(fixed), ", ")
	slices.SortFunc(p.records, func(a, b record) int { return cmp.Or(strings.Compare(a.text, b.text), cmp.Compare(b.expiry, a.expiry)) })
	v.parts = p
	return p
}

func appendField(text []byte, f rdb.ModuleField) []byte {
	text = append(text, ", "...)
	switch {
	case f.Tag == rdb.IntField:
		return strconv.AppendInt(text, int64(f.Int), 10)
	case f.Tag != rdb.StringField:
		return strconv.AppendFloat(text, f.Float, 'g', -1, 64)
	case len(f.String) > maxQuoted:
		return fmt.Appendf(text, "%s... with the hash %x", reply.Quote(string(f.String[:32])), sha256.Sum256(f.String))
	}
	return append(text, reply.Quote(string(f.String))...)
}

// String prints the items with their times.
func (r record) String() string {
	text := r.text
	for i := 0; i < len(r.times) && i < 100; i++ {
		text = strings.Replace(text, "(time)", fmt.Sprint(r.times[i].millis/r.times[i].unit), 1)
	}
	return text
}

// Tolerance says how far equal times can be apart, in milliseconds.
type Tolerance struct {
	Lag  int64    // in both directions
	Late [2]int64 // by how much more a time may be later on each side
	// Behind is by how much each side's times are known to be later. The other may have removed a record that much earlier.
	Behind [2]int64
}

// A Result is the outcome of Compare.
type Result struct {
	Differs bool
	Texts   [2]string // of the first items that differ. It is "" for a side that lacks them
	Records []string  // the texts of all records that differ, without their times, and sorted. It is nil if other items differ
	LateBy  int64     // the largest gap that only Tolerance.Late has allowed, in ms
}

func (r *Result) near(a, b record, t Tolerance) bool {
	for i, x := range a.times {
		y, later := b.times[i], 0
		if y.millis > x.millis {
			x, y, later = y, x, 1
		}
		gap := x.millis - y.millis - (x.unit - 1) - max(x.drift, y.drift)
		if gap > t.Lag+t.Late[later] {
			return false
		} else if gap > t.Lag {
			r.LateBy = max(r.LateBy, gap)
		}
	}
	return true
}

// due reports whether a record of v has expired, or may have on the other side.
func (v *Value) due(r record, lag int64) bool {
	return r.expiry != 0 && r.expiry <= v.now+lag+r.times[0].unit-1
}

// Compare compares two values, of which one may be nil. The order of records does not count. One side may lack a record that is due, and
// the whole key if it has records and all are due.
func Compare(sides [2]*Value, t Tolerance) (r Result) {
	differ := func(a, b string) Result { return Result{Differs: true, Texts: [2]string{a, b}} }
	a, b := sides[0].split(), sides[1].split()
	if sides[0] == nil || sides[1] == nil {
		if len(a.records)+len(b.records) == 0 {
			return differ(a.fixed.String(), b.fixed.String())
		}
	} else if a.fixed.text != b.fixed.text || !r.near(a.fixed, b.fixed, t) {
		return differ(a.fixed.String(), b.fixed.String())
	}
	var only [2][]record
	for x, y := range pairs(a.records, b.records) {
		if x != nil && y != nil && r.near(*x, *y, t) {
			continue
		}
		for side, rec := range [2]*record{x, y} {
			if rec != nil && !sides[side].due(*rec, t.Lag+t.Behind[side]) {
				only[side] = append(only[side], *rec)
				r.Differs, r.Records = true, append(r.Records, rec.text)
			}
		}
	}
	for side, list := range only {
		var texts []string
		for _, rec := range list[:min(len(list), 3)] {
			texts = append(texts, "("+rec.String()+")")
		}
		if len(list) > len(texts) {
			texts = append(texts, fmt.Sprintf("and %d more", len(list)-len(texts)))
		}
		r.Texts[side] = strings.Join(texts, " ")
	}
	return r
}

// pairs yields the records of two sorted lists that have the same text, and each other one with nil.
func pairs(a, b []record) func(yield func(x, y *record) bool) {
	return func(yield func(x, y *record) bool) {
		for more := true; more && len(a)+len(b) > 0; {
			switch {
			case len(b) == 0 || len(a) > 0 && a[0].text < b[0].text:
				more, a = yield(&a[0], nil), a[1:]
			case len(a) == 0 || b[0].text < a[0].text:
				more, b = yield(nil, &b[0]), b[1:]
			default:
				more, a, b = yield(&a[0], &b[0]), a[1:], b[1:]
			}
		}
	}
}

// Expiring reports whether the expiry of a record explains that a call on the two values gives different results. That is so if a record
// expires within lag of its dump. It is also so if the lazy side still has a record that has expired, and the other has removed it.
func Expiring(sides [2]*Value, lag int64, lazy int) bool {
	for x, y := range pairs(sides[0].split().records, sides[1].split().records) {
		both := [2]*record{x, y}
		for side, r := range both {
			if r != nil && sides[side].due(*r, lag) && (r.expiry >= sides[side].now-lag || side == lazy && both[1-side] == nil) {
				return true
			}
		}
	}
	return false
}
