package command

import (
	"bytes"
	"math"
	"strconv"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/decimal"
)

// rateLimits declares the commands that do in one step what the function rl_gcra of the pattern library
// does. All three keep the same number under the key, as a string: the theoretical arrival time of the next
// unit in unix us. So they can be used on one key. Only rl_gcra adapts to a changed rule: it notes its rule after
// the number. The commands skip that note, and drop it when they write. The note of CL.THROTTLE has one number: the ns by
// which the arrival time was rounded up.
func rateLimits() []Spec {
	return []Spec{
		{Name: "gcra", Arity: -5, Since: "8.8.0", Do: gcra,
			Flags: Write | DenyOOM | Fast | Internal, Keys: FirstArg(RW | Access | Update),
			Syntax:     "key max_burst tokens_per_period period [TOKENS count]",
			Summary:    "Rate limit via GCRA (Generic Cell Rate Algorithm).",
			Complexity: "O(1)"},
		{Name: "cl.throttle", Arity: -5, Since: "extension", Do: throttle,
			Flags: Write | DenyOOM | Fast | Internal, Keys: FirstArg(RW | Access | Update),
			Syntax:     "key max_burst count period [quantity]",
			Summary:    "Rate limit via GCRA, with the arguments of the module redis-cell.",
			Complexity: "O(1)"},
	}
}

const (
	errGCRABurst  Error = "ERR max_burst must be an integer from 0 to 999999999"
	errGCRACount  Error = "ERR tokens per period must be an integer from 1 to 1000000000, and at most one per microsecond"
	errGCRAPeriod Error = "ERR period must be from 1 to 315360000 seconds"
	errGCRATokens Error = "ERR tokens must be a non-negative integer"
	errGCRADrain  Error = "ERR the burst would take more than ten years to drain"
)

const (
	maxGCRA       = 1_000_000_000 // the most tokens of a burst and of a period
	maxGCRASecond = 315_360_000   // ten years: times in us stay exact in a script's numbers

	// From this interval in us on, all three round it up to whole us, which changes the rate by less than 0.05%. Below it,
	// each command rounds as its original does.
	longInterval = 2000
)

// meter is one limit. Times are in ns.
type meter struct {
	capacity int64 // tokens that may come at once: max_burst + 1
	interval int64 // time in which one token comes back
	tokens   int64 // tokens that the call takes; 0 looks without taking
}

// gcra is GCRA key max_burst tokens_per_period period [TOKENS count], as in Redis. The period is in seconds
// and may have a fraction.
func gcra(c *Ctx) error {
	tokens := int64(1)
	switch {
	case len(c.Args) == 5:
	case len(c.Args) != 7 || !c.Is(5, "tokens"):
		return ErrSyntax
	default:
		var err error
		if tokens, err = c.Int(6); err != nil {
			return err
		}
	}
	period, err := c.Float(4)
	if err != nil {
		return err
	}
	if !(period >= 1 && period <= maxGCRASecond) {
		return errGCRAPeriod
	}
	return take(c, int64(math.Round(period*1e6)), tokens, nearestMicrosecond)
}

// throttle is CL.THROTTLE key max_burst count period [quantity]; the period is in whole seconds.
func throttle(c *Ctx) error {
	tokens := int64(1)
	if len(c.Args) > 6 {
		return WrongArity(c.Spec.Name)
	}
	if len(c.Args) == 6 {
		var err error
		if tokens, err = c.Int(5); err != nil {
			return err
		}
	}
	period, err := c.Int(4)
	if err != nil {
		return err
	}
	if period < 1 || period > maxGCRASecond {
		return errGCRAPeriod
	}
	return take(c, period*1e6, tokens, wholeNanoseconds)
}

// A rounding returns the ns per token of a period in us.
type rounding func(period, count int64) int64

func nearestMicrosecond(period, count int64) int64 { return (2*period + count) / (2 * count) * 1000 }
func wholeNanoseconds(period, count int64) int64   { return period * 1000 / count }

