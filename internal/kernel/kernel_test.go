package kernel

import (
	"bytes"
	"encoding/binary"
	"hash/crc64"
	"math"
	"math/bits"
	"math/rand/v2"
	"testing"

	"golang.org/x/sys/cpu"
)

// shapes calls f with every length up to three blocks at every alignment, and with lengths around the end of a step.
func shapes(f func(r *rand.Rand, n, offset int)) {
	r := rand.New(rand.NewPCG(1, 2))
	for n := range 3*block + 1 {
		for offset := range vector {
			f(r, n, offset)
		}
	}
	for _, n := range []int{4096, 16384, step - 1, step, step + 1, step + vector, 2*step + block + vector + 12} {
		f(r, n, r.IntN(vector))
	}
}

// versions runs f with the portable code, and then with the vector code if the CPU has it.
func versions(f func()) {
	has := cpu.X86.HasAVX2
	defer func() { cpu.X86.HasAVX2 = has }()
	cpu.X86.HasAVX2 = false
	f()
	cpu.X86.HasAVX2 = has
	f()
}

// filled returns n bytes at an offset in their array, with a vector of spare capacity.
func filled(n, offset int, word func() uint64) []byte {
	b := make([]byte, offset, offset+n+vector+8)
	for len(b) < offset+n+vector {
		b = binary.LittleEndian.AppendUint64(b, word())
	}
	return b[offset : offset+n : offset+n+vector]
}

// writes checks that f makes want of a copy of dst, and leaves the bytes after it alone.
func writes(t *testing.T, name string, dst, want []byte, f func(dst []byte)) {
	t.Helper()
	before := bytes.Clone(dst[:cap(dst)])
	versions(func() {
		f(dst)
		if !bytes.Equal(dst, want) || !bytes.Equal(dst[len(dst):cap(dst)], before[len(dst):]) {
			t.Fatalf("%s of %d bytes is wrong (AVX2: %v)", name, len(dst), cpu.X86.HasAVX2)
		}
		copy(dst, before)
	})
}

func TestBits(t *testing.T) {
	ops := []struct {
		name string
		all  func(dst, a, b []byte)
		one  func(x, y byte) byte
	}{
		{"And", And, func(x, y byte) byte { return x & y }},
		{"Or", Or, func(x, y byte) byte { return x | y }},
		{"Xor", Xor, func(x, y byte) byte { return x ^ y }},
		{"AndNot", AndNot, func(x, y byte) byte { return x &^ y }},
		{"Not", func(dst, a, _ []byte) { Not(dst, a) }, func(x, _ byte) byte { return ^x }},
	}
	shapes(func(r *rand.Rand, n, offset int) {
		a, b, dst := filled(n, offset, r.Uint64), filled(n, r.IntN(vector), r.Uint64), filled(n, r.IntN(vector), r.Uint64)
		want := make([]byte, n)
		for _, op := range ops {
			for i := range want {
				want[i] = op.one(a[i], b[i])
			}
			writes(t, op.name, dst, want, func(dst []byte) { op.all(dst, a, b) })
			writes(t, op.name+" in place", a, want, func(a []byte) { op.all(a, a, b) })
		}
		count := 0
		for _, x := range a {
			count += bits.OnesCount8(x)
		}
		versions(func() {
			if got, full := PopCount(a), PopCount(bytes.Repeat([]byte{255}, n)); got != count || full != 8*n {
				t.Fatalf("PopCount of %d bytes = %d and %d, want %d and %d", n, got, full, count, 8*n)
			}
		})
	})
}

