package jit

// The VM's objects, as generated code sees them. Each type repeats the first fields of its original in package lua, whose
// TestCompilerLayouts compares the two.

import (
	"math"
	"unsafe"
)

// Value is a Lua value. N is a tag, or the complement of a number's bits.
type Value struct {
	P unsafe.Pointer
	N uint64
}

// The tags of values.
const (
	TagNil = iota
	TagFalse
	TagTrue
	TagLight
	TagString
	TagTable
	TagFunction
	TagNative
	TagUserdata
	TagThread
	TagInt64
	MaxTag = 15
)

func number(f float64) Value   { return Value{N: ^math.Float64bits(f)} }
func (v Value) float() float64 { return math.Float64frombits(^v.N) }

// intBits bounds the integers in general-purpose registers: -2^52 <= n < 2^52. The sum of two is still exact as a double.
const intBits = 52

// integer reports whether v is such an integer. Negative zero is not.
func (v Value) integer() bool {
	f := v.float()
	return f >= -1<<intBits && f < 1<<intBits && number(float64(int64(f))).N == v.N
}

// Frozen is set in the Stamp of a table that never changes.
const Frozen = 1

// Table is a Lua table.
type Table struct {
	_             [2]byte
	Absent, Lsize uint8
	_, Asize, _   uint32
	Stamp         uint64 // see Compiler.Stamps
	Arr, Node     unsafe.Pointer
	Meta          *Table
}

// Node is an entry of a table's hash part.
type Node struct {
	Val, Key Value
	Next     int32
}

// String is the header of a string, which its bytes follow.
type String struct {
	_      [2]byte
	Hashed bool
	Hash   uint32
	Size   int
}

func (s *String) text() string {
	return unsafe.String((*byte)(unsafe.Add(unsafe.Pointer(s), stringBytes)), s.Size)
}

// Closure is a Lua function. Ups points to an array of pointers to upvalues.
type Closure struct {
	_   uint64
	P   unsafe.Pointer
	Env *Table
	Ups unsafe.Pointer
}

// Upvalue is a variable that closures share.
type Upvalue struct {
	V     *Value
	Stamp uint64 // see Compiler.Stamps
}

// Native is a function in Go.
type Native struct {
	_         [3]byte
	Intrinsic Intrinsic
	Leaf      *Leaf
}

// Userdata is a handle of the host.
type Userdata struct {
	_       uint64
	_, _    *Table
	Methods *Table
	View    View
	Offsets *Table // of the fields in its view, by name; nil unless it is a module's value
	Parts   *Parts
}

// Parts are the handles that value:buffer(n) and value:map(n) have returned, by n. The others are nil.
type Parts [2][]Value

// A View gives direct access to the bytes of a module's array, buffer or fields. It is closed before the host moves them. Its length is 0
// then, so a bounds check also detects that.
type View struct {
	Base    unsafe.Pointer
	Len     int // elements
	Stride  int
	Buffer  uintptr // the address of the host's buffer, which several views may share
	ID      uint32  // of that buffer within its value
	Access  Access
	Element Element
}

// Has reports whether a number of that type exists at an index, which counts from 0. In a view of bytes it takes several elements.
func (v *View) Has(e Element, index int) bool {
	return uint(index) < uint(v.Len) && (v.Element < Bytes || index+e.Size() <= v.Len)
}

// Access says whether the elements of a view may be changed.
type Access uint8

// The kinds of access.
const (
	ReadOnly  Access = iota // so far
	Writable                // the host needs no record
	Journaled               // each write must be added to the journal
)

// Element is the type of a view's elements.
type Element uint8

// The element types. A buffer has Bytes, and is read by accessors instead of indexing. A value has the bytes of its Fields.
const (
	U8 Element = iota
	U16
	U32
	I32
	F32
	F64
	Bytes
	Fields
)

// Size returns the bytes of an element.
func (e Element) Size() int { return int("\x01\x02\x04\x04\x04\x08\x01\x01"[e]) }

// Load reads the element at p. All supported platforms are little-endian, and allow unaligned access.
func (e Element) Load(p unsafe.Pointer) float64 {
	switch e {
	case F64:
		return *(*float64)(p)
	case F32:
		return float64(*(*float32)(p))
	case U32:
		return float64(*(*uint32)(p))
	case I32:
		return float64(*(*int32)(p))
	case U16:
		return float64(*(*uint16)(p))
	}
	return float64(*(*uint8)(p))
}

// Holds reports whether f can be stored in an element.
func (e Element) Holds(f float64) bool {
	if e == I32 {
		return float64(int32(int64(f))) == f
	}
	return e >= F32 || float64(int64(f)&(1<<(8*e.Size())-1)) == f
}

// Store writes a number that the element at p can hold.
func (e Element) Store(p unsafe.Pointer, f float64) {
	switch e {
	case F64:
		*(*float64)(p) = f
	case F32:
		*(*float32)(p) = float32(f)
	case U32, I32:
		*(*uint32)(p) = uint32(int64(f))
	case U16:
		*(*uint16)(p) = uint16(int64(f))
	default:
		*(*uint8)(p) = uint8(int64(f))
	}
}

// Sizes and field offsets.
const (
	valueSize = int32(unsafe.Sizeof(Value{}))
	valueTag  = int32(unsafe.Offsetof(Value{}.N))

	tableStamp  = int32(unsafe.Offsetof(Table{}.Stamp))
	tableAbsent = int32(unsafe.Offsetof(Table{}.Absent))
	tableLsize  = int32(unsafe.Offsetof(Table{}.Lsize))
	tableAsize  = int32(unsafe.Offsetof(Table{}.Asize))
	tableArr    = int32(unsafe.Offsetof(Table{}.Arr))
	tableNode   = int32(unsafe.Offsetof(Table{}.Node))
	tableMeta   = int32(unsafe.Offsetof(Table{}.Meta))

	nodeSize = int32(unsafe.Sizeof(Node{}))
	nodeKey  = int32(unsafe.Offsetof(Node{}.Key))
	nodeNext = int32(unsafe.Offsetof(Node{}.Next))

	stringHashed = int32(unsafe.Offsetof(String{}.Hashed))
	stringHash   = int32(unsafe.Offsetof(String{}.Hash))
	stringSize   = int32(unsafe.Offsetof(String{}.Size))
	stringBytes  = int32(unsafe.Sizeof(String{}))

	upvalueStamp = int32(unsafe.Offsetof(Upvalue{}.Stamp))

	closureProto = int32(unsafe.Offsetof(Closure{}.P))
	closureEnv   = int32(unsafe.Offsetof(Closure{}.Env))
	closureUps   = int32(unsafe.Offsetof(Closure{}.Ups))

	handleMethods = int32(unsafe.Offsetof(Userdata{}.Methods))
	handleOffsets = int32(unsafe.Offsetof(Userdata{}.Offsets))
	handleParts   = int32(unsafe.Offsetof(Userdata{}.Parts))
	viewBase      = int32(unsafe.Offsetof(Userdata{}.View))
	viewLen       = viewBase + int32(unsafe.Offsetof(View{}.Len))
	viewStride    = viewBase + int32(unsafe.Offsetof(View{}.Stride))
	viewAccess    = viewBase + int32(unsafe.Offsetof(View{}.Access))
	viewElement   = viewBase + int32(unsafe.Offsetof(View{}.Element))
)
