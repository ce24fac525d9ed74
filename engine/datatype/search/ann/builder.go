package ann

// Linking and unlinking the nodes of a graph. It runs on one goroutine per graph, which exists only while there is work.
//
// A removed node stays in the graph as a way to others. When there are enough of them, one sweep replaces every link to them.

import (
	"cmp"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
)

type nodeState uint8

const (
	absent nodeState = iota
	linked
	dead
)

// sweepShare is how many linked nodes there are for each dead one when a sweep begins.
const sweepShare = 16

type builder struct {
	*Graph
	busy   sync.Mutex // held while it reads codes
	walk   walk
	states []nodeState // by slot
	nodes  int         // that are linked
	dead   []Slot
	sweep  *sweep // nil unless one is in progress

	others         []neighbour
	links, further []Slot
}

type sweep struct {
	next    Slot
	reached []bool // by slot: a node links to it on the ground level
	again   []Slot // nodes that have lost most of their links
}

// wake starts the builder's goroutine if there is none. The caller holds mu.
func (g *Graph) wake() {
	if g.working || g.builders == nil {
		return
	}
	g.working = true
	go func() {
		for more := true; more; {
			g.builders <- struct{}{}
			more = g.Work()
			<-g.builders
			runtime.Gosched() // a commit must not wait for a CPU until Go preempts this goroutine
		}
	}()
}

// Work links one node or sweeps a few. It returns false if there was nothing to do.
func (g *Graph) Work() bool {
	b := &g.builder
	b.busy.Lock()
	defer b.busy.Unlock()
	if g.stopped.Load() {
		return false
	}
	if b.sweep != nil {
		b.continueSweep()
		return true
	}
	g.mu.Lock()
	for _, slot := range g.removed {
		if b.grow(slot); b.states[slot] == linked {
			b.nodes--
		}
		b.states[slot], b.dead = dead, append(b.dead, slot)
	}
	g.removed = nil
	queue, sweeps := g.queue, len(b.dead)*sweepShare > b.nodes+len(g.queue)
	more := sweeps || len(queue) > 0
	g.working = g.working && more
	g.mu.Unlock()
	switch {
	case sweeps && len(b.dead) > b.nodes:
		b.startOver()
	case sweeps:
		b.sweep = &sweep{next: 1, reached: make([]bool, len(b.states))}
	case more:
		b.link(queue[0])
		g.mu.Lock()
		g.queue = g.queue[1:]
		g.mu.Unlock()
	}
	return more
}

// grow makes room for a node.
func (b *builder) grow(slot Slot) {
	for first := Slot(len(b.states)); first <= slot; first += chunkSlots {
		chunk := &linkChunk{ground: make([]atomic.Uint32, chunkSlots*b.width(0))}
		for i := range Slot(chunkSlots) {
			chunk.upper[i] = make([]atomic.Uint32, b.level(first+i)*b.width(1))
		}
		chunks := append(*b.chunks.Load(), chunk)
		b.chunks.Store(&chunks)
		b.states = append(b.states, make([]nodeState, chunkSlots)...)
	}
}

func (b *builder) setList(slot Slot, level int, links []Slot) {
	list := b.list(slot, level)
	for i, link := range links {
		list[1+i].Store(link)
	}
	list[0].Store(uint32(len(links)))
}

// link gives a node its links, or better ones if it is linked already.
func (b *builder) link(slot Slot) {
	b.grow(slot)
	top, entry := b.level(slot), b.entry.Load()
	switch b.states[slot] {
	case dead:
		return
	case absent:
		for level := range top + 1 {
			b.setList(slot, level, nil)
		}
		b.states[slot] = linked
		b.nodes++
	}
	if b.nodes == 1 { // any others are dead
		b.entry.Store(slot)
		return
	}
	w, self := &b.walk, b.store.code(slot)
	w.separation = self.separation
	from, highest := w.descend(entry, top), b.level(entry)
	usable := func(other Slot) bool { return other != slot && b.states[other] == linked }
	lists := make([][]Slot, min(top, highest)+1)
	for level := len(lists) - 1; level >= 0; level-- {
		found := w.explore(from, level, b.construction, usable, func(int) bool { return true })
		if len(found) > 0 {
			from = found[:1]
		}
		lists[level] = b.choose(nil, found, b.edges)
		b.setList(slot, level, lists[level])
	}
	for level, list := range lists { // from the ground up: a search that finds the node can continue below it
		for _, other := range list {
			b.addLink(other, slot, level)
		}
	}
	if top > highest {
		b.entry.Store(slot)
	}
}

