package persistence

// An estimate of the live data in the tables, by key range.
//
// Pebble knows how large its tables are, but not how much of them later rows have replaced. The store therefore keeps a sample of the
// live rows. Flushes and the first load pick a row every so many bytes, and the row then stands for those bytes. A flush that
// overwrites or deletes a sampled row removes it from the sample. What the tables hold beyond the sample's sum is garbage.
//
// Edits count as garbage, because most replace bytes of a row. Those that fill an empty row do not. So they are sampled too, without a
// weight, and get the bytes that the other samples do not explain after the next compaction.
//
// The estimate only decides when to compact. A wrong one can waste disk space or writes, but cannot lose data.

import (
	"bytes"
	"math/rand/v2"
	"runtime"
	"slices"
	"sort"
	"sync"
)

const (
	wantedSamples = 8192 // gives the total to about 1%
	minInterval   = 256  // bytes of rows between two samples
	maxSampleKey  = 128  // bytes that a sample keeps of a key
	rowOverhead   = 8    // what a table stores for a row besides its key and value
)

// A sample is a live row, or a piece of one.
type sample struct {
	at      []byte // where it lies in the tables: key, or the key of the piece
	key     []byte // the beginning of the row's key
	keySize int
	hash    uint32 // rowHash of the whole key
	size    int    // of the row's value
	weight  int64  // bytes of tables that it stands for
	pending int64  // the weight of an edit, until a compaction has merged it
	flush   int64  // how many flushes preceded it
}

// A sampler picks samples from the rows that one goroutine writes or reads.
type sampler struct {
	interval int64
	left     int64 // bytes until the next sample
	taken    []sample
}

// newSampler returns a sampler for a store that has about so many bytes of rows.
func newSampler(total int64) sampler {
	interval := max(total/wantedSamples, minInterval)
	return sampler{interval: interval, left: 1 + rand.Int64N(interval)}
}

// add counts n bytes of a table, which lie at at, and belong to the row with a key and a value of size bytes.
func (s *sampler) add(at []byte, n int, key []byte, size int) {
	if s.left -= int64(len(at) + n + rowOverhead); s.left > 0 {
		return
	}
	var weight int64
	for ; s.left <= 0; weight += s.interval {
		s.left += s.interval/2 + rand.Int64N(s.interval+1) // a fixed step could follow a pattern in the rows
	}
	prefix := func(b []byte) []byte { return bytes.Clone(b[:min(len(b), maxSampleKey)]) }
	s.taken = append(s.taken, sample{at: prefix(at), key: prefix(key), keySize: len(key), hash: rowHash(key), size: size, weight: weight})
}

// addEdit is add for an operand of n bytes.
func (s *sampler) addEdit(key []byte, n int) {
	before := len(s.taken)
	if s.add(key, n, key, n); len(s.taken) > before {
		last := &s.taken[before]
		last.weight, last.pending = 0, last.weight
	}
}

// compress scales samples by a compression ratio. Above 1, the ratio would count the fixed cost of a small table as live data.
func compress(samples []sample, ratio float64) {
	for i := range samples {
		samples[i].weight = int64(float64(samples[i].weight) * min(ratio, 1))
	}
}

// liveRows is the sample of a store.
type liveRows struct {
	// mu is held from an ingestion until the sample reflects it, so its holder sees tables and a sample that agree. It can be
	// held during a sync, so neither the event loop nor the committer may take it.
	mu      sync.Mutex
	samples []sample // in the order of at
	known   bool     // false from the opening of a store with rows until its first load
}

// within returns the samples from <= at < to. A nil to is the end.
func (l *liveRows) within(from, to []byte) []sample {
	search := func(key []byte) int {
		i, _ := slices.BinarySearchFunc(l.samples, key, func(s sample, key []byte) int { return bytes.Compare(s.at, key) })
		return i
	}
	if to == nil {
		return l.samples[search(from):]
	}
	return l.samples[search(from):search(to)]
}

func weightOf(samples []sample) (sum int64) {
	for i := range samples {
		sum += samples[i].weight
	}
	return sum
}

func pendingOf(samples []sample) (sum int64) {
	for i := range samples {
		sum += samples[i].pending
	}
	return sum
}

