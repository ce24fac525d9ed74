package module

// The handles through which a module reaches its values.
//
// Anything that draws steps or memory may preempt the run, after which a value may lie elsewhere. So a native reads its
// arguments and allocates first, then calls live, and then uses the value without a break.

import (
	"fmt"
	"math"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/datatype/vectors"
	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/lua"
)

const (
	textReadOnlyKey = "the key is read-only here: it is a readkey, or the command has the flag 'no-writes'"
	fieldBytes      = 8
	bytesPerStep    = 64
)

// valueHandle is an opened value. A frame has one for each key, so that all changes go through one engine.ModuleValue.
type valueHandle struct {
	vm       *API
	frame    *Frame    // nil: expired
	key      []byte    // nil: the value is a copy, or is being loaded or saved
	opened   *frameKey // of key
	typ      *Type
	m        engine.ModuleValue
	stamp    uint64 // API.stamp when m was looked up
	writable bool
	self     lua.Value
	parts    lua.Parts

	vectors        []lua.Value             // handles by id, of the low ones, as in parts
	tables, slices []lua.Value             // handles by position
	sliced         int                     // slices in use
	complete       map[byte]*vectors.Index // by set, for links in rdb.save
}

// class has the tables that the handles of one kind share.
type class struct{ meta, methods *lua.Table }

// Open makes the classes. It precedes the compilation of a module, whose method names are then interned.
func (hs *API) Open() {
	s := hs.state
	if hs.value.meta != nil {
		return
	}
	s.Hold()
	defer s.Lift()
	for _, f := range append(arithmetic(), lua.Function{Name: "open"}, lua.Function{Name: "check"}) {
		s.Intern(f.Name)
	}
	hs.value = class{
		meta: luaarg.Natives(hs.state, []lua.Function{{Name: "__index", Fn: hs.getField}, {Name: "__newindex", Fn: hs.setField}}),
		methods: luaarg.Natives(hs.state, []lua.Function{{Name: "buffer", Fn: hs.valueBuffer}, {Name: "delete", Fn: hs.deleteValue},
			{Name: "map", Fn: hs.valueMap}, {Name: "memo", Fn: hs.memo}, {Name: "terms", Fn: hs.terms}, {Name: "set_terms", Fn: hs.setTerms},
			{Name: "vectors", Fn: hs.valueVectors}, {Name: "wake_at", Fn: hs.wakeAt}, {Name: "deadline", Fn: hs.deadline},
			{Name: "expire_at", Fn: hs.expireAt}, {Name: "expiry", Fn: hs.expiry}}),
	}
	hs.buffer = class{meta: luaarg.Natives(hs.state, nil), methods: luaarg.Natives(hs.state, hs.bufferMethods())}
	s.SetField(hs.buffer.meta, "__index", lua.TableValue(hs.buffer.methods))
	hs.entries, hs.access = class{meta: luaarg.Natives(hs.state, nil), methods: luaarg.Natives(hs.state, hs.mapMethods())}, newValueAccess()
	s.SetField(hs.entries.meta, "__index", lua.TableValue(hs.entries.methods))
	hs.vectors = class{meta: luaarg.Natives(hs.state, nil), methods: luaarg.Natives(hs.state, hs.vectorMethods())}
	s.SetField(hs.vectors.meta, "__index", lua.TableValue(hs.vectors.methods))
	hs.table = class{luaarg.Natives(s, []lua.Function{{Name: "__index", Fn: hs.tableField}}), luaarg.Natives(s, hs.tableMethods())}
	hs.index = class{luaarg.Natives(s, nil), luaarg.Natives(s, hs.indexMethods())}
	s.SetField(hs.index.meta, "__index", lua.TableValue(hs.index.methods))
	hs.slice = class{luaarg.Natives(s, []lua.Function{{Name: "__len", Fn: hs.sliceLen}, {Name: "__index", Fn: hs.sliceField}}),
		luaarg.Natives(s, hs.sliceMethods())}
	hs.openArrays()
	hs.openOptions()
	hs.markMethods()
	for _, k := range []class{hs.array, hs.value, hs.buffer, hs.entries, hs.vectors, hs.table, hs.index, hs.slice} {
		s.SetField(k.meta, "__metatable", lua.Bool(false))
		s.Protect(k.meta)
		s.Protect(k.methods)
	}
}

