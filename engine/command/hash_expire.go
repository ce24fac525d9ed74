package command

import (
	"cmp"

	"github.com/evald/evald/engine"
)

func hashExpiry() []Spec {
	return []Spec{
		{Name: "hexpire", Arity: -6, Since: "7.4.0", Do: func(c *Ctx) error { return hexpire(c, true, true) },
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(RW | Update),
			Syntax:     "key seconds [NX | XX | GT | LT] FIELDS numfields field [field ...]",
			Summary:    "Gives hash fields a TTL in seconds.",
			Complexity: "O(N) for N fields"},
		{Name: "hexpireat", Arity: -6, Since: "7.4.0", Do: func(c *Ctx) error { return hexpire(c, true, false) },
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(RW | Update),
			Syntax:     "key unix-time-seconds [NX | XX | GT | LT] FIELDS numfields field [field ...]",
			Summary:    "Makes hash fields expire at a Unix time in seconds.",
			Complexity: "O(N) for N fields"},
		{Name: "hexpiretime", Arity: -5, Since: "7.4.0", Do: func(c *Ctx) error { return httl(c, true, false) },
			Flags: ReadOnly | Fast, Keys: FirstArg(RO | Access),
			Syntax:     "key FIELDS numfields field [field ...]",
			Summary:    "Reports when hash fields expire, in Unix seconds.",
			Complexity: "O(N) for N fields"},
		{Name: "hgetdel", Arity: -5, Since: "8.0.0", Do: hgetdel,
			Flags: Write | Fast, Keys: FirstArg(RW | Access | Delete),
			Syntax:     "key FIELDS numfields field [field ...]",
			Summary:    "Removes hash fields and replies with their values.",
			Complexity: "O(N) for N fields"},
		{Name: "hgetex", Arity: -5, Since: "8.0.0", Do: hgetex,
			Flags: Write | Fast, Keys: FirstArg(RW | Access | Update),
			Syntax: "key [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT " +
				"unix-time-milliseconds | PERSIST] FIELDS numfields field [field ...]",
			Summary:    "Reads hash fields, and can change their TTL.",
			Complexity: "O(N) for N fields"},
		{Name: "hpersist", Arity: -5, Since: "7.4.0", Do: hpersist,
			Flags: Write | Fast, Keys: FirstArg(RW | Update),
			Syntax:     "key FIELDS numfields field [field ...]",
			Summary:    "Clears the TTL of hash fields.",
			Complexity: "O(N) for N fields"},
		{Name: "hpexpire", Arity: -6, Since: "7.4.0", Do: func(c *Ctx) error { return hexpire(c, false, true) },
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(RW | Update),
			Syntax:     "key milliseconds [NX | XX | GT | LT] FIELDS numfields field [field ...]",
			Summary:    "Gives hash fields a TTL in milliseconds.",
			Complexity: "O(N) for N fields"},
		{Name: "hpexpireat", Arity: -6, Since: "7.4.0", Do: func(c *Ctx) error { return hexpire(c, false, false) },
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(RW | Update),
			Syntax:     "key unix-time-milliseconds [NX | XX | GT | LT] FIELDS numfields field [field ...]",
			Summary:    "Makes hash fields expire at a Unix time in milliseconds.",
			Complexity: "O(N) for N fields"},
		{Name: "hpexpiretime", Arity: -5, Since: "7.4.0", Do: func(c *Ctx) error { return httl(c, false, false) },
			Flags: ReadOnly | Fast, Keys: FirstArg(RO | Access),
			Syntax:     "key FIELDS numfields field [field ...]",
			Summary:    "Reports when hash fields expire, in Unix milliseconds.",
			Complexity: "O(N) for N fields"},
		{Name: "hpttl", Arity: -5, Since: "7.4.0", Do: func(c *Ctx) error { return httl(c, false, true) },
			Flags: ReadOnly | Fast, Keys: FirstArg(RO | Access),
			Syntax:     "key FIELDS numfields field [field ...]",
			Summary:    "Reports how many milliseconds hash fields have left.",
			Complexity: "O(N) for N fields",
			Tips:       []string{"nondeterministic_output"}},
		{Name: "hsetex", Arity: -6, Since: "8.0.0", Do: hsetex,
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(RW | Update),
			Syntax: "key [NX | XX] [FNX | FXX] [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT " +
				"unix-time-milliseconds | KEEPTTL] FIELDS numfields field value [field value ...]",
			Summary:    "Writes hash fields, with or without a TTL.",
			Complexity: "O(N) for N fields"},
		{Name: "httl", Arity: -5, Since: "7.4.0", Do: func(c *Ctx) error { return httl(c, true, true) },
			Flags: ReadOnly | Fast, Keys: FirstArg(RO | Access),
			Syntax:     "key FIELDS numfields field [field ...]",
			Summary:    "Reports how many seconds hash fields have left.",
			Complexity: "O(N) for N fields",
			Tips:       []string{"nondeterministic_output"}},
	}
}

