package engine

import (
	"unsafe"

	"github.com/evald/evald/engine/chunked"
)

// blocks are the memory of a database's entries. Go's collector would give a removed entry's memory back only when it has
// walked the whole heap, so a server that writes much would need room for its garbage. Here an entry's place is free when the
// next command begins, or at the end of the turn if undo may bring the entry back.
//
// Entries of one size share a page. Go allocates the pages, and frees those that nothing refers to. So emptying a database
// takes no time: its pages are forgotten as a whole. Entries of more than maxPaged bytes have memory of their own.
//
// Only blocks keeps the entries alive. The table is weak: the collector would need seconds to follow 10 million pointers.
type blocks struct {
	large    chunked.List[entry]    // by largeNumber; nil: none
	vacant   chunked.List[uint32]   // numbers without an entry
	pages    []*page                // by page.index; nil: none
	unused   []uint32               // indexes of pages without a page
	room     [len(pagedSizes)]*page // by size: pages with room, linked by next and prev
	places   [len(pagedSizes)]int   // by size: places in all pages
	unfilled [len(pagedSizes)]int   // by size: places without an entry
	loose    int                    // 1 + the index of a size that needs compaction, or 0
	dropped  []*page                // given up since the last sweep: retired may refer to them
	spare    spare
	lent     bool    // a Decoder's
	retired  []entry // made or removed in this turn
	kept     int     // the first ones of them are needed for undo
	pinned   int     // the first ones of those stay until no unit is suspended
}

// page is the header of a page. The rest of the page has the entries. There are no pointers in it, so Go's collector does not
// look inside.
type page struct {
	index      uint32 // in blocks.pages, counted from 1; 0: it is a Decoder's
	next, prev uint32 // indexes of other pages with room; 0: none
	used       uint16 // entries
	class      uint16 // index in pagedSizes of the size of its entries
	free       uint16 // place of an entry that was removed, in 8 bytes from the page's begin; 0: none. Its second word names the next
	fresh      uint16 // the places from here on were never used
}

const (
	pageBytes  = 32 << 10
	pageHeader = (int(unsafe.Sizeof(page{})) + 7) / 8 // in 8 bytes
	maxPaged   = 4672
	largeBytes = 8 // before a large entry: its number and its size
)

// pagedSizes are the sizes of the entries that lie in pages: steps of 8 bytes up to 256, and then those of which some number fills a page.
var pagedSizes = [...]uint16{24, 32, 40, 48, 56, 64, 72, 80, 88, 96, 104, 112, 120, 128, 136, 144, 152, 160, 168, 176, 184, 192, 200, 208,
	216, 224, 232, 240, 248, 256, 280, 296, 320, 352, 384, 416, 448, 488, 544, 584, 624, 680, 736, 816, 904, 960, 1016, 1088, 1168,
	1256, 1360, 1480, 1632, 1816, 2040, 2176, 2336, 2512, 2728, 2976, 3272, 3632, 4088, maxPaged}

// pagedClass[i] is the index in pagedSizes of the smallest size for 8*i bytes.
var pagedClass = func() (t [maxPaged/8 + 1]uint8) {
	c := 0
	for i := range t {
		for int(pagedSizes[c]) < i*8 {
			c++
		}
		t[i] = uint8(c)
	}
	return t
}()

// placesIn[i] is how many entries of size pagedSizes[i] a page holds.
var placesIn = func() (t [len(pagedSizes)]int) {
	for i, size := range pagedSizes {
		t[i] = (pageBytes - 8*pageHeader) / int(size)
	}
	return t
}()

// blockSize returns how many bytes an entry of n bytes takes.
func blockSize(n int) int {
	if n <= maxPaged {
		return int(pagedSizes[pagedClass[(n+7)/8]])
	}
	return sizeClass(largeBytes + n)
}

// The second word of an entry says where it lies and whether it is on the list of retired entries. It also has the one flag of the key for
// which the first word has no bit left.
const (
	blockPlace     = 1<<16 - 1 // in 8 bytes from the begin of its page; 0: it is large
	blockListed    = 1 << 16   // on the list
	blockRetired   = 1 << 17   // not yet in the table, or no longer. Undo may bring it back
	blockKept      = 1 << 18   // undo refers to it
	blockSuspended = 1 << 19   // undo of a suspended unit refers to it
	blockMarked    = 1 << 20   // see protect.go; a block that replaces this one inherits it
)

func entryBlockWord(e entry) *uint32 { return word(e, 4) }

