package rdb

// This file reads the auxiliary fields of a file. Those that evald adds are listed in libraries.go.

import "bytes"

// RecordsDB is the database of the entries that are hidden records. Each has the record's name as its key, and its body as a string.
const RecordsDB = 255

// Aux returns a short auxiliary field that Next has passed, such as repl-stream-db, or "".
func (f *FileReader) Aux(name string) string { return f.aux[name] }

// readAux reports whether the field is an entry, which it then puts into e.
func (f *FileReader) readAux(e *Entry) bool {
	const maxFields, maxBytes = 64, 256
	if f.strings(2); f.err != nil {
		return false
	}
	d := decoder{rest: f.item[1:]}
	switch name := string(d.string()); {
	case name == auxRows:
		e.Function, e.Payload = true, f.seal(f.item, writeVersion)
		return true
	case name == auxKeys:
		value := d.string()
		a, err := decodeAttributes(value)
		if f.attributes = bytes.Clone(value); len(value) == 0 {
			f.attributes = nil
		}
		if d.bad || err == ErrFormat || len(value) > 0 && a == nil { // an unknown attribute is an error of its keys
			f.fail("the attributes of a key are corrupt")
		}
	case name == auxRecord:
		var ok bool
		if e.Key, e.Payload, ok = cutField(d.string()); !ok || len(e.Payload) <= footerSize {
			f.fail("a job or dead letter is corrupt")
		}
		e.DB, e.Record = RecordsDB, true
		return true
	case len(f.aux) < maxFields && len(f.item) <= maxBytes:
		f.aux[name] = string(d.string())
	}
	return false
}
