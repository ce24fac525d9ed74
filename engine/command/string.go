package command

import (
	"math"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/bigcopy"
)

// Strings declares the string commands.
func Strings() []Spec {
	return Family(GroupString, conditionals(), rateLimits(), lcsSpecs(), stringNumbers(), stringsExpiring(), []Spec{
		{Name: "append", Arity: 3, Since: "2.0.0", Do: appendCmd,
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(RW | Insert),
			Syntax:  "key value",
			Summary: "Appends a string to the value of a key. Creates the key if it doesn't exist.",
			Complexity: "O(1). The amortized time complexity is O(1) assuming the appended value is small " +
				"and the already present value is of any size."},
		{Name: "get", Arity: 2, Since: "1.0.0", Do: get,
			Flags: ReadOnly | Fast, Keys: FirstArg(RO | Access),
			Syntax:     "key",
			Summary:    "Returns the string value of a key.",
			Complexity: "O(1)"},
		{Name: "getdel", Arity: 2, Since: "6.2.0", Do: getdel,
			Flags: Write | Fast, Keys: FirstArg(RW | Access | Delete),
			Syntax:     "key",
			Summary:    "Returns the string value of a key after deleting the key.",
			Complexity: "O(1)"},
		{Name: "getex", Arity: -2, Since: "6.2.0", Do: getex,
			Flags: Write | Fast,
			Keys:  []KeySpec{At(1, RW|Access|Update).Noted("RW and UPDATE because it changes the TTL")},
			Syntax: "key [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT " +
				"unix-time-milliseconds | PERSIST]",
			Summary:    "Returns the string value of a key after setting its expiration time.",
			Complexity: "O(1)"},
		{Name: "getrange", Arity: 4, Since: "2.4.0", Do: getrange,
			Flags: ReadOnly, Keys: FirstArg(RO | Access),
			Syntax:     "key start end",
			Summary:    "Returns a substring of the string stored at a key.",
			Complexity: "O(N) where N is the length of the returned string."},
		{Name: "getset", Arity: 3, Since: "1.0.0", Do: getset,
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(RW | Access | Update),
			Syntax:     "key value",
			Summary:    "Returns the previous string value of a key after setting it to a new value.",
			Complexity: "O(1)"},
		{Name: "mget", Arity: -2, Since: "1.0.0", Do: mget,
			Flags: ReadOnly | Fast, Keys: EveryArg(RO | Access),
			Syntax:     "key [key ...]",
			Summary:    "Atomically returns the string values of one or more keys.",
			Complexity: "O(N) where N is the number of keys to retrieve.",
			Tips:       []string{"request_policy:multi_shard"}},
		{Name: "mset", Arity: -3, Since: "1.0.1", Do: mset,
			Flags: Write | DenyOOM, Keys: []KeySpec{From(1, -1, 2, OW|Update)},
			Syntax:     "key value [key value ...]",
			Summary:    "Atomically creates or modifies the string values of one or more keys.",
			Complexity: "O(N) where N is the number of keys to set.",
			Tips:       []string{"request_policy:multi_shard", "response_policy:all_succeeded"}},
		{Name: "msetnx", Arity: -3, Since: "1.0.1", Do: msetnx,
			Flags: Write | DenyOOM, Keys: []KeySpec{From(1, -1, 2, OW|Insert)},
			Syntax: "key value [key value ...]",
			Summary: "Atomically modifies the string values of one or more keys only when all keys don't " +
				"exist.",
			Complexity: "O(N) where N is the number of keys to set."},
		{Name: "psetex", Arity: 4, Since: "2.6.0", Do: psetex,
			Flags: Write | DenyOOM, Keys: FirstArg(OW | Update),
			Syntax: "key milliseconds value",
			Summary: "Sets both string value and expiration time in milliseconds of a key. The key is " +
				"created if it doesn't exist.",
			Complexity: "O(1)"},
		{Name: "set", Arity: -3, Since: "1.0.0", Do: set,
			Flags: Write | DenyOOM,
			Keys:  []KeySpec{At(1, RW|Access|Update|VariableFlags).Noted("RW and ACCESS due to the optional `GET` argument")},
			Syntax: "key value [NX | XX | IFEQ value | IFNE value | IFDEQ digest | IFDNE digest] [GET] [EX " +
				"seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL]",
			Summary: "Sets the string value of a key, ignoring its type. The key is created if it doesn't " +
				"exist.",
			Complexity: "O(1)"},
		{Name: "setex", Arity: 4, Since: "2.0.0", Do: setex,
			Flags: Write | DenyOOM, Keys: FirstArg(OW | Update),
			Syntax: "key seconds value",
			Summary: "Sets the string value and expiration time of a key. Creates the key if it doesn't " +
				"exist.",
			Complexity: "O(1)"},
		{Name: "setnx", Arity: 3, Since: "1.0.0", Do: setnx,
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(OW | Insert),
			Syntax:     "key value",
			Summary:    "Set the string value of a key only when the key doesn't exist.",
			Complexity: "O(1)"},
		{Name: "setrange", Arity: 4, Since: "2.2.0", Do: setrange,
			Flags: Write | DenyOOM, Keys: FirstArg(RW | Update),
			Syntax: "key offset value",
			Summary: "Overwrites a part of a string value with another by an offset. Creates the key if it " +
				"doesn't exist.",
			Complexity: "O(1), not counting the time taken to copy the new string in place."},
		{Name: "strlen", Arity: 2, Since: "2.2.0", Do: strlen,
			Flags: ReadOnly | Fast, Keys: FirstArg(RO),
			Syntax:     "key",
			Summary:    "Returns the length of a string value.",
			Complexity: "O(1)"},
		{Name: "substr", Arity: 4, Since: "1.0.0", Do: getrange,
			Flags: ReadOnly, Keys: FirstArg(RO | Access),
			Syntax:     "key start end",
			Summary:    "Returns a substring from a string value.",
			Complexity: "O(N) where N is the length of the returned string."},
	})
}

