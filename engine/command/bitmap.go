package command

import (
	"math"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/bitops"
	"github.com/evald/evald/engine/decimal"
)

const bitfieldNotes = "This command allows both access and modification of the key"

// Bitmaps declares the bitmap commands.
func Bitmaps() []Spec {
	return Family(GroupBitmap, []Spec{
		{Name: "bitcount", Arity: -2, Since: "2.6.0", Do: bitcount,
			Flags: ReadOnly, Keys: FirstArg(RO | Access),
			Syntax:     "key [start [end [BYTE | BIT]]]",
			Summary:    "Counts the number of set bits (population counting) in a string.",
			Complexity: "O(N)"},
		{Name: "bitfield", Arity: -2, Since: "3.2.0", Do: bitfield,
			Flags: Write | DenyOOM,
			Keys:  []KeySpec{At(1, RW|Access|Update|VariableFlags).Noted(bitfieldNotes)},
			Syntax: "key [GET encoding offset | [OVERFLOW <WRAP | SAT | FAIL>] <SET encoding offset value | " +
				"INCRBY encoding offset increment> [GET encoding offset | [OVERFLOW <WRAP | SAT | FAIL>] " +
				"<SET encoding offset value | INCRBY encoding offset increment> ...]]",
			Summary:    "Performs arbitrary bitfield integer operations on strings.",
			Complexity: "O(1) for each subcommand specified"},
		{Name: "bitfield_ro", Arity: -2, Since: "6.0.0", Do: bitfield,
			Flags: ReadOnly | Fast, Keys: FirstArg(RO | Access),
			Syntax:     "key [GET encoding offset [GET encoding offset ...]]",
			Summary:    "Performs arbitrary read-only bitfield integer operations on strings.",
			Complexity: "O(1) for each subcommand specified"},
		{Name: "bitop", Arity: -4, Since: "2.6.0", Do: bitop,
			Flags: Write | DenyOOM, Keys: []KeySpec{At(2, OW|Update), From(3, -1, 1, RO|Access)},
			Syntax:     "<AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE> destkey key [key ...]",
			Summary:    "Performs bitwise operations on multiple strings, and stores the result.",
			Complexity: "O(N)"},
		{Name: "bitpos", Arity: -3, Since: "2.8.7", Do: bitpos,
			Flags: ReadOnly, Keys: FirstArg(RO | Access),
			Syntax:     "key bit [start [end [BYTE | BIT]]]",
			Summary:    "Finds the first set (1) or clear (0) bit in a string.",
			Complexity: "O(N)"},
		{Name: "getbit", Arity: 3, Since: "2.2.0", Do: getbit,
			Flags: ReadOnly | Fast, Keys: FirstArg(RO | Access),
			Syntax:     "key offset",
			Summary:    "Returns a bit value by offset.",
			Complexity: "O(1)"},
		{Name: "setbit", Arity: 4, Since: "2.2.0", Do: setbit,
			Flags: Write | DenyOOM, Keys: FirstArg(RW | Access | Update),
			Syntax: "key offset value",
			Summary: "Sets or clears the bit at offset of the string value. Creates the key if it doesn't " +
				"exist.",
			Complexity: "O(1)"},
	})
}

const (
	errBitOffset Error = "ERR bit offset is not an integer or out of range"
	errBitValue  Error = "ERR bit is not an integer or out of range"
	errBitType   Error = "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is."
)

// bitOffset reads a bit offset; with hash, "#n" means n times the width.
func bitOffset(c *Ctx, b []byte, hash bool, width uint) (uint64, error) {
	scaled := hash && len(b) > 0 && b[0] == '#'
	if scaled {
		b = b[1:]
	}
	n, ok := ParseInt(b)
	if !ok || n < 0 {
		return 0, errBitOffset
	}
	if scaled {
		if n > math.MaxInt64/64 {
			return 0, errBitOffset
		}
		n *= int64(width)
	}
	if n>>3 >= int64(c.Env.MaxBulk) {
		return 0, errBitOffset
	}
	return uint64(n), nil
}

func setbit(c *Ctx) error {
	off, err := bitOffset(c, c.Args[2], false, 0)
	if err != nil {
		return err
	}
	bit, ok := ParseInt(c.Args[3])
	if !ok || bit&^1 != 0 {
		return errBitValue
	}
	key := c.Args[1]
	v, _, err := c.DB.StringForUpdate(key, c.scratch[:])
	if err != nil {
		return err
	}
	shift := 7 - off&7
	if off>>3 < uint64(len(v)) && v[off>>3]>>shift&1 == byte(bit) {
		c.DB.Unshare(key)
		c.Reply.Int(bit) // no change, so no event
		return nil
	}
	if err := c.checkLength(len(v), int64(off>>3)+1); err != nil {
		return err
	}
	b := c.DB.GrowString(key, max(len(v), int(off>>3)+1), int(off>>3), int(off>>3)+1)
	old := b[off>>3] >> shift & 1
	b[off>>3] = b[off>>3]&^(1<<shift) | byte(bit)<<shift
	c.Notify(engine.EventString, "setbit", key)
	c.Reply.Int(int64(old))
	return nil
}