func (hs *API) newValueHandle(f *Frame) *valueHandle {
	if f.opened == len(f.values) {
		h := &valueHandle{vm: hs}
		h.self = hs.state.NewHandle(h, hs.value.meta, hs.value.methods)
		h.self.SetParts(&h.parts)
		f.values = append(f.values, h)
	}
	h := f.values[f.opened]
	f.opened++
	h.frame, h.complete, h.sliced = f, nil, 0
	return h
}

// lookUp opens the key in argument 1. The error is engine.ErrWrongType.
func (hs *API) lookUp(c *lua.Call, f *Frame, t *Type) (*valueHandle, error) {
	k := hs.key(c, f, 1)
	if k.value == nil {
		k.value = hs.newValueHandle(f)
	}
	h := k.value
	var err error
	if hs.host.Taping() {
		err = hs.openTaped(c, k, t)
	} else {
		err = h.m.Open(k.db, k.name, t.Name, k.writable)
	}
	if err == nil {
		h.key, h.opened, h.stamp, h.writable = k.name, k, hs.stamp(), k.writable
		h.setType(t)
	}
	return h, err
}

func (hs *API) openTaped(c *lua.Call, k *frameKey, t *Type) error {
	var m engine.ModuleValue
	err := m.Open(k.db, k.name, t.Name, k.writable)
	if m, err = hs.host.TapeValue(c, k.db, k.name, t.ModuleType, m, err); err == nil {
		k.value.m = m
	}
	return err
}

func (h *valueHandle) setType(t *Type) {
	if h.typ != t {
		h.typ = t
		h.self.SetOffsets(t.offsets)
	}
}

// openValue is Type.open(key) if strict is set, else Type.find(key).
func (hs *API) openValue(c *lua.Call, t *Type, strict bool) int {
	name := "Type.find"
	if strict {
		name = "Type.open"
	}
	h, err := hs.lookUp(c, hs.keyFrame(c, name), t)
	switch {
	case err != nil && strict:
		hs.host.Throw(c, err.Error())
	case err != nil:
		return c.Return2(lua.Nil, lua.Bool(true))
	case !h.m.Exists():
		return c.Return1(lua.Nil)
	}
	if len(t.tables) > 0 {
		hs.requireRows(c, h)
	}
	if h.m.Version() != t.Version || h.m.NeedsUpkeep(hs.ks.Now()) {
		hs.bringUpToDate(c, h)
	}
	if t.offsets.HasHashPart() {
		hs.state.OpenView(h.self)
	}
	return c.Return1(h.self)
}

func valueBytes(m *engine.ModuleValue) (n int) {
	for _, b := range m.Buffers() {
		n += len(b)
	}
	for _, x := range m.Maps() {
		n += x.Bytes() + x.Len()*entryOverhead
	}
	return n
}

// createValue is Type.create(key).
func (hs *API) createValue(c *lua.Call, t *Type) int {
	h, err := hs.lookUp(c, hs.keyFrame(c, "Type.create"), t)
	if err != nil {
		hs.host.Throw(c, err.Error())
	}
	hs.requireWritable(c, h)
	h.m.Create(t.ModuleType)
	hs.run.Script.Wrote = true
	hs.wrote(c, 0)
	return c.Return1(h.self)
}

// live returns the value of a handle for reading, or raises an error.
func (hs *API) live(c *lua.Call, h *valueHandle) *engine.ModuleValue {
	if h.frame == nil || h.frame != hs.run.Frames.Top {
		c.Errorf(textExpired)
	}
	if h.stamp != hs.stamp() && h.key != nil {
		if err := h.m.Refresh(h.typ.Name); err != nil {
			hs.host.Throw(c, err.Error())
		}
		h.stamp = hs.stamp()
	}
	if !h.m.Exists() {
		c.Errorf("the handle's key was deleted")
	}
	return &h.m
}

// mutable is live for a change, which may move the value's bytes.
func (hs *API) mutable(c *lua.Call, h *valueHandle) *engine.ModuleValue {
	hs.state.CloseViews()
	m := hs.live(c, h)
	if !h.writable {
		hs.requireWritable(c, h)
	}
	if h.key != nil {
		hs.run.Script.Wrote = true
	}
	return m
}

