package scripting

import (
	"bytes"
	"testing"
)

// Natives of the host also store parts of a run in older objects.
func TestHostWritesPassTheBarrier(t *testing.T) {
	for name, c := range map[string]struct{ state, put, get, want string }{
		"scratch buffer": {"module.buffer(0)", "s:set(args[1])", "s:read(0, 4)", "$4 mine"},
		"JSON array":     {"{}", "redis.json.array(s)", "redis.json.encode(s)", "$2 []"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.do("function", "load", "#!lua name=m\nlocal module = redis.register_module{} local s = "+c.state+
				" redis.register_function('put', function(_, args) "+c.put+" return 1 end)"+
				" redis.register_function('get', function() return "+c.get+" end)")
			w.r.libs.byName["m"].keeps = false // a wrong prediction
			w.expectReplies("FCALL put 0 mine", ":1", "EVAL return#{ARGV[1]:rep(50),{},{}} 0 secret", ":3", "FCALL get 0", c.want)
		})
	}
}

// Only code that can see a variable change pays for it.
func TestWhichLibrariesKeepState(t *testing.T) {
	for _, c := range []struct {
		name, base string
		keeps      bool
	}{
		{"private variable", "local n redis.register_function('set', function() n = 1 end) local function get() return 1 end", false},
		{"assigned only at load", "local n local function init() n = 1 end init() local function get() return n end", false},
		{"shared variable", "local n redis.register_function('set', function() n = 1 end) local function get() return n end", true},
		{"assigned by an inner function", "local n redis.register_function('set', function() pcall(function() n = 1 end) end) " +
			"local function get() return n end", true},
		{"register of a coroutine", "local co = redis.require('tools').coroutine() " +
			"local step = co.wrap(function(n) while true do n = co.yield(function() return n end) end end) " +
			"local get = step() redis.register_function('set', function() step(1) end)", true},
	} {
		w := newWorld(t)
		for _, source := range []string{"tools\nredis.export{coroutine = function() return coroutine end}",
			"base\n" + c.base + " redis.export{make = function() return function() return get() end end}",
			"middle\nredis.export{get = redis.require('base').make()}",
			"top\nredis.register_function('get', redis.require('middle').get)"} {
			if got := w.do("function", "load", "#!lua name="+source); got[0] == '-' {
				t.Fatalf("%s: %s", c.name, got)
			}
		}
		if top := w.r.libs.byName["top"]; top.keeps != c.keeps || top.guard.Broken() != c.keeps {
			t.Errorf("%s: keeps = %t and changed = %t, want %t", c.name, top.keeps, top.guard.Broken(), c.keeps)
		}
	}
}

func TestConstantsDoNotAllocate(t *testing.T) {
	w := newWorld(t)
	w.do("function", "load", `#!lua name=m
		local module, UNIT = redis.register_module{}, {EX = 1000, PX = 1}
		local T = module.type{name = 'lease', fields = {'ms'}}
		local function scale(unit) return ({UNIT[unit]})[1] end
		redis.export{scale = scale}
		redis.register_function('scale', function(_, args) return scale(args[1]) end)
		module.command{syntax = 'LEASE key unit', callback = function(key, unit) return T.open(key).ms + scale(unit) end}
		module.command{syntax = 'LEASE.NEW key', callback = function(key) return T.create(key).ms end}`)
	w.do("LEASE.NEW", "k")
	sha := w.do("script", "load", "return redis.require('m').scale(ARGV[1])")[5:45]
	for _, call := range []string{"FCALL scale 0 EX", "LEASE k EX", "EVALSHA " + sha + " 0 EX"} {
		w.expectReplies(call, ":1000")
		args := bytes.Fields([]byte(call))
		if n := testing.AllocsPerRun(100, func() { w.out.Buf = w.out.Buf[:0]; w.run(args) }); n != 0 {
			t.Errorf("%s: %v allocations per call, want 0", call, n)
		}
	}
}

// The walk at load time does not see that opening a value runs another library's code.
func TestUpgradeCallbackReadsState(t *testing.T) {
	w := newWorld(t)
	deploy := func(version string) {
		w.do("function", "load", "replace", `#!lua name=m
			local module, rate = redis.register_module{}, 7
			redis.export{T = module.type{name = 'acct', fields = {'n'}, version = `+version+`, upgrade = function(v) v.n = rate end}}
			redis.register_function('set', function() rate = 8 end)`)
	}
	deploy("1")
	w.do("function", "load", `#!lua name=user
		local T = redis.require('m').T
		redis.register_function('open', function(keys) return (T.open(keys[1]) or T.create(keys[1])).n end)`)
	w.expectReplies("FCALL open 1 k", ":0")
	deploy("2")
	for _, upgrades := range []bool{true, false} {
		w.expectReplies("FCALL open 1 k", ":7")
		if w.r.run.once != upgrades {
			t.Errorf("the run counts as a use of Lua state: %t, want %t", w.r.run.once, upgrades)
		}
	}
}