// maxFieldExpire is the latest expiry of a field, in unix ms. It has 46 bits, as in Redis.
const maxFieldExpire = 1<<46 - 1

const (
	errFieldsWord     Error = "ERR Mandatory argument FIELDS is missing or not at the right position"
	errFieldsMismatch Error = "ERR The `numfields` parameter must match the number of arguments"
	errFieldsPositive Error = "ERR Number of fields must be a positive integer"
	errExpireNegative Error = "ERR invalid expire time, must be >= 0"
)

// fieldTime reads a time at argument i and returns it in unix ms.
func fieldTime(c *Ctx, i int, seconds, relative bool) (int64, error) {
	n, err := c.Int(i)
	if err != nil {
		return 0, err
	}
	if n < 0 {
		return 0, errExpireNegative
	}
	if c.KS.Replaying && !relative && !seconds { // Valkey allows later times; its RDB files are clamped too
		return min(n, maxFieldExpire), nil
	}
	base := int64(0)
	if relative {
		base = c.KS.Now()
	}
	if seconds {
		if n > maxFieldExpire/1000 {
			return 0, InvalidExpire(c.Spec.FullName())
		}
		n *= 1000
	}
	if n > maxFieldExpire-base {
		return 0, InvalidExpire(c.Spec.FullName())
	}
	return n + base, nil
}

// The replies of HEXPIRE and HPERSIST for one field.
const (
	fieldAbsent    = -2
	fieldNoExpiry  = -1
	fieldUnchanged = 0
	fieldChanged   = 1
	fieldDeleted   = 2
)

// hexpire is HEXPIRE, HPEXPIRE, HEXPIREAT and HPEXPIREAT key time [NX | XX | GT | LT] FIELDS numfields field ...
func hexpire(c *Ctx, seconds, relative bool) error {
	h, err := c.DB.HashForUpdate(c.Args[1])
	if err != nil {
		return err
	}
	at, err := fieldTime(c, 2, seconds, relative)
	if err != nil {
		return err
	}
	var cond expireCond
	fields, err := fieldsAmongOptions(c, 3, "ERR Parameter `numFields` should be greater than 0",
		func(i int) int { return cond.option(c, i) })
	if err != nil {
		return err
	}
	c.Reply.Array(len(fields))
	set, deleted := 0, 0
	for _, f := range fields {
		old, ok := h.Expire(f)
		switch {
		case !ok:
			c.Reply.Int(fieldAbsent)
		case !cond.allows(old, at):
			c.Reply.Int(fieldUnchanged)
		case c.KS.Passed(at):
			h.Delete(f)
			h.NotifyField(f)
			deleted++
			c.Reply.Int(fieldDeleted)
		default:
			h.SetExpire(f, at)
			h.NotifyField(f)
			set++
			c.Reply.Int(fieldChanged)
		}
	}
	finishFields(c, &h, set, "hexpire", deleted)
	return nil
}

// finishFields sends the events of a command that either changed or deleted fields.
func finishFields(c *Ctx, h *engine.Hash, changed int, event string, deleted int) {
	if changed > 0 {
		c.KS.Stats().Dirty += uint64(changed)
		c.Notify(engine.EventHash, event, c.Args[1])
	}
	if deleted > 0 {
		h.Finish(engine.EventHash, "hdel", deleted)
	}
}

// httl is HTTL, HPTTL, HEXPIRETIME and HPEXPIRETIME key FIELDS numfields field ...
func httl(c *Ctx, seconds, relative bool) error {
	h, err := c.DB.Hash(c.Args[1])
	if err != nil {
		return err
	}
	fields, err := fieldList(c)
	if err != nil {
		return err
	}
	c.Reply.Array(len(fields))
	for _, f := range fields {
		at, ok := h.Expire(f)
		switch {
		case !ok:
			at = fieldAbsent
		case at == 0:
			at = fieldNoExpiry
		default:
			if relative {
				at -= c.KS.ReadNow()
			}
			if seconds {
				at = (at + 999) / 1000
			}
		}
		c.Reply.Int(at)
	}
	return nil
}