func pageOf(e entry) *page { return (*page)(unsafe.Add(e, -8*int(*entryBlockWord(e)&blockPlace))) }

func (p *page) at(place uint16) entry { return unsafe.Add(unsafe.Pointer(p), 8*int(place)) }

// full reports whether the page has no place for another entry.
func (p *page) full() bool { return p.free == 0 && 8*int(p.fresh)+int(pagedSizes[p.class]) > pageBytes }

// alloc returns zeroed memory for an entry of n bytes.
func (b *blocks) alloc(n int) entry {
	if n > maxPaged {
		return b.allocLarge(n)
	}
	class := pagedClass[(n+7)/8]
	p := b.room[class]
	if p == nil {
		p = b.addPage(class)
	}
	place := p.free
	if place != 0 {
		p.free = uint16(*entryBlockWord(p.at(place)))
	} else {
		place = p.fresh
		p.fresh += pagedSizes[class] / 8
	}
	b.unfilled[class]--
	if p.used++; p.full() {
		b.unlink(p)
	}
	e := p.at(place)
	*entryBlockWord(e) = uint32(place)
	if !b.lent {
		b.retire(e) // until it is in the table: a panic may prevent that
	}
	return e
}

func (b *blocks) allocLarge(n int) entry {
	size := blockSize(n)
	e := b.spare.takeLarge(size)
	if e == nil {
		e = entry(unsafe.Pointer(&make([]byte, size)[largeBytes]))
	}
	*largeSize(e) = uint32(size / 8)
	if !b.lent {
		b.keep(e)
		b.retire(e)
	}
	return e
}

// largeNumber is the index in blocks.large of a large entry. largeSize is the size of its memory in 8 bytes.
func largeNumber(e entry) *uint32 { return (*uint32)(unsafe.Add(e, -largeBytes)) }
func largeSize(e entry) *uint32   { return (*uint32)(unsafe.Add(e, 4-largeBytes)) }

// keep gives a large entry its number.
func (b *blocks) keep(e entry) {
	if b.vacant.Len() > 0 {
		*largeNumber(e) = b.vacant.Pop()
		*b.large.At(int(*largeNumber(e))) = e
		return
	}
	*largeNumber(e) = uint32(b.large.Len())
	b.large.Append(e)
}

// retire notes that e is not in the table.
func (b *blocks) retire(e entry) {
	w := entryBlockWord(e)
	if *w&blockListed == 0 {
		b.retired = append(b.retired, e)
	}
	*w |= blockListed | blockRetired
}

// revive notes that e is in the table.
func revive(e entry) { *entryBlockWord(e) &^= blockRetired }

// keepForUndo notes that undo refers to e.
func keepForUndo(e entry) { *entryBlockWord(e) |= blockKept }

// maxKeptRetired is the length up to which a list of retired entries is kept for reuse.
const maxKeptRetired = 1 << 16

// reclaim frees the memory of retired entries that undo does not need. Nothing else may refer to them.
func (b *blocks) reclaim() {
	kept := b.retired[:b.kept]
	for _, e := range b.retired[b.kept:] {
		switch w := entryBlockWord(e); {
		case *w&blockRetired == 0:
			*w &^= blockListed
		case *w&(blockKept|blockSuspended) != 0:
			kept = append(kept, e)
		default:
			b.free(e)
		}
	}
	clear(b.retired[len(kept):])
	b.retired, b.kept = kept, len(kept)
}

// keepRetired keeps all retired entries for the running unit, which is about to be suspended.
func (b *blocks) keepRetired() {
	for _, e := range b.retired[b.kept:] {
		*entryBlockWord(e) |= blockSuspended
	}
	b.kept = len(b.retired)
}

// sweepUnreferenced frees the memory of all retired entries that no suspended unit may bring back. It runs at every preemption, so it
// does not look again at those that it has kept before.
func (b *blocks) sweepUnreferenced() {
	kept := b.retired[:b.pinned]
	for _, e := range b.retired[b.pinned:] {
		switch w := entryBlockWord(e); {
		case *w&blockRetired == 0:
			*w &^= blockListed | blockKept
		case *w&blockSuspended != 0:
			kept = append(kept, e)
		default:
			b.free(e)
		}
	}
	clear(b.retired[len(kept):])
	b.retired, b.kept, b.pinned = kept, len(kept), len(kept)
}