// requireWritable raises an error unless the handle's key may be changed.
func (hs *API) requireWritable(c *lua.Call, h *valueHandle) {
	if h.key == nil {
		c.Errorf(textReadOnlyKey)
	}
	hs.requireWritableKey(c, h.frame, h.opened)
	h.writable = true
}

func (hs *API) requireWritableKey(c *lua.Call, f *Frame, k *frameKey) {
	switch refusal := hs.makeWritable(c, f, k, true); refusal {
	case "":
	case textReadOnlyKey:
		c.Errorf(textReadOnlyKey)
	default:
		hs.host.Throw(c, refusal)
	}
}

func checkValue(c *lua.Call) *valueHandle {
	h, ok := c.Arg(1).Host().(*valueHandle)
	if !ok {
		c.TypeError(1, "value")
	}
	return h
}

// valueBuffer is value:buffer(n).
func (hs *API) valueBuffer(c *lua.Call) int {
	h, id := checkValue(c), checkInteger(c, 2, 1, math.MaxUint32)
	if id >= maxKeptHandles {
		b := hs.takeBuffer()
		b.value, b.id = h, uint32(id)
		return c.Return1(b.self)
	}
	return c.Return1(keptHandle(&h.parts.Buffers, id, func() lua.Value {
		return hs.state.NewHandle(&bufferHandle{value: h, id: uint32(id)}, hs.buffer.meta, hs.buffer.methods)
	}))
}

// keptHandle returns the handle with that id from a list, to which it adds those with low ids.
func keptHandle(list *[]lua.Value, id int, create func() lua.Value) lua.Value {
	if id < len(*list) && !(*list)[id].IsNil() {
		return (*list)[id]
	}
	v := create()
	if id < maxKeptHandles {
		*list = append(*list, make([]lua.Value, max(0, id+1-len(*list)))...)
		(*list)[id] = v
	}
	return v
}

// deleteValue is value:delete().
func (hs *API) deleteValue(c *lua.Call) int {
	h := checkValue(c)
	hs.mutable(c, h)
	if h.key == nil {
		c.Errorf(textNoKey)
	}
	h.opened.db.Delete(h.key)
	h.opened.db.Notify(engine.EventGeneric, "del", h.key)
	_ = h.m.Refresh(h.typ.Name) // an absent key has no wrong type
	hs.wrote(c, 0)
	return 0
}

// grow checks the memory limits before a value grows by so many bytes, which may be negative.
func (hs *API) grow(c *lua.Call, more int) {
	f := hs.run.Frames.Top
	total := f.grown + int64(more)
	checked := total // a small call is covered by the check before it
	if f.Cmd.AllowOOM || f.inScript && hs.host.AllowsOOM() {
		checked = int64(more)
	}
	switch {
	case more <= 0:
	case *hs.run.MaxMemory > 0 && total > *hs.run.MaxMemory:
		hs.host.Throw(c, fmt.Sprintf("ERR cannot allocate %d bytes: that exceeds script-max-memory", total))
	case checked > settleAfter && hs.Fits != nil && !hs.ks.Replaying && !hs.Fits(total, int64(more)):
		hs.host.Throw(c, fmt.Sprintf("OOM cannot allocate %d bytes: that exceeds maxmemory", total))
	}
	f.grown = total
}

// settleAfter is how many bytes a command may write between two checks of its limits.
const settleAfter = 8 << 10

// wrote accounts for a change of n bytes. It may stop or preempt the run, so a native calls it last.
func (hs *API) wrote(c *lua.Call, n int) {
	f := hs.run.Frames.Top
	f.unsettled += n + modulePage
	if f.unsettled >= settleAfter {
		hs.settle(f)
	}
	c.Steps(n / bytesPerStep) // in any case, because unsettled depends on when the journal was recorded
}

// settle checks the limits on what the run has written. It may stop or preempt the run.
func (hs *API) settle(f *Frame) {
	if hs.state.CloseViews(); f.Cmd.Signature != nil || f.inScript {
		hs.CheckUnit(f)
		hs.host.CountHeld()
		hs.state.Settle()
	}
	f.unsettled = 0
}

// CheckUnit stops a run that has exceeded max-unit-bytes.
func (hs *API) CheckUnit(f *Frame) {
	if limit := hs.env.MaxUnit; limit > 0 && f.unsettled > 0 && hs.ks.UnitExceeds(limit) {
		hs.host.Abort(ErrUnit)
	}
}
