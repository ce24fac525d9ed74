package server

import (
	"strings"
	"testing"

	"github.com/evald/evald/engine/rdb"
)

const bankLibrary = `#!lua name=bank
local helper = redis.require('helper')
local function owned(name, f, ...) redis.register_function{function_name = name, callback = f, flags = {'run-as-owner', ...}} end
owned('transfer', function(keys, args)
  if tonumber(redis.call('GET', keys[1])) < tonumber(args[1]) then return redis.error_reply('FUNDS too low') end
  redis.call('DECRBY', keys[1], args[1])
  redis.call('RPUSH', 'bank:log', redis.caller())
  return redis.call('INCRBY', keys[2], args[1])
end)
owned('length', function(keys) redis.call('GET', 'alice:a') return #helper.read('bank:secret') end, 'no-writes')
owned('run', function(_, args) return redis.call(unpack(args)) end)
owned('compile', function(_, args) return loadstring(args[1])() end)
owned('other', function() return redis.require('loose').f() end)
owned('fail', function(_, args)
  local secret = redis.call('GET', 'bank:secret')
  if args[1] == 'error' then error(secret) end
  if args[1] == 'command' then redis.call('JSON.GET', 'bank:doc', '.' .. secret) end
  if args[1] == 'api' then redis.require(secret) end
  if args[1] == 'table' then error(redis.error_reply('MINE thrown')) end
  redis.rollback('MINE undone')
end, 'no-writes')
redis.register_function('plain', function() return redis.call('GET', 'bank:secret') end)
redis.register_command{name = 'bank.size', flags = {'run-as-owner'}, callback = function() return #helper.read('bank:secret') end}
local module = redis.register_module{name = 'vault'}
local box = module.type{name = 'vault-box', version = 1}
module.command{syntax = 'VAULT.PUT name:string', flags = {'run-as-owner'}, callback = function(name)
  module.check(name ~= '', 'MINE needs a name')
  box.create(name)
  return module.user()
end}`

const helperLibrary = "#!lua name=helper\nredis.export{read = function(key) return redis.call('GET', key) end}"

func (w *wire) call(args ...string) string {
	words := make([][]byte, len(args))
	for i, a := range args {
		words[i] = []byte(a)
	}
	w.sendArgs(words...)
	return w.read()
}

// starts fails unless the reply to line starts with want.
func (w *wire) starts(line, want string) {
	w.t.Helper()
	if got := w.do(line); !strings.HasPrefix(strings.TrimPrefix(got, `"`), want) {
		w.t.Errorf("%s = %s, want %s", line, got, want)
	}
}

func (w *wire) load(source string) {
	w.t.Helper()
	if got := w.call("FUNCTION", "LOAD", "REPLACE", source); strings.HasPrefix(got, "-") {
		w.t.Fatal(got)
	}
}

func dumpOf(sources ...string) string {
	return string(new(rdb.Writer).Functions(func(yield func([]byte) bool) {
		for _, source := range sources {
			yield([]byte(source))
		}
	}))
}

// bankServer returns a server whose library bank is owned by the user of that name, and a way to log in as a new user.
func bankServer(t *testing.T) (admin *wire, as func(name, rules string) *wire) {
	s := startServer(t, func(o *Options) { o.Addr = "127.0.0.1:0" }) // the debugger needs a socket
	admin = newWire(t, s.Dial())
	admin.load(helperLibrary)
	admin.load(bankLibrary)
	admin.starts("ACL SETUSER bank off ~bank:* ~alice:* +@read +@write", "OK")
	admin.starts("TRIGGER OWNER bank bank", "OK")
	admin.starts("MSET alice:a 10 alice:b 0 bob:a 10 bank:secret hunter2", "OK")
	return admin, func(name, rules string) *wire {
		admin.starts("ACL SETUSER "+name+" reset on >pw "+rules, "OK")
		w := newWire(t, dialNet(t, s.Addr()))
		w.starts("AUTH "+name+" pw", "OK")
		return w
	}
}

