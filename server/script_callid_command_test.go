package server

// Call ids on the name of a command.

import (
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testtier"
)

const tillModule = `#!lua name=till
local module = redis.register_module{name = 'till'}
local function command(syntax, callback, flag) module.command{syntax = syntax, callback = callback, flags = {flag}} end
local function add(key, n) return redis.call('INCRBY', key, n) end
command('TILL.ADD key n:integer', add)
command('TILL.PUT key n:integer', add)
command('TILLS|ADD key n:integer', add)
command('TILLS|PUT key n:integer', add)
command('TILL.INTO n:integer key', function(n, key) return add(key, n) end)
command('TILL.ALL', function() return add('all', 1) end)
command('TILL.SPEND key n:integer', function(key, n)
  local left = add(key, -n)
  module.check(left >= 0, 'ERR no funds')
  return left
end)
command('TILL.GET key', function(key) return redis.call('GET', key) end, 'no-writes')
command('TILL.WAIT key', function(key) add(key, 1) return module.block(0) end, 'blocking')
command('TILL.SLOW key', function(key) local n = add(key, 1) ` + untilGo + ` return n end)
command('TILL.LATE key', function(key) ` + untilGo + ` return add(key, 1) end)`

func TestCallIDsOfCommands(t *testing.T) {
	const mismatch, cannot = "CALLID this id was used", "ERR a call id cannot be used with"
	for name, script := range map[string]string{
		"repeat": `till.add@a n 1 -> 1; TILL.ADD@A n 1 -> 2; TILL.ADD n 1 -> 3; TILL.ADD@a@7 n 1 -> 1; TILL.ALL@b -> 1; TILL.ALL@b -> 1`,
		"mismatch": `TILL.PUT@a n 1 -> ` + mismatch + `; INCRBY@a n 1 -> ` + mismatch + `; TILL.ADD@a n 2 -> ` + mismatch + `;
			FCALL inc@b 1 n; RPUSH@b inc 1 n -> ` + mismatch + `; SELECT 1; TILL.ADD@a n 1 -> ` + mismatch,
		"subcommand": `TILLS@b ADD n 1 -> 2; tills@b add n 1 -> 2; TILLS@b PUT n 1 -> ` + mismatch + `; TILLS@c NONE -> unknown subcommand`,
		"syntax": `INCR@ n -> ERR a call id must; INCR@b@0 n -> ERR a call id must; GET@ n -> ERR a call id must; INCR@b -> wrong number;
			NONE@b n -> unknown command 'NONE@b'; @b -> unknown command; INCR@` + strings.Repeat("x", 64) + `@1 n -> 2`,
		"reads": `GET@a n -> "1"; TILL.GET@b@7 n -> "1"; INCR n; TILL.GET@b@7 n -> "2"; DBSIZE@c -> 1; INFO stats -> call_ids:1`,
		"refused": `FLUSHALL@b -> ` + cannot + `; MULTI@b -> ` + cannot + `; EXEC@b -> ` + cannot + `; SUBSCRIBE@b c -> ` + cannot + `;
			CONFIG@b SET maxmemory 1 -> ` + cannot + ` 'config|set'; BLPOP@b l 0 -> ` + cannot + `; TILL.WAIT@b n -> ` + cannot + `;
			FT.CREATE@b i SCHEMA a TEXT -> ` + cannot + `; FT.CURSOR@b READ i 1 -> ` + cannot + `; PUBLISH@b c m -> ` + cannot + `;
			MIGRATE@b "" "" n 0 1 -> ` + cannot + `; EVAL@b "return 1" 0 -> ` + cannot + `; FCALL@b inc 1 n -> ERR a call id belongs after;
			GET n -> "1"; INFO commandstats -> rejected_calls=1`,
		"script":    `EVAL "return redis.call('INCR@b', 'n')" 0 -> Unknown Redis command; GET n -> "1"`,
		"protocols": `HELLO 3; ZINCRBY@b z 1.5 m; HELLO 2; ZINCRBY@b z 1.5 m -> "1.5"; ZSCORE z m -> "1.5"`,
		"late copy": `TILL.SPEND@b@7 n 8 -> no funds; SET@c@7 n x NX -> nil; DEL n; SET@c n x NX -> nil; INCRBY n 9 -> 9;
			TILL.SPEND@b n 8 -> no funds; TILL.SPEND@b@8 n 8 -> 1`,
		"trigger": loadVeto + `; INCR@b@7 n -> veto; MULTI; INCR@c@7 n; EXEC -> veto; FUNCTION DELETE veto; INCR@b n -> veto;
			INCR@c n -> veto; INCR@b@8 n -> 2`,
		"max-unit-bytes": `SETRANGE big 3000000 x; CONFIG SET max-unit-bytes 2mb; COPY@b@7 big copy -> max-unit-bytes; SET big small;
			COPY@b big copy -> max-unit-bytes; EXISTS copy -> 0`,
		"multi": `MULTI; INCR@b n; TILL.ADD@a n 1; INCR n; INCR@b n; GET@c n; EXEC -> [2 1 3 2 "3"]; INCR@b n -> 2;
			MULTI; INCR@d n; BLPOP@e l 0 -> ` + cannot + `; EXEC -> EXECABORT; INCR@d n -> 4`,
		"maxmemory": `CONFIG SET maxmemory 100000; INCR@b@7 n -> OOM; TILL.ADD@b@7 n 1 -> OOM; TILL.ADD@a n 1 -> 1; MULTI; INCR@b n -> OOM;
			DISCARD; GETDEL@c n -> "1"; CONFIG SET maxmemory 0; INCR@b@7 n -> 1`,
		"permissions": `ACL SETUSER u on nopass ~n +incr +incrby +tills|add; ACL DRYRUN u INCR@b n -> OK; AUTH u x; INCR@a n -> 2;
			INCR@a n -> 2; TILLS@b ADD n 1 -> 3; TILLS@c PUT n 1 -> NOPERM; DECR@c n -> NOPERM; INCR@c m -> NOPERM; GET@c n -> NOPERM`,
		"keys":       `COMMAND GETKEYS TILL.INTO@b@7 1 k -> ["k"]; COMMAND GETKEYS MSET@b k 1 l 2 -> ["k" "l"]`,
		"statistics": `CONFIG SET slowlog-log-slower-than 0; DECR@b n; DECR@b n; SLOWLOG GET -> "DECR@b" "n"; INFO all -> cmdstat_decr:calls=2,`,
		"session":    `INCR@~S.1 n -> 2; FCALL inc@~S.2 1 n -> 3; INCR@~S.1 n -> released; INCR@~S.3 n -> 4; FCALL inc@~S.2 1 n -> released`,
	} {
		t.Run(name, func(t *testing.T) {
			w := newWire(t, startServer(t, nil).Dial())
			w.load(tillModule)
			w.steps(loadCallIDs + "; TILL.ADD@a n 1 -> 1;" + strings.ReplaceAll(script, "~S.", "~0123456789abcdef."))
		})
	}
}