func TestRegisters(t *testing.T) {
	shapes(func(r *rand.Rand, n, offset int) {
		n &^= 3
		mask := []uint64{0, 0x07, 0x3f, 0xff}[r.IntN(4)] * 0x0101010101010101
		registers := filled(n, offset, func() uint64 { return r.Uint64() & mask })
		packed := filled(n/4*3, r.IntN(vector), r.Uint64)
		merged, repacked := make([]byte, n), make([]byte, len(packed))
		var want [64]int
		for i, v := range registers {
			for bit := range 6 {
				at := 6*i + bit
				merged[i] |= packed[at/8] >> (at % 8) & 1 << bit
				repacked[at/8] |= v >> bit & 1 << (at % 8)
			}
			merged[i] = max(merged[i], v)
			if v < 64 {
				want[v]++
			}
		}
		writes(t, "MergeRegisters", registers, merged, func(dst []byte) { MergeRegisters(dst, packed) })
		writes(t, "PackRegisters", packed, repacked, func(dst []byte) { PackRegisters(dst, registers) })
		versions(func() {
			var got [64]int
			if CountRegisters(&got, registers); got != want {
				t.Fatalf("CountRegisters of %d = %v, want %v", n, got, want)
			}
		})
	})
}

func TestIntegers(t *testing.T) {
	shapes(func(r *rand.Rand, n, offset int) {
		a := filled(n, offset, r.Uint64)
		want := [3]int64{0, math.MaxInt64, math.MinInt64}
		for i := 0; i+8 <= n; i += 8 {
			x := int64(binary.LittleEndian.Uint64(a[i:]))
			want = [3]int64{want[0] + x, min(want[1], x), max(want[2], x)}
		}
		versions(func() {
			lo, hi := MinMaxInt64(a)
			if got := [3]int64{SumInt64(a), lo, hi}; got != want {
				t.Fatalf("sum, min and max of %d bytes = %v, want %v", n, got, want)
			}
		})
	})
}

// floats returns a source of words that hold one float64 or two float32s.
func floats(size int, next func() float64) func() uint64 {
	if size == 8 {
		return func() uint64 { return math.Float64bits(next()) }
	}
	return func() uint64 {
		return uint64(math.Float32bits(float32(next())))<<32 | uint64(math.Float32bits(float32(next())))
	}
}

// awkward returns numbers whose sums round, and in some arrays special values.
func awkward(r *rand.Rand) func() float64 {
	special := []float64{math.NaN(), -math.NaN(), math.Inf(1), math.Inf(-1), 0, math.Copysign(0, -1), 5e-324, 1e-44, math.MaxFloat64}
	share := []int{0, 0, 2, 100}[r.IntN(4)]
	special = special[r.IntN(len(special)):]
	special = special[:1+r.IntN(len(special))]
	return func() float64 {
		if r.IntN(100) < share {
			return special[r.IntN(len(special))]
		}
		return math.Ldexp(r.NormFloat64(), r.IntN(8))
	}
}

func TestSums(t *testing.T) {
	dot, distance := func(x, y float64) float64 { return x * y }, func(x, y float64) float64 { return (x - y) * (x - y) }
	for _, c := range []struct {
		name string
		size int
		all  func(a, b []byte) float64
		one  func(x, y float64) float64
	}{
		{"SumFloat64", 8, func(a, _ []byte) float64 { return SumFloat64(a) }, func(x, _ float64) float64 { return x }},
		{"DotFloat64", 8, DotFloat64, dot},
		{"SquaredDistanceFloat64", 8, SquaredDistanceFloat64, distance},
		{"DotFloat32", 4, func(a, b []byte) float64 { return float64(DotFloat32(a, b)) }, dot},
		{"SquaredDistanceFloat32", 4, func(a, b []byte) float64 { return float64(SquaredDistanceFloat32(a, b)) }, distance},
	} {
		shapes(func(r *rand.Rand, n, offset int) {
			small := floats(c.size, func() float64 { return float64(r.IntN(15) - 7) }) // their sums are exact
			a, b, want := filled(n, offset, small), filled(n, r.IntN(vector), small), 0.0
			for i := 0; i+c.size <= n; i += c.size {
				if c.size == 8 {
					want += c.one(load[float64](a[i:]), load[float64](b[i:]))
				} else {
					want += c.one(float64(load[float32](a[i:])), float64(load[float32](b[i:])))
				}
			}
			x, y := filled(n, offset, floats(c.size, awkward(r))), filled(n, r.IntN(vector), floats(c.size, awkward(r)))
			var results []uint64
			versions(func() {
				if got := c.all(a, b); got != want {
					t.Fatalf("%s of %d bytes = %v, want %v", c.name, n, got, want)
				}
				results = append(results, math.Float64bits(c.all(x, y)))
			})
			if results[0] != results[1] {
				t.Fatalf("%s of %d bytes depends on the CPU: %x", c.name, n, results)
			}
		})
	}
}

