package modules

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/scripting/project"
	"github.com/evald/evald/tests/testutil/proctest"
)

const callerHead = "#!lua name=m\nlocal module = redis.register_module{}\n"

func TestCallerAndWriteKeys(t *testing.T) {
	c := serve(t)
	c.Want("m", "FUNCTION LOAD", callerHead+`local T = module.type{name = 't'}
		module.command{syntax = 'M.WHO', callback = function() return {module.db(), module.user()} end}
		module.command{syntax = 'M.PUT to:writekey [ALSO other:key]', callback = function(to) T.create(to) return 1 end}`)
	c.play(`M.WHO => [0 default]
		EVAL "redis.call('SELECT', 2) return redis.call('M.WHO')" 0 => [2 default]
		COMMAND GETKEYSANDFLAGS M.PUT w => [[w [RW update]]]
		ACL SETUSER ann on nopass +@all %W~w %R~r => OK
		AUTH ann x => OK
		SELECT 3 => OK
		M.WHO => [3 ann]
		M.PUT w => 1
		M.PUT r => NOPERM...
		M.PUT w ALSO w => NOPERM...`)
}

func TestGlobMatch(t *testing.T) {
	c := serve(t)
	c.Want("m", "FUNCTION LOAD", callerHead+`module.command{syntax = 'M.MATCH p s', callback = function(p, s) return module.match(p, s) end}`)
	c.play(`M.MATCH h[a-e]l*? hello => 1
		M.MATCH h[^e]* hello => 0
		M.MATCH * "" => 1`)
	long := strings.Repeat("a", 10_000)
	c.Want("ERR ...pattern is too long...", "M.MATCH", "*"+long, long)
}

func TestInfoCounters(t *testing.T) {
	c := serve(t)
	const source = callerHead + `local calls, sum = module.counter{name = 'calls'}, module.counter{name = 'sum'}
		module.command{syntax = 'M.ADD n:number', callback = function(n) sum(n) calls() end}`
	c.Want("m", "FUNCTION LOAD", source)
	c.play(`M.ADD 5 => nil
		M.ADD -1 => ERR ...a counter takes an integer...
		M.ADD 0.5 => ERR ...a counter takes an integer...`)
	c.Want("ERR...", "FUNCTION LOAD REPLACE", source+" error()")
	c.Want("m", "FUNCTION LOAD REPLACE", source+" calls()")
	c.Want("...counters_m:calls=1,sum=5\r\n...", "INFO modules")
	c.Try("FUNCTION DELETE m")
	c.Want("m", "FUNCTION LOAD", source)
	c.Want("...counters_m:calls=0,sum=0\r\n...", "INFO modules")
}

func TestInvalidTopLevelCalls(t *testing.T) {
	c := serve(t)
	for code, want := range map[string]string{
		"module.command{syntax = 'M.A key', flags = {'fifo'}}":               "needs the flag 'blocking'",
		"module.command{syntax = 'M.A key:writekey', flags = {'no-writes'}}": "cannot have a writekey",
		"module.counter{name = 'a,b'}":                                       "name must be",
		"module.counter{name = 'a'} module.counter{name = 'a'}":              "already exists",
		"module.user()": "cannot be called in a library's top level",
	} {
		c.Want("ERR ..."+want+"...", "FUNCTION LOAD", callerHead+code)
	}
}

// A new module must not take the name of another's type, commands or ACL category.
func TestNewModulesCoexist(t *testing.T) {
	c, dir := serve(t), t.TempDir()
	categories := strings.Fields(strings.Trim(c.Try("ACL CAT"), "[]"))
	for _, name := range append(categories, "one", "two", "_x", "zset", "none", "TS", strings.Repeat("n", 40), strings.Repeat("n", 41)) {
		_, err := project.CreateModule(filepath.Join(dir, name))
		check(t, err)
		source, err := os.ReadFile(filepath.Join(dir, name, name+".lua"))
		check(t, err)
		c.Want(name, "FUNCTION LOAD", string(source))
	}
	for _, name := range categories {
		if strings.Contains(" "+c.Try("ACL CAT", name)[1:], " "+name+".push") {
			t.Errorf("the module %s has joined the built-in category", name)
		}
	}
	c.play(`TWO.CREATE a => OK
		TYPE a => two
		TS.CREATE b => OK
		TYPE b => TSDB-TYPE`)
}

func TestKillRollsBackACommand(t *testing.T) {
	c := serve(t)
	c.Want("m", "FUNCTION LOAD", callerHead+`local T = module.type{name = 't'}
		module.command{syntax = 'M.SPIN key', callback = function(key) T.create(key) while true do end end}`)
	c.Try("CONFIG SET busy-reply-threshold 1")
	spinner := dial(t, c.Addr)
	spinner.Send("M.SPIN k")
	proctest.Await(t, "FUNCTION KILL", func() bool { return c.Try("FUNCTION KILL") == "OK" })
	spinner.Receive()
	c.Want("0", "EXISTS k")
}
