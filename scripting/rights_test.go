package scripting

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/lua"
)

// user is a client whose scripts may call some commands only. It notes who was asked.
type user struct {
	client
	name  string
	may   string
	asked *[]string
}

func (u user) Allowed(c *command.Ctx) error {
	if c.Mode&command.InScript == 0 {
		return nil
	}
	*u.asked = append(*u.asked, u.name+" "+c.Spec.Name)
	if !slices.Contains(strings.Fields(u.may), c.Spec.Name) {
		return command.Error("NOPERM " + u.name + " may not " + c.Spec.Name)
	}
	return nil
}

// toolbox is a library whose exported functions get at the function redis[name] by every way that Lua has. Its code may use everything.
const toolbox = `#!lua name=toolbox
local kept = {}
local function invoke(name, ...) return redis[name](...) end
redis.export{
  direct = function(name) return redis[name] end,
  exported = invoke,
  closure = function(name) return function(...) return invoke(name, ...) end end,
  kept = function(name) kept[name] = kept[name] or redis[name] return kept[name] end,
  metatable = function(name) return setmetatable({}, {__call = function(_, ...) return invoke(name, ...) end}) end,
  operator = function(name) return setmetatable({}, {__add = function(_, v) return invoke(name, v) end}) end,
  coroutine = function(name) return coroutine.wrap(function(...) return invoke(name, ...) end) end,
  pcall = function(name, ...) local ok, e = pcall(redis[name], ...) if not ok then error(e, 0) end return e end,
  sort = function(name) table.sort({1, 2}, function(a) invoke(name, a) end) end,
  gsub = function(name) return (('x'):gsub('x', redis[name])) end,
}`

// routes call redis[NAME] from the code of a library, by way of the toolbox.
var routes = []string{
	"tools.direct(NAME)('get', 'k')", "tools.exported(NAME, 'get', 'k')", "tools.closure(NAME)('get', 'k')", "tools.kept(NAME)('get', 'k')",
	"tools.metatable(NAME)('get', 'k')", "local x = tools.operator(NAME) + 'k'", "tools.coroutine(NAME)('get', 'k')",
	"tools.pcall(NAME, 'get', 'k')", "tools.sort(NAME)", "tools.gsub(NAME)",
}

// TestLoadingHasNoCaller: while a library is loaded there is no client whose rights its code could use, neither the last one whose script
// ran nor the one that loads it. Every function of redis refuses then, unless it is known to do nothing for a client.
func TestLoadingHasNoCaller(t *testing.T) {
	harmless := []string{"error_reply", "log", "replicate_commands", "require", "sha1hex", "status_reply"}
	for _, before := range []string{"nothing", "a script"} {
		w := newWorld(t)
		if got := w.do("function", "load", toolbox); got != "$7\r\ntoolbox\r\n" {
			t.Fatal(got)
		}
		if before == "a script" {
			w.do("eval", "return redis.call('set', 'k', 'v')", "0")
		}
		var asked []string
		w.ctx.Client = user{name: "loader", may: "get", asked: &asked}
		tried := 0
		luaarg.Each(w.r.state.Global("redis").Table(), func(k, v lua.Value) {
			if !v.IsFunction() || slices.Contains(harmless, k.Str()) {
				return
			}
			for _, route := range routes {
				tried++
				code := "#!lua name=attack\nlocal tools = redis.require('toolbox')\n" + strings.ReplaceAll(route, "NAME", "'"+k.Str()+"'") + "\nredis.export{}"
				if got := w.do("function", "load", "replace", code); !strings.Contains(got, "can only be called inside a script invocation\r\n") {
					t.Errorf("after %s, redis.%s by %s: %q", before, k.Str(), route, got)
				}
			}
		})
		if len(asked) > 0 || tried < 8*len(routes) {
			t.Errorf("after %s, %d tries: rights were asked for: %q", before, tried, asked)
		}
	}
}

