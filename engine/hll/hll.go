// Package hll is Redis's HyperLogLog: a string that estimates how many distinct elements were added to it.
//
// The string is "HYLL", an encoding byte, three unused bytes, the cached cardinality (8 bytes LE, top bit
// set when it is out of date) and 16384 registers, either dense (6 bits each) or sparse (run lengths,
// sparse.go). All bytes are exactly those that Redis writes, since GET shows them and DUMP carries them.
//
// Functions that change a string return it, as append does. They change it in place where its capacity
// allows. The caller owns it.
package hll

import (
	"encoding/binary"
	"errors"
	"math/bits"

	"github.com/evald/evald/internal/kernel"
	"github.com/evald/evald/internal/murmur"
)

const (
	precision  = 14
	hashBits   = 64 - precision
	registers  = 1 << precision
	regBits    = 6
	regMax     = 1<<regBits - 1
	headerSize = 16
	denseSize  = headerSize + registers*regBits/8

	encDense  = 0
	encSparse = 1
)

// DenseSize is the length of a dense HyperLogLog.
const DenseSize = denseSize

// DefaultSparseMax is Redis's hll-sparse-max-bytes.
const DefaultSparseMax = 3000

// ErrCorrupt says that a string with a HyperLogLog header has impossible registers.
var ErrCorrupt = errors.New("hll: corrupt registers")

// New returns an empty HyperLogLog.
func New() []byte {
	h := make([]byte, headerSize, headerSize+2)
	copy(h, "HYLL")
	h[4] = encSparse
	return appendZeros(h, registers)
}

// Valid reports whether a string has the header and size of a HyperLogLog. Registers are checked as they
// are read.
func Valid(h []byte) bool {
	if len(h) < headerSize || string(h[:4]) != "HYLL" {
		return false
	}
	return h[4] == encSparse || h[4] == encDense && len(h) == denseSize
}

// Dense reports whether h has the dense encoding.
func Dense(h []byte) bool { return h[4] == encDense }

// Add adds an element. It keeps the sparse encoding up to sparseMax bytes. changed reports whether a
// register grew.
func Add(h, element []byte, sparseMax int) (out []byte, changed bool, err error) {
	index, count := pattern(element)
	return set(h, index, count, sparseMax)
}

// Covers reports whether adding the elements would leave h unchanged. h must be dense.
func Covers(h []byte, elements [][]byte) bool {
	for _, e := range elements {
		if index, count := pattern(e); register(h, index) < count {
			return false
		}
	}
	return true
}

func set(h []byte, index int, count byte, sparseMax int) ([]byte, bool, error) {
	if Dense(h) {
		if register(h, index) >= count {
			return h, false, nil
		}
		setRegister(h, index, count)
		Invalidate(h)
		return h, true, nil
	}
	return setSparse(h, index, count, sparseMax)
}

// Cached returns the cached cardinality; ok is false if it is out of date.
func Cached(h []byte) (n uint64, ok bool) {
	n = binary.LittleEndian.Uint64(h[8:])
	return n, n>>63 == 0
}

// SetCached stores the cardinality.
func SetCached(h []byte, n uint64) { binary.LittleEndian.PutUint64(h[8:], n) }

// Invalidate marks the cached cardinality as out of date.
func Invalidate(h []byte) { h[15] |= 0x80 }

// Count estimates the number of distinct elements added to h. It ignores the cached cardinality.
func Count(h []byte) (uint64, error) {
	var histogram [regMax + 1]int
	if Dense(h) {
		var u Union
		kernel.MergeRegisters(u.max[:], h[headerSize:denseSize])
		return u.Count(), nil
	}
	total := 0
	for p := headerSize; p < len(h); p++ {
		op := h[p]
		run := int(op&runMask(op)) + 1
		if isLongZeros(op) {
			if p++; p == len(h) {
				return 0, ErrCorrupt
			}
			run = int(op&0x3F)<<8 + int(h[p]) + 1
		}
		total += run
		histogram[valueOf(op)] += run
	}
	if total != registers {
		return 0, ErrCorrupt
	}
	return estimate(&histogram), nil
}

