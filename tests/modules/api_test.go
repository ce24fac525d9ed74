package modules

import (
	_ "embed"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/evald/evald/scripts/modules"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testtier"
)

//go:embed testdata/lab.lua
var lab string

// blocks returns the code blocks of a page.
func blocks(t *testing.T, page string) (list []string) {
	text, err := os.ReadFile("../../docs/build/" + page)
	check(t, err)
	for _, m := range regexp.MustCompile("(?s)```\\w*\n(.*?)```").FindAllStringSubmatch(string(text), -1) {
		list = append(list, m[1])
	}
	return list
}

func TestGuides(t *testing.T) {
	c, guide := serve(t), blocks(t, "modules.md")
	ring := guide[0]
	template, err := os.ReadFile("../../scripting/project/module/NAME.lua")
	if strings.ReplaceAll(string(template), "NAME", "ring") != ring || strings.Count(ring, "\n") >= 100 {
		t.Error("the example must be that of evald new --module, in under 100 lines", err)
	}
	playGuide(c, []string{ring, guide[1] + guide[3] + blocks(t, "probabilistic.md")[0]})
	second := regexp.MustCompile("local Ring = .*").ReplaceAllLiteralString(ring, guide[4]) +
		"module.command{syntax = 'SUM key', flags = {'no-writes'}, callback = function(k) return {double = Ring.open(k).sum} end}"
	c.Want("ring", "FUNCTION LOAD REPLACE", second)
	c.play(`COPY temps read => 1
		SUM read => 21.5
		RING.PUSH temps 0 => 2
		SUM temps => 21.5`)
	proctest.Await(t, "the conversion", func() bool { return strings.Contains(c.Try("INFO modules"), "conversion=done") })
	c.play(`FUNCTION ROLLBACK ring => ...
		INFO modules => ...type_ring:library=ring,version=1,unreadable_version=2...
		RING.MEAN read => ERR the value has version 2 of type ring...
		FUNCTION ROLLBACK ring 2 => 2
		RING.MEAN read => 21.5`)
}

func TestGuidesOfStepwiseUpgrades(t *testing.T) {
	c, guide, tables := serve(t), blocks(t, "modules.md"), blocks(t, "module-tables.md")
	c.Want("ring", "FUNCTION LOAD", guide[0])
	c.Want("board", "FUNCTION LOAD", tables[0])
	c.Want("OK", "RING.CREATE r SIZE 25000")
	c.fillWith("call('RING.PUSH', 'r', 2) if i <= 3000 then call('BOARD.ADD', 'b', 'm' .. i, i, 0) end", 25000)
	c.Want("ring", "FUNCTION LOAD REPLACE", strings.Replace(guide[0], "version = 1, fields = {'size', 'first', 'count'}",
		guide[5]+"version = 2, fields = {'size', 'first', 'count', 'sum'}", 1)+
		"module.command{syntax = 'SUM key', callback = function(k) return Ring.open(k).sum end}")
	c.Want("board", "FUNCTION LOAD REPLACE", strings.Replace(tables[0], "tables = {",
		tables[2]+"version = 2, tables = {scores = {columns = {'member:string', 'scores:numbers'}, key = 'member'},", 1)+
		"module.command{syntax = 'MOVED key', callback = function(k) local b = Board.open(k) return {b.rows:count(), b.scores:count()} end}")
	c.play("SUM r => 50000\nMOVED b => [0 3000]")
}

func TestLayoutOutlivesTheLibrary(t *testing.T) {
	s, c := serveOnDisk(t)
	ring := blocks(t, "modules.md")[0]
	c.Want("ring", "FUNCTION LOAD", ring)
	c.play("RING.CREATE r => OK\nFUNCTION FLUSH => OK")
	check(t, s.Restart())
	c = dial(t, s.Addr())
	c.Want("ERR Type ring would misread...", "FUNCTION LOAD", strings.Replace(ring, "'size', 'first'", "'first', 'size'", 1))
	c.Want("ring", "FUNCTION LOAD", ring)
}

