package scripting

// The table redis.json: JSON commands that take and return Lua values. They pass the same checks as redis.call.

import (
	"math"
	"strings"

	"github.com/evald/evald/engine/datatype/jsondoc"
	"github.com/evald/evald/scripting/internal/luajson"
	"github.com/evald/evald/scripting/lua"
)

// jsonFunction describes a function whose arguments are those of a command.
type jsonFunction struct {
	name, command string
	first, last   int  // the arguments that are JSON values
	all           bool // it returns an array of all results instead of the first
}

func (r *Runtime) jsonAPI() *lua.Table {
	s := r.state
	t := s.NewTable(0, 16)
	add := func(name string, fn lua.Native) { s.SetField(t, name, s.NewNative(name, fn)) }
	for _, f := range []jsonFunction{
		{name: "get", command: "JSON.GET"},
		{name: "query", command: "JSON.GET", all: true},
		{name: "set", command: "JSON.SET", first: 3, last: 3},
		{name: "merge", command: "JSON.MERGE", first: 3, last: 3},
		{name: "numincrby", command: "JSON.NUMINCRBY", first: 3, last: 3},
		{name: "arrappend", command: "JSON.ARRAPPEND", first: 3, last: math.MaxInt},
		{name: "arrinsert", command: "JSON.ARRINSERT", first: 4, last: math.MaxInt},
		{name: "arrpop", command: "JSON.ARRPOP"},
	} {
		add(f.name, r.inRun("json."+f.name, f.call))
	}
	add("array", jsonArray)
	add("is_array", jsonIsArray)
	add("number", jsonNumber)
	add("encode", jsonEncode)
	add("decode", jsonDecode)
	s.SetField(t, "null", luajson.Null())
	return t
}

// shownJSON is about how many bytes of a value MONITOR, SLOWLOG and the debugger show.
const shownJSON = 128

func (f jsonFunction) arguments(c *lua.Call) (argv [][]byte, values []jsondoc.Value) {
	argv, values = make([][]byte, c.N()+1), make([]jsondoc.Value, min(c.N(), f.last)+1)
	argv[0] = []byte(f.command)
	for i := 1; i <= c.N(); i++ {
		if i < f.first || i > f.last {
			argv[i] = c.CheckBytes(i)
		} else {
			values[i] = jsonArg(c, i)
			argv[i] = values[i].Excerpt(shownJSON)
		}
	}
	return argv, values
}

func (f jsonFunction) call(r *Runtime, c *lua.Call) int {
	argv, values := f.arguments(c)
	spec := r.opt.Env.Table.Lookup(argv[0])
	builtIn := spec != nil && spec.Module == jsondoc.ModuleName && !spec.OfLibraryModule() && strings.EqualFold(spec.Name, f.command)
	if !builtIn && (r.playback == nil || !r.taping()) {
		r.throw(c, "ERR redis.json."+f.name+" needs the built-in "+f.command+", which is renamed or replaced by a library")
	}
	u, received := &r.run, false
	u.sink.next(redisForm)
	u.resetArgs()
	u.argv = append(u.argv, argv...)
	d := r.stepping()
	if d != nil {
		d.logCall(u.argv)
	}
	u.ctx.Reply = &jsondoc.Direct{Reply: &u.sink, Args: values, All: f.all, Receive: func(results []jsondoc.Value) {
		r.tapeDocuments(results)
		v := f.convert(r, results)
		u.sink.result, received = v, true
	}}
	defer func() { u.ctx.Reply = &u.sink }()
	var v lua.Value
	if r.taping() {
		v = r.executeTaped(c, spec, d)
	} else {
		v = r.execute(c, spec, d)
	}
	switch {
	case u.sink.failed:
		u.ctx.Reply = &u.sink // an error handler may run commands
		c.Throw(v)
	case received:
	case f.first == f.last: // OK or a null
		v = lua.Bool(v.Truthy())
	case v.IsTable():
		v = firstNumber(v.Table())
	}
	return c.Return1(v)
}

func firstNumber(t *lua.Table) lua.Value {
	for k, v, more, _ := t.Next(lua.Nil); more; k, v, more, _ = t.Next(k) {
		if v.IsNumber() {
			return v
		}
	}
	return lua.Nil
}

// convert runs inside the command, where exceeding the memory limit must not raise an error.
func (f jsonFunction) convert(r *Runtime, results []jsondoc.Value) lua.Value {
	w := luajson.Writer{State: r.state, Continue: func(n int) bool {
		r.opt.KS.YieldPoint(n)
		return r.run.sink.room(n)
	}}
	if f.all {
		return w.List(len(results), func(i int) jsondoc.Value { return results[i] })
	}
	for _, v := range results {
		if v.Exists() {
			return w.Value(v)
		}
	}
	return lua.Nil
}

func jsonArg(c *lua.Call, i int) jsondoc.Value {
	v, err := luajson.FromLua(c, c.CheckAny(i))
	if err != nil {
		c.ArgError(i, err.Error())
	}
	return v
}

func parseJSONArg(c *lua.Call) jsondoc.Value {
	v, err := jsondoc.ParseInScript(c, c.CheckBytes(1))
	if err != nil {
		c.ArgError(1, strings.TrimPrefix(err.Error(), "ERR "))
	}
	return v
}

func jsonEncode(c *lua.Call) int { return c.Return1(c.NewString(jsonArg(c, 1).TextInScript(c))) }

func jsonDecode(c *lua.Call) int {
	w := luajson.Writer{State: c.State(), Continue: func(n int) bool {
		c.Steps(4 + n/64)
		return true
	}}
	return c.Return1(w.Value(parseJSONArg(c)))
}

func jsonArray(c *lua.Call) int {
	t := c.NewTable(0, 0)
	if c.Has(1) {
		t = c.CheckTable(1)
	}
	if t.Readonly() || t.Metatable() != nil && luajson.TableKind(t) != jsondoc.Array {
		c.ArgError(1, "the table is read-only or has another metatable")
	}
	if t.Metatable() == nil {
		c.State().SetMetatable(t, luajson.NewMetatable(c.State(), jsondoc.Array, 0))
	}
	return c.Return1(lua.TableValue(t))
}

func jsonIsArray(c *lua.Call) int {
	v := c.CheckAny(1)
	return c.Return1(lua.Bool(v.IsTable() && luajson.TableKind(v.Table()) == jsondoc.Array))
}

func jsonNumber(c *lua.Call) int {
	c.CheckKind(1, lua.KindString) // a Lua number would be rounded to 14 digits
	v := parseJSONArg(c)
	if !v.IsNumber() {
		c.ArgError(1, "not the text of a number")
	}
	return c.Return1(luajson.ExactNumber(c.State(), v))
}