func getbit(c *Ctx) error {
	off, err := bitOffset(c, c.Args[2], false, 0)
	if err != nil {
		return err
	}
	v, _, err := c.DB.String(c.Args[1], c.scratch[:])
	if err != nil {
		return err
	}
	bit := byte(0)
	if off>>3 < uint64(len(v)) {
		bit = v[off>>3] >> (7 - off&7) & 1
	}
	c.Reply.Int(int64(bit))
	return nil
}

// bitUnit reads BYTE or BIT at argument i; true for bits.
func bitUnit(c *Ctx, i int) (bool, error) {
	switch {
	case c.Is(i, "bit"):
		return true, nil
	case c.Is(i, "byte"):
		return false, nil
	}
	return false, ErrSyntax
}

// bitcount counts bits. BITCOUNT key [start [end [BYTE | BIT]]]
func bitcount(c *Ctx) error {
	if len(c.Args) > 5 {
		return ErrSyntax
	}
	start, end, inBits := int64(0), int64(-1), false
	if len(c.Args) > 2 {
		var err error
		if start, err = c.Int(2); err != nil {
			return err
		}
		if len(c.Args) > 3 {
			if end, err = c.Int(3); err != nil {
				return err
			}
		}
		if len(c.Args) == 5 {
			if inBits, err = bitUnit(c, 4); err != nil {
				return err
			}
		}
	}
	v, _, err := c.DB.String(c.Args[1], c.scratch[:])
	if err != nil {
		return err
	}
	c.Reply.Int(bitops.CountRange(v, start, end, inBits))
	return nil
}

// bitpos finds a bit. BITPOS key bit [start [end [BYTE | BIT]]]
func bitpos(c *Ctx) error {
	bit, err := c.Int(2)
	if err != nil {
		return err
	}
	if bit&^1 != 0 {
		return Error("ERR The bit argument must be 1 or 0.")
	}
	if len(c.Args) > 6 {
		return ErrSyntax
	}
	start, end, inBits := int64(0), int64(-1), false
	if len(c.Args) > 3 {
		if start, err = c.Int(3); err != nil {
			return err
		}
	}
	if len(c.Args) == 6 { // Redis checks the unit before the end
		if inBits, err = bitUnit(c, 5); err != nil {
			return err
		}
	}
	if len(c.Args) > 4 {
		if end, err = c.Int(4); err != nil {
			return err
		}
	}
	v, ok, err := c.DB.String(c.Args[1], c.scratch[:])
	switch {
	case err != nil:
		return err
	case !ok && bit == 1:
		c.Reply.Int(-1)
	case !ok:
		c.Reply.Int(0)
	default:
		c.Reply.Int(bitops.Pos(v, byte(bit), start, end, len(c.Args) > 4, inBits))
	}
	return nil
}

func bitop(c *Ctx) error {
	var op bitops.Op
	switch {
	case c.Is(1, "and"):
		op = bitops.And
	case c.Is(1, "or"):
		op = bitops.Or
	case c.Is(1, "xor"):
		op = bitops.Xor
	case c.Is(1, "not"):
		op = bitops.Not
	case c.Is(1, "diff"):
		op = bitops.Diff
	case c.Is(1, "diff1"):
		op = bitops.Diff1
	case c.Is(1, "andor"):
		op = bitops.AndOr
	case c.Is(1, "one"):
		op = bitops.One
	default:
		return ErrSyntax
	}
	if op == bitops.Not && len(c.Args) != 4 {
		return Error("ERR BITOP NOT must be called with a single source key.")
	}
	if (op == bitops.Diff || op == bitops.Diff1 || op == bitops.AndOr) && len(c.Args) < 5 {
		return Error("ERR BITOP " + upper(string(c.Args[1])) + " must be called with at least two source keys.")
	}
	memory := c.items()
	defer c.release(memory)
	srcs, length := make([][]byte, 0, 8), 0
	for _, key := range c.Args[3:] {
		v, _, err := c.DB.String(key, memory.room(decimal.MaxLen))
		if err != nil {
			return err
		}
		srcs, length = append(srcs, v), max(length, len(v))
	}
	out := bitops.Combine(memory.room(length), op, srcs...)
	dst := c.Args[2]
	if len(out) == 0 {
		deleteKey(c, dst)
	} else {
		old := c.DB.Replaced(dst)
		c.DB.ReplaceRaw(dst, out)
		c.DB.NotifyReplaced(dst, old)
		c.Notify(engine.EventString, "set", dst)
	}
	c.Reply.Int(int64(len(out)))
	return nil
}