func TestSubcommandsAndOptionalKeys(t *testing.T) {
	c := serve(t)
	const box = `#!lua name=box
		local module = redis.register_module{category = 'box'}
		local function ok() return module.OK end
		module.command{syntax = 'BOX|PUT key [NX|XX] [AS name] [STORE to:key] [TAG a b:int64]...', callback = ok}
		module.command{syntax = 'BOX|GET key by:MIN|MAX', flags = {'no-writes'}, callback = ok}`
	c.Want("box", "FUNCTION LOAD", box)
	c.play(`COMMAND GETKEYS BOX PUT k AS store STORE to => [k to]
		COMMAND INFO box|get => [[box|get 4 ...
		COMMAND DOCS box|put => ...type oneof...token NX...name to type key...key_spec_index 1...token TAG...multiple_token...
		ACL SETUSER u on nopass ~k +@all -box|get => OK
		ACL SETUSER v on nopass ~k +@all -box => OK`)
	c.Want("box", "FUNCTION LOAD REPLACE", box+" ")
	c.play(`AUTH u x => OK
		BOX PUT k AS store => OK
		BOX PUT k STORE other => NOPERM...
		BOX GET k min => NOPERM...
		AUTH v x => OK
		BOX PUT k => NOPERM...`)
}

func TestKeysSettingsAndRulesOutliveTheLibrary(t *testing.T) {
	s, c := serveOnDisk(t)
	ring := blocks(t, "modules.md")[0]
	c.Want("ring", "FUNCTION LOAD", ring)
	c.Want("lab", "FUNCTION LOAD", lab)
	c.play(`MODULE LIST => ...[name ring ver 1 ...
		COMMAND DOCS ring.push => ...module ring...name sample type double...
		CONFIG SET ring.size 0 => ERR...between 1 and...
		CONFIG SET ring.other 1 => ERR Unknown option...
		CONFIG SET ring.size 500 => OK
		CONFIG REWRITE => OK
		ACL SETUSER u on nopass ~* +@all -@ring -lab => OK
		RING.CREATE r => OK
		RING.PUSH r 7 => 1
		APPEND r x => WRONGTYPE...
		BF.ADD r x => WRONGTYPE Operation against a key holding the wrong kind of value
		FUNCTION DELETE ring => OK`)
	check(t, s.Restart())
	c = dial(t, s.Addr())
	c.Want("OK", "RESTORE copy 0", c.Try("DUMP r"))
	c.play(`DEL r => 1
		SCAN 0 TYPE ring => [0 [copy]]
		MEMORY USAGE copy => 4...
		INFO => ...name="ring.size",reason="no library declares it"...`)
	c.Want("ring", "FUNCTION LOAD", ring)
	c.play(`RING.MEAN copy => 7
		CONFIG GET ring.* => [ring.size 500]
		INFO => ...set_aside:0...
		AUTH u x => OK
		RING.MEAN copy => NOPERM...
		LAB k '' => NOPERM...
		LAB.WAIT k '' => nil`)
}

func TestBuffersAndReplies(t *testing.T) {
	c := serve(t)
	c.Want("lab", "FUNCTION LOAD", lab)
	c.play(`LAB k "b:resize(8) b:set_i32(0, -2) return {b:u8(0), b:u16(0), b:u32(0), b:i32(0)}" => [254 65534 4294967294 -2]
		LAB k "b:set_f32(4, 0.5) b:set_bit(1, false) b:set_bit(0, true) return {b:f32(4) * 2, b:u8(0), b:bit(1)}" => [1 253 0]
		LAB k "b:set_u64(0, 2^31 - 1, 2^32 - 1) return {int64 = {b:u64(0)}}" => 9223372036854775807
		LAB k "b:set('abcabc') return {b:find('b', 2), b:read(4), module.null, {ordered = {'z', 1}}}" => [4 bc nil [z 1]]
		LAB k "return {module.xor64(1, 2, module.mul64(0, 2^31, module.add64(0, 3, 0, 3)))}" => [2 2]
		LAB k "return ('%x%x'):format(module.xxh3('', 0, 0))" => 2d06800538d394c2
		LAB k "redis.call('EXPIRE', key, 99) b:resize(5000) redis.call('LAB', key, 'v.n = 4') return v.n" => 4
		LAB k "return {T.create(key).n, b:size(), redis.call('PERSIST', key)}" => [0 0 1]
		LAB k "v:delete() return redis.call('EXISTS', key)" => 0`)
}

