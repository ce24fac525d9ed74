package command

import (
	"math"
	"slices"

	"github.com/evald/evald/engine"
)

func setAlgebra() []Spec {
	return []Spec{
		{Name: "sdiff", Arity: -2, Since: "1.0.0", Do: func(c *Ctx) error { return combineReply(c, setDiff) },
			Flags: ReadOnly, Keys: EveryArg(RO | Access),
			Syntax:     "key [key ...]",
			Summary:    "Returns the difference of multiple sets.",
			Complexity: "O(N) where N is the total number of elements in all given sets.",
			Tips:       []string{"nondeterministic_output_order"}},
		{Name: "sdiffcard", Arity: -3, Since: "8.10.0", Do: func(c *Ctx) error { return combineCount(c, setDiff) },
			Flags: ReadOnly, Keys: []KeySpec{Counted(1, RO|Access)},
			Syntax:     "numkeys key [key ...] [LIMIT limit]",
			Summary:    "Counts the members of the first set that are in none of the others.",
			Complexity: "O(N) for N members in all sets"},
		{Name: "sdiffstore", Arity: -3, Since: "1.0.0", Do: func(c *Ctx) error { return combineStore(c, setDiff) },
			Flags: Write | DenyOOM, Keys: []KeySpec{At(1, OW|Update), From(2, -1, 1, RO|Access)},
			Syntax:     "destination key [key ...]",
			Summary:    "Stores the difference of multiple sets in a key.",
			Complexity: "O(N) where N is the total number of elements in all given sets."},
		{Name: "sinter", Arity: -2, Since: "1.0.0", Do: func(c *Ctx) error { return combineReply(c, setInter) },
			Flags: ReadOnly, Keys: EveryArg(RO | Access),
			Syntax:  "key [key ...]",
			Summary: "Returns the intersect of multiple sets.",
			Complexity: "O(N*M) worst case where N is the cardinality of the smallest set and M is the " +
				"number of sets.",
			Tips: []string{"nondeterministic_output_order"}},
		{Name: "sintercard", Arity: -3, Since: "7.0.0", Do: func(c *Ctx) error { return combineCount(c, setInter) },
			Flags: ReadOnly, Keys: []KeySpec{Counted(1, RO|Access)},
			Syntax:  "numkeys key [key ...] [LIMIT limit]",
			Summary: "Returns the number of members of the intersect of multiple sets.",
			Complexity: "O(N*M) worst case where N is the cardinality of the smallest set and M is the " +
				"number of sets."},
		{Name: "sinterstore", Arity: -3, Since: "1.0.0", Do: func(c *Ctx) error { return combineStore(c, setInter) },
			Flags: Write | DenyOOM, Keys: []KeySpec{At(1, RW|Update), From(2, -1, 1, RO|Access)}, // sic: the others overwrite
			Syntax:  "destination key [key ...]",
			Summary: "Stores the intersect of multiple sets in a key.",
			Complexity: "O(N*M) worst case where N is the cardinality of the smallest set and M is the " +
				"number of sets."},
		{Name: "sunion", Arity: -2, Since: "1.0.0", Do: func(c *Ctx) error { return combineReply(c, setUnion) },
			Flags: ReadOnly, Keys: EveryArg(RO | Access),
			Syntax:     "key [key ...]",
			Summary:    "Returns the union of multiple sets.",
			Complexity: "O(N) where N is the total number of elements in all given sets.",
			Tips:       []string{"nondeterministic_output_order"}},
		{Name: "sunioncard", Arity: -3, Since: "8.10.0", Do: func(c *Ctx) error { return combineCount(c, setUnion) },
			Flags: ReadOnly, Keys: []KeySpec{Counted(1, RO|Access)},
			Syntax:     "numkeys key [key ...] [APPROX] [LIMIT limit]",
			Summary:    "Counts the distinct members of several sets. The count is exact even with APPROX.",
			Complexity: "O(N) for N members in all sets"},
		{Name: "sunionstore", Arity: -3, Since: "1.0.0", Do: func(c *Ctx) error { return combineStore(c, setUnion) },
			Flags: Write | DenyOOM, Keys: []KeySpec{At(1, OW|Update), From(2, -1, 1, RO|Access)},
			Syntax:     "destination key [key ...]",
			Summary:    "Stores the union of multiple sets in a key.",
			Complexity: "O(N) where N is the total number of elements in all given sets."},
	}
}

func openSets(c *Ctx, keys [][]byte) ([]engine.Set, error) {
	sets := make([]engine.Set, 0, len(keys))
	for _, key := range keys {
		s, err := c.DB.Set(key)
		if err != nil {
			return nil, err
		}
		sets = append(sets, s)
	}
	return sets, nil
}

