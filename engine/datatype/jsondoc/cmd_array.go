package jsondoc

// Commands that change arrays.

import "slices"

// openArrays makes targets of the arrays that the path matches.
func (c *call) openArrays(maxArgs int) error {
	if err := c.openUpTo(maxArgs); err != nil {
		return err
	}
	return c.require(Array, " or not an array")
}

func (c *call) arrAppend() error { return c.insert(3, func(n int) int { return n }) }

func (c *call) arrInsert() error {
	index, err := c.index(3, 0)
	if err != nil {
		return err
	}
	return c.insert(4, func(n int) int { return clampIndex(index, n, -1, n+1) })
}

// insert inserts the arguments from first on, at a position that depends on the array's length.
func (c *call) insert(first int, position func(n int) int) error {
	for i := first; i < len(c.Args); i++ {
		v, err := c.value(i)
		if err != nil {
			return err
		}
		if v.depth(c.editor.pacer) == MaxDepth { // admit relies on the parser at the root
			return errTooDeep
		}
	}
	if err := c.openArrays(len(c.Args)); err != nil {
		return err
	}
	if err := c.admit(container(Array, c.items), 0); err != nil {
		return err
	}
	for _, i := range c.targets {
		n := c.matches[i].Len()
		if pos := position(n); pos < 0 || pos > n {
			return errBounds
		}
		c.results[i] = n + len(c.Args) - first
		c.KS.YieldPoint(0)
	}
	c.apply(false, func(_ int, old Value) Value { return c.editor.insert(old, position(old.Len()), c.items) })
	c.replyResults()
	return nil
}

func (c *call) arrPop() error {
	index, err := c.index(3, -1)
	if err == nil {
		err = c.openArrays(4)
	}
	if err != nil {
		return err
	}
	position := func(array Value) int {
		n := array.Len()
		return clampIndex(index, n, 0, n-1)
	}
	popped := c.matches
	for i, v := range c.matches {
		popped[i] = Value{}
		if v.Kind() == Array {
			_, popped[i] = v.entry(position(v))
		}
		c.KS.YieldPoint(0)
	}
	if c.path.legacy {
		popped = popped[c.targets[len(c.targets)-1]:][:1]
	}
	c.targets = slices.DeleteFunc(c.targets, func(i int) bool { return !c.matches[i].Exists() })
	pop := func(_ int, old Value) Value { return c.editor.remove(old, position(old)) }
	if c.direct != nil {
		c.direct.Receive(popped)
		c.apply(false, pop)
		return nil
	}
	c.countInput()
	ends := c.results[:len(popped)]
	for i, v := range popped {
		c.text.value(v)
		ends[i] = len(c.text.out)
	}
	if c.text.full() {
		return c.tooLong()
	}
	c.apply(false, pop)
	if !c.path.legacy {
		c.Reply.Array(len(ends))
	}
	c.replyTexts(ends)
	return nil
}

func (c *call) arrTrim() error {
	start, stop, err := c.bounds(3)
	if err == nil {
		err = c.openArrays(5)
	}
	if err != nil {
		return err
	}
	kept := func(n int) (from, to int) {
		from = clampIndex(start, n, 0, n)
		return from, max(from, min(clampIndex(stop, n, 0, n)+1, n))
	}
	for _, i := range c.targets {
		from, to := kept(c.matches[i].Len())
		c.results[i] = to - from
		c.KS.YieldPoint(0)
	}
	c.apply(false, func(_ int, old Value) Value {
		from, to := kept(old.Len())
		return c.editor.trim(old, from, to)
	})
	c.replyResults()
	return nil
}
