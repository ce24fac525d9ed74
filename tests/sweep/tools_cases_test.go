package sweep

// The cases of the subcommands' scaling sweep. tools_test.go describes their notation.

import (
	"slices"
	"strings"

	"github.com/evald/evald/tests/testutil/proctest"
)

func toolCases() []toolCase {
	return slices.Concat(projectCases(), lintCases(), logCases(), dataCases(), serverCases())
}

// skippedTools returns the subcommands that have no case, each with the reason.
func skippedTools() map[string]string {
	const (
		fixed = "it has no input that can grow"
		nodes = "it sends a few commands to each node, and reads no data"
	)
	return map[string]string{
		"new": fixed, "manual": fixed, "version": fixed, "completion": fixed, "scripts list": fixed, "scripts show": fixed, "scripts load": fixed,
		"cluster status": nodes, "cluster add": nodes, "cluster remove": nodes, "cluster failover": nodes, "cluster can-stop": nodes,
		"cluster rebalance": "the number of slots is fixed, and the servers move the keys",
		"cluster recover":   "it is another name for a part of restore",
		"tzdata load":       "its input is the time zone database, whose size users do not choose",
		"profile":           "it samples calls for a time, so its work depends on the machine's speed",
	}
}

// function registers f%i, with a header.
const function = `-- Reads a key.
-- @key key (string) the key
-- @reply value (string) its value
-- @error E%i it has failed
redis.register_function{function_name='f%i', flags={'no-writes'}, callback=function(keys)
  return redis.call('GET', keys[1])
end}
`

const (
	passingTest = "test('t%i', function() expect(redis.fcall('f0', {'k'})).equals(nil) end)\n"
	failingTest = "test('t%i', function() expect(1).equals(2) end)\n"
	includeLine = "--- @include \"includes/i%i\"\n"
	edit        = "-- edited\n"
)

func projectCases() []toolCase {
	return []toolCase{
		{"libraries", 40, func(w *workspace) {
			w.write("p/base.lua", "#!lua name=base\nredis.export{get=function() end}\n")
			w.writeEach("p/l%i.lua", "#!lua name=l%i\nredis.require('base')\n"+function)
			w.writeEach("q/l%i.lua", "#!lua name=l%i\nredis.require('base')\n"+function+edit)
			w.write("p/a_test.lua", numbered(passingTest, 0))
		}, []toolStep{
			{"types p", 0, "written"},
			{"generate python p", 0, "class L1"},
			{"test --coverage p", 0, "1 passed"},
			{"deploy --addr $server p", 0, "deployed"},
			{"deploy --addr $server q", 0, "l1 changes"},
			{"export --addr $server --rdb dump.rdb", 0, "library l1:"},
			{"import --addr $empty dump.rdb", 0, "libraries written"},
			{"dev --addr $free --no-console --exec true p", 0, "1 passed"},
		}},
		{"functions", 200, func(w *workspace) {
			w.write("p/l.lua", "#!lua name=l\n"+w.times(function))
			w.write("q/l.lua", "#!lua name=l\n"+strings.ReplaceAll(w.times(function), "='f", "='g"))
		}, []toolStep{
			{"generate ts p", 0, "async f1("},
			{"generate go p", 0, ") F1("},
			{"deploy --addr $server p", 0, "deployed"},
			{"deploy --addr $server --dry-run q", 1, "%n breaking changes"},
		}},
		{"scripts", 100, func(w *workspace) {
			w.writeEach("p/s%i.lua", "local unused = 1\nreturn %i\n")
		}, []toolStep{
			{"deploy --addr $server p", 0, "%n scripts"},
			{"dev --addr $free --no-console --exec true p", 0, "%n scripts loaded"},
			{"scripts dump --addr $server out", 0, "%n scripts"},
		}},
		{"includes", 100, func(w *workspace) {
			w.writeEach("p/includes/i%i.lua", function)
			w.write("p/l.lua", "#!lua name=l\n"+w.times(includeLine))
		}, []toolStep{
			{"flatten p --out out", 0, "l.lua"},
			{"check p", 0, "no problems"},
		}},
		{"tests", 100, func(w *workspace) {
			w.write("p/l.lua", "#!lua name=l\n"+numbered(function, 0))
			w.write("p/includes/i0.lua", "local helper = 1\n")
			w.write("p/a_test.lua", numbered(includeLine, 0)+w.times(failingTest))
		}, []toolStep{
			{"test --junit junit.xml p", 1, "%n failed"},
		}},
		{"recorded calls", 100, func(w *workspace) {
			w.write("s.lua", w.times("redis.call('SET', KEYS[1], %i)\n")+"return 'done'\n")
			w.write("continue", "c\n")
			c := proctest.Dial(w.t, w.addr())
			c.Do("FUNCTION LOAD", "#!lua name=l\nredis.register_function('f', function(keys)\n"+
				w.times("redis.call('SET', keys[1], %i)\n")+"error('the end') end)")
			c.Do("SCRIPT RECORD f ON")
			c.Try("FCALL f 1 k")
		}, []toolStep{
			{"debug --addr $server s.lua k <continue", 0, "done"},
			{"replay --addr $server f <continue", 0, "the end"},
		}},
	}
}

