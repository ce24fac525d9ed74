package compact

// Names of earlier releases.

// InsertIntBefore is InsertBefore for an integer.
//
// Deprecated: use InsertBefore.
func InsertIntBefore(b []byte, off int, v int64) []byte {
	it := intItem(v)
	return splice(b, off, 0, &it)
}

// ReplaceFloat is Replace for a float.
//
// Deprecated: use Delete and InsertFloatBefore.
func ReplaceFloat(b []byte, off int, f float64) []byte {
	it := floatItem(f)
	return splice(b, off, after(b, off)-off, &it)
}