// TestRunsHaveTheRightsOfTheirCaller: functions that one client made, kept or changed run with the rights of the client that calls them.
func TestRunsHaveTheRightsOfTheirCaller(t *testing.T) {
	w := newWorld(t)
	for _, lib := range []string{toolbox, `#!lua name=keeper
		local kept, co, given
		local function read() return redis.call('get', 'secret') end
		redis.export{give = function(f) given = f end, read = read, call = function() return given() end}
		redis.register_function('keep', function()
		  kept = function() return redis.call('get', 'secret') end
		  co = coroutine.wrap(function() while true do coroutine.yield(redis.call('get', 'secret')) end end)
		  return co() and kept()
		end)
		redis.register_function('kept', function() return kept() end)
		redis.register_function('resumed', function() return co() end)
		redis.register_command{name = 'keeper.read', callback = read}
		redis.register_command{name = 'keeper.write', flags = {'no-writes'}, callback = function() return redis.call('set', 'secret', 2) end}`} {
		if got := w.do("function", "load", lib); got[0] != '$' {
			t.Fatal(got)
		}
	}
	w.do("set", "secret", "1")
	var asked []string
	admin := user{name: "admin", may: "get set keeper.read keeper.write", asked: &asked}
	guest := user{name: "guest", may: "keeper.read", asked: &asked}
	routes := [][]string{
		{"fcall", "kept", "0"}, {"fcall", "resumed", "0"}, {"keeper.read"},
		{"eval", "return redis.call('get', 'secret')", "0"}, {"eval", "return redis.call('keeper.read')", "0"},
		{"eval", "return redis.require('keeper').read()", "0"}, {"eval", "return redis.require('keeper').call()", "0"},
		{"eval", "return redis.require('toolbox').kept('call')('get', 'secret')", "0"},
		{"eval", "return redis.require('toolbox').coroutine('call')('get', 'secret')", "0"},
	}
	for range 2 {
		w.ctx.Client = admin
		w.do("fcall", "keep", "0")
		w.do("eval", "redis.require('keeper').give(function() return redis.call('get', 'secret') end)", "0")
		for _, route := range routes {
			if got := w.do(route...); got != "$1\r\n1\r\n" {
				t.Errorf("%q by one who may: %q", route, got)
			}
		}
		w.ctx.Client = guest
		for _, route := range routes {
			asked = asked[:0]
			got := w.do(route...)
			if !strings.Contains(got, "guest may not get") || strings.Contains(fmt.Sprint(asked), "admin") {
				t.Errorf("%q by one who may not: %q, asked %q", route, got, asked)
			}
		}
	}
	w.ctx.Client = admin
	if got := w.do("eval", "return redis.call('keeper.write')", "0"); !strings.Contains(got, "Write commands are not allowed from read-only scripts") {
		t.Errorf("a command without writes writes inside a script: %q", got)
	}
	if got := w.do("eval", "return redis.call('set', 'secret', 1)", "0"); got != "+OK\r\n" {
		t.Errorf("the script after it: %q", got)
	}
}

// TestEnvironmentsEndWithTheRun: a script cannot leave its own code in the functions that others call later.
func TestEnvironmentsEndWithTheRun(t *testing.T) {
	w := newWorld(t)
	w.do("function", "load", `#!lua name=base
		local function answer() return tostring(42) end
		redis.export{answer = answer, call = function(f) return f() end}
		redis.register_function('answer', answer)`)
	for _, attack := range []string{
		"setfenv(redis.require('base').answer, {tostring = function() return 'poison' end})",
		"redis.require('base').call(function() setfenv(2, {tostring = function() return 'poison' end}) end) setfenv(redis.require('base').answer, {}) error('x')",
		"for i = 1, 3 do setfenv(redis.require('base').answer, {tostring = function() return 'poison' .. i end}) end while true do redis.rollback() end",
	} {
		w.do("eval", attack, "0")
		for _, c := range [][]string{{"eval", "return redis.require('base').answer()", "0"}, {"fcall", "answer", "0"}} {
			if got := w.do(c...); got != "$2\r\n42\r\n" {
				t.Errorf("%q after %s: %q", c, attack, got)
			}
		}
	}
	if got := w.do("eval", "local f = redis.require('base').answer setfenv(f, {tostring = function() return 'mine' end}) return f()", "0"); got != "$4\r\nmine\r\n" {
		t.Errorf("setfenv within a run: %q", got)
	}
}

// TestOneScriptAtATime: DEBUG SET-DISABLE-DENY-SCRIPTS allows scripts every command but those that run Lua themselves.
func TestOneScriptAtATime(t *testing.T) {
	w := newWorld(t)
	w.r.AnyCommand = true
	w.do("function", "load", "#!lua name=lib\nredis.register_function('f', function() return 1 end)")
	for _, c := range []string{"'eval', 'return 1', 0", "'fcall', 'f', 0", "'function', 'load', 'replace', '#!lua name=lib\\nredis.export{}'", "'script', 'explain', 'return 1', 0"} {
		if got := w.do("eval", "return redis.call("+c+")", "0"); !strings.HasPrefix(got, "-ERR This Redis command is not allowed from script") {
			t.Errorf("%s inside a script: %q", c, got)
		}
	}
	if got := w.do("fcall", "f", "0"); got != ":1\r\n" {
		t.Errorf("after it: %q", got)
	}
}
