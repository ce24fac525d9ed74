package luatest

// This file has the functions that tests call, besides those of Lua.

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/tidwall/resp"

	"github.com/evald/evald/project"
	"github.com/evald/evald/scripting/lua"
)

// openAPI sets the globals of a new state.
func (r *runner) openAPI() {
	s := r.state
	s.SetBudget(r.budget())
	s.Register("", []lua.Function{{Name: "test", Fn: r.declare}, {Name: "expect", Fn: r.expect}, {Name: "user", Fn: r.user},
		{Name: "print", Fn: r.print}})
	clock := s.Register("clock", []lua.Function{{Name: "advance", Fn: r.advanceClock}})
	redis := s.Register("redis", r.calls(func() *session { return r.main }))
	r.words, r.clients = r.only("expect(...) has equals, matches, between and fails"), r.only("a user has call, fcall and eval")
	clock.SetMetatable(r.only("clock has advance"))
	redis.SetMetatable(r.only("in a test redis has call, fcall and eval"))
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
			return r.call(c, in(), r.withKeys(c, "FCALL", c.CheckString(1)))
		}},
		{Name: "eval", Fn: func(c *lua.Call) int {
			name := strings.TrimSuffix(c.CheckString(1), ".lua")
			i := slices.IndexFunc(r.project.Scripts, func(f project.File) bool { return f.Name == name })
			if i < 0 {
				c.Errorf("there is no script %s.lua", name)
			}
			return r.call(c, in(), r.withKeys(c, "EVAL", r.project.Scripts[i].Source))
		}},
	}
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

// advanceClock is clock.advance(ms).
func (r *runner) advanceClock(c *lua.Call) int {
	r.inTest(c, "clock.advance")
	ms := c.CheckNumber(1)
	if ms < 0 || ms > 1e12 || ms != math.Trunc(ms) {
		c.ArgError(1, "expected a non-negative integer number of milliseconds")
	}
	r.end(c, r.advance(int64(ms)))
	return 0
}

// user is user(rules): the calls of redis, as another user.
func (r *runner) user(c *lua.Call) int {
	r.inTest(c, "user")
	s, err := r.newUser(strings.Fields(c.CheckString(1)))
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
	c.State().Stop(&Failure{Finding: r.place(c.Line(), err.Error())})
}

// words returns the arguments from i on as the words of a command.
func words(c *lua.Call, i int) []string {
	var list []string
	for ; i <= c.N(); i++ {
		b, ok := c.ToBytes(c.Arg(i))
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
func (r *runner) withKeys(c *lua.Call, command, code string) []string {
	if c.N() > 3 {
		c.Errorf("too many arguments: pass multiple keys or arguments as a table, {...}")
	}
	list := func(i int) (words []string) {
		v := c.Arg(i)
		if v.IsNil() {
			return nil
		}
		if !v.IsTable() {
			b, ok := c.ToBytes(v)
			if !ok {
				c.TypeError(i, "table or string")
			}
			return []string{string(b)}
		}
		for n := 1; n <= v.Table().Len(); n++ {
			b, ok := c.ToBytes(v.Table().GetInt(n))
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

// call sends a command and pushes its reply. An error reply becomes a table {err = text}. The test must hand it to expect
// before it goes on.
func (r *runner) call(c *lua.Call, s *session, command []string) int {
	r.inTest(c, "a server call")
	v, reply, err := s.do(command)
	r.end(c, err)
	if reply == nil {
		c.Push(r.value(c, command, v))
		return 1
	}
	e := &replyError{text: string(*reply), line: c.Line()}
	t := c.NewTable(0, 1)
	t.SetStr(c.State(), "err", c.NewText(e.text))
	e.value = lua.TableValue(t)
	r.run.failed = e
	c.Push(e.value)
	return 1
}

// replyError is an error reply that the test has got.
type replyError struct {
	value lua.Value
	text  string
	line  int
}

// settle ends the run if the test has left an error reply or an expectation alone.
func (r *runner) settle() {
	if e := r.run.failed; e != nil {
		r.state.Stop(r.unexpected(e))
	}
	if e := r.run.open; e != nil {
		f := &Failure{Finding: r.place(e.line, "expect(...) alone compares nothing: add .equals(...), for example")}
		r.point(f, "expect")
		r.state.Stop(f)
	}
}

// unexpected makes a failure of an error reply. If it comes from a line of the project, that line is the cause.
func (r *runner) unexpected(e *replyError) *Failure {
	f := &Failure{Finding: r.place(e.line, e.text), Cause: Cause(r.project, e.text)}
	if f.Cause != nil {
		f.Text = "got an error"
	}
	return f
}

// Cause returns the place in a project that an error reply names, nil if it names none there.
func Cause(p *project.Project, reply string) *project.Finding {
	for _, file := range slices.Concat(p.Libraries, p.Scripts) {
		cause, function, ok := project.Locate(file.Path, file.Source, reply)
		if !ok {
			break
		}
		if owns(file, function) {
			return &cause
		}
	}
	return nil
}

// owns reports whether a file has the function of an error, or is the script with that SHA1.
func owns(file project.File, function string) bool {
	return strings.Contains(file.Source, `"`+function+`"`) || strings.Contains(file.Source, "'"+function+"'") || file.SHA1() == function
}

// value makes a Lua value of a reply, as clients in other languages do: nil is nil, a status is a string, and the fields of
// HGETALL and CONFIG GET are those of a table. In an array false stands for nil, as in scripts.
func (r *runner) value(c *lua.Call, command []string, v resp.Value) lua.Value {
	switch {
	case v.IsNull():
		return lua.Nil
	case v.Type() == resp.Integer:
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
