package scripting

// The RDB callbacks of a module's types. DUMP may run inside a script, and a background save on any goroutine, so the
// callbacks run in a Runtime of their own, which has the library but no data.

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/base/calendar"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

// Nothing can kill a callback, so it has a budget: a base, and more for each byte of its input. A byte may hold several
// compressed elements.
const (
	codecSteps, codecStepsPerByte   = 20_000_000, 512
	codecMemory, codecMemoryPerByte = 256 << 20, 16
)

var errCodecSteps = errors.New("the RDB callback ran too long")

type luaCodec struct {
	library, typeName string
	sources           map[string]string
	bundle            func() Bundle
	zones             *calendar.Active
	compiles          *compileMode
	runtimes          sync.Pool
}

// newCodec returns the codec of a type. copies says whether it has the callback copy.
func (ms *modules) newCodec(library, typeName string, copies bool, sources map[string]string, bundle func() Bundle,
	zones *calendar.Active) engine.ModuleCodec {
	k := &luaCodec{library: library, typeName: typeName, sources: sources, bundle: bundle, zones: zones, compiles: &ms.compiles}
	codec := engine.ModuleCodec{Save: k.save, LoadWithin: k.load, Scripted: true,
		Load: func(d rdb.ModuleData) (*engine.ModuleValue, error) { return k.load(d, nil) }}
	if copies {
		codec.Copy = k.copy
	}
	return codec
}

func (k *luaCodec) runtime() (*Runtime, error) {
	if r, ok := k.runtimes.Get().(*Runtime); ok {
		return r, nil
	}
	r := isolatedRuntime()
	r.unread, r.stored, r.opt.Zones = k.bundle, maps.Clone(k.sources), k.zones
	l := loader{Runtime: r, limits: func(string) loadLimits { return r.isolatedLimits() }}
	l.load(k.library)
	return r, l.err
}

// run calls body inside a Lua run, with a handle that has a type but no value yet. size is that of the input.
func (k *luaCodec) run(size int, body func(hs *handles, c *lua.Call, h *valueHandle)) error {
	r, err := k.runtime()
	if err != nil {
		return err
	}
	lib := r.libs.byName[k.library]
	if lib.module == nil || lib.module.dataType(k.typeName) == nil {
		return errors.New("the library does not declare the type at every load")
	}
	r.SetCompile(k.compiles.get())
	r.run.maxMemory, r.run.once = codecMemory+codecMemoryPerByte*int64(size), lib.keeps
	r.state.SetBudget(lua.Budget{Memory: r.run.maxMemory, OnSlice: func() error {
		if r.state.Steps() > codecSteps+codecStepsPerByte*int64(size) {
			return errCodecSteps
		}
		return nil
	}})
	f := r.run.pushFrame()
	failure := r.state.CallFunction(r.state.NewNative("rdb", func(c *lua.Call) int {
		h := r.modules.handles.newValueHandle(f)
		h.typ = lib.module.dataType(k.typeName)
		body(&r.modules.handles, c, h)
		return 0
	}), nil)
	r.run.popFrame()
	r.opt.Fits = nil
	if failure != nil {
		err = errors.New(oneLine(strings.TrimPrefix(r.errorMessage(failure), "ERR ")))
	}
	k.runtimes.Put(r)
	return err
}

func (k *luaCodec) load(d rdb.ModuleData, fits func(bytes int64) bool) (*engine.ModuleValue, error) {
	size := 0
	for _, f := range d.Fields {
		size += 8 + len(f.String)
	}
	var m engine.ModuleValue
	err := k.run(size, func(hs *handles, c *lua.Call, h *valueHandle) {
		if d.Version > h.typ.rdbNewest {
			hs.throw(c, fmt.Sprintf("version %d is newer than %d", d.Version, h.typ.rdbNewest))
		}
		if fits != nil {
			hs.opt.Fits = func(total, _ int64) bool { return fits(total) }
		}
		h.m, h.writable = *engine.NewModuleValue(h.typ.ModuleType), true
		read := c.NewFunction("read", func(c *lua.Call) int { return hs.readFields(c, &d) })
		c.Call1(h.typ.load, h.self, read, lua.Int(d.Version))
		if len(d.Fields) > 0 {
			hs.throw(c, "too many fields")
		}
		m = h.m
	})
	return &m, err
}

func (k *luaCodec) save(m *engine.ModuleValue) (rdb.ModuleData, error) {
	d := rdb.ModuleData{Name: k.typeName}
	err := k.run(valueBytes(m), func(hs *handles, c *lua.Call, h *valueHandle) {
		h.m, h.writable, d.Version = *m, false, h.typ.rdbVersion
		hs.upgrade(c, h)
		held := 0
		c.Call1(h.typ.save, h.self, c.NewFunction("write", func(c *lua.Call) int {
			held += hs.writeFields(c, &d, m.Key())
			hs.state.Outside(int64(held))
			hs.state.Settle()
			return 0
		}))
	})
	return d, err
}

func (k *luaCodec) copy(m *engine.ModuleValue, restoredAs []byte) error {
	err := k.run(valueBytes(m), func(hs *handles, c *lua.Call, h *valueHandle) {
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

// readFields is read(format). It consumes the fields of d.
func (hs *handles) readFields(c *lua.Call, d *rdb.ModuleData) (results int) {
	format := c.CheckBytes(1)
	if !c.CheckStack(2 * len(format)) {
		c.ArgError(1, "too many fields at once")
	}
	for _, letter := range format {
		if tag := fieldTag(c, letter); len(d.Fields) == 0 || d.Fields[0].Tag != tag {
			hs.throw(c, "a field is missing or has the wrong type")
		}
		f := d.Fields[0]
		d.Fields = d.Fields[1:]
		switch letter {
		case 'i':
			if n := int64(f.Int); n < -signature.MaxInteger || n > signature.MaxInteger {
				hs.throw(c, "an integer is out of range")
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

// writeFields is write(format, ...). It appends to the fields of d, and returns their memory.
func (hs *handles) writeFields(c *lua.Call, d *rdb.ModuleData, key []byte) (size int) {
	const fieldMemory = 48
	arg := 2
	for _, letter := range c.CheckBytes(1) {
		if letter == 'k' {
			size += fieldMemory + len(key)
			d.Fields = append(d.Fields, rdb.ModuleField{Tag: rdb.StringField, String: key})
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
		case isBuffer && b.value == nil: // Lua may change it again
			f.String = append([]byte(nil), b.bytes...)
		case isBuffer:
			f.String = hs.view(c, b, 0, 0)
		default:
			f.String = []byte(c.CheckString(arg))
		}
		arg++
		size += fieldMemory + len(f.String)
		d.Fields = append(d.Fields, f)
	}
	if arg <= c.N() {
		c.ArgError(arg, "the format has no letter for it")
	}
	return size
}
