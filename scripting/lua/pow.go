package lua

// The operator ^ and math.pow.

import (
	"math"

	"github.com/evald/evald/internal/libm"
)

// power is C's pow, including the sign of a NaN, which tostring shows.
func power(x, y float64) float64 {
	switch {
	case y == 2:
		return x * x
	case y == 0 || x == 1:
		return 1
	case y != y || x != x && !isFinite(y):
		return x + y
	case x != x:
		if math.Signbit(x) && math.Mod(y, 2) != 0 && y == math.Trunc(y) {
			return math.Abs(x)
		}
		return x
	}
	r := libm.Pow(x, y)
	if r != r {
		return math.Copysign(r, -1)
	}
	return r
}
