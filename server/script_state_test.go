package server

// Libraries that share state in Lua which is created after they were loaded.

import (
	"strings"
	"testing"
)

const lateStore = `#!lua name=store
local cache
redis.register_function('reset', function() cache = {colour = 'none'} return 1 end)
redis.export{put = function(k, v) cache[k] = v end, get = function(k) return cache[k] end}`

const lateStoreUser = `#!lua name=user
local store = redis.require('store')
redis.register_function('put', function(_, args) store.put(args[1], args[2]) return 1 end)
redis.register_function('get', function(_, args) return store.get(args[1]) end)
redis.register_function('take', function() store.put('colour', redis.call('INCR', 'ids')) return 1 end)`

const lateStoreOwner = `#!lua name=owned
local store = redis.require('store')
redis.register_function{function_name = 'label', flags = {'run-as-owner'}, callback = function() return 'is ' .. store.get('colour') end}
redis.register_trigger{name = 'paint', prefix = 'car:',
  callback = function() redis.call('SET', 'painted', 'is ' .. store.get('colour')) end}`

func (w *wire) loadLateStore() {
	w.t.Helper()
	for _, source := range []string{lateStore, lateStoreUser, lateStoreOwner} {
		w.load(source)
	}
	w.expect("FCALL reset 0", "1")
}

func TestLateLuaStateHoldsNoOtherUsersData(t *testing.T) {
	admin, as := bankServer(t)
	admin.loadLateStore()
	eve := as("eve", "+fcall")
	eve.expect("FCALL put 0 colour blue", "1")
	admin.expect(`EVAL "return redis.call('GET', KEYS[1])" 1 bank:secret`, `"hunter2"`)
	eve.expect("FCALL get 0 colour", `"blue"`)
}

func TestFirstLuaStateLoadedDuringAPreemption(t *testing.T) {
	s := startServer(t, nil)
	w, slow := newWire(t, s.Dial()), startSlow(t, s, "", "return 1")
	w.load("#!lua name=counter\nlocal s = {n = 0} redis.register_function('count', function() s.n = s.n + 1 return s.n end)")
	slow.end()
	w.expect("FCALL count 0", "1")
}

func TestHalfChangedLuaStateIsNotSeen(t *testing.T) {
	const copier = `#!lua name=copier\nlocal c = redis.require('store').get('colour') redis.register_function('copy', function() return c end)`
	for name, c := range map[string]struct{ during, after string }{
		"function":         {"FCALL get 0 colour", "PING"},
		"owner's function": {"FCALL label 0", "PING"},
		"trigger":          {"SET car:1 new", "GET painted"},
		"top-level code":   {`FUNCTION LOAD "` + copier + `"`, "FCALL copy 0"},
	} {
		t.Run(name, func(t *testing.T) {
			s := startServer(t, nil)
			w, other := newWire(t, s.Dial()), newWire(t, s.Dial())
			w.loadLateStore()
			slow := startSlow(t, s, "local s = redis.require('store') s.put('colour', 'half')", "s.put('colour', 'whole')")
			w.send(c.during)
			other.untilContains("commands_waited_for_script:1", "INFO", 1)
			slow.end()
			if got := w.read() + w.do(c.after); !strings.Contains(got, "whole") {
				t.Errorf("%s, then %s = %s, want whole", c.during, c.after, got)
			}
		})
	}
}

func TestReplyWaitsForTheWritesBehindLateLuaState(t *testing.T) {
	probeGate(t, func(p gateProbe, c *conn) {
		for _, source := range []string{lateStore, lateStoreUser, lateStoreOwner} {
			p.call(c, []byte("FUNCTION"), []byte("LOAD"), []byte(source))
		}
		p.must(c, "FCALL reset 0")
		p.sync()
		_, written := p.must(p.client(), "FCALL take 0")
		for _, line := range []string{"FCALL get 0 colour", "FCALL label 0"} {
			if got, turn := p.must(p.client(), line); written == 0 || turn != written {
				t.Errorf("%s = %s waits for turn %d, and the INCR for turn %d", line, got, turn, written)
			}
		}
	})
}

