package lua

// Counting live bytes, by visiting every object that some roots can reach. Nothing is freed here: Go's garbage collector does that.
//
// A count marks the objects that it has visited. The count of a run and the trace of the state that libraries keep (keeper.go) use
// separate ranges of marks, so a run neither pays for that state nor disturbs its trace.

import "unsafe"

// keptMarks is the first mark of traces. Runs use those between 0 and it.
const keptMarks = 128

// counter visits the objects that can be reached from its roots.
type counter struct {
	s     *State
	epoch uint8 // its mark
	// The marks from skipFrom to skipTo are those of objects that a trace has counted. skipFrom is 0 if there are none.
	skipFrom, skipTo uint8

	total  int64
	todo   []unsafe.Pointer
	spans  []span  // what remains of large tables and stacks
	keeper *Keeper // whose state it counts; nil in a run's count

	clears weakScope
	weak   []weakTable
	stacks [][]Value // of the run's threads; their dead registers are counted last

	// seen holds the objects that Adopt has visited. It is nil while bytes are counted. Adopt cannot use marks, because it must
	// visit what a count would skip.
	seen           map[unsafe.Pointer]bool
	reached        func(p unsafe.Pointer) // replaces enqueue during references
	key            Value                  // of the hash node whose value is being reached; otherwise nil
	skipsVariables bool                   // see Changeable
	skipsOldState  bool                   // see newLoadWalk
	done           bool                   // ends a visit early
}

// loadedCode stands for a chunk that a script has compiled. Any of its functions keeps all of it alive, with its source.
type loadedCode struct {
	header
	size int64
}

// kindCode is the kind of a loadedCode, which is no value.
const kindCode = maxTag

func (p *Proto) setLoaded(code *loadedCode) {
	p.loaded = code
	for _, inner := range p.protos {
		inner.setLoaded(code)
	}
}

// A span is a part of a table or stack.
type span struct {
	values []Value
	nodes  []node
	weak   weakness
}

// maxSpan is how many values or nodes are visited at once. It keeps both the list of objects and a step of a trace short.
const maxSpan = 256

// Visits returns how many objects and references all counts, traces and inspections have visited.
func (s *State) Visits() int64 { return s.visits }

// countLive returns the size of all objects that the run can reach, and clears the weak references to the others. Read-only tables and
// the state of libraries do not count, because they do not belong to the run, except for what it has added to that state.
func (s *State) countLive() int64 {
	s.closeViews() // they may keep garbage alive
	var t *trace
	if s.barrierOpen() || s.usesKept {
		t = s.traceKept()
	}
	return s.countAfter(t)
}

// countAfter is countLive after a complete trace, or without one if t is nil.
func (s *State) countAfter(t *trace) int64 {
	s.epoch = s.epoch%(keptMarks-1) + 1
	c := counter{s: s, epoch: s.epoch}
	switch {
	case t != nil:
		c.skipFrom, c.skipTo, c.total = t.epoch, t.epoch, max(0, s.keepers.bytes-s.keptBefore)
		if t.exact() {
			c.clears, c.weak = allWeak, t.weak
		}
	case !s.barrierOpen(): // else older objects may lead to the run's
		c.skipFrom, c.skipTo = keptMarks, 255
		if s.loading == nil { // the host may hold functions that a library has registered
			c.clears = ownWeak
		}
	default:
		s.keepers.disturbances++
	}
	c.object(unsafe.Pointer(s.main))
	c.object(unsafe.Pointer(s.cur))
	c.entries(s.globals)
	for e := s.envs; e != nil; e = e.next {
		c.total += environmentSize
		c.object(unsafe.Pointer(e.f))
		c.table(e.env)
	}
	c.finish()
	c.clearWeak()
	c.clears = noWeak
	for len(c.stacks) > 0 {
		c.spans, c.stacks = append(c.spans, span{values: c.stacks[0]}), c.stacks[1:]
		c.finish()
	}
	return c.total
}

// finish visits all that remains.
func (c *counter) finish() {
	for c.step() {
	}
}

// step visits one object or span. It returns false if none remains.
func (c *counter) step() bool {
	if n := len(c.todo) - 1; n >= 0 {
		p := c.todo[n]
		c.todo = c.todo[:n]
		c.walk(p)
	} else if n := len(c.spans) - 1; n >= 0 {
		next := c.spans[n]
		c.spans = c.spans[:n]
		c.scan(next)
	} else {
		return false
	}
	c.turn()
	return true
}

// turn counts a turn of a long loop, and calls the host now and then. It draws no steps, because a script
// does not decide how often its bytes are counted.
func (c *counter) turn() {
	if c.s.visits++; c.s.visits&8191 == 0 {
		c.s.pause()
	}
}

