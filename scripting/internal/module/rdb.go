package module

// The RDB callbacks of a module's types. They run on any goroutine, in a Lua state that the host provides.

import (
	"cmp"
	"fmt"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/scripting/internal/callback"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

// An Isolate calls body inside a Lua run that has the type's library but no data. size is that of the input, for the run's budget.
// The run calls yield from time to time, and passes on its panic.
type Isolate func(size int, yield func(bytes int), body func(hs *API, c *lua.Call, t *Type)) error

type luaCodec struct {
	typeName string
	isolate  Isolate
}

func noYield(int) {}

func (hs *API) yield(bytes int) {
	if hs.Yield != nil {
		hs.Yield(bytes)
	}
}

// NewCodec returns the codec of a type. copies says whether it has the callback copy.
func NewCodec(typeName string, copies bool, isolate Isolate) engine.ModuleCodec {
	k := &luaCodec{typeName, isolate}
	codec := engine.ModuleCodec{Write: k.write, Read: k.read, Save: k.save, LoadWithin: k.load, Scripted: true,
		Load: func(d rdb.ModuleData) (*engine.ModuleValue, error) { return k.load(d, nil) }}
	if copies {
		codec.Copy = k.copy
	}
	return codec
}

// run calls body with a handle that has a type but no value yet.
func (k *luaCodec) run(size int, yield func(bytes int), body func(hs *API, c *lua.Call, h *valueHandle)) error {
	return k.isolate(size, yield, func(hs *API, c *lua.Call, t *Type) {
		hs.run.Frames.Top.kind = callback.RDB
		h := hs.newValueHandle(hs.run.Frames.Top)
		h.setType(t)
		body(hs, c, h)
	})
}

func (k *luaCodec) load(d rdb.ModuleData, fits func(bytes int64) bool) (*engine.ModuleValue, error) {
	return k.read(d.Reader(), fits, noYield)
}

func (k *luaCodec) read(in *rdb.ModuleReader, fits func(bytes int64) bool, yield func(bytes int)) (*engine.ModuleValue, error) {
	var m engine.ModuleValue
	err := k.run(int(in.Size), yield, func(hs *API, c *lua.Call, h *valueHandle) {
		if in.Version > h.typ.rdbNewest {
			hs.host.Throw(c, fmt.Sprintf("version %d is newer than %d", in.Version, h.typ.rdbNewest))
		}
		if fits != nil {
			hs.Fits = func(total, _ int64) bool { return fits(total) }
		}
		h.m, h.writable = *engine.NewModuleValue(h.typ.ModuleType), true
		read := c.NewFunction("read", func(c *lua.Call) int { return hs.readFields(c, in) })
		c.Call1(h.typ.load, h.self, read, lua.Int(in.Version))
		if _, more := in.Next(); more {
			hs.host.Throw(c, "too many fields")
		}
		m = h.m
	})
	return &m, cmp.Or(in.Err(), err)
}

func (k *luaCodec) save(m *engine.ModuleValue) (rdb.ModuleData, error) {
	out := rdb.Writer{NoCompression: true}
	if err := k.write(m, &out, noYield); err != nil {
		return rdb.ModuleData{}, err
	}
	v, err := rdb.Decode(out.EndModule())
	if err != nil {
		return rdb.ModuleData{}, err
	}
	return *v.Module, nil
}

func (k *luaCodec) write(m *engine.ModuleValue, out *rdb.Writer, yield func(bytes int)) error {
	return k.run(max(valueBytes(m), m.Size()), yield, func(hs *API, c *lua.Call, h *valueHandle) {
		h.m, h.writable = *m, false
		hs.bringUpToDate(c, h)
		out.BeginModule(k.typeName, h.typ.rdbVersion)
		key, settled := m.Key(), 0
		c.Call1(h.typ.save, h.self, c.NewFunction("write", func(c *lua.Call) int {
			hs.writeFields(c, out, key, &settled)
			return 0
		}))
	})
}

func (k *luaCodec) copy(m *engine.ModuleValue, restoredAs []byte) error {
	err := k.run(valueBytes(m), noYield, func(hs *API, c *lua.Call, h *valueHandle) {
		h.m, h.writable = *m, true
		hs.bringUpToDate(c, h)
		key := lua.Nil
		if restoredAs != nil {
			key = c.NewString(restoredAs)
		}
		c.Call1(h.typ.copy, h.self, key)
		*m = h.m
	})
	if err != nil {
		return command.Error("ERR the copy callback of " + k.typeName + " failed: " + err.Error())
	}
	return nil
}

// fieldTags has the tag of each letter of a format, and 0 for other bytes. The letters for counts and times act like i. They tell
// the tools which items depend on the clock: see cli/moduledump.
var fieldTags = [256]rdb.ModuleTag{'i': rdb.IntField, 'q': rdb.IntField, 'd': rdb.DoubleField, 'f': rdb.FloatField, 's': rdb.StringField,
	'n': rdb.IntField, 't': rdb.IntField, 'T': rdb.IntField, 'e': rdb.IntField, 'E': rdb.IntField, 'r': rdb.IntField, 'R': rdb.IntField}

const errFormatLetter = "the format has the letters i, q, d, f and s, and n, t, e, r, T, E and R for counts and times"

// readFields is read(format).
func (hs *API) readFields(c *lua.Call, in *rdb.ModuleReader) (results int) {
	format := c.CheckBytes(1)
	if !c.CheckStack(2 * len(format)) {
		c.ArgError(1, "too many fields at once")
	}
	var f rdb.ModuleField
	for _, letter := range format {
		tag := fieldTags[letter]
		if tag == 0 {
			c.ArgError(1, errFormatLetter)
		}
		if !in.Read(&f) || f.Tag != tag {
			hs.host.Throw(c, "a field is missing or has the wrong type")
		}
		switch letter {
		case 'i', 'n', 't', 'T', 'e', 'E', 'r', 'R':
			if n := int64(f.Int); n < -signature.MaxInteger || n > signature.MaxInteger {
				hs.host.Throw(c, "an integer is out of range")
			}
			results += c.Return1(lua.Int(int(f.Int)))
		case 'q':
			results += return64(c, f.Int)
		case 's':
			results += c.Return1(c.NewString(f.String))
		default:
			results += c.Return1(lua.Number(f.Float))
		}
	}
	return results
}

// writeFields is write(format, ...). settled is the length of the payload that the budget has been charged for.
func (hs *API) writeFields(c *lua.Call, out *rdb.Writer, key []byte, settled *int) {
	arg, format := 2, c.CheckBytes(1)
	if out.OnFormat != nil {
		out.OnFormat(format)
	}
	for _, letter := range format {
		f := rdb.ModuleField{Tag: fieldTags[letter]}
		switch letter {
		case 'k':
			f.Tag, f.String = rdb.StringField, key
			arg--
		case 'i', 'n', 't', 'T', 'e', 'E', 'r', 'R':
			f.Int = uint64(checkInteger(c, arg, -signature.MaxInteger, signature.MaxInteger))
		case 'q':
			f.Int = check64(c, arg)
			arg++
		case 'd', 'f':
			f.Float = c.CheckNumber(arg)
		case 's':
			f.String = hs.stringField(c, arg)
		default:
			c.ArgError(1, errFormatLetter)
		}
		arg++
		if size := out.ModuleField(f); size-*settled >= settleAfter || len(f.String) >= settleAfter {
			hs.yield(max(size-*settled, len(f.String)))
			*settled = size
			hs.state.Outside(int64(size))
			hs.state.Settle()
		}
	}
	if arg <= c.N() {
		c.ArgError(arg, "the format has no letter for it")
	}
}

// stringField returns the bytes of an argument that is a string or a buffer.
func (hs *API) stringField(c *lua.Call, arg int) []byte {
	switch b, isBuffer := c.Arg(arg).Host().(*bufferHandle); {
	case !isBuffer:
		return c.CheckBytes(arg)
	case b.value == nil:
		return b.bytes
	default:
		return hs.view(c, b, 0, 0)
	}
}
