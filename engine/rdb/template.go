package rdb

// This file reads the hash templates of version 15: hashes that share a list of field names. A payload carries its own
// names. A file has each list once, and its keys refer to that by a number. Both become ordinary hashes.

import (
	"bytes"
	"slices"

	"github.com/evald/evald/engine/decimal"
)

const (
	typeTemplateListpack    = 29 // names; a listpack of the template's number and the values
	typeTemplateListpackRef = 30 // only that listpack
	typeTemplateArray       = 31 // names; a string for each value
	typeTemplateArrayRef    = 32 // the template's number; a string for each value

	opTemplate = 242 // the template's number; counted names

	namesListpack = 0
	namesCounted  = 1
)

func carriesTemplate(kind byte) bool {
	return kind == typeTemplateListpack || kind == typeTemplateArray
}

func (r *decoder) templateNames() [][]byte {
	switch r.length() {
	case namesListpack:
		return r.listpack(r.string())
	case namesCounted:
		return r.strings()
	}
	r.refuse("a hash template with this encoding of its field names")
	return nil
}

// templateListpack returns a template's number and a hash's values.
func (r *decoder) templateListpack() (uint64, [][]byte) {
	if items := r.listpack(r.string()); len(items) > 0 {
		if id, ok := decimal.ParseInt(items[0]); ok {
			return uint64(id), items[1:]
		}
	}
	r.fail()
	return 0, nil
}

func (r *decoder) templateHash(kind byte) Value {
	names := r.templateNames()
	var values [][]byte
	if kind == typeTemplateListpack {
		_, values = r.templateListpack()
	} else {
		for range names {
			values = append(values, r.string())
		}
	}
	if r.bad || len(values) != len(names) {
		r.fail()
		return Value{}
	}
	fields := make([]Field, len(names))
	for i := range fields {
		fields[i] = Field{Name: names[i], Value: values[i]}
	}
	return r.hash(fields)
}

// A template has the field names in the file's encoding.
type template [][]byte

func (f *FileReader) readTemplate() {
	id := f.length()
	var names template
	f.each(func() {
		f.item = f.item[:0]
		f.string()
		names = append(names, bytes.Clone(f.item))
	})
	if names == nil || f.templates[id] != nil {
		f.fail("a hash template is empty or defined twice")
	}
	f.templates[id] = slices.Clip(names)
}

// beginHash starts the item again, as an ordinary hash with the size of a template.
func (f *FileReader) beginHash(id uint64) template {
	names := f.templates[id]
	if names == nil {
		f.fail("key " + shortQuote(f.key) + " refers to an unknown hash template")
	}
	w := Writer{buf: f.item}
	w.begin(typeHash)
	w.length(uint64(len(names)))
	f.item = w.buf
	return names
}

func (f *FileReader) templateArrayRef() {
	for _, name := range f.beginHash(f.length()) {
		f.item = append(f.item, name...)
		f.string()
	}
}

func (f *FileReader) templateListpackRef() {
	f.string()
	r := decoder{rest: bytes.Clone(f.item[1:])}
	id, values := r.templateListpack()
	names := f.beginHash(id)
	if r.bad || len(values) != len(names) {
		f.fail("the values of key " + shortQuote(f.key) + " do not match their hash template")
		return
	}
	w := Writer{buf: f.item, NoCompression: true}
	for i, name := range names {
		w.buf = append(w.buf, name...)
		w.string(values[i])
	}
	f.item = w.buf
}

// templateHash reads a value that carries its names.
func (f *FileReader) templateHash(kind byte) {
	if f.length() == namesCounted {
		f.each(f.string)
	} else {
		f.string()
	}
	r := decoder{rest: f.item[1:]}
	switch names := r.templateNames(); {
	case r.bad:
		f.fail("the hash template of key " + shortQuote(f.key) + " is corrupt or has an unknown encoding")
	case kind == typeTemplateListpack:
		f.string()
	default:
		f.strings(len(names))
	}
}
