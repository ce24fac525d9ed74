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

func (r *decoder) array() Value {
	n, hasCursor := r.count(3), r.length()
	if n == 0 || hasCursor > 1 {
		r.fail()
	}
	fields := []ModuleField{{Tag: IntField, Int: uint64(n)}, {Tag: IntField, Int: hasCursor}}
	if hasCursor == 1 {
		fields = append(fields, ModuleField{Tag: IntField, Int: r.length()})
	}
	for ; n > 0 && !r.bad; n-- {
		fields = append(fields, ModuleField{Tag: IntField, Int: r.length()}, ModuleField{Tag: StringField, String: r.arrayElement()})
	}
	return Value{Kind: Module, Module: &ModuleData{Name: arrayName, Fields: fields}}
}

func (r *decoder) arrayElement() []byte {
	switch r.length() {
	case arrayText, arrayShortText:
		return r.string()
	case arrayInteger:
		return r.int(int64(r.uint64()))
	case arrayFloat:
		text := double.Append(nil, math.Float64frombits(r.uint64()))
		if len(bytes.Trim(text, "-0123456789")) == 0 {
			text = append(text, ".0"...)
		}
		return text
	}
	r.fail()
	return nil
}

// array writes fractions as text, which keeps their digits however the reader would print them.
func (w *Writer) array(fields []ModuleField) []byte {
	w.begin(typeArray)
	for _, f := range fields {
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
	w.buf = appendFooter(w.buf, typeVersion(typeArray))
	return w.buf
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
