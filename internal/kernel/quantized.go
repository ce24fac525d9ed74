package kernel

// The inner loop of searching quantized vectors.

// DotInt8 returns the dot product of two arrays of int8. No element may be -128.
func DotInt8(a, b []byte) (sum int) {
	sameLength(len(a), len(b))
	if n := len(a); n > 0 && n <= step && n%vector == 0 { // the usual case is too short to afford nextStep
		return dotInt8Vectors(a, b)
	}
	for len(a) >= vector {
		n := nextStep(len(a), vector)
		sum += dotInt8Vectors(a[:n], b[:n])
		a, b = a[n:], b[n:]
	}
	return sum + dotInt8Portable(a, b)
}

func dotInt8Portable(a, b []byte) (sum int) {
	b = b[:len(a)]
	for i, x := range a {
		sum += int(int8(x)) * int(int8(b[i]))
	}
	return sum
}