// counted reports whether this count, or the trace that it relies on, has reached an object.
func (c *counter) counted(h *header) bool {
	return h.mark == c.epoch || c.skipFrom != 0 && c.skipFrom <= h.mark && h.mark <= c.skipTo
}

// object adds the object at p to the list if this count has not seen it. p may be stale, but it points to an
// object.
func (c *counter) object(p unsafe.Pointer) {
	if p == nil {
		return
	}
	if c.seen != nil {
		c.reach(p)
		return
	}
	h := (*header)(p)
	if h.kind == 0 || c.counted(h) || p == unsafe.Pointer(emptyString) || p == unsafe.Pointer(c.s.globals) ||
		h.kind == tagTable && c.keeper == nil && (*Table)(p).Readonly() {
		return
	}
	h.mark = c.epoch
	switch h.kind {
	case tagString:
		c.total += stringSize((*String)(p).size)
	case tagInt64:
		c.total += int64(boxedSize)
	case kindCode:
		c.total += (*loadedCode)(p).size
	default:
		c.todo = append(c.todo, p)
	}
}

func (c *counter) table(t *Table) { c.object(unsafe.Pointer(t)) }

func (c *counter) walk(p unsafe.Pointer) {
	if c.keeper != nil {
		c.keeper.flag(stampOf(p))
	}
	switch (*header)(p).kind {
	case tagTable:
		t := (*Table)(p)
		if c.skipsOldState && t.stamp != c.s.stamp && t.stamp&(frozen|guarded) == 0 {
			return
		}
		c.total += tableSize + int64(t.asize)*int64(valueSize) + int64(len(t.nodes()))*int64(nodeSize)
		c.entries(t)
	case tagFunction:
		f := (*closure)(p)
		c.total += closureSize + int64(f.nup)*8
		c.table(f.env)
		c.object(unsafe.Pointer(f.p.loaded))
		for i := range int(f.nup) {
			// Shared upvalues count once per closure: to notice them would take a set.
			if u := f.upvalue(i); u != nil && !(f.p.variables>>i&1 != 0 && (c.skipsVariables || c.skipsOldState && u.stamp != c.s.stamp)) {
				c.total += upvalueSize
				c.object(u.v.p)
				if c.keeper != nil {
					c.keeper.flag(&u.stamp)
				}
			}
		}
	case tagNative:
		f := (*native)(p)
		c.total += nativeSize + int64(len(f.up))*int64(valueSize)
		c.scan(span{values: f.up})
	case tagUserdata:
		u := (*userdata)(p)
		c.table(u.meta)
		c.table(u.env)
		if u.host != nil {
			c.total += handleSize
			c.object(u.kept)
		}
	case tagThread:
		c.thread((*Thread)(p))
	}
}

func (c *counter) entries(t *Table) {
	c.table(t.meta)
	c.scan(span{t.Array(), t.nodes(), c.weaknessOf(t)})
}

// scan visits the references of a span. A count leaves most of a long one for later steps.
func (c *counter) scan(sp span) {
	if c.seen == nil && len(sp.values)+len(sp.nodes) > maxSpan {
		values, nodes := min(len(sp.values), maxSpan), min(len(sp.nodes), maxSpan)
		c.spans = append(c.spans, span{sp.values[values:], sp.nodes[nodes:], sp.weak})
		sp.values, sp.nodes = sp.values[:values], sp.nodes[:nodes]
	}
	for _, v := range sp.values {
		c.reference(v, sp.weak&weakValues != 0)
		c.turn()
	}
	for i := range sp.nodes {
		n := &sp.nodes[i]
		c.reference(n.key, sp.weak&weakKeys != 0)
		c.key = n.key
		c.reference(n.val, sp.weak&weakValues != 0)
		c.key = Nil
		c.turn()
	}
}

func (c *counter) reference(v Value, weak bool) {
	if v.p != nil && !(weak && collectable(v)) {
		c.object(v.p)
	}
}

func (c *counter) thread(t *Thread) {
	t.showCalls()
	if t != t.s.main {
		c.total += threadSize + int64(len(t.stack))*int64(valueSize)
	}
	c.table(t.env)
	if c.clears == noWeak || c.keeper != nil {
		c.scan(span{values: t.stack})
		return
	}
	// Dead registers take memory, but must not keep the entries of weak tables.
	c.stacks = append(c.stacks, t.stack)
	top := t.top
	if ci := &t.ci[t.depth]; ci.cl != nil {
		top = max(top, ci.base+int(ci.cl.p.maxStack))
	}
	for _, v := range t.stack[:min(top, len(t.stack))] {
		c.object(v.clean().p)
		c.turn()
	}
}
