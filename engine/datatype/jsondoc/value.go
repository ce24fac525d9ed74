// Package jsondoc stores JSON documents in the engine's module values. It has the JSON.* commands, JSONPath, and
// conversion from and to Lua. Everything that touches a key runs on the command loop.
//
// A value is an item: a uvarint of length<<3|tag, then the payload. The payload of an array or object is its entries:
// an item for an element, or a name and an item for a member. Buffer 0 holds the root item. A value that is too large
// for its place moves to buffers of its own and leaves a reference (tree.go), so an update rewrites a bounded number
// of bytes. A value that contains no reference is called flat.
package jsondoc

import (
	"bytes"
	"encoding/binary"
	"iter"
	"strconv"

	"github.com/evald/evald/engine"
)

// TypeName is what TYPE replies for a document.
const TypeName = "ReJSON-RL"

// MaxDepth is how deeply arrays and objects may nest.
const MaxDepth = 128

func moduleType() engine.ModuleType {
	return engine.ModuleType{Name: TypeName, Version: 1, PageSize: 256}
}

// Kind is the type of a value.
type Kind uint8

// The kinds. The numbers of String, Array and Object are stored in references.
const (
	Missing Kind = iota // the zero Value
	Null
	Bool
	Integer // in the range of int64 or uint64
	Float
	String
	Array
	Object
)

// String returns the name that JSON.TYPE replies.
func (k Kind) String() string {
	return [...]string{"nothing", "null", "boolean", "integer", "number", "string", "array", "object"}[k]
}

type tag uint8

const (
	tagLiteral tag = iota // null, true or false, as text
	tagInteger            // canonical text
	tagFloat              // canonical text
	tagPlain              // a string that needs no escapes
	tagString             // any string, unescaped
	tagArray
	tagObject
	tagRef
)

// Value is a read-only view of a JSON value. One that lies in a key is valid until the key changes.
type Value struct {
	m   *engine.ModuleValue // resolves references
	b   []byte              // the payload
	tag tag
}

// Root returns the document in m, which must be absent or of type TypeName.
func Root(m *engine.ModuleValue) Value {
	if !m.Exists() {
		return Value{}
	}
	v, _ := cutItem(m, m.Buffer(rootBuffer))
	return v
}

// Open returns the document under key. Its kind is Missing if there is no such key.
func Open(db *engine.DB, key []byte) (Value, error) {
	m, err := db.Module(key, TypeName)
	if err != nil {
		return Value{}, err
	}
	return Root(&m), nil
}

// header decodes the item at b[at:], whose payload is b[from:to].
func header(b []byte, at int) (from, to int) {
	h := int(b[at] & 0x7f)
	for shift := uint(7); b[at] >= 0x80; shift += 7 {
		at++
		h |= int(b[at]&0x7f) << (shift & 63)
	}
	return at + 1, at + 1 + h>>3
}

func cutItem(m *engine.ModuleValue, b []byte) (v Value, tail []byte) {
	from, to := header(b, 0)
	return Value{m, b[from:to], tag(b[0] & 7)}, b[to:]
}

// skip returns the offset that lies n items after at.
func skip(b []byte, at, n int) int {
	for range n {
		_, at = header(b, at)
	}
	return at
}

func appendItem(dst []byte, t tag, payload []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(payload))<<3|uint64(t)), payload...)
}

// Kind returns the value's type.
func (v Value) Kind() Kind {
	switch {
	case v.tag == tagRef:
		return Kind(v.b[0])
	case v.tag != tagLiteral:
		return [...]Kind{Missing, Integer, Float, String, String, Array, Object}[v.tag]
	case len(v.b) == 0:
		return Missing
	case v.b[0] == 'n':
		return Null
	}
	return Bool
}

// Exists reports whether the kind is not Missing.
func (v Value) Exists() bool { return v.tag != tagLiteral || len(v.b) > 0 }

// IsNumber reports whether the kind is Integer or Float.
func (v Value) IsNumber() bool { return v.tag == tagInteger || v.tag == tagFloat }

func (v Value) isContainer() bool { return v.tag >= tagArray && v.Kind() >= Array }

// Bool reports whether the value is true.
func (v Value) Bool() bool { return v.Kind() == Bool && v.b[0] == 't' }