func TestFunctionRunsAsItsOwner(t *testing.T) {
	admin, as := bankServer(t)
	alice := as("alice", "~alice:* +fcall|transfer +fcall|plain +bank.size +vault.put")
	alice.starts("FCALL transfer 2 alice:a alice:b 3", "3")
	alice.starts("FCALL transfer@id 2 alice:a alice:b 3", "6")
	alice.starts("FCALL transfer@id 2 alice:a alice:b 3", "6")
	alice.starts("FCALL transfer 2 alice:a alice:b 30", "-FUNDS too low")
	admin.starts("LINDEX bank:log 0", "alice")
	alice.starts("DECRBY alice:a 1", "-NOPERM")
	alice.starts("FCALL transfer 2 bob:a alice:b 1", "-NOPERM No permissions to access a key")
	alice.starts("FCALL plain 0", "-ERR ACL failure in script") // directly after a call that had the owner's permissions
	alice.starts("BANK.SIZE", "7")
	alice.starts("VAULT.PUT bank:box", "alice")
	alice.starts("VAULT.PUT bob:box", "-NOPERM")
	alice.starts(`VAULT.PUT ""`, "-MINE needs a name")

	// The owner's permissions replace the caller's, and are the current ones.
	admin.starts("FCALL run 0 GET bob:a", "-ERR ACL failure in script")
	admin.starts("ACL SETUSER bank ~bob:*", "OK")
	admin.starts("FCALL run 0 GET bob:a", "10")
	admin.starts("ACL DELUSER bank", "-ERR the user owns")
	admin.starts("EVAL 'return redis.caller()' 0", "default")
	if got := admin.call("EVAL", "#!lua flags=run-as-owner\nreturn 1", "0"); !strings.HasPrefix(got, "-ERR Unexpected flag") {
		t.Errorf("a script with the flag: %s", got)
	}
}

func TestCallersCodeNeverRunsAsOwner(t *testing.T) {
	admin, as := bankServer(t)
	eve := as("eve", "~* +@scripting +bank.size +vault.put")
	eve.starts(`EVAL "return redis.call('BANK.SIZE')" 0`, "-NOPERM 'bank.size' runs as the owner")
	eve.starts(`EVAL "return redis.call('VAULT.PUT', 'bank:box')" 0`, "-NOPERM 'vault.put' runs as the owner")
	eve.starts(`EVAL "return redis.require('helper').read('bank:secret')" 0`, "-ERR ACL failure")
	eve.starts(`EVAL "setfenv(redis.require('helper').read, {redis = {call = function() return 'x' end}})" 0`, "(nil)")
	eve.starts("FCALL length 0", "7")
	admin.starts("ACL SETUSER bank +bank.size", "OK")
	eve.starts("FCALL run 0 BANK.SIZE", "7")

	admin.starts("FCALL compile 0 'return 1'", "-ERR user_function:12: a function that runs as its owner cannot compile code")
	admin.starts(`EVAL "return loadstring('return 1')()" 0`, "1")
	eve.load("#!lua name=loose\nredis.export{f = function() return redis.call('GET', 'bank:secret') end}")
	admin.starts("FCALL other 0", "-ERR a function that runs as its owner can use library 'loose' only if")
	eve.starts("FCALL other 0", "-ERR (redacted)")

	const flagged = "\nredis.register_function{function_name = 'f', flags = {'run-as-owner'}, callback = function() return hook() end}"
	admin.load("#!lua name=hooks\nlocal h\nredis.export{set = function(f) h = f end, call = function() return h() end}")
	admin.load("#!lua name=middle\nredis.require('hooks')\nredis.export{f = function() return redis.require('hooks').call() end}")
	for _, top := range []string{"local hook\nredis.export{set = function(f) hook = f end}", "local hook = redis.require('hooks').call",
		"local hook = redis.require('middle').f"} {
		if got := admin.call("FUNCTION", "LOAD", "#!lua name=stateful\n"+top+flagged); !strings.Contains(got, "state in") {
			t.Errorf("%s: %s, want a refusal", top, got)
		}
	}
	admin.load("#!lua name=frozen\nlocal t = {}\nredis.export{set = function(f) t.f = f end}\n" +
		"local hook = function() return t.f() end" + flagged)
	if got := eve.do(`EVAL "redis.require('frozen').set(function() end)" 0`); !strings.Contains(got, "readonly") {
		t.Errorf("a script has left a function in the library: %s", got)
	}
}

