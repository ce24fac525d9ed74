package engine

// The memory of long strings of up to 32 KB. Go would put several of them into one span, and never moves them. When the sizes of values
// shift, the remaining ones would keep half-empty spans for good. So they lie in slabs, which the loop defragments between turns.

import (
	"fmt"
	"math/bits"
	"slices"
)

const (
	maxSlabbed   = 32 << 10
	slabClasses  = 24      // eight for each doubling from maxInlineString on
	maxSlabCells = 16      // of the smallest sizes
	maxSlabSlack = 4 << 20 // bytes of free cells that need no compaction; more than one slab of each class has
	slabStep     = 1 << 20 // bytes of slabs that a step of compaction frees
)

func slabbed(n int) bool { return n > maxInlineString && n <= maxSlabbed }

// slabClass returns the class of a slabbed length, its size, and the cells of a slab. A slab is a whole number of Go's 8 KB pages.
func slabClass(n int) (class, size, cells int) {
	doublings := bits.Len(uint(n-1)/maxInlineString) - 1
	shift := 9 + doublings
	steps := (n-1)>>shift + 1 // 9 to 16
	return 8*doublings + steps - 9, steps << shift, maxSlabCells >> doublings
}

// stringCapacity returns the memory that a long string of n bytes gets.
func stringCapacity(n int) int {
	if !slabbed(n) {
		return sizeClass(n)
	}
	_, size, _ := slabClass(n)
	return size
}

// A slab has the strings of one size. They keep it alive.
type slab struct {
	b      []byte
	owners [maxSlabCells]*longString
	pool   *stringSlabs
	size   int // of a cell
	free   int // cells
	listed int // its index in slabList.partial, if it has free cells
}

type slabList struct {
	partial []*slab // those with free cells
	free    int     // cells
}

// stringSlabs are the slabs of a keyspace or a Decoder.
type stringSlabs struct {
	classes [slabClasses]slabList
	slack   int // bytes of the free cells
}

// setFree sets the number of cells of b that the pool may hand out.
func (p *stringSlabs) setFree(b *slab, free int) {
	class, _, _ := slabClass(b.size)
	l := &p.classes[class]
	if b.free == 0 && free > 0 {
		b.listed, l.partial = len(l.partial), append(l.partial, b)
	} else if last := len(l.partial) - 1; b.free > 0 && free == 0 {
		l.partial[b.listed], l.partial[last].listed = l.partial[last], b.listed
		l.partial = slices.Delete(l.partial, last, last+1)
	}
	l.free += free - b.free
	p.slack += (free - b.free) * b.size
	b.free = free
}

// place gives s an empty cell for n bytes, which may hold an earlier string's bytes. The caller releases its previous cell.
func (p *stringSlabs) place(s *longString, n int) {
	class, size, cells := slabClass(n)
	l := &p.classes[class]
	if len(l.partial) == 0 {
		p.setFree(&slab{b: make([]byte, size*cells), pool: p, size: size}, cells)
	}
	b := l.partial[len(l.partial)-1]
	i := slices.Index(b.owners[:cells], nil)
	b.owners[i], s.slab, s.b = s, b, b.b[i*size:i*size:(i+1)*size]
	p.setFree(b, b.free-1)
}

// release frees the cell that s has in b, unless b is nil.
func (b *slab) release(s *longString) {
	if b == nil {
		return
	}
	b.owners[slices.Index(b.owners[:], s)] = nil
	if b.pool.setFree(b, b.free+1); b.free*b.size == len(b.b) && b.pool.loose() {
		b.pool.setFree(b, 0)
	}
}

// adopt takes s and its slab over from a Decoder.
func (p *stringSlabs) adopt(s *longString) {
	s.pool = p
	if b := s.slab; b != nil && b.pool != p {
		free := b.free
		b.pool, b.free = p, 0
		p.setFree(b, free)
	}
}

func (p *stringSlabs) loose() bool { return p.slack > maxSlabSlack }

// compact moves the strings of some slabs to the free cells of others. Nothing may refer to their bytes.
func (p *stringSlabs) compact() {
	freed := 0
	for i := range p.classes {
		for l := &p.classes[i]; p.loose() && freed < slabStep && l.free > 0; {
			b := slices.MaxFunc(l.partial[:min(16, len(l.partial))], func(x, y *slab) int { return x.free - y.free })
			if l.free*b.size < len(b.b) {
				break
			}
			p.setFree(b, 0)
			for _, s := range b.owners {
				if s != nil {
					text := s.b
					p.place(s, b.size)
					s.b = append(s.b, text...)
				}
			}
			freed += len(b.b)
		}
	}
}

// check verifies that s is in its cell, and that its slab counts the free ones.
func (s *longString) check() error {
	b := s.slab
	if b == nil {
		return nil
	}
	free := len(b.b) / b.size
	for _, owner := range b.owners {
		if owner != nil {
			free--
		}
	}
	if i := slices.Index(b.owners[:], s); i < 0 || &s.b[:1][0] != &b.b[i*b.size] || free != b.free || b.pool != s.pool {
		return fmt.Errorf("it is not in cell %d of its slab, which has %d free cells and counts %d", i, free, b.free)
	}
	return nil
}