func TestCallIDOfCommandInMonitor(t *testing.T) {
	s := startServer(t, nil)
	w, monitor := newWire(t, s.Dial()), newWire(t, s.Dial())
	monitor.expect("MONITOR", "OK")
	w.steps("INCR@a@7 n -> 1")
	if got := monitor.read(); !strings.HasSuffix(got, `"INCR@a@7" "n"`) {
		t.Errorf("MONITOR shows %s", got)
	}
}

// A queued command with an id meets a new version of its module as one without an id does.
func TestCallIDOfCommandReloadedBeforeExec(t *testing.T) {
	for _, change := range [][]string{
		{"FUNCTION", "LOAD", "REPLACE", strings.Replace(tillModule, "'INCRBY', key, n", "'INCRBY', key, 10 * n", 1)},
		{"FUNCTION", "DELETE", "till"},
	} {
		var results []string
		for _, name := range []string{"TILL.ADD", "TILL.ADD@a"} {
			s := startServer(t, nil)
			w, admin := newWire(t, s.Dial()), newWire(t, s.Dial())
			w.load(tillModule)
			w.steps("MULTI; " + name + " n 1 -> QUEUED")
			admin.call(change...)
			results = append(results, w.do("EXEC")+w.do("GET n"))
			w.load(tillModule)
			w.steps("TILL.ADD@a n 1; TILL.ADD@a n 1")
			if name != "TILL.ADD" {
				w.steps(`GET n -> "1"`)
			}
		}
		if results[0] != results[1] {
			t.Errorf("after FUNCTION %s: %s without an id, %s with one", change[1], results[0], results[1])
		}
	}
}

func TestCallIDOfPreemptedCommand(t *testing.T) {
	for _, name := range []string{"TILL.SLOW", "TILL.LATE"} { // LATE has touched no key when the repeat arrives
		s := startServer(t, nil)
		c, first, repeat, waiter := newWire(t, s.Dial()), newWire(t, s.Dial()), newWire(t, s.Dial()), newWire(t, s.Dial())
		c.load(tillModule)
		first.send(name + "@a n")
		c.untilContains("duration_ms", "FUNCTION STATS", 1)
		repeat.send(name + "@a@7 n")
		repeat.silent(c)
		if name == "TILL.SLOW" { // a conflict over the key makes this command run again, with its id
			waiter.send("INCR@c n")
			waiter.silent(c)
		}
		c.steps("INCR@b other -> 1; INCR other -> 2; SUBSCRIBE go")
		if got := first.read() + repeat.read(); got != "11" {
			t.Errorf("%s: the replies are %s", name, got)
		}
		if name == "TILL.SLOW" {
			waiter.reads("2")
			waiter.steps("INCR@c n -> 2")
		}
	}
}

func TestCallIDsOfCommandsOnEveryRoute(t *testing.T) {
	testtier.Slow(t)
	for name, route := range testRoutes() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			target := route.start(t)
			want := func(want string, args ...string) {
				t.Helper()
				got, err := target.Do("", args)
				if err != nil || len(got) != 1 || !strings.Contains(got[0].String(), want) {
					t.Fatalf("%.40q: got %v (%v), want %s", args, got, err, want)
				}
				target.Between()
			}
			want("till", "FUNCTION", "LOAD", tillModule)
			want("OK", "JSON.SET@new", "doc", "$", "[]")
			for _, suffix := range []string{"", "@7", ""} {
				for i, line := range []string{"TILL.ADD n 1", "TILLS ADD m 1", "TILL.ALL", "BF.ADD filter x", "JSON.ARRAPPEND doc . 0", "INCR k"} {
					args := strings.Fields(line)
					args[0] += fmt.Sprint("@", i, suffix)
					want("(integer) 1", args...)
				}
			}
			want(`"1"`, "TILL.GET@0", "n")
			want("ERR a call id", "TILL.WAIT@w", "n")
		})
	}
}
