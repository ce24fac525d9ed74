package command

// MSETEX and INCREX, which write strings together with their expiry.

import (
	"cmp"
	"math"
	"math/big"
	"slices"
	"strconv"

	"github.com/evald/evald/engine"
)

func stringsExpiring() []Spec {
	const expiry = "EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds"
	return []Spec{
		{Name: "increx", Arity: -2, Since: "8.8.0", Do: increx,
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(RW | Access | Update),
			Syntax: "key [BYFLOAT float | BYINT integer] [SATURATE] [LBOUND lowerbound] [UBOUND upperbound] [" +
				expiry + " | PERSIST] [ENX]",
			Summary:    "Adds to a number within bounds and sets its expiry. Returns the number and what was added.",
			Complexity: "O(1)"},
		{Name: "msetex", Arity: -4, Since: "8.4.0", Do: msetex,
			Flags: Write | DenyOOM, Keys: []KeySpec{{Use: OW | Update, Index: 1, KeyNum: true, First: 1, Step: 2}},
			Syntax:     "numkeys key value [key value ...] [NX | XX] [" + expiry + " | KEEPTTL]",
			Summary:    "Sets several strings with one expiry, all or none.",
			Complexity: "O(N) for N keys.",
			Tips:       []string{"request_policy:multi_shard", "response_policy:all_succeeded"}},
	}
}

func msetex(c *Ctx) error {
	n, ok := ParseInt(c.Args[1])
	if !ok || n < 1 || n > math.MaxInt32 {
		return Error("ERR invalid numkeys value")
	}
	end := 2 + 2*int(n)
	if end > len(c.Args) {
		return Error("ERR wrong number of key-value pairs")
	}
	o, err := parseSet(c, end, false)
	if err != nil || o.get || o.when.given {
		return ErrSyntax
	}
	at, err := o.at(c)
	if err != nil {
		return err
	}
	if o.keepTTL {
		at = engine.KeepTTL
	}
	for i := 2; i < end && (o.nx || o.xx); i += 2 {
		if c.DB.Has(c.Args[i]) != o.xx {
			c.Reply.Int(0)
			return nil
		}
	}
	for i := 2; i < end; i += 2 {
		store(c, c.Args[i], c.Args[i+1], at)
		c.KS.YieldPoint(len(c.Args[i+1]))
	}
	c.Reply.Int(1)
	return nil
}

const errBounds Error = "ERR LBOUND can't be greater than UBOUND"

// increxOptions are the options of INCREX.
type increxOptions struct {
	lower, upper  int // indexes of arguments; 0: not given
	byInt         int64
	byFloat       *big.Float // nil without BYFLOAT
	deadline      int64      // unix ms
	saturate, enx bool
	setOptions    // only the expiry and PERSIST
}

func parseIncrex(c *Ctx) (o increxOptions, err error) {
	o.byInt = 1
	units := []string{"ex", "px", "exat", "pxat"}
	by := false
	for i := 2; i < len(c.Args) && err == nil; i++ {
		more := i+1 < len(c.Args)
		unit := slices.IndexFunc(units, func(u string) bool { return c.Is(i, u) })
		switch {
		case more && !by && c.Is(i, "byint"):
			i, by = i+1, true
			o.byInt, err = namedInt(c, i, "Increment", 0)
		case more && !by && c.Is(i, "byfloat"):
			i, by = i+1, true
			o.byFloat, err = namedFloat(c.Args[i], "Increment")
			if err == nil && o.byFloat.IsInf() {
				err = Error("ERR BYFLOAT increment cannot be Infinity")
			}
		case more && o.lower == 0 && c.Is(i, "lbound"):
			i++
			o.lower = i
		case more && o.upper == 0 && c.Is(i, "ubound"):
			i++
			o.upper = i
		case more && o.unit == "" && !o.persist && unit >= 0:
			i++
			o.unit, o.expire = units[unit], c.Args[i]
		case !o.saturate && c.Is(i, "saturate"):
			o.saturate = true
		case !o.persist && !o.enx && o.unit == "" && c.Is(i, "persist"):
			o.persist = true
		case !o.persist && !o.enx && c.Is(i, "enx"):
			o.enx = true
		default:
			err = ErrSyntax
		}
	}
	return o, err
}

// resolveExpiry sets o.deadline. Its errors rank after those of the bounds.
func (o *increxOptions) resolveExpiry(c *Ctx) (err error) {
	if o.enx && o.unit == "" {
		return Error("ERR ENX flag requires an expiration")
	}
	o.deadline, err = o.at(c)
	return err
}

// namedInt returns argument i, or absent if i is 0.
func namedInt(c *Ctx, i int, name string, absent int64) (int64, error) {
	if i == 0 {
		return absent, nil
	}
	n, ok := ParseInt(c.Args[i])
	if !ok {
		return 0, Error("ERR " + name + " is not an integer or out of range")
	}
	return n, nil
}

