package app

// These tests compare evald check with a server: what it calls an error must fail there, and what it passes must load.

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/cli"
	"github.com/evald/evald/internal/wire/respclient"
	lint "github.com/evald/evald/scripting/check"
	"github.com/evald/evald/scripting/project"
	"github.com/evald/evald/scripting/types"
	"github.com/evald/evald/server"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

// agreement has a server, and a directory for the files that evald check reads.
type agreement struct {
	*testing.T
	conn      *respclient.Client
	addr, dir string
}

func newAgreement(t *testing.T) agreement {
	s, err := local(cli.LocalOptions{Addr: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	conn := respclient.New(s.Dial())
	t.Cleanup(func() { conn.Close() })
	return agreement{t, conn, s.Addr(), t.TempDir()}
}

func (a agreement) evald(args ...string) (out string, ok bool) {
	var text strings.Builder
	app := cli.App{In: strings.NewReader(""), Out: &text, Err: &text, RDB: rdbFormat(), Local: local, Commands: server.Commands,
		IsParameter: server.IsParameter, RedisVersion: server.RedisVersion}
	code := app.Run(a.Context(), append([]string{"evald"}, args...))
	return text.String(), code == 0
}

func (a agreement) write(name, source string) (path string) {
	path = filepath.Join(a.dir, name+".lua")
	if err := os.WriteFile(path, []byte(source), 0o600); err != nil {
		a.Fatal(err)
	}
	return path
}

// try loads a source, and then runs the script, or the function that has the library's name.
func (a agreement) try(source string) (load, run error) {
	if name := project.LibraryName(source); name != "" {
		if _, load = a.conn.Do("FUNCTION", "LOAD", "REPLACE", source); load == nil {
			_, run = a.conn.Do("FCALL", name, "1", "k", "1")
		}
	} else if _, load = a.conn.Do("SCRIPT", "LOAD", source); load == nil {
		_, run = a.conn.Do("EVAL", source, "1", "k", "1")
	}
	return load, run
}

// findings returns the errors and the warnings of each file in the directory.
func (a agreement) findings() (errs, warnings map[string]string) {
	errs, warnings = map[string]string{}, map[string]string{}
	out, _ := a.evald("check", "--json", "--severity", "unused=off", a.dir)
	for line := range strings.Lines(out) {
		var f struct {
			File    string
			Warning bool
		}
		switch {
		case json.Unmarshal([]byte(line), &f) != nil: // a summary
		case f.Warning:
			warnings[f.File] += line
		default:
			errs[f.File] += line
		}
	}
	return errs, warnings
}

// placed returns code as a script, a function, a library's top level, or a function that the top level calls.
func placed(where int, name, code string) string {
	const library = "#!lua name=%[1]s\n"
	const registration = library + "redis.register_function('%[1]s', function() end)\n"
	return fmt.Sprintf([]string{"-- %s\n%s\n", library + "redis.register_function('%[1]s', function(KEYS, ARGV)\n%[2]s\nend)\n",
		registration + "%[2]s\n", registration + "local function prepare()\n%[2]s\nend\nprepare()\n"}[where], name, code)
}

// featureTests run on Redis and on evald, in scripts and in functions.
const featureTests = `local unpack = table.unpack or unpack return unpack({1})
local unpack = unpack or table.unpack return unpack({1})
local unpack = table.unpack if not unpack then unpack = _G.unpack end return unpack({1})
local pack = table.pack or function(...) return {n = select('#', ...), ...} end return pack(1).n
local move = table.move if move then move({}, 1, 1, 1) end
local bits = rawget(_G, 'bit32') or bit return bits.band(1, 1)
local bits = bit or bit32 return bits.band(1, 1)
local api = rawget(_G, 'server') or redis return api.call('PING')
local has = type(table.move) == 'function' if has then table.move({}, 1, 1, 1) end
local ok = pcall(function() return utf8 end) if ok then return utf8.len('a') end
local ok, json = pcall(function() return require('cjson') end) return ok and json
local ok = pcall(function() local _ = jit.version end) return ok
if table.move then table.move({}, 1, 1, 1) end
if not table.move then return 0 end table.move({}, 1, 1, 1)
if table.move == nil then return 0 else return table.move({}, 1, 1, 1) end
if not table.getn then table.getn = function(t) return #t end end
if string.pack ~= nil then return string.pack('i', 1) end
if type(redis.setresp) == 'function' then redis.setresp(2) end
if redis.replicate_commands then redis.replicate_commands() end
if redis.REDIS_VERSION_NUM and redis.REDIS_VERSION_NUM >= 0x070000 then return 1 end
if redis.SERVER_NAME == 'valkey' then return redis.VALKEY_VERSION:len() end
if redis.register_function then return 1 end
if rawget(_G, 'utf8') then return utf8.len('a') end
if rawget(_G, 'dragonfly') then return dragonfly.randstr(4) end
if _VERSION == 'Lua 5.3' then return math.tointeger(1) end
if _VERSION ~= 'Lua 5.1' then return utf8.len('a') end
if _VERSION:find('5.4') then return math.type(1) end
if cjson.encode_empty_table_as_object then cjson.encode_empty_table_as_object(false) end
if not pcall(function() return bit end) then bit = {} end
if pcall(table.unpack, {}) then return table.unpack({}) end
return math.type and math.type(1)
return math.maxinteger or 2^53
return (table.unpack or unpack)({1})
return cjson.empty_array or {}
return type(coroutine.isyieldable)`

// mistakes look like feature tests, and fail.
const mistakes = `return table.unpak({1})
return redis.cal('PING')
return table.unpack({1})
local unpack = table.unpack or unpak return unpack({1})
local unpack = table.unpack or table.unpak return unpack({1})
local bits = bit32 or bit return bits.band(1, 1)
local bits = _G.bit32 or bit return bits.band(1, 1)
return type(jit) == 'table'
return pcall(require, 'cjson')
table.pack = table.pack or function(...) return {...} end
if not table.pack then table.pack = function(...) return {...} end end
if table.insert then table.inert({}, 1) end`

func TestFeatureTestsDeploy(t *testing.T) {
	a := newAgreement(t)
	for where := range 2 {
		for i, code := range strings.Split(featureTests, "\n") {
			name := fmt.Sprintf("p%d_%d", where, i)
			a.write(name, placed(where, name, code))
			if load, run := a.try(placed(where, name, code)); load != nil || run != nil {
				t.Errorf("%s: the server replies %v and %v, want no error", code, load, run)
			}
		}
	}
	a.write("top", placed(2, "top", "local lua = redis.lua local unpack = lua.table.unpack or lua.unpack unpack({})\n"+
		"if redis.REDIS_VERSION_NUM >= 0x070000 and redis.register_function then redis.log(redis.LOG_DEBUG, 'x') end"))
	for _, args := range [][]string{{"check", "--strict", a.dir}, {"deploy", "--to", a.addr, a.dir}} {
		out, ok := a.evald(args...)
		if warnings := strings.Count(out, "warning:"); !ok || warnings > 2 { // math.type after _VERSION:find, twice
			t.Errorf("evald %s, want success:\n%s", args, out)
		}
	}
}

func TestMistakesStayErrors(t *testing.T) {
	a, sources := newAgreement(t), map[string]string{}
	for where := range 3 {
		for i, code := range strings.Split(mistakes, "\n") {
			name := fmt.Sprintf("p%d_%d", where, i)
			sources[a.write(name, placed(where, name, code))] = placed(where, name, code)
		}
	}
	errs, _ := a.findings()
	for path, source := range sources {
		if load, run := a.try(source); errs[path] == "" || load == nil && run == nil {
			t.Errorf("%s\nthe server replies %v and %v, and check reports %q, want errors from both", source, load, run, errs[path])
		}
	}
}

func TestFirstLinesAgree(t *testing.T) {
	a := newAgreement(t)
	scripts := []string{"#!/usr/bin/env lua", "#!/usr/bin/lua", "#! lua", "# a note", "#", "#!", "#lua", " #!lua", "\n#!lua", "#!LUA",
		"#!lua5.1",
		"#!luajit", "#!js", "#!lua", "#!lua ", "#!lua\r", "#!lua\x00", "\ufeff#!lua", "\ufeff#!lua5", "\ufeff", "#!lua\tflags=no-writes\r",
		"#!lua flags=", "#!lua flags", "#!lua flags=,", "#!lua flags=no-writes,", "#!lua flags=no-writes, allow-oom", "#!lua flags=No-Writes",
		"#!lua FLAGS=no-writes", "#!lua flags=no-writes flags=allow-oom", `#!lua flags="no-writes"`, `#!lua "flags=no\x2dwrites"`,
		`#!lua flags="no-writes`, "#!lua 'flags=no-writes'x", "#!lua\u00a0flags=no-writes", "#!lua flags=run-as-owner", "#!lua flags=check-keys",
		"#!lua -- a note", "#!lua max-runtime=5000", "#!lua max-runtime=0", "#!lua max-memory=1mb", "#!lua function=f", "#!lua name="}
	libraries := []string{"#!lua name=a", "#!LUA NAME=a", "#!lua name='a'\r", "\ufeff#!lua name=a", "#! lua name=a", "#!js name=a",
		"#!/usr/bin/env lua name=a", "#!lua name=a-b", "#!lua name=a name=b", "#!lua name=a flags=no-writes", "#!lua name='a",
		"#!lua name=a -- x",
		"#!lua name = a", "#!lua", "# name=a", "#!lua name=é"}
	agree := func(source string, load ...string) {
		path := a.write("first", source)
		sent, refusal := project.ReadSource(path) // as evald deploy does
		if refusal == nil {
			_, refusal = a.conn.Do(append(load, sent)...)
		}
		if out, ok := a.evald("check", path); ok != (refusal == nil) {
			t.Errorf("%q: the server replies %v, and check prints\n%s", source, refusal, out)
		}
	}
	for _, line := range scripts {
		agree(line+"\nreturn 1", "SCRIPT", "LOAD")
	}
	agree("#!lua", "SCRIPT", "LOAD")
	agree("#!lua\rreturn 1\r", "SCRIPT", "LOAD")
	for _, line := range libraries {
		agree(line+"\nredis.register_function('a', function() end)", "FUNCTION", "LOAD", "REPLACE")
	}
}

// luaGenerator writes programs whose conditions are all feature tests, so that check can know which statements run.
type luaGenerator struct {
	*rand.Rand
	atTop bool // prefer what a library's top level may use
}

func (g luaGenerator) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

// function returns the name of a function that accepts the argument '1', or a name that does not exist.
func (g luaGenerator) function() string {
	switch n := g.IntN(20); {
	case g.atTop && n > 2:
		return g.pick("redis.lua.tostring", "redis.lua.math.floor", "server.lua.string.len", "redis.int64.new", "redis.base64.encode",
			"redis.lua.math.type", "redis.lua.pcall", "redis.crypto.md5")
	case n == 0:
		return g.pick("bit32", "utf8.len", "_G.jit", "tostrng", "print", "debug.traceback")
	case n < 8:
		return g.pick("table.unpack", "table.move", "math.type", "string.pack", "os.time", "redis.cal", "server.hologram", "string.lenn",
			"redis.json.quary", "redis.lua.table.pack")
	}
	return g.pick("tostring", "_G.tonumber", "math.floor", "string.len", "bit.tobit", "cjson.encode", "redis.sha1hex", "server.sha1hex",
		"redis.lua.math.floor", "redis.int64.new")
}

func (g luaGenerator) condition(depth int) string {
	if depth > 0 && g.IntN(2) == 0 {
		x, y := g.condition(depth-1), g.condition(depth-1)
		return g.pick("not ("+x+")", "("+x+") and "+y, x+" or "+y)
	}
	if g.atTop {
		return g.function() + g.pick("", " ~= nil", " == nil")
	}
	return strings.ReplaceAll(g.pick("F", "F", "F ~= nil", "nil == F", "type(F) == 'function'", "type(F) ~= 'nil'",
		"pcall(function() return F end)",
		"rawget(_G, 'utf8')", "rawget(_G, 'bit')", "rawget(table, 'move')", "_VERSION == 'Lua 5.1'",
		"_VERSION == 'Lua 5.4'"), "F", g.function())
}

func (g luaGenerator) block(depth int) (code string) {
	for range 1 + g.IntN(2) {
		code += g.statement(depth) + ";\n"
	}
	return code
}

func (g luaGenerator) statement(depth int) string {
	f, other, cond := g.function(), g.function(), g.condition(2)
	switch n := g.IntN(10); {
	case depth > 0 && n < 5:
		x, y := g.block(depth-1), g.block(depth-1)
		return g.pick("if "+cond+" then "+x+"end", "if "+cond+" then "+x+"else "+y+"end", "do "+x+"end",
			"if "+f+" then "+f+"('1') elseif "+cond+" then "+x+"end", "local has = "+cond+" if has then "+x+"end",
			"if "+cond+" then "+x+"return end",
			"local function inner() "+g.pick(x, "repeat "+x+"until true ", "while "+cond+" do "+x+"break end ")+"end inner()")
	case n == 5 && g.atTop:
		return g.pick(fmt.Sprintf("local c = {} redis.register_cron{name = 'c%d', callback = function() end, schedule = %s, every = %s, %s}",
			g.Int32(), g.pick("'@daily'", "'@never'", "nil", "c.schedule"), g.pick("5000", "nil", "c.every"),
			g.pick("", "timezone = c.zone", "timezone = 'UTC'", "retris = 1", "retris = nil")),
			fmt.Sprintf("redis.register_function{function_name = 'f%d', callback = function() end, flags = {%s}}",
				g.Int32(), g.pick("'No-Writes'", "'no-write'", "why = 'fast'", "nil, 'fast'")))
	case n == 5:
		return g.pick("total = 1", f+" = 1", "_G.total = 1", "local t = math t.tau = 1", "redis.call('GET')", "redis.call('GTE', KEYS[1])",
			"redis.call('GET', 'k')", "redis.call('KEYS', '*')", "redis.call('SUBSCRIBE', 'c')", "bit.bnot(1, 2)", "bit.bnot()",
			"local function add(a, b) return a + b end add("+g.pick("1", "1, 2", "1, 2, 3")+")", "local _ = ARGV[1] "+g.pick("==", ">")+" 1",
			"local function convert(t) t[1] = 1 end convert(ARGV) local _ = ARGV[1] > 1", "local _ = redis.call('GET', KEYS[1]) == nil",
			"local m = {} function m.f(t) return t.x end local n = m n.f = function() end m.f()",
			"local _ = 1 + math."+g.pick("huge", "hug"), "redis.date.format(0, '%Y', '"+g.pick("UTC", "Mars")+"')")
	}
	return g.pick(f+"('1')", "local _ = {"+f+"}", "local f = "+f+" or "+other+" f('1')", "local _ = "+f+" and "+f+"('1')",
		"local f = "+f+" if f then f('1') end", "local f = ("+cond+") and "+f+" or "+other+" f('1')",
		"if not "+f+" then return end "+f+"('1')")
}

// nearLimit returns code that is on either side of one of the compiler's rules.
func (g luaGenerator) nearLimit() string {
	list := func(prefix string, n int, separator string) string {
		names := make([]string, n)
		for i := range names {
			names[i] = prefix + strconv.Itoa(i)
		}
		return strings.Join(names, separator)
	}
	nested := func(opening, inner, closing string, n int) string {
		return strings.Repeat(opening, n) + inner + strings.Repeat(closing, n)
	}
	n := g.IntN(10)
	return g.pick("local "+list("v", 195+n, ", "), "local function f("+list("v", 195+n, ", ")+") end",
		"local "+list("v", 56+n, ", ")+" local function f() return "+list("v", 56+n, " or ")+" end",
		"local function f(...) end f("+list("", 244+n, ", ")+")", nested("do ", "", "end ", 193+n), "local _ = "+nested("(", "1", ")", 192+n),
		"local _ = "+nested("{", "", "}", 192+n), "local _ = "+list("", 192+n, " .. "),
		g.pick("break", "while true do break end", "while true do break local x end", "for i = 1, 2 do local function f() break end end",
			"local _ = ...", "local function f() return ... end", "goto x ::x::", "return return", ";", "local f = type\n(1)",
			"local x <const> = 1"),
		"local _ = '"+g.pick(`\255`, `\256`, `\x41`, `\z`, `\u{41}`, `\q`, "\\\n", "\n", "\\\r\n", "\x00", "\xff", `\`)+"'",
		"local _ = "+g.pick("0x", "0xff", "0x1p4", "1e", "1e999", "1..2", ".5", "5.", "1_000", "0b1", "1LL", "1 // 2", "1 != 2",
			"1 & 2", "[[ [[ ]]",
			"[==[ ]] ]==]", "[=[", "1 --[[", "é"))
}

func TestGeneratedProgramsAgree(t *testing.T) {
	for seed := range testseed.Range[uint64](1) {
		a, random, sources := newAgreement(t), rand.New(rand.NewPCG(seed, 0)), map[string]string{}
		for i := range 500 {
			where, name := []int{0, 0, 0, 1, 1, 1, 2, 2, 2, 3}[random.IntN(10)], "p"+strconv.Itoa(i)
			if where == 3 && i%4 > 0 { // most of these need a check of their own
				where = 0
			}
			g := luaGenerator{random, where > 1}
			code := g.block(2)
			if i%6 == 0 {
				code = g.nearLimit()
			}
			sources[a.write(name, placed(where, name, code))] = placed(where, name, code)
		}
		a.compare(seed, sources)
	}
}

func (a agreement) compare(seed uint64, sources map[string]string) {
	errs, warnings := a.findings()
	passed := 0
	for _, path := range slices.Sorted(maps.Keys(sources)) {
		load, run := a.try(sources[path])
		problem := ""
		switch {
		case errs[path] != "" && load == nil && run == nil:
			problem = "it runs, but check reports " + errs[path]
		case errs[path] == "" && load != nil: // check loads libraries only if no file has an error
			if _, ok := a.evald("check", path); ok {
				problem = "check passes it, but the server replies " + load.Error()
			}
		case errs[path]+warnings[path] == "" && run != nil:
			problem = "check reports nothing, but the call fails with " + run.Error()
		case errs[path] == "":
			passed++
			continue
		}
		if problem != "" {
			a.Errorf("seed %d:\n%s\n%s", seed, sources[path], problem)
		}
		if err := os.Remove(path); err != nil {
			a.Fatal(err)
		}
	}
	if out, ok := a.evald("check", a.dir); !ok {
		a.Errorf("seed %d: check refuses programs that load:\n%s", seed, out)
	}
	if passed < len(sources)/4 || len(errs) < len(sources)/4 {
		a.Errorf("seed %d: of %d programs %d pass and %d have errors, want a quarter of each", seed, len(sources), passed, len(errs))
	}
}

// TestErrorsOfTheAPIFail tries each name of the server, and each function and command with several numbers of arguments.
func TestErrorsOfTheAPIFail(t *testing.T) {
	testtier.Slow(t)
	a, checker := newAgreement(t), lint.New(server.Commands())
	try := func(source string) {
		found := checker.Source(lint.Script, source)
		if i := slices.IndexFunc(found, func(f lint.Finding) bool { return !f.Warning && !f.Extension }); i >= 0 {
			if _, err := a.conn.Do("EVAL", source, "1", "k"); err == nil {
				t.Errorf("%s runs, but check reports %s", source, found[i].Text)
			}
		}
	}
	names, err := a.conn.Do("EVAL", `local names = {}
		local function list(t, path, depth)
			for k, v in pairs(t) do
				if type(k) == 'string' then names[#names + 1] = path .. k end
				if type(v) == 'table' and v ~= _G and depth > 0 then list(v, path .. k .. '.', depth - 1) end
			end
		end
		list(_G, '', 3)
		return table.concat(names, ' ')`, "0")
	if err != nil {
		t.Fatal(err)
	}
	for name := range strings.FieldsSeq(names.String()) {
		try("local x = " + name + " if type(x) == 'table' then x.y = 1 end")
		if found := checker.Source(lint.Script, "return "+name); slices.ContainsFunc(found, func(f lint.Finding) bool { return !f.Extension }) {
			t.Errorf("the server has %s, but check reports %v", name, found)
		}
	}
	for name, n := range types.Names() {
		for count := 0; n.Function && count <= max(n.Least, n.Most)+1; count++ {
			for _, value := range []string{"2", "'PING'", "'{}'", "{}", "true", "KEYS[1]"} {
				try("return " + name + "(" + strings.TrimSuffix(strings.Repeat(value+",", count), ",") + ")")
			}
		}
	}
	for _, spec := range server.Commands().All() {
		for count := range 5 {
			call := "redis.call('" + strings.ReplaceAll(spec.FullName(), "|", "', '") + "'" + strings.Repeat(", '1'", count) + ")"
			try(call)
			try("#!lua flags=no-writes\n" + call)
		}
	}
}
