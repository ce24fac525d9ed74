package dict

// PrefetchBatch is the most keys that Prefetch takes.
const PrefetchBatch = 16

// Prefetch brings the buckets and entries of keys into the CPU cache, and leaves their hashes as hints. The loads of each pass are
// independent, so their cache misses overlap, which those of successive lookups do not. The result means nothing: it keeps the loads
// in the code.
//
//go:noinline
func (d *Dict) Prefetch(keys [][]byte) (sum uint64) {
	if d.used == 0 {
		return 0
	}
	if d.hints == nil {
		d.hints = new(hints)
	}
	var buckets [PrefetchBatch]*bucket
	var probes [PrefetchBatch]uint64
	for i, key := range keys {
		hash := d.hashKey.Sum(key)
		d.hints.put(key, hash)
		buckets[i], probes[i] = d.bucket(d.home(hash)), probeOf(hash)
	}
	for i := range keys {
		probes[i] = buckets[i].match(probes[i])
	}
	for i := range keys {
		if b := buckets[i]; probes[i] != 0 {
			sum += uint64(d.keyLen(b.slots[slotOf(probes[i])]))
		} else if b.chained() {
			sum += b.child().ctrl
		}
	}
	return sum
}
