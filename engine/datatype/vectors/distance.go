package vectors

// Exact distances between stored vectors.

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/evald/evald/engine/reserved"
	"github.com/evald/evald/internal/kernel"
)

// Finite reports whether a vector of the right length has neither NaN nor an infinity.
func Finite(s reserved.Space, v []byte) bool {
	const exponent = 0xff << 23
	for ; s.Type == reserved.F32 && len(v) > 0; v = v[4:] {
		if binary.LittleEndian.Uint32(v)&exponent == exponent {
			return false
		}
	}
	return true
}

func component(kind byte, v []byte, i int) float64 {
	switch kind {
	case reserved.F32:
		return float64(math.Float32frombits(binary.LittleEndian.Uint32(v[4*i:])))
	case reserved.I8:
		return float64(int8(v[i]))
	}
	return float64(v[i/8]>>(i%8)&1)*2 - 1
}

func appendComponents(dst []float64, s reserved.Space, v []byte) []float64 {
	for i := range s.Dimensions {
		dst = append(dst, component(s.Type, v, i))
	}
	return dst
}

// A probe measures distances from one vector.
type probe struct {
	reserved.Space
	vector []byte
	square float64
	fast   bool // see squareOf
}

func newProbe(s reserved.Space, v []byte) probe {
	p := probe{Space: s, vector: v}
	p.square, p.fast = p.squareOf(v)
	return p
}

// squareOf returns the squared length of v. fast is false if the kernels cannot take v, because of their range.
func (p *probe) squareOf(v []byte) (square float64, fast bool) {
	switch p.Type {
	case reserved.F32:
		square = float64(kernel.DotFloat32(v, v))
		return square, square > 1e-25 && square < 1e35
	case reserved.I8:
		return float64(kernel.DotInt8(v, v)), bytes.IndexByte(v, 0x80) < 0
	}
	return float64(p.Dimensions), true
}

// distance returns NaN if v is malformed.
func (p *probe) distance(v []byte) float64 {
	if len(v) != len(p.vector) {
		return math.NaN()
	}
	square, fast := p.squareOf(v)
	var dot float64
	switch {
	case !fast || !p.fast:
		return p.portableDistance(v)
	case p.Type == reserved.Bit:
		dot = float64(p.Dimensions - 2*hamming(p.vector, v, p.Dimensions))
	case p.Type == reserved.I8:
		dot = float64(kernel.DotInt8(p.vector, v))
	case p.Metric == reserved.L2: // the difference of rounded squares would cancel
		return float64(kernel.SquaredDistanceFloat32(p.vector, v))
	default:
		dot = float64(kernel.DotFloat32(p.vector, v))
	}
	return p.byMetric(dot, p.square*square, p.square+square-2*dot)
}

func (p *probe) portableDistance(v []byte) float64 {
	var dot, own, other, l2 float64
	for i := range p.Dimensions {
		a, b := component(p.Type, p.vector, i), component(p.Type, v, i)
		dot, own, other, l2 = dot+a*b, own+a*a, other+b*b, l2+(a-b)*(a-b)
	}
	return p.byMetric(dot, own*other, l2)
}

// byMetric takes the dot product, the product of the squared lengths, and the squared Euclidean distance.
func (p *probe) byMetric(dot, squares, l2 float64) float64 {
	switch {
	case p.Metric == reserved.L2:
		return l2
	case p.Metric == reserved.InnerProduct:
		return 1 - dot
	case squares == 0:
		return 1
	}
	return min(max(1-dot/math.Sqrt(squares), 0), 2)
}

// hamming counts the differences among the first n bits.
func hamming(a, b []byte, n int) (differences int) {
	for ; n >= 64; a, b, n = a[8:], b[8:], n-64 {
		differences += bits.OnesCount64(binary.LittleEndian.Uint64(a) ^ binary.LittleEndian.Uint64(b))
	}
	for i := 0; n > 0; i, n = i+1, n-8 {
		differences += bits.OnesCount8((a[i] ^ b[i]) << max(8-n, 0))
	}
	return differences
}
