package command

import "github.com/evald/evald/engine"

func listMoves() []Spec {
	return []Spec{
		{Name: "blmove", Arity: 6, Since: "6.2.0", Do: blmove,
			Flags: Write | DenyOOM | Blocking, Keys: []KeySpec{At(1, RW|Access|Delete), At(2, RW|Insert)},
			Syntax: "source destination <LEFT | RIGHT> <LEFT | RIGHT> timeout",
			Summary: "Pops an element from a list, pushes it to another list and returns it. Blocks until an " +
				"element is available otherwise. Deletes the list if the last element was moved.",
			Complexity: "O(1)"},
		{Name: "blmovem", Arity: -6, Since: "8.10.0", Do: blmovem,
			Flags: Write | DenyOOM | Blocking, Keys: []KeySpec{At(1, RW|Access|Delete), At(2, RW|Insert)},
			Syntax:     "source destination <LEFT | RIGHT> <LEFT | RIGHT> timeout [<COUNT count | EXACTLY count> <OBO | BULK>]",
			Summary:    "LMOVEM that waits until the source has enough elements.",
			Complexity: "O(N) for N elements"},
		{Name: "blmpop", Arity: -5, Since: "7.0.0", Do: blmpop,
			Flags: Write | Blocking, Keys: []KeySpec{Counted(2, RW|Access|Delete)},
			Syntax: "timeout numkeys key [key ...] <LEFT | RIGHT> [COUNT count]",
			Summary: "Pops the first element from one of multiple lists. Blocks until an element is " +
				"available otherwise. Deletes the list if the last element was popped.",
			Complexity: "O(N+M) where N is the number of provided keys and M is the number of elements " +
				"returned."},
		{Name: "blpop", Arity: -3, Since: "2.0.0", Do: func(c *Ctx) error { return bpop(c, true) },
			Flags: Write | Blocking, Keys: []KeySpec{From(1, -2, 1, RW|Access|Delete)},
			Syntax: "key [key ...] timeout",
			Summary: "Removes and returns the first element in a list. Blocks until an element is available " +
				"otherwise. Deletes the list if the last element was popped.",
			Complexity: "O(N) where N is the number of provided keys."},
		{Name: "brpop", Arity: -3, Since: "2.0.0", Do: func(c *Ctx) error { return bpop(c, false) },
			Flags: Write | Blocking, Keys: []KeySpec{From(1, -2, 1, RW|Access|Delete)},
			Syntax: "key [key ...] timeout",
			Summary: "Removes and returns the last element in a list. Blocks until an element is available " +
				"otherwise. Deletes the list if the last element was popped.",
			Complexity: "O(N) where N is the number of provided keys."},
		{Name: "brpoplpush", Arity: 4, Since: "2.2.0", Do: brpoplpush,
			Flags: Write | DenyOOM | Blocking, Keys: []KeySpec{At(1, RW|Access|Delete), At(2, RW|Insert)},
			Syntax: "source destination timeout",
			Summary: "Pops an element from a list, pushes it to another list and returns it. Block until an " +
				"element is available otherwise. Deletes the list if the last element was popped.",
			Complexity: "O(1)"},
		{Name: "lmove", Arity: 5, Since: "6.2.0", Do: lmove,
			Flags: Write | DenyOOM, Keys: []KeySpec{At(1, RW|Access|Delete), At(2, RW|Insert)},
			Syntax: "source destination <LEFT | RIGHT> <LEFT | RIGHT>",
			Summary: "Returns an element after popping it from one list and pushing it to another. Deletes " +
				"the list if the last element was moved.",
			Complexity: "O(1)"},
		{Name: "lmovem", Arity: -5, Since: "8.10.0", Do: lmovem,
			Flags: Write | DenyOOM, Keys: []KeySpec{At(1, RW|Access|Delete), At(2, RW|Insert)},
			Syntax:     "source destination <LEFT | RIGHT> <LEFT | RIGHT> [<COUNT count | EXACTLY count> <OBO | BULK>]",
			Summary:    "Moves several elements between lists. BULK keeps their order; OBO pushes them in the order of popping.",
			Complexity: "O(N) for N elements"},
		{Name: "lmpop", Arity: -4, Since: "7.0.0", Do: lmpop,
			Flags: Write, Keys: []KeySpec{Counted(1, RW|Access|Delete)},
			Syntax: "numkeys key [key ...] <LEFT | RIGHT> [COUNT count]",
			Summary: "Returns multiple elements from a list after removing them. Deletes the list if the " +
				"last element was popped.",
			Complexity: "O(N+M) where N is the number of provided keys and M is the number of elements " +
				"returned."},
		{Name: "rpoplpush", Arity: 3, Since: "1.2.0", Do: rpoplpush,
			Flags: Write | DenyOOM, Keys: []KeySpec{At(1, RW|Access|Delete), At(2, RW|Insert)},
			Syntax: "source destination",
			Summary: "Returns the last element of a list after removing and pushing it to another list. " +
				"Deletes the list if the last element was popped.",
			Complexity: "O(1)"},
	}
}

