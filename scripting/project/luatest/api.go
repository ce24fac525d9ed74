package luatest

// This file has the functions that tests call, besides those of Lua.

import (
	"fmt"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/resp"

	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/scripting/project"
)

// openAPI sets the globals of a new state.
func (r *runner) openAPI() {
	s := r.state
	s.SetBudget(r.budget())
	s.Register("", []lua.Function{{Name: "test", Fn: r.declare}, {Name: "expect", Fn: r.expect}, {Name: "user", Fn: r.user},
		{Name: "print", Fn: r.print}})
	clock := s.Register("clock", []lua.Function{{Name: "advance", Fn: r.advanceClock}, {Name: "set", Fn: r.setClock}})
	redis := s.Register("redis", r.calls(func() *session { return r.main }))
	r.words = r.only("expect(...) has equals, matches, between and fails")
	r.clients = r.only("a user has call, fcall, eval, start, watch, subscribe, psubscribe and ssubscribe")
	integers := s.OpenInt64()
	s.SetField(redis, "int64", lua.TableValue(integers))
	s.Protect(integers)
	r.openExtras(redis)
	clock.SetMetatable(r.only("clock has advance and set"))
	redis.SetMetatable(r.only("in a test redis has call, fcall, eval, start, watch, subscribe, psubscribe, ssubscribe, " +
		"int64, date, crypto and base64"))
	s.Protect(clock)
	s.Protect(redis)
}

// only returns a metatable for a table whose fields are these. Another one is an error that names them.
func (r *runner) only(fields string) *lua.Table {
	m := r.state.NewTable(0, 1)
	r.state.SetField(m, "__index", r.state.NewNative("__index", func(c *lua.Call) int {
		c.Errorf("there is no field '%s': %s", c.CheckString(2), fields)
		return 0
	}))
	r.state.Protect(m)
	return m
}

// calls returns the functions that call the server in a session.
func (r *runner) calls(in func() *session) []lua.Function {
	return []lua.Function{
		{Name: "call", Fn: func(c *lua.Call) int { return r.call(c, in(), words(c, 1)) }},
		{Name: "fcall", Fn: func(c *lua.Call) int {
			r.inTest(c, "a server call")
			return r.call(c, in(), in().permittedCall(r.withKeys(c, in(), "FCALL", c.CheckString(1))))
		}},
		{Name: "start", Fn: func(c *lua.Call) int { return r.start(c, in()) }},
		{Name: "watch", Fn: func(c *lua.Call) int { return r.watch(c, in()) }},
		{Name: "subscribe", Fn: func(c *lua.Call) int { return r.subscribe(c, in(), "subscribe") }},
		{Name: "psubscribe", Fn: func(c *lua.Call) int { return r.subscribe(c, in(), "psubscribe") }},
		{Name: "ssubscribe", Fn: func(c *lua.Call) int { return r.subscribe(c, in(), "ssubscribe") }},
		{Name: "eval", Fn: func(c *lua.Call) int {
			return r.call(c, in(), r.withKeys(c, in(), "EVAL", r.script(c).Source))
		}},
	}
}

// script returns the script that the first argument names: by its path from the project or from the test, or by its deployed name.
func (r *runner) script(c *lua.Call) project.File {
	name := strings.TrimSuffix(c.CheckString(1), ".lua")
	for _, matches := range []func(f project.File) bool{
		func(f project.File) bool { return f.Name == name },
		func(f project.File) bool { return f.Name == path.Join(path.Dir(r.run.file.Path), name) },
		func(f project.File) bool { return f.ScriptName() == name },
	} {
		if i := slices.IndexFunc(r.project.Scripts, matches); i >= 0 {
			return r.project.Scripts[i]
		}
	}
	c.Errorf("there is no script %s.lua", name)
	return project.File{}
}

// declare is test(name, function).
func (r *runner) declare(c *lua.Call) int {
	name := c.CheckString(1)
	if !c.Arg(2).IsFunction() {
		c.TypeError(2, "function")
	}
	if !r.run.started.IsZero() {
		c.Errorf("tests cannot be nested")
	}
	if slices.ContainsFunc(r.run.tests, func(t testCase) bool { return t.name == name }) {
		c.Errorf("there are two tests with the name '%s'", name)
	}
	r.run.tests = append(r.run.tests, testCase{strings.Clone(name), c.Line(), c.Arg(2)})
	return 0
}

func (r *runner) print(c *lua.Call) int {
	var words []string
	for i := 1; i <= c.N(); i++ {
		if v := c.Arg(i); v.IsString() {
			words = append(words, strings.Clone(v.Str()))
		} else {
			words = append(words, show(v))
		}
	}
	r.options.Print(strings.Join(words, " "))
	return 0
}