// union adds every member of the sets to out, once.
func union(sets []engine.Set, out *items) {
	largest := 0
	for i := range sets {
		largest = max(largest, sets[i].Len())
	}
	out.reserve(largest)
	for i := range sets {
		sets[i].Each(func(m []byte) bool { out.find(m); return true })
	}
}

// combine calls f for every member of the intersection or difference, until f returns false. It may reorder the sets.
func combine(c *Ctx, sets []engine.Set, op setOp, f func(m []byte) bool) {
	if op == setInter {
		slices.SortStableFunc(sets, func(a, b engine.Set) int { return a.Len() - b.Len() })
		sets[0].Filter(sets[1:], true, f)
		return
	}
	first, large := &sets[0], sets[1:1]
	var small memberSet
	defer small.release(c)
	for i := 1; i < len(sets); i++ {
		if worthMerging(sets[i].Len(), first.Len(), len(sets)) {
			sets[i].Each(func(m []byte) bool { return small.add(c, m) })
		} else {
			large = append(large, sets[i])
		}
	}
	first.Filter(large, false, func(m []byte) bool { return small.has(m) || f(m) })
}

// worthMerging reports whether a difference of so many operands copies one of this size into an index of all the small ones. Every
// member of the first operand costs one lookup in that index, and one in each other operand. Those are large, so the work is linear.
func worthMerging(size, first, operands int) bool { return operands > 3 && size < first/4 }

func combineReply(c *Ctx, op setOp) error {
	sets, err := openSets(c, c.Args[1:])
	if err != nil {
		return err
	}
	if op == setUnion {
		out := c.items()
		defer c.release(out)
		union(sets, out)
		c.Reply.Set(out.len())
		for i := range out.len() {
			c.KS.YieldPoint(len(out.member(i)))
			c.Reply.Bulk(out.member(i))
		}
		return nil
	}
	mark, n := c.Reply.DeferSet(), 0
	combine(c, sets, op, func(m []byte) bool { c.Reply.Bulk(m); n++; return true })
	c.Reply.EndSet(mark, n)
	return nil
}

func combineStore(c *Ctx, op setOp) error {
	sets, err := openSets(c, c.Args[2:])
	if err != nil {
		return err
	}
	members := c.items()
	defer c.release(members)
	if op == setUnion {
		union(sets, members)
	} else {
		combine(c, sets, op, func(m []byte) bool { return members.add(m, 0) })
	}
	key := c.Args[1]
	if members.len() == 0 {
		deleteKey(c, key)
		c.Reply.Int(0)
		return nil
	}
	old := c.DB.Replaced(key)
	c.DB.Discard(key)
	s := c.DB.StoreSet(key, members.len(), members.member)
	c.DB.NotifyReplaced(key, old)
	s.Finish(engine.EventSet, c.Spec.Name, 1)
	c.Reply.Int(int64(members.len()))
	return nil
}

// combineCount is SINTERCARD, SDIFFCARD and SUNIONCARD numkeys key [key ...] [LIMIT limit]
func combineCount(c *Ctx, op setOp) error {
	n, ok := ParseInt(c.Args[1])
	if !ok || n <= 0 {
		return ErrNumkeys
	}
	if n > int64(len(c.Args)-2) {
		return Error("ERR Number of keys can't be greater than number of args")
	}
	limit := int64(0)
	for i := 2 + int(n); i < len(c.Args); i++ {
		if op == setUnion && c.Is(i, "approx") {
			continue
		}
		if !c.Is(i, "limit") || i+1 >= len(c.Args) {
			return ErrSyntax
		}
		i++
		if limit, ok = ParseInt(c.Args[i]); !ok || limit < 0 {
			return Error("ERR LIMIT can't be negative")
		}
	}
	sets, err := openSets(c, c.Args[2:2+n])
	if err != nil {
		return err
	}
	count := int64(0)
	if limit == 0 {
		limit = math.MaxInt64
	}
	if op == setUnion {
		count = countUnion(c, sets, limit)
	} else {
		combine(c, sets, op, func([]byte) bool { count++; return count < limit })
	}
	c.Reply.Int(count)
	return nil
}

// countUnion counts distinct members up to limit. It copies only those that the largest set lacks.
func countUnion(c *Ctx, sets []engine.Set, limit int64) int64 {
	slices.SortFunc(sets, func(a, b engine.Set) int { return b.Len() - a.Len() })
	others := c.items()
	defer c.release(others)
	count := int64(sets[0].Len())
	for i := 1; i < len(sets) && count < limit; i++ {
		sets[i].Filter(sets[:1], false, func(m []byte) bool {
			if _, added := others.find(m); added {
				count++
			}
			return count < limit
		})
	}
	return min(count, limit)
}