// choose appends up to n of the candidates, which are sorted. It skips one that is nearer to a chosen one than to the node, so that
// links go in different directions.
func (b *builder) choose(dst []Slot, candidates []neighbour, n int) []Slot {
	for _, c := range candidates {
		if len(dst) == n {
			break
		}
		code := b.store.code(c.slot)
		if !slices.ContainsFunc(dst, func(other Slot) bool { return code.separation(b.store.code(other)) < c.separation }) {
			dst = append(dst, c.slot)
		}
	}
	return dst
}

func (b *builder) addLink(from, to Slot, level int) {
	b.links = b.neighbours(b.links[:0], from, level)
	if slices.Contains(b.links, to) {
		return
	}
	list := b.list(from, level)
	if n := len(b.links) + 1; n < len(list) {
		list[n].Store(to)
		list[0].Store(uint32(n))
		return
	}
	self := b.store.code(from)
	b.others = b.others[:0]
	for _, slot := range append(b.links, to) {
		if b.states[slot] == linked {
			b.others = append(b.others, neighbour{self.separation(b.store.code(slot)), slot})
		}
	}
	slices.SortFunc(b.others, func(x, y neighbour) int { return cmp.Compare(x.separation, y.separation) })
	b.links = b.choose(b.links[:0], b.others, len(list)-1)
	b.setList(from, level, b.links)
}

func (b *builder) continueSweep() {
	s := b.sweep
	for end := min(s.next+16, Slot(len(s.reached))); s.next < end; s.next++ {
		if b.states[s.next] == linked {
			for level := range b.level(s.next) + 1 {
				b.repair(s.next, level)
			}
		}
	}
	if int(s.next) < len(s.reached) {
		return
	}
	entry := b.entry.Load()
	replace := b.states[entry] != linked
	for i, state := range b.states {
		if slot := Slot(i); state == linked {
			if !s.reached[slot] {
				s.again = append(s.again, slot)
			}
			if replace && (b.states[entry] != linked || b.level(slot) > b.level(entry)) {
				entry = slot
			}
		}
	}
	b.entry.Store(entry)
	b.release(s.again)
	b.sweep = nil
}

// repair replaces each link to a dead node by one to the nearest of that node's neighbours.
func (b *builder) repair(slot Slot, level int) {
	self, lost := b.store.code(slot), 0
	b.links = b.neighbours(b.links[:0], slot, level)
	for i, gone := range b.links {
		if b.states[gone] == linked {
			continue
		}
		var nearest neighbour
		b.further = b.neighbours(b.further[:0], gone, level)
		for _, other := range b.further {
			if other != slot && b.states[other] == linked && !slices.Contains(b.links, other) {
				if d := self.separation(b.store.code(other)); nearest.slot == 0 || d < nearest.separation {
					nearest = neighbour{d, other}
				}
			}
		}
		b.links[i] = nearest.slot
		lost++
	}
	if level == 0 && 2*lost > len(b.links) {
		b.sweep.again = append(b.sweep.again, slot)
	}
	if lost > 0 {
		b.links = slices.DeleteFunc(b.links, func(other Slot) bool { return other == 0 })
		b.setList(slot, level, b.links)
	}
	if level == 0 {
		for _, other := range b.links {
			b.sweep.reached[other] = true
		}
	}
}

// startOver empties a graph that is mostly dead, because repairs would leave it in pieces.
func (b *builder) startOver() {
	var again []Slot
	for slot, state := range b.states {
		if state == linked {
			b.states[slot], again = absent, append(again, Slot(slot))
		}
	}
	b.nodes = 0
	b.entry.Store(0)
	b.release(again)
	b.resets.Add(1)
}

// release hands the dead slots back to the owner, and queues nodes to be linked again.
func (b *builder) release(again []Slot) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queue = slices.DeleteFunc(b.queue, func(slot Slot) bool { return int(slot) < len(b.states) && b.states[slot] == dead })
	b.queue = append(b.queue, again...)
	for _, slot := range b.dead {
		b.states[slot] = absent
	}
	b.unlinked, b.dead = append(b.unlinked, b.dead...), nil
}
