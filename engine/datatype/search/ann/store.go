// Package ann finds the vectors that may be nearest to a query, without holding the vectors themselves.
//
// A Store has a code of one byte per dimension for each vector, and the length of its rounding error. That bounds the true distance
// from both sides, so a caller that computes exact distances only where the bounds leave doubt gets exact results. A Graph is an
// HNSW graph over the same codes.
//
// One goroutine owns a Store. Others may call Query.Bounds for slots that it does not remove meanwhile.
package ann

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"sync/atomic"

	"github.com/evald/evald/internal/kernel"
)

// Metric says how distances are measured.
type Metric int

const (
	L2           Metric = iota // the square of the Euclidean distance
	InnerProduct               // 1 minus the dot product
	Cosine                     // 1 minus the cosine
)

// A Slot names a vector of a Store. It is never 0, and is used again after Remove.
type Slot = uint32

const (
	chunkSlots = 64
	sampleSize = 32 // vectors from which the center is chosen
)

// A Store holds the codes of vectors that have the same number of dimensions.
type Store struct {
	metric     Metric
	dimensions int
	stride     int // bytes of a code
	chunks     atomic.Pointer[[][]byte]

	// Codes describe the difference from center, so that what all vectors have in common costs no precision.
	center []float64 // nil until there were sampleSize vectors
	offset float64   // the length of center
	sample map[Slot][]float64

	owners  []uint32 // by slot; 0: removed
	free    []Slot
	live    int
	uncoded map[Slot]bool
	graph   *Graph
	scratch []float64
}

// NewStore returns an empty store.
func NewStore(metric Metric, dimensions int) *Store {
	s := &Store{metric: metric, dimensions: dimensions, stride: headerSize + (dimensions+31)&^31, owners: []uint32{0},
		sample: map[Slot][]float64{}, uncoded: map[Slot]bool{}}
	s.chunks.Store(new([][]byte))
	return s
}

// A code is a header of four float32s, followed by an int8 for each dimension.
type code []byte

const headerSize = 16

func (c code) header(i int) float64 {
	return float64(math.Float32frombits(binary.LittleEndian.Uint32(c[4*i:])))
}

func (c code) scale() float64  { return c.header(0) } // of the int8s
func (c code) square() float64 { return c.header(1) } // the squared length of what they stand for
func (c code) error() float64  { return c.header(2) } // the length of the rounding error; +Inf: there is no code
func (c code) bias() float64   { return c.header(3) } // its share of separation

func (c code) setHeader(scale, square, err, bias float64) {
	for i, x := range [...]float64{scale, square, err, bias} {
		binary.LittleEndian.PutUint32(c[4*i:], math.Float32bits(float32(x)))
	}
}

func (c code) dot(other code) float64 {
	return c.scale() * other.scale() * float64(kernel.DotInt8(c[headerSize:], other[headerSize:]))
}

// separation estimates a quantity that grows with the distance.
func (c code) separation(other code) float32 {
	return float32(c.bias() + other.bias() - 2*c.dot(other))
}

func (s *Store) code(slot Slot) code {
	at := int(slot%chunkSlots) * s.stride
	return (*s.chunks.Load())[slot/chunkSlots][at : at+s.stride]
}

// Len returns the number of vectors.
func (s *Store) Len() int { return s.live }

// Owner returns what Add was given for a slot, or 0 after Remove.
func (s *Store) Owner(slot Slot) uint32 { return s.owners[slot] }

// Memory estimates the bytes in use.
func (s *Store) Memory() int {
	each := s.stride + 4
	if s.graph != nil {
		each += 4*s.graph.width(0) + 32
	}
	return s.live*each + s.SampleMemory()
}

// SampleMemory returns the part of Memory that is freed once the store has enough vectors to choose its center.
func (s *Store) SampleMemory() int { return 8 * s.dimensions * len(s.sample) }

// Add stores the code of v, which it does not keep. If owner is 0, the slot is its own owner.
func (s *Store) Add(owner uint32, v []float64) Slot {
	slot := s.allocate()
	s.owners[slot] = cmp.Or(owner, slot)
	s.live++
	if s.center != nil {
		s.place(slot, s.normalized(v))
		return slot
	}
	s.code(slot).setHeader(0, 0, math.Inf(1), 0)
	s.uncoded[slot] = true
	if v = s.normalized(v); largest(v) <= maxComponent {
		s.sample[slot] = slices.Clone(v)
	}
	if len(s.sample) == sampleSize {
		s.chooseCenter()
	}
	return slot
}

func (s *Store) allocate() Slot {
	if len(s.free) == 0 && s.graph != nil {
		s.free = s.graph.takeUnlinked()
	}
	if n := len(s.free) - 1; n >= 0 {
		slot := s.free[n]
		s.free = s.free[:n]
		return slot
	}
	slot := Slot(len(s.owners))
	s.owners = append(s.owners, 0)
	if chunks := *s.chunks.Load(); int(slot/chunkSlots) == len(chunks) {
		chunks = append(chunks, make([]byte, chunkSlots*s.stride))
		s.chunks.Store(&chunks)
	}
	return slot
}

// EndSample gives codes to the vectors of a store that is still too small for that, so that its graph can link them.
func (s *Store) EndSample() {
	if len(s.sample) > 0 {
		s.chooseCenter()
	}
}

