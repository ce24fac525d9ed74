package search

// Vectors. An index holds them as little-endian float32, or float64 if that is their type. Search is always exact.

import (
	"encoding/binary"
	"math"
	"strings"
)

type vectorSpace struct {
	algorithm, element, metric string
	dimensions                 int
	edges, construction        int // of HNSW, only for FT.INFO
}

func parseVectorSpace(a *args) vectorSpace {
	v := vectorSpace{algorithm: a.oneOf("vector algorithm", "FLAT", "HNSW"), edges: 16, construction: 200}
	for list := a.list("VECTOR"); list.more(); {
		switch option := list.keyword("VECTOR"); option {
		case "TYPE":
			v.element = list.oneOf("vector type", "FLOAT32", "FLOAT64", "FLOAT16", "BFLOAT16", "INT8", "UINT8")
		case "DIM":
			v.dimensions = list.integer(option, 1, maxDimensions)
		case "DISTANCE_METRIC":
			v.metric = list.oneOf(option, "L2", "IP", "COSINE")
		case "M":
			v.edges = list.count(option)
		case "EF_CONSTRUCTION":
			v.construction = list.count(option)
		case "EF_RUNTIME", "EPSILON", "INITIAL_CAP", "BLOCK_SIZE": // an exact search meets any accuracy
			list.float(option, math.MaxInt64)
		default:
			unsupported("vector option", option)
		}
	}
	if v.element == "" || v.dimensions == 0 || v.metric == "" {
		fail("ERR a VECTOR field needs TYPE, DIM and DISTANCE_METRIC")
	}
	return v
}

func (v *vectorSpace) wide() bool { return v.element == "FLOAT64" }

func (v *vectorSpace) append(dst []byte, x float64) []byte {
	if v.wide() {
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(x))
	}
	return binary.LittleEndian.AppendUint32(dst, math.Float32bits(float32(x)))
}

// fromBlob converts a client's vector to the form in the index.
func (v *vectorSpace) fromBlob(blob string) string {
	size := 4
	switch {
	case v.wide():
		size = 8
	case strings.HasSuffix(v.element, "16"):
		size = 2
	case strings.HasSuffix(v.element, "8"):
		size = 1
	}
	if len(blob) != size*v.dimensions {
		fail("ERR the vector has %d bytes, but the field needs %d", len(blob), size*v.dimensions)
	}
	if size >= 4 {
		return blob
	}
	out := make([]byte, 0, 4*v.dimensions)
	for ; blob != ""; blob = blob[size:] {
		x := float64(blob[0])
		switch v.element {
		case "INT8":
			x = float64(int8(blob[0]))
		case "BFLOAT16":
			x = float64(math.Float32frombits(uint32(blob[0])<<16 | uint32(blob[1])<<24))
		case "FLOAT16":
			x = halfFloat(uint32(blob[0]) | uint32(blob[1])<<8)
		}
		out = v.append(out, x)
	}
	return string(out)
}

func halfFloat(h uint32) float64 {
	bits := h&0x8000<<16 | h&0x7fff<<13
	if h&0x7c00 == 0x7c00 { // infinity or NaN
		bits |= 0x7f800000
	}
	return float64(math.Float32frombits(bits)) * 0x1p112 // the difference of the exponents' biases
}

func component(s string, i int, wide bool) float64 {
	if wide {
		return math.Float64frombits(binary.LittleEndian.Uint64([]byte(s[8*i : 8*i+8])))
	}
	return float64(math.Float32frombits(binary.LittleEndian.Uint32([]byte(s[4*i : 4*i+4]))))
}

// A probe is the vector of a query.
type probe struct {
	field  *field
	vector []float64
	norm   float64 // squared
	name   string  // of the distance in results, or ""
}

func newProbe(f *field, blob string) *probe {
	p, s := &probe{field: f, vector: make([]float64, f.vector.dimensions)}, f.vector.fromBlob(blob)
	for i := range p.vector {
		x := component(s, i, f.vector.wide())
		p.vector[i], p.norm = x, p.norm+x*x
	}
	return p
}

func (p *probe) distance(s string) float64 {
	var sum, norm float64
	wide, metric := p.field.vector.wide(), p.field.vector.metric
	if metric == "L2" {
		for i, x := range p.vector {
			d := x - component(s, i, wide)
			sum += d * d
		}
	} else {
		for i, x := range p.vector {
			y := component(s, i, wide)
			sum, norm = sum+x*y, norm+y*y
		}
		if metric == "COSINE" {
			sum /= math.Sqrt(norm * p.norm)
		}
		sum = 1 - sum
	}
	if wide {
		return sum
	}
	return float64(float32(sum))
}
