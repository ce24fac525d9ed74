package command

import (
	"bytes"
	"math"

	"github.com/evald/evald/engine"
)

// Lists declares the list commands.
func Lists() []Spec {
	return Family(GroupList, listMoves(), []Spec{
		{Name: "lindex", Arity: 3, Since: "1.0.0", Do: lindex,
			Flags: ReadOnly, Keys: FirstArg(RO | Access),
			Syntax:  "key index",
			Summary: "Returns an element from a list by its index.",
			Complexity: "O(N) where N is the number of elements to traverse to get to the element at index. " +
				"This makes asking for the first or the last element of the list O(1)."},
		{Name: "linsert", Arity: 5, Since: "2.2.0", Do: linsert,
			Flags: Write | DenyOOM, Keys: FirstArg(RW | Insert),
			Syntax:  "key <BEFORE | AFTER> pivot element",
			Summary: "Inserts an element before or after another element in a list.",
			Complexity: "O(N) where N is the number of elements to traverse before seeing the value pivot. " +
				"This means that inserting somewhere on the left end on the list (head) can be considered " +
				"O(1) and inserting somewhere on the right end (tail) is O(N)."},
		{Name: "llen", Arity: 2, Since: "1.0.0", Do: llen,
			Flags: ReadOnly | Fast, Keys: FirstArg(RO),
			Syntax:     "key",
			Summary:    "Returns the length of a list.",
			Complexity: "O(1)"},
		{Name: "lpop", Arity: -2, Since: "1.0.0", Do: func(c *Ctx) error { return pop(c, true) },
			Flags: Write | Fast, Keys: FirstArg(RW | Access | Delete),
			Syntax: "key [count]",
			Summary: "Returns the first elements in a list after removing it. Deletes the list if the last " +
				"element was popped.",
			Complexity: "O(N) where N is the number of elements returned"},
		{Name: "lpos", Arity: -3, Since: "6.0.6", Do: lpos,
			Flags: ReadOnly, Keys: FirstArg(RO | Access),
			Syntax:  "key element [RANK rank] [COUNT num-matches] [MAXLEN len]",
			Summary: "Returns the index of matching elements in a list.",
			Complexity: "O(N) where N is the number of elements in the list, for the average case. When " +
				"searching for elements near the head or the tail of the list, or when the MAXLEN option is " +
				"provided, the command may run in constant time."},
		{Name: "lpush", Arity: -3, Since: "1.0.0", Do: func(c *Ctx) error { return pushAll(c, true, false) },
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(RW | Insert),
			Syntax:  "key element [element ...]",
			Summary: "Prepends one or more elements to a list. Creates the key if it doesn't exist.",
			Complexity: "O(1) for each element added, so O(N) to add N elements when the command is called " +
				"with multiple arguments."},
		{Name: "lpushx", Arity: -3, Since: "2.2.0", Do: func(c *Ctx) error { return pushAll(c, true, true) },
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(RW | Insert),
			Syntax:  "key element [element ...]",
			Summary: "Prepends one or more elements to a list only when the list exists.",
			Complexity: "O(1) for each element added, so O(N) to add N elements when the command is called " +
				"with multiple arguments."},
		{Name: "lrange", Arity: 4, Since: "1.0.0", Do: lrange,
			Flags: ReadOnly, Keys: FirstArg(RO | Access),
			Syntax:  "key start stop",
			Summary: "Returns a range of elements from a list.",
			Complexity: "O(S+N) where S is the distance of start offset from HEAD for small lists, from " +
				"nearest end (HEAD or TAIL) for large lists; and N is the number of elements in the " +
				"specified range."},
		{Name: "lrem", Arity: 4, Since: "1.0.0", Do: lrem,
			Flags: Write, Keys: FirstArg(RW | Delete),
			Syntax:     "key count element",
			Summary:    "Removes elements from a list. Deletes the list if the last element was removed.",
			Complexity: "O(N+M) where N is the length of the list and M is the number of elements removed."},
		{Name: "lset", Arity: 4, Since: "1.0.0", Do: lset,
			Flags: Write | DenyOOM, Keys: FirstArg(RW | Update),
			Syntax:  "key index element",
			Summary: "Sets the value of an element in a list by its index.",
			Complexity: "O(N) where N is the length of the list. Setting either the first or the last " +
				"element of the list is O(1)."},
		{Name: "ltrim", Arity: 4, Since: "1.0.0", Do: ltrim,
			Flags: Write, Keys: FirstArg(RW | Delete),
			Syntax:     "key start stop",
			Summary:    "Removes elements from both ends a list. Deletes the list if all elements were trimmed.",
			Complexity: "O(N) where N is the number of elements to be removed by the operation."},
		{Name: "rpop", Arity: -2, Since: "1.0.0", Do: func(c *Ctx) error { return pop(c, false) },
			Flags: Write | Fast, Keys: FirstArg(RW | Access | Delete),
			Syntax: "key [count]",
			Summary: "Returns and removes the last elements of a list. Deletes the list if the last element " +
				"was popped.",
			Complexity: "O(N) where N is the number of elements returned"},
		{Name: "rpush", Arity: -3, Since: "1.0.0", Do: func(c *Ctx) error { return pushAll(c, false, false) },
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(RW | Insert),
			Syntax:  "key element [element ...]",
			Summary: "Appends one or more elements to a list. Creates the key if it doesn't exist.",
			Complexity: "O(1) for each element added, so O(N) to add N elements when the command is called " +
				"with multiple arguments."},
		{Name: "rpushx", Arity: -3, Since: "2.2.0", Do: func(c *Ctx) error { return pushAll(c, false, true) },
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(RW | Insert),
			Syntax:  "key element [element ...]",
			Summary: "Appends an element to a list only when the list exists.",
			Complexity: "O(1) for each element added, so O(N) to add N elements when the command is called " +
				"with multiple arguments."},
	})
}

