package command

import (
	"math"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/digits"
)

// Hashes declares the hash commands.
func Hashes() []Spec {
	return Family(GroupHash, hashExpiry(), []Spec{
		{Name: "hdel", Arity: -3, Since: "2.0.0", Do: hdel,
			Flags: Write | Fast, Keys: FirstArg(RW | Delete),
			Syntax: "key field [field ...]",
			Summary: "Deletes one or more fields and their values from a hash. Deletes the hash if no fields " +
				"remain.",
			Complexity: "O(N) where N is the number of fields to be removed."},
		{Name: "hexists", Arity: 3, Since: "2.0.0", Do: hexists,
			Flags: ReadOnly | Fast, Keys: FirstArg(RO),
			Syntax:     "key field",
			Summary:    "Determines whether a field exists in a hash.",
			Complexity: "O(1)"},
		{Name: "hget", Arity: 3, Since: "2.0.0", Do: hget,
			Flags: ReadOnly | Fast, Keys: FirstArg(RO | Access),
			Syntax:     "key field",
			Summary:    "Returns the value of a field in a hash.",
			Complexity: "O(1)"},
		{Name: "hgetall", Arity: 2, Since: "2.0.0", Do: hgetall,
			Flags: ReadOnly, Keys: FirstArg(RO | Access),
			Syntax:     "key",
			Summary:    "Returns all fields and values in a hash.",
			Complexity: "O(N) where N is the size of the hash.",
			Tips:       []string{"nondeterministic_output_order"}},
		{Name: "hincrby", Arity: 4, Since: "2.0.0", Do: hincrby,
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(RW | Access | Update),
			Syntax: "key field increment",
			Summary: "Increments the integer value of a field in a hash by a number. Uses 0 as initial value " +
				"if the field doesn't exist.",
			Complexity: "O(1)"},
		{Name: "hincrbyfloat", Arity: 4, Since: "2.6.0", Do: hincrbyfloat,
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(RW | Access | Update),
			Syntax: "key field increment",
			Summary: "Increments the floating point value of a field by a number. Uses 0 as initial value if " +
				"the field doesn't exist.",
			Complexity: "O(1)"},
		{Name: "hkeys", Arity: 2, Since: "2.0.0", Do: hkeys,
			Flags: ReadOnly, Keys: FirstArg(RO | Access),
			Syntax:     "key",
			Summary:    "Returns all fields in a hash.",
			Complexity: "O(N) where N is the size of the hash.",
			Tips:       []string{"nondeterministic_output_order"}},
		{Name: "hlen", Arity: 2, Since: "2.0.0", Do: hlen,
			Flags: ReadOnly | Fast, Keys: FirstArg(RO),
			Syntax:     "key",
			Summary:    "Returns the number of fields in a hash.",
			Complexity: "O(1)"},
		{Name: "hmget", Arity: -3, Since: "2.0.0", Do: hmget,
			Flags: ReadOnly | Fast, Keys: FirstArg(RO | Access),
			Syntax:     "key field [field ...]",
			Summary:    "Returns the values of all fields in a hash.",
			Complexity: "O(N) where N is the number of fields being requested."},
		{Name: "hmset", Arity: -4, Since: "2.0.0", Do: hmset,
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(RW | Update),
			Syntax:     "key field value [field value ...]",
			Summary:    "Sets the values of multiple fields.",
			Complexity: "O(N) where N is the number of fields being set."},
		{Name: "hrandfield", Arity: -2, Since: "6.2.0", Do: hrandfield,
			Flags: ReadOnly, Keys: FirstArg(RO | Access),
			Syntax:     "key [count [WITHVALUES]]",
			Summary:    "Returns one or more random fields from a hash.",
			Complexity: "O(N) where N is the number of fields returned",
			Tips:       []string{"nondeterministic_output"}},
		{Name: "hscan", Arity: -3, Since: "2.8.0", Do: hscan,
			Flags: ReadOnly, Keys: FirstArg(RO | Access),
			Syntax:  "key cursor [MATCH pattern] [COUNT count] [NOVALUES]",
			Summary: "Iterates over fields and values of a hash.",
			Complexity: "O(1) for every call. O(N) for a complete iteration, including enough command calls " +
				"for the cursor to return back to 0. N is the number of elements inside the collection.",
			Tips: []string{"nondeterministic_output"}},
		{Name: "hset", Arity: -4, Since: "2.0.0", Do: hset,
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(RW | Update),
			Syntax:  "key field value [field value ...]",
			Summary: "Creates or modifies the value of a field in a hash.",
			Complexity: "O(1) for each field/value pair added, so O(N) to add N field/value pairs when the " +
				"command is called with multiple field/value pairs."},
		{Name: "hsetnx", Arity: 4, Since: "2.0.0", Do: hsetnx,
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(RW | Insert),
			Syntax:     "key field value",
			Summary:    "Sets the value of a field in a hash only when the field doesn't exist.",
			Complexity: "O(1)"},
		{Name: "hstrlen", Arity: 3, Since: "3.2.0", Do: hstrlen,
			Flags: ReadOnly | Fast, Keys: FirstArg(RO),
			Syntax:     "key field",
			Summary:    "Returns the length of the value of a field.",
			Complexity: "O(1)"},
		{Name: "hvals", Arity: 2, Since: "2.0.0", Do: hvals,
			Flags: ReadOnly, Keys: FirstArg(RO | Access),
			Syntax:     "key",
			Summary:    "Returns all values in a hash.",
			Complexity: "O(N) where N is the size of the hash.",
			Tips:       []string{"nondeterministic_output_order"}},
	})
}

