package intset

// Names of earlier releases.

// Random returns one of the integers. The set must not be empty.
//
// Deprecated: use At.
func Random(b []byte, rnd func() uint64) int64 { return At(b, int(rnd()%uint64(Len(b)))) }
