package lua

// Counting the live bytes of a run, by visiting every object that its script can reach. Nothing is freed
// here: Go's garbage collector does that.

import "unsafe"

// counter visits the objects that can be reached from the registers and globals.
type counter struct {
	s     *State
	epoch uint8
	total int64
	turns int
	depth int // of walks that object has begun
	todo  []unsafe.Pointer
	// seen holds the objects that Adopt has visited. It is nil while bytes are counted. Adopt cannot use
	// marks, because it also visits read-only tables. Counts leave these out, so that their marks may be 255
	// counts old and look new.
	seen           map[unsafe.Pointer]bool
	reached        func(p unsafe.Pointer) // replaces enqueue during references
	skipsVariables bool                   // see Changeable
	done           bool                   // ends a visit early
}

// A count runs when memory is short, so its list must stay small: beyond longList, objects are walked at once.
const (
	longList = 1 << 12
	maxWalks = 64
)

// countLive returns the size of all objects that the run can reach. Read-only tables do not count, because
// they do not belong to the run.
func (s *State) countLive() int64 {
	s.epoch++
	if s.epoch == 0 {
		s.epoch = 1
	}
	c := counter{s: s, epoch: s.epoch}
	c.object(unsafe.Pointer(s.main))
	c.object(unsafe.Pointer(s.cur))
	c.entries(s.globals)
	for e := s.envs; e != nil; e = e.next {
		c.total += environmentSize
		c.object(unsafe.Pointer(e.f))
		c.table(e.env)
	}
	for len(c.todo) > 0 {
		p := c.todo[len(c.todo)-1]
		c.todo = c.todo[:len(c.todo)-1]
		c.walk(p)
		c.turn()
	}
	return c.total
}

// turn counts a turn of a long loop, and calls the host now and then. It draws no steps, because a script
// does not decide how often its bytes are counted.
func (c *counter) turn() {
	if c.turns++; c.turns&8191 == 0 {
		c.s.pause()
	}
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
	if h.kind == 0 || h.mark == c.epoch {
		return
	}
	if h.kind == tagString {
		if s := (*String)(p); s != emptyString {
			h.mark = c.epoch
			c.total += stringSize(s.size)
		}
		return
	}
	h.mark = c.epoch
	if h.kind == tagInt64 {
		c.total += int64(boxedSize)
		return
	}
	if len(c.todo) >= longList && c.depth < maxWalks {
		c.depth++
		c.walk(p)
		c.depth--
		return
	}
	c.todo = append(c.todo, p)
}

func (c *counter) table(t *Table) {
	if t != nil && (c.seen != nil || !t.Readonly()) {
		c.object(unsafe.Pointer(t))
	}
}

func (c *counter) walk(p unsafe.Pointer) {
	switch (*header)(p).kind {
	case tagTable:
		t := (*Table)(p)
		if t.Readonly() && c.seen == nil {
			return
		}
		c.total += tableSize + int64(t.asize)*int64(valueSize)
		if t.node != unsafe.Pointer(&noNode) {
			c.total += int64(nodeSize) << t.lsize
		}
		c.entries(t)
	case tagFunction:
		f := (*closure)(p)
		c.total += closureSize + int64(f.nup)*8
		c.table(f.env)
		for i := range int(f.nup) {
			// Shared upvalues count once per closure: to notice them would take a set.
			if u := f.upvalue(i); u != nil && !(c.skipsVariables && f.p.variables>>i&1 != 0) {
				c.total += upvalueSize
				c.object(u.v.p)
			}
		}
	case tagNative:
		f := (*native)(p)
		c.total += nativeSize + int64(len(f.up))*int64(valueSize)
		for _, v := range f.up {
			c.object(v.p)
		}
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
	for i := range t.asize {
		c.object(t.slot(i).p)
		c.turn()
	}
	for i := range uint32(1) << t.lsize {
		n := t.nodeAt(i)
		c.object(n.key.p)
		c.object(n.val.p)
		c.turn()
	}
}

func (c *counter) thread(t *Thread) {
	if t != t.s.main {
		c.total += threadSize + int64(len(t.stack))*int64(valueSize)
	}
	c.table(t.env)
	for i := range t.stack {
		c.object(t.stack[i].p)
	}
}
