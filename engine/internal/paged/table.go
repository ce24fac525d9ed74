package paged

import (
	"math/bits"
	"slices"

	"github.com/evald/evald/internal/siphash"
)

const (
	maxLoad = 6  // a bucket splits while there are more records per bucket than this, and folds below half of it
	group   = 32 // records whose cache misses overlap
)

// table finds records by name. Like package dict it uses linear hashing, and grows and shrinks by one bucket at a time.
type table struct {
	store
	buckets  Array[bucket]
	overflow Array[bucket]
	hashKey  *siphash.Key
	used     int
	staged   *[]Ref // records that wait for Index
	mask     uint32 // 2^level - 1, where 2^level <= buckets < 2^(level+1)
	depth    uint32 // upper bound of the overflow buckets in a chain
	newDepth uint32 // the same for the chains that were split at this level
	paused   uint32 // iterations in progress: no Ref changes its slot
	hand     uint32 // the page at which compaction looks next
}

// Len returns the number of elements.
func (t *table) Len() int { return t.used }

// SetHashKey gives an empty table its key, which is otherwise random. Tables with the same key scan in the same order.
func (t *table) SetHashKey(key *siphash.Key) { t.hashKey = key }

// HashKey returns the table's key.
func (t *table) HashKey() *siphash.Key { return t.hashKey }

func (t *table) hash(name []byte) uint64 { return t.hashKey.Sum(name) }

// home returns the first bucket of the chain for a hash.
func (t *table) home(hash uint64) uint32 {
	i := uint32(hash) & (t.mask<<1 | 1)
	beyond := uint32((int64(t.buckets.Len()) - 1 - int64(i)) >> 63) // a branch would be unpredictable
	return i &^ (beyond &^ t.mask)
}

// find returns the slot and body of the record with the name, or a nil bucket. The hash is valid if the table has buckets.
func (t *table) find(name []byte) (b *bucket, slot int, body []byte, hash uint64) {
	if t.buckets.Len() == 0 {
		return nil, 0, nil, 0
	}
	hash = t.hash(name)
	for b = t.buckets.At(t.home(hash)); b != nil; b = t.next(b) {
		for m := b.match(tagOf(hash)); m != 0; m &= m - 1 {
			rec := t.from(b.ref(slotOf(m)))
			if v, w := uvarint(rec); string(rec[w:w+v>>1]) == string(name) {
				return b, slotOf(m), rec[w+len(name):], hash
			}
		}
	}
	return nil, 0, nil, hash
}

// insert links a new record, whose hash is from find.
func (t *table) insert(hash uint64, r Ref) {
	if t.buckets.Len() == 0 {
		t.Reserve(1)
		name, _ := t.record(r)
		hash = t.hash(name)
	}
	t.put(t.home(hash), tagOf(hash), r)
	t.used++
	if t.paused == 0 && t.used > maxLoad*t.buckets.Len() {
		t.split()
	}
}

// unlink takes the record with the name out of the table. The caller must free it before the next compaction.
func (t *table) unlink(name []byte) (r Ref, body []byte, ok bool) {
	b, i, body, hash := t.find(name)
	if b == nil {
		return 0, nil, false
	}
	r = b.ref(i)
	b.clear(i)
	t.used--
	if t.paused == 0 {
		if head := t.buckets.At(t.home(hash)); head.next != 0 {
			t.tighten(head, b, i)
		}
		for i := 0; i < 2 && t.mask > 0 && 2*t.used < maxLoad*t.buckets.Len(); i++ {
			t.fold()
		}
	}
	return r, body, true
}

// split adds a bucket, and divides the chain at the split point between its own bucket and the new one.
func (t *table) split() {
	added := t.buckets.Push(&t.mem)
	var buf [group]Ref
	refs := t.drain(buf[:0], added&t.mask)
	if added == t.mask<<1|1 {
		t.mask = added
	}
	t.prefetch(refs)
	for _, r := range refs {
		name, _ := t.record(r)
		hash := t.hash(name)
		t.put(t.home(hash), tagOf(hash), r)
	}
	if added == t.mask { // every chain was split. Names that arrive in the order of a scan make long ones, which would slow random for good
		t.depth, t.newDepth = t.newDepth, 0
	}
}