// advanceClock is clock.advance(ms). It returns an error if callbacks have failed since the last call.
func (r *runner) advanceClock(c *lua.Call) int {
	r.inTest(c, "clock.advance")
	ms := c.CheckNumber(1)
	if ms < 0 || ms > 1e12 || ms != math.Trunc(ms) {
		c.ArgError(1, "expected a non-negative integer number of milliseconds")
	}
	return r.advanceBy(c, int64(ms))
}

func (r *runner) advanceBy(c *lua.Call, ms int64) int {
	r.end(c, r.advance(ms))
	failed, err := r.callbackError()
	r.end(c, err)
	if failed != nil {
		return r.pushError(c, failed)
	}
	return c.Return1(lua.Nil)
}

// user is user(rules, name): the calls of redis, as another user.
func (r *runner) user(c *lua.Call) int {
	r.inTest(c, "user")
	name := "test-user-" + strconv.Itoa(len(r.run.users)+1)
	if !c.Arg(2).IsNil() {
		name = strings.Clone(c.CheckString(2))
		known, err := r.ask("ACL", "GETUSER", name)
		r.end(c, err)
		if name == "" || !known.IsNull() { // the test would reset that user, and delete it afterwards
			c.ArgError(2, "want the name of a new user, got '"+name+"'")
		}
	}
	s, err := r.newUser(name, strings.Fields(c.CheckString(1)))
	r.end(c, err)
	t := c.NewTable(0, 3)
	for _, f := range r.calls(func() *session { return s }) {
		t.SetStr(c.State(), f.Name, c.NewFunction(f.Name, f.Fn))
	}
	t.SetMetatable(r.clients)
	c.Push(lua.TableValue(t))
	return 1
}

// inTest raises an error outside of a test, where there is no server for it. In a test it ends the run if the test has not
// looked at an error reply.
func (r *runner) inTest(c *lua.Call, name string) {
	if r.run.started.IsZero() {
		c.Errorf("%s must be called inside a test: each test starts with an empty server", name)
	}
	r.run.used = r.run.used || name != "redis.date.now" // so that clock.set can count from now
	r.settle()
}

// end ends the run with an error of the server or the connection, if there is one.
func (r *runner) end(c *lua.Call, err error) {
	if err == nil {
		return
	}
	if _, ok := err.(skip); ok {
		c.State().Stop(err)
	}
	c.State().Stop(r.failure(r.site(c), err.Error()))
}

// word converts an argument of a command. Lua would round an integer to 14 digits.
func word(c *lua.Call, v lua.Value) ([]byte, bool) {
	if n, ok := v.ToInt64(); ok && v.IsNumber() && n != 0 {
		return strconv.AppendInt(nil, n, 10), true
	}
	return c.ToBytes(v)
}

// words returns the arguments from i on as the words of a command.
func words(c *lua.Call, i int) []string {
	var list []string
	for ; i <= c.N(); i++ {
		b, ok := word(c, c.Arg(i))
		if !ok {
			c.ArgError(i, "a command takes strings and numbers, got "+c.Arg(i).TypeName())
		}
		list = append(list, string(b))
	}
	if len(list) == 0 {
		c.Errorf("command name expected")
	}
	return list
}

// withKeys makes a command of name, keys, arguments. Keys and arguments are a table each, or one string or number.
// A single table may give them by name instead.
func (r *runner) withKeys(c *lua.Call, s *session, command, code string) []string {
	if c.N() > 3 {
		c.Errorf("too many arguments: pass multiple keys or arguments as a table, {...}")
	}
	if words := r.byName(c, s, command, code); words != nil {
		return words
	}
	list := func(i int) (words []string) {
		v := c.Arg(i)
		if v.IsNil() {
			return nil
		}
		if !v.IsTable() {
			b, ok := word(c, v)
			if !ok {
				c.TypeError(i, "table or string")
			}
			return []string{string(b)}
		}
		for n := 1; n <= v.Table().Len(); n++ {
			b, ok := word(c, v.Table().GetInt(n))
			if !ok {
				c.ArgError(i, fmt.Sprintf("element %d is a %s, want strings and numbers", n, v.Table().GetInt(n).TypeName()))
			}
			words = append(words, string(b))
		}
		return words
	}
	keys := list(2)
	return slices.Concat([]string{command, code, fmt.Sprint(len(keys))}, keys, list(3))
}