// sweep frees the memory of all retired entries, when no undo is possible any more.
func (b *blocks) sweep() {
	for i, e := range b.retired {
		b.retired[i] = nil
		w := entryBlockWord(e)
		if *w &^= blockListed | blockKept | blockSuspended; *w&blockRetired != 0 {
			b.free(e)
		}
	}
	b.kept, b.pinned = 0, 0
	if b.retired = b.retired[:0]; cap(b.retired) > maxKeptRetired {
		b.retired = nil
	}
	if len(b.dropped) > 0 {
		b.spare.putPages(b.dropped)
		clear(b.dropped)
		b.dropped = b.dropped[:0]
	}
}

func (b *blocks) free(e entry) {
	if *entryBlockWord(e)&blockPlace == 0 {
		*b.large.At(int(*largeNumber(e))) = nil
		b.vacant.Append(*largeNumber(e))
		b.spare.putLarge(e)
		return
	}
	p, place := pageOf(e), uint16(*entryBlockWord(e)&blockPlace)
	if p.full() {
		b.link(p)
	}
	clear(unsafe.Slice((*byte)(e), pagedSizes[p.class]))
	*entryBlockWord(e), p.free = uint32(p.free), place
	b.unfilled[p.class]++
	if p.used--; p.used == 0 && (p.next != 0 || p.prev != 0) { // the last page with room stays: it will be needed again
		b.unlink(p)
		b.drop(p)
	} else {
		b.loosen(p.class)
	}
}

// drop gives up a page that is not linked and whose entries are not needed any more.
func (b *blocks) drop(p *page) {
	b.pages[p.index-1] = nil
	b.unused = append(b.unused, p.index)
	b.places[p.class] -= placesIn[p.class]
	b.unfilled[p.class] -= placesIn[p.class] - int(p.used)
	b.dropped = append(b.dropped, p)
}

func (b *blocks) addPage(class uint8) *page {
	p := b.spare.takePage()
	if p == nil {
		p = (*page)(unsafe.Pointer(unsafe.SliceData(make([]byte, pageBytes))))
	}
	p.class, p.fresh = uint16(class), uint16(pageHeader)
	if !b.lent {
		b.adopt(p)
		b.count(p)
	}
	b.link(p)
	return p
}

// adopt gives p a place among the pages.
func (b *blocks) adopt(p *page) {
	if n := len(b.unused); n > 0 {
		p.index = b.unused[n-1]
		b.unused = b.unused[:n-1]
	} else {
		b.pages = append(b.pages, nil)
		p.index = uint32(len(b.pages))
	}
	b.pages[p.index-1] = p
}

// count adds the places of p.
func (b *blocks) count(p *page) {
	b.places[p.class] += placesIn[p.class]
	b.unfilled[p.class] += placesIn[p.class] - int(p.used)
}

// load notes that a Decoder has made e, perhaps in a page of its own. The Decoder may still add entries to that page, so only
// loaded counts them.
func (b *blocks) load(e entry) {
	if *entryBlockWord(e)&blockPlace == 0 {
		b.keep(e)
	} else if p := pageOf(e); p.index == 0 {
		b.adopt(p)
	}
}

// loaded takes the pages over from the Decoders, which have ended.
func (b *blocks) loaded() {
	b.room, b.places, b.unfilled = [len(pagedSizes)]*page{}, [len(pagedSizes)]int{}, [len(pagedSizes)]int{}
	for _, p := range b.pages {
		if p == nil {
			continue
		}
		b.count(p)
		if !p.full() {
			b.link(p)
		}
	}
}

// link puts p at the head of the pages with room.
func (b *blocks) link(p *page) {
	p.next, p.prev = 0, 0
	if head := b.room[p.class]; head != nil {
		p.next, head.prev = head.index, p.index
	}
	b.room[p.class] = p
}

// unlink takes p from the pages with room.
func (b *blocks) unlink(p *page) {
	var next *page
	if p.next != 0 {
		next = b.pages[p.next-1]
		next.prev = p.prev
	}
	if p.prev != 0 {
		b.pages[p.prev-1].next = p.next
	} else {
		b.room[p.class] = next
	}
	p.next, p.prev = 0, 0
}

// entries returns how many entries are in the table.
func (b *blocks) entries() int {
	n := b.large.Len() - b.vacant.Len()
	for _, p := range b.pages {
		if p != nil {
			n += int(p.used)
		}
	}
	for _, e := range b.retired {
		if *entryBlockWord(e)&blockRetired != 0 {
			n--
		}
	}
	return n
}
