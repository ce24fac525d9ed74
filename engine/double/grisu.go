package double

// Grisu2, from Florian Loitsch's "Printing Floating-Point Numbers Quickly and Accurately with Integers" (2010).

import (
	"math"
	"math/big"
	"math/bits"
	"strconv"
)

// AppendGrisu is Append with exactly the digits of Redis 7.2 and later. They read back as f, but are not always the shortest or the
// closest. It is for text that Redis has stored as a double.
func AppendGrisu(dst []byte, f float64) []byte {
	if math.IsNaN(f) || math.IsInf(f, 0) || math.Abs(f) <= 1<<62 && f == math.Trunc(f) {
		return Append(dst, f)
	}
	if f < 0 {
		dst = append(dst, '-')
	}
	number, scale := grisu(math.Abs(f))
	var buf [20]byte
	digits := strconv.AppendUint(buf[:0], number, 10)
	return appendDigits(dst, digits, scale+len(digits)-1)
}

// A power is a power of ten, rounded to mantissa × 2^exp with the top bit of mantissa set.
type power struct {
	mantissa uint64
	exp      int
}

// The digits depend on the choice of the power, so these are Redis's.
const firstPower, powerStep, powerCount = -348, 8, 87

var powers = func() []power {
	table := make([]power, powerCount)
	for i := range table {
		exact, _ := new(big.Rat).SetString("1e" + strconv.Itoa(firstPower+i*powerStep))
		rounded := new(big.Float).SetPrec(64).SetRat(exact)
		table[i].exp = rounded.MantExp(rounded) - 64
		table[i].mantissa, _ = rounded.SetMantExp(rounded, 64).Uint64()
	}
	return table
}()

// powerFor returns 10^k such that its product with a 64-bit mantissa times 2^exp has 32 to 60 bits after the point.
func powerFor(exp int) (p power, k int) {
	i := (int(-float64(exp+powerCount)*(math.Ln2/math.Ln10)) - firstPower) / powerStep
	for exp+powers[i].exp+64 < -60 {
		i++
	}
	for exp+powers[i].exp+64 > -32 {
		i--
	}
	return powers[i], firstPower + i*powerStep
}

func (p power) times(mantissa uint64) uint64 {
	hi, lo := bits.Mul64(p.mantissa, mantissa)
	return hi + lo>>63
}

// grisu returns a positive, finite f as number × 10^scale.
func grisu(f float64) (number uint64, scale int) {
	const hidden = 1 << 52
	mantissa, exp := math.Float64bits(f)%hidden, int(math.Float64bits(f)/hidden)
	if exp != 0 {
		mantissa += hidden
	}
	shift := bits.LeadingZeros64(mantissa)
	value, above := mantissa<<shift, uint64(1)<<(shift-1) // half of the way to the next double
	below := above
	if mantissa == hidden {
		below /= 2
	}
	exp = max(exp, 1) - 1075 - shift
	p, k := powerFor(exp)
	point := -(exp + p.exp + 64)

	// Every number up to width below top reads back as f, whatever the products' rounding errors. f itself is distance below top.
	top := p.times(value+above) - 1
	width, distance := top-p.times(value-below)-1, top-p.times(value)

	// Cut top to the fewest digits that stay within width. step is the value of the last digit, and rest what was cut off.
	step := uint64(1) << point
	number, rest, scale := top/step, top%step, -k
	if rest <= width {
		for number >= 10 && rest+number%10*step <= width {
			number, rest, step, scale = number/10, rest+number%10*step, step*10, scale+1
		}
	} else {
		for rest >= width {
			number, rest, width, distance, scale = number*10+rest*10/step, rest*10%step, width*10, distance*10, scale-1
		}
	}
	for rest < distance && width-rest >= step && (rest+step < distance || distance-rest > rest+step-distance) {
		number, rest = number-1, rest+step // closer to f
	}
	return number, scale
}
