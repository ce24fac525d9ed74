package rdb

// This file has the arrays of Redis 8.8. They are a core type there and a module's type here, so they pass as ModuleData. Its fields
// are the number of elements, 0 or else 1 and the index of the last insert, and then an index and a string for each element.
// In a payload, a tag after each index says how the element is written.

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/evald/evald/engine/decimal"
	"github.com/evald/evald/engine/double"
)

const arrayName = "array"

// Tags of elements.
const (
	arrayText = iota
	arrayInteger
	arrayFloat
	arrayShortText

	maxArrayShortText = 7
	maxArrayInteger   = 1<<61 - 1
)

// arrayState says which fields of an array are still to come.
type arrayState struct {
	header []uint64
	left   int // indexes and elements
}

func (r *decoder) arrayHeader() arrayState {
	n, hasCursor := r.count(3), r.length()
	if n == 0 || hasCursor > 1 {
		r.fail()
	}
	s := arrayState{[]uint64{uint64(n), hasCursor}, 2 * n}
	if hasCursor == 1 {
		s.header = append(s.header, r.length())
	}
	return s
}

func (r *decoder) arrayField(s *arrayState) (f ModuleField, ok bool) {
	if len(s.header) > 0 {
		f, s.header = ModuleField{Tag: IntField, Int: s.header[0]}, s.header[1:]
		return f, true
	}
	if s.left--; s.left < 0 {
		return f, false
	}
	if s.left%2 == 1 {
		return ModuleField{Tag: IntField, Int: r.length()}, true
	}
	return ModuleField{Tag: StringField, String: r.arrayElement()}, true
}

func (r *decoder) arrayElement() []byte {
	switch r.length() {
	case arrayText, arrayShortText:
		return r.string()
	case arrayInteger:
		return r.int(int64(r.uint64()))
	case arrayFloat:
		text := double.AppendGrisu(nil, math.Float64frombits(r.uint64())) // Redis has checked that this gives the text back
		if len(bytes.Trim(text, "-0123456789")) == 0 {
			text = append(text, ".0"...)
		}
		return text
	}
	r.fail()
	return nil
}

// arrayField writes fractions as text, which keeps their digits however the reader would print them.
func (w *Writer) arrayField(f ModuleField) {
	switch n, isInt := decimal.ParseInt(f.String); {
	case f.Tag != StringField:
		w.length(f.Int)
	case isInt && n >= -maxArrayInteger-1 && n <= maxArrayInteger:
		w.length(arrayInteger)
		w.buf = binary.LittleEndian.AppendUint64(w.buf, uint64(n))
	case len(f.String) <= maxArrayShortText:
		w.length(arrayShortText)
		w.string(f.String)
	default:
		w.length(arrayText)
		w.string(f.String)
	}
}

// array finds the end of an array.
func (f *FileReader) array() {
	n := f.length()
	if f.length() != 0 {
		f.length()
	}
	for ; n > 0 && f.err == nil; n-- {
		f.length()
		switch f.length() {
		case arrayText, arrayShortText:
			f.string()
		case arrayInteger, arrayFloat:
			f.raw(8)
		default:
			f.fail("the array " + shortQuote(f.key) + " is corrupt")
		}
	}
}
