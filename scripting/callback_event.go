package scripting

// The event that a callback receives. It is a handle, which makes Lua values only of what the callback reads.

import (
	"strconv"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/datatype/jsondoc"
	"github.com/evald/evald/engine/stream"
	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/internal/luajson"
	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/scripting/trigger"
)

type event struct {
	*trigger.Event
	cs       *callbacks
	kind     trigger.Kind
	key      lua.Value
	table    lua.Value // args or fields, once they were read
	readable bool      // the owner may read the key
}

func (cs *callbacks) openEvents() {
	s := cs.state
	if !cs.handle.IsNil() {
		return
	}
	s.Hold()
	defer s.Lift()
	e := &cs.event
	methods := luaarg.Natives(cs.state, []lua.Function{
		{Name: "old", Fn: func(c *lua.Call) int { return e.read(c, "e:old", e.receiver(c).Old) }},
		{Name: "new", Fn: func(c *lua.Call) int { return e.read(c, "e:new", e.receiver(c).New) }},
		{Name: "changed", Fn: e.changed},
	})
	meta := luaarg.Natives(cs.state, []lua.Function{
		{Name: "__index", Fn: func(c *lua.Call) int { return c.Return1(e.index(c, methods)) }},
		{Name: "__newindex", Fn: func(c *lua.Call) int { c.Errorf("an event is read-only"); return 0 }},
	})
	s.SetField(meta, "__metatable", lua.Bool(false))
	s.Protect(meta)
	s.Protect(methods)
	cs.handle = s.NewHandle(e, meta, methods)
}

var _ lua.Record = (*event)(nil)

// Field implements lua.Record, for the fields that need no memory.
func (e *event) Field(name lua.Value) (lua.Value, bool) {
	switch field := name.Str(); {
	case e.cs.run.callback == nil:
	case field == "key":
		return e.key, true
	case field == "kind" && e.kind == trigger.Trigger:
		return e.cs.state.Intern(e.Change.String()), true
	case field == "attempt" && e.kind != trigger.Trigger:
		return lua.Int(e.Attempt), true
	case field == "due" && (e.kind == trigger.Timer || e.kind == trigger.Cron):
		return lua.Number(float64(e.Due)), true
	case field == "missed" && e.kind == trigger.Cron:
		return lua.Number(float64(e.Missed)), true
	}
	return lua.Nil, false
}

func (e *event) index(c *lua.Call, methods *lua.Table) lua.Value {
	name := c.Arg(2)
	if !name.IsString() || e.cs.run.callback == nil {
		return lua.Nil
	}
	if v, ok := e.Field(name); ok {
		return v
	}
	switch field := name.Str(); {
	case field == "args" && e.kind == trigger.Timer:
		if e.table.IsNil() {
			e.table = lua.TableValue(c.State().NewArgs(e.Args))
			c.State().Settle()
		}
		return e.table
	case field == "fields" && e.kind == trigger.Consumer:
		if e.table.IsNil() {
			e.checkRead(c)
			e.table = pairsTable(c, e.Args)
		}
		return e.table
	case field == "id" && e.kind == trigger.Consumer:
		return c.NewString(e.ID)
	case e.kind != trigger.Trigger:
		return lua.Nil
	case field == "type":
		return e.cs.tapeValue(c, "e.type", func() lua.Value { return c.NewText(e.New.TypeName()) })
	case field == "old_type":
		return e.cs.tapeValue(c, "e.old_type", func() lua.Value { return c.NewText(e.Old.TypeName()) })
	}
	return methods.Get(name)
}

// pushTable returns a new table, which stays on the stack so that it counts as memory in use while it is filled.
func pushTable(c *lua.Call, narr, nhash int) *lua.Table {
	t := c.NewTable(narr, nhash)
	c.Push(lua.TableValue(t))
	return t
}

func pairsTable(c *lua.Call, pairs [][]byte) lua.Value {
	t := pushTable(c, 0, len(pairs)/2)
	for i := 0; i+1 < len(pairs); i += 2 {
		t.Set(c.State(), c.NewString(pairs[i]), c.NewString(pairs[i+1]))
	}
	c.Pop(1)
	return lua.TableValue(t)
}

func (e *event) checkRead(c *lua.Call) {
	if !e.readable {
		e.cs.tapeValue(c, "permission to read e.key", func() lua.Value {
			e.cs.checkKey(c, &e.cs.read, nil, e.Key)
			return lua.Nil
		})
		e.readable = true
	}
}

