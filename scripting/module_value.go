package scripting

// The handles through which a module reaches its values.
//
// Anything that draws steps or memory may preempt the run, after which a value may lie elsewhere. So a native reads its
// arguments and allocates first, then calls live, and then uses the value without a break.

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/scripting/lua"
)

const (
	textReadOnlyKey = "the key is read-only here: it is a readkey, or the command has the flag 'no-writes'"
	fieldBytes      = 8
	bytesPerStep    = 64
)

// valueHandle is an opened value. A frame has one for each key, so that all changes go through one engine.ModuleValue.
type valueHandle struct {
	r        *Runtime
	frame    *moduleFrame // nil: expired
	key      []byte       // nil: the value is a copy, or is being loaded or saved
	typ      *dataType
	m        engine.ModuleValue
	stamp    uint64 // Runtime.stamp when m was looked up
	writable bool
	self     lua.Value
	buffers  []lua.Value // handles by id, of the low ones
}

// class has the tables that the handles of one kind share.
type class struct{ meta, methods *lua.Table }

// openHandles makes the classes. It precedes the compilation of a module, whose method names are then interned.
func (r *Runtime) openHandles() {
	ms, s := &r.modules, r.state
	if ms.value.meta != nil {
		return
	}
	s.Hold()
	defer s.Lift()
	for _, f := range append(arithmetic(), lua.Function{Name: "open"}, lua.Function{Name: "check"}) {
		s.Intern(f.Name)
	}
	ms.value = class{
		meta:    r.natives([]lua.Function{{Name: "__index", Fn: r.getField}, {Name: "__newindex", Fn: r.setField}}),
		methods: r.natives([]lua.Function{{Name: "buffer", Fn: r.valueBuffer}, {Name: "delete", Fn: r.deleteValue}}),
	}
	ms.buffer = class{meta: r.natives(nil), methods: r.natives(r.bufferMethods())}
	s.SetField(ms.buffer.meta, "__index", lua.TableValue(ms.buffer.methods))
	for _, k := range []class{ms.value, ms.buffer} {
		s.SetField(k.meta, "__metatable", lua.Bool(false))
		s.Protect(k.meta)
		s.Protect(k.methods)
	}
}

// stamp changes whenever something other than a frame's handles may have changed or moved a key.
func (r *Runtime) stamp() uint64 { return r.run.calls + r.modules.resumed }

func (r *Runtime) newValueHandle(f *moduleFrame) *valueHandle {
	if f.opened == len(f.values) {
		h := &valueHandle{r: r}
		h.self = r.state.NewHandle(h, r.modules.value.meta, r.modules.value.methods)
		f.values = append(f.values, h)
	}
	h := f.values[f.opened]
	f.opened++
	h.frame = f
	return h
}

// lookUp opens the key in argument 1. The error is engine.ErrWrongType.
func (r *Runtime) lookUp(c *lua.Call, t *dataType) (*valueHandle, error) {
	f := r.commandFrame(c)
	k := f.declared(c, 1)
	if k.value == nil {
		k.value = r.newValueHandle(f)
	}
	var m engine.ModuleValue
	var err error
	if k.writable {
		m, err = f.db.ModuleForUpdate(k.name, t.Name)
	} else {
		m, err = f.db.Module(k.name, t.Name)
	}
	if r.taping() {
		m, err = r.tapeModuleValue(c, k.name, t, m, err)
	}
	h := k.value
	if err == nil {
		h.key, h.typ, h.m, h.stamp, h.writable = k.name, t, m, r.stamp(), k.writable
	}
	return h, err
}

// openValue is Type.open(key) if strict is set, else Type.find(key).
func (r *Runtime) openValue(c *lua.Call, t *dataType, strict bool) int {
	h, err := r.lookUp(c, t)
	switch {
	case err != nil && strict:
		r.throw(c, err.Error())
	case err != nil:
		return c.Return2(lua.Nil, lua.Bool(true))
	case !h.m.Exists():
		return c.Return1(lua.Nil)
	}
	r.upgrade(c, h)
	return c.Return1(h.self)
}

// upgrade converts a value of an older version: in place if it may be written, else in a copy.
func (r *Runtime) upgrade(c *lua.Call, h *valueHandle) {
	t, from, writable := h.typ, h.m.Version(), h.writable
	if from == t.Version {
		return
	}
	if from > t.Version || t.upgrade.IsNil() {
		r.throw(c, fmt.Sprintf("ERR the value has version %d of type %s, which the library cannot convert to its version %d",
			from, t.Name, t.Version))
	}
	if !writable {
		h.m, h.key, h.writable = *h.m.Clone(), nil, true
		size := valueBytes(&h.m)
		c.Charge(size)
		c.Steps(size / bytesPerStep)
	}
	// The module must not catch a failure and keep a half-converted value.
	n := c.CallMulti(r.state.Global("pcall"), t.upgrade, h.self, lua.Int(from))
	if !c.Pushed(-n).Truthy() {
		r.run.undo = true
		r.state.Stop(command.Error(r.thrownText(c.Pushed(1 - n))))
	}
	c.Pop(n)
	r.mutable(c, h).SetVersion(t.Version)
	h.writable = writable
}

func valueBytes(m *engine.ModuleValue) (n int) {
	for _, b := range m.Buffers() {
		n += len(b)
	}
	return n
}

