package scripting

// The state between runs, after every kind of ending on every route.

import (
	"cmp"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"weak"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/scripting/trigger"
	"github.com/evald/evald/server/resp"
)

// An ending is one way in which a run ends.
type ending struct {
	name   string
	code   string // has the variables key and secret
	want   string // a part of the reply, in which spaces stand for line ends; an error also applies to a trigger
	flags  string // of the function and the commands
	secret string // the argument, if not the usual one
	only   string // a prefix of the routes that can end in this way
	// prepare follows the loading of the code.
	prepare func(w *restingWorld)
}

const (
	spinForever = " while true do redis.call('EXISTS', key) end"
	writeSecret = "redis.call('SET', key, secret) "
	longWork    = " local mine = {secret} for i = 1, 2000 do redis.call('EXISTS', key) end "
)

var endings = []ending{
	{name: "nothing", code: "", want: "$-1"},
	{name: "number", code: "return #secret", want: ":10"},
	{name: "boolean", code: "return true", want: ":1"},
	{name: "string", code: "return secret", want: "top-secret"},
	{name: "long string", code: "return secret:rep(1e5)", want: "$1000000"},
	{name: "OK", code: "return redis.call('SET', key, secret)", want: "+OK"},
	{name: "status", code: "return {ok = secret}", want: "+top-secret"},
	{name: "double", code: "return {double = 1.5}", want: "1.5"},
	{name: "list", code: "return {1, secret, {key}}", want: "*3 :1 $10 top-secret *1"},
	{name: "map", code: "return {map = {[secret] = {set = {[key] = true}}}}", want: "*2 $10 top-secret *1"},
	{name: "reply of a command", code: "redis.call('RPUSH', key, secret, 1.5) return redis.call('LRANGE', key, 0, 1)", want: "$3 1.5"},
	{name: "many arguments", code: "return redis.call('EXISTS', secret:rep(300):byte(1, -1))", want: ":0"},
	{name: "returned error", code: "return {err = 'MY ' .. secret}", want: "-MY top-secret"},
	{name: "error", code: writeSecret + "local f = function() return secret end error(secret)", want: "-ERR user_"},
	{name: "error table", code: "error({err = 'MY ' .. secret})", want: "-MY top-secret"},
	{name: "error in loaded text", code: "loadstring('error(1) --' .. secret)()", want: "-ERR [string"},
	{name: "failed command", code: writeSecret + "redis.call('INCR', key)", want: "-ERR value is not an integer"},
	{name: "refused call", code: "return redis.call('SET', secret, {})", want: "-ERR Lua redis lib"},
	{name: "caught error", code: "return select(2, pcall(error, secret))", want: "top-secret"},
	{name: "stack overflow", code: "local function f(s) return 1 + f(s) end return f(secret)", want: "-ERR user_"},
	{name: "many results", code: "local function f(n) return n > 0 and 1 + f(n - 1) or 0 end " +
		"return secret == 'deep' and f(100) or (cmsgpack.unpack(cmsgpack.pack(secret):rep(100)))", want: "top-secret",
		prepare: func(w *restingWorld) { w.expectReplies("FCALL run 1 key deep", ":100") }},
	{name: "bind error", only: "module", want: "-ERR n is not an integer", prepare: func(w *restingWorld) { w.options = []string{"N", "x"} }},
	{name: "syntax error", only: "module", want: "-ERR syntax", prepare: func(w *restingWorld) { w.options = []string{"x"} }},
	{name: "options", only: "module", code: "return options.tags", want: "*2 $1 a $1 b",
		prepare: func(w *restingWorld) { w.options = []string{"N", "1", "TAGS", "a", "b"} }},
	{name: "rollback", code: writeSecret + "redis.rollback(secret)", want: "-ERR top-secret"},
	{name: "kill", code: writeSecret + spinForever, want: "-ERR Script killed", prepare: func(w *restingWorld) {
		w.r.Limits.BusyAfter, w.r.opt.WhileBusy = 1, w.r.Stop
	}},
	{name: "runtime limit", code: writeSecret + spinForever, want: "-ERR Script exceeded script-max-runtime",
		prepare: func(w *restingWorld) { w.r.Limits.MaxRuntime = 1 }},
	{name: "memory limit", code: "local t = {} for i = 1, 1e9 do t[i] = secret .. i end", want: "-" + errMemory, prepare: littleMemory},
	{name: "memory limit in the arguments", only: "client", secret: strings.Repeat("s", 300_000), want: "-" + errMemory,
		prepare: littleMemory},
	{name: "memory limit in a command's reply", code: "return redis.call('MGET', 'small', 'large', 'large')", want: "-" + errMemory,
		prepare: func(w *restingWorld) {
			w.do("MSET", "small", "s", "large", strings.Repeat("l", 150_000))
			littleMemory(w)
		}},
	{name: "unit limit", code: "redis.call('SET', key, secret:rep(1000))", want: "-ERR Script exceeded max-unit-bytes",
		prepare: func(w *restingWorld) { w.ctx.Env.MaxUnit = 1000 }},
	{name: "output limit", only: "client", code: "local s = secret:rep(1e4) return {s, s, s, s, s}",
		want:    "-ERR Script exceeded client-output",
		prepare: func(w *restingWorld) { w.outputLimit = 300_000 }},
	{name: "preemption", only: "client", code: writeSecret + "math.randomseed(1)" + longWork + "return mine", want: "top-secret",
		prepare: func(w *restingWorld) { w.preemptOnce() }},
	{name: "error after a preemption", only: "client", code: longWork + "error(mine)", want: "-ERR unknown error",
		prepare: func(w *restingWorld) { w.preemptOnce() }},
	{name: "conflict", code: writeSecret + "pcall(raise, 'conflict')", want: "-conflict"},
	{name: "Go panic", code: "redis.call('M.OPEN', key, secret) coroutine.wrap(function() raise(secret) end)()", want: "-panic"},
	{name: "Go panic in a nested command", code: "redis.call('M.RAISE', key, secret)", want: "-panic"},
	{name: "blocking", only: "module", code: "T.create(key).n = 1 module.block(1, {on_timeout = {secret}})", want: "top-secret",
		prepare: func(w *restingWorld) { w.mode = command.InMulti }},
	{name: "blocked", only: "module command", code: "module.block(1, {on_timeout = {secret}})"},
	{name: "open value", only: "module", code: "local v = T.create(key) v.n = 7 v:buffer(1):set(secret) return v:buffer(1):u8(0) + v.n",
		want: ":123"},
	{name: "nested commands", code: "return redis.call('M.OUTER', key, secret)", want: "top-secret"},
	{name: "failed nested command", code: "return redis.call('M.FAIL', key, secret)", want: "-MY top-secret"},
	{name: "stopped nested command", code: "return redis.call('M.UNDO', key, secret)", want: "-ERR top-secret"},
	{name: "suspended coroutine", code: "coroutine.wrap(function() redis.call('EXISTS', secret) coroutine.yield(secret) end)() return 1",
		want: ":1"},
	{name: "stopped coroutine", code: "coroutine.wrap(function() redis.rollback(secret) end)()", want: "-ERR top-secret"},
	{name: "setfenv", code: "setfenv(0, {secret}) setfenv(1, {secret}) return 1", want: ":1"},
	{name: "setresp", code: "redis.setresp(3) return redis.call('HGETALL', secret)", want: "*0"},
	{name: "settings", code: "math.randomseed(#secret) cjson.encode_max_depth(5) return cjson.decode(cjson.encode{{[secret] = 1}})[1][secret]",
		want: ":1"},
	{name: "library state", only: "client", code: "return redis.require('keeper').keep(secret)", want: ":1"},
	{name: "owner", only: "client FCALL", flags: "'run-as-owner'", code: "redis.pcall('INCRBY', key, secret) error(secret)", want: "-ERR"},
	{name: "debugger", code: writeSecret + "\nreturn secret", want: "top-secret", prepare: func(w *restingWorld) { w.debugs = true }},
	{name: "error in the debugger", code: "error(secret)", want: "-ERR user_", prepare: func(w *restingWorld) { w.debugs = true }},
	{name: "profiler", code: writeSecret + "return secret", want: "top-secret", prepare: func(w *restingWorld) { w.switchOn("PROFILE") }},
	{name: "panic in the profiler", code: "raise(secret)", want: "-panic", prepare: func(w *restingWorld) { w.switchOn("PROFILE") }},
	{name: "tape", code: writeSecret + "error(secret)", want: "-ERR user_", prepare: func(w *restingWorld) { w.switchOn("RECORD") }},
	{name: "coverage", code: "if secret then return 1 end", want: ":1", prepare: func(w *restingWorld) {
		w.expectReplies("SCRIPT COVERAGE ON", "+OK", "SCRIPT FLUSH", "+OK", "FUNCTION FLUSH", "+OK")
		w.load()
	}},
}

