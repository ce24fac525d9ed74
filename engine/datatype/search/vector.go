package search

// Vector fields, and exact distances. A vector is read from its key as little-endian float32, or float64 if that is its type.

import (
	"encoding/binary"
	"math"
	"strings"

	"github.com/evald/evald/engine/datatype/search/ann"
)

type vectorSpace struct {
	algorithm, element, metric   string
	dimensions                   int
	edges, construction, runtime int   // HNSW's M, EF_CONSTRUCTION and EF_RUNTIME; a runtime of 0 is not given
	hints                        pairs // the options of SVS-VAMANA that only FT.INFO shows
	leanVec                      bool
}

// vamana is served by an HNSW graph.
const vamana = "SVS-VAMANA"

const (
	defaultRuntime  = 64
	maxEdges        = 256
	maxConstruction = 4096
)

// graphEdges returns the M in use. Stored definitions can have any.
func (v *vectorSpace) graphEdges() int { return min(max(v.edges, 2), maxEdges) }

func (v *vectorSpace) annMetric() ann.Metric {
	return map[string]ann.Metric{"L2": ann.L2, "IP": ann.InnerProduct, "COSINE": ann.Cosine}[v.metric]
}

// candidates reads the value of EF_RUNTIME.
func candidates(a *args) int {
	return int(min(max(a.float("EF_RUNTIME", math.MaxInt64), 1), math.MaxInt32))
}

func vectorSearch(approximate bool) string {
	if approximate {
		return "approximate"
	}
	return "exact"
}

func parseVectorSpace(a *args) vectorSpace {
	v := vectorSpace{algorithm: a.oneOf("vector algorithm", "FLAT", "HNSW", vamana), edges: 16, construction: 200}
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
		case "EF_RUNTIME":
			v.runtime = candidates(&list)
		case "EPSILON", "INITIAL_CAP", "BLOCK_SIZE": // range queries are exact, and memory grows as needed
			list.float(option, math.MaxInt64)
		default:
			if v.algorithm != vamana || !v.parseVamanaOption(option, &list) {
				unsupported("vector option", option)
			}
		}
	}
	if v.hints.has("reduce") && !v.leanVec {
		fail("ERR REDUCE needs a COMPRESSION of the kind LeanVec")
	}
	if v.element == "" || v.dimensions == 0 || v.metric == "" {
		fail("ERR a VECTOR field needs TYPE, DIM and DISTANCE_METRIC")
	}
	return v
}

func (v *vectorSpace) parseVamanaOption(option string, a *args) bool {
	hint := func(x value) {
		if name := strings.ToLower(option); !v.hints.has(name) {
			v.hints = append(v.hints, name, x)
		}
	}
	switch option {
	case "GRAPH_MAX_DEGREE": // the lowest level has 2 * M links
		v.edges = (a.count(option) + 1) / 2
	case "CONSTRUCTION_WINDOW_SIZE":
		v.construction = a.count(option)
	case "SEARCH_WINDOW_SIZE":
		v.runtime = candidates(a)
	case "COMPRESSION": // codes always have 8 bits, as in Redis without Intel's library
		given := *a
		v.leanVec = strings.HasPrefix(a.oneOf(option, "LVQ4", "LVQ8", "LVQ4X4", "LVQ4X8", "LEANVEC4X8", "LEANVEC8X8"), "LEANVEC")
		hint(given[0])
	case "REDUCE", "TRAINING_THRESHOLD":
		hint(a.count(option))
	default:
		return false
	}
	return true
}

func (v *vectorSpace) wide() bool { return v.element == "FLOAT64" }

func (v *vectorSpace) append(dst []byte, x float64) []byte {
	if v.wide() {
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(x))
	}
	return binary.LittleEndian.AppendUint32(dst, math.Float32bits(float32(x)))
}

// fromBlob converts a client's vector to float32 or float64.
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

func (v *vectorSpace) decode(dst []float64, s string) []float64 {
	wide := v.wide()
	for i := range v.dimensions {
		dst = append(dst, component(s, i, wide))
	}
	return dst
}

// A probe is the vector of a query.
type probe struct {
	field  *field
	vector []float64
	norm   float64 // squared
	name   string  // of the distance in results, or ""

	runtime int                // EF_RUNTIME, or 0
	policy  string             // HYBRID_POLICY, or ""
	known   map[uint32]float64 // distances, by term
}

func newProbe(f *field, blob string) *probe {
	p := &probe{field: f, known: map[uint32]float64{}}
	p.vector = f.vector.decode(make([]float64, 0, f.vector.dimensions), f.vector.fromBlob(blob))
	for _, x := range p.vector {
		p.norm += x * x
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