// ends reads LEFT or RIGHT at arguments i and i+1.
func ends(c *Ctx, i int) (fromHead, toHead bool, err error) {
	left, right := c.Is(i, "left"), c.Is(i, "right")
	left2, right2 := c.Is(i+1, "left"), c.Is(i+1, "right")
	if !left && !right || !left2 && !right2 {
		return false, false, ErrSyntax
	}
	return left, left2, nil
}

func lmove(c *Ctx) error {
	from, to, err := ends(c, 3)
	if err != nil {
		return err
	}
	done, err := moveElement(c, from, to)
	if err == nil && !done {
		c.Reply.Nil()
	}
	return err
}

func rpoplpush(c *Ctx) error {
	done, err := moveElement(c, false, true)
	if err == nil && !done {
		c.Reply.Nil()
	}
	return err
}

func blmove(c *Ctx) error {
	from, to, err := ends(c, 3)
	if err != nil {
		return err
	}
	return blockingMove(c, from, to, 5)
}

func brpoplpush(c *Ctx) error { return blockingMove(c, false, true, 3) }

func blockingMove(c *Ctx, fromHead, toHead bool, timeout int) error {
	wait, err := blockFor(c, timeout)
	if err != nil {
		return err
	}
	done, err := moveElement(c, fromHead, toHead)
	if err == nil && !done {
		waitFor(c, c.Args[1:2], engine.TypeList, wait, Reply.Nil)
	}
	return err
}

// moveElement pops from argument 1, pushes to argument 2 and replies the element; false if there is none.
func moveElement(c *Ctx, fromHead, toHead bool) (bool, error) {
	src, err := c.DB.ListForUpdate(c.Args[1])
	if err != nil || !src.Exists() {
		return false, err
	}
	if _, err := c.DB.ListForUpdate(c.Args[2]); err != nil {
		return false, err
	}
	e := popElement(c, &src, fromHead)
	if string(c.Args[1]) == string(c.Args[2]) {
		pushOne(&src, toHead, e)
		c.Notify(engine.EventList, pushEvent(toHead), c.Args[2])
		src.Finish(engine.EventList, popEvent(fromHead), 1)
		c.Reply.Bulk(e)
		return true, nil
	}
	dst, err := c.DB.ListForUpdate(c.Args[2])
	if err != nil {
		panic("command: a list changed its type")
	}
	pushOne(&dst, toHead, e)
	dst.Finish(engine.EventList, pushEvent(toHead), 0) // a move is one change
	// The source is opened again and finished after the destination, so that its events follow that of the
	// push, as in Redis.
	if src, err = c.DB.ListForUpdate(c.Args[1]); err != nil {
		panic("command: a list changed its type")
	}
	src.Finish(engine.EventList, popEvent(fromHead), 1)
	c.Reply.Bulk(e)
	return true, nil
}

// batchMove is a parsed LMOVEM or BLMOVEM.
type batchMove struct {
	fromHead, toHead bool
	count            int64
	exactly, bulk    bool
}

// parseBatchMove reads the ends, and the options at argument i.
func parseBatchMove(c *Ctx, i int) (m batchMove, err error) {
	m.count = 1
	if m.fromHead, m.toHead, err = ends(c, 3); err != nil || len(c.Args) == i {
		return m, err
	}
	if len(c.Args) != i+3 {
		return m, ErrSyntax
	}
	m.exactly, m.bulk = c.Is(i, "exactly"), c.Is(i+2, "bulk")
	if !m.exactly && !c.Is(i, "count") || !m.bulk && !c.Is(i+2, "obo") {
		return m, ErrSyntax
	}
	var ok bool
	if m.count, ok = ParseInt(c.Args[i+1]); !ok || m.count <= 0 {
		return m, Error("ERR count should be greater than 0")
	}
	return m, nil
}