// call sends a command and pushes its reply or its error.
func (r *runner) call(c *lua.Call, s *session, command []string) int {
	r.inTest(c, "a server call")
	if r.options.Probes != nil && isScriptCall(command) {
		q, err := r.probedCall(s, command, r.site(c))
		r.end(c, err)
		return r.pushReply(c, q)
	}
	return r.pushReply(c, s.send(command))
}

func (r *runner) pushReply(c *lua.Call, q *request) int {
	v, reply, err := q.result()
	r.end(c, err)
	if reply == nil {
		c.Push(r.value(c, q.args, v))
		return 1
	}
	return r.pushError(c, &replyError{text: string(*reply)})
}

// replyError is an error reply that the test has got, or the failures of callbacks.
type replyError struct {
	site
	value    lua.Value
	text     string
	callback string       // the name of the one that failed with text; "" for a reply
	others   []replyError // further failures of callbacks
}

// site is a call in the file of the test.
type site struct {
	line    int
	callers []int // the lines that led to it, innermost first
}

func (r *runner) site(c *lua.Call) site {
	var lines []int
	for _, f := range c.Frames() {
		if f.Source == "@"+r.run.file.Path && len(lines) <= maxCallers {
			lines = append(lines, f.Line)
		}
	}
	if len(lines) == 0 {
		return site{}
	}
	return site{lines[0], lines[1:]}
}

const maxCallers = 10

func (r *runner) failure(at site, text string) *Failure {
	f := &Failure{Finding: r.place(at.line, text)}
	for _, line := range slices.Compact(at.callers) {
		if line != at.line {
			callers := append(f.Callers(), r.place(line, "called from here"))
			f.callers = &callers
		}
	}
	return f
}

// pushError pushes the table {err = text}. The test must hand it to expect before it continues.
func (r *runner) pushError(c *lua.Call, e *replyError) int {
	t := c.NewTable(0, 1)
	t.SetStr(c.State(), "err", c.NewText(e.text))
	e.site, e.value = r.site(c), lua.TableValue(t)
	r.run.failed = e
	return c.Return1(e.value)
}

// settle ends the run if the test has left an error reply alone.
func (r *runner) settle() {
	if e := r.run.failed; e != nil {
		r.state.Stop(r.unexpected(e))
	}
}

// finish is called when a test has returned. Until then an expectation may be waiting for its argument.
func (r *runner) finish(*lua.Call) {
	r.settle()
	if len(r.run.open) > 0 {
		f := r.failure(r.run.open[0].site, "expect(...) alone compares nothing: add .equals(...), for example")
		r.point(f, "expect")
		r.state.Stop(f)
	}
}

// unexpected makes a failure of an error reply. If it comes from a line of the project, that line is the cause.
func (r *runner) unexpected(e *replyError) *Failure {
	f := r.failure(e.site, e.text)
	switch f.Cause = project.Cause(r.code, e.text); {
	case f.Cause != nil && e.callback != "":
		f.Text = "the callback " + e.callback + " failed"
	case f.Cause != nil:
		f.Text = "got an error"
	}
	return f
}

// Cause returns the place in a project that an error reply names, nil if it names none there.
func Cause(p *project.Project, reply string) *project.Finding {
	return project.Cause(slices.Concat(p.Libraries, p.Scripts), reply)
}

// value makes a Lua value of a reply, as clients in other languages do: nil is nil, a status is a string, and the fields of
// HGETALL and CONFIG GET are those of a table. In an array false stands for nil, as in scripts. An integer that a number would
// round is an int64.
func (r *runner) value(c *lua.Call, command []string, v resp.Value) lua.Value {
	switch {
	case v.IsNull():
		return lua.Nil
	case v.Type() == resp.Integer:
		if n := int64(v.Integer()); n > 1<<53 || n < -1<<53 {
			return c.State().NewInt64(n)
		}
		return lua.Int(v.Integer())
	case v.Type() != resp.Array:
		return c.NewText(v.String())
	}
	list := v.Array()
	if name := strings.ToUpper(command[0]); name == "HGETALL" || name == "CONFIG" && len(list)%2 == 0 {
		t := c.NewTable(0, len(list)/2)
		for i := 0; i+1 < len(list); i += 2 {
			t.SetStr(c.State(), strings.Clone(list[i].String()), c.NewText(list[i+1].String()))
		}
		return lua.TableValue(t)
	}
	t := c.NewTable(len(list), 0)
	for i, e := range list {
		x := r.value(c, []string{""}, e)
		if x.IsNil() {
			x = lua.Bool(false)
		}
		t.SetInt(c.State(), i+1, x)
	}
	return lua.TableValue(t)
}