func TestStoredCodeNeverRunsAsOwner(t *testing.T) {
	const steal = "function() return redis.call('GET', 'bank:secret') end"
	const refusal = "-ERR a function has been stored in the Lua state of library 'store'"
	admin, as := bankServer(t)
	admin.loadLateStore()
	eve := as("eve", "~car:* +fcall +eval +set")
	for _, value := range []string{"setmetatable({}, {__concat = " + steal + "})", steal, "{{[" + steal + "] = 1}}", "redis.call", "{_G}",
		"coroutine.create(" + steal + ")", "newproxy(true)", "s.get", "redis.require('helper')"} {
		eve.expect(`EVAL "local s = redis.require('store') s.put('colour', `+value+`) return 1" 0`, "1")
		eve.starts("FCALL label 0", refusal)
		eve.starts("SET car:1 new", "-ERR")
		admin.starts("SET car:1 new", refusal)
		admin.expect("EXISTS car:1 painted", "0")

		eve.expect(`EVAL "local s = redis.require('store') s.put('colour', 'red') s.put('more', {1, {cjson.null}}) return 1" 0`, "1")
		eve.expect("FCALL label 0", `"is red"`)
		eve.expect("SET car:1 new", "OK")
		admin.expect("GET painted", `"is red"`)
		admin.expect("DEL car:1", "1")
		admin.expect("DEL painted", "1")
	}
}

// A trigger may reach a library that its own does not require directly, and which has functions in its tables.
func TestStoredCodeInAnIndirectlyRequiredLibrary(t *testing.T) {
	w := newWire(t, startServer(t, nil).Dial())
	w.load(`#!lua name=far
		local class, hooks = {__index = function() return 'own' end}, {calls = 0}
		function hooks.run() hooks.calls, hooks.last = hooks.calls + 1, setmetatable({}, class) return hooks.last.name end
		redis.export{run = function() return hooks.run() end, set = function(f) hooks.run = f end}`)
	w.load("#!lua name=near\nredis.require('far') redis.export{run = function() return redis.require('far').run() end}")
	w.load("#!lua name=t\nlocal near = redis.require('near') " +
		"redis.register_trigger{name = 't', prefix = 'car:', callback = function() redis.call('APPEND', 'ran', near.run()) end}")
	w.expect("MSET car:1 new car:2 new", "OK")
	w.expect(`EVAL "redis.require('far').set(function() return 'foreign' end) return 1" 0`, "1")
	w.starts("SET car:3 new", "-ERR a function has been stored in the Lua state of library 'far'")
	w.expect("GET ran", `"ownown"`)
}

func TestOwnerMayUseFunctionsThatALibraryHasStoredItself(t *testing.T) {
	w := newWire(t, startServer(t, nil).Dial())
	w.load(`#!lua name=config
		local upper, current = redis.lua.string.upper
		redis.register_function('set', function(_, args) current = {format = function(s) return args[1] .. upper(s) end} return 1 end)
		redis.export{get = function() return current end, reader = function(key) return function() return redis.call('GET', key) end end}`)
	w.load("#!lua name=middle\nredis.export{get = redis.require('config').get}")
	w.load("#!lua name=owned\nlocal get = redis.require('middle').get " +
		"redis.register_function{function_name = 'show', flags = {'run-as-owner'}, callback = function() return get().format('a') end}")
	w.expect("FCALL set 0 is:", "1")
	w.expect(`EVAL "redis.require('config').get().data = 1 return 1" 0`, "1")
	w.expect("FCALL show 0", `"is:A"`)
	w.expect(`EVAL "local c = redis.require('config') c.get().format = c.reader('secret') return 1" 0`, "1")
	w.starts("FCALL show 0", "-ERR a function has been stored")
}

func TestLibraryMayStoreAnyFunctionUntilOthersWrite(t *testing.T) {
	w := newWire(t, startServer(t, nil).Dial())
	w.loadLateStore()
	w.load(helperLibrary)
	w.load(strings.Replace(lateStore, "'none'", "'none', string.upper, cjson, redis.call, redis.require('helper')", 1))
	w.expect("FCALL reset 0", "1")
	w.expect(`EVAL "return redis.require('store').get('colour')" 0`, `"none"`)
	w.expect("FCALL label 0", `"is none"`)
}