func hget(c *Ctx) error {
	h, err := c.DB.Hash(c.Args[1])
	if err != nil {
		return err
	}
	v, ok := h.Get(c.Args[2], c.scratch[:])
	bulkOrNil(c, v, ok)
	return nil
}

func hmget(c *Ctx) error {
	h, err := c.DB.Hash(c.Args[1])
	if err != nil {
		return err
	}
	c.Reply.Array(len(c.Args) - 2)
	for _, f := range c.Args[2:] {
		v, ok := h.Get(f, c.scratch[:])
		bulkOrNil(c, v, ok)
	}
	return nil
}

func hexists(c *Ctx) error {
	h, err := c.DB.Hash(c.Args[1])
	if err != nil {
		return err
	}
	_, ok := h.Get(c.Args[2], c.scratch[:])
	replyFlag(c, ok)
	return nil
}

func hstrlen(c *Ctx) error {
	h, err := c.DB.Hash(c.Args[1])
	if err != nil {
		return err
	}
	v, _ := h.Get(c.Args[2], c.scratch[:])
	c.Reply.Int(int64(len(v)))
	return nil
}

func hlen(c *Ctx) error {
	h, err := c.DB.Hash(c.Args[1])
	if err != nil {
		return err
	}
	c.Reply.Int(int64(h.Len()))
	return nil
}

func hgetall(c *Ctx) error {
	h, err := c.DB.Hash(c.Args[1])
	if err != nil {
		return err
	}
	c.Reply.Map(h.Len())
	h.Each(func(f, v []byte) bool {
		c.Reply.Bulk(f)
		c.Reply.Bulk(v)
		return true
	})
	return nil
}

func hkeys(c *Ctx) error {
	h, err := c.DB.Hash(c.Args[1])
	if err != nil {
		return err
	}
	c.Reply.Array(h.Len())
	h.Each(func(f, _ []byte) bool { c.Reply.Bulk(f); return true })
	return nil
}

func hvals(c *Ctx) error {
	h, err := c.DB.Hash(c.Args[1])
	if err != nil {
		return err
	}
	c.Reply.Array(h.Len())
	h.Each(func(_, v []byte) bool { c.Reply.Bulk(v); return true })
	return nil
}

func hset(c *Ctx) error {
	n, err := hsetAll(c)
	if err == nil {
		c.Reply.Int(int64(n))
	}
	return err
}

