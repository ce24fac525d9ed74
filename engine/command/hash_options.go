package command

// The options of HEXPIRE and its variants, HGETEX and HSETEX. Redis takes them on both sides of FIELDS, and Valkey lets them repeat.
// Both replicate such calls, so evald accepts what either does.

import "math"

// fieldsAmongOptions reads FIELDS numfields field ... at argument i, and calls option for the arguments around it. option returns how
// many arguments it has taken. bad is the error for a numfields that is not a positive integer.
func fieldsAmongOptions(c *Ctx, i int, bad Error, option func(i int) int) (fields [][]byte, err error) {
	for i < len(c.Args) {
		if taken := option(i); taken > 0 {
			i += taken
			continue
		}
		if fields != nil {
			return nil, errFieldsMismatch
		}
		if !c.Is(i, "fields") && !c.KS.Replaying || i+1 == len(c.Args) { // Valkey takes any word for FIELDS in some commands
			break
		}
		n, ok := ParseInt(c.Args[i+1])
		if !ok || n < 1 {
			return nil, bad
		}
		if fields = c.Args[i+2:]; n > int64(len(fields)) {
			return nil, errFieldsMismatch
		}
		fields = fields[:n]
		i += 2 + len(fields)
	}
	if fields == nil {
		return nil, errFieldsWord
	}
	return fields, nil
}

// fieldList reads the fields of a command without options.
func fieldList(c *Ctx) ([][]byte, error) {
	return fieldsAmongOptions(c, 2, errFieldsPositive, func(int) int { return 0 })
}

// option takes NX, XX, GT or LT at argument i, unless it contradicts an earlier one. It returns how many arguments it has taken.
func (o *expireCond) option(c *Ctx, i int) int {
	switch {
	case !o.xx && !o.gt && !o.lt && c.Is(i, "nx"):
		o.nx = true
	case !o.nx && c.Is(i, "xx"):
		o.xx = true
	case !o.nx && !o.lt && c.Is(i, "gt"):
		o.gt = true
	case !o.nx && !o.gt && c.Is(i, "lt"):
		o.lt = true
	default:
		return 0
	}
	return 1
}

// expiryUnit returns "ex", "px", "exat" or "pxat" if argument i is that word, or else "".
func expiryUnit(c *Ctx, i int) string {
	for _, unit := range [...]string{"ex", "px", "exat", "pxat"} {
		if c.Is(i, unit) {
			return unit
		}
	}
	return ""
}

// mayFollow reports whether an expiry in a unit may replace the earlier one of its call. A client must keep to one unit, but a primary
// rewrites only the last expiry to PXAT.
func mayFollow(c *Ctx, earlier, unit string) bool {
	return earlier == "" || earlier == unit || c.KS.Replaying
}

// fieldExpiry is the last of the options EX, PX, EXAT and PXAT, or the word that stands in their place: PERSIST or KEEPTTL.
type fieldExpiry struct {
	unit    string
	timeArg int
	untimed bool
}

// option is like expireCond.option.
func (e *fieldExpiry) option(c *Ctx, i int, untimed string) int {
	switch unit := expiryUnit(c, i); {
	case unit != "" && !e.untimed && mayFollow(c, e.unit, unit) && i+1 < len(c.Args):
		e.unit, e.timeArg = unit, i+1
		return 2
	case e.unit == "" && c.Is(i, untimed):
		e.untimed = true
		return 1
	}
	return 0
}

// deadline returns the expiry in unix ms, if there is one.
func (e *fieldExpiry) deadline(c *Ctx) (at int64, expires bool, err error) {
	if e.unit == "" {
		return 0, false, nil
	}
	at, err = fieldTime(c, e.timeArg, e.unit == "ex" || e.unit == "exat", e.unit == "ex" || e.unit == "px")
	return at, true, err
}

// hsetexOptions are the arguments of HSETEX after the key.
type hsetexOptions struct {
	nx, xx                  bool // Valkey's conditions on the key
	fnx, fxx, keep, expires bool
	at                      int64
	pairs                   [][]byte
}

func parseHsetex(c *Ctx) (o hsetexOptions, err error) {
	var expiry fieldExpiry
	for i := 2; i < len(c.Args); i++ {
		switch taken := expiry.option(c, i, "keepttl"); {
		case taken > 0:
			i += taken - 1
		case o.pairs == nil && c.Is(i, "fields") && i+1 < len(c.Args):
			n, ok := ParseInt(c.Args[i+1])
			if !ok || n < 1 || n > math.MaxInt32 {
				return o, Error("ERR invalid number of fields")
			}
			if o.pairs = c.Args[i+2:]; int64(len(o.pairs)) < 2*n {
				return o, WrongArity(c.Spec.Name)
			}
			o.pairs = o.pairs[:2*n]
			i += 1 + len(o.pairs)
		case expiryUnit(c, i) != "" && i+1 == len(c.Args):
			return o, Error("ERR missing expire time")
		case expiryUnit(c, i) != "", c.Is(i, "keepttl"):
			return o, Error("ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified")
		case c.Is(i, "nx") && !o.xx:
			o.nx = true
		case c.Is(i, "xx") && !o.nx:
			o.xx = true
		case c.Is(i, "fnx") && !o.fxx:
			o.fnx = true
		case c.Is(i, "fxx") && !o.fnx:
			o.fxx = true
		case c.Is(i, "fnx"), c.Is(i, "fxx"):
			return o, Error("ERR Only one of FXX or FNX arguments can be specified")
		case o.pairs != nil:
			return o, WrongArity(c.Spec.Name)
		default:
			return o, Error("ERR unknown argument: " + string(c.Args[i]))
		}
	}
	if o.pairs == nil {
		return o, WrongArity(c.Spec.Name)
	}
	o.keep = expiry.untimed
	o.at, o.expires, err = expiry.deadline(c)
	return o, err
}
