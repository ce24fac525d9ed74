package modules

import (
	"strings"
	"testing"
)

const optionsModule = callerHead + `
local TIME = '[EX seconds:integer | KEEPTTL]'
local kept
local function show(...)
	local list = {...}
	for i = 1, select('#', ...) do list[i] = type(list[i]) == 'table' and table.concat(list[i], '+') or tostring(list[i]) end
	return table.concat(list, ' ')
end
module.command{syntax = 'M.SET key [OLD]', options = {TIME, '[NX|XX] [GET] [TAG tag]... [STORE to:key] [BY id:int64 [DESC]]'},
	callback = function(key, old, o) return show(key, old, o.seconds, o.keepttl, o.nx, o.xx, o.get, o.tag, o.to, o.id, o.desc) end}
module.command{syntax = 'M.ONCE', options = {TIME, '[N n:integer] [TAG tag]...'}, flags = {'no-repeats'},
	errors = {n = 'ERR bad n', ['*'] = 'ERR bad', arity = 'ERR missing'}, callback = function(o) return show(o.seconds, o.tag) end}
module.command{syntax = 'M.READ name', options = {TIME}, callback = function(name, o) return o[name] end}
module.command{syntax = 'M.TYPO', options = {TIME}, callback = function(o) return o.second end}
module.command{syntax = 'M.WRITE', options = {TIME}, callback = function(o) o.seconds = 1 end}
module.command{syntax = 'M.KEEP', options = {TIME}, callback = function(o)
	if not kept then kept = o return 0 end
	return kept.seconds
end}
module.command{syntax = 'M.NEST', options = {TIME}, callback = function(o) return {redis.call('M.READ', 'seconds', 'EX', 2), o.seconds} end}
module.command{syntax = 'M.ALL', options = {TIME}, flags = {'no-writes'},
	callback = function(o) return o.seconds end, merge = function(parts, o) return parts[1] + o.seconds end}
module.command{syntax = 'M.POSITIONAL key [EX seconds:integer]', callback = function(key, seconds) return seconds end}`

func TestOptionsByName(t *testing.T) {
	c := serve(t)
	c.Want("m", "FUNCTION LOAD", optionsModule)
	c.play(`M.SET k by 7 desc tag a xx OLD EX 4 tag b store t get ex 5 => k true 5 false false true true a+b t 7 true
		M.SET k => k false nil false false false false nil nil nil false
		M.SET k nx keepttl => k false nil true true false false nil nil nil false
		M.SET k NX XX => ERR syntax error
		M.SET k EX => ERR syntax error
		M.SET k EX x => ERR seconds is not an integer or out of range
		M.SET => ERR wrong number of arguments for 'm.set' command
		M.POSITIONAL k EX => ERR syntax error
		COMMAND GETKEYS M.SET k GET STORE t => [k t]
		COMMAND DOCS M.SET => ...seconds...KEEPTTL...
		M.ONCE EX 1 TAG a TAG b => 1 a+b
		M.ONCE EX 1 EX 1 => ERR syntax error
		M.ONCE EX x => ERR bad
		M.ONCE N x => ERR bad n
		M.ONCE N => ERR missing
		M.READ seconds EX 3 => 3
		M.READ "" => ERR ...the command has no option ''...
		M.TYPO EX 3 => ERR ...the command has no option 'second', only seconds, keepttl...
		M.WRITE => ERR ...options are read-only...
		M.KEEP EX 1 => 0
		M.KEEP EX 2 => ERR ...the options have expired...
		M.NEST EX 1 => [2 1]
		M.ALL EX 4 => 8`)
}

func TestInvalidOptions(t *testing.T) {
	c := serve(t)
	for options, want := range map[string]string{
		"'[NX]'":                  "options must be a table",
		"{'[NX]', nil, '[XX]'}":   "options must be a list of strings",
		"{''}":                    "unexpected end",
		"{'[NX', ']'}":            "unexpected end",
		"{'value'}":               "must begin with a token",
		"{'NX'}":                  "neither values nor optional tokens",
		"{'[A key]'}":             "used twice",
		"{'[NX]', '[NX|XX]'}":     "the name nx is used twice",
		"{'[ALL]', '[SOME all]'}": "the name all is used twice",
	} {
		c.Want("ERR ..."+want+"...", "FUNCTION LOAD",
			callerHead+"module.command{syntax = 'M.A key', options = "+options+", callback = module.db}")
	}
}

func TestNumbersInText(t *testing.T) {
	c := serve(t)
	c.Want("m", "FUNCTION LOAD", callerHead+`module.command{syntax = 'M.INT s', callback = function(s) return module.integer(s) end}
		module.command{syntax = 'M.ADD a b [MIN min] [MAX max]', callback = function(...) return module.add_floats(...) end}`)
	c.play(`M.INT -9223372036854775808 => -9223372036854775808
		M.ADD 0.1 0.2 => 0.3
		M.ADD 9007199254740992 1 MIN -inf MAX inf => 9007199254740993
		M.ADD 1 1 MIN 2 MAX 2 => 2
		M.ADD 0 1e-30 MAX 0 => nil`)
	for _, text := range strings.Fields(`9223372036854775808 007 +1 0x10 1.0 -0 ""`) {
		c.Want("nil", "M.INT "+text)
	}
	for _, call := range []string{"1 1 MIN 3", "1 1 MAX 1", "1 1 MAX x", `1 1 MIN ""`, "x 1", "1 inf", "1e4932 1e4932", "nan 1"} {
		c.Want("nil", "M.ADD "+call)
	}
}

func TestGuideOfOptions(t *testing.T) {
	c, guide := serve(t), blocks(t, "modules.md")
	c.Want("ring", "FUNCTION LOAD", guide[0]+guide[2])
	c.play(`RING.CREATE r => OK
		RING.PUSH r 1 2 => 2
		RING.CLEAR r EX 100000 WITHCOUNT => 2
		RING.CLEAR r KEEPTTL => OK
		PERSIST r => 1`)
}
