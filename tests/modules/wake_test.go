package modules

import (
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
)

// A task runs the command in its map when it is due.
const taskModule = `#!lua name=task
local module = redis.register_module{}
local Task
Task = module.type{name = 'task', fields = {'runs', 'reply:string'}, wake = function(task)
	local args = task:map(1):values()
	task.runs = task.runs + 1
	if args[1] == 'open' then Task.create(args[2]).reply = 'opened' return end
	if args[1] == 'once' then task:delete() return redis.call(unpack(args, 2)) end
	local reply = (args[1] == 'try' and redis.pcall or redis.call)(unpack(args, args[1] == 'try' and 2 or 1))
	task.reply = tostring(type(reply) == 'table' and (reply.err or reply.ok) or reply)
end}
module.command{syntax = 'TASK.SET key arg...', callback = function(key, args)
	local task = Task.create(key)
	for i, arg in ipairs(args) do task:map(1):set(module.key(i), arg) end
	task:wake_at(module.now() + 1)
	return module.OK
end}
module.command{syntax = 'TASK.GET key', flags = {'no-writes'}, callback = function(key)
	local task = Task.open(key)
	return {task.runs, task.reply}
end}`

const calledLibrary = `#!lua name=called
redis.register_function('push', function(keys, args) return redis.call('RPUSH', keys[1], args[1]) end)
redis.register_function('broken', function(keys) redis.call('RPUSH', keys[1], 'lost') error('broken') end)
redis.register_function('nested', function(keys) return redis.call('FCALL', 'push', 1, keys[1], 'x') end)`

func TestWakeCallsCommandsAndFunctions(t *testing.T) {
	s, c := serveAlarms(t)
	c.Want("task", "FUNCTION LOAD", taskModule)
	c.Want("called", "FUNCTION LOAD", calledLibrary)
	subscriber := dial(t, s.Addr())
	subscriber.Try("SUBSCRIBE news")
	c.play(`TASK.SET a PUBLISH news hello => OK
		TASK.SET b open other => OK
		TASK.SET c FCALL push 1 list one => OK
		TASK.SET d try FCALL broken 1 list => OK
		TASK.SET e try FCALL nested 1 list => OK
		TASK.SET f try FCALL_RO push 1 list two => OK
		TASK.SET g BF.ADD filter x => OK
		TASK.SET h FCALL lock_acquire 1 lock me 1000 => OK
		TASK.SET i try EVAL return 0 => OK`)
	s.Advance(time.Millisecond)
	check(t, s.CallbackErrors())
	c.play(`TASK.GET a => [1 1]
		TASK.GET other => [0 opened]
		TASK.GET d => [1 ...broken...
		TASK.GET e => [1 ERR FCALL cannot be called in a function...
		TASK.GET f => [1 ERR Can not execute a script with write flag...
		TASK.GET i => [1 ERR ...not allowed from script...
		LRANGE list 0 -1 => [one]
		BF.EXISTS filter x => 1
		EXISTS lock => 1`)
	if got := proctest.Text(subscriber.Receive()); got != "[message news hello]" {
		t.Errorf("the subscriber got %s, want the message", got)
	}
}

func TestGuideOfCallingAFunction(t *testing.T) {
	s, c := serveAlarms(t)
	c.Want("call", "FUNCTION LOAD", "#!lua name=call\nlocal module = redis.register_module{}\n"+blocks(t, "module-deadlines.md")[2]+
		`module.command{syntax = 'CALL.AT key name target', callback = function(key, name, target)
			local call = Call.create(key) call.name, call.target = name, target call:wake_at(module.now() + 5) end}
		redis.register_function('count', function(keys) return redis.call('INCR', keys[1]) end)`)
	c.Want("nil", "CALL.AT k count n")
	s.Advance(time.Second)
	c.play("GET n => 1\nEXISTS k => 0")
}

