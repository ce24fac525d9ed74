// Package reserved lays out the entries that the server itself keeps in a module value, since store format 8. They share a map with the
// string fields, whose keys have one byte, because modules may use every other map.
//
//	0xff 'u'             an unfinished Conversion, since store format 14
//	0xff 'v' set         the VectorOptions of a set of vectors
//	0xff 'v' set ':' id  a vector
//	0xff 'w'             the deadline in Unix ms, u64
//
// RESTORE accepts any entries, so readers ignore those that are malformed.
package reserved

import (
	"encoding/binary"
	"math"
)

const (
	// Map is the id of the map.
	Map = math.MaxUint32
	// DeadlineKey is the key of the deadline.
	DeadlineKey = "\xffw"
	// ConversionKey is the key of an unfinished conversion.
	ConversionKey = "\xffu"
	// MaxDeadline is the latest deadline.
	MaxDeadline = 1 << 53
	// VectorPrefix is the length of a vector's key without its id.
	VectorPrefix = 4
)

// Is reports whether an entry of a map is reserved.
func Is(mapID uint64, key []byte) bool { return mapID == Map && len(key) > 1 && key[0] == 0xff }

// IsUpkeep reports whether a key of the map asks the server to work on the value.
func IsUpkeep(key []byte) bool { return string(key) == DeadlineKey || string(key) == ConversionKey }

// A Conversion is the state of a value that has its type's new version, but not yet all of its layout. With the zero value, only the rows
// of its tables lack their indexes.
type Conversion struct {
	Resumes bool // the callback upgrade has yet to finish
	From    int  // the version that it converts
	Cursor  []byte
}

// Encode returns the stored form: 0, or 1, From u16 and the cursor.
func (c Conversion) Encode() []byte {
	if !c.Resumes {
		return []byte{0}
	}
	return append(binary.BigEndian.AppendUint16([]byte{1}, uint16(c.From)), c.Cursor...)
}

// DecodeConversion decodes the value of ConversionKey. The cursor lies in it.
func DecodeConversion(value []byte) Conversion {
	if len(value) < 3 || value[0] != 1 {
		return Conversion{}
	}
	return Conversion{true, int(binary.BigEndian.Uint16(value[1:])), value[3:]}
}

// Deadline decodes the value of DeadlineKey. 0 means none.
func Deadline(value []byte) int64 {
	if len(value) != 8 {
		return 0
	}
	return int64(min(binary.BigEndian.Uint64(value), MaxDeadline))
}

// AppendOptionsKey appends the key of a set's options.
func AppendOptionsKey(dst []byte, set byte) []byte { return append(dst, 0xff, 'v', set) }

// AppendVectorKey appends the key of a vector.
func AppendVectorKey(dst []byte, set byte, id []byte) []byte {
	return append(append(dst, 0xff, 'v', set, ':'), id...)
}

// AppendVectorsEnd appends the lowest key above those of a set's vectors.
func AppendVectorsEnd(dst []byte, set byte) []byte { return append(dst, 0xff, 'v', set, ':'+1) }

// SplitVectorKey parses a reserved key. id is nil for the key of the options. ok is false if the key belongs to no set.
func SplitVectorKey(key []byte) (set byte, id []byte, ok bool) {
	switch {
	case len(key) < 3 || key[1] != 'v':
		return 0, nil, false
	case len(key) == 3:
		return key[2], nil, true
	}
	return key[2], key[VectorPrefix:], key[3] == ':'
}

// The metrics, as they are stored.
const (
	Cosine = iota
	L2
	InnerProduct
)

// The types of a vector's components, as they are stored.
const (
	F32 = iota
	I8
	Bit
)

// Limits of VectorOptions.
const (
	MaxDimensions = 1 << 16
	MaxM          = 4096
	MaxEffort     = 1_000_000
)

// MinIndexed is the number of vectors from which a set has a graph. A scan of fewer is faster than a search.
const MinIndexed = 1024

// Space says how vectors are encoded and compared.
type Space struct {
	Dimensions   int
	Metric, Type byte
}

// Bytes returns the length of a vector.
func (s Space) Bytes() int {
	return [...]int{F32: 4 * s.Dimensions, I8: s.Dimensions, Bit: (s.Dimensions + 7) / 8}[s.Type]
}

// VectorOptions describe a set of vectors. The zero value stands for none.
type VectorOptions struct {
	Space
	M, Effort int // HNSW's M and efConstruction
}

// Encode returns the stored form.
func (o VectorOptions) Encode() []byte {
	b := []byte{o.Metric, o.Type}
	for _, n := range [...]int{o.Dimensions, o.M, o.Effort} {
		b = binary.BigEndian.AppendUint32(b, uint32(n))
	}
	return b
}

// DecodeOptions returns the zero value unless b is valid.
func DecodeOptions(b []byte) VectorOptions {
	if len(b) != 14 || b[0] > InnerProduct || b[1] > Bit {
		return VectorOptions{}
	}
	dimensions, m, effort := binary.BigEndian.Uint32(b[2:]), binary.BigEndian.Uint32(b[6:]), binary.BigEndian.Uint32(b[10:])
	if dimensions < 1 || dimensions > MaxDimensions || m < 2 || m > MaxM || effort < 1 || effort > MaxEffort {
		return VectorOptions{}
	}
	return VectorOptions{Space{int(dimensions), b[0], b[1]}, int(m), int(effort)}
}

// Edges returns the M that the graph uses. More would cost memory and time without improving recall.
func (o VectorOptions) Edges() int { return min(o.M, 128) }

// IndexBytes returns about what one vector takes in an index besides its id: its code, its links and its share of the tables.
func (o VectorOptions) IndexBytes() int { return (o.Dimensions+31)&^31 + 8*o.Edges() + 128 }
