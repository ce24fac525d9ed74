package engine

// The elements that a unit has changed in a medium collection. It has no touches for them, so the feed compares it with undo's copy.

import (
	"bytes"
	"encoding/binary"
	"math"
	"unsafe"

	"github.com/evald/evald/engine/compact"
)

// findElements fills Elements if the key has been a medium collection throughout, and reports whether it has.
func (c *Change) findElements() bool {
	if c.e == nil || len(c.before) == 0 {
		return false
	}
	old, kind := value{db: c.db, e: entry(unsafe.SliceData(c.before))}, entryKind(c.e)
	if !reportedKind(c.e).big() || kind == KindSetInts || kind != entryKind(old.e) {
		return false
	}
	c.Header = entryExpire(old.e) != entryExpire(c.e)
	a, b := old.inline(), entryValue(c.e)
	width := compact.Len(a) / old.Len()
	// Any pair of equal elements may be skipped. The search only guesses which side has an extra one.
	for a, b = a[compact.First(a):], b[compact.First(b):]; len(a)+len(b) > 0; {
		x, y := leading(a, width), leading(b, width)
		switch {
		case bytes.Equal(x, y):
			a, b = a[len(x):], b[len(y):]
			continue
		case bytes.Contains(b, x):
			x, b = y, b[len(y):]
		default:
			a = a[len(x):]
		}
		el := Element{Name: elemBytes(compact.Get(x, 0), nil)}
		el.Old, el.Had = old.appendElement(nil, el.Name)
		c.Elements = append(c.Elements, el)
	}
	return true
}

// leading returns the first n of some compact elements, or nothing if there are none.
func leading(b []byte, n int) []byte {
	end := 0
	for ; n > 0 && end < len(b); n-- {
		end += compact.SizeAt(b, end)
	}
	return b[:end]
}

// appendElement is object.element, also for an inline hash, set or sorted set.
func (v *value) appendElement(dst, name []byte) ([]byte, bool) {
	switch t := entryKind(v.e).Type(); {
	case !v.isInline():
		_, o := v.object()
		return o.element(dst, name)
	case t == TypeHash:
		if val, at, ok := (&Hash{*v}).find(name, nil); ok {
			return appendHashRow(dst, val, at), true
		}
	case t == TypeZSet:
		if score, ok := (&ZSet{*v}).Score(name); ok {
			return binary.BigEndian.AppendUint64(dst, math.Float64bits(score)), true
		}
	default:
		return dst, (&Set{*v}).Has(name)
	}
	return dst, false
}