func lmovem(c *Ctx) error {
	m, err := parseBatchMove(c, 5)
	if err != nil {
		return err
	}
	done, err := m.run(c)
	if err == nil && !done {
		c.Reply.NilArray()
	}
	return err
}

func blmovem(c *Ctx) error {
	m, err := parseBatchMove(c, 6)
	if err != nil {
		return err
	}
	wait, err := blockFor(c, 5)
	if err != nil {
		return err
	}
	done, err := m.run(c)
	if err == nil && !done {
		waitFor(c, c.Args[1:2], engine.TypeList, wait, Reply.NilArray)
	}
	return err
}

// run moves the elements, and replies them in the order of the destination; false if the source has too few.
func (m batchMove) run(c *Ctx) (bool, error) {
	src, err := c.DB.ListForUpdate(c.Args[1])
	if err != nil || !src.Exists() || m.exactly && int64(src.Len()) < m.count {
		return false, err
	}
	other, err := c.DB.ListForUpdate(c.Args[2])
	if err != nil {
		return false, err
	}
	dst := &other
	if string(c.Args[1]) == string(c.Args[2]) {
		dst = &src
	}
	popped := c.items()
	defer c.release(popped)
	n := int(min(m.count, int64(src.Len())))
	e := c.scratch[:0]
	for range n {
		e, _ = src.Pop(m.fromHead, e[:0])
		popped.add(e, 0)
	}
	element := func(i int, reverse bool) []byte {
		if reverse {
			i = n - 1 - i
		}
		c.KS.YieldPoint(len(popped.member(i)))
		return popped.member(i)
	}
	lastFirst := m.bulk && m.fromHead == m.toHead
	for i := range n {
		pushOne(dst, m.toHead, element(i, lastFirst))
	}
	dst.Finish(engine.EventList, pushEvent(m.toHead), 0)
	src.Finish(engine.EventList, popEvent(m.fromHead), n)
	c.Reply.Array(n)
	for i := range n {
		c.Reply.Bulk(element(i, lastFirst != m.toHead))
	}
	return true, nil
}

// bpop is BLPOP and BRPOP key [key ...] timeout.
func bpop(c *Ctx, head bool) error {
	last := len(c.Args) - 1
	wait, err := blockFor(c, last)
	if err != nil {
		return err
	}
	for _, key := range c.Args[1:last] {
		l, err := c.DB.ListForUpdate(key)
		if err != nil {
			return err
		}
		if l.Exists() {
			e := popElement(c, &l, head)
			c.Reply.Array(2)
			c.Reply.Bulk(key)
			c.Reply.Bulk(e)
			l.Finish(engine.EventList, popEvent(head), 1)
			return nil
		}
	}
	waitFor(c, c.Args[1:last], engine.TypeList, wait, Reply.NilArray)
	return nil
}

func lmpop(c *Ctx) error {
	m, err := parseMpop(c, 1, [2]string{"left", "right"})
	if err != nil {
		return err
	}
	done, err := lmpopFirst(c, &m)
	if err == nil && !done {
		c.Reply.NilArray()
	}
	return err
}

func blmpop(c *Ctx) error {
	m, err := parseMpop(c, 2, [2]string{"left", "right"})
	if err != nil {
		return err
	}
	wait, err := blockFor(c, 1)
	if err != nil {
		return err
	}
	done, err := lmpopFirst(c, &m)
	if err == nil && !done {
		waitFor(c, m.keys, engine.TypeList, wait, Reply.NilArray)
	}
	return err
}

// lmpopFirst pops from the first list that is there and replies.
func lmpopFirst(c *Ctx, m *mpopArgs) (bool, error) {
	for _, key := range m.keys {
		l, err := c.DB.ListForUpdate(key)
		if err != nil {
			return false, err
		}
		if l.Exists() {
			c.Reply.Array(2)
			c.Reply.Bulk(key)
			popMany(c, &l, m.first, m.count)
			return true, nil
		}
	}
	return false, nil
}