func littleMemory(w *restingWorld) { w.r.Limits.MaxMemory = 200_000 }

// A restingRoute is one way to start a run. Those of clients have "client" or "module" as the first word of their names.
type restingRoute struct {
	name string
	mode command.Mode
	call func(w *restingWorld) []string // the words before the key; nil for a trigger
}

var restingRoutes = []restingRoute{
	{"module command", 0, func(*restingWorld) []string { return []string{"M.RUN"} }},
	{"module in MULTI", command.InMulti, func(*restingWorld) []string { return []string{"M.RUN"} }},
	{"client FCALL", 0, func(*restingWorld) []string { return []string{"FCALL", "run", "1"} }},
	{"client command", 0, func(*restingWorld) []string { return []string{"PLAIN.RUN"} }},
	{"client EVAL", 0, func(w *restingWorld) []string { return []string{"EVAL", w.script, "1"} }},
	{"client EVALSHA", 0, func(w *restingWorld) []string { return []string{"EVALSHA", w.sha, "1"} }},
	{"client in MULTI", command.InMulti, func(w *restingWorld) []string { return []string{"EVALSHA", w.sha, "1"} }},
	{"trigger", 0, nil},
}

func (e *ending) appliesTo(route restingRoute) bool {
	return strings.HasPrefix(route.name, e.only) || e.only == "client" && route.call != nil
}

