package engine

// A medium collection has outgrown Redis's small encodings, but is still one block and one row. flagOutgrown makes it answer as the hash
// table or skip list that Redis would have. Since store format 10.

const (
	flagOutgrown = flagGrown
	// maxMedium bounds the bytes that a change copies for undo, Raft and the archive. BenchmarkMediumBound shows their cost.
	maxMedium = 4 << 10
)

// fitsMedium reports whether n elements of so many bytes can be one block. limit is Redis's for the number of elements:
// a search passes at most twice as many as that allows.
func (ks *Keyspace) fitsMedium(n, limit, bytes int) bool {
	return n-limit <= limit && bytes <= ks.MaxMedium
}

// isInline reports whether the collection is in its key's block, or absent.
func (v *value) isInline() bool { return v.e == nil || !entryKind(v.e).big() }

func (v *value) outgrown() bool { return v.e != nil && entryHas(v.e, flagOutgrown) }

// setMedium is setInline for a collection that may have outgrown Redis's small encoding.
func (v *value) setMedium(k Kind, b []byte, outgrown bool) {
	if v.setInline(k, b); outgrown {
		*entryMeta(v.e) |= flagOutgrown
	}
}

// reportedKind returns the kind that stands for the encoding that e would have in Redis.
func reportedKind(e entry) Kind {
	k := entryKind(e)
	if entryHas(e, flagOutgrown) || k == kindHashTimed {
		switch k.Type() {
		case TypeHash:
			return KindHashBig
		case TypeSet:
			return KindSetBig
		case TypeZSet:
			return KindZSetBig
		}
	}
	return k
}