func TestBadUseChangesNothing(t *testing.T) {
	testtier.Slow(t)
	c := serve(t)
	c.Want("lab", "FUNCTION LOAD", lab)
	c.Want("OK", "CONFIG SET script-max-memory 8mb max-unit-bytes 1mb")
	for _, size := range []string{"8", "4000"} {
		c.Want("nil", "LAB k", "kept.v, kept.b, v.n = v, b, 0 b:resize("+size+")")
		before := c.Try("DUMP k")
		for code, want := range map[string]string{
			"b:u32(b:size() - 3)": "out of range", "b:set_u8(-1, 0)": "not an integer", "b:u8(0/0)": "not an integer",
			"b:set_u8(0, 256)": "from 0 to 255", "b:write(b:size(), 'x')": "out of range", "b:read(0, 2^50)": "out of range",
			"b:probe(1, 2^40, 0, 0, 0, 0)": "out of range", "b.u8(v, 0)": "buffer expected", "v:buffer(0)": "from 1",
			"v.m = 1": "no field 'm'", "v.n = 'x'": "takes a number", "kept.b:u8(0)": "expired", "return kept.v.n": "expired",
			"return kept.v.size": "expired", "kept.v.size = #key": "expired", "v.size = key": "takes a number",
			"redis.call('DEL', key) v.size = #key": "deleted",
			"v:delete() b:size()":                  "deleted", "redis.call('SET', key, 1) return v.n": "WRONGTYPE",
			"b:resize(2^40)": "2 GB", "b:resize(2^30)": "script-max-memory", "b:set(('x'):rep(1.1e6))": "max-unit-bytes",
			"for i = 2, 1e9 do v:buffer(i):resize(99) end": "max-", "module.block(1)": "'blocking'", "module.type{}": "loaded",
		} {
			code = "v.n = 9 b:set_u8(0, 1) " + code
			c.Want("..."+want+"...", "LAB k", code)
			c.Want("..."+want+"...", `EVAL "return redis.pcall('LAB', 'k', ARGV[1])" 0`, code)
		}
		for _, code := range []string{"v.n = 1", "b:set_u8(0, 1)", "b:resize(0)", "b:set('')", "b:write(0, 'x')", "v:delete()",
			"b:set_bit(0, true)", "b:probe(1, 8, 0, 0, 0, 0, true)", "T.create(key)", "module.notify('x', key)"} {
			c.Want("...read-only...", "LAB.READ k", code)
			c.Want("...read-only...", "LAB.SOURCE k", code)
		}
		c.Want("...read-only...", "LAB.SOURCE k", "redis.call('DEL', 'other') b:size() v.size = #key")
		if c.Try("DUMP k") != before {
			t.Error("the value has changed")
		}
	}
	c.Want("nil", "LAB k 'v.n = 13'")
	c.Want("ERR Bad data format...too long", "RESTORE k 0", c.Try("DUMP k"), "REPLACE", "NOATTRIBUTES")
	c.Want("...ReJSON-RL already exists", "FUNCTION LOAD", "#!lua name=j\nredis.register_module{}.type{name = 'ReJSON-RL'}")
	c.Want("...lab-value already exists", "FUNCTION LOAD", "#!lua name=j\nredis.register_module{}.type{name = 'lab-value'}")
	c.play(`CONFIG SET script-max-memory 1gb maxmemory 50mb => OK
		BF.RESERVE big 0.01 100000000 => OOM...
		BF.RESERVE big 1e-300 1000000000 => ERR cannot allocate...
		CMS.INITBYDIM big 9999999999 9999999999 => ERR cannot allocate...
		TOPK.RESERVE big 9999999999 => ERR cannot allocate...
		EVAL_RO "return redis.call('BF.ADD', 'big', 1)" 0 => ERR Write commands...
		KEYS * => [k]
		ACL SETUSER u on nopass ~mine %R~shared +@cms => OK
		AUTH u x => OK
		CMS.MERGE mine 1 secret => NOPERM...
		CMS.MERGE shared 1 mine => NOPERM...
		CMS.MERGE mine 1 shared => CMS: key does not exist`)
}

