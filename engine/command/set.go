package command

import (
	"math"

	"github.com/evald/evald/engine"
)

// Sets declares the set commands.
func Sets() []Spec {
	return Family(GroupSet, setAlgebra(), []Spec{
		{Name: "sadd", Arity: -3, Since: "1.0.0", Do: sadd,
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(RW | Insert),
			Syntax:  "key member [member ...]",
			Summary: "Adds one or more members to a set. Creates the key if it doesn't exist.",
			Complexity: "O(1) for each element added, so O(N) to add N elements when the command is called " +
				"with multiple arguments."},
		{Name: "scard", Arity: 2, Since: "1.0.0", Do: scard,
			Flags: ReadOnly | Fast, Keys: FirstArg(RO),
			Syntax:     "key",
			Summary:    "Returns the number of members in a set.",
			Complexity: "O(1)"},
		{Name: "sismember", Arity: 3, Since: "1.0.0", Do: sismember,
			Flags: ReadOnly | Fast, Keys: FirstArg(RO),
			Syntax:     "key member",
			Summary:    "Determines whether a member belongs to a set.",
			Complexity: "O(1)"},
		{Name: "smembers", Arity: 2, Since: "1.0.0", Do: smembers,
			Flags: ReadOnly, Keys: FirstArg(RO | Access),
			Syntax:     "key",
			Summary:    "Returns all members of a set.",
			Complexity: "O(N) where N is the set cardinality.",
			Tips:       []string{"nondeterministic_output_order"}},
		{Name: "smismember", Arity: -3, Since: "6.2.0", Do: smismember,
			Flags: ReadOnly | Fast, Keys: FirstArg(RO | Access),
			Syntax:     "key member [member ...]",
			Summary:    "Determines whether multiple members belong to a set.",
			Complexity: "O(N) where N is the number of elements being checked for membership"},
		{Name: "smove", Arity: 4, Since: "1.0.0", Do: smove,
			Flags: Write | Fast, Keys: []KeySpec{At(1, RW|Access|Delete), At(2, RW|Insert)},
			Syntax:     "source destination member",
			Summary:    "Moves a member from one set to another.",
			Complexity: "O(1)"},
		{Name: "spop", Arity: -2, Since: "1.0.0", Do: spop,
			Flags: Write | Fast, Keys: FirstArg(RW | Access | Delete),
			Syntax: "key [count]",
			Summary: "Returns one or more random members from a set after removing them. Deletes the set if " +
				"the last member was popped.",
			Complexity: "Without the count argument O(1), otherwise O(N) where N is the value of the passed " +
				"count.",
			Tips: []string{"nondeterministic_output"}},
		{Name: "srandmember", Arity: -2, Since: "1.0.0", Do: srandmember,
			Flags: ReadOnly, Keys: FirstArg(RO | Access),
			Syntax:  "key [count]",
			Summary: "Get one or multiple random members from a set",
			Complexity: "Without the count argument O(1), otherwise O(N) where N is the absolute value of " +
				"the passed count.",
			Tips: []string{"nondeterministic_output"}},
		{Name: "srem", Arity: -3, Since: "1.0.0", Do: srem,
			Flags: Write | Fast, Keys: FirstArg(RW | Delete),
			Syntax:     "key member [member ...]",
			Summary:    "Removes one or more members from a set. Deletes the set if the last member was removed.",
			Complexity: "O(N) where N is the number of members to be removed."},
		{Name: "sscan", Arity: -3, Since: "2.8.0", Do: sscan,
			Flags: ReadOnly, Keys: FirstArg(RO | Access),
			Syntax:  "key cursor [MATCH pattern] [COUNT count]",
			Summary: "Iterates over members of a set.",
			Complexity: "O(1) for every call. O(N) for a complete iteration, including enough command calls " +
				"for the cursor to return back to 0. N is the number of elements inside the collection.",
			Tips: []string{"nondeterministic_output"}},
	})
}

func sadd(c *Ctx) error {
	s, err := c.DB.SetForUpdate(c.Args[1])
	if err != nil {
		return err
	}
	n := 0
	for _, m := range c.Args[2:] {
		if s.Add(m) {
			n++
		}
	}
	if n > 0 {
		s.Finish(engine.EventSet, "sadd", n)
	}
	c.Reply.Int(int64(n))
	return nil
}

func srem(c *Ctx) error {
	s, err := c.DB.SetForUpdate(c.Args[1])
	if err != nil {
		return err
	}
	n := 0
	for _, m := range c.Args[2:] {
		if s.Remove(m) {
			n++
		}
	}
	if n > 0 {
		s.Finish(engine.EventSet, "srem", n)
	}
	c.Reply.Int(int64(n))
	return nil
}

func scard(c *Ctx) error {
	s, err := c.DB.Set(c.Args[1])
	if err != nil {
		return err
	}
	c.Reply.Int(int64(s.Len()))
	return nil
}