// chooseCenter takes the median of each dimension, which outliers do not move.
func (s *Store) chooseCenter() {
	s.center = make([]float64, s.dimensions)
	column := make([]float64, 0, sampleSize)
	slots := make([]Slot, 0, sampleSize)
	for slot := range s.sample {
		slots = append(slots, slot)
	}
	slices.Sort(slots)
	vectors := make([][]float64, len(slots))
	for i, slot := range slots {
		vectors[i] = s.sample[slot]
	}
	for i := range s.center {
		column = column[:0]
		for _, v := range vectors {
			column = append(column, v[i])
		}
		slices.Sort(column)
		s.center[i] = column[len(column)/2]
	}
	s.offset, s.sample = math.Sqrt(dot(s.center, s.center)), nil
	for i, slot := range slots {
		delete(s.uncoded, slot)
		s.place(slot, vectors[i])
	}
}

func (s *Store) place(slot Slot, v []float64) {
	switch {
	case !s.encode(s.code(slot), v, true):
		s.uncoded[slot] = true
	case s.graph != nil:
		s.graph.enqueue(slot)
	}
}

// Remove deletes a vector.
func (s *Store) Remove(slot Slot) {
	s.owners[slot] = 0
	s.live--
	if s.graph != nil && !s.uncoded[slot] {
		s.graph.remove(slot)
		return
	}
	delete(s.uncoded, slot)
	delete(s.sample, slot)
	s.free = append(s.free, slot)
}

// normalized returns a copy of v that is valid until the next call. For Cosine it has the length 1, or contains NaN.
func (s *Store) normalized(v []float64) []float64 {
	s.scratch = append(s.scratch[:0], v...)
	if s.metric == Cosine {
		length := math.Sqrt(dot(v, v))
		if length < minComponent || length > maxComponent {
			length = math.NaN()
		}
		for i := range v {
			s.scratch[i] /= length
		}
	}
	return s.scratch
}

// A vector whose largest component is outside this range gets no code: its header would leave the range of float32.
const (
	minComponent = 1e-15
	maxComponent = 1e15
)

// encode overwrites v, and reports whether it has a code.
func (s *Store) encode(c code, v []float64, centered bool) bool {
	if centered {
		for i, x := range s.center {
			v[i] -= x
		}
	}
	most := largest(v)
	if !(most <= maxComponent) || most != 0 && most < minComponent {
		c.setHeader(0, 0, math.Inf(1), 0)
		return false
	}
	scale := float64(float32(max(most, minComponent) / 127))
	var square, err float64
	for i, x := range v {
		n := math.RoundToEven(x / scale)
		c[headerSize+i] = byte(int8(n))
		square, err = square+n*n, err+(x-n*scale)*(x-n*scale)
	}
	square *= scale * scale
	bias := square
	if s.metric == InnerProduct {
		bias = -2 * dot(s.center, v)
	}
	// The additions cover the rounding of the subtraction and of the header.
	c.setHeader(scale, square, math.Sqrt(err)*1.001+1e-12*s.offset+1e-30, bias)
	return true
}

// largest returns the largest magnitude in v, or NaN if it has one.
func largest(v []float64) (most float64) {
	for _, x := range v {
		if x = math.Abs(x); x > most || x != x {
			most = x
		}
	}
	return most
}

func dot(a, b []float64) (sum float64) {
	for i, x := range a {
		sum += x * b[i]
	}
	return sum
}

// A Query is a vector that is compared with those of a Store.
type Query struct {
	store  *Store
	code   code
	length float64 // for InnerProduct: of the vector
	base   float64 // for InnerProduct: its distance to the center
}

// Query prepares v. It returns nil if codes say nothing about v: the store is still small, or v is extreme or has no direction.
func (s *Store) Query(v []float64) *Query {
	if s.center == nil {
		return nil
	}
	q := &Query{store: s, code: make(code, s.stride), length: math.Sqrt(dot(v, v)), base: 1 - dot(v, s.center)}
	if !s.encode(q.code, s.normalized(v), s.metric != InnerProduct) {
		return nil
	}
	return q
}

// slack covers the rounding of headers, and of a distance to float32.
const slack = 1e-6

// Bounds returns limits of the distance to a vector. They are -Inf and +Inf for one without a code, whose distance may be NaN.
func (q *Query) Bounds(slot Slot) (lo, hi float64) {
	a, b := q.code, q.store.code(slot)
	if math.IsInf(b.error(), 1) {
		return math.Inf(-1), math.Inf(1)
	}
	product := a.dot(b)
	if q.store.metric == InnerProduct {
		length := math.Sqrt(b.square())
		doubt := q.length*b.error() + a.error()*length + slack*(1+q.length*(length+q.store.offset))
		return q.base - product - doubt, q.base - product + doubt
	}
	squares := a.square() + b.square()
	square, err := squares-2*product, a.error()+b.error()
	lo = max(0, math.Sqrt(max(0, square-slack*squares))-err)
	hi = math.Sqrt(square+slack*squares) + err
	if q.store.metric == Cosine {
		return lo*lo/2 - slack, hi*hi/2 + slack
	}
	return lo * lo * (1 - slack), hi*hi*(1+slack) + 1e-37
}

// Prefetch speeds up a later Bounds.
func (q *Query) Prefetch(slot Slot) { kernel.Prefetch(q.store.code(slot)) }

// separation orders codes by their distance to the query.
func (q *Query) separation(c code) float32 {
	if q.store.metric == InnerProduct {
		return float32(-q.code.dot(c))
	}
	return q.code.separation(c)
}

// resolves reports whether rounding errors are small compared with the distance to a vector, so that codes can rank what is nearer.
func (q *Query) resolves(slot Slot) bool {
	c := q.store.code(slot)
	err := q.code.error() + c.error()
	return q.store.metric == InnerProduct || 4*err*err < float64(q.code.separation(c))
}
