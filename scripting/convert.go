package scripting

// From Lua to RESP: the reply of a script. sink.go converts the other way.

import (
	"math"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/internal/module"
	"github.com/evald/evald/scripting/lua"
)

// maxReplyDepth is how deep tables may nest in a reply. At this depth Redis runs out of Lua stack.
const maxReplyDepth = 7000

// reply writes a value that a script returned, by Redis's rules.
func (r *Runtime) reply(out command.Reply, v lua.Value, depth int) {
	switch {
	case v.IsString():
		r.replyBulk(out, v.Bytes())
		return
	case v.IsTable():
		r.replyTable(out, v.Table(), depth)
		return
	}
	r.room(0)
	switch {
	case v.IsNumber():
		out.Int(truncate(v.Number()))
	case v.IsNil():
		out.Nil()
	case v.IsBool():
		r.replyBool(out, v.Truthy())
	case v.IsInt64():
		out.Int(v.Int64())
	default:
		r.replyHandle(out, v)
	}
}

// replyHandle replies the rows or the slice behind a module's handle, and null for any other value.
func (r *Runtime) replyHandle(out command.Reply, v lua.Value) {
	switch host := v.Host().(type) {
	case *module.Rows:
		host.Reply(out, func() { r.room(0) })
	case *module.Slice:
		host.Reply(out, func() { r.room(0) }, func(b []byte) { r.replyBulk(out, b) })
	default:
		out.Nil()
	}
}

// truncate converts to an integer as C does on x86: NaN and numbers that do not fit become the smallest
// integer.
func truncate(f float64) int64 {
	if f >= -1<<63 && f < 1<<63 {
		return int64(f)
	}
	return math.MinInt64
}

// replyBool replies a boolean of RESP3 if the script has called redis.setresp(3). Otherwise true is 1 and
// false is null.
func (r *Runtime) replyBool(out command.Reply, b bool) {
	switch {
	case r.run.sink.proto >= 3, r.run.frames.InCommand():
		out.Bool(b)
	case b:
		out.Int(1)
	default:
		out.Nil()
	}
}

// replyTable replies a table. The first special field that it has, such as err or map, decides the type of
// the reply. A table without one is an array. Fields are read without metamethods.
func (r *Runtime) replyTable(out command.Reply, t *lua.Table, depth int) {
	n := &r.values
	switch key, v := t.OnlyField(); {
	case depth >= maxReplyDepth:
		out.Error(textStackLimit)
	case !t.HasHashPart():
		r.replyArray(out, t, depth)
	case lua.Same(key, n.ok) && lua.Same(v, n.okText): // most writes reply this
		r.room(len("OK"))
		out.Status("OK")
	case lua.Same(key, n.double) && v.IsNumber(): // lists have many of these
		r.room(0)
		out.Double(v.Number())
	default:
		r.replyFields(out, t, depth)
	}
}

// replyFields is replyTable for a table that may have any special field.
func (r *Runtime) replyFields(out command.Reply, t *lua.Table, depth int) {
	n := &r.values
	if v := t.Get(n.err); v.IsString() {
		text := r.replyLine(v)
		if depth == 0 && out == r.run.out {
			r.run.returned = text
		}
		if out != &r.run.sink { // it leaves the run
			text = r.shownError(t, text)
		}
		if !r.run.frames.InCommand() || out == r.run.out { // else a script gets it, and has not failed
			r.countError(text, t.Get(n.ignore).Truthy())
		}
		out.Error(text)
		return
	}
	if v := t.Get(n.ok); v.IsString() {
		out.Status(r.replyLine(v))
		return
	}
	if v := t.Get(n.double); v.IsNumber() {
		r.room(0)
		out.Double(v.Number())
		return
	}
	if v := t.Get(n.bigNumber); v.IsString() {
		out.BigNumber(r.replyLine(v))
		return
	}
	if v := t.Get(n.verbatim); v.IsTable() {
		if f, s := v.Table().Get(n.format), v.Table().Get(n.str); f.IsString() && s.IsString() {
			r.room(len(s.Bytes()))
			out.Verbatim(f.Str(), s.Str())
			return
		}
	}
	if v := t.Get(n.mapField); v.IsTable() {
		out.Map(r.countPairs(v.Table()))
		luaarg.Each(v.Table(), func(k, e lua.Value) {
			r.reply(out, k, depth+1)
			r.reply(out, e, depth+1)
		})
		return
	}
	if v := t.Get(n.set); v.IsTable() {
		out.Set(r.countPairs(v.Table()))
		luaarg.Each(v.Table(), func(k, _ lua.Value) { r.reply(out, k, depth+1) })
		return
	}
	if !r.run.frames.InCommand() || !r.replyModuleTable(out, t, depth) {
		r.replyArray(out, t, depth)
	}
}

// replyArray replies the elements of a table up to the first nil. It counts them first, because the count
// precedes them: inserting it afterwards would move all elements, once for every level of nesting.
func (r *Runtime) replyArray(out command.Reply, t *lua.Table, depth int) {
	n, array := 0, t.Array()
	for n < len(array) && !array[n].IsNil() || n >= len(array) && t.HasHashPart() && !t.GetInt(n+1).IsNil() {
		n++
		r.state.Work(1)
	}
	r.room(0)
	out.Array(n)
	r.replyElements(out, t, n, depth)
}

// replyElements replies the first n elements of a table.
func (r *Runtime) replyElements(out command.Reply, t *lua.Table, n, depth int) {
	array := t.Array()
	for _, v := range array[:min(n, len(array))] {
		r.reply(out, v, depth+1)
	}
	for i := len(array); i < n; i++ {
		r.reply(out, t.GetInt(i+1), depth+1)
	}
}

// countError counts an error that a script returned, as a failed call of the command that ran the script, in
// the script's counters and in errorstats. counted says that errorstats has the error already, because a command called by the script
// gave it.
func (r *Runtime) countError(text string, counted bool) {
	r.run.caller.Spec.Usage().Failed++
	if r.run.stats != nil {
		r.failed(text)
	}
	if env := r.opt.Env; !counted && env.OnError != nil {
		env.OnError(text)
	}
}

// countPairs returns the number of pairs in a table. It also makes room in the output for a header with that
// number.
func (r *Runtime) countPairs(t *lua.Table) int {
	n := 0
	luaarg.Each(t, func(_, _ lua.Value) {
		n++
		r.state.Work(1)
	})
	r.room(0)
	return n
}

// replyModuleTable replies the kinds of tables that only modules have, and reports whether t is one.
func (r *Runtime) replyModuleTable(out command.Reply, t *lua.Table, depth int) bool {
	if list := t.GetStr("ordered").Table(); list != nil {
		pairs := (list.Len() + 1) / 2
		r.room(0)
		out.Map(pairs)
		r.replyElements(out, list, 2*pairs, depth)
		return true
	}
	if n := t.GetStr("int64").Table(); n != nil && n.GetInt(1).IsNumber() && n.GetInt(2).IsNumber() {
		r.room(0)
		out.Int(truncate(n.GetInt(1).Number())<<32 | truncate(n.GetInt(2).Number())&math.MaxUint32)
		return true
	}
	if !t.GetInt(1).IsNil() {
		return false
	}
	if list := t.GetStr("ordered_set").Table(); list != nil {
		r.room(0)
		out.Set(list.Len())
		r.replyElements(out, list, list.Len(), depth)
		return true
	}
	if t.GetStr("null_array").Truthy() {
		r.room(0)
		out.NilArray()
		return true
	}
	return false
}