func hpersist(c *Ctx) error {
	h, err := c.DB.HashForUpdate(c.Args[1])
	if err != nil {
		return err
	}
	fields, err := fieldList(c)
	if err != nil {
		return err
	}
	c.Reply.Array(len(fields))
	changed := 0
	for _, f := range fields {
		switch at, ok := h.Expire(f); {
		case !ok:
			c.Reply.Int(fieldAbsent)
		case at == 0:
			c.Reply.Int(fieldNoExpiry)
		default:
			h.SetExpire(f, 0)
			h.NotifyField(f)
			changed++
			c.Reply.Int(fieldChanged)
		}
	}
	finishFields(c, &h, changed, "hpersist", 0)
	return nil
}

func hgetdel(c *Ctx) error {
	h, err := c.DB.HashForUpdate(c.Args[1])
	if err != nil {
		return err
	}
	fields, err := fieldList(c)
	if err != nil {
		return err
	}
	c.Reply.Array(len(fields))
	deleted := 0
	for _, f := range fields {
		v, ok := h.Get(f, c.scratch[:])
		bulkOrNil(c, v, ok)
		if ok {
			h.Delete(f)
			h.NotifyField(f)
			deleted++
		}
	}
	finishFields(c, &h, 0, "", deleted)
	return nil
}

// hgetex is HGETEX key [EX seconds | PX milliseconds | EXAT s | PXAT ms | PERSIST] FIELDS numfields field ...
func hgetex(c *Ctx) error {
	h, err := c.DB.HashForUpdate(c.Args[1])
	if err != nil {
		return err
	}
	var expiry fieldExpiry
	fields, err := fieldsAmongOptions(c, 2, errFieldsPositive, func(i int) int { return expiry.option(c, i, "persist") })
	at, expires, timeErr := expiry.deadline(c)
	if err := cmp.Or(timeErr, err); err != nil {
		return err
	}
	c.Reply.Array(len(fields))
	changed, deleted, event := 0, 0, "hexpire"
	for _, f := range fields {
		v, ok := h.Get(f, c.scratch[:])
		bulkOrNil(c, v, ok)
		old, _ := h.Expire(f)
		switch {
		case !ok:
		case expires && c.KS.Passed(at):
			h.Delete(f)
			h.NotifyField(f)
			deleted++
		case expires:
			h.SetExpire(f, at)
			h.NotifyField(f)
			changed++
		case expiry.untimed && old != 0:
			h.SetExpire(f, 0)
			h.NotifyField(f)
			changed, event = changed+1, "hpersist"
		}
	}
	finishFields(c, &h, changed, event, deleted)
	return nil
}

// hsetex sets fields and their expiry and replies whether it did. With FXX all of them must exist, with FNX
// none.
func hsetex(c *Ctx) error {
	o, err := parseHsetex(c)
	if err != nil {
		return err
	}
	h, err := c.DB.HashForUpdate(c.Args[1])
	if err != nil {
		return err
	}
	if o.nx && h.Exists() || o.xx && !h.Exists() {
		c.Reply.Int(0)
		return nil
	}
	for i := 0; i < len(o.pairs) && (o.fnx || o.fxx); i += 2 {
		if _, ok := h.Get(o.pairs[i], c.scratch[:]); ok != o.fxx {
			c.Reply.Int(0)
			return nil
		}
	}
	c.Reply.Int(1)
	if o.expires && c.KS.Passed(o.at) {
		deleted := 0
		for i := 0; i < len(o.pairs); i += 2 {
			if h.Delete(o.pairs[i]) {
				h.NotifyField(o.pairs[i])
				deleted++
			}
		}
		finishFields(c, &h, 0, "", deleted)
		return nil
	}
	for i := 0; i < len(o.pairs); i += 2 {
		if o.keep {
			h.Update(o.pairs[i], o.pairs[i+1])
			continue
		}
		h.Set(o.pairs[i], o.pairs[i+1])
		if o.expires {
			h.SetExpire(o.pairs[i], o.at)
		}
	}
	notifyPairs(&h, o.pairs)
	h.Finish(engine.EventHash, "hset", len(o.pairs)/2)
	if o.expires {
		notifyPairs(&h, o.pairs)
		c.Notify(engine.EventHash, "hexpire", c.Args[1])
	}
	return nil
}
