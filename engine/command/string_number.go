package command

import (
	"math"

	"github.com/evald/evald/engine"
)

// stringNumbers declares the commands that count in a string.
func stringNumbers() []Spec {
	return []Spec{
		{Name: "decr", Arity: 2, Since: "1.0.0", Do: decr,
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(RW | Access | Update),
			Syntax: "key",
			Summary: "Decrements the integer value of a key by one. Uses 0 as initial value if the key " +
				"doesn't exist.",
			Complexity: "O(1)"},
		{Name: "decrby", Arity: 3, Since: "1.0.0", Do: decrby,
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(RW | Access | Update),
			Syntax: "key decrement",
			Summary: "Decrements a number from the integer value of a key. Uses 0 as initial value if the " +
				"key doesn't exist.",
			Complexity: "O(1)"},
		{Name: "incr", Arity: 2, Since: "1.0.0", Do: incr,
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(RW | Access | Update),
			Syntax: "key",
			Summary: "Increments the integer value of a key by one. Uses 0 as initial value if the key " +
				"doesn't exist.",
			Complexity: "O(1)"},
		{Name: "incrby", Arity: 3, Since: "1.0.0", Do: incrby,
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(RW | Access | Update),
			Syntax: "key increment",
			Summary: "Increments the integer value of a key by a number. Uses 0 as initial value if the key " +
				"doesn't exist.",
			Complexity: "O(1)"},
		{Name: "incrbyfloat", Arity: 3, Since: "2.6.0", Do: incrbyfloat,
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(RW | Access | Update),
			Syntax: "key increment",
			Summary: "Increment the floating point value of a key by a number. Uses 0 as initial value if " +
				"the key doesn't exist.",
			Complexity: "O(1)"},
	}
}

func incr(c *Ctx) error { return add(c, 1) }
func decr(c *Ctx) error { return add(c, -1) }

func incrby(c *Ctx) error {
	n, err := c.Int(2)
	if err != nil {
		return err
	}
	return add(c, n)
}

func decrby(c *Ctx) error {
	n, err := c.Int(2)
	if err != nil {
		return err
	}
	if n == math.MinInt64 {
		return Error("ERR decrement would overflow")
	}
	return add(c, -n)
}

func add(c *Ctx, delta int64) error {
	old, ok, err := c.DB.StringInt(c.Args[1])
	if err != nil {
		return err
	}
	if !ok {
		return ErrNotInt
	}
	if delta < 0 && old < math.MinInt64-delta || delta > 0 && old > math.MaxInt64-delta {
		return ErrOverflow
	}
	c.DB.SetInt(c.Args[1], old+delta, engine.KeepTTL)
	c.Notify(engine.EventString, "incrby", c.Args[1])
	c.Reply.Int(old + delta)
	return nil
}

// incrbyfloat adds in long double precision as Redis does, and prints without an exponent.
func incrbyfloat(c *Ctx) error {
	v, ok, err := c.DB.StringForUpdate(c.Args[1], c.scratch[:])
	if err != nil {
		return err
	}
	if !ok {
		v = zero
	}
	sum, err := addLongDouble(c.scratch[:], v, c.Args[2])
	if err != nil {
		return err
	}
	c.DB.SetText(c.Args[1], sum, engine.KeepTTL)
	c.Notify(engine.EventString, "incrbyfloat", c.Args[1])
	c.Reply.Bulk(sum)
	return nil
}
