package rdb

// This file has the payload of FUNCTION DUMP. Redis reads all of it, so what evald adds is only for evald, or for a file: there it is an
// auxiliary field, which every reader may ignore.

import (
	"encoding/binary"
	"iter"
	"slices"
)

// The auxiliary fields that evald adds.
const (
	auxRows    = "evald-rows"    // the name and the value of each row, after their lengths as uvarints
	auxDeploys = "evald-deploys" // empty; a FileReader skips it
	auxKeys    = "evald-keys"    // the Attributes of all following keys, up to the next such field; empty for nil
	auxRecord  = "evald-record"  // a hidden record: its name after its length, and the payload of its body
)

// Libraries is the content of a payload.
type Libraries struct {
	Code [][]byte
	Rows []Row // the attributes of libraries
	// Deploys says that the sender brings the code as its own, as with FUNCTION LOAD. Otherwise its owner is unknown, unless Rows has it.
	Deploys bool
}

// A Row is a named row. Its name is not empty, and an empty value says that it was deleted.
type Row struct{ Name, Value []byte }

// DecodeLibraries reads a payload.
func DecodeLibraries(payload []byte) (l Libraries, err error) {
	b, err := body(payload)
	if err != nil {
		return l, err
	}
	for r := (&decoder{rest: b}); len(r.rest) > 0; {
		switch op, text := r.byte(), r.string(); {
		case op == opFunction2:
			l.Code = append(l.Code, text)
		case op == opAux && string(text) == auxDeploys:
			l.Deploys = len(r.string()) == 0
		case op != opAux || string(text) != auxRows || !l.decodeRows(r.string()):
			r.fail()
		}
		if r.bad {
			return Libraries{}, ErrFormat
		}
	}
	return l, nil
}

func (l *Libraries) decodeRows(b []byte) bool {
	for len(b) > 0 {
		name, rest, _ := cutField(b)
		value, rest, ok := cutField(rest)
		if !ok || len(name) == 0 {
			return false
		}
		l.Rows, b = append(l.Rows, Row{name, value}), rest
	}
	return true
}

// DecodeFunctions returns the code of each library in a payload.
func DecodeFunctions(payload []byte) (code [][]byte, err error) {
	l, err := DecodeLibraries(payload)
	return l.Code, err
}

// Functions serialises the code of libraries.
func (w *Writer) Functions(code iter.Seq[[]byte]) []byte {
	return w.Libraries(Libraries{Code: slices.Collect(code)})
}

// Libraries serialises libraries. With Rows or Deploys, only evald 0.9.0 and later reads the payload.
func (w *Writer) Libraries(l Libraries) []byte {
	w.buf = w.buf[:0]
	for _, code := range l.Code {
		w.buf = append(w.buf, opFunction2)
		w.string(code)
	}
	var rows []byte
	for _, row := range l.Rows {
		rows = appendField(appendField(rows, row.Name), row.Value)
	}
	if rows != nil {
		w.aux(auxRows, rows)
	}
	if l.Deploys {
		w.aux(auxDeploys, nil)
	}
	return w.finish()
}

func appendField(b, field []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(field))), field...)
}

func (w *Writer) aux(name string, value []byte) {
	w.buf = append(w.buf, opAux)
	w.string([]byte(name))
	w.string(value)
}
