package server

import (
	"strings"
	"testing"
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