func sismember(c *Ctx) error {
	s, err := c.DB.Set(c.Args[1])
	if err != nil {
		return err
	}
	replyFlag(c, s.Has(c.Args[2]))
	return nil
}

func smismember(c *Ctx) error {
	s, err := c.DB.Set(c.Args[1])
	if err != nil {
		return err
	}
	c.Reply.Array(len(c.Args) - 2)
	for _, m := range c.Args[2:] {
		replyFlag(c, s.Has(m))
	}
	return nil
}

func smembers(c *Ctx) error {
	s, err := c.DB.Set(c.Args[1])
	if err != nil {
		return err
	}
	c.Reply.Set(s.Len())
	s.Each(func(m []byte) bool { c.Reply.Bulk(m); return true })
	return nil
}

func smove(c *Ctx) error {
	from, to, m := c.Args[1], c.Args[2], c.Args[3]
	src, err := c.DB.SetForUpdate(from)
	if err != nil {
		return err
	}
	if !src.Exists() {
		c.Reply.Int(0)
		return nil
	}
	dst, err := c.DB.SetForUpdate(to)
	if err != nil {
		return err
	}
	if string(from) == string(to) {
		replyFlag(c, src.Has(m))
		return nil
	}
	if !src.Remove(m) {
		c.Reply.Int(0)
		return nil
	}
	src.Finish(engine.EventSet, "srem", 1)
	if dst, err = c.DB.SetForUpdate(to); err != nil {
		panic("command: a set changed its type")
	}
	if dst.Add(m) {
		dst.Finish(engine.EventSet, "sadd", 1)
	}
	c.Reply.Int(1)
	return nil
}

func sscan(c *Ctx) error {
	cursor, err := parseCursor(c.Args[2])
	if err != nil {
		return err
	}
	s, err := c.DB.Set(c.Args[1])
	if err != nil {
		return err
	}
	if !s.Exists() {
		emptyScan(c)
		return nil
	}
	o, err := parseScan(c, cursor, 3)
	if err != nil {
		return err
	}
	scanReply(c, &o, func(cursor uint64, n *int) (next uint64, seen int) {
		next = s.ScanCount(cursor, o.count, func(m []byte) {
			seen++
			if o.wants(m) {
				c.Reply.Bulk(m)
				*n++
			}
		})
		return next, seen
	})
	return nil
}

// srandmember replies random members: distinct ones for a positive count, independent draws for a negative one.
// SRANDMEMBER key [count]
func srandmember(c *Ctx) error {
	if len(c.Args) > 3 {
		return ErrSyntax
	}
	count := int64(1)
	if len(c.Args) == 3 {
		var err error
		if count, err = c.Int(2); err != nil {
			return err
		}
		if count == math.MinInt64 {
			return errRandomRange
		}
	}
	s, err := c.DB.Set(c.Args[1])
	if err != nil {
		return err
	}
	switch {
	case len(c.Args) == 2 && !s.Exists():
		c.Reply.Nil()
	case len(c.Args) == 2:
		s.Random(c.Reply.Bulk)
	case !s.Exists() || count == 0:
		c.Reply.Array(0)
	case count < 0:
		c.Reply.Array(int(-count))
		repeat(c, -count, func() { s.Random(c.Reply.Bulk) })
	default:
		left := int64(s.Len())
		count = min(count, left)
		c.Reply.Array(int(count))
		if drawsFew(count, left) {
			drawDistinct(count, func(keep func([]byte) bool) {
				s.Random(func(m []byte) {
					if keep(m) {
						c.Reply.Bulk(m)
					}
				})
			})
			return nil
		}
		s.Each(func(m []byte) bool {
			if int64(c.KS.Random()%uint64(left)) < count { // selection sampling
				c.Reply.Bulk(m)
				count--
			}
			left--
			return count > 0
		})
	}
	return nil
}

// spop removes random members. SPOP key [count]
func spop(c *Ctx) error {
	if len(c.Args) > 3 {
		return ErrSyntax
	}
	count := int64(1)
	if len(c.Args) == 3 {
		var ok bool
		if count, ok = ParseInt(c.Args[2]); !ok || count < 0 {
			return ErrPositive
		}
	}
	s, err := c.DB.SetForUpdate(c.Args[1])
	if err != nil {
		return err
	}
	if len(c.Args) == 2 {
		if !s.Exists() {
			c.Reply.Nil()
			return nil
		}
		m := popMember(c, &s)
		s.Finish(engine.EventSet, "spop", 1)
		c.Reply.Bulk(m)
		return nil
	}
	n := min(count, int64(s.Len()))
	c.Reply.Set(int(n))
	if n == 0 {
		return nil
	}
	for range n {
		c.Reply.Bulk(popMember(c, &s))
	}
	s.Finish(engine.EventSet, "spop", int(n))
	return nil
}

// popMember removes a random member and returns a copy of it.
func popMember(c *Ctx, s *engine.Set) (m []byte) {
	s.Random(func(b []byte) { m = append(c.scratch[:0], b...) })
	s.Remove(m)
	return m
}
