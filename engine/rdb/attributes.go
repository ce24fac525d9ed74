package rdb

// This file has what evald adds to the payload of a key. Redis, Valkey and earlier releases ignore bytes behind the value, so one payload
// serves them all.

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"

	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/internal/bigcopy"
)

// Attributes lie between a value and its footer. Each has an attribute.ID, a length as a uvarint, and its bytes. attributesEnd follows
// the last. nil means that the sender says nothing about the key, whereas a list is complete even if it is empty.
type Attributes []byte

const attributesEnd = "\xfeevald"

// NoAttributes returns the empty list.
func NoAttributes() Attributes { return Attributes(attributesEnd) }

// With returns the list with one more attribute. a may be nil, and must not be used again.
func (a Attributes) With(id attribute.ID, value []byte) Attributes {
	b := bigcopy.Grow(a[:max(0, len(a)-len(attributesEnd))], 1+binary.MaxVarintLen64+len(value)+len(attributesEnd))
	b = binary.AppendUvarint(append(b, byte(id)), uint64(len(value)))
	return append(bigcopy.Append(b, value), attributesEnd...)
}

// All iterates over a list that was decoded or built.
func (a Attributes) All() iter.Seq2[attribute.ID, []byte] {
	return func(yield func(attribute.ID, []byte) bool) { a.walk(yield) }
}

// walk reports whether it has reached the end of the list.
func (a Attributes) walk(yield func(attribute.ID, []byte) bool) bool {
	for b := a[:max(0, len(a)-len(attributesEnd))]; len(b) > 0; {
		id := attribute.ID(b[0])
		value, rest, ok := cutField(b[1:])
		if !ok || !yield(id, value) {
			return false
		}
		b = rest
	}
	return true
}

// cutField splits off bytes that follow their length.
func cutField(b []byte) (field, rest []byte, ok bool) {
	n, size := binary.Uvarint(b)
	if size <= 0 || n > uint64(len(b)-size) {
		return nil, nil, false
	}
	return slices.Clip(b[size:][:n]), b[size:][n:], true
}

// Get returns one attribute.
func (a Attributes) Get(id attribute.ID) (value []byte, found bool) {
	a.walk(func(other attribute.ID, b []byte) bool {
		if found = other == id; found {
			value = b
		}
		return !found
	})
	return value, found
}

// Empty reports whether the list has no attribute.
func (a Attributes) Empty() bool { return len(a) <= len(attributesEnd) }

// decodeAttributes takes the bytes behind a value. It refuses an attribute of a later release, which this one would lose.
func decodeAttributes(rest []byte) (_ Attributes, err error) {
	if !bytes.HasSuffix(rest, []byte(attributesEnd)) {
		return nil, nil
	}
	whole := Attributes(rest).walk(func(id attribute.ID, _ []byte) bool {
		if attribute.Of(id).Place != attribute.InKey || !attribute.Payload.Adds(id) {
			err = UnsupportedError{fmt.Sprintf("a key with the attribute %q of a later release", id)}
		}
		return true
	})
	if !whole {
		return nil, ErrFormat
	}
	return rest, err
}

// AttributesOf returns those of a payload, without decoding its value or checking its footer. The value itself may end like a list of
// attributes, so it then finds the value's end.
func AttributesOf(payload []byte) Attributes {
	b := slices.Clip(payload[:max(0, len(payload)-footerSize)])
	if !bytes.HasSuffix(b, []byte(attributesEnd)) || !takesAttributes(b[0]) {
		return nil
	}
	f := FileReader{buf: b, pos: 1, version: PayloadVersion(payload), src: bytes.NewReader(nil), measures: true}
	if f.value(b[0]); f.err != nil || len(b)-f.pos < len(attributesEnd) {
		return nil
	}
	return b[f.pos:]
}

// takesAttributes is false for types that evald never writes, and whose end depends on more than the payload.
func takesAttributes(kind byte) bool { return kind < typeTemplateListpack }

// WithAttributes returns a payload whose attributes are a instead of its own. a may be nil. payload may come from w, but a may not.
func (w *Writer) WithAttributes(payload []byte, a Attributes) []byte {
	old := AttributesOf(payload)
	if len(payload) <= footerSize || old == nil && a == nil {
		return payload
	}
	return w.replaceTail(payload, len(old), a)
}

// AddAttributes is WithAttributes for the payload that w has just made.
func (w *Writer) AddAttributes(a Attributes) []byte {
	if a == nil {
		return w.buf
	}
	return w.replaceTail(w.buf, 0, a)
}

// replaceTail replaces the last n bytes before the footer.
func (w *Writer) replaceTail(payload []byte, n int, a Attributes) []byte {
	version, value := PayloadVersion(payload), payload[:len(payload)-footerSize-n]
	if len(w.buf) > 0 && &w.buf[0] == &value[0] {
		w.buf = value
	} else {
		w.buf = bigcopy.Append(w.buf[:0], value)
	}
	w.buf = appendFooter(bigcopy.Append(bigcopy.Grow(w.buf, len(a)+footerSize), a), uint16(version))
	return w.buf
}
