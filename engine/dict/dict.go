// Package dict is the hash table of the keyspace and of every big collection.
//
// Shape: linear hashing over 64-byte buckets. A bucket is one cache line: a control word (one flag byte and
// seven one-byte tags) and seven entry pointers. When it overflows, its last pointer becomes one to a child
// bucket.
//
// The table grows and shrinks by one bucket at a time: the bucket at the split point divides in two, or the
// last bucket folds into its partner. So there is never a second table, a long pause, or a jump in memory.
// The table takes about 13 bytes for each entry at every size. Buckets live in pages of 512, which are
// allocated and freed one by one.
//
// Go's collector follows every pointer of a table, which takes seconds for 10 million entries. It does not look
// into a weak table, whose entries are kept alive by others.
//
// An entry is one block of bytes without pointers, made by make([]byte); the key's length is a little-endian
// uint32 at keyOff-4 and the key follows at keyOff. What else the block holds is the caller's business.
package dict

import (
	"encoding/binary"
	"math/bits"
	"unsafe"

	"github.com/evald/evald/internal/siphash"
)

// Entry points at the first byte of an entry's block. The dict keeps the block alive unless it is weak. It never writes to it.
type Entry = unsafe.Pointer

const (
	pageBits   = 9
	pageSize   = 1 << pageBits // buckets in a full page: 32 KB, which Go allocates without loss
	pageMask   = pageSize - 1
	maxSpare   = 8              // child buckets kept for reuse
	growLoad   = slotsPerBucket // split while there are more entries per bucket than this
	bucketSize = int(unsafe.Sizeof(bucket{}))
)

// Dict is a hash table of entries. The zero value is not usable; see New.
type Dict struct {
	hashKey *siphash.Key
	keyOff  int
	weak    bool
	used    int
	n       uint64 // buckets in use; mask+1 <= n < 2*(mask+1), or 0 while nothing was ever inserted
	mask    uint64 // 2^level - 1; buckets below n-(mask+1) are already split for the next level
	pages   []page
	*lookups

	depth    int       // upper bound of the buckets in any chain
	newDepth int       // the same for the chains that were split at this level
	children int       // child buckets in chains
	spare    []*bucket // child buckets in none
	paused   int       // iterations in progress: no bucket is split, folded or compacted
}

// New returns an empty dict of entries whose key starts keyOff (>= 4) bytes into the block.
func New(keyOff int) *Dict {
	if keyOff < 4 {
		panic("dict: key offset leaves no room for the key's length")
	}
	return &Dict{hashKey: new(siphash.RandomKey()), keyOff: keyOff, depth: 1, lookups: new(lookups)}
}

// NewWeak returns an empty dict that does not keep its entries alive. An entry must live until it has left the table.
func NewWeak(keyOff int) *Dict {
	d := New(keyOff)
	d.weak = true
	return d
}

// SetHashKey replaces the random key of an empty dict. Dicts with the same key scan in the same order.
func (d *Dict) SetHashKey(key *siphash.Key) { d.hashKey, d.missed.size = key, 0 }

// Len returns the number of entries.
func (d *Dict) Len() int { return d.used }

// Key returns the key of e: a view into its block, not a copy.
func (d *Dict) Key(e Entry) []byte {
	n := d.keyLen(e)
	if n == 0 {
		return nil // a pointer to the end of the block could point into the next one
	}
	return unsafe.Slice((*byte)(unsafe.Add(e, d.keyOff)), n)
}

func (d *Dict) keyLen(e Entry) int {
	return int(binary.LittleEndian.Uint32((*[4]byte)(unsafe.Add(e, d.keyOff-4))[:]))
}

func (d *Dict) equal(e Entry, key []byte) bool {
	n := d.keyLen(e)
	if n != len(key) {
		return false
	}
	return n == 0 || string(unsafe.Slice((*byte)(unsafe.Add(e, d.keyOff)), n)) == string(key)
}

func (d *Dict) bucket(i uint64) *bucket { return &d.pages[i>>pageBits].buckets[i&pageMask] }

// home returns the number of the bucket in which the chain of a hash starts.
func (d *Dict) home(hash uint64) uint64 {
	i := hash & (d.mask<<1 | 1)
	if i >= d.n {
		i &= d.mask
	}
	return i
}

// Find returns the entry with the key, or nil.
func (d *Dict) Find(key []byte) Entry {
	if s := d.FindSlot(key); s != nil {
		return *s
	}
	return nil
}

// FindSlot returns where the table holds the entry with the key, or nil. The caller may store another block
// with the same key there. The pointer is valid until the next Insert, Replace, Delete, Reserve or Clear.
func (d *Dict) FindSlot(key []byte) *Entry {
	if d.used == 0 {
		return nil
	}
	if s := d.recent; s != nil && d.equal(*s, key) {
		return s
	}
	if d.hints != nil {
		if hash, ok := d.hints.take(key); ok {
			if s := d.search(key, hash); s != nil {
				return s
			}
		}
	}
	if d.missed.is(key) {
		return d.search(key, d.missed.hash)
	}
	hash := d.hashKey.Sum(key)
	s := d.search(key, hash)
	if s == nil {
		d.missed.set(key, hash)
	}
	return s
}

