package array

// Compressed columns, after Gorilla (Pelkonen and others, 2015). Modules store them, so the format never changes.
//
// A column is a byte for its codec, the number of elements as a uvarint, and a code for each element. Codes are fields as in
// bits.go, and zeros fill the last byte. Before the first element, the previous element and difference are 0.
//
//	Delta  The change of the difference between neighbours, modulo 2^64. The code is n ones, a zero unless n is 6, and the
//	       change in two's complement, in deltaWidths[n] bits.
//	XOR    The exclusive or with the previous float. The code is 0 if that is zero. Otherwise it is 1, 0 and the bits of the
//	       current window; or 1, 1, a new window's shift and its width less one in 6 bits each, and its bits.

import (
	"encoding/binary"
	"math/bits"
)

// Codec is a way to compress a column.
type Codec byte

// The codecs.
const (
	Delta Codec = 1 + iota // of I64
	XOR                    // of F64
)

// Type returns the type of the words that a codec takes and gives.
func (c Codec) Type() Type {
	if c == XOR {
		return F64
	}
	return I64
}

// MaxCodeBytes bounds the code of one element.
const MaxCodeBytes = 10

const windowBits = 12

var deltaWidths = [...]int{0, 5, 8, 12, 18, 32, 64}

type columnState struct {
	Codec        Codec
	last, delta  Word
	shift, width int
}

// Packer writes a column.
type Packer struct {
	columnState
	Out     []byte
	pending uint64
	used    int // bits of pending
}

// NewPacker begins a column of n elements, which it appends to out.
func NewPacker(out []byte, c Codec, n int) Packer {
	return Packer{columnState: columnState{Codec: c}, Out: binary.AppendUvarint(append(out, byte(c)), uint64(n))}
}

func (p *Packer) put(x uint64, width int) {
	x &= 1<<width - 1
	p.pending |= x << p.used
	if p.used += width; p.used >= 64 {
		p.Out = binary.LittleEndian.AppendUint64(p.Out, p.pending)
		p.used -= 64
		p.pending = x >> (width - p.used)
	}
}

// Add appends elements.
func (p *Packer) Add(words []Word) {
	for _, w := range words {
		if p.Codec == Delta {
			p.addChange(int64(w - p.last - p.delta))
			p.delta = w - p.last
		} else {
			p.addXOR(uint64(w ^ p.last))
		}
		p.last = w
	}
}

func (p *Packer) addChange(change int64) {
	n := 0
	for change != 0 && deltaWidths[n] <= bits.Len64(uint64(change^change>>63)) {
		n++
	}
	p.put(1<<n-1, min(n+1, len(deltaWidths)-1))
	p.put(uint64(change), deltaWidths[n])
}

func (p *Packer) addXOR(x uint64) {
	shift := bits.TrailingZeros64(x)
	switch width := bits.Len64(x) - shift; {
	case x == 0:
		p.put(0, 1)
		return
	case shift >= p.shift && shift+width <= p.shift+p.width && p.width <= width+windowBits:
		p.put(1, 2)
	default:
		p.shift, p.width = shift, width
		p.put(uint64(3|shift<<2|(width-1)<<8), 2+windowBits)
	}
	p.put(x>>p.shift, p.width)
}

// Finish returns the column.
func (p *Packer) Finish() []byte {
	return binary.LittleEndian.AppendUint64(p.Out, p.pending)[:len(p.Out)+(p.used+7)/8]
}

// Unpacker reads a column.
type Unpacker struct {
	columnState
	Len int // elements; at most 8 for each byte of input
	in  []byte
	at  int // bits
}

// NewUnpacker reads the header of the column at the start of b.
func NewUnpacker(b []byte) (u Unpacker, ok bool) {
	if len(b) == 0 || Codec(b[0]) != Delta && Codec(b[0]) != XOR {
		return u, false
	}
	n, size := binary.Uvarint(b[1:])
	if size <= 0 || n > 8*uint64(len(b)-1-size) {
		return u, false
	}
	return Unpacker{columnState: columnState{Codec: Codec(b[0])}, Len: int(n), in: b, at: 8 * (1 + size)}, true
}

// Next fills words with the next elements. It returns false if the column is cut off or has an invalid code.
func (u *Unpacker) Next(words []Word) bool {
	if u.Codec == Delta {
		u.nextDeltas(words)
	} else if !u.nextXORs(words) {
		return false
	}
	return u.Size() <= len(u.in)
}

func (u *Unpacker) nextDeltas(words []Word) {
	at, last, delta := u.at, u.last, u.delta
	for i := 0; i < len(words); {
		x := peek(u.in, at)
		if x&1 == 0 { // a regular series has long runs of this code
			n := min(bits.TrailingZeros64(x), 57, len(words)-i)
			for end := i + n; i < end; i++ {
				last += delta
				words[i] = last
			}
			at += n
			continue
		}
		n := min(bits.TrailingZeros64(^x), len(deltaWidths)-1)
		width := deltaWidths[n]
		if at += min(n+1, len(deltaWidths)-1); width == 64 {
			delta += Word(Bits(u.in, at, width))
		} else {
			delta += Word(int64(x>>(n+1)) << (64 - width) >> (64 - width))
		}
		at, last = at+width, last+delta
		words[i] = last
		i++
	}
	u.at, u.last, u.delta = at, last, delta
}

func (u *Unpacker) nextXORs(words []Word) bool {
	for i := 0; i < len(words); i++ {
		if u.width > 0 && u.width <= shortWindow {
			if i += u.shortXORs(words[i:]); i == len(words) {
				break
			}
		}
		x := peek(u.in, u.at)
		u.at++
		if x&1 != 0 {
			if u.at++; x&2 != 0 {
				u.shift, u.width, u.at = int(x>>2&63), int(x>>8&63)+1, u.at+windowBits
			}
			if u.width == 0 || u.shift+u.width > 64 {
				return false
			}
			if x = peek(u.in, u.at); u.width > 57 {
				x |= peek(u.in, u.at+32) << 32
			}
			u.last ^= Word(x << (-u.width & 63) >> (-u.width & 63) << (u.shift & 63))
			u.at += u.width
		}
		words[i] = u.last
	}
	return true
}

// shortWindow is the widest window that one load reads together with its 2-bit prefix.
const shortWindow = 55

// shortXORs is nextXORs while the windows are valid and short, and the input has 16 more bytes. It returns how many words it has filled.
func (u *Unpacker) shortXORs(words []Word) (i int) {
	in, at, last := u.in, uint(u.at), u.last
	mask, scale := uint64(1)<<(u.width&63)-1, uint64(1)<<(u.shift&63)
	for ; i < len(words) && at>>3+16 <= uint(len(in)); i++ {
		next := (*[16]byte)(in[at>>3 : at>>3+16 : at>>3+16])
		x := binary.LittleEndian.Uint64(next[:]) >> (at & 7)
		if x&3 == 3 {
			shift, width := x>>2&63, x>>8&63+1
			if width > shortWindow || shift+width > 64 {
				break
			}
			u.shift, u.width, mask, scale = int(shift), int(width), 1<<width-1, 1<<shift
			skip := at&7 + windowBits
			x = binary.LittleEndian.Uint64(next[skip>>3&3:])>>(skip&7) | 1
			at += windowBits
		}
		at++
		if x&1 != 0 {
			last ^= Word(x >> 2 & mask * scale)
			at += uint(u.width) + 1
		}
		words[i] = last
	}
	u.at, u.last = int(at), last
	return i
}

// Size returns the bytes that have been read.
func (u *Unpacker) Size() int { return (u.at + 7) / 8 }