func TestBlockingAndEvents(t *testing.T) {
	c := serve(t)
	c.Want("lab", "FUNCTION LOAD", lab)
	waiter, listener := dial(t, c.Addr), dial(t, c.Addr)
	listener.Try("SUBSCRIBE __keyspace@0__:k")
	c.play(`CONFIG SET notify-keyspace-events Kd => OK
		LAB.WAIT k "module.notify('undone', key) module.block(0.001)" => nil
		LAB.WAIT k "module.block(-1)" => ERR timeout is negative
		EVAL "return redis.call('LAB.WAIT', 'k', 'module.block(0)')" 0 => nil
		EXISTS k => 0`)
	waiter.Send("LAB.WAIT k", "v.n = v.n - 2 return v.n >= 0 and v.n or module.block(0)")
	proctest.Await(t, "a blocked client", func() bool { return c.Number("blocked_clients") == 1 })
	c.play(`LAB k "v.n = 1" => nil
		LAB k "v.n = v.n + 6 module.notify('raised', key)" => nil`)
	if got := proctest.Text(waiter.Receive()) + proctest.Text(listener.Receive()); got != "5[message __keyspace@0__:k raised]" {
		t.Error(got)
	}
	c.Want("OK", "CONFIG SET busy-reply-threshold 1")
	waiter.Send("LAB.WAIT k", "while v.n == 0 do end module.block(0)")
	proctest.Await(t, "a blocked client", func() bool { return strings.Contains(c.Try("INFO"), "blocked_clients:1") })
	c.Send("DEL k")
	admin := dial(t, c.Addr)
	proctest.Await(t, "the endless second run", func() bool { return admin.Try("FUNCTION KILL") == "OK" })
	if got := proctest.Text(c.Receive()) + proctest.Text(waiter.Receive()); !strings.HasPrefix(got, "1ERR Script killed") {
		t.Error(got)
	}
}

func TestScriptsGetTheSameErrors(t *testing.T) {
	c := serve(t)
	c.Want("OK", "SET s x")
	for _, line := range []string{"BF.ADD s a", "BF.RESERVE b 5 5"} {
		c.Want(c.Try(line), "EVAL 'return redis.pcall(unpack(ARGV))' 0 "+line)
	}
}

func TestLibrariesHideBundledCommands(t *testing.T) {
	c := serve(t)
	empty := c.Try("FUNCTION DUMP")
	c.Want("OK", "ACL SETUSER u on nopass ~* +@all -@bloom")
	c.Want("old", "FUNCTION LOAD", "#!lua name=old\nredis.register_command{name = 'bf.add', callback = function() return 'mine' end}")
	c.play(`BF.ADD k a => mine
		EVAL "return redis.call('BF.MADD', 'k', 'a')" 0 => [1]
		FUNCTION FLUSH => OK
		BF.ADD k a => 0
		ACL DRYRUN u BF.ADD k a => ...no permissions...
		FUNCTION LIST => []`)
	if c.Try("FUNCTION DUMP") != empty {
		t.Error("FUNCTION DUMP has the bundled modules")
	}
	for _, name := range strings.Fields(`bloom cuckoo cms topk tdigest timeseries timeseries_aggregate timeseries_links timeseries_rdb
		timeseries_rules timeseries_parse timeseries_write timeseries_read`) { // they need no privilege
		c.Want(name, "FUNCTION LOAD", modules.Source(name))
	}
	c.play(`BF.EXISTS k a => 1
		CONFIG SET bf-initial-size 7 => OK
		BF.ADD seven a => 1
		BF.INFO seven CAPACITY => [7]`)
}