// pushAll is LPUSH, RPUSH, LPUSHX and RPUSHX.
func pushAll(c *Ctx, head, mustExist bool) error {
	l, err := c.DB.ListForUpdate(c.Args[1])
	if err != nil {
		return err
	}
	if mustExist && !l.Exists() {
		c.Reply.Int(0)
		return nil
	}
	for _, e := range c.Args[2:] {
		pushOne(&l, head, e)
	}
	n := l.Len()
	l.Finish(engine.EventList, pushEvent(head), len(c.Args)-2)
	c.Reply.Int(int64(n))
	return nil
}

func pushOne(l *engine.List, head bool, e []byte) {
	if head {
		l.PushHead(e)
	} else {
		l.PushTail(e)
	}
}

func pushEvent(head bool) string {
	if head {
		return "lpush"
	}
	return "rpush"
}

func popEvent(head bool) string {
	if head {
		return "lpop"
	}
	return "rpop"
}

// pop is LPOP and RPOP key [count].
func pop(c *Ctx, head bool) error {
	if len(c.Args) > 3 {
		return WrongArity(c.Spec.Name)
	}
	count := int64(1)
	if len(c.Args) == 3 {
		var ok bool
		if count, ok = ParseInt(c.Args[2]); !ok || count < 0 {
			return ErrPositive
		}
	}
	l, err := c.DB.ListForUpdate(c.Args[1])
	if err != nil {
		return err
	}
	switch {
	case !l.Exists() && len(c.Args) == 3:
		c.Reply.NilArray()
		return nil
	case !l.Exists():
		c.Reply.Nil()
		return nil
	case count == 0:
		c.Reply.Array(0)
		return nil
	}
	if len(c.Args) == 3 {
		popMany(c, &l, head, count)
		return nil
	}
	c.Reply.Bulk(popElement(c, &l, head))
	l.Finish(engine.EventList, popEvent(head), 1)
	return nil
}

// popElement removes an element. The result is valid until the next command runs.
func popElement(c *Ctx, l *engine.List, head bool) []byte {
	const kept = 16 << 10
	e, _ := l.Pop(head, c.popped[:0])
	if cap(e) <= kept {
		c.popped = e
	}
	return e
}

// popMany pops up to count elements and replies them as an array. The list must not be empty.
func popMany(c *Ctx, l *engine.List, head bool, count int64) {
	n := int(min(count, int64(l.Len())))
	c.Reply.Array(n)
	reply := func(elem []byte) bool { c.Reply.Bulk(elem); return true }
	for left := n; left > 0; {
		step := min(left, 256)
		if head {
			l.Walk(0, step, false, reply)
			l.Trim(step, l.Len())
		} else {
			l.Walk(l.Len()-1, step, true, reply)
			l.Trim(0, l.Len()-step)
		}
		left -= step
	}
	l.Finish(engine.EventList, popEvent(head), n)
}

func llen(c *Ctx) error {
	l, err := c.DB.List(c.Args[1])
	if err != nil {
		return err
	}
	c.Reply.Int(int64(l.Len()))
	return nil
}

// listIndex converts an index, negative from the end, to one within n elements. It returns false if the
// index is outside.
func listIndex(i int64, n int) (int, bool) {
	if i < 0 {
		i += int64(n)
	}
	return int(i), i >= 0 && i < int64(n)
}

func lindex(c *Ctx) error {
	l, err := c.DB.List(c.Args[1])
	if err != nil {
		return err
	}
	if !l.Exists() {
		c.Reply.Nil()
		return nil
	}
	n, err := c.Int(2)
	if err != nil {
		return err
	}
	i, ok := listIndex(n, l.Len())
	if !ok {
		c.Reply.Nil()
		return nil
	}
	c.Reply.Bulk(l.At(i, c.scratch[:]))
	return nil
}

func lset(c *Ctx) error {
	l, err := c.DB.ListForUpdate(c.Args[1])
	if err != nil {
		return err
	}
	if !l.Exists() {
		return ErrNoSuchKey
	}
	n, err := c.Int(2)
	if err != nil {
		return err
	}
	i, ok := listIndex(n, l.Len())
	if !ok {
		return ErrIndexRange
	}
	l.Set(i, c.Args[3])
	l.Finish(engine.EventList, "lset", 1)
	c.Reply.Status("OK")
	return nil
}

