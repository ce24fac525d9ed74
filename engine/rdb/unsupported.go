package rdb

// This file has the values that evald cannot hold. FileReader finds their end and returns them like any other value.
// Decoding decides what is supported, so that its caller can name the key, and skip it.

import (
	"errors"
	"fmt"
)

// An UnsupportedError says that a value is of a known kind that evald cannot hold. It matches ErrFormat.
type UnsupportedError struct {
	What string // such as "a key with module metadata"
}

func (e UnsupportedError) Error() string { return e.What + " is not supported" }

// Is makes errors.Is true for ErrFormat and errors.ErrUnsupported.
func (UnsupportedError) Is(target error) bool {
	return target == ErrFormat || target == errors.ErrUnsupported
}

// refuse ends decoding with an UnsupportedError, unless the payload has proved corrupt.
func (r *decoder) refuse(what string) Value {
	if !r.bad {
		r.unsupported = what
	}
	r.fail()
	return Value{}
}

// reassignedType names an unsupported type whose number means something else in another version, and returns "" for all other types.
// Only special builds of Redis have GCRA values. Their number follows the last regular type, so the next new type takes it over.
func reassignedType(kind byte, version int) string {
	switch {
	case kind == 29 && version == 14, kind == 33 && version == 15:
		return fmt.Sprintf("a GCRA rate limiter (RDB type %d)", kind)
	case kind == 33 && version > 15 && dialectOf(version) == Redis:
		return "a native Roaring bitmap (RDB type 33)"
	}
	return ""
}

// moduleType splits a module type's identity: nine characters of 6 bits, then 10 bits for the version of its encoding.
func moduleType(id uint64) (name string, encoding int) {
	var b [9]byte
	for i := range b {
		b[i] = moduleAlphabet[id>>(58-6*i)&63]
	}
	return string(b[:]), int(id & 1023)
}

// Tags of the fields that modules write.
const (
	moduleEnd = iota
	moduleSigned
	moduleUnsigned
	moduleFloat
	moduleDouble
	moduleString
)

// moduleFields reads tagged fields up to moduleEnd. They stay in the item only if keep is set.
func (f *FileReader) moduleFields(keep bool) {
	for f.err == nil {
		if !keep {
			f.item = f.item[:0]
		}
		switch f.length() {
		case moduleEnd:
			return
		case moduleSigned, moduleUnsigned:
			f.length()
		case moduleFloat:
			f.raw(4)
		case moduleDouble:
			f.raw(8)
		case moduleString:
			f.string()
		default:
			f.fail("the data of a module is corrupt")
		}
	}
}

// keyWithMetadata reads what modules have attached to the next key, and that key. As in DUMP, the metadata starts the payload.
func (f *FileReader) keyWithMetadata(e *Entry) {
	if f.Dialect() == Valkey {
		f.fail("Valkey saved this file during a slot import: finish or cancel the import, and save again")
		return
	}
	f.each(func() { f.raw(4); f.moduleFields(true) })
	metadata := append([]byte(nil), f.item...)
	f.entry(e, f.byte())
	if f.err == nil {
		e.Payload = f.seal(append(metadata, e.Payload[:len(e.Payload)-footerSize]...), uint16(f.version))
	}
}

// unknownType ends reading at a value whose end cannot be found.
func (f *FileReader) unknownType(kind byte) {
	f.failUnknown(fmt.Sprintf("key %s of database %d has the unknown type or opcode %d", shortQuote(f.key), f.db, kind))
}

// failUnknown is fail for something that a newer version may have added.
func (f *FileReader) failUnknown(what string) {
	first := f.err == nil
	if f.fail(what); first && isNewer(f.version) {
		f.err = fmt.Errorf("%w: %w", f.err, VersionError{f.version})
	}
}