// newMeter reads the arguments that both commands share.
func newMeter(c *Ctx, period, tokens int64, round rounding) (m meter, err error) {
	burst, err := c.Int(2)
	if err != nil {
		return m, err
	}
	count, err := c.Int(3)
	if err != nil {
		return m, err
	}
	switch {
	case burst < 0 || burst >= maxGCRA:
		return m, errGCRABurst
	case count < 1 || count > maxGCRA || count > period:
		return m, errGCRACount
	case tokens < 0:
		return m, errGCRATokens
	}
	m = meter{capacity: burst + 1, interval: ceilDiv(period, count) * 1000, tokens: tokens}
	if period < longInterval*count {
		m.interval = round(period, count)
	}
	if m.interval > maxGCRASecond*1e9/m.capacity {
		return m, errGCRADrain
	}
	return m, nil
}

// take takes tokens if there are enough. It replies limited, capacity, remaining tokens, retry and reset. A
// call that is denied, or that takes nothing, writes nothing.
//
// Retry and reset are in seconds. Retry is -1 if the call is admitted, and if it can never be, because it
// asks for more than the capacity. Both are rounded up: redis-cell rounds down, so whoever waits for that
// time is denied again.
func take(c *Ctx, period, tokens int64, round rounding) error {
	m, err := newMeter(c, period, tokens, round)
	if err != nil {
		return err
	}
	arrival, ok, err := c.DB.StringInt(c.Args[1])
	if err != nil {
		return err
	}
	roundedUp := int64(0)
	if !ok {
		arrival, roundedUp, ok = notedArrival(c)
	}
	now, most := c.KS.NowMicros(), m.capacity*m.interval
	// No limit stores a time this far ahead, so the key holds some other number.
	if !ok || arrival > now+2*maxGCRASecond*1e6 {
		return ErrNotInt
	}
	debt := max(0, (max(arrival, now)-now)*1000-roundedUp) // ns until the arrival time
	limited, retry := int64(0), int64(-1)
	switch {
	case m.tokens > m.capacity:
		limited = 1
	case debt+m.tokens*m.interval > most:
		limited, retry = 1, ceilDiv(debt+m.tokens*m.interval-most, 1e9)
	case m.tokens > 0:
		debt += m.tokens * m.interval
		storeArrival(c, now, debt)
		c.Notify(engine.EventString, "set", c.Args[1])
		c.Notify(engine.EventGeneric, "expire", c.Args[1])
	}
	c.Reply.Array(5)
	c.Reply.Int(limited)
	c.Reply.Int(m.capacity)
	c.Reply.Int(max(0, (most-debt)/m.interval))
	c.Reply.Int(retry)
	c.Reply.Int(ceilDiv(debt, 1e9))
	return nil
}

// storeArrival stores the time that is debt ns after now, in us.
func storeArrival(c *Ctx, now, debt int64) {
	arrival := now + ceilDiv(debt, 1000)
	if debt%1000 == 0 {
		c.DB.SetInt(c.Args[1], arrival, ceilDiv(arrival, 1000))
		return
	}
	value := append(strconv.AppendInt(c.scratch[:0], arrival, 10), 0)
	c.DB.SetText(c.Args[1], strconv.AppendInt(value, 1000-debt%1000, 10), ceilDiv(arrival, 1000))
}

// notedArrival reads the number before a note, which begins with a zero byte, and the ns in a note of storeArrival.
func notedArrival(c *Ctx) (arrival, roundedUp int64, ok bool) {
	value, _, _ := c.DB.StringForUpdate(c.Args[1], nil)
	number, note, noted := bytes.Cut(value, []byte{0})
	if ns, ok := decimal.ParseInt(note); ok && ns > 0 && ns < 1000 {
		roundedUp = ns
	}
	arrival, ok = decimal.ParseInt(number)
	return arrival, roundedUp, noted && ok
}

// ceilDiv divides and rounds up; a is not negative, b positive.
func ceilDiv(a, b int64) int64 { return (a + b - 1) / b }