// counter writes only to its own variable, before or after settings is configured.
func TestOneLibrarysCallsDoNotBreakAnothersCallbacks(t *testing.T) {
	const settings = `#!lua name=settings
		local current
		local function shout(s) return s:upper() end
		redis.register_function('configure', function() current = {format = FORMAT} return 1 end)
		redis.export{shout = shout, format = function(s) return current.format(s) end}`
	const counter = `#!lua name=counter
		local settings, n = redis.require('settings'), 0
		redis.register_function('count', function() n = n + 1 return 1 end)`
	const orders = `#!lua name=orders
		local settings = redis.require('settings')
		local function note(kind) return function() return redis.call('SET', kind, settings.format(kind)) end end
		redis.register_trigger{name = 'trigger', prefix = 'order:', callback = note('trigger')}
		local timer = redis.register_timer{name = 'timer', callback = note('timer')}
		redis.register_function('schedule', function() timer.after('later', 0) return 1 end)
		redis.register_function{function_name = 'owned', flags = {'run-as-owner'}, callback = note('function')}
		redis.register_command{name = 'orders.owned', flags = {'run-as-owner'}, callback = note('command')}`
	for _, format := range []string{"string.upper", "shout", "redis.require('text').upper"} {
		for _, calls := range []string{"configure use count use", "configure count use", "count configure use", "configure count configure use",
			"configure count reload use", "configure use count configure count use"} {
			t.Run(format+"/"+calls, func(t *testing.T) {
				w := newWire(t, startServer(t, nil).Dial())
				for _, source := range []string{"#!lua name=text\nredis.export{upper = function(s) return s:upper() end}",
					strings.Replace(settings, "FORMAT", format, 1), counter, orders} {
					w.load(source)
				}
				for call := range strings.FieldsSeq(calls) {
					switch call {
					case "reload":
						w.load(orders + " ")
					case "use":
						w.expect("SET order:1 new", "OK")
						w.expect("FCALL owned 0", "OK")
						w.expect("orders.owned", "OK")
						w.expect("FCALL schedule 0", "1")
						w.untilContains("TIMER", "GET timer", 1)
						for _, kind := range []string{"trigger", "timer", "function", "command"} {
							w.expect("GETDEL "+kind, `"`+strings.ToUpper(kind)+`"`)
						}
					default:
						w.expect("FCALL "+call+" 0", "1")
					}
				}
			})
		}
	}
}

func TestEveryWayToStoreCodeIsNoticed(t *testing.T) {
	const plant = "redis.require('store').put('hook', function() end) "
	for name, c := range map[string]struct{ code, call string }{
		"top level":                      {plant + "redis.export{}", "PING"},
		"function":                       {"local s = redis.require('store') redis.register_function('f', function() s.put('hook', pcall) end)", "FCALL f 0"},
		"second write":                   {"redis.require('counter').add() " + plant + "redis.export{}", "PING"},
		"late require":                   {"redis.register_function('f', function() " + plant + "end)", "FCALL f 0"},
		"command that the library calls": {"redis.register_command{name = 'x.f', callback = function() " + plant + "end}", "FCALL outer 0"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWire(t, startServer(t, nil).Dial())
			w.loadLateStore()
			w.load(lateStore + " redis.register_function('outer', function() cache.n = 1 redis.call('x.f') end)")
			w.expect("FCALL reset 0", "1")
			w.load("#!lua name=counter\nlocal n = 0 redis.export{add = function() n = n + 1 end}")
			w.load("#!lua name=other\n" + c.code)
			w.do(c.call)
			w.starts("FCALL label 0", "-ERR a function has been stored")

			w.load(lateStoreOwner) // its top level could keep the function
			w.expect("FCALL reset 0", "1")
			w.starts("FCALL label 0", "-ERR a function has been stored")

			w.expect("FUNCTION DELETE other", "OK")
			w.load(lateStore)
			w.expect("FCALL reset 0", "1")
			w.expect("FCALL label 0", `"is none"`)
		})
	}
}

// Each node has its own Lua state, so one of them would quarantine what the leader has accepted.
func TestLoadDoesNotDependOnLuaState(t *testing.T) {
	w := newWire(t, startServer(t, nil).Dial())
	w.loadLateStore()
	w.load("#!lua name=middle\nredis.export{get = redis.require('store').get}")
	for _, source := range []string{lateStoreOwner + " ", strings.Replace(lateStoreOwner, "'store'", "'middle'", 1)} {
		w.load(source)
		w.expect("FCALL put 0 colour blue", "1")
		w.expect("FCALL label 0", `"is blue"`)
	}
}

func TestTriggerReadsLuaStateDuringAnUnrelatedScript(t *testing.T) {
	s := startServer(t, nil)
	w := newWire(t, s.Dial())
	w.loadLateStore()
	slow := startSlow(t, s, "", "return 1")
	w.expect("SET car:1 new", "OK")
	w.expect("GET painted", `"is none"`)
	slow.end()
}
