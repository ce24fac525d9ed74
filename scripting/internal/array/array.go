// Package array computes on arrays of numbers that lie in bytes: the loops behind the bulk operations of modules. Its caller
// checks bounds, and cuts long arrays into chunks. Any goroutine may call it.
package array

import (
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/evald/evald/internal/kernel"
)

// Type is the type of an array's elements, which are little-endian.
type Type uint8

// The types.
const (
	U8 Type = iota
	U16
	U32
	I32
	I64
	F32
	F64
)

var types = [...]struct {
	name        string
	size        int
	least, most int64
}{
	U8: {"u8", 1, 0, math.MaxUint8}, U16: {"u16", 2, 0, math.MaxUint16}, U32: {"u32", 4, 0, math.MaxUint32},
	I32: {"i32", 4, math.MinInt32, math.MaxInt32}, I64: {"i64", 8, math.MinInt64, math.MaxInt64},
	F32: {name: "f32", size: 4}, F64: {name: "f64", size: 8},
}

// ParseType returns the type of that name.
func ParseType(name string) (Type, bool) {
	for t := range types {
		if types[t].name == name {
			return Type(t), true
		}
	}
	return 0, false
}

func (t Type) String() string { return types[t].name }

// Size returns the bytes of an element.
func (t Type) Size() int { return types[t].size }

// Float reports whether t is F32 or F64.
func (t Type) Float() bool { return t >= F32 }

// Holds reports whether n is in the range of the integer type t.
func (t Type) Holds(n int64) bool { return n >= types[t].least && n <= types[t].most }

// Word is an element in its widest form: an int64 for the integer types, and the bits of a float64 for the others.
type Word uint64

// FloatWord returns the word of a float.
func FloatWord(f float64) Word { return Word(math.Float64bits(f)) }

// Float returns the float that w is.
func (w Word) Float() float64 { return math.Float64frombits(uint64(w)) }

// Get reads the element at the start of b.
func (t Type) Get(b []byte) Word {
	switch t {
	case U8:
		return Word(b[0])
	case U16:
		return Word(binary.LittleEndian.Uint16(b))
	case U32:
		return Word(binary.LittleEndian.Uint32(b))
	case I32:
		return Word(int32(binary.LittleEndian.Uint32(b)))
	case F32:
		return FloatWord(float64(math.Float32frombits(binary.LittleEndian.Uint32(b))))
	}
	return Word(binary.LittleEndian.Uint64(b))
}

// Put writes an element to the start of b.
func (t Type) Put(b []byte, w Word) {
	switch t {
	case U8:
		b[0] = byte(w)
	case U16:
		binary.LittleEndian.PutUint16(b, uint16(w))
	case U32, I32:
		binary.LittleEndian.PutUint32(b, uint32(w))
	case F32:
		binary.LittleEndian.PutUint32(b, math.Float32bits(float32(w.Float())))
	default:
		binary.LittleEndian.PutUint64(b, uint64(w))
	}
}

// FromNumber returns the word for f. An integer type takes only whole numbers in its range, up to 2^53.
func (t Type) FromNumber(f float64) (w Word, ok bool) {
	if t.Float() {
		return FloatWord(f), true
	}
	return Word(int64(f)), math.Abs(f) <= 1<<53 && float64(int64(f)) == f && t.Holds(int64(f))
}

// Layout says how Len elements lie in bytes: Stride bytes apart, which is at least their size.
type Layout struct {
	Type        Type
	Len, Stride int
}

// Dense reports whether there are no gaps between the elements.
func (l *Layout) Dense() bool { return l.Stride == l.Type.Size() }

// Span returns the bytes from the start of the first element to the end of the last.
func (l *Layout) Span() int {
	if l.Len == 0 {
		return 0
	}
	return (l.Len-1)*l.Stride + l.Type.Size()
}

// View is an array. Bytes has the length Span.
type View struct {
	Layout
	Bytes []byte
}

// At returns element i, counted from 0.
func (v *View) At(i int) Word { return v.Type.Get(v.Bytes[i*v.Stride:]) }

// Load reads the elements into the start of w, and returns that part.
func (v *View) Load(w []Word) []Word {
	w = w[:v.Len]
	switch b, stride := v.Bytes, v.Stride; v.Type {
	case I64, F64:
		for i := range w {
			w[i] = Word(binary.LittleEndian.Uint64(b[i*stride : i*stride+8]))
		}
	case U16:
		for i := range w {
			w[i] = Word(binary.LittleEndian.Uint16(b[i*stride : i*stride+2]))
		}
	case U32:
		i := 0
		for ; stride == 4 && len(b) >= 16 && i+4 <= len(w); i, b = i+4, b[16:] { // counters
			x, y, four := Word(binary.LittleEndian.Uint64(b)), Word(binary.LittleEndian.Uint64(b[8:])), (*[4]Word)(w[i:])
			four[0], four[1], four[2], four[3] = x&math.MaxUint32, x>>32, y&math.MaxUint32, y>>32
		}
		for w, i := w[i:], 0; i < len(w); i++ {
			w[i] = Word(binary.LittleEndian.Uint32(b[i*stride : i*stride+4]))
		}
	default:
		for i := range w {
			w[i] = v.Type.Get(b[i*stride:])
		}
	}
	return w
}