// receiver checks the call of a method.
func (e *event) receiver(c *lua.Call) *event {
	if self, _ := c.Arg(1).Host().(*event); self != e || e.cs.run.callback == nil || e.kind != trigger.Trigger {
		c.Errorf("old, new and changed are methods of a trigger's event: call them as in e:old()")
	}
	e.checkRead(c)
	return e
}

func checkWhole(c *lua.Call, v trigger.Value) {
	if v.Truncated() {
		c.Errorf("the dead letter has only the first 64 KB of the value")
	}
}

// read is e:old and e:new.
func (e *event) read(c *lua.Call, call rawText, v trigger.Value) int {
	if !e.cs.tapeValue(c, "whether the value is JSON", func() lua.Value { return lua.Bool(v.IsJSON()) }).Truthy() {
		return c.Return1(e.cs.tapeValue(c, call, func() lua.Value { return e.readPlain(c, v) }))
	}
	doc := e.cs.tapeDocument(c, call, func() jsondoc.Value { return e.findJSON(c, v) })
	if !doc.Exists() {
		return c.Return1(lua.Bool(false))
	}
	w := luajson.Writer{State: c.State(), Continue: func(n int) bool { c.Steps(readSteps(n)); return true }}
	return c.Return1(w.Value(doc))
}

func (e *event) readPlain(c *lua.Call, v trigger.Value) lua.Value {
	switch {
	case v.Type() == engine.TypeNone:
		return lua.Bool(false)
	case c.N() < 2:
		checkWhole(c, v)
		return e.wholeValue(c, v)
	}
	if val, ok := v.Get(c.CheckBytes(2)); ok {
		return elementValue(c, v.Type(), val)
	}
	checkWhole(c, v)
	return lua.Bool(false)
}

// readSteps is what reading an element of n bytes costs, in steps of the VM.
func readSteps(n int) int { return 20 + n/64 }

// findJSON returns the document, or the first match of the path in argument 2.
func (e *event) findJSON(c *lua.Call, v trigger.Value) (none jsondoc.Value) {
	checkWhole(c, v)
	if c.N() < 2 {
		return v.JSON()
	}
	path, err := jsondoc.Compile(c.CheckString(2))
	if err != nil {
		c.ArgError(2, err.Error())
	}
	found, err := (&jsondoc.Finder{KS: e.cs.opt.KS}).Find(v.JSON(), path)
	if err != nil {
		c.ArgError(2, err.Error())
	}
	c.EndSlice() // the search was not counted in steps
	if len(found) == 0 {
		return none
	}
	return found[0]
}

func elementValue(c *lua.Call, t engine.Type, val []byte) lua.Value {
	switch t {
	case engine.TypeSet:
		return lua.Bool(true)
	case engine.TypeZSet:
		score, _ := strconv.ParseFloat(string(val), 64)
		return lua.Number(score)
	}
	return c.NewString(val)
}

func (e *event) wholeValue(c *lua.Call, v trigger.Value) lua.Value {
	if v.Type() == engine.TypeString {
		text := v.Text()
		c.Steps(readSteps(len(text)))
		return c.NewString(text)
	}
	s, t, n := c.State(), pushTable(c, 0, 0), 0
	for name, val := range v.Each {
		c.Steps(readSteps(len(val)))
		n++
		switch v.Type() {
		case engine.TypeList:
			t.SetInt(s, n, c.NewString(val))
		case engine.TypeStream:
			pairs, _ := stream.DecodePairs(nil, val)
			entry := c.NewTable(0, 2)
			t.SetInt(s, n, lua.TableValue(entry))
			entry.SetStr(s, "id", c.NewString(name))
			entry.SetStr(s, "fields", pairsTable(c, pairs))
		default:
			key := c.NewString(name)
			t.Set(s, key, elementValue(c, v.Type(), val))
			e.cs.tapeKey(t, key)
		}
	}
	return lua.TableValue(t)
}

func (e *event) changed(c *lua.Call) int {
	e.receiver(c)
	return c.Return1(e.cs.tapeValue(c, "e:changed", func() lua.Value {
		checkWhole(c, e.Old)
		checkWhole(c, e.New)
		names := e.Changed(func(n int) { c.Steps(readSteps(n)) })
		t := pushTable(c, len(names), 0)
		for i, name := range names {
			t.SetInt(c.State(), i+1, c.NewText(name))
		}
		return lua.TableValue(t)
	}))
}
