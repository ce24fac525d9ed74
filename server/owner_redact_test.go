package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

const guardedLibrary = `#!lua name=guarded
redis.register_trigger{name = 'guard', prefix = 'guarded:', callback = function(e)
  local how = redis.call('GET', e.key)
  if how == 'raise' then error(e.key) end
  if how == 'undo' then redis.rollback('MINE ' .. e.key) end
  return redis.error_reply('MINE ' .. e.key)
end}
local function write(how) return redis.call('SET', 'guarded:private', how) end
redis.register_function{function_name = 'write', flags = {'run-as-owner'}, callback = function(_, args) return write(args[1]) end}
redis.register_command{name = 'custom.write', flags = {'run-as-owner'}, callback = function() return write('reply') end}
local module = redis.register_module{name = 'guarded'}
module.command{syntax = 'GUARDED.WAIT key:key', flags = {'blocking', 'run-as-owner'}, callback = function(key)
  return redis.call('GET', key) and write('reply') or module.block(0)
end}`

func TestTriggerOfAnOwnersFunctionIsRedacted(t *testing.T) {
	const hidden, shown = "-MINE (redacted) (trigger guard)", "-MINE guarded:private (trigger guard)"
	admin, as := bankServer(t)
	admin.load(guardedLibrary)
	alice, owner := as("alice", "~* +@all -dump"), as("keeper", "~* +@all -dump")
	admin.expect("TRIGGER OWNER guarded keeper", "OK")
	alice.expect("FCALL write 0 raise", "-ERR (redacted) (trigger guard)")
	for _, line := range []string{"FCALL write 0 reply", "FCALL write 0 undo", "FCALL write@id 0 reply", "CUSTOM.WRITE"} {
		alice.expect(line, hidden)
	}
	alice.expect("SET guarded:private reply", shown) // its own write
	owner.expect("FCALL write 0 reply", shown)
	admin.expect("FCALL write 0 reply", shown)

	alice.queue("FCALL write 0 reply", "EVAL 'return 1' 0")
	alice.expect("EXEC", "-"+execAborted+"MINE (redacted) (trigger guard)")

	alice.send("GUARDED.WAIT k")
	admin.untilContains("blocked_clients:1", "INFO clients", 1)
	admin.expect("SET k v", "OK")
	if got := alice.read(); got != hidden {
		t.Errorf("a command that has waited: %s, want %s", got, hidden)
	}
}

func TestBundledErrorInAnOwnersFunctionIsRedacted(t *testing.T) {
	admin, as := bankServer(t)
	admin.load(`#!lua name=game
local lb = redis.require('leaderboard')
local calls = {
  missing = function() lb.lb_remove({'private', 'private:info'}, {'ann'}) end,
  dense = function() lb.lb_remove({'private:dense', 'private:dense:info'}, {'ann'}) end,
  taken = function() lb.lb_create({'b', 'b:info', 'private:set'}, {'desc', 'dense'}) end,
}
redis.register_function{function_name = 'play', flags = {'run-as-owner'}, callback = function(_, args)
  if not args[2] then calls[args[1]]() end
  error((select(2, xpcall(calls[args[1]], function(e) return e end))))
end}`)
	admin.do("FCALL lb_create 3 private:dense private:dense:info private:dense:scores desc dense")
	admin.do("ZADD private:set 1 ann")
	alice := as("alice", "+fcall|play")
	for args, code := range map[string]string{"missing": "-NOBOARD", "missing again": "-NOBOARD", "dense": "-BADARG", "taken": "-CONFLICT"} {
		alice.starts("FCALL play 0 "+args, code+" (redacted) script: play")
		if got := admin.do("FCALL play 0 " + args); !strings.HasPrefix(got, code) || !strings.Contains(got, "private") {
			t.Errorf("%s for the owner: %s, want %s with the key", args, got, code)
		}
	}
}

// leakyLibrary has one body for a function, a command, a module's commands and a trigger. Its argument says how it fails.
const leakyLibrary = `#!lua name=leaky
local lb = redis.require('leaderboard')
local module = redis.register_module{name = 'leaky'}
local function secret() return redis.call('GET', 'bank:secret') end
local function caught() return redis.pcall('XGROUP', 'SETID', 'bank:stream', secret(), '$') end
local function thrown(f) return (select(2, xpcall(f, function(e) return type(e) == 'table' and e.err or e end))) end
local ways = {
  call = function() redis.call('XGROUP', 'SETID', 'bank:stream', secret(), '$') end,
  pcall = caught,
  rethrown = function() error(caught()) end,
  reply = function() return redis.error_reply(caught().err) end,
  copy = function() error({err = caught().err}) end,
  text = function() error(caught().err) end,
  longer = function() return redis.error_reply('MINE because ' .. caught().err .. '!') end,
  rollback = function() redis.rollback(caught().err) end,
  edited = function() local e = caught() e.err = e.err:sub(1, -2) return e end,
  older = function() local e = caught() redis.pcall('NOSUCH') return redis.error_reply(e.err) end,
  many = function() for i = 1, 100 do redis.pcall('XGROUP', 'SETID', 'bank:stream', i, '$') end return {err = caught().err} end,
  api = function() return redis.error_reply(thrown(function() redis.require(secret()) end)) end,
  runtime = function() return _G[secret()] end,
  runtime_caught = function() return redis.error_reply('MINE ' .. thrown(function() return _G[secret()] end)) end,
  bundled = function() lb.lb_remove({secret(), secret() .. ':info'}, {'ann'}) end,
  bundled_caught = function() return {err = thrown(function() lb.lb_remove({secret(), secret() .. ':info'}, {'ann'}) end)} end,
  nested = function() return {1, {caught()}} end,
  map = function() return {map = {reason = {err = caught().err}}} end,
  check = function() module.check(false, caught().err) end,
  timeout = function() return module.block(0.001, {on_timeout = caught()}) end,
  own = function() return redis.error_reply(caught().err:find(secret()) and 'MINE own words' or 'MINE the code sees less') end,
  own_raised = function() caught() error(redis.error_reply('MINE own words')) end,
  own_rollback = function() caught() redis.rollback('MINE own words') end,
  own_text = function() caught() error('own words') end,
}
local flags = {'run-as-owner'}
redis.register_function{function_name = 'leak', flags = flags, callback = function(_, args) return ways[args[1]]() end}
redis.register_command{name = 'custom.leak', flags = flags, callback = function(_, args) return ways[args[1]]() end}
module.command{syntax = 'LEAKY.RUN way:string', flags = flags, callback = function(way) return ways[way]() end}
module.command{syntax = 'LEAKY.WAIT key:key', flags = {'blocking', 'run-as-owner'}, callback = function() return ways.timeout() end}
redis.register_trigger{name = 'leak_trigger', prefix = 'in:', callback = function(e) return ways[e:new()]() end}
redis.register_trigger{name = 'pass', prefix = 'pass:', callback = function(e) redis.call('SET', e:new() .. secret(), 1) end}
redis.register_trigger{name = 'quote', prefix = 'out:', callback = function(e) return redis.error_reply('MINE ' .. e.key) end}`