func lrange(c *Ctx) error {
	from, to, l, err := openListRange(c, false)
	if err != nil {
		return err
	}
	c.Reply.Array(to - from)
	l.Walk(from, to-from, false, func(e []byte) bool { c.Reply.Bulk(e); return true })
	return nil
}

func ltrim(c *Ctx) error {
	from, to, l, err := openListRange(c, true)
	if err != nil {
		return err
	}
	if l.Exists() {
		n := l.Len()
		l.Trim(from, to)
		l.Finish(engine.EventList, "ltrim", n-l.Len())
	}
	c.Reply.Status("OK")
	return nil
}

// openListRange reads start and stop at arguments 2 and 3 and returns them as indexes from <= i < to.
func openListRange(c *Ctx, update bool) (from, to int, l engine.List, err error) {
	start, err := c.Int(2)
	if err != nil {
		return 0, 0, l, err
	}
	end, err := c.Int(3)
	if err != nil {
		return 0, 0, l, err
	}
	if update {
		l, err = c.DB.ListForUpdate(c.Args[1])
	} else {
		l, err = c.DB.List(c.Args[1])
	}
	if err != nil {
		return 0, 0, l, err
	}
	n := int64(l.Len())
	if start < 0 {
		start = max(0, start+n)
	}
	if end < 0 {
		end += n
	}
	if end = min(end, n-1); start > end {
		return 0, 0, l, nil
	}
	return int(start), int(end) + 1, l, nil
}

func lrem(c *Ctx) error {
	count, err := c.Int(2)
	if err != nil {
		return err
	}
	l, err := c.DB.ListForUpdate(c.Args[1])
	if err != nil {
		return err
	}
	n := l.Remove(c.Args[3], int(max(count, -math.MaxInt64)))
	if n > 0 {
		l.Finish(engine.EventList, "lrem", n)
	}
	c.Reply.Int(int64(n))
	return nil
}

// linsert puts an element next to the first one equal to the pivot. LINSERT key <BEFORE | AFTER> pivot element
func linsert(c *Ctx) error {
	after := c.Is(2, "after")
	if !after && !c.Is(2, "before") {
		return ErrSyntax
	}
	l, err := c.DB.ListForUpdate(c.Args[1])
	if err != nil {
		return err
	}
	if !l.Exists() {
		c.Reply.Int(0)
		return nil
	}
	at, i := -1, 0
	l.Walk(0, l.Len(), false, func(e []byte) bool {
		if bytes.Equal(e, c.Args[3]) {
			at = i
			return false
		}
		i++
		return true
	})
	if at < 0 {
		c.Reply.Int(-1)
		return nil
	}
	if after {
		at++
	}
	l.Insert(at, c.Args[4])
	n := l.Len()
	l.Finish(engine.EventList, "linsert", 1)
	c.Reply.Int(int64(n))
	return nil
}

// lpos finds elements. LPOS key element [RANK rank] [COUNT num-matches] [MAXLEN len]
func lpos(c *Ctx) error {
	rank, count, maxlen := int64(1), int64(-1), int64(0)
	for i := 3; i < len(c.Args); i += 2 {
		var ok bool
		more := i+1 < len(c.Args)
		switch {
		case more && c.Is(i, "rank"):
			if rank, ok = ParseInt(c.Args[i+1]); !ok {
				return ErrNotInt
			}
			if rank == math.MinInt64 {
				return errRandomRange
			}
			if rank == 0 {
				return Error("ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list")
			}
		case more && c.Is(i, "count"):
			if count, ok = ParseInt(c.Args[i+1]); !ok || count < 0 {
				return Error("ERR COUNT can't be negative")
			}
		case more && c.Is(i, "maxlen"):
			if maxlen, ok = ParseInt(c.Args[i+1]); !ok || maxlen < 0 {
				return Error("ERR MAXLEN can't be negative")
			}
		default:
			return ErrSyntax
		}
	}
	l, err := c.DB.List(c.Args[1])
	if err != nil {
		return err
	}
	mark := 0
	if count >= 0 {
		mark = c.Reply.DeferArray()
	}
	found := lposReply(c, &l, rank, count, maxlen)
	switch {
	case count >= 0:
		c.Reply.EndArray(mark, found)
	case found == 0:
		c.Reply.Nil()
	}
	return nil
}

// lposReply replies the indexes of the matches from the rank-th on, and returns how many. A negative rank
// counts from the tail.
func lposReply(c *Ctx, l *engine.List, rank, count, maxlen int64) (found int) {
	n := l.Len()
	reverse, skip := rank < 0, max(rank, -rank)-1
	want := int64(1)
	if count >= 0 {
		want = count
	}
	if count == 0 {
		want = math.MaxInt64
	}
	if maxlen == 0 {
		maxlen = math.MaxInt64
	}
	from := 0
	if reverse {
		from = n - 1
	}
	l.Matches(c.Args[2], from, int(min(int64(n), maxlen)), reverse, func(i int) bool {
		if skip > 0 {
			skip--
		} else {
			c.Reply.Int(int64(i))
			found++
		}
		return int64(found) < want
	})
	return found
}
