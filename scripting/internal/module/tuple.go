package module

// module.key and module.unkey: tuples as strings whose bytes sort as the tuples do. Modules store these strings, so the
// encoding never changes. Each element is a tag and its bytes:
//
//	0x10  a number: its 8 bytes, big-endian, with the sign bit flipped, or all bits if it is negative. -0 is encoded as 0
//	0x20  a 64-bit integer: 8 bytes, big-endian, with the sign bit flipped
//	0x30  a string, with 0xff after each zero byte, then a zero byte

import (
	"encoding/binary"
	"math"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/table"
	"github.com/evald/evald/scripting/lua"
)

const (
	tupleNumber = 0x10
	tupleInt64  = 0x20
	tupleString = 0x30

	signBit = 1 << 63
)

// encodeTuple is module.key(...).
func encodeTuple(c *lua.Call) int {
	if v := c.Arg(1); c.N() == 1 && v.IsNumber() && !math.IsNaN(v.Number()) { // the most common key needs no copy
		key, out := c.AllocString(1 + 8)
		appendTupleNumber(out[:0], v.Number())
		return c.Return1(key)
	}
	var room [128]byte
	b := room[:0]
	for i := 1; i <= c.N(); i++ {
		switch v := c.Arg(i); {
		case v.IsNumber() && !math.IsNaN(v.Number()):
			b = appendTupleNumber(b, v.Number())
		case v.IsInt64():
			b = binary.BigEndian.AppendUint64(append(b, tupleInt64), uint64(v.Int64())^signBit)
		case v.IsString():
			if !c.State().Room(len(b) + len(v.Bytes())) {
				c.State().Stop(lua.ErrMemory)
			}
			b = append(table.AppendEscaped(append(b, tupleString), v.Bytes()), 0)
		default:
			c.ArgError(i, "a key consists of numbers other than NaN, 64-bit integers and strings")
		}
		if len(b) > engine.MaxMapKey {
			c.ArgError(i, "a key has at most 512 MB")
		}
	}
	c.Steps(len(b) / 16)
	v, out := c.AllocString(len(b))
	copy(out, b)
	return c.Return1(v)
}

func appendTupleNumber(b []byte, f float64) []byte {
	return table.AppendSortedNumber(append(b, tupleNumber), f)
}

// decodeTuple is module.unkey(key).
func decodeTuple(c *lua.Call) (n int) {
	b := checkMapKey(c, 1)
	c.Steps(len(b) / 16)
	for ; len(b) > 0; n++ {
		if !c.CheckStack(1) {
			c.ArgError(1, "too many elements")
		}
		tag := b[0]
		switch b = b[1:]; {
		case tag == tupleNumber && len(b) >= 8:
			c.Push(lua.Number(math.Float64frombits(table.Number.FromKey(b).Bits)))
			b = b[8:]
		case tag == tupleInt64 && len(b) >= 8:
			c.Push(c.State().NewInt64(int64(binary.BigEndian.Uint64(b) ^ signBit)))
			b = b[8:]
		case tag == tupleString:
			text, rest, ok := table.CutEscaped(b)
			if !ok {
				c.ArgError(1, "not a result of module.key")
			}
			b = rest
			c.Push(c.NewString(text))
		default:
			c.ArgError(1, "not a result of module.key")
		}
	}
	return n
}