// ToDense returns h in the dense encoding, with the same cache.
func ToDense(h []byte) ([]byte, error) {
	if Dense(h) {
		return h, nil
	}
	dense := make([]byte, denseSize)
	copy(dense, h[:headerSize])
	dense[4] = encDense
	index := 0
	ok := eachRun(h, func(value byte, n int) bool {
		if value == 0 {
			index += n
			return true
		}
		if index+n > registers {
			return false
		}
		for range n {
			setRegister(dense, index, value)
			index++
		}
		return true
	})
	if !ok || index != registers {
		return h, ErrCorrupt
	}
	return dense, nil
}

// A Union is the merge of any number of HyperLogLogs, one register per byte. The zero value is empty.
type Union struct {
	max   [registers]byte
	dense bool
}

// Add merges h into u.
func (u *Union) Add(h []byte) error {
	if Dense(h) {
		u.dense = true
		kernel.MergeRegisters(u.max[:], h[headerSize:denseSize])
		return nil
	}
	index := 0
	ok := eachRun(h, func(value byte, n int) bool {
		if value == 0 {
			index += n
			return true
		}
		if index+n > registers {
			return false
		}
		for range n {
			u.max[index] = max(u.max[index], value)
			index++
		}
		return true
	})
	if !ok || index != registers {
		return ErrCorrupt
	}
	return nil
}

// Count estimates the number of distinct elements in the union.
func (u *Union) Count() uint64 {
	var histogram [regMax + 1]int
	kernel.CountRegisters(&histogram, u.max[:])
	return estimate(&histogram)
}

// Registers returns the value of every register.
func (u *Union) Registers() []byte { return u.max[:] }

// Store raises the registers of h to those of u and invalidates its cache. For PFMERGE, h is the
// destination, or New if that does not exist. The result is dense if any part of the union was.
func (u *Union) Store(h []byte, sparseMax int) ([]byte, error) {
	var err error
	if u.dense {
		if h, err = ToDense(h); err != nil {
			return h, err
		}
	}
	for i := 0; i < registers && !Dense(h); i++ {
		if i%8 == 0 && binary.NativeEndian.Uint64(u.max[i:]) == 0 {
			i += 7
		} else if v := u.max[i]; v != 0 {
			if h, _, err = setSparse(h, i, v, sparseMax); err != nil {
				return h, err
			}
		}
	}
	if Dense(h) {
		merged := u.max
		kernel.MergeRegisters(merged[:], h[headerSize:denseSize])
		kernel.PackRegisters(h[headerSize:denseSize], merged[:])
	}
	Invalidate(h)
	return h, nil
}

// register reads the dense register i, which may straddle two bytes.
func register(h []byte, i int) byte {
	p, shift := headerSize+i*regBits/8, uint(i*regBits%8)
	v := h[p] >> shift
	if shift > 8-regBits {
		v |= h[p+1] << (8 - shift)
	}
	return v & regMax
}

func setRegister(h []byte, i int, v byte) {
	p, shift := headerSize+i*regBits/8, uint(i*regBits%8)
	h[p] = h[p]&^(regMax<<shift) | v<<shift
	if shift > 8-regBits {
		h[p+1] = h[p+1]&^(regMax>>(8-shift)) | v>>(8-shift)
	}
}

// pattern hashes an element. It returns the element's register, and the length of its run of zero bits with
// the closing 1.
func pattern(element []byte) (index int, count byte) {
	hash := murmur.Sum64A(element, 0xadc83b19)
	index = int(hash & (registers - 1))
	hash = hash>>precision | 1<<hashBits
	return index, byte(bits.TrailingZeros64(hash) + 1)
}
