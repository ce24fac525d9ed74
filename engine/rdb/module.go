package rdb

// This file reads and writes the values of modules: a type's identity, then tagged fields.

import (
	"encoding/binary"
	"math"
	"strings"

	"github.com/evald/evald/internal/bigcopy"
)

// ModuleNameLength is the length of every module type's name in a payload.
const ModuleNameLength = 9

const moduleAlphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"

// ModuleData is a module's value as Redis serialises it.
type ModuleData struct {
	Name    string // ModuleNameLength letters, digits, '-' and '_'; or "array", for that core type of Redis
	Version int    // 0 to 1023
	Fields  []ModuleField

	unread *ModuleReader // instead of Fields: see DecodeLazily
}

// ModuleField is one field. Tag says which of the others holds it.
type ModuleField struct {
	Tag    ModuleTag
	Int    uint64
	Float  float64
	String []byte
}

// ModuleTag is the type of a field.
type ModuleTag uint8

// The tags. Redis writes signed integers as IntField too, in two's complement.
const (
	IntField    ModuleTag = moduleUnsigned
	FloatField  ModuleTag = moduleFloat
	DoubleField ModuleTag = moduleDouble
	StringField ModuleTag = moduleString
)

// ModuleType returns the name and version of the type of a module's value, from the head of its payload.
func ModuleType(payload []byte) (name string, version int, ok bool) {
	if len(payload) == 0 || payload[0] != typeModule {
		return "", 0, false
	}
	r := decoder{rest: payload[1:]}
	name, version = moduleType(r.length())
	return name, version, !r.bad
}

// module reads a module's value. Whether its type is known is for the caller to decide.
func (r *decoder) module(kind byte) Value {
	in := ModuleReader{}
	if kind == typeArray {
		in.Name, in.array = arrayName, r.arrayHeader()
	} else if in.Name, in.Version = moduleType(r.length()); in.Name == "AAAAAAAAA" { // the identity is missing
		r.fail()
	}
	d := &ModuleData{Name: in.Name, Version: in.Version}
	if r.yield == nil {
		in.source = r
		for f, ok := in.Next(); ok; f, ok = in.Next() {
			d.Fields = append(d.Fields, f)
		}
		return Value{Kind: Module, Module: d}
	}
	check := in
	in.source, check.source, r.measures = &decoder{rest: r.rest}, r, true
	for f := new(ModuleField); check.Read(f); {
		in.Size += fieldSize + int64(len(f.String))
		r.yield(0)
	}
	in.Size += r.expanded
	d.unread = &in
	return Value{Kind: Module, Module: d}
}

// fieldSize is what a field counts in ModuleReader.Size, without its string.
const fieldSize = 8

// A ModuleReader returns the fields of a module's value one by one.
type ModuleReader struct {
	Name    string
	Version int
	Size    int64 // about the bytes of all fields, without compression

	fields []ModuleField // that are decoded already
	source *decoder      // of the others; nil after the last
	array  arrayState
	bad    bool
}

// Reader returns a reader of the fields, including those that DecodeLazily has left in the payload.
func (d ModuleData) Reader() *ModuleReader {
	if d.unread != nil {
		in, source := *d.unread, *d.unread.source
		in.source = &source
		return &in
	}
	in := &ModuleReader{Name: d.Name, Version: d.Version, fields: d.Fields}
	for _, f := range d.Fields {
		in.Size += fieldSize + int64(len(f.String))
	}
	return in
}

// Next returns the next field. After the last one, or a corrupt one, it returns false.
func (in *ModuleReader) Next() (f ModuleField, ok bool) {
	ok = in.Read(&f)
	return f, ok
}

// Read is Next for a loop over many fields: it does not copy them.
func (in *ModuleReader) Read(f *ModuleField) (ok bool) {
	if len(in.fields) > 0 {
		*f, in.fields = in.fields[0], in.fields[1:]
		return true
	}
	r := in.source
	switch {
	case r == nil:
		return false
	case in.Name == arrayName:
		*f, ok = r.arrayField(&in.array)
	default:
		ok = r.moduleField(f)
	}
	if r.bad || !ok {
		in.bad, in.source = r.bad, nil
		return false
	}
	return true
}

// Err returns ErrFormat if Next has met a corrupt field.
func (in *ModuleReader) Err() error {
	if in.bad {
		return ErrFormat
	}
	return nil
}

// All reads the remaining fields.
func (in *ModuleReader) All() (ModuleData, error) {
	d := ModuleData{Name: in.Name, Version: in.Version}
	for f, ok := in.Next(); ok; f, ok = in.Next() {
		d.Fields = append(d.Fields, f)
	}
	return d, in.Err()
}

func (r *decoder) moduleField(f *ModuleField) bool {
	*f = ModuleField{}
	if b := r.rest; len(b) > 8 && b[0] == moduleDouble { // the tag is a length of 6 bits
		f.Tag, f.Float, r.rest = DoubleField, math.Float64frombits(binary.LittleEndian.Uint64(b[1:])), b[9:]
		return true
	}
	tag := r.length()
	switch f.Tag = ModuleTag(tag); tag {
	case moduleEnd:
		return false
	case moduleSigned, moduleUnsigned:
		f.Tag, f.Int = IntField, r.length()
	case moduleFloat:
		if b := r.take(4); b != nil {
			f.Float = float64(math.Float32frombits(binary.LittleEndian.Uint32(b)))
		}
	case moduleDouble:
		f.Float = math.Float64frombits(r.uint64())
	case moduleString:
		f.String = r.string()
	default:
		r.fail()
	}
	return true
}

// Module serialises a module's value.
func (w *Writer) Module(d ModuleData) []byte {
	w.BeginModule(d.Name, d.Version)
	in := d.Reader()
	for f, ok := in.Next(); ok; f, ok = in.Next() {
		w.ModuleField(f)
	}
	return w.EndModule()
}

// BeginModule starts a module's value. Calls of ModuleField follow, and then EndModule.
func (w *Writer) BeginModule(name string, version int) {
	if name == arrayName {
		w.begin(typeArray)
		return
	}
	w.begin(typeModule)
	var id uint64
	for _, c := range []byte(name) {
		id = id<<6 | uint64(strings.IndexByte(moduleAlphabet, c))
	}
	w.length(id<<10 | uint64(version))
}

// ModuleField appends a field, and returns the length of the payload so far. It does not keep the field's string.
func (w *Writer) ModuleField(f ModuleField) int {
	if cap(w.buf)-len(w.buf) < 16 {
		w.buf = bigcopy.Grow(w.buf, 16)
	}
	if w.buf[0] == typeArray {
		w.arrayField(f)
		return len(w.buf)
	}
	w.length(uint64(f.Tag))
	switch f.Tag {
	case IntField:
		w.length(f.Int)
	case FloatField:
		w.buf = binary.LittleEndian.AppendUint32(w.buf, math.Float32bits(float32(f.Float)))
	case DoubleField:
		w.buf = binary.LittleEndian.AppendUint64(w.buf, math.Float64bits(f.Float))
	case StringField:
		w.string(f.String)
	}
	return len(w.buf)
}

// EndModule returns the payload.
func (w *Writer) EndModule() []byte {
	if w.buf[0] == typeArray {
		w.buf = appendFooter(w.buf, typeVersion(typeArray))
		return w.buf
	}
	w.length(moduleEnd)
	return w.finish()
}