// fieldOp is one operation of BITFIELD.
type fieldOp struct {
	op       byte // 'g', 's' or 'i'
	typ      bitops.Type
	offset   uint64
	value    int64
	overflow bitops.Overflow
}

// parseFields reads the operations of BITFIELD. end is the length in bytes that the writes need.
func parseFields(c *Ctx) (ops []fieldOp, writes bool, end int, err error) {
	overflow := bitops.Wrap
	for i := 2; i < len(c.Args); {
		left := len(c.Args) - i - 1
		var o fieldOp
		switch {
		case c.Is(i, "get") && left >= 2:
			o.op = 'g'
		case c.Is(i, "set") && left >= 3:
			o.op = 's'
		case c.Is(i, "incrby") && left >= 3:
			o.op = 'i'
		case c.Is(i, "overflow") && left >= 1:
			switch {
			case c.Is(i+1, "wrap"):
				overflow = bitops.Wrap
			case c.Is(i+1, "sat"):
				overflow = bitops.Saturate
			case c.Is(i+1, "fail"):
				overflow = bitops.Fail
			default:
				return nil, false, 0, Error("ERR Invalid OVERFLOW type specified")
			}
			i += 2
			continue
		default:
			return nil, false, 0, ErrSyntax
		}
		var ok bool
		if o.typ, ok = bitops.ParseType(c.Args[i+1]); !ok {
			return nil, false, 0, errBitType
		}
		if o.offset, err = bitOffset(c, c.Args[i+2], true, o.typ.Bits); err != nil {
			return nil, false, 0, err
		}
		o.overflow = overflow
		i += 3
		if o.op != 'g' {
			if o.value, ok = ParseInt(c.Args[i]); !ok {
				return nil, false, 0, ErrNotInt
			}
			writes = true
			end = max(end, int((o.offset+uint64(o.typ.Bits)-1)>>3)+1)
			i++
		}
		ops = append(ops, o)
	}
	return ops, writes, end, nil
}

// apply returns the field's value in b and its value after the operation. ok is false if the operation
// overflows and must not.
func (o *fieldOp) apply(b []byte) (old, v int64, ok bool) {
	old = o.typ.Get(b, o.offset)
	switch o.op {
	case 's':
		v, ok = o.typ.Fit(o.value, o.overflow)
	case 'i':
		v, ok = o.typ.Add(old, o.value, o.overflow)
	default:
		v, ok = old, true
	}
	return old, v, ok
}

// fieldsChange reports whether the operations change b, which must be long enough for them. Those before
// the first change leave b as it is, so each can be tried on b itself.
func fieldsChange(ops []fieldOp, b []byte) bool {
	for i := range ops {
		if old, v, ok := ops[i].apply(b); ok && v != old {
			return true
		}
	}
	return false
}

// bitfield is BITFIELD and BITFIELD_RO.
func bitfield(c *Ctx) error {
	ops, writes, end, err := parseFields(c)
	if err != nil {
		return err
	}
	if writes && c.Spec.Name == "bitfield_ro" {
		return Error("ERR BITFIELD_RO only supports the GET subcommand")
	}
	key := c.Args[1]
	var b []byte
	grown := false
	if writes {
		if b, _, err = c.DB.StringForUpdate(key, c.scratch[:]); err != nil {
			return err
		}
		if err := c.checkLength(len(b), int64(end)); err != nil {
			return err
		}
		if grown = end > len(b); grown || fieldsChange(ops, b) {
			b = c.DB.GrowString(key, max(len(b), end), 0, 0)
		} else {
			c.DB.Unshare(key)
		}
	} else if b, _, err = c.DB.String(key, c.scratch[:]); err != nil {
		return err
	}
	changes := 0
	c.Reply.Array(len(ops))
	for _, o := range ops {
		old, v, ok := o.apply(b)
		if !ok {
			c.Reply.Nil()
			continue
		}
		if o.op != 'g' && (grown || v != old) {
			first := int(o.offset >> 3)
			b = c.DB.GrowString(key, len(b), first, first+9) // 64 bits may lie in nine bytes
			o.typ.Set(b, o.offset, v)
			changes++
		}
		if o.op == 'i' {
			c.Reply.Int(v)
		} else {
			c.Reply.Int(old)
		}
	}
	if changes > 0 {
		c.KS.Stats().Dirty-- // GrowString counted each change, and its first call
		c.Notify(engine.EventString, "setbit", key)
	}
	return nil
}
