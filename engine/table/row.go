package table

// The encoding of rows. Since store format 13. A row begins with its schema, so that the engine can index it without the module's code:
//
//	length of the rest u8, number of columns u8, their types u8..., the key's column u8,
//	and for each index: number of parts u8, parts u8... (a column, plus 0x80 if it descends)
//
// The columns follow in order, except the key. An integer is a signed varint. A number is the uvarint of its bits with the bytes reversed,
// which is short for round ones. A string, or the elements of a list of numbers, follow their length in bytes.

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
)

// Type is the type of a column.
type Type byte

// The types, as they are stored.
const (
	String Type = iota
	Number
	Integer // up to ±2^53
	Int64
	Numbers // a list, which sorts as a tuple
)

// Limits of a schema.
const (
	MaxColumns = 64
	MaxIndexes = 8
	MaxParts   = 8
)

// Descending is added to a column to make the part of an index that sorts by it in reverse.
const Descending = 0x80

// A Cell is the value of a column. The zero value is 0, or empty.
type Cell struct {
	Bits  uint64 // of a number or an integer
	Bytes []byte // a string, or results of AppendNumber
}

// AppendNumber appends an element of a list.
func AppendNumber(dst []byte, f float64) []byte {
	return binary.AppendUvarint(dst, bits.ReverseBytes64(math.Float64bits(f)))
}

// CutNumber splits off the first element of a list that is not empty.
func CutNumber(list []byte) (f float64, rest []byte) {
	n, size := binary.Uvarint(list)
	if size <= 0 {
		return 0, nil
	}
	return math.Float64frombits(bits.ReverseBytes64(n)), list[size:]
}

// CountNumbers returns the number of elements of a list.
func CountNumbers(list []byte) (n int) {
	for ; len(list) > 0; n++ {
		_, list = CutNumber(list)
	}
	return n
}

// Append appends a cell as a row has it.
func (t Type) Append(dst []byte, c Cell) []byte {
	switch t {
	case Number:
		return binary.AppendUvarint(dst, bits.ReverseBytes64(c.Bits))
	case Integer, Int64:
		return binary.AppendVarint(dst, int64(c.Bits))
	}
	return append(binary.AppendUvarint(dst, uint64(len(c.Bytes))), c.Bytes...)
}

// Cut splits off the result of Append. ok is false if it is cut short.
func (t Type) Cut(b []byte) (c Cell, rest []byte, ok bool) {
	n, size := binary.Uvarint(b)
	if size <= 0 {
		return Cell{}, nil, false
	}
	switch b = b[size:]; {
	case t == Number:
		return Cell{Bits: bits.ReverseBytes64(n)}, b, true
	case t == Integer || t == Int64:
		return Cell{Bits: n>>1 ^ -(n & 1)}, b, true
	case n > uint64(len(b)):
		return Cell{}, nil, false
	}
	return Cell{Bytes: b[:n:n]}, b[n:], true
}

const signBit = 1 << 63

// AppendSortedNumber appends 8 bytes that sort as f does, the same for both zeros. The first two are never both 0.
func AppendSortedNumber(dst []byte, f float64) []byte {
	n := math.Float64bits(f) | signBit
	if f < 0 {
		n = ^math.Float64bits(f)
	}
	return binary.BigEndian.AppendUint64(dst, n)
}

// AppendEscaped appends text with 0xff after each zero byte.
func AppendEscaped(dst, text []byte) []byte {
	for i := bytes.IndexByte(text, 0); i >= 0; i = bytes.IndexByte(text, 0) {
		dst, text = append(append(dst, text[:i+1]...), 0xff), text[i+1:]
	}
	return append(dst, text...)
}

// CutEscaped reads what AppendEscaped has appended, up to a zero byte that ends it. text may lie in b.
func CutEscaped(b []byte) (text, rest []byte, ok bool) {
	for {
		i := bytes.IndexByte(b, 0)
		switch {
		case i < 0:
			return nil, nil, false
		case i+1 < len(b) && b[i+1] == 0xff:
			text, b = append(text, b[:i+1]...), b[i+2:]
		case text == nil:
			return b[:i], b[i+1:], true
		default:
			return append(text, b[:i]...), b[i+1:], true
		}
	}
}

// AppendSorted appends bytes that sort as the cell does. No result is a prefix of another.
func (t Type) AppendSorted(dst []byte, c Cell, descending bool) []byte {
	start := len(dst)
	switch t {
	case Number:
		dst = AppendSortedNumber(dst, math.Float64frombits(c.Bits))
	case Integer, Int64:
		dst = binary.BigEndian.AppendUint64(dst, c.Bits^signBit)
	case Numbers:
		for list := c.Bytes; len(list) > 0; {
			var f float64
			f, list = CutNumber(list)
			dst = AppendSortedNumber(dst, f)
		}
		dst = append(dst, 0, 0)
	default:
		dst = append(AppendEscaped(dst, c.Bytes), 0, 0)
	}
	for i := start; descending && i < len(dst); i++ {
		dst[i] = ^dst[i]
	}
	return dst
}

// Key returns a cell, which is no list, as the key of a row. Keys sort as their cells do. A number's key is put into room.
func (t Type) Key(room *[8]byte, c Cell) []byte {
	if t == String {
		return c.Bytes
	}
	return t.AppendSorted(room[:0], c, false)
}

// FromKey is the inverse of Key.
func (t Type) FromKey(key []byte) Cell {
	if t == String {
		return Cell{Bytes: key}
	}
	n := binary.BigEndian.Uint64(key)
	if t == Number && n&signBit == 0 {
		return Cell{Bits: ^n}
	}
	return Cell{Bits: n ^ signBit}
}

// A Schema is the beginning of a row, or the whole row.
type Schema []byte