// get replies the value. GET key
func get(c *Ctx) error {
	v, ok, err := c.DB.String(c.Args[1], c.scratch[:])
	if err != nil {
		return err
	}
	bulkOrNil(c, v, ok)
	return nil
}

func bulkOrNil(c *Ctx, v []byte, ok bool) {
	if ok {
		c.Reply.Bulk(v)
	} else {
		c.Reply.Nil()
	}
}

func getdel(c *Ctx) error {
	v, ok, err := c.DB.String(c.Args[1], c.scratch[:])
	if err != nil {
		return err
	}
	bulkOrNil(c, v, ok)
	if ok {
		deleteKey(c, c.Args[1])
	}
	return nil
}

// deleteKey removes a key with its "del" event.
func deleteKey(c *Ctx, key []byte) bool {
	if !c.DB.Delete(key) {
		return false
	}
	c.Notify(engine.EventGeneric, "del", key)
	return true
}

func getset(c *Ctx) error {
	v, ok, err := c.DB.String(c.Args[1], c.scratch[:])
	if err != nil {
		return err
	}
	bulkOrNil(c, v, ok)
	store(c, c.Args[1], c.Args[2], engine.NoTTL)
	return nil
}

// setOptions are the options of SET and GETEX.
type setOptions struct {
	nx, xx, get, keepTTL, persist bool
	when                          valueCondition
	unit                          string // of the expiry: ex px exat pxat, or empty
	expire                        []byte
}

// parseSet reads the options from argument i on. SET takes all but PERSIST, GETEX only expiries and PERSIST.
func parseSet(c *Ctx, i int, getex bool) (o setOptions, err error) {
	for ; i < len(c.Args); i++ {
		// The same word may come again, as in Redis.
		noTTL, noPersist := !o.keepTTL, !o.persist
		expiry := func(unit string) bool {
			return noTTL && noPersist && mayFollow(c, o.unit, unit) && i+1 < len(c.Args) && c.Is(i, unit)
		}
		noCond := !o.nx && !o.xx // Redis takes these after a condition on the value, but not before it
		more := i+1 < len(c.Args)
		switch {
		case !getex && !o.xx && c.Is(i, "nx"):
			o.nx = true
		case !getex && !o.nx && c.Is(i, "xx"):
			o.xx = true
		case !getex && noCond && more && o.when.is(c, i):
			i++
			if err := o.when.take(c, c.Args[i]); err != nil {
				return o, err
			}
		case !getex && c.Is(i, "get"):
			o.get = true
		case !getex && o.unit == "" && c.Is(i, "keepttl"):
			o.keepTTL = true
		case getex && o.unit == "" && c.Is(i, "persist"):
			o.persist = true
		case expiry("ex"):
			i++
			o.unit, o.expire = "ex", c.Args[i]
		case expiry("px"):
			i++
			o.unit, o.expire = "px", c.Args[i]
		case expiry("exat"):
			i++
			o.unit, o.expire = "exat", c.Args[i]
		case expiry("pxat"):
			i++
			o.unit, o.expire = "pxat", c.Args[i]
		default:
			return o, ErrSyntax
		}
	}
	return o, nil
}

// at returns the expiry in unix ms: engine.NoTTL if the options name none.
func (o *setOptions) at(c *Ctx) (int64, error) {
	if o.unit == "" {
		return engine.NoTTL, nil
	}
	n, ok := ParseInt(o.expire)
	if !ok {
		return 0, ErrNotInt
	}
	return expireAt(c, n, o.unit == "ex" || o.unit == "exat", o.unit == "ex" || o.unit == "px")
}