func lintCases() []toolCase {
	return []toolCase{
		{"findings in a file", 200, func(w *workspace) {
			w.write("unused/s.lua", w.times("do local x%i = 1 end\n"))
			w.write("undefined/s.lua", w.times("do local x%i = y%i() return x%i end\n"))
			w.write("minified/s.lua", w.times("redis.call('GET', 'k%i') "))
		}, []toolStep{
			{"deploy --addr $server unused", 0, "'x1' is never used"},
			{"check undefined", 1, "undefined variable 'y1'"},
			{"check --strict minified", 1, "%n problems"},
		}},
		{"shared code", 100, func(w *workspace) {
			w.write("callback/l.lua", "#!lua name=l\n-- @key key (string) the key\nlocal function f(keys)\n"+
				w.times("redis.call('SET', keys[1], %i)\n")+"end\n"+
				w.times("redis.register_function{function_name='f%i', callback=f, flags={'rollback'}}\n"))
			w.write("exports/l.lua", "#!lua name=l\nlocal M = {}\n"+w.times("-- Returns.\nfunction M.f%i() end\n")+"redis.export(M)\n")
		}, []toolStep{
			{"check callback", 0, "no problems"},
			{"types exports", 0, "written"},
		}},
		{"absent requirement", 20, func(w *workspace) {
			w.writeEach("l%i.lua", "#!lua name=l%i\nredis.require('elsewhere')\n"+function)
		}, []toolStep{
			{"check l*.lua", 0, "%n files, no problems"},
		}},
		{"files with findings", 100, func(w *workspace) {
			w.writeEach("p/s%i.lua", "a, b, c, d, e, f, g, h = 1\n")
			w.writeEach("broken/s%i.lua", includeLine)
		}, []toolStep{
			{"check --write-baseline --baseline p/evald-check.json p", 0, "accepted"},
			{"check p/*.lua", 0, "%n files, no problems"},
			{"check broken", 1, "includes/i1"},
		}},
	}
}

// logged returns a line of MONITOR. All have the same time, so that no key expires and no pop ends.
func logged(client string, words ...string) string {
	return "1700000000.000000 [0 127.0.0.1:" + client + `] "` + strings.Join(words, `" "`) + "\"\n"
}

func logCases() []toolCase {
	const increment = "return redis.call('INCRBY', KEYS[1], 1)"
	return []toolCase{
		{"log lines", 100, func(w *workspace) {
			w.write("log", w.times(logged("1%i", "SET", "k%i", "v")+logged("1", "EVAL", increment, "1", "n%i")))
		}, []toolStep{
			{"scripts dump --monitor log out", 0, "1 script"},
			{"verify --monitor log --dir out --against out", 0, "\n0 of "},
		}},
		{"logged transaction", 100, func(w *workspace) {
			const named = `-- @name s\n`
			w.write("log", logged("1", "MULTI")+w.times(logged("1", "EVAL", named+increment, "1", "n%i"))+logged("1", "EXEC"))
			w.write("p/s.lua", "-- @name s\n"+strings.Replace(increment, ", 1)", ", 2)", 1))
		}, []toolStep{
			{"verify --monitor log --dir p", 2, "%n of %n keys differ"},
		}},
		{"logged scripts", 40, func(w *workspace) {
			const source = "local a%i, b%i = 1, 2 return a%i + b%i + %i"
			w.write("log", w.times(logged("1", "EVAL", source, "0")))
			w.writeEach("p/s%i.lua", source+" + 0")
		}, []toolStep{
			{"verify --monitor log --dir p", 0, "earlier version of s1."},
		}},
		{"logged libraries", 40, func(w *workspace) {
			const source = `#!lua name=l%i\nredis.register_function('f%i', function() return 1 end)`
			w.write("log", w.times(logged("1", "FUNCTION", "LOAD", source)+logged("1", "FCALL", "f%i", "0")))
		}, []toolStep{
			{"bench --addr $server --clients 1 --monitor log --html report.html --save report.json", 0, "f1"},
		}},
		{"logged timers", 100, func(w *workspace) {
			const source = "#!lua name=l\nlocal t = redis.register_timer{name = 't', callback = function(e) redis.call('INCR', e.key) end}\n" +
				"redis.register_function('f', function(keys) t.after(keys[1], 3600000) end)"
			w.write("log", w.times(logged("1", "FCALL", "f", "1", "k%i")))
			w.write("old/l.lua", source)
			w.write("new/l.lua", strings.Replace(source, "e.key", "e.key .. ''", 1))
		}, []toolStep{
			{"verify --monitor log --dir new --against old", 0, "0 of %n keys differ"},
		}},
		{"blocked clients", 50, func(w *workspace) {
			w.write("log", w.times(logged("2%i", "BLPOP", "q%i", "0"))+w.times(logged("1", "RPUSH", "q%i", "job")))
		}, []toolStep{
			{"verify --monitor log --addr $empty", 0, "\n0 of "},
		}},
	}
}