// leakyServer returns the connections of a user who may read everything, of the library's owner, and of another user.
func leakyServer(t *testing.T) (rest restClient, admin, owner, eve *wire) {
	port := proctest.FreePort(t)
	s := startServer(t, func(o *Options) { o.Config["rest-port"] = port })
	rest, admin = newRESTClient(t, port), newWire(t, s.Dial())
	admin.load(leakyLibrary)
	admin.expect("SET bank:secret hunter2", "OK")
	admin.do("XADD bank:stream * a 1")
	as := func(name, rules string) *wire {
		admin.expect("ACL SETUSER "+name+" on >pw "+rules, "OK")
		w := newWire(t, s.Dial())
		w.expect("AUTH "+name+" pw", "OK")
		return w
	}
	owner, eve = as("keeper", "~* +@all -dump"), as("eve", "~in:* ~pass:* ~out:eve:* +@all")
	admin.expect("TRIGGER OWNER leaky keeper", "OK")
	return rest.as("eve:pw"), admin, owner, eve
}

func TestCaughtErrorsStayRedacted(t *testing.T) {
	rest, admin, owner, eve := leakyServer(t)
	inMulti := func(w *wire, line string) string {
		w.queue(line)
		return w.do("EXEC")
	}
	check := func(line string) {
		t.Helper()
		for _, w := range []*wire{admin, owner} {
			if got := w.do(line); !strings.Contains(got, "hunter2") {
				t.Errorf("%s, for a user who may see it = %s, want the secret", line, got)
			}
		}
		replies := map[string]string{"RESP": eve.do(line)}
		if !strings.HasPrefix(line, "LEAKY.WAIT") {
			replies["MULTI"] = inMulti(eve, line)
			replies["HTTP"] = rest.post("/", fmt.Sprintf(`["%s"]`, strings.ReplaceAll(line, " ", `","`)))
		}
		for route, got := range replies {
			if strings.Contains(got, "hunter2") || !strings.Contains(got, "(redacted)") {
				t.Errorf("%s by %s = %s, want a redacted error", line, route, got)
			}
		}
	}
	functions := []string{"FCALL leak 0 ", "CUSTOM.LEAK ", "LEAKY.RUN "}
	for way := range strings.FieldsSeq(`call pcall rethrown reply copy text longer rollback edited older many api runtime runtime_caught
		bundled bundled_caught`) {
		for _, call := range append(functions, "SET in:1 ") {
			check(call + way)
		}
	}
	for _, call := range functions {
		check(call + "nested")
		check(call + "map")
	}
	check("LEAKY.RUN check")
	check("LEAKY.WAIT in:1")
	check("SET pass:1 out:") // a trigger quotes the key that another one has written

	eve.expect("FCALL leak 0 pcall", "-NOGROUP (redacted)")
	eve.starts("SET in:1 call", "-NOGROUP (redacted) (trigger leak_trigger)")
	const explain = `SCRIPT EXPLAIN "return redis.call('SET', KEYS[1], 'call')" 1 in:1`
	if got := admin.do(explain); !strings.Contains(got, "hunter2") {
		t.Errorf("a dry run for a user who may read everything = %s, want the secret", got)
	}
	for _, line := range []string{explain, "SCRIPT STATS", "FUNCTION STATS", "TRIGGER LIST"} {
		if got := eve.do(line); strings.Contains(got, "hunter2") || got[0] == '-' {
			t.Errorf("%s = %s, want a reply without the secret", line, got)
		}
	}
}

func TestOwnErrorsAreNotRedacted(t *testing.T) {
	_, _, _, eve := leakyServer(t)
	eve.starts("FCALL leak 0 many", "-NOGROUP (redacted)") // the next run must not inherit its errors
	for _, call := range []string{"FCALL leak 0 ", "CUSTOM.LEAK ", "LEAKY.RUN ", "SET in:1 "} {
		for _, way := range []string{"own", "own_raised", "own_rollback"} {
			eve.starts(call+way, "-MINE own words")
		}
	}
	if got := eve.do("SET in:1 own_text"); !strings.Contains(got, "own words") {
		t.Errorf("a trigger's error('text') = %s, want its text", got)
	}
	eve.expect("SET pass:1 out:eve:", "-MINE out:eve:hunter2 (trigger quote)") // she may read that key
}