// Int returns an Integer. ok is false for other kinds, and above the range of int64.
func (v Value) Int() (n int64, ok bool) {
	if v.tag != tagInteger {
		return 0, false
	}
	n, err := strconv.ParseInt(string(v.b), 10, 64)
	return n, err == nil
}

// Float returns the nearest float64 of a number.
func (v Value) Float() float64 {
	f, _ := strconv.ParseFloat(string(v.b), 64)
	return f
}

// Bytes returns the content of a string, or the JSON text of another scalar.
func (v Value) Bytes() []byte {
	if v.tag == tagRef {
		return v.m.Buffer(v.ref().root)
	}
	return v.b
}

// width is the number of items in an entry of a container.
func (k Kind) width() int { return int(k-Array) + 1 }

// Len returns the number of elements, members or, for a scalar, Bytes.
func (v Value) Len() int {
	switch {
	case !v.isContainer():
		return len(v.Bytes())
	case v.tag == tagRef:
		return v.ref().count
	}
	n := 0
	for at := 0; at < len(v.b); n++ {
		_, at = header(v.b, at)
	}
	return n / v.Kind().width()
}

// cursor iterates over the entries of a container.
type cursor struct {
	name, value Value
	pos         int // of the current entry

	tail   []byte // the remaining entries of the current leaf
	tree   ref
	object bool
}

// entries returns a cursor before the entry at position from. A scalar has no entries.
func (v Value) entries(from int) (c cursor) {
	c.start(v, from)
	return c
}

// start is entries for a zero cursor that stays in place: copying one takes as long as reading an entry.
func (c *cursor) start(v Value, from int) {
	c.value.m, c.pos = v.m, from-1
	if !v.isContainer() {
		return
	}
	kind := v.Kind()
	c.object = kind == Object
	if v.tag == tagRef {
		c.tree = v.ref()
		return
	}
	at := 0
	for ; from > 0 && at < len(v.b); from-- {
		at = skip(v.b, at, kind.width())
	}
	c.tail = v.b[at:]
}

func (c *cursor) next() bool {
	c.pos++
	b := c.tail
	if len(b) == 0 {
		if c.pos >= c.tree.count {
			return false
		}
		b = c.tree.seek(c.value.m, c.pos)
	}
	at := 0
	if c.object {
		from, to := header(b, 0)
		c.name.b, c.name.tag, at = b[from:to], tag(b[0]&7), to
	}
	from, to := header(b, at)
	c.value.b, c.value.tag, c.tail = b[from:to], tag(b[at]&7), b[to:]
	return true
}

// Children iterates over the members of an object, or over the elements of an array with nil names.
func (v Value) Children() iter.Seq2[[]byte, Value] {
	return func(yield func([]byte, Value) bool) {
		c := v.entries(0)
		for c.next() && yield(c.name.b, c.value) {
		}
	}
}

// entry returns the entry at a position, which must not be negative. Beyond the end its value is Missing.
func (v Value) entry(pos int) (name, value Value) {
	c := v.entries(pos)
	if !c.next() {
		return Value{}, Value{}
	}
	return c.name, c.value
}

// member returns a member and its position, or Missing.
func (v Value) member(name []byte) (Value, int) {
	if v.Kind() != Object {
		return Value{}, 0
	}
	if v.tag == tagRef && v.ref().index != 0 {
		return lookUp(v, name)
	}
	c := v.entries(0)
	for c.next() {
		if bytes.Equal(c.name.b, name) {
			return c.value, c.pos
		}
	}
	return Value{}, 0
}

// depth returns how deeply the containers of a value nest: 0 for a scalar.
func (v Value) depth(p pacer) int {
	if !v.isContainer() {
		return 0
	}
	deepest := 0
	for _, child := range v.Children() {
		p.yield(0)
		deepest = max(deepest, child.depth(p))
	}
	return deepest + 1
}

// pacer lets the server preempt long work. The zero value does nothing.
type pacer struct {
	ks     *engine.Keyspace // inside a command
	script Script           // inside a Lua function
}

// yield accounts for one value of n bytes. It can raise engine.Conflict, or stop the script.
func (p pacer) yield(n int) {
	if p.ks != nil {
		p.ks.YieldPoint(n)
	} else if p.script != nil {
		p.script.Steps(4 + n/16)
	}
}