// Store writes w to the first elements.
func (v *View) Store(w []Word) {
	switch b, stride := v.Bytes, v.Stride; v.Type {
	case I64, F64:
		for ; stride == 8 && len(w) > 4 && len(b) > 32; w, b = w[4:], b[32:] { // unpacked columns
			binary.LittleEndian.PutUint64(b, uint64(w[0]))
			binary.LittleEndian.PutUint64(b[8:], uint64(w[1]))
			binary.LittleEndian.PutUint64(b[16:], uint64(w[2]))
			binary.LittleEndian.PutUint64(b[24:], uint64(w[3]))
		}
		for i, x := range w {
			binary.LittleEndian.PutUint64(b[i*stride:i*stride+8], uint64(x))
		}
	case U16:
		for i, x := range w {
			binary.LittleEndian.PutUint16(b[i*stride:i*stride+2], uint16(x))
		}
	case U32, I32:
		for i, x := range w {
			binary.LittleEndian.PutUint32(b[i*stride:i*stride+4], uint32(x))
		}
	default:
		for i, x := range w {
			v.Type.Put(b[i*stride:], x)
		}
	}
}

// Fill sets all elements to w. There must be at least one.
func (v *View) Fill(w Word) {
	if !v.Dense() {
		for i := range v.Len {
			v.Type.Put(v.Bytes[i*v.Stride:], w)
		}
		return
	}
	v.Type.Put(v.Bytes, w)
	for n := v.Stride; n < len(v.Bytes); n *= 2 {
		copy(v.Bytes[n:], v.Bytes[:n])
	}
}

// Convert turns words of one type into words of another. It returns the index of the first that does not fit, or -1. An integer
// does not fit a float if it is beyond 2^53.
func Convert(w []Word, from, to Type) int {
	switch {
	case from == to, from.Float() && to.Float():
	case from.Float():
		for i, x := range w {
			var ok bool
			if w[i], ok = to.FromNumber(x.Float()); !ok {
				return i
			}
		}
	case to.Float():
		for i, x := range w {
			if x+1<<53 > 1<<54 {
				return i
			}
			w[i] = FloatWord(float64(int64(x)))
		}
	case to != I64:
		for i, x := range w {
			if !to.Holds(int64(x)) {
				return i
			}
		}
	}
	return -1
}

// mulAdd returns x + y*z. If that does not fit, it returns the nearest int64 and false.
func mulAdd(x, y, z int64) (int64, bool) {
	high, low := bits.Mul64(uint64(y), uint64(z))
	low, carry := bits.Add64(low, uint64(x), 0)
	top := int64(high+carry) - y>>63&z - z>>63&y + x>>63
	if top != int64(low)>>63 {
		return math.MaxInt64 ^ top>>63, false
	}
	return int64(low), true
}

// Add sets a[i] to a[i] + b[i]*weight, for words of type t. It returns the index of the first result that t cannot hold, or -1.
// With saturate, such a result becomes the nearest that it can hold instead.
func Add(t Type, a, b []Word, weight Word, saturate bool) int {
	if t.Float() {
		for i := range a {
			a[i] = FloatWord(a[i].Float() + float64(b[i].Float()*weight.Float())) // the conversion forbids a fused operation
		}
		return -1
	}
	least, most := types[t].least, types[t].most
	i := 0
	if t != I64 && weight+1<<30 < 1<<31 {
		i = addSmall(a, b, weight, Word(least), Word(most-least))
	}
	for ; i < len(a); i++ {
		n, ok := mulAdd(int64(a[i]), int64(b[i]), int64(weight))
		if !ok || n < least || n > most {
			if !saturate {
				return i
			}
			n = min(max(n, least), most)
		}
		a[i] = Word(n)
	}
	return -1
}

// addSmall is Add as long as nothing comes near an overflow. It returns how many words it has done.
//
//go:noinline
func addSmall(a, b []Word, weight, least, width Word) int {
	for i, y := range b[:len(a)] {
		n := a[i] + y*weight
		if y+1<<32 >= 1<<33 || n-least > width {
			return i
		}
		a[i] = n
	}
	return len(a)
}