func TestWakeHasThePermissionsOfTheOwner(t *testing.T) {
	s, c := serveAlarms(t)
	c.Want("task", "FUNCTION LOAD", taskModule)
	c.Want("called", "FUNCTION LOAD", calledLibrary)
	run := func(args, want string) {
		t.Helper()
		c.Want("OK", "TASK.SET k try "+args)
		s.Advance(time.Millisecond)
		c.Want("[1 "+want+"]", "TASK.GET k")
	}
	c.play("ACL SETUSER ann on nopass ~ann:* +@all -@admin => OK\nTRIGGER OWNER task ann => OK")
	run("SET ann:1 x", "OK")
	run("SET other x", "ERR ACL failure...")
	run("FCALL push 1 ann:list x", "1") // ann could only run her own code as herself
	c.Want("OK", "TASK.SET k open other")
	s.Advance(time.Millisecond)
	wantCallbackErrors(t, s, "NOPERM")

	c.Want("OK", "TRIGGER OWNER task default")
	run("FCALL push 1 list x", "ERR a callback can use library 'called' only if...user 'ann' may load libraries...")
	c.Want("task", "FUNCTION LOAD REPLACE", taskModule+"  ")
	run("SET other x", "OK")

	// A user without the permission for TRIGGER OWNER can still deploy, and then owns the library.
	ann := dial(t, s.Addr())
	ann.Want("OK", "AUTH ann any")
	ann.Want("task", "FUNCTION LOAD REPLACE", taskModule+" ")
	c.Want("...owner ann...", "FUNCTION LIST LIBRARYNAME task ALL")
	run("SET other x", "ERR ACL failure...")

	// Her change of a required library leaves it without an owner.
	const helper = "#!lua name=helper\nredis.export{}"
	c.Want("helper", "FUNCTION LOAD", helper)
	c.Want("task", "FUNCTION LOAD REPLACE", strings.Replace(taskModule, "local Task", "redis.require('helper') local Task", 1))
	c.Want("OK", "TRIGGER OWNER task default")
	ann.Want("helper", "FUNCTION LOAD REPLACE", helper+" ")
	run("SET ann:1 x", "...has no owner yet...")
	c.Want("OK", "TRIGGER OWNER task default")
	check(t, s.Restart())
	c = dial(t, s.Addr())
	run("SET other x", "OK")
}

func TestWritesOfWakeFireTriggers(t *testing.T) {
	s, c := serveAlarms(t)
	c.Want("task", "FUNCTION LOAD", taskModule)
	c.Want("seen", "FUNCTION LOAD", `#!lua name=seen
		redis.register_trigger{name = 'seen', prefix = 'seen:', callback = function(e)
			if e.key == 'seen:no' then return redis.error_reply('REFUSED no') end
			redis.call('RPUSH', 'changes', e.kind .. e.key)
		end}`)
	c.play("SET seen:x 1 => OK\nTASK.SET seen:task DEL seen:x => OK\nTASK.SET refused SET seen:no 1 => OK\nDEL changes => 1")
	s.Advance(time.Millisecond)
	wantCallbackErrors(t, s, "REFUSED")
	c.play("LRANGE changes 0 -1 => [updateseen:task deleteseen:x]\nEXISTS seen:no => 0\nTASK.GET refused => [0 ]")

	c.play(`DEL refused => 1
		TASK.SET grows once SETBIT new 9000 1 => OK
		TASK.SET frees once DEL changes => OK
		CONFIG SET maxmemory 1 => OK`)
	s.Advance(time.Millisecond)
	wantCallbackErrors(t, s, "maxmemory")
	c.play("EXISTS new => 0\nEXISTS changes => 0")
}