func TestRulesApplyToCommandsThatHideBundledOnes(t *testing.T) {
	c := serve(t)
	rules := []struct{ rules, call, want string }{
		{"+@all -@bloom", "BF.ADD", "...no permissions..."},
		{"+@all -@bloom", "BF.EXISTS", "...no permissions..."},
		{"+@all -@read", "BF.EXISTS", "...no permissions..."},
		{"+@all -@admin", "FT.CONFIG", "...no permissions..."},
		{"+@all -@json", "JSON.GET", "...no permissions..."},
		{"+@bloom", "BF.ADD", "OK"},
		{"+@all -@bloom +bf.add", "BF.ADD", "OK"},
		{"+@all -@cuckoo", "BF.ADD", "OK"},
	}
	for i, r := range rules {
		c.Want("OK", fmt.Sprint("ACL SETUSER before", i, " ~* ", r.rules))
	}
	c.Want("OK", "ACL SETUSER subcommand +@all -ft.config|set")
	c.Want("own", "FUNCTION LOAD", `#!lua name=own
		local function hide(name) redis.register_command{name = name, flags = {'no-writes'}, callback = function() end} end
		hide('bf.exists') hide('ft.config') hide('json.get')
		redis.register_module{}.command{syntax = 'BF.ADD key', callback = function() end}`)
	for i, r := range rules {
		c.Want("OK", fmt.Sprint("ACL SETUSER after", i, " ~* ", r.rules))
		c.Want(r.want, fmt.Sprint("ACL DRYRUN before", i), r.call, "k")
		c.Want(r.want, fmt.Sprint("ACL DRYRUN after", i), r.call, "k")
	}
	c.play(`ACL DRYRUN subcommand FT.CONFIG set => ...no permissions...
		COMMAND INFO bf.add => ...@bloom...`)
}

func TestFilesWithALibrarysType(t *testing.T) {
	testtier.Slow(t)
	bin, dir, from, to := proctest.Build(t), t.TempDir(), serve(t), serve(t)
	from.Want("lab", "FUNCTION LOAD", lab)
	from.Want("nil", "LAB k 'v.n = 5'")
	proctest.Tool(t, bin, "", "export", "--addr", from.Addr, "--rdb", dir+"/dump.rdb")
	to.Want("lab", "FUNCTION LOAD", lab)
	proctest.Tool(t, bin, "", "import", "--replace", "--to", to.Addr, dir+"/dump.rdb")
	to.play("KEYS * => [k]\nLAB k 'return v.n' => 5")
	dial(t, redistest.StartServer(t, bin, "--dir", dir)).Want("5", "LAB k 'return v.n'")
}

func TestExportOfATypeThatRedisLacks(t *testing.T) {
	bin, c := proctest.Build(t), serve(t)
	c.Want("ring", "FUNCTION LOAD", blocks(t, "modules.md")[0])
	c.play("RING.CREATE r SIZE 2 => OK\nBF.ADD f a => 1")
	args := []string{"export", "--for", "redis", "--addr", c.Addr, "--rdb", t.TempDir() + "/dump.rdb"}
	proctest.Tool(t, bin, `!"r"`, args...)
	out, err := proctest.Command(bin, append(args, "--skip-unsupported")...).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "left out 1 key ") || !strings.Contains(string(out), ": 1 keys") {
		t.Errorf("%v: %s", err, out)
	}
}

// A call has a shortcut for short texts, which pcall avoids.
func TestStrictNumber(t *testing.T) {
	c := serve(t)
	c.Want("lab", "FUNCTION LOAD", lab)
	for text, want := range map[string]string{"12": "12", "-1.5e1": "-15", "0x10": "16", "inf": "inf", strings.Repeat("0", 900) + "7": "7",
		"": "nil", " 1": "nil", `1\n`: "nil", `1\0002`: "nil", "nan": "nil", "1x": "nil", strings.Repeat("0", 900) + " ": "nil"} {
		c.Want("["+want+" "+want+"]", "LAB k",
			"local s = '"+text+"' local x, _, y = module.number(s), pcall(module.number, s) return {tostring(x), tostring(y)}")
	}
}