// Accumulate replaces each word of type t by the sum up to it, which starts at total. It returns the last sum, and the index of
// the first that t cannot hold, or -1.
func Accumulate(t Type, w []Word, total Word) (Word, int) {
	if t.Float() {
		sum := total.Float()
		for i, x := range w {
			sum += x.Float()
			w[i] = FloatWord(sum)
		}
		return FloatWord(sum), -1
	}
	for i, x := range w {
		n, ok := mulAdd(int64(total), int64(x), 1)
		if !ok || !t.Holds(n) {
			return 0, i
		}
		total, w[i] = Word(n), Word(n)
	}
	return total, -1
}

// Wide returns the type of a sum of elements of type t.
func (t Type) Wide() Type {
	if t.Float() {
		return F64
	}
	return I64
}

// Sum adds the elements to total. ok is false if integers overflow. It overwrites work, as the following functions do.
func (v *View) Sum(total Word, work []Word) (sum Word, ok bool) {
	if v.Type == F64 && v.Dense() {
		return FloatWord(total.Float() + kernel.SumFloat64(v.Bytes)), true
	}
	sum, bad := Accumulate(v.Type.Wide(), v.Load(work), total)
	return sum, bad < 0
}

// Extremes returns the smallest and the largest element. It ignores NaNs; ok is false if nothing is left.
func (v *View) Extremes(work []Word) (least, most Word, ok bool) {
	if !v.Type.Float() {
		lo, hi := int64(math.MaxInt64), int64(math.MinInt64)
		if v.Type == I64 && v.Dense() {
			lo, hi = kernel.MinMaxInt64(v.Bytes)
		} else {
			for _, x := range v.Load(work) {
				lo, hi = min(lo, int64(x)), max(hi, int64(x))
			}
		}
		return Word(lo), Word(hi), lo <= hi
	}
	lo, hi := math.Inf(1), math.Inf(-1)
	if v.Type == F64 && v.Dense() {
		lo, hi = kernel.MinMaxFloat64(v.Bytes)
	} else {
		for _, x := range v.Load(work) {
			if f := x.Float(); f == f {
				lo, hi = min(lo, f), max(hi, f)
			}
		}
	}
	return FloatWord(lo), FloatWord(hi), lo <= hi
}

// Less reports whether x < y, for words of type t.
func (t Type) Less(x, y Word) bool {
	if t.Float() {
		return x.Float() < y.Float()
	}
	return int64(x) < int64(y)
}

// Search returns the index of the first element of a sorted array that is not less than x, or Len.
func (v *View) Search(x Word) int {
	from, to := 0, v.Len
	for v.Type == F64 && from < to { // without a branch on the elements, which the CPU could not predict
		mid, less := (from+to)>>1, 0
		if Word(binary.LittleEndian.Uint64(v.Bytes[mid*v.Stride:])).Float() < x.Float() {
			less = 1
		}
		from, to = from+(mid+1-from)&-less, mid+(to-mid)&-less
	}
	for v.Type == I64 && from < to {
		mid, less := (from+to)>>1, 0
		if int64(binary.LittleEndian.Uint64(v.Bytes[mid*v.Stride:])) < int64(x) {
			less = 1
		}
		from, to = from+(mid+1-from)&-less, mid+(to-mid)&-less
	}
	for from < to {
		if mid := (from + to) / 2; v.Type.Less(v.At(mid), x) {
			from = mid + 1
		} else {
			to = mid
		}
	}
	return from
}

// Dot returns the dot product of two arrays of the same length, or with distance the square of their Euclidean distance. Two
// dense arrays of F32 are multiplied and added in that precision. work has room for both arrays.
func Dot(a, b *View, distance bool, work []Word) (sum float64) {
	if a.Type == b.Type && a.Type.Float() && a.Dense() && b.Dense() {
		switch {
		case a.Type == F32 && distance:
			return float64(kernel.SquaredDistanceFloat32(a.Bytes, b.Bytes))
		case a.Type == F32:
			return float64(kernel.DotFloat32(a.Bytes, b.Bytes))
		case distance:
			return kernel.SquaredDistanceFloat64(a.Bytes, b.Bytes)
		}
		return kernel.DotFloat64(a.Bytes, b.Bytes)
	}
	right := b.Load(work[a.Len:])
	for i, w := range a.Load(work) {
		x, y := a.Type.Number(w), b.Type.Number(right[i])
		if distance {
			x -= y
			y = x
		}
		sum += float64(x * y)
	}
	return sum
}

// Number returns the float that is nearest to a word of type t.
func (t Type) Number(w Word) float64 {
	if t.Float() {
		return w.Float()
	}
	return float64(int64(w))
}