// The clock is stopped, so the background removes one batch of a list, and a call must cause the rest.
func TestNoCallSeesAPassedDeadline(t *testing.T) {
	s, c := serveAlarms(t)
	c.Want("recent", "FUNCTION LOAD", blocks(t, "module-deadlines.md")[0]+`
		local function count(key) local list = Recent.open(key) return list and list:map(1):count() or 0 end
		module.command{syntax = 'RECENT.FILL key', callback = function(key)
			local list = Recent.create(key)
			for i = 1, 5000 do list:map(1):set(module.key(module.now() + (i > 1 and -i or 1000), 'item'), '') end
			schedule(list)
			return count(key)
		end}
		module.command{syntax = 'RECENT.COUNT key', flags = {'no-writes'}, callback = count}
		module.command{syntax = 'RECENT.WAIT key', flags = {'blocking'}, callback = function(key)
			return count(key) > 0 and count(key) or module.block(0)
		end}
		redis.export{count = count}`)
	c.Want("users", "FUNCTION LOAD", `#!lua name=users
		local count = redis.require('recent').count
		local later = redis.register_timer{name = 'timer', callback = function(e) redis.call('SET', 'counted', count(e.key)) end}
		redis.register_function('later', function(keys) later.after(keys[1], 0) end)
		redis.register_function('count', function(keys) redis.call('INCR', 'calls') return count(keys[1]) end)
		redis.register_trigger{name = 'now', prefix = 'now', callback = function() redis.call('SET', 'counted', count('k')) end}`)
	c.Want("stateful", "FUNCTION LOAD", `#!lua name=stateful
		local count, calls = redis.require('recent').count, 0
		redis.register_function('stateful', function(keys) calls = calls + 1 return {calls, count(keys[1])} end)`)
	for route, lines := range map[string]string{
		"write":       "RECENT.ADD k 1000 new => 2",
		"read":        "RECENT.COUNT k => 1",
		"call id":     "RECENT.ADD@id k 1000 new => 2\nRECENT.ADD@id k 1000 new => 2",
		"function":    "FCALL count 1 k => 1\nGET calls => 1",
		"Lua state":   "FCALL stateful 1 k => [1 1]",
		"transaction": "MULTI => OK\nINCR n => QUEUED\nRENAME k j => QUEUED\nRECENT.COUNT j => QUEUED\nEXEC => [1 OK 1]",
		"trigger":     "SET now 1 => OK\nGETDEL counted => 1",
		"own copy":    "MULTI => OK\nCOPY k copy => QUEUED\nRECENT.COUNT copy => QUEUED\nEXEC => [1 ...",
	} {
		t.Log(route)
		c.Want("5000", "RECENT.FILL k") // the call that has set a deadline does not wait for it
		c.play(lines)
	}
	c.Want("5000", "RECENT.FILL k")
	c.Want("1", "EVAL_RO", "return redis.pcall('RECENT.COUNT', 'k')", "0")

	waiter := dial(t, s.Addr())
	waiter.Send("RECENT.WAIT awaited")
	proctest.Await(t, "the blocked client", func() bool { return c.Number("blocked_clients") == 1 })
	c.Want("5000", "RECENT.FILL awaited")
	if got := proctest.Text(waiter.Receive()); got != "1" {
		t.Errorf("the blocked client counts %s items, want 1", got)
	}

	c.play("RECENT.FILL k => 5000\nFCALL later 1 k => nil")
	s.Advance(2 * time.Second)
	if got := c.Try("GET counted"); got != "1" && got != "0" { // a timer that has to wait long runs after the last item has expired
		t.Errorf("the timer counts %s items, want none that has expired", got)
	}
}

func TestTimeInRDBCallbacks(t *testing.T) {
	s, c := serveAlarms(t)
	c.Want("alarm", "FUNCTION LOAD REPLACE", strings.NewReplacer("v:deadline() or 0", "v:deadline() - module.now()",
		"at > 0 and at or nil", "redis.date.now() + at").Replace(alarmModule))
	c.Want("OK", "ALARM k count 5000")
	s.Advance(time.Second)
	dump := c.Try("DUMP k")
	s.Advance(time.Minute)
	c.Want("OK", "RESTORE k 0", dump, "REPLACE", "NOATTRIBUTES")
	c.Want("[0 4000]", "RUNG k")
}