func TestMinMaxFloat(t *testing.T) {
	shapes(func(r *rand.Rand, n, offset int) {
		a := filled(n, offset, floats(8, awkward(r)))
		wantLo, wantHi := math.Inf(1), math.Inf(-1)
		for i := 0; i+8 <= n; i += 8 {
			if x := load[float64](a[i:]); x == 0 {
				wantLo, wantHi = min(wantLo, 0), max(wantHi, 0)
			} else if !math.IsNaN(x) {
				wantLo, wantHi = min(wantLo, x), max(wantHi, x)
			}
		}
		versions(func() {
			if lo, hi := MinMaxFloat64(a); math.Float64bits(lo) != math.Float64bits(wantLo) || math.Float64bits(hi) != math.Float64bits(wantHi) {
				t.Fatalf("MinMaxFloat64 of %d bytes = %v, %v, want %v, %v", n, lo, hi, wantLo, wantHi)
			}
		})
	})
}

func TestCRC64(t *testing.T) {
	ecma, table := NewCRC64(crc64.ECMA), crc64.MakeTable(crc64.ECMA)
	if got := NewCRC64(0x95ac9329ac4bc9b5).Update(0, []byte("123456789")); got != 0xe9c6d914c4b8d9ca {
		t.Errorf("the check value of Redis's CRC is %x", got)
	}
	shapes(func(r *rand.Rand, n, offset int) {
		b, before := filled(n, offset, r.Uint64), r.Uint64()
		want := ^crc64.Update(^before, table, b)
		versions(func() {
			if got := ecma.Update(before, b); got != want {
				t.Fatalf("CRC of %d bytes = %x, want %x", n, got, want)
			}
		})
	})
}

func TestNoAllocations(t *testing.T) {
	if n := testing.AllocsPerRun(10, func() {
		var a [256]byte
		var histogram [64]int
		Xor(a[:], a[:], a[:])
		CountRegisters(&histogram, a[:PopCount(a[:])+128])
		DotFloat32(a[:], a[:])
		MinMaxFloat64(a[:])
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkKernels(b *testing.B) {
	r := rand.New(rand.NewPCG(1, 2))
	x, y := filled(16384, 1, floats(4, r.Float64)), filled(16384, 2, floats(4, r.Float64))
	dst, registers := make([]byte, len(x)), make([]byte, len(x))
	for i := range registers {
		registers[i] = byte(3 + bits.TrailingZeros32(r.Uint32()))
	}
	for name, f := range map[string]func(){
		"And":      func() { And(dst, x, y) },
		"PopCount": func() { PopCount(x) },
		"Merge":    func() { MergeRegisters(dst, x[:12288]) },
		"Count":    func() { CountRegisters(new([64]int), registers) },
		"Sum":      func() { SumFloat64(x) },
		"Dot32":    func() { DotFloat32(x, y) },
	} {
		versions(func() {
			b.Run(name+map[bool]string{false: "/portable", true: "/avx2"}[cpu.X86.HasAVX2], func(b *testing.B) {
				b.SetBytes(int64(len(x)))
				for b.Loop() {
					f()
				}
			})
		})
	}
}

func TestDotInt8(t *testing.T) {
	shapes(func(r *rand.Rand, n, offset int) {
		a, b, want := filled(n, offset, r.Uint64), filled(n, r.IntN(vector), r.Uint64), 0
		extreme := r.IntN(4) == 0
		for i := range a {
			if extreme || a[i] == 128 || b[i] == 128 {
				a[i], b[i] = 129, 127
			}
			want += int(int8(a[i])) * int(int8(b[i]))
		}
		versions(func() {
			if Prefetch(a); DotInt8(a, b) != want {
				t.Fatalf("DotInt8 of %d bytes = %d, want %d", n, DotInt8(a, b), want)
			}
		})
	})
}
