package search

// Estimates of the memory that indexes are about to take. The server counts it before it admits a write, because a write that takes
// the room of a build gets that build stopped (memory.go). The loop runs this file.

import (
	"math"
	"math/bits"
)

// Pending says what unfinished index work means for the next write.
type Pending struct {
	// Reserved is the bytes that builds still need. Writes must leave them free.
	Reserved int64
	// Wait is set if the write may or may not fit, and a bounded amount of work by Step will tell.
	Wait bool
}

const (
	// Queued keys may take the server this share above maxmemory. Without that, every write to a full cache would wait for the previous one.
	queueShare = 64
	// unknownDocument is the bytes that a key is assumed to add to an empty index.
	unknownDocument = 1 << 10

	// A build has an estimate once it has scanned so many keys, or added so many bytes.
	minSampleKeys, minSampleBytes = 256, 256 << 10
	// The estimate is reliable after the index's share of either of these. They bound the wait of a write.
	fullSampleKeys, fullSampleBytes = 64 << 10, 16 << 20
)

// A scanPoint says how far a build has come. It scans in hash order, so the keys behind it are a random sample.
type scanPoint struct {
	share float64 // of the hash space. Unlike a share of the keys, it stays valid while other keys come and go
	bytes int64   // that the scan has added
	docs  int     // likewise
}

// A forecast extrapolates the growth of an index.
type forecast struct {
	// The first documents cost the most, because all their terms are new. So only the growth since from counts: at least the latest half.
	at, from, nextFrom scanPoint

	newKeys  int   // in the queue, without a document
	keyBytes int64 // that a queued key has recently added, on average
}

// addScanned notes a step of the scan, which has led to that cursor of PeekKeys.
func (f *forecast) addScanned(cursor uint64, bytes int64, docs int) {
	f.at = scanPoint{float64(bits.Reverse64(cursor)) / math.MaxUint64, f.at.bytes + max(0, bytes), f.at.docs + max(0, docs)}
	if f.at.share >= 2*f.nextFrom.share {
		f.from, f.nextFrom = f.nextFrom, f.at
	}
}

func (f *forecast) addQueued(bytes int64) { f.keyBytes = (7*f.keyBytes + max(0, bytes)) / 8 }

// unbuilt estimates the bytes that the rest of a build will add. It errs upwards by two standard deviations of the sample's
// size, because writers keep what a low estimate has once given them.
func (f *forecast) unbuilt() int64 {
	if f.at.share <= f.from.share {
		return 0
	}
	margin := 1 + 2/math.Sqrt(float64(max(1, f.at.docs-f.from.docs)))
	return int64(margin * float64(f.at.bytes-f.from.bytes) * (1 - f.at.share) / (f.at.share - f.from.share))
}

// unindexed estimates the bytes that the queued keys will add. Most changes of a document add none.
func (ix *index) unindexed() int64 {
	document := int64(unknownDocument)
	if ix.docs.count > 0 {
		document = ix.contentMemory() / int64(ix.docs.count)
	}
	return max(int64(ix.forecast.newKeys)*document, int64(len(ix.queue))*ix.forecast.keyBytes)
}

// sampled reports whether a build has an estimate, and whether that is reliable enough to refuse writes or to evict keys.
func (cat *Catalog) sampled(ix *index) (estimated, reliable bool) {
	at, n := ix.forecast.at, len(cat.indexes)
	estimated = ix.scanned >= minSampleKeys || at.bytes >= minSampleBytes
	return estimated, estimated && (ix.scanned >= fullSampleKeys/n || at.bytes >= int64(fullSampleBytes/n))
}

// Pending takes time in proportion to the number of indexes, apart from a rare check of the backlog, and does not allocate. It is empty
// without maxmemory and on a follower.
func (cat *Catalog) Pending() (p Pending) {
	var queued int64
	building, unknown := false, false
	for _, ix := range cat.indexes {
		if len(ix.queue) > 0 {
			queued += ix.unindexed()
		}
		building = building || ix.building
		unknown = unknown || len(ix.queue) > 0 || ix.building && cat.unestimated(ix)
	}
	if !unknown {
		cat.backlog = backlog{}
	}
	if !unknown && !building || cat.Room == nil {
		return p
	}
	room := cat.Room()
	if room.Limit == 0 || room.Follower {
		cat.backlog = backlog{}
		return p
	}
	if building {
		p = cat.pendingBuilds(room)
	}
	// Indexing the queue replaces this estimate by a fact, so it never refuses a write.
	p.Wait = p.Wait || queued > room.Limit/queueShare && room.Used+p.Reserved+queued > room.Limit
	p.Wait = p.Wait || unknown && cat.overtaken(room, p.Reserved)
	return p
}

func (cat *Catalog) pendingBuilds(room Room) (p Pending) {
	free := room.Limit - room.Used
	var doubtful int64
	for _, ix := range cat.indexes {
		if !ix.building {
			continue
		}
		estimated, reliable := cat.sampled(ix)
		if !estimated && !cat.ks.HasSuspended() { // Step does not run during a preemption, which may last long
			p.Wait = true
		}
		need := ix.forecast.unbuilt()
		if !ix.established && need/2 > free && (reliable || room.Policy != "") {
			continue // it will be stopped, or keys will be evicted for it, whatever happens to the writes
		}
		if cat.limit(room, ix) == room.Limit { // no allowance absorbs an error of the estimate
			need += (ix.memory() + need) / 16
		}
		if p.Reserved += need; !reliable {
			doubtful += need
		}
	}
	if doubtful > 0 && p.Reserved+doubtful > free { // a small sample may be wrong by half
		return Pending{Wait: true}
	}
	return p
}