// NewSchema encodes a declaration that is within the limits. Every index sorts by the key last, so it leaves out such a part.
func NewSchema(types []Type, key int, indexes [][]byte) Schema {
	s := Schema{0, byte(len(types))}
	for _, t := range types {
		s = append(s, byte(t))
	}
	s = append(s, byte(key))
	for _, parts := range indexes {
		if i := bytes.IndexByte(parts, byte(key)); i >= 0 {
			parts = parts[:i]
		}
		s = append(append(s, byte(len(parts))), parts...)
	}
	s[0] = byte(len(s) - 1)
	return s
}

// Len returns the length of the schema without the rest of its row.
func (s Schema) Len() int { return 1 + int(s[0]) }

// Columns returns the number of columns.
func (s Schema) Columns() int { return int(s[1]) }

// Type returns the type of a column.
func (s Schema) Type(column int) Type { return Type(s[2+column]) }

// Key returns the column of the key.
func (s Schema) Key() int { return int(s[2+s.Columns()]) }

// Parts returns the parts of an index, and whether there is one of that number. Without any, index 0 sorts by the key.
func (s Schema) Parts(index int) (parts []byte, found bool) {
	b := s[3+s.Columns() : s.Len()]
	for i := index; len(b) > 0; i-- {
		if parts, b = b[1:1+b[0]], b[1+b[0]:]; i == 0 {
			return parts, true
		}
	}
	return nil, index == 0
}

func (s Schema) valid() bool {
	if len(s) < 4 || s.Len() > len(s) || s.Columns() > MaxColumns || 3+s.Columns() > s.Len() || s.Key() >= s.Columns() {
		return false
	}
	for i := range s.Columns() {
		if s.Type(i) > Numbers {
			return false
		}
	}
	for b, n := s[3+s.Columns():s.Len()], 1; len(b) > 0; b, n = b[1+b[0]:], n+1 {
		if n > MaxIndexes || b[0] > MaxParts || int(b[0]) >= len(b) {
			return false
		}
		for _, part := range b[1 : 1+b[0]] {
			if int(part&^Descending) >= s.Columns() {
				return false
			}
		}
	}
	return s.Type(s.Key()) != Numbers
}

// A Reader decodes a valid row. It is fastest if the columns are read in order.
type Reader struct {
	Schema
	key, rest []byte
	next      int // the column with which rest begins
}

// Read returns a reader of a row.
func Read(key, row []byte) Reader {
	return Reader{Schema: row, key: key, rest: row[Schema(row).Len():]}
}

// Cell returns a column that the row has.
func (r *Reader) Cell(column int) (c Cell) {
	key := r.Key()
	if column == key {
		return r.Type(key).FromKey(r.key)
	}
	if column < r.next {
		r.rest, r.next = r.Schema[r.Len():], 0
	}
	for ; r.next <= column; r.next++ {
		if r.next != key {
			c, r.rest, _ = r.Type(r.next).Cut(r.rest)
		}
	}
	return c
}

// KeepLaterColumns returns row, or if the row that it replaces has the same columns and more, a copy with those. old may be nil.
func KeepLaterColumns(row, old []byte) []byte {
	s, wider := Schema(row), Schema(old)
	if old == nil || wider.Columns() <= s.Columns() || wider.Key() != s.Key() || !bytes.HasPrefix(wider[2:], s[2:2+s.Columns()]) {
		return row
	}
	joined, r := slices.Concat(old[:wider.Len()], row[s.Len():]), Read(nil, old)
	for column := s.Columns(); column < wider.Columns(); column++ {
		joined = wider.Type(column).Append(joined, r.Cell(column))
	}
	return joined
}

// AppendPosition appends bytes that sort as the row does in an index, and end with its key. found is false if the row is not in that index.
func AppendPosition(dst []byte, index int, key, row []byte) (position []byte, found bool) {
	parts, found := Schema(row).Parts(index)
	return appendParts(dst, parts, key, row), found
}

// AppendPosition is the function of that name for an index of s. The row must be in that index, but may give it another number.
func (s Schema) AppendPosition(dst []byte, index int, key, row []byte) []byte {
	parts, _ := s.Parts(index)
	return appendParts(dst, parts, key, row)
}

func appendParts(dst, parts, key, row []byte) []byte {
	r := Read(key, row)
	for _, part := range parts {
		column := int(part &^ Descending)
		dst = r.Type(column).AppendSorted(dst, r.Cell(column), part >= Descending)
	}
	return append(dst, key...)
}

// MaxPosition is the length limit of a result of AppendPosition.
const MaxPosition = 600 << 20

// Valid reports whether a row can be read and indexed.
func Valid(key, row []byte) bool {
	s := Schema(row)
	if !s.valid() || s.Type(s.Key()) != String && len(key) != 8 {
		return false
	}
	rest, ok := row[s.Len():], true
	for i := 0; i < s.Columns() && ok; i++ {
		if i != s.Key() {
			_, rest, ok = s.Type(i).Cut(rest)
		}
	}
	return ok && len(rest) == 0 && Fits(key, row)
}

// Fits reports whether the positions of a row are within MaxPosition.
func Fits(key, row []byte) bool {
	const mostGrowth = 8*MaxParts + 1 // a byte of a list can be a number, and every part can repeat it
	if len(key)+len(row) < MaxPosition/mostGrowth {
		return true
	}
	r := Read(key, row)
	for index := range MaxIndexes {
		parts, _ := r.Parts(index)
		size := len(key)
		for _, part := range parts {
			column := int(part &^ Descending)
			b := r.Cell(column).Bytes
			if size += 8 + len(b) + bytes.Count(b, []byte{0}); r.Type(column) == Numbers {
				size += 7 * len(b)
			}
		}
		if size > MaxPosition {
			return false
		}
	}
	return true
}