func dataCases() []toolCase {
	transfer := []toolStep{
		{"export --addr $server --rdb dump.rdb", 0, "dump.rdb"},
		{"import --addr $empty dump.rdb", 0, " written"},
		{"import --addr $empty --from $server --scan", 0, " written"},
		{"backup --addr $server --to $dir/backup", 0, "backup"},
		{"check backup", 0, "keys"},
		{"import --addr $empty --missing backup", 0, " written"},
		{"import --addr $empty commands.aof", 0, " written"},
	}
	const push = "*3\r\n$5\r\nRPUSH\r\n$1\r\nl\r\n$1\r\nx\r\n"
	return []toolCase{
		{"keys", 1000, func(w *workspace) {
			w.each("SET", "k%i", "v")
			w.write("commands.aof", w.times(push))
		}, slices.Concat(transfer, []toolStep{
			{"restore --from backup --dir restored --yes", 0, "restored"},
			{"cli --addr $server --bigkeys", 0, "%n keys"},
			{"record --addr $server --duration 1ms recording", 1, "where the snapshot ends"}, // there is no traffic
			{"migrate --from $server --to $empty --force", 0, "%n keys"},
		})},
		{"elements", 1000, func(w *workspace) {
			w.each("HSET", "h", "f%i", "v")
			w.each("ZADD", "z", "%i", "m%i")
			w.each("XADD", "x", "*", "f", "%i")
		}, slices.Concat(transfer[:3], []toolStep{{"cli --addr $server --no-raw XRANGE x - +", 0, "%n)"}})},
		{"deleted keys", 200, func(w *workspace) {
			w.each("HSET", "live%i", "f", strings.Repeat("x", 5000))
			w.each("HSET", "deleted%i", "f", strings.Repeat("x", 5000))
			w.each("DEL", "deleted%i")
		}, slices.Concat(transfer[3:6], []toolStep{{line: "serve --dir $dir/backup"}})},
		{"value size", 500_000, func(w *workspace) {
			w.write("value", strings.Repeat("x\x01", w.n/2))
		}, slices.Concat([]toolStep{
			{"cli --addr $server -x SET k <value", 0, "OK"},
			{"cli --addr $server --json GET k", 0, `x\u0001`},
		}, transfer[:2])},
		{"arguments", 1000, func(w *workspace) {
			w.words = strings.Fields(w.times("k%i "))
			w.write("lines", w.times("INCR n\n"))
		}, []toolStep{
			{"cli --addr $server RPUSH l $words", 0, "%n"},
			{"cli --addr $server <lines", 0, "%n"},
			{"cli --addr $server --pipe <lines", 0, "replies: %n"},
		}},
	}
}

func serverCases() []toolCase {
	return []toolCase{
		{"users", 50, func(w *workspace) {
			w.write("users", w.times("user u%i on >p%i ~k%i:* +get\n"))
		}, []toolStep{
			{line: "serve --set aclfile=$dir/users"},
			{line: "serve --config $dir/users"},
		}},
		{"rules and lines", 500, func(w *workspace) {
			w.write("users", "user u on "+w.times("~k%i &c%i >p%i ")+"("+w.times("~s%i ")+"+get)\n")
			w.write("lines", w.times("# a comment\nmaxclients 100%i\n"))
		}, []toolStep{
			{line: "serve --set aclfile=$dir/users"},
			{line: "serve --config $dir/lines"},
		}},
	}
}