// calibrate corrects the samples from <= at < to of the first so many flushes, whose rows a compaction has merged into that many bytes.
// estimate was their weight before. A weight assumes that its row compresses like the rest of its table. Without the correction, rows that
// compress less would look like garbage for ever.
func (l *liveRows) calibrate(from, to []byte, flushes, estimate, bytes int64) {
	samples, pending := l.within(from, to), int64(0)
	for i := range samples {
		if samples[i].flush <= flushes {
			pending += samples[i].pending
		}
	}
	filled := min(max(bytes-estimate, 0), pending) // the bytes that edits have added
	for i := range samples {
		if s := &samples[i]; s.flush <= flushes {
			s.weight = int64(float64(s.weight)*float64(bytes-filled)/float64(max(estimate, 1)) +
				float64(s.pending)*float64(filled)/float64(max(pending, 1)))
			s.pending = 0
		}
	}
	l.samples = slices.DeleteFunc(l.samples, func(s sample) bool { return s.weight+s.pending == 0 })
}

// remove drops the samples that the rows and the disjoint, ordered range deletes of a flushed buffer replace.
func (l *liveRows) remove(w *writeBuffer, ranges []keyRange) {
	l.samples = slices.DeleteFunc(l.samples, func(s sample) bool {
		r := w.findSample(&s)
		return r != nil && !r.isEdit() || covers(ranges, s.key)
	})
}

// add adds samples, and merges neighbours if there are too many.
func (l *liveRows) add(samples []sample) {
	slices.SortStableFunc(samples, func(a, b sample) int { return bytes.Compare(a.at, b.at) })
	old := len(l.samples)
	l.samples = append(l.samples, samples...)
	for i, s := range slices.Backward(samples) { // a merge, because sorting all of them takes milliseconds
		at := sort.Search(old, func(j int) bool { return bytes.Compare(l.samples[j].at, s.at) > 0 })
		copy(l.samples[at+i+1:], l.samples[at:old])
		l.samples[at+i], old = s, at
	}
	if len(l.samples) <= 2*wantedSamples {
		return
	}
	enough, kept := (weightOf(l.samples)+pendingOf(l.samples))/wantedSamples, l.samples[:1]
	for _, s := range l.samples[1:] {
		last := &kept[len(kept)-1]
		sum, pending := last.weight+s.weight, last.pending+s.pending
		if last.weight+last.pending > enough || s.weight+s.pending > enough {
			kept = append(kept, s)
			continue
		}
		if rand.Int64N(sum+1) < s.weight || sum == 0 && rand.IntN(2) == 0 {
			*last = s
		}
		last.weight, last.pending = sum, pending
	}
	clear(l.samples[len(kept):])
	l.samples = kept
}

// findSample is find for a sampled row, of whose key only the beginning is known.
func (w *writeBuffer) findSample(s *sample) record {
	for i, mask := int(s.hash), len(w.index)-1; w.rows > 0 && w.index[i&mask] != 0; i++ {
		if slot := w.index[i&mask]; uint32(slot>>32) == s.hash {
			if r := w.record(uint32(slot)); len(r.key()) == s.keySize && bytes.HasPrefix(r.key(), s.key) {
				return r
			}
		}
	}
	return nil
}

// shrinkage estimates by how many bytes a flush of the active buffer would lower the live data in the tables.
func (t *Tables) shrinkage() (freed int64) {
	l, a := &t.live, &t.applier
	l.mu.Lock()
	defer l.mu.Unlock()
	a.mu.Lock()
	ranges := a.active.ranges // only ever appended to
	a.mu.Unlock()
	ranges = newCoverage(ranges).union()
	for samples := range slices.Chunk(l.samples, 256) { // commits wait for a.mu
		a.mu.Lock()
		for i := range samples {
			s := &samples[i]
			if r := a.active.findSample(s); covers(ranges, s.key) || r != nil && r.length() == valueDeleted {
				freed += s.weight
			} else if r != nil && !r.isEdit() {
				value, _ := a.active.value(r)
				freed += int64(float64(s.weight) * float64(max(s.size-len(value), 0)) / float64(s.keySize+s.size))
			}
		}
		a.mu.Unlock()
		runtime.Gosched() // or this goroutine would take the mutex again before a waiting commit wakes up
	}
	return freed
}