// fold moves the last chain to the one from which it was split.
func (t *table) fold() {
	last := uint32(t.buckets.Len() - 1)
	if last == t.mask {
		t.mask, t.newDepth = t.mask>>1, t.depth
	}
	head := t.buckets.At(last)
	for b := *head; ; {
		for m := b.occupied(); m != 0; m &= m - 1 {
			t.put(last&t.mask, b.tag(slotOf(m)), b.ref(slotOf(m)))
		}
		if head.next == 0 {
			break
		}
		b = *t.next(head)
		t.dropNext(head)
	}
	t.buckets.Pop(&t.mem)
}

// prefetch loads records into the CPU cache, so that the misses overlap. The result only keeps the loads in the code.
//
//go:noinline
func (t *table) prefetch(refs []Ref) (sum int) {
	for _, r := range refs {
		sum += int(t.pages.At(r.page()).b[r.offset()])
	}
	return sum
}

// hashGroup hashes the names of up to group records, and prefetches their buckets.
//
//go:noinline
func (t *table) hashGroup(refs []Ref, hashes *[group]uint64) (sum uint64) {
	var heads [group]*bucket
	for i, r := range refs {
		name, _ := t.record(r)
		hashes[i] = t.hash(name)
		heads[i] = t.buckets.At(t.home(hashes[i]))
	}
	for _, b := range heads[:len(refs)] {
		sum += b.tags
	}
	return sum
}

// Reserve sizes the table for n elements in all.
func (t *table) Reserve(n int) {
	want := (n + maxLoad - 1) / maxLoad
	if want <= t.buckets.Len() || t.paused > 0 {
		return
	}
	if t.hashKey == nil {
		t.hashKey = new(siphash.RandomKey())
	}
	t.buckets.Grow(want, &t.mem)
	if t.used == 0 {
		t.buckets.setLen(want)
		t.mask, t.newDepth = 1<<(bits.Len(uint(want))-1)-1, t.depth
		t.overflow.Grow(want/6, &t.mem) // about the least that a full table needs
	}
	for t.buckets.Len() < want {
		t.split()
	}
}

// stage notes a new record for Index. If Reserve has made space, it links each group while its records are in the CPU cache.
func (t *table) stage(r Ref) {
	if t.staged == nil {
		t.staged = new(make([]Ref, 0, group))
	}
	switch n := len(*t.staged); {
	case n < cap(*t.staged):
	case t.used+n <= maxLoad*t.buckets.Len():
		t.linkStaged()
	default:
		*t.staged = slices.Grow(*t.staged, n)
	}
	*t.staged = append(*t.staged, r)
}

func (t *table) linkStaged() {
	var hashes [group]uint64
	for refs := range slices.Chunk(*t.staged, group) {
		t.hashGroup(refs, &hashes)
		for i, r := range refs {
			t.put(t.home(hashes[i]), tagOf(hashes[i]), r)
		}
	}
	t.used += len(*t.staged)
	*t.staged = (*t.staged)[:0]
}

// Index enters the staged elements into the table. Between Stage and Index, only Stage, Reserve and MemUsage may be called.
func (t *table) Index() {
	if t.staged == nil {
		return
	}
	t.Reserve(t.used + len(*t.staged))
	t.linkStaged()
	t.staged = nil
	t.trim()
}

// clone copies the pages as they are, so all Refs hold for the copy.
func (t *table) clone(yield func(bytes int)) table {
	c := *t
	c.paused = 0
	c.buckets, c.overflow, c.pages = t.buckets.Clone(yield), t.overflow.Clone(yield), t.pages.Clone(yield)
	for i := range uint32(c.pages.Len()) {
		p := c.pages.At(i)
		p.b = clonePage(p.b, yield)
	}
	return c
}
