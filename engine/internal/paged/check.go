package paged

// This file checks the invariants, for tests and for a running engine.

import "fmt"

// Check returns the first broken invariant that it finds, or nil. It takes O(n).
func (t *table) Check() error {
	linked, overflow := 0, 0
	for i := range uint32(t.buckets.Len()) {
		for b, depth := t.buckets.At(i), uint32(0); b != nil; b, depth = t.next(b), depth+1 {
			if depth > t.depth || depth > 0 && b.home != i {
				return fmt.Errorf("paged: bucket %d of chain %d has home %d; the recorded depth is %d", depth, i, b.home, t.depth)
			}
			for m := b.occupied(); m != 0; m &= m - 1 {
				linked++
			}
			overflow += int(min(depth, 1))
		}
	}
	live, shared, dead, holes := 0, 0, 0, 0
	for id := range uint32(t.pages.Len()) {
		p := t.pages.At(id)
		if p.b == nil {
			holes++
			if i := p.dead; i >= t.holes || t.hole(i) != id || i > 0 && t.hole((i-1)/2) > id {
				return fmt.Errorf("paged: unused page %d is misplaced in the heap of holes", id)
			}
			continue
		}
		n, err := t.checkPage(id)
		if err != nil {
			return err
		}
		live += n
		if p.dead != ownPage {
			shared += len(p.b)
			dead += int(p.dead)
		}
	}
	got := [...]int{linked, live, overflow, shared, dead, holes}
	want := [...]int{t.used, t.used, t.overflow.Len(), t.shared, t.dead, int(t.holes)}
	if got != want {
		return fmt.Errorf("paged: slots, records, overflow buckets, bytes, dead bytes and holes are %v, recorded %v", got, want)
	}
	return nil
}

// checkPage returns the number of live records in a page.
func (t *table) checkPage(id uint32) (live int, err error) {
	p, dead, offset := t.pages.At(id), 0, 0
	for ; offset < len(p.b); offset += t.size(p.b[offset:]) {
		if p.b[offset]&deadFlag != 0 {
			dead += t.size(p.b[offset:])
			continue
		}
		live++
		r := makeRef(id, offset)
		name, _ := t.record(r)
		if b, slot, _, _ := t.find(name); b == nil || b.ref(slot) != r {
			return 0, fmt.Errorf("paged: the table does not lead to the record of %.100q", name)
		}
	}
	if offset != len(p.b) || p.dead != ownPage && dead != int(p.dead) {
		return 0, fmt.Errorf("paged: page %d has %d bytes and %d dead ones, recorded %d and %d", id, offset, dead, len(p.b), p.dead)
	}
	return live, nil
}

// Check returns the first broken invariant that it finds, or nil. It takes O(n).
func (h *Hash) Check() error {
	if err := h.table.Check(); err != nil {
		return err
	}
	expiring := 0
	h.all(func(_, body []byte) bool {
		if expires(body) {
			expiring++
		}
		return true
	})
	if expiring != h.Expiring() {
		return fmt.Errorf("paged: %d fields expire, but the heap has %d", expiring, h.Expiring())
	}
	for i := range expiring {
		t := h.timer(i)
		field, body := h.record(t.ref)
		_, at := readBody(body)
		if h.from(t.ref)[0]&deadFlag != 0 || at != t.at || timerIndex(body) != i || h.timer((i-1)/arity).at > at {
			return fmt.Errorf("paged: timer %d, of %.100q, is stale or out of order", i, field)
		}
	}
	return nil
}
