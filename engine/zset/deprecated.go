package zset

// Names of earlier releases.

// SeekLex returns a cursor at the first member that is not below min or, with exclusive, above it.
// All scores must be equal.
//
// Deprecated: use Seek with a rank.
func (z *ZSet) SeekLex(min []byte, exclusive bool) Cursor {
	return z.Seek(z.RankOfLex(min, exclusive))
}

// SeekScore returns a cursor at the first member with a score of at least min or, with exclusive, above min.
//
// Deprecated: use Seek with a rank.
func (z *ZSet) SeekScore(min float64, exclusive bool) Cursor {
	return z.Seek(z.RankOfScore(min, exclusive))
}