const restingLibrary = `m
	local module = redis.register_module{}
	local T = module.type{name = 'kind', fields = {'n'}}
	local function run(key, secret, options) %s
	end
	local function call(keys, args) return run(keys[1], args[1]) end
	module.command{syntax = 'M.RUN key secret', options = {'[N n:integer] [TAGS tags...]'}, flags = {'blocking', %[2]s}, callback = run}
	redis.register_function{function_name = 'run', flags = {%[2]s}, callback = call}
	redis.register_command{name = 'plain.run', keys = {first = 1}, flags = {%[2]s}, callback = call}
	redis.register_trigger{name = 'fired', prefix = '', callback = function(e) return run(e.key, 'top' .. '-secret') end}
	local function nested(name, f) module.command{syntax = name .. ' key secret', callback = f} end
	nested('M.OPEN', function(key, secret) T.create(key):map(1):set(secret, secret) return secret end)
	nested('M.OUTER', function(key, secret) return redis.call('M.OPEN', key, secret) end)
	nested('M.FAIL', function(key, secret) T.create(key).n = 1 error({err = 'MY ' .. secret}) end)
	nested('M.UNDO', function(key, secret) T.create(key).n = 1 redis.rollback(secret) end)
	nested('M.RAISE', function(key, secret) T.create(key).n = 1 raise(secret) end)`

// A restingWorld has the code of one ending on all routes.
type restingWorld struct {
	*world
	ending      *ending
	fresh       *Runtime
	applied     map[string]bool
	script, sha string
	triggers    trigger.Dispatcher

	options     []string
	mode        command.Mode
	outputLimit int
	debugs      bool
	preempts    bool // the next run that can be preempted will be
	preempted   int
}

type impatientUser struct{}

func (impatientUser) Send([]string)           {}
func (impatientUser) Next() ([][]byte, error) { return [][]byte{[]byte("step")}, nil }
func (impatientUser) Close()                  {}