func hmset(c *Ctx) error {
	_, err := hsetAll(c)
	if err == nil {
		c.Reply.Status("OK")
	}
	return err
}

func hsetAll(c *Ctx) (created int, err error) {
	if len(c.Args)%2 != 0 {
		return 0, WrongArity(c.Spec.Name)
	}
	h, err := c.DB.HashForUpdate(c.Args[1])
	if err != nil {
		return 0, err
	}
	created = h.SetAll(c.Args[2:])
	notifyPairs(&h, c.Args[2:])
	h.Finish(engine.EventHash, "hset", len(c.Args)/2-1)
	return created, nil
}

// notifyPairs adds the fields of field-value pairs to the next event of h.
func notifyPairs(h *engine.Hash, pairs [][]byte) {
	for i := 0; i < len(pairs); i += 2 {
		h.NotifyField(pairs[i])
	}
}

func hsetnx(c *Ctx) error {
	h, err := c.DB.HashForUpdate(c.Args[1])
	if err != nil {
		return err
	}
	if _, ok := h.Get(c.Args[2], c.scratch[:]); ok {
		c.Reply.Int(0)
		return nil
	}
	h.Set(c.Args[2], c.Args[3])
	h.NotifyField(c.Args[2])
	h.Finish(engine.EventHash, "hset", 1)
	c.Reply.Int(1)
	return nil
}

func hdel(c *Ctx) error {
	h, err := c.DB.HashForUpdate(c.Args[1])
	if err != nil {
		return err
	}
	n := 0
	for _, f := range c.Args[2:] {
		if h.Delete(f) {
			h.NotifyField(f)
			n++
		}
	}
	if n > 0 {
		h.Finish(engine.EventHash, "hdel", n)
	}
	c.Reply.Int(int64(n))
	return nil
}

func hincrby(c *Ctx) error {
	delta, err := c.Int(3)
	if err != nil {
		return err
	}
	h, err := c.DB.HashForUpdate(c.Args[1])
	if err != nil {
		return err
	}
	old := int64(0)
	if v, ok := h.Get(c.Args[2], c.scratch[:]); ok {
		if old, ok = ParseInt(v); !ok {
			return Error("ERR hash value is not an integer")
		}
	}
	if delta < 0 && old < math.MinInt64-delta || delta > 0 && old > math.MaxInt64-delta {
		return ErrOverflow
	}
	h.Update(c.Args[2], digits.AppendInt(c.scratch[:0], old+delta))
	h.NotifyField(c.Args[2])
	h.Finish(engine.EventHash, "hincrby", 1)
	c.Reply.Int(old + delta)
	return nil
}

func hincrbyfloat(c *Ctx) error {
	if inf, ok := checkLongDouble(c.Args[3]); !ok {
		return ErrNotFloat
	} else if inf {
		return Error("ERR value is NaN or Infinity")
	}
	h, err := c.DB.HashForUpdate(c.Args[1])
	if err != nil {
		return err
	}
	v, ok := h.Get(c.Args[2], c.scratch[:])
	if !ok {
		v = zero
	} else if _, ok := checkLongDouble(v); !ok {
		return Error("ERR hash value is not a float")
	}
	sum, err := addLongDouble(c.scratch[:], v, c.Args[3])
	if err != nil {
		return err
	}
	h.Update(c.Args[2], sum)
	h.NotifyField(c.Args[2])
	h.Finish(engine.EventHash, "hincrbyfloat", 1)
	c.Reply.Bulk(sum)
	return nil
}

func hscan(c *Ctx) error {
	cursor, err := parseCursor(c.Args[2])
	if err != nil {
		return err
	}
	h, err := c.DB.Hash(c.Args[1])
	if err != nil {
		return err
	}
	if !h.Exists() {
		emptyScan(c)
		return nil
	}
	o, err := parseScan(c, cursor, 3)
	if err != nil {
		return err
	}
	scanReply(c, &o, func(cursor uint64, n *int) (next uint64, seen int) {
		next = h.ScanCount(cursor, o.count, func(f, v []byte) {
			seen++
			if !o.wants(f) {
				return
			}
			c.Reply.Bulk(f)
			*n++
			if !o.noValues {
				c.Reply.Bulk(v)
				*n++
			}
		})
		return next, seen
	})
	return nil
}

