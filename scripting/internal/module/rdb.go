package module

// The RDB callbacks of a module's types. They run on any goroutine, in a Lua state that the host provides.

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/rdb"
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
		hs.upgrade(c, h)
		out.BeginModule(k.typeName, h.typ.rdbVersion)
		c.Call1(h.typ.save, h.self, c.NewFunction("write", func(c *lua.Call) int {
			hs.state.Outside(int64(hs.writeFields(c, out, m.Key())))
			hs.state.Settle()
			return 0
		}))
	})
}

func (k *luaCodec) copy(m *engine.ModuleValue, restoredAs []byte) error {
	err := k.run(valueBytes(m), noYield, func(hs *API, c *lua.Call, h *valueHandle) {
		h.m, h.writable = *m, true
		hs.upgrade(c, h)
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

func fieldTag(c *lua.Call, letter byte) rdb.ModuleTag {
	i := strings.IndexByte("iqdfs", letter)
	if i < 0 {
		c.ArgError(1, "the format has the letters i, q, d, f and s")
	}
	return [...]rdb.ModuleTag{rdb.IntField, rdb.IntField, rdb.DoubleField, rdb.FloatField, rdb.StringField}[i]
}

// readFields is read(format).
func (hs *API) readFields(c *lua.Call, in *rdb.ModuleReader) (results int) {
	format := c.CheckBytes(1)
	if !c.CheckStack(2 * len(format)) {
		c.ArgError(1, "too many fields at once")
	}
	for _, letter := range format {
		tag := fieldTag(c, letter)
		f, ok := in.Next()
		if !ok || f.Tag != tag {
			hs.host.Throw(c, "a field is missing or has the wrong type")
		}
		switch letter {
		case 'i':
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

// writeFields is write(format, ...). It returns the length of the payload so far.
func (hs *API) writeFields(c *lua.Call, out *rdb.Writer, key []byte) (size int) {
	arg := 2
	for _, letter := range c.CheckBytes(1) {
		if letter == 'k' {
			size = out.ModuleField(rdb.ModuleField{Tag: rdb.StringField, String: key})
			continue
		}
		f := rdb.ModuleField{Tag: fieldTag(c, letter)}
		switch b, isBuffer := c.Arg(arg).Host().(*bufferHandle); {
		case letter == 'i':
			f.Int = uint64(checkInteger(c, arg, -signature.MaxInteger, signature.MaxInteger))
		case letter == 'q':
			f.Int = check64(c, arg)
			arg++
		case letter != 's':
			f.Float = c.CheckNumber(arg)
		case isBuffer && b.value == nil:
			f.String = b.bytes
		case isBuffer:
			f.String = hs.view(c, b, 0, 0)
		default:
			f.String = c.CheckBytes(arg)
		}
		arg++
		size = out.ModuleField(f)
		if len(f.String) > 0 {
			hs.yield(len(f.String))
		}
	}
	if arg <= c.N() {
		c.ArgError(arg, "the format has no letter for it")
	}
	return size
}