func TestOwnersDataStaysHidden(t *testing.T) {
	admin, as := bankServer(t)
	const diagnostics = "~* &* +@scripting +script +slowlog|get +@pubsub +client +hello +bank.size"
	eve := as("eve", diagnostics)
	admin.starts("SCRIPT RECORD fail ON", "OK")
	admin.starts("JSON.SET bank:doc $ {}", "OK")
	for _, how := range []string{"error", "command", "api"} {
		if got := admin.do("FCALL fail 0 " + how); !strings.Contains(got, "hunter2") {
			t.Errorf("%s: a user who may read everything gets %s", how, got)
		}
		eve.starts("FCALL fail 0 "+how, "-ERR (redacted) script: fail, on @user_function:")
	}
	eve.starts("FCALL fail 0 table", "-MINE thrown")
	eve.starts("FCALL fail 0 rollback", "-MINE undone")
	for _, line := range []string{"SCRIPT ERRORS", "SCRIPT STATS", "FUNCTION VERSIONS bank", "SCRIPT RECORDING 1"} {
		if got := eve.do(line); strings.Contains(got, "hunter2") {
			t.Errorf("%s shows the secret: %s", line, got)
		}
	}
	for _, line := range []string{"SCRIPT ERRORS", "SCRIPT RECORDING 1"} {
		if got := admin.do(line); !strings.Contains(got, "hunter2") {
			t.Errorf("%s hides the secret from a user who may read everything: %s", line, got)
		}
	}
	eve.starts("SCRIPT EXPLAIN transfer 2 alice:a alice:b 1", "-NOPERM 'transfer' runs as the owner")
	eve.starts("SCRIPT PROFILE bank.size ON", "-NOPERM 'bank.size' runs as the owner")
	if got := admin.do("SCRIPT EXPLAIN run 0 GET bob:a"); !strings.Contains(got, "ACL failure") {
		t.Errorf("a dry run does not have the owner's permissions: %s", got)
	}
	for _, call := range []string{"FCALL length 0", "EVAL '#!lua function=length' 0", "EVAL '#!lua function=bank.size' 0"} {
		w := as("eve", diagnostics)
		w.starts("SCRIPT DEBUG YES", "OK")
		w.send(call)
		if got := w.read() + w.read(); !strings.Contains(got, "only that user can debug it") {
			t.Errorf("%s in the debugger: %s", call, got)
		}
	}

	w := as("eve", diagnostics)
	w.call("SUBSCRIBE", `__live__:["fail",[],["error"]]`)
	if got := w.read(); !strings.Contains(got, "(redacted)") {
		t.Errorf("the error of a live query: %s", got)
	}
	w.call("SUBSCRIBE", `__live__:["length",[],[]]`)
	if got := w.read(); !strings.Contains(got, `value\":7`) {
		t.Errorf("a live query: %s", got)
	}
	admin.starts("TRIGGER OWNER bank eve", "OK")
	if got := w.read() + w.read(); !strings.Contains(got, "ACL failure") {
		t.Errorf("a live query after a change of the owner: %s", got)
	}
}

func TestTrackingNamesOnlyTheCallersKeys(t *testing.T) {
	admin, as := bankServer(t)
	alice := as("alice", "~alice:* +fcall_ro +client +hello")
	alice.do("HELLO 3")
	alice.starts("CLIENT TRACKING ON", "OK")
	alice.starts("FCALL_RO length 0", "7")
	admin.do("SET bank:secret other")
	admin.do("SET alice:a 1")
	if got := alice.read(); !strings.Contains(got, "alice:a") {
		t.Errorf("the first invalidation = %s, want that of alice:a", got)
	}
}

func TestOnlyLoadAndTriggerOwnerGiveAnOwner(t *testing.T) {
	m := newMemoryStore()
	m.auto = true
	w := restarted(t, m, nil)
	const unowned = "-ERR library 'bank' has no owner yet"
	w.do("SET bank:secret hunter2")
	w.call("FUNCTION", "RESTORE", dumpOf(helperLibrary, bankLibrary))
	w.starts("FCALL length 0", unowned)
	w.starts("BANK.SIZE", unowned)
	w.starts("VAULT.PUT x", unowned)
	w.load(helperLibrary + "\n") // reloads bank
	w = restarted(t, m, nil)
	w.starts("FCALL length 0", unowned)
	w.starts("TRIGGER OWNER bank default", "OK")
	w.call("FUNCTION", "RESTORE", dumpOf(bankLibrary+"\n"), "REPLACE")
	w.starts("FUNCTION ROLLBACK bank", "1")
	w = restarted(t, m, nil)
	w.starts("FCALL length 0", "7")
	w.starts("FUNCTION DELETE bank", "OK")
	w.starts("FUNCTION ROLLBACK bank", "1")
	w.starts("FCALL length 0", unowned)
	w.load(bankLibrary)
	w.starts("FCALL length 0", "7")
}

// A quarantined library is loaded again at a start, without a user whose permissions could be checked.
func TestQuarantinedLibraryProtectsWhatItRequires(t *testing.T) {
	m := newMemoryStore()
	m.auto = true
	w := restarted(t, m, nil)
	w.load(helperLibrary)
	w.load(bankLibrary)
	w.starts("ACL SETUSER eve on >pw +function", "OK")
	for name := range m.rows {
		if strings.HasSuffix(name, "helper") {
			delete(m.rows, name)
		}
	}
	w = restarted(t, m, nil)
	w.starts("FCALL length 0", "-ERR Function not found")
	w.starts("AUTH eve pw", "OK")
	clash := helperLibrary + "\nredis.register_function('transfer', function() end)"
	if got := w.call("FUNCTION", "LOAD", clash); !strings.HasPrefix(got, "-NOPERM library 'bank'") {
		t.Errorf("loading the missing library = %s, want NOPERM", got)
	}
}