// hrandfield replies random fields: distinct ones for a positive count, independent draws for a negative one.
// HRANDFIELD key [count [WITHVALUES]]
func hrandfield(c *Ctx) error {
	if len(c.Args) == 2 {
		h, err := c.DB.Hash(c.Args[1])
		if err != nil {
			return err
		}
		if !h.Exists() {
			c.Reply.Nil()
			return nil
		}
		h.Random(func(f, _ []byte) { c.Reply.Bulk(f) })
		return nil
	}
	count, values, err := parseRandomCount(c, "withvalues")
	if err != nil {
		return err
	}
	h, err := c.DB.Hash(c.Args[1])
	if err != nil {
		return err
	}
	if !h.Exists() || count == 0 {
		c.Reply.Array(0)
		return nil
	}
	one := func(f, v []byte) {
		if values && c.Reply.Proto() >= 3 {
			c.Reply.Array(2)
		}
		c.Reply.Bulk(f)
		if values {
			c.Reply.Bulk(v)
		}
	}
	length := func(n int64) int {
		if values && c.Reply.Proto() < 3 {
			n *= 2
		}
		return int(n)
	}
	if count < 0 {
		c.Reply.Array(length(-count))
		repeat(c, -count, func() { h.Random(one) })
		return nil
	}
	size := int64(h.Len())
	count = min(count, size)
	c.Reply.Array(length(count))
	if drawsFew(count, size) {
		drawDistinct(count, func(keep func([]byte) bool) {
			h.Random(func(f, v []byte) {
				if keep(f) {
					one(f, v)
				}
			})
		})
		return nil
	}
	// Selection sampling: each field is taken with the chance that makes every choice of count fields
	// equally likely.
	left := size
	h.Each(func(f, v []byte) bool {
		if int64(c.KS.Random()%uint64(left)) < count {
			one(f, v)
			count--
		}
		left--
		return count > 0
	})
	return nil
}

// drawsFew reports whether drawing elements one by one, with repetitions dropped, is quicker than a walk
// over all. This is so if few are wanted.
func drawsFew(count, size int64) bool { return count < size/3 }

// drawDistinct draws until it has count different elements. draw passes one element to keep, which reports
// whether it is new.
func drawDistinct(count int64, draw func(keep func([]byte) bool)) {
	seen := make(map[string]struct{}, count)
	for int64(len(seen)) < count {
		draw(func(b []byte) bool {
			if _, twice := seen[string(b)]; twice {
				return false
			}
			seen[string(b)] = struct{}{}
			return true
		})
	}
}

// parseRandomCount reads the count at argument 2 and the word that may follow.
func parseRandomCount(c *Ctx, with string) (count int64, values bool, err error) {
	if count, err = c.Int(2); err != nil {
		return 0, false, err
	}
	if len(c.Args) > 4 || len(c.Args) == 4 && !c.Is(3, with) {
		return 0, false, ErrSyntax
	}
	values = len(c.Args) == 4
	if count < -math.MaxInt64 {
		return 0, false, errRandomRange
	}
	if values && (count > math.MaxInt64/2 || count < -math.MaxInt64/2) {
		return 0, false, ErrOutOfRange
	}
	return count, values, nil
}

// smallestBulk is the length of an empty string on the wire.
const smallestBulk = 6

// repeat calls f, which replies a string, n times, or until the receiver takes no more of the reply. The
// client chooses n, so it may be any number. If not even n empty strings would fit, nothing is built.
func repeat(c *Ctx, n int64, f func()) {
	if c.Reply.Full(int(min(n, 1<<40)) * smallestBulk) {
		return
	}
	for range n {
		if c.Reply.Full(0) {
			return
		}
		c.KS.YieldPoint(0)
		f()
	}
}

const errRandomRange Error = "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807"