// search returns the slot of key in the chain of hash, or nil.
func (d *Dict) search(key []byte, hash uint64) *Entry {
	b, probe := d.bucket(d.home(hash)), probeOf(hash)
	for {
		for m := b.match(probe); m != 0; m &= m - 1 {
			s := &b.slots[slotOf(m)]
			if d.equal(*s, key) {
				d.recent, d.recentHash, d.recentNote = s, hash, 0
				return s
			}
		}
		if !b.chained() {
			return nil
		}
		b = b.child()
	}
}

// Insert adds e, whose key must not be in the dict.
func (d *Dict) Insert(e Entry) {
	d.recent = nil
	if d.n == 0 {
		d.addBucket()
	}
	key, hash := d.Key(e), d.missed.hash
	if !d.missed.is(key) {
		hash = d.hashKey.Sum(key)
	}
	d.put(d.home(hash), tagOf(hash), e)
	d.used++
	if d.paused == 0 {
		// Two at a time, so that growth deferred by a long iteration is made up for.
		for i := 0; i < 2 && uint64(d.used) > growLoad*d.n; i++ {
			d.split()
		}
	}
}

// InsertAll adds entries whose keys are not in the dict. In a large table nearly every slot is a cache
// miss. Where room has been Reserved, InsertAll fetches the slots of a group together, which takes a
// quarter of the time of as many Inserts.
func (d *Dict) InsertAll(entries []Entry) {
	const group = 32
	var tags, free, homes [group]uint64
	d.recent = nil
	for len(entries) > 0 {
		n := min(len(entries), group)
		if d.n == 0 || uint64(d.used+n) > growLoad*d.n { // a split moves entries: a slot found before it would be wrong
			for _, e := range entries[:n] {
				d.Insert(e)
			}
			entries = entries[n:]
			continue
		}
		for i, e := range entries[:n] {
			hash := d.hashKey.Sum(d.Key(e))
			homes[i], tags[i] = d.home(hash), tagOf(hash)
		}
		for i, h := range homes[:n] {
			free[i] = d.bucket(h).vacant() // none of these loads waits for another
		}
		for i, e := range entries[:n] {
			b := d.bucket(homes[i])
			if m := free[i] & b.vacant(); m != 0 {
				b.set(slotOf(m), tags[i], e)
			} else {
				d.put(homes[i], tags[i], e)
			}
		}
		d.used += n
		entries = entries[n:]
	}
}

// Replace stores e under key, which must be e's own key. It returns the entry that e replaces, or nil.
func (d *Dict) Replace(key []byte, e Entry) (old Entry) {
	if s := d.FindSlot(key); s != nil {
		old, *s = *s, e
		return old
	}
	d.Insert(e)
	return nil
}

// Delete removes and returns the entry with the key, or returns nil.
func (d *Dict) Delete(key []byte) Entry {
	slot := d.FindSlot(key)
	if slot == nil {
		return nil
	}
	d.recent, d.missed.size = nil, 0 // the hash key of an empty dict may change
	home, probe := d.home(d.recentHash), probeOf(d.recentHash)
	for b := d.bucket(home); ; b = b.child() {
		for m := b.match(probe); m != 0; m &= m - 1 {
			i := slotOf(m)
			if &b.slots[i] != slot {
				continue
			}
			e := *slot
			b.clear(i)
			d.used--
			if d.paused == 0 {
				d.tighten(home, b, i)
				for i := 0; i < 2 && d.n > 1 && 2*uint64(d.used) < growLoad*d.n; i++ {
					d.fold()
				}
			}
			return e
		}
		if !b.chained() {
			panic("dict: a slot is not in the chain of its hash")
		}
	}
}

// Reserve makes room for n entries in all, so that inserting them never splits a bucket.
func (d *Dict) Reserve(n int) {
	d.recent = nil
	want := uint64(n+growLoad-1) / growLoad
	if d.used > 0 {
		for d.paused == 0 && d.n < want {
			d.split()
		}
		return
	}
	if len(d.pages) == 0 && want > 1 {
		d.pages = append(d.pages, page{buckets: d.make(int(min(want, pageSize)))[:0]})
	}
	d.newDepth = d.depth
	for d.n < want {
		d.addBucket()
	}
}

// MemUsage returns the bytes that the table takes, without the entries and without lookups, which does not grow with them.
func (d *Dict) MemUsage() int {
	buckets := d.children + len(d.spare)
	if last := len(d.pages) - 1; last >= 0 {
		buckets += last*pageSize + cap(d.pages[last].buckets)
	}
	size := int(unsafe.Sizeof(*d)) + cap(d.pages)*int(unsafe.Sizeof(page{})) + buckets*bucketSize
	if d.weak {
		size += 8 * d.children
	}
	return size
}

// Random returns an entry, each with the same probability, or nil if the dict is empty. It draws (bucket,
// position) pairs until one is taken; about four draws on average.
func (d *Dict) Random(rnd func() uint64) Entry {
	if d.used == 0 {
		return nil
	}
	for {
		i, _ := bits.Mul64(rnd(), d.n)
		pos, _ := bits.Mul64(rnd(), uint64(d.depth*(slotsPerBucket-1)+1))
		for b := d.bucket(i); ; b = b.child() {
			n := uint64(bits.OnesCount64(b.occupied()))
			if pos < n {
				return b.nth(int(pos))
			}
			pos -= n
			if !b.chained() {
				break
			}
		}
	}
}