// expireAt turns a positive expiry argument into unix ms.
func expireAt(c *Ctx, n int64, seconds, relative bool) (int64, error) {
	if n <= 0 || seconds && n > math.MaxInt64/1000 {
		return 0, InvalidExpire(c.Spec.FullName())
	}
	if seconds {
		n *= 1000
	}
	if relative {
		if n > math.MaxInt64-c.KS.Now() {
			return 0, InvalidExpire(c.Spec.FullName())
		}
		n += c.KS.Now()
	}
	return n, nil
}

// set sets a string.
// SET key value [NX | XX | IFEQ v | IFNE v | IFDEQ d | IFDNE d] [GET] [EX s | PX ms | EXAT s | PXAT ms |
// KEEPTTL]
func set(c *Ctx) error {
	key, val := c.Args[1], c.Args[2]
	if len(c.Args) == 3 {
		store(c, key, val, engine.NoTTL)
		c.Reply.Status("OK")
		return nil
	}
	o, err := parseSet(c, 3, false)
	if err != nil {
		return err
	}
	at, err := o.at(c)
	if err != nil {
		return err
	}
	if o.keepTTL {
		at = engine.KeepTTL
	}
	do, err := o.condition(c, key)
	if err != nil {
		return err
	}
	if o.get {
		v, ok, err := c.DB.String(key, c.scratch[:])
		if err != nil {
			return err
		}
		bulkOrNil(c, v, ok)
	}
	if do {
		store(c, key, val, at)
	}
	switch {
	case o.get:
	case do:
		c.Reply.Status("OK")
	default:
		c.Reply.Nil()
	}
	return nil
}

// condition reports whether NX, XX or a condition on the value allows SET to write.
func (o *setOptions) condition(c *Ctx, key []byte) (bool, error) {
	switch {
	case (o.nx || o.xx) && c.DB.Has(key) != o.xx:
		return false, nil
	case o.when.given:
		v, ok, err := c.DB.StringForUpdate(key, c.scratch[:])
		if err != nil {
			return false, err
		}
		return o.when.holds(v, ok), nil
	}
	return true, nil
}

// store sets a string with an expiry and sends the events. A time in the past makes a key that expires at
// once, as in Redis.
func store(c *Ctx, key, val []byte, at int64) {
	old := c.DB.Replaced(key)
	c.DB.SetString(key, val, at)
	c.DB.NotifyReplaced(key, old)
	c.Notify(engine.EventString, "set", key)
	if at > 0 {
		c.Notify(engine.EventGeneric, "expire", key)
	}
}

func setex(c *Ctx) error  { return setWithTTL(c, true) }
func psetex(c *Ctx) error { return setWithTTL(c, false) }

func setWithTTL(c *Ctx, seconds bool) error {
	n, err := c.Int(2)
	if err != nil {
		return err
	}
	at, err := expireAt(c, n, seconds, true)
	if err != nil {
		return err
	}
	store(c, c.Args[1], c.Args[3], at)
	c.Reply.Status("OK")
	return nil
}

func setnx(c *Ctx) error {
	if c.DB.Has(c.Args[1]) {
		c.Reply.Int(0)
		return nil
	}
	store(c, c.Args[1], c.Args[2], engine.NoTTL)
	c.Reply.Int(1)
	return nil
}

// getex replies the value and changes its expiry.
func getex(c *Ctx) error {
	o, err := parseSet(c, 2, true)
	if err != nil {
		return err
	}
	key := c.Args[1]
	v, ok, err := c.DB.String(key, c.scratch[:])
	if err != nil {
		return err
	}
	if !ok {
		c.Reply.Nil()
		return nil
	}
	at, err := o.at(c)
	if err != nil {
		return err
	}
	c.Reply.Bulk(v)
	switch {
	case at != engine.NoTTL && c.KS.Passed(at):
		deleteKey(c, key)
	case at != engine.NoTTL:
		c.DB.SetExpire(key, at)
		c.Notify(engine.EventGeneric, "expire", key)
	case o.persist:
		if old, _ := c.DB.Expire(key); old != 0 {
			c.DB.SetExpire(key, 0)
			c.Notify(engine.EventGeneric, "persist", key)
		}
	}
	return nil
}

func mget(c *Ctx) error {
	c.Reply.Array(len(c.Args) - 1)
	keys := c.Args[1:]
	for i, key := range keys {
		if i%engine.PrefetchBatch == 0 && i+1 < len(keys) && c.DB.OutgrowsCache() {
			c.DB.Prefetch(keys[i:min(len(keys), i+engine.PrefetchBatch)])
		}
		v, ok, err := c.DB.String(key, c.scratch[:])
		bulkOrNil(c, v, ok && err == nil)
		c.KS.YieldPoint(len(v))
	}
	return nil
}

