package jsondoc

// RedisJSON's RDB encodings. Version 3, which is JSON text, is written. The others are read by converting them to
// text, so that the parser validates every imported document. Any goroutine may run this.

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rdb"
)

func save(m *engine.ModuleValue) (rdb.ModuleData, error) {
	text := rdb.ModuleField{Tag: rdb.StringField, String: Root(m).AppendJSON(nil)}
	return rdb.ModuleData{Name: TypeName, Version: 3, Fields: []rdb.ModuleField{text}}, nil
}

func load(d rdb.ModuleData) (*engine.ModuleValue, error) {
	r := fieldReader{fields: d.Fields}
	switch d.Version {
	case 0:
		r.node(0)
	case 2, 3:
		r.out = r.next(rdb.StringField).String
		if d.Version == 2 { // the name of a search index may follow
			r.fields = nil
		}
	case 4:
		c := cborReader{in: r.next(rdb.StringField).String}
		c.item(0)
		r.out, r.bad = c.out, c.bad || len(c.in) > 0
	default:
		return nil, fmt.Errorf("encoding version %d is not supported", d.Version)
	}
	if r.bad || len(r.fields) > 0 || len(r.out) > engine.MaxModuleBuffer {
		return nil, rdb.ErrFormat
	}
	v, err := Parse(r.out)
	if err != nil {
		return nil, errors.New(strings.TrimPrefix(err.Error(), "ERR "))
	}
	e := editor{m: engine.NewModuleValue(moduleType())}
	e.writeRoot(v)
	return e.m, nil
}

// converter collects the JSON text of another format.
type converter struct {
	out []byte
	bad bool
}

func (c *converter) write(s string)  { c.out = append(c.out, s...) }
func (c *converter) string(s []byte) { c.out = append(appendEscaped(append(c.out, '"'), s), '"') }
func (c *converter) float(f float64) { c.out = strconv.AppendFloat(c.out, f, 'e', -1, 64) }

func (c *converter) list(brackets string, n uint64, depth int, entry func()) {
	c.bad = c.bad || depth > MaxDepth
	c.write(brackets[:1])
	for i := uint64(0); i < n && !c.bad; i++ {
		if i > 0 {
			c.write(",")
		}
		entry()
	}
	c.write(brackets[1:])
}

type fieldReader struct {
	converter
	fields []rdb.ModuleField
}

func (r *fieldReader) next(t rdb.ModuleTag) (f rdb.ModuleField) {
	if len(r.fields) > 0 {
		f, r.fields = r.fields[0], r.fields[1:]
	}
	r.bad = r.bad || f.Tag != t
	return f
}

// node converts a value of version 0: its type as one bit, then its fields.
func (r *fieldReader) node(depth int) {
	const null, text, float, integer, boolean, object, array, member = 1, 2, 4, 8, 16, 32, 64, 128
	switch r.next(rdb.IntField).Int {
	case null:
		r.write("null")
	case text:
		r.string(r.next(rdb.StringField).String)
	case float:
		r.float(r.next(rdb.DoubleField).Float)
	case integer:
		r.out = strconv.AppendInt(r.out, int64(r.next(rdb.IntField).Int), 10)
	case boolean:
		r.out = strconv.AppendBool(r.out, string(r.next(rdb.StringField).String) == "1")
	case array:
		r.list("[]", r.next(rdb.IntField).Int, depth, func() { r.node(depth + 1) })
	case object:
		r.list("{}", r.next(rdb.IntField).Int, depth, func() {
			if r.next(rdb.IntField).Int != member {
				r.bad = true
			}
			r.string(r.next(rdb.StringField).String)
			r.write(":")
			r.node(depth + 1)
		})
	default:
		r.bad = true
	}
}

// cborReader converts CBOR (RFC 8949) with definite lengths. The Go libraries decode maps without their order.
type cborReader struct {
	converter
	in []byte
}

// The major types.
const (
	cborUnsigned = iota
	cborNegative
	cborBytes
	cborText
	cborArray
	cborMap
	cborTag
	cborSimple
)

func (c *cborReader) take(n uint64) (b []byte) {
	if n > uint64(len(c.in)) {
		c.bad = true
		return nil
	}
	b, c.in = c.in[:n], c.in[n:]
	return b
}

func (c *cborReader) number(size uint64, littleEndian bool) (n uint64) {
	for i, b := range c.take(size) {
		if littleEndian {
			n |= uint64(b) << (8 * i)
		} else {
			n = n<<8 | uint64(b)
		}
	}
	return n
}

// head returns an item's major type, its argument, and the size of that in bytes.
func (c *cborReader) head() (major, n, size uint64) {
	first := c.number(1, false)
	major, n = first>>5, first&31
	if n >= 24 {
		size = 1 << (n - 24)
		n = c.number(size, false)
	}
	c.bad = c.bad || size > 8
	return major, n, size
}

func (c *cborReader) item(depth int) {
	switch major, n, size := c.head(); {
	case major == cborUnsigned:
		c.out = strconv.AppendUint(c.out, n, 10)
	case major == cborNegative && n <= math.MaxInt64:
		c.out = strconv.AppendInt(c.out, ^int64(n), 10)
	case major == cborText:
		c.string(c.take(n))
	case major == cborArray:
		c.list("[]", n, depth, func() { c.item(depth + 1) })
	case major == cborMap:
		c.list("{}", n, depth, func() {
			c.item(depth + 1)
			c.write(":")
			c.item(depth + 1)
		})
	case major == cborTag:
		c.typedArray(n)
	case major == cborSimple && size >= 2:
		c.float(floatOfSize(n, size))
	case major == cborSimple && 20 <= n && n <= 22:
		c.write([...]string{"false", "true", "null"}[n-20])
	default:
		c.bad = true
	}
}

// typedArray converts the arrays of RFC 8746, and RedisJSON's little-endian arrays of bfloat16.
func (c *cborReader) typedArray(id uint64) {
	const bfloat16, float16 = 65536, 84
	layout := id
	if id == bfloat16 {
		layout = float16
	}
	isFloat, signed, littleEndian, size := layout&16 != 0, layout&8 != 0, layout&4 != 0, uint64(1)<<(layout&3+layout>>4&1)
	major, length, _ := c.head()
	c.bad = c.bad || layout < 64 || layout > 86 || size > 8 || major != cborBytes || length%size != 0
	c.list("[]", length/size, 0, func() {
		switch n, unused := c.number(size, littleEndian), 64-8*size; {
		case id == bfloat16:
			c.float(floatOfSize(n<<16, 4))
		case isFloat:
			c.float(floatOfSize(n, size))
		case signed:
			c.out = strconv.AppendInt(c.out, int64(n<<unused)>>unused, 10)
		default:
			c.out = strconv.AppendUint(c.out, n, 10)
		}
	})
}

// floatOfSize decodes an IEEE 754 number of 2, 4 or 8 bytes.
func floatOfSize(bits, size uint64) float64 {
	switch {
	case size == 8:
		return math.Float64frombits(bits)
	case size == 4:
		return float64(math.Float32frombits(uint32(bits)))
	case bits&0x7c00 == 0x7c00:
		return math.NaN()
	}
	return floatOfSize(bits&0x8000<<16|bits&0x7fff<<13, 4) * 0x1p112 // corrects the exponent's bias
}
