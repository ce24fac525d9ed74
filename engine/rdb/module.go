package rdb

// This file reads and writes the values of modules: a type's identity, then tagged fields.

import (
	"encoding/binary"
	"math"
	"strings"
)

// ModuleNameLength is the length of every module type's name in a payload.
const ModuleNameLength = 9

const moduleAlphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"

// ModuleData is a module's value as Redis serialises it.
type ModuleData struct {
	Name    string // ModuleNameLength letters, digits, '-' and '_'; or "array", for that core type of Redis
	Version int    // 0 to 1023
	Fields  []ModuleField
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

// module reads a module's value. Whether its type is known is for the caller to decide.
func (r *decoder) module() Value {
	var d ModuleData
	if d.Name, d.Version = moduleType(r.length()); d.Name == "AAAAAAAAA" { // the identity is missing
		r.fail()
	}
	for tag := r.length(); tag != moduleEnd; tag = r.length() {
		f := ModuleField{Tag: ModuleTag(tag)}
		switch tag {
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
		d.Fields = append(d.Fields, f)
	}
	return Value{Kind: Module, Module: &d}
}

// Module serialises a module's value.
func (w *Writer) Module(d ModuleData) []byte {
	if d.Name == arrayName {
		return w.array(d.Fields)
	}
	w.begin(typeModule)
	var id uint64
	for _, c := range []byte(d.Name) {
		id = id<<6 | uint64(strings.IndexByte(moduleAlphabet, c))
	}
	w.length(id<<10 | uint64(d.Version))
	for _, f := range d.Fields {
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
	}
	w.length(moduleEnd)
	return w.finish()
}