func newRestingWorld(t *testing.T, e *ending, applied map[string]bool) *restingWorld {
	w := &restingWorld{world: newWorld(t), ending: e, fresh: newWorld(t).r, applied: applied}
	var now int64
	w.ctx.Env.Nanotime = func() int64 { now += 1000; return now }
	w.r.opt.CallbackBegins, w.r.opt.CallbackEnded = func(*command.Ctx) {}, func(*command.Ctx, int64) {}
	w.triggers.Init(w.ks, w.ctx.Env, w.r.Callbacks(), trigger.Host{MaxRuntime: func() int64 { return 0 }})
	w.r.SetErrorLog(10, false)
	w.r.state.Register("", []lua.Function{{Name: "raise", Fn: func(c *lua.Call) int {
		if c.Arg(1).Str() == "conflict" {
			panic(engine.Conflict{})
		}
		panic("a defect")
	}}})
	w.load()
	if e.prepare != nil {
		e.prepare(w)
	}
	return w
}

func (w *restingWorld) load() {
	w.script = "local key, secret = KEYS[1], ARGV[1] " + w.ending.code
	w.sha = w.do("SCRIPT", "LOAD", w.script)[5:45]
	w.loadLibraries("keeper\nlocal kept redis.export{keep = function(v) kept = {v} return 1 end}")
	w.loadLibraries(fmt.Sprintf(restingLibrary, w.ending.code, w.ending.flags))
}

func (w *restingWorld) switchOn(what string) {
	for _, name := range []string{w.sha, "run", "m.run", "plain.run", "fired"} {
		w.expectReplies("SCRIPT "+what+" "+name+" ON", "+OK")
	}
}

// preemptOnce lets other runs begin and end, one of them by a conflict, in the middle of each run that can be preempted.
func (w *restingWorld) preemptOnce() {
	w.r.Limits.Concurrent, w.r.Limits.AsideAfter = true, 0
	w.r.opt.Waiting = func(int, bool) bool { return w.preempts && w.r.run.calls > 1 }
	w.r.opt.Beside = func() {
		w.preempts = false
		w.preempted++
		w.expectRest("during a suspension")
		for _, c := range [][]string{
			{"$5 other", "M.OUTER", "another", "other"},
			{"$5 other", "EVAL", "return ARGV[1]", "0", "other"},
			{"-MY other", "M.FAIL", "third", "other"},
			{"-conflict", "EVAL", "redis.call('SET', KEYS[1], ARGV[1])", "1", "the key", "other"},
		} {
			w.expectEnding(strings.Join(c[1:], " "), c[0], restingRoute{call: func(*restingWorld) []string { return nil }}, c[1:])
		}
	}
}

// A caller has all that a run is given. The test follows each part with a weak pointer.
type caller struct {
	client
	_ *int // the allocator combines small objects without pointers
}

// send runs one unit as the server does, and returns its reply. held reports for each part of the call whether it is still in memory.
func (w *restingWorld) send(route restingRoute, words []string) (reply string, held map[string]func() bool) {
	c, user, out := new(w.ctx), &caller{}, &resp.Writer{Buf: []byte("earlier"), Limit: w.outputLimit}
	c.Client, c.Reply, c.Mode, c.Args = user, out, route.mode|w.mode, make([][]byte, len(words))
	held = map[string]func() bool{"Ctx": inMemory(c), "client": inMemory(user), "output": inMemory(out), "Args": inMemory(&c.Args[0])}
	for i, word := range words {
		c.Args[i] = append(make([]byte, 0, 16), word...)
		held[fmt.Sprint("argument ", i)] = inMemory(&c.Args[i][0])
	}
	w.ks.Begin(true)
	defer func() {
		switch p := recover(); p {
		case nil:
			w.ks.End()
			reply = string(out.Buf)
		case engine.Conflict{}, "a defect":
			w.ks.Rollback()
			w.r.Abort()
			reply = map[bool]string{true: "earlier-panic", false: "earlier-conflict"}[p == "a defect"]
		default:
			panic(p)
		}
		w.ks.EncodeTurn(nil)
	}()
	run := func() error { return w.dispatch(route, c) }
	if w.debugs {
		_ = w.r.debug.runSession(impatientUser{}, false, w.script, run)
	} else {
		_ = run()
	}
	return "", held
}