func namedFloat(text []byte, name string) (*big.Float, error) {
	f, inf, ok := parseLongDouble(text)
	switch {
	case !ok:
		return nil, Error("ERR " + name + " is not a valid float")
	case inf:
		return new(big.Float).SetInf(text[0] == '-'), nil
	}
	return f, nil
}

// increx leaves the key and its expiry alone if the sum is out of bounds, unless SATURATE makes the bound the result.
func increx(c *Ctx) error {
	o, err := parseIncrex(c)
	if err != nil {
		return err
	}
	if o.byFloat != nil {
		return o.addFloat(c)
	}
	return o.addInt(c)
}

func (o *increxOptions) addInt(c *Ctx) error {
	lower, err1 := namedInt(c, o.lower, "LBOUND", math.MinInt64)
	upper, err2 := namedInt(c, o.upper, "UBOUND", math.MaxInt64)
	if err := cmp.Or(err1, err2); err != nil {
		return err
	}
	if lower > upper {
		return errBounds
	}
	if err := o.resolveExpiry(c); err != nil {
		return err
	}
	old, ok, err := c.DB.StringInt(c.Args[1])
	if err != nil || !ok {
		return cmp.Or(err, error(ErrNotInt))
	}
	sum := old + o.byInt
	result := min(max(sum, lower), upper)
	overflow := sum < old != (o.byInt < 0)
	if overflow && o.byInt < 0 {
		result = lower
	} else if overflow {
		result = upper
	}
	switch {
	case (overflow || result != sum) && !o.saturate:
		result = old
	case result-old < 0 != (result < old):
		return Error("ERR applied increment would overflow")
	default:
		o.store(c, "incrby", func(at int64) { c.DB.SetInt(c.Args[1], result, at) })
	}
	c.Reply.Array(2)
	c.Reply.Int(result)
	c.Reply.Int(result - old)
	return nil
}

// floatBounds returns LBOUND and UBOUND, which default to the range of a long double.
func (o *increxOptions) floatBounds(c *Ctx) (lower, upper *big.Float, err error) {
	upper = new(big.Float).SetUint64(math.MaxUint64)
	upper.SetMantExp(upper, 16384-longDoubleBits)
	lower = new(big.Float).Neg(upper)
	if o.lower != 0 {
		lower, err = namedFloat(c.Args[o.lower], "LBOUND")
	}
	if o.upper != 0 && err == nil {
		upper, err = namedFloat(c.Args[o.upper], "UBOUND")
	}
	if err == nil && lower.Cmp(upper) > 0 {
		err = errBounds
	}
	return lower, upper, err
}

func (o *increxOptions) addFloat(c *Ctx) error {
	lower, upper, err := o.floatBounds(c)
	if err := cmp.Or(err, o.resolveExpiry(c)); err != nil {
		return err
	}
	text, ok, err := c.DB.StringForUpdate(c.Args[1], c.scratch[:])
	if err != nil {
		return err
	}
	if !ok {
		text = zero
	}
	old, err := namedFloat(text, "value")
	if err != nil {
		return err
	}
	if old.IsInf() {
		return Error("ERR value cannot be Infinity")
	}
	sum := new(big.Float).Add(old, o.byFloat)
	result := sum
	if sum.Cmp(lower) < 0 {
		result = lower
	} else if sum.Cmp(upper) > 0 {
		result = upper
	}
	added := new(big.Float).Sub(result, old)
	switch {
	case result != sum && !o.saturate:
		result, added = old, new(big.Float)
	case outOfLongDouble(result) || outOfLongDouble(added):
		return Error("ERR applied increment would be Infinity")
	default:
		o.store(c, "incrbyfloat", func(at int64) { c.DB.SetText(c.Args[1], formatLongDouble(result), at) })
	}
	c.Reply.Array(2)
	replyLongDouble(c, result)
	replyLongDouble(c, added)
	return nil
}

func replyLongDouble(c *Ctx, f *big.Float) {
	text := formatLongDouble(f)
	if c.Reply.Proto() < 3 {
		c.Reply.Bulk(text)
		return
	}
	nearest, _ := strconv.ParseFloat(string(text), 64) // infinite beyond the range of a double
	c.Reply.Double(nearest)
}

// store calls set with the key's new expiry, or deletes the key if that has passed.
func (o *increxOptions) store(c *Ctx, event string, set func(at int64)) {
	key := c.Args[1]
	old, _ := c.DB.Expire(key)
	at, expiryEvent := int64(engine.KeepTTL), ""
	switch {
	case o.persist && old != 0:
		at, expiryEvent = engine.NoTTL, "persist"
	case o.unit == "" || o.enx && old != 0:
	case c.KS.Passed(o.deadline):
		deleteKey(c, key)
		return
	default:
		at, expiryEvent = o.deadline, "expire"
	}
	set(at)
	c.Notify(engine.EventString, event, key)
	if expiryEvent != "" {
		c.Notify(engine.EventGeneric, expiryEvent, key)
	}
}
