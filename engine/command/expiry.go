package command

import (
	"math"

	"github.com/evald/evald/engine"
)

func genericExpiry() []Spec {
	return []Spec{
		{Name: "expire", Arity: -3, Since: "1.0.0", Do: func(c *Ctx) error { return expire(c, true, true) },
			Flags: Write | Fast, Keys: FirstArg(RW | Update),
			Syntax:     "key seconds [NX | XX | GT | LT]",
			Summary:    "Sets the expiration time of a key in seconds.",
			Complexity: "O(1)"},
		{Name: "expireat", Arity: -3, Since: "1.2.0", Do: func(c *Ctx) error { return expire(c, true, false) },
			Flags: Write | Fast, Keys: FirstArg(RW | Update),
			Syntax:     "key unix-time-seconds [NX | XX | GT | LT]",
			Summary:    "Sets the expiration time of a key to a Unix timestamp.",
			Complexity: "O(1)"},
		{Name: "pexpire", Arity: -3, Since: "2.6.0", Do: func(c *Ctx) error { return expire(c, false, true) },
			Flags: Write | Fast, Keys: FirstArg(RW | Update),
			Syntax:     "key milliseconds [NX | XX | GT | LT]",
			Summary:    "Sets the expiration time of a key in milliseconds.",
			Complexity: "O(1)"},
		{Name: "pexpireat", Arity: -3, Since: "2.6.0", Do: func(c *Ctx) error { return expire(c, false, false) },
			Flags: Write | Fast, Keys: FirstArg(RW | Update),
			Syntax:     "key unix-time-milliseconds [NX | XX | GT | LT]",
			Summary:    "Sets the expiration time of a key to a Unix milliseconds timestamp.",
			Complexity: "O(1)"},
		{Name: "expiretime", Arity: 2, Since: "7.0.0", Do: func(c *Ctx) error { return ttl(c, true, false) },
			Flags: ReadOnly | Fast, Keys: FirstArg(RO | Access),
			Syntax:     "key",
			Summary:    "Returns the expiration time of a key as a Unix timestamp.",
			Complexity: "O(1)"},
		{Name: "pexpiretime", Arity: 2, Since: "7.0.0", Do: func(c *Ctx) error { return ttl(c, false, false) },
			Flags: ReadOnly | Fast, Keys: FirstArg(RO | Access),
			Syntax:     "key",
			Summary:    "Returns the expiration time of a key as a Unix milliseconds timestamp.",
			Complexity: "O(1)"},
		{Name: "ttl", Arity: 2, Since: "1.0.0", Do: func(c *Ctx) error { return ttl(c, true, true) },
			Flags: ReadOnly | Fast, Keys: FirstArg(RO | Access),
			Syntax:     "key",
			Summary:    "Returns the expiration time in seconds of a key.",
			Complexity: "O(1)",
			Tips:       []string{"nondeterministic_output"}},
		{Name: "pttl", Arity: 2, Since: "2.6.0", Do: func(c *Ctx) error { return ttl(c, false, true) },
			Flags: ReadOnly | Fast, Keys: FirstArg(RO | Access),
			Syntax:     "key",
			Summary:    "Returns the expiration time in milliseconds of a key.",
			Complexity: "O(1)",
			Tips:       []string{"nondeterministic_output"}},
		{Name: "persist", Arity: 2, Since: "2.2.0", Do: persist,
			Flags: Write | Fast, Keys: FirstArg(RW | Update),
			Syntax:     "key",
			Summary:    "Removes the expiration time of a key.",
			Complexity: "O(1)"},
	}
}

// expireCond is the condition of EXPIRE and HEXPIRE.
type expireCond struct{ nx, xx, gt, lt bool }

// parseExpireCond reads the conditions in arguments from..to.
func parseExpireCond(c *Ctx, from, to int) (o expireCond, err error) {
	for i := from; i < to; i++ {
		switch {
		case c.Is(i, "nx"):
			o.nx = true
		case c.Is(i, "xx"):
			o.xx = true
		case c.Is(i, "gt"):
			o.gt = true
		case c.Is(i, "lt"):
			o.lt = true
		default:
			return o, Error("ERR Unsupported option " + text(c.Args[i]))
		}
	}
	if o.nx && (o.xx || o.gt || o.lt) {
		return o, Error("ERR NX and XX, GT or LT options at the same time are not compatible")
	}
	if o.gt && o.lt {
		return o, Error("ERR GT and LT options at the same time are not compatible")
	}
	return o, nil
}

// allows reports whether an expiry may change from old to at. An old expiry of 0 means none, and counts as
// infinite.
func (o expireCond) allows(old, at int64) bool {
	switch {
	case o.nx && old != 0, o.xx && old == 0:
		return false
	case o.gt && (old == 0 || at <= old):
		return false
	case o.lt && old != 0 && at >= old:
		return false
	}
	return true
}

// expire is EXPIRE, PEXPIRE, EXPIREAT and PEXPIREAT. A time in the past deletes the key.
func expire(c *Ctx, seconds, relative bool) error {
	cond, err := parseExpireCond(c, 3, len(c.Args))
	if err != nil {
		return err
	}
	n, err := c.Int(2)
	if err != nil {
		return err
	}
	if seconds {
		if n > math.MaxInt64/1000 || n < math.MinInt64/1000 {
			return InvalidExpire(c.Spec.FullName())
		}
		n *= 1000
	}
	if relative {
		if n > math.MaxInt64-c.KS.Now() {
			return InvalidExpire(c.Spec.FullName())
		}
		n += c.KS.Now()
	}
	key := c.Args[1]
	old, ok := c.DB.Expire(key)
	if !ok || !cond.allows(old, n) {
		c.Reply.Int(0)
		return nil
	}
	if c.KS.Passed(n) {
		deleteKey(c, key)
	} else {
		c.DB.SetExpire(key, n)
		c.Notify(engine.EventGeneric, "expire", key)
	}
	c.Reply.Int(1)
	return nil
}

// ttl is TTL, PTTL, EXPIRETIME and PEXPIRETIME: -2 without the key, -1 without an expiry.
func ttl(c *Ctx, seconds, relative bool) error {
	if !c.DB.Exists(c.Args[1]) {
		c.Reply.Int(-2)
		return nil
	}
	at, _ := c.DB.Expire(c.Args[1])
	switch {
	case at == 0:
		at = -1
	default:
		if relative {
			at = max(0, at-c.KS.ReadNow())
		}
		if seconds {
			at = at/1000 + at%1000/500 // rounded, without overflow
		}
	}
	c.Reply.Int(at)
	return nil
}

func persist(c *Ctx) error {
	if at, ok := c.DB.Expire(c.Args[1]); !ok || at == 0 {
		c.Reply.Int(0)
		return nil
	}
	c.DB.SetExpire(c.Args[1], 0)
	c.Notify(engine.EventGeneric, "persist", c.Args[1])
	c.Reply.Int(1)
	return nil
}