func mset(c *Ctx) error {
	if len(c.Args)%2 == 0 {
		return WrongArity(c.Spec.Name)
	}
	msetAll(c)
	c.Reply.Status("OK")
	return nil
}

func msetAll(c *Ctx) {
	for i := 1; i < len(c.Args); i += 2 {
		store(c, c.Args[i], c.Args[i+1], engine.NoTTL)
		c.KS.YieldPoint(len(c.Args[i+1]))
	}
}

// prefetchPairs warms the CPU cache for the keys from argument i on, once per batch. See make bench-import.
func prefetchPairs(c *Ctx, i int) {
	var keys [engine.PrefetchBatch][]byte
	if i%(2*len(keys)) == 1 && i+2*len(keys) <= len(c.Args) && c.DB.OutgrowsCache() {
		for j := range keys {
			keys[j] = c.Args[i+2*j]
		}
		c.DB.Prefetch(keys[:])
	}
}

func msetnx(c *Ctx) error {
	if len(c.Args)%2 == 0 {
		return WrongArity(c.Spec.Name)
	}
	for i := 1; i < len(c.Args); i += 2 {
		prefetchPairs(c, i)
		if c.DB.Has(c.Args[i]) {
			c.Reply.Int(0)
			return nil
		}
	}
	msetAll(c)
	c.Reply.Int(1)
	return nil
}

// checkLength refuses to make a string of old bytes n bytes long if that is too much for the server, for
// one unit, or for the script's memory.
func (c *Ctx) checkLength(old int, n int64) error {
	switch {
	case n > int64(c.Env.MaxBulk):
		return ErrStringTooLong
	case c.Env.MaxUnit > 0 && n > int64(c.Env.MaxUnit), c.Mode&InScript != 0 && c.Reply.Full(int(n)-old):
		return ErrUnitTooLarge
	}
	return nil
}

func appendCmd(c *Ctx) error {
	key, tail := c.Args[1], c.Args[2]
	v, ok, err := c.DB.StringForUpdate(key, c.scratch[:])
	if err != nil {
		return err
	}
	n := len(v)
	if err := c.checkLength(n, int64(n+len(tail))); err != nil {
		return err
	}
	if !ok {
		c.DB.SetString(key, tail, engine.NoTTL)
	} else {
		bigcopy.Copy(c.DB.GrowString(key, n+len(tail), n, n+len(tail))[n:], tail)
	}
	c.Notify(engine.EventString, "append", key)
	c.Reply.Int(int64(n + len(tail)))
	return nil
}

func setrange(c *Ctx) error {
	offset, err := c.Int(2)
	if err != nil {
		return err
	}
	if offset < 0 {
		return ErrOffsetRange
	}
	key, part := c.Args[1], c.Args[3]
	v, _, err := c.DB.StringForUpdate(key, c.scratch[:])
	if err != nil {
		return err
	}
	n := int64(len(v))
	if len(part) == 0 {
		c.Reply.Int(n)
		return nil
	}
	if offset > int64(c.Env.MaxBulk-len(part)) {
		return ErrStringTooLong
	}
	if err := c.checkLength(len(v), offset+int64(len(part))); err != nil {
		return err
	}
	n = max(n, offset+int64(len(part)))
	bigcopy.Copy(c.DB.GrowString(key, int(n), int(offset), int(offset)+len(part))[offset:], part)
	c.Notify(engine.EventString, "setrange", key)
	c.Reply.Int(n)
	return nil
}

func getrange(c *Ctx) error {
	start, err := c.Int(2)
	if err != nil {
		return err
	}
	end, err := c.Int(3)
	if err != nil {
		return err
	}
	v, _, err := c.DB.String(c.Args[1], c.scratch[:])
	if err != nil {
		return err
	}
	from, to := clampRange(start, end, len(v))
	c.Reply.Bulk(v[from:to])
	return nil
}

// clampRange converts the inclusive range start..end to the half-open range from..to within n. Negative
// positions count from the end.
func clampRange(start, end int64, n int) (from, to int) {
	l := int64(n)
	if start < 0 && end < 0 && start > end {
		return 0, 0
	}
	if start < 0 {
		start = max(0, start+l)
	}
	if end < 0 {
		end = max(0, end+l)
	}
	end = min(end, l-1)
	if l == 0 || start > end {
		return 0, 0
	}
	return int(start), int(end) + 1
}

func strlen(c *Ctx) error {
	v, _, err := c.DB.String(c.Args[1], c.scratch[:])
	if err != nil {
		return err
	}
	c.Reply.Int(int64(len(v)))
	return nil
}