// createValue is Type.create(key).
func (r *Runtime) createValue(c *lua.Call, t *dataType) int {
	h, err := r.lookUp(c, t)
	if err == nil && !h.writable {
		c.Errorf(textReadOnlyKey)
	}
	if err == nil {
		err = h.m.Create(t.ModuleType)
	}
	if err != nil {
		r.throw(c, err.Error())
	}
	r.run.script.Wrote = true
	r.wrote(c, 0)
	return c.Return1(h.self)
}

// live returns the value of a handle for reading, or raises an error.
func (r *Runtime) live(c *lua.Call, h *valueHandle) *engine.ModuleValue {
	if h.frame == nil || h.frame != r.run.frame {
		c.Errorf("the handle has expired: it is valid only in the call that opened it")
	}
	if h.stamp != r.stamp() && h.key != nil {
		if err := h.m.Refresh(h.typ.Name); err != nil {
			r.throw(c, err.Error())
		}
		h.stamp = r.stamp()
	}
	if !h.m.Exists() {
		c.Errorf("the handle's key was deleted")
	}
	return &h.m
}

// mutable is live for a change.
func (r *Runtime) mutable(c *lua.Call, h *valueHandle) *engine.ModuleValue {
	m := r.live(c, h)
	if !h.writable {
		c.Errorf(textReadOnlyKey)
	}
	if h.key != nil {
		r.run.script.Wrote = true
	}
	return m
}

func checkValue(c *lua.Call) *valueHandle {
	h, ok := c.Arg(1).Host().(*valueHandle)
	if !ok {
		c.TypeError(1, "value")
	}
	return h
}

// fieldOffset returns where the field that argument 2 names lies in buffer 0.
func (h *valueHandle) fieldOffset(c *lua.Call) int {
	i := slices.Index(h.typ.fields, c.CheckString(2))
	if i < 0 {
		c.Errorf("type %s has no field '%s'", h.typ.Name, c.CheckString(2))
	}
	return i * fieldBytes
}

func fieldAt(b []byte, at int) lua.Value {
	if at+fieldBytes > len(b) {
		return lua.Int(0)
	}
	return lua.Number(math.Float64frombits(binary.LittleEndian.Uint64(b[at:])))
}

// quickOffset is fieldOffset and live for the common case. It returns -1 in any other.
func (h *valueHandle) quickOffset(name lua.Value) int {
	if h.frame == h.r.run.frame && h.stamp == h.r.stamp() && h.m.Exists() {
		for i, field := range h.typ.names {
			if lua.Same(field, name) {
				return i * fieldBytes
			}
		}
	}
	return -1
}

// Field implements lua.Record.
func (h *valueHandle) Field(name lua.Value) (lua.Value, bool) {
	if at := h.quickOffset(name); at >= 0 {
		return fieldAt(h.m.Buffer(0), at), true
	}
	return lua.Nil, false
}

// SetField implements lua.Record. It leaves the run's first write, and the checks of limits, to setField.
func (h *valueHandle) SetField(name, v lua.Value) bool {
	at := h.quickOffset(name)
	if at < 0 || !h.writable || !h.r.run.script.Wrote || !v.IsNumber() || h.frame.unsettled >= settleAfter ||
		at+fieldBytes > len(h.m.Buffer(0)) {
		return false
	}
	h.store(at, v)
	h.frame.unsettled += modulePage
	return true
}

func (h *valueHandle) store(at int, v lua.Value) {
	binary.LittleEndian.PutUint64(h.m.Edit(0, at, at+fieldBytes)[at:], math.Float64bits(v.Number()))
}

func (r *Runtime) getField(c *lua.Call) int {
	if method := r.modules.value.methods.Get(c.Arg(2)); !method.IsNil() {
		return c.Return1(method)
	}
	h := checkValue(c)
	at := h.fieldOffset(c)
	return c.Return1(fieldAt(r.live(c, h).Buffer(0), at))
}

func (r *Runtime) setField(c *lua.Call) int {
	h := checkValue(c)
	at, v := h.fieldOffset(c), c.Arg(3)
	if !v.IsNumber() {
		c.Errorf("field '%s' takes a number, not %s", c.CheckString(2), v.TypeName())
	}
	m := r.mutable(c, h)
	if len(m.Buffer(0)) < at+fieldBytes {
		m.Resize(0, len(h.typ.fields)*fieldBytes)
	}
	h.store(at, v)
	r.wrote(c, fieldBytes)
	return 0
}

// valueBuffer is value:buffer(n).
func (r *Runtime) valueBuffer(c *lua.Call) int {
	h, id := checkValue(c), checkInteger(c, 2, 1, math.MaxUint32)
	if id < len(h.buffers) && !h.buffers[id].IsNil() {
		return c.Return1(h.buffers[id])
	}
	v := r.state.NewHandle(&bufferHandle{h, uint32(id)}, r.modules.buffer.meta, r.modules.buffer.methods)
	if id < maxKeptHandles {
		h.buffers = append(h.buffers, make([]lua.Value, max(0, id+1-len(h.buffers)))...)
		h.buffers[id] = v
	}
	return c.Return1(v)
}

// deleteValue is value:delete().
func (r *Runtime) deleteValue(c *lua.Call) int {
	h := checkValue(c)
	r.mutable(c, h)
	if h.key == nil {
		c.Errorf("the value has no key")
	}
	h.frame.db.Delete(h.key)
	h.frame.db.Notify(engine.EventGeneric, "del", h.key)
	_ = h.m.Refresh(h.typ.Name) // an absent key has no wrong type
	r.wrote(c, 0)
	return 0
}