// dispatch writes the reply or the error.
func (w *restingWorld) dispatch(route restingRoute, c *command.Ctx) (err error) {
	if route.call != nil {
		if c.Spec, err = c.Env.Table.Resolve(c.Args); err != nil {
			w.t.Fatal(err)
		}
		return command.Call(c)
	}
	w.r.opt.Triggers = &w.triggers
	defer func() { w.r.opt.Triggers = nil }()
	if err = w.r.libs.byName["m"].callbacks[0].Call(&trigger.Event{Key: c.Args[0], Owner: c.Client}); err != nil {
		c.Reply.Error(err.Error())
	}
	return err
}

func inMemory[T any](p *T) func() bool {
	ref := weak.Make(p)
	return func() bool { return ref.Value() != nil }
}

// expectEnding sends a call, and checks its reply and what it leaves behind.
func (w *restingWorld) expectEnding(name, want string, route restingRoute, words []string) {
	reply, held := w.send(route, words)
	reply, intact := strings.CutPrefix(strings.ReplaceAll(reply, "\r\n", " "), "earlier")
	if failed := strings.HasPrefix(want, "-"); !intact || failed != strings.HasPrefix(reply, "-") || !strings.Contains(reply, want) {
		w.t.Errorf("%s: the reply is %.200q, want %q after the earlier output", name, reply, want)
	}
	w.expectRest(name)
	runtime.GC()
	for part, isHeld := range held {
		if isHeld() {
			w.t.Errorf("%s: the call's %s is still in memory", name, part)
		}
	}
}

func (w *restingWorld) expectRest(after string) {
	r, walk := w.r, restingWalk{seen: map[visit]bool{}, applied: w.applied}
	if r.Running() || !r.state.Global("KEYS").IsNil() || !r.state.Global("ARGV").IsNil() {
		w.t.Errorf("%s: a script seems to be running", after)
	}
	walk.skip(r.state.Globals()) // the main thread must have them as its environment
	if r.numSuspended > 0 {      // only the interpreter is at rest
		walk.skip(r)
		walk.compare([]string{"interpreter"}, reflect.ValueOf(&r.interpreter), reflect.ValueOf(&w.fresh.interpreter), false)
	} else {
		walk.compare([]string{"Runtime"}, reflect.ValueOf(r), reflect.ValueOf(w.fresh), false)
		for _, a := range r.suspended {
			walk.compare([]string{"spare"}, reflect.ValueOf(&a.spare), reflect.ValueOf(&w.fresh.run), false)
		}
	}
	for _, difference := range slices.Compact(walk.differences) {
		w.t.Errorf("%s: %s", after, difference)
	}
}

// TestRestingStateIsFresh: nothing of a run remains for the next one. See restingRules if it fails for a new field.
func TestRestingStateIsFresh(t *testing.T) {
	applied, ran := map[string]bool{}, 0
	for _, e := range endings {
		t.Run(e.name, func(t *testing.T) {
			ran++
			w := newRestingWorld(t, &e, applied)
			w.expectRest("after the load")
			for _, route := range restingRoutes {
				if !e.appliesTo(route) {
					continue
				}
				w.do("DEL", "the key", "another")
				want, words := e.want, []string{"the key", cmp.Or(e.secret, "top-secret")}
				if route.call != nil {
					words = slices.Concat(route.call(w), words, w.options)
				} else if !strings.HasPrefix(want, "-") {
					want = ""
				}
				before := w.preempted
				w.preempts = true
				w.expectEnding(route.name, want, route, words)
				if w.r.opt.Beside != nil && route.mode == 0 && w.preempted == before {
					t.Errorf("%s: the run was not preempted", route.name)
				}
			}
		})
	}
	for name := range restingRules {
		if !applied[name] && ran == len(endings) {
			t.Errorf("restingRules has %s, but there is no such field", name)
		}
	}
}
