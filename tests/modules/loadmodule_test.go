package modules

// Modules that the configuration loads.

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

const tally = `#!lua name=tally
local module = redis.register_module{name = 'tally', version = 7, category = 'tally'}
local step = module.parameter{name = 'step-size', type = 'integer', default = 1, min = 1}
local loud = module.parameter{name = 'loud', type = 'boolean', default = false}
local Tally = module.type{name = 'the-tally', fields = {'sum', 'calls'}, rdb = {
  save = function(v, write) write('ii', v.sum, v.calls) end,
  load = function(v, read) v.sum, v.calls = read('ii') end,
}}
module.command{syntax = 'TALLYUP key', callback = function(key)
  local v = Tally.open(key) or Tally.create(key)
  v.sum, v.calls = v.sum + step(), v.calls + 1
  return v.sum
end}
module.command{syntax = 'TALLYTEXT', flags = {'no-writes', 'run-as-owner'}, callback = function() return 'first' end}
`

func edited(old, text string) string { return strings.Replace(tally, old, text, 1) }

func writeIn(t *testing.T, dir, name, text string) string {
	path := filepath.Join(dir, name)
	check(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestLoadmodule(t *testing.T) {
	bin, dir := proctest.Build(t), t.TempDir()
	file := writeIn(t, dir, "tally.lua", tally)
	users := writeIn(t, dir, "users.acl", "user ann on nopass ~* +@tally\nuser bob on nopass ~* +tallyup\n")
	conf := writeIn(t, dir, "evald.conf", "aclfile "+users+"\nloadmodule "+file+" STEP_SIZE 5 loud true\n")
	n := proctest.StartNode(t, bin, "--config", conf)
	c := conn{n.Dial()}
	c.play(`TALLYUP k => 5
		CONFIG GET tally.loud => [tally.loud yes]
		ACL DRYRUN ann TALLYTEXT => OK
		ACL DRYRUN bob TALLYUP k => OK
		ACL DRYRUN bob TALLYTEXT => ...no permissions...
		MODULE LIST => ...[name tally ver 7 path ` + file + ` args [STEP_SIZE 5 loud true]]]
		FUNCTION LIST => []
		FUNCTION LIST LOADED => [[library_name tally ...
		FUNCTION LIST LOADED LIBRARYNAME lock* => []
		FUNCTION LIST ALL LIBRARYNAME lock* => [[library_name lock...
		FUNCTION FLUSH => OK
		FUNCTION DELETE tally => ERR Library 'tally' comes from loadmodule...
		INFO memory => ...number_of_libraries:0...
		CONFIG SET tally.step-size 10 => OK
		CONFIG REWRITE => OK`)
	c.Want("ERR Library 'tally' comes from loadmodule...", "FUNCTION LOAD REPLACE", edited("first", "other"))
	c.Want("tally", "FUNCTION LOAD REPLACE", tally)
	if dump := c.Try("FUNCTION DUMP"); strings.Contains(dump, "tally") {
		t.Errorf("FUNCTION DUMP has the module: %q", dump)
	}
	c.Want("OK", "FUNCTION RESTORE", c.Try("FUNCTION DUMP"), "FLUSH")
	c.Want("15", "TALLYUP k")

	for i, text := range []string{"second", "first"} { // a single server also goes back
		writeIn(t, dir, "tally.lua", edited("first", text))
		n.Restart()
		conn{n.Dial()}.play(fmt.Sprintf("TALLYTEXT => %s\nTALLYUP k => %d\nACL DRYRUN ann TALLYUP k => OK\nINFO => ...set_aside:0...",
			text, 25+10*i))
	}
	n.Kill()
	writeIn(t, dir, "tally.lua", edited("{'sum', 'calls'}", "{'calls', 'sum'}"))
	proctest.Tool(t, bin, "!tally.lua: Type the-tally would misread its stored values",
		"serve", "--config", conf, "--dir", n.Dir, "--addr", n.Addr)
	writeIn(t, dir, "tally.lua", tally)
	n.Restart()
	n.Dial().Want("45", "TALLYUP k")
}

func TestLoadmoduleLineIsRemoved(t *testing.T) {
	n := proctest.StartNode(t, proctest.Build(t))
	n.Dial().Want("tally", "FUNCTION LOAD", edited("first", "deployed"))
	n.Restart("--set", "loadmodule="+writeIn(t, t.TempDir(), "a tally.lua", tally))
	conn{n.Dial()}.play("TALLYTEXT => first\nTALLYUP k => 1\nFUNCTION LIST => []")
	n.Restart()
	conn{n.Dial()}.play("TALLYUP k => 2\nINFO => ...this node has no line for it...\nDEL k => 1")
	n.Restart()
	conn{n.Dial()}.play("TALLYUP k => ERR unknown command...\nINFO => ...set_aside:0...")
}

func TestLoadmoduleOptionIsRewritten(t *testing.T) {
	dir := t.TempDir()
	option := []string{"--set", "loadmodule=" + writeIn(t, dir, "tally.lua", tally) + " step-size 3"}
	n := proctest.StartNode(t, proctest.Build(t), "--config", writeIn(t, dir, "evald.conf", ""))
	for i, more := range [][]string{option, option, nil} {
		n.Restart(more...)
		conn{n.Dial()}.play(fmt.Sprint("CONFIG REWRITE => OK\nTALLYUP k => ", 3+3*i, "\nINFO => ...set_aside:0..."))
	}
	if text, _ := os.ReadFile(filepath.Join(dir, "evald.conf")); strings.Count(string(text), "loadmodule") != 1 {
		t.Errorf("the file has\n%s", text)
	}
}

func TestLoadmoduleOptionsAddUp(t *testing.T) {
	dir := t.TempDir()
	const user = `#!lua name=user
		local shared = redis.require('tally')
		redis.register_module{name = 'user'}.command{syntax = 'USERTEXT', callback = function() return shared.text end}`
	n := proctest.StartNode(t, proctest.Build(t), "--set", "loadmodule="+writeIn(t, dir, "tally.lua", tally+"redis.export{text = 'shared'}"),
		"--set", "loadmodule="+writeIn(t, dir, "user.lua", user))
	conn{n.Dial()}.play("TALLYTEXT => first\nUSERTEXT => shared")
	n.Restart()
	conn{n.Dial()}.play("FUNCTION FLUSH => OK\nUSERTEXT => shared")
}

func TestDeployKnowsTheModuleOfAFile(t *testing.T) {
	bin, dir := proctest.Build(t), t.TempDir()
	n := proctest.StartNode(t, bin, "--in-memory", "--set", "loadmodule="+writeIn(t, t.TempDir(), "tally.lua", tally))
	writeIn(t, dir, "up.lua", "#!lua name=up\nredis.register_function('up', function(keys) return redis.call('TALLYUP', keys[1]) end)")
	proctest.Tool(t, bin, "deployed", "deploy", dir, "--to", n.Addr)
	n.Dial().Want("1", "FCALL up 1 k")
	writeIn(t, dir, "tally.lua", edited("first", "second"))
	proctest.Tool(t, bin, "!nothing has changed: ERR Library 'tally' comes from loadmodule", "deploy", dir, "--to", n.Addr)
}

func TestRefusedLayoutKeepsTheTriggers(t *testing.T) {
	const trigger = "redis.register_trigger{name = '%s', prefix = 'p', callback = function() redis.call('INCR', 'fired') end}"
	c := serve(t)
	c.Want("tally", "FUNCTION LOAD", tally+fmt.Sprintf(trigger, "old"))
	c.Want("1", "TALLYUP k")
	c.Want("ERR Type the-tally would misread...", "FUNCTION LOAD REPLACE",
		edited("'sum', 'calls'", "'calls', 'sum'")+fmt.Sprintf(trigger, "new"))
	c.play("TRIGGER LIST => [[name old ...\nSET p 1 => OK\nGET fired => 1")
}

func TestLoadmoduleStopsTheStart(t *testing.T) {
	bin, dir := proctest.Build(t), t.TempDir()
	good := writeIn(t, dir, "tally.lua", tally)
	const onlyFunction = "#!lua name=plain\nredis.register_function('f', function() end)"
	for line, want := range map[string]string{
		dir + "/none.lua":                         "line 1: loadmodule: .*none.lua: no such file",
		dir + "/other.so":                         "docs/build/replace-a-module.md",
		good + " size 1":                          "the module tally has no argument size; it has step-size, loud",
		good + " loud":                            "loud needs a value",
		good + " stepsize 0":                      "stepsize: .*between 1 and",
		writeIn(t, dir, "script.lua", "return 1"): "script.lua is no library",
		writeIn(t, dir, "broken.lua", edited("local loud =", "local = ")): "broken.lua:4",
		writeIn(t, dir, "taken.lua", edited("TALLYTEXT", "GET")):          "Command get already exists",
		writeIn(t, dir, "plain.lua", onlyFunction):                        "exports nothing: load it with evald deploy",
		good + "\nloadmodule " + writeIn(t, dir, "copy.lua", tally):       "the library tally is already loaded from",
	} {
		proctest.Tool(t, bin, "!"+want, "serve", "--in-memory", "--addr", proctest.FreeAddr(t),
			"--config", writeIn(t, dir, "evald.conf", "loadmodule "+line))
	}
}

func TestLoadmoduleReadsFilesAsDeployDoes(t *testing.T) {
	dir := t.TempDir()
	writeIn(t, dir, "word.lua", "\ufefflocal word = 'included'\r\n")
	text := strings.Replace(edited("'first'", "word"), "\n", "\n--- @include \"word\"\n", 1)
	var wide []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"))) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	writeIn(t, dir, "TALLY.LUA", string(wide))
	conf := writeIn(t, dir, "evald.conf", "dir "+dir+"\nloadmodule TALLY.LUA\n")
	proctest.StartNode(t, proctest.Build(t), "--config", conf).Dial().Want("included", "TALLYTEXT")
}

// The RDB file has the values but not the module, as one from Redis does.
func TestLoadmodulePrecedesTheRDBFile(t *testing.T) {
	bin := proctest.Build(t)
	option := "loadmodule=" + writeIn(t, t.TempDir(), "tally.lua", tally)
	source := proctest.StartNode(t, bin, "--in-memory", "--set", option)
	source.Dial().Want("1", "TALLYUP k")
	for _, more := range [][]string{nil, {"--set", "appendonly=no", "--set", "save="}} {
		dir := t.TempDir()
		proctest.Tool(t, bin, "1 keys", "export", "--addr", source.Addr, "--rdb", filepath.Join(dir, "dump.rdb"))
		conn{proctest.StartNode(t, bin, append(more, "--dir", dir, "--set", option)...).Dial()}.play("TALLYUP k => 2\nFUNCTION LIST => []")
	}
}

func TestLoadmodulePrecedesTheAppendOnlyFile(t *testing.T) {
	dir := t.TempDir()
	writeIn(t, dir, "appendonly.aof", strings.Repeat("*2\r\n$7\r\nTALLYUP\r\n$1\r\nk\r\n", 2))
	n := proctest.StartNode(t, proctest.Build(t), "--dir", dir, "--set", "appendonly=yes",
		"--set", "loadmodule="+writeIn(t, t.TempDir(), "tally.lua", tally)+" step-size 5")
	conn{n.Dial()}.play("TALLYUP k => 15\nFUNCTION LIST => []")
}

func TestLoadmoduleOnAReplica(t *testing.T) {
	bin := proctest.Build(t)
	primary := proctest.StartNode(t, bin, "--in-memory")
	p := conn{primary.Dial()}
	p.Want("tally", "FUNCTION LOAD", edited("first", "deployed"))
	p.Want("1", "TALLYUP k")
	c := conn{proctest.StartNode(t, bin, "--set", "loadmodule="+writeIn(t, t.TempDir(), "tally.lua", tally)).Dial()}
	c.Do("REPLICAOF " + strings.Replace(primary.Addr, ":", " ", 1))
	c.Await("the-tally", "TYPE k")
	p.play("FUNCTION FLUSH => OK\nSET after 1 => OK")
	c.Await("1", "GET after")
	c.play("TALLYTEXT => first\nREPLICAOF NO ONE => OK\nTALLYUP k => 2")
}

func TestLoadmoduleInAGroup(t *testing.T) {
	testtier.Slow(t)
	g := proctest.NewCluster(t, proctest.Build(t), 3)
	start := func(i int, source string) {
		if g.Nodes[i] != nil {
			g.Nodes[i].Kill()
		}
		if source == "" {
			g.Start(t, i)
			return
		}
		dir := t.TempDir()
		module := writeIn(t, dir, "tally.lua", source)
		g.Start(t, i, "--config", writeIn(t, dir, "evald.conf", "user ann on nopass ~* +@tally\nloadmodule "+module))
	}
	lead := func(i int, text string) conn {
		t.Helper()
		g.AwaitWhole(t)
		proctest.Await(t, "the failover", func() bool {
			if g.Leader(t) == i {
				return true
			}
			_, _ = g.Do(i, "CLUSTER", "FAILOVER")
			return false
		})
		for node := range g.Nodes {
			g.Dial(t, node).Await("...[library_name tally ...return '"+text+"'...", "FUNCTION LIST LIBRARYNAME tally WITHCODE ALL")
		}
		c := conn{g.Dial(t, i)}
		c.Await(text, "TALLYTEXT")
		return c
	}
	for i := range g.Nodes {
		start(i, tally)
	}
	lead(0, "first").play("TALLYUP k => 1\nACL DRYRUN ann TALLYUP k => OK")
	start(1, edited("first", "second"))
	g.Nodes[1].AwaitLog(t, "once a node that has it is the leader")
	g.AwaitWhole(t)
	start(2, "")
	g.Nodes[2].AwaitLog(t, "this node has no line for it")
	lead(1, "second").play("TALLYUP k => 2\nACL DRYRUN ann TALLYUP k => OK")
	lead(0, "second").play("TALLYUP k => 3\nINFO => ...another node's file has replaced this text...")
	lead(2, "second").play("FUNCTION FLUSH => OK\nTALLYUP k => 4")
	start(1, edited("{'sum', 'calls'}", "{'calls', 'sum'}"))
	lead(1, "second").play("TALLYUP k => 5\nINFO => ...would misread its stored values...")
}

func TestLoadmoduleOnShards(t *testing.T) {
	testtier.Slow(t)
	dir := t.TempDir()
	file := writeIn(t, dir, "tally.lua", tally)
	conf := writeIn(t, dir, "evald.conf", "user ann on nopass ~* +@tally\nloadmodule "+file+" step-size 2\n")
	s := proctest.StartShards(t, proctest.Build(t), 2, 1, "--config", conf)
	for round, text := range []string{"first", "second"} {
		for shard, key := range []string{"b", "a"} {
			c := conn{s.DialLeader(t, shard)}
			c.Await(text, "TALLYTEXT")
			c.play(fmt.Sprintf("FUNCTION FLUSH => OK\nTALLYUP %s => %d\nACL DRYRUN ann TALLYTEXT => OK", key, 2+2*round))
		}
		if round == 0 {
			s.Nodes[0].Signal(os.Interrupt)
			<-s.Nodes[0].Done
			writeIn(t, dir, "tally.lua", edited("first", "second"))
			s.Start(t, 0)
			s.AwaitWhole(t)
		}
	}
}
