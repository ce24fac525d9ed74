package server

import (
	"fmt"
	"strings"
	"testing"
)

const loadCallIDs = `FUNCTION LOAD "#!lua name=ids\n` +
	`local function add(name, flag, after) redis.register_function{function_name=name, flags={flag}, ` +
	`callback=function(k) return after(redis.call('INCR', k[1])) end} end ` +
	`add('inc', nil, function(n) return n end) ` +
	`add('fail', nil, function(n) error('at ' .. n) end) ` +
	`add('undo', 'rollback', function(n) error('at ' .. n) end) ` +
	`add('big', nil, function(n) return string.rep('x', 2^20) end) ` +
	`add('slow', nil, function(n) ` + untilGo + ` return n end) ` +
	`add('typed', nil, function(n) redis.setresp(3) return {{map={a={double=1.5}}}, true, {ok='fine'}, ` +
	`{verbatim_string={format='txt', string='v'}}} end) ` +
	`redis.register_function('late', function(k) ` + untilGo + ` return redis.call('INCR', k[1]) end) ` +
	`redis.register_function('spend', function(k, a) if redis.call('GET', k[1]) - a[1] < 0 then return 'no' end ` +
	`return redis.call('DECRBY', k[1], a[1]) end) ` +
	`redis.register_function{function_name='peek', flags={'no-writes'}, callback=function(k) return redis.call('GET', k[1]) end} ` +
	`redis.register_function('say', function() return redis.call('PUBLISH', 'news', 'x') end) ` +
	`redis.register_function('get', function(k) return redis.call('GET', k[1]) end)"`

const loadVeto = `FUNCTION LOAD "#!lua name=veto\nredis.register_trigger{name='no', prefix='n', callback=function() error('veto') end}"`

// steps runs commands separated by ";". After "->" stands a part of the reply; without it, any reply but an error will do.
func (w *wire) steps(script string) {
	w.t.Helper()
	for step := range strings.SplitSeq(script, ";") {
		line, want, _ := strings.Cut(strings.TrimSpace(step), " -> ")
		got := w.do(line)
		if !strings.Contains(got, want) || len(want) == 1 && got != want || want == "" && strings.Contains(got, "ERR") {
			w.t.Fatalf("%s: got %.3000s", step, got)
		}
	}
}

func TestCallIDs(t *testing.T) {
	at := func(s int) string { return fmt.Sprintf("DEBUG CLOCK %d000000;", 4_000_000_000+s) }
	for name, script := range map[string]string{
		"repeat": `fcall inc@a 1 n -> 1; FCALL inc@A 1 n -> 2; FCALL inc 1 n -> 3; INFO stats -> call_ids_replayed:1`,
		"mismatch": `FCALL inc@a 1 m -> CALLID; FCALL inc@a 1 n "" -> CALLID; FCALL get@a 1 n -> CALLID; SELECT 1;
			FCALL inc@a 1 n -> CALLID`,
		"syntax": `FCALL inc@ 1 n -> 1 to 64; FCALL inc@a@b 1 n -> 1 to 64; FCALL none@b 0 -> Function not found;
			FCALL inc@` + strings.Repeat("x", 65) + ` 1 n -> 1 to 64`,
		"error with writes": `FCALL fail@b 1 n -> at 2; FCALL fail@b 1 n -> at 2; INCR n -> 3`,
		"no effect": `FCALL undo@b 1 n -> at 2; FCALL get@c 1 n; INCR n; FCALL undo@b 1 n -> at 3;
			FCALL get@c 1 n -> "2"`,
		"trigger": loadVeto + `; FCALL inc@a 1 n -> 1; FCALL inc@b 1 n -> veto; FCALL inc@b 1 n -> veto;
			FUNCTION DELETE veto; FCALL inc@b 1 n -> 2`,
		"large reply": `FCALL big@b 1 n; FCALL big@b 1 n -> already run; INCR n -> 3`,
		"protocols": `HELLO 3; FCALL inc@a 1 n -> 1; FCALL typed@b 1 n; HELLO 2;
			FCALL typed@b 1 n -> [["a" "1.5"] 1 fine "v"]; INCR n -> 3`,
		"multi":     `MULTI; FCALL inc@b 1 n; FCALL inc@a 1 n; FCALL inc@b 1 n; EXEC -> [2 1 2]; FCALL inc@b 1 n -> 2`,
		"flush":     `FLUSHALL; FUNCTION FLUSH; DEBUG RELOAD; FCALL inc@a 1 n -> 1; DBSIZE -> 0`,
		"maxmemory": `CONFIG SET maxmemory 100000; FCALL inc@b 1 n -> OOM; FCALL inc@a 1 n -> 1`,
		"share":     `CONFIG SET maxmemory 1000; FCALL inc@b 1 n -> NOCALLID`,
		"users": `ACL SETUSER u on nopass ~* +fcall|inc +incr +acl; AUTH u x; FCALL inc@a 1 n -> 2; FCALL inc@a 1 n -> 2;
			FCALL get@inc 1 n -> NOPERM; ACL SETUSER u resetkeys; FCALL inc@a 1 n -> NOPERM`,
		"expiry": at(299) + `FCALL inc@a 1 n -> 1;` + at(300) + `FCALL inc@a 1 n -> 2; FCALL inc@a 1 n -> 2`,
		"bound": `CONFIG SET call-id-max-memory 1;` + at(299) + `FCALL inc@b 1 n -> NOCALLID no memory; FCALL inc@a 1 n -> 1;` +
			at(300) + `FCALL inc@b 1 n -> 2; INFO stats -> call_ids_refused:1`,
		"off": `CONFIG SET call-id-max-memory 0; FCALL inc@b 1 n -> NOCALLID call ids are off; FCALL inc@a 1 n -> 1`,
		"session": `FCALL inc@~S.1 1 n -> 2; FCALL inc@~S.1 1 n -> 2; FCALL get@~S.2 1 n; FCALL inc@~S.1 1 n -> 2; FCALL inc@~S.5 1 n -> 3;
			FCALL inc@~S.1 1 n -> released; FCALL inc@~S.4 1 n -> released; FCALL inc@~S.6 1 n -> 4; DEBUG RELOAD; FCALL inc@~S.6 1 n -> 4;
			FCALL inc@~S.5 1 n -> released; INFO stats -> call_ids:3`,
		"session rolled back": `FCALL inc@~S.1 1 n -> 2; FCALL undo@~S.2 1 n -> at 3; FCALL inc@~S.1 1 n -> 2`,
		"session of another user": `FCALL inc@~S.1 1 n -> 2; ACL SETUSER u on nopass ~* +@all; AUTH u x; FCALL inc@~S.2 1 n -> 3;
			AUTH default x; FCALL inc@~S.1 1 n -> 2`,
		"stamp syntax": `FCALL inc@b@ 1 n -> ERR a call id; FCALL inc@b@0 1 n -> ERR a call id; FCALL inc@b@-1 1 n -> ERR a call id;
			FCALL inc@@1 1 n -> ERR a call id; FCALL inc@b@1@1 1 n -> ERR a call id; FCALL inc@b@9223372036854775808 1 n -> ERR a call id;
			FCALL inc@` + strings.Repeat("x", 64) + `@9223372036854775807 1 n -> 2`,
		"stamp after a write": `FCALL inc@a@7 1 n -> 1; FCALL inc@b@7 1 n -> 2; FCALL inc@b@8 1 n -> 2; FCALL inc@b 1 n -> 2;
			FCALL inc@b@9 1 m -> CALLID this id was used`,
		"late copy": `FCALL spend@b@7 1 n 8 -> no; INCRBY n 9; FCALL spend@b 1 n 8 -> no; FCALL spend@b@6 1 n 8 -> no; DEBUG RELOAD;
			HELLO 3; FCALL spend@b@7 1 n 8 -> no; FCALL spend@b@7 1 n 1 -> CALLID this id was used; GET n -> "10";
			FCALL spend@b@8 1 n 11 -> no; FCALL spend@b@7 1 n 8 -> CALLID this id was used; FCALL spend@b@9 1 n 8 -> 2;
			FCALL spend@b@10 1 n 8 -> 2; FCALL spend@b 1 n 8 -> 2`,
		"stamp and rollback": `FCALL undo@b@7 1 n -> at 2; INCR n; FCALL undo@b 1 n -> at 2; FCALL undo@b@8 1 n -> at 3`,
		"stamp and trigger": loadVeto + `; FCALL inc@b@7 1 n -> veto; MULTI; FCALL inc@a@7 1 n; FCALL inc@c@7 1 n; FCALL inc@d 1 n;
			EXEC -> veto; FUNCTION DELETE veto; FCALL inc@b 1 n -> veto; FCALL inc@c 1 n -> veto; FCALL inc@a 1 n -> 1;
			FCALL inc@d 1 n -> 2; FCALL inc@b@8 1 n -> 3`,
		"stamp and multi-rollback": `CONFIG SET multi-rollback yes; MULTI; FCALL inc@b@7 1 n; LPUSH n x; EXEC -> EXECABORT;
			FCALL inc@b 1 n -> EXECABORT; FCALL inc@b@8 1 n -> 2`,
		"stamp and large reply": `SETRANGE m 1048576 x; FCALL get@b@7 1 m; FCALL get@b 1 m -> CALLID this call has not run`,
		"stamp before the start": `FCALL none@b@7 0 -> Function not found; EVALSHA ` + strings.Repeat("0", 40) + `@b@7 0 -> NOSCRIPT;
			CONFIG SET maxmemory 100000; FCALL inc@b@7 1 n -> OOM; CONFIG SET maxmemory 0; FCALL inc@b@7 1 n -> 2`,
		"stamp without writes": `FCALL peek@b@7 1 n -> "1"; INFO stats -> call_ids:1`,
		"stamp at the bound": `FCALL spend@b@7 1 n 8 -> no; CONFIG SET call-id-max-memory 150; FCALL spend@c@7 1 n 8 -> NOCALLID no memory;
			FCALL spend@b@8 1 n 1 -> 0`,
		"stamp expiry": `FCALL spend@b@7 1 n 2 -> no; INCR n;` + at(299) + `FCALL spend@b 1 n 2 -> no;` + at(300) + `FCALL spend@b 1 n 2 -> 0`,
		"stamp in a session": `FCALL inc@~S.1 1 n -> 2; FCALL spend@~S.2@7 1 n 3 -> no; FCALL inc@~S.1 1 n -> released; INCR n;
			FCALL spend@~S.2 1 n 3 -> no; FCALL inc@~S.3 1 n -> 4; FCALL spend@~S.2@8 1 n 3 -> released; INFO stats -> call_ids:3`,
		"no session": `FCALL inc@~short.2 1 n; FCALL inc@~short.3 1 n; FCALL inc@~S.02 1 n; FCALL inc@~S.03 1 n; FCALL inc@~S.-1 1 n;
			FCALL inc@~short.2 1 n -> 2; FCALL inc@~S.02 1 n -> 4; INFO stats -> call_ids_released:0`,
	} {
		t.Run(name, func(t *testing.T) {
			s := startServer(t, nil)
			script = strings.ReplaceAll(script, "~S.", "~0123456789abcdef.")
			newWire(t, s.Dial()).steps(at(0) + loadCallIDs + "; FCALL inc@a 1 n -> 1;" + script)
			c := newWire(t, s.Dial())
			c.steps(at(600) + "DEBUG CHECK -> OK")
			c.untilContains("call_ids_bytes:0", "INFO stats", 1)
		})
	}
}

func TestCallIDsExpireWhenTheBudgetIsLost(t *testing.T) {
	s := startServer(t, nil)
	c := newWire(t, s.Dial())
	c.steps("DEBUG CLOCK 4000000000000000;" + loadCallIDs + "; FCALL inc@a 1 n -> 1; INFO stats -> call_ids:1")
	slowed := make(chan struct{})
	s.inbox.post(func() {
		clock, lost := s.env.Nanotime, int64(0)
		s.env.Nanotime = func() int64 { lost += expireBudget; return clock() + lost }
		close(slowed)
	})
	<-slowed
	c.steps("DEBUG CLOCK 4000000600000000")
	c.untilContains("call_ids_bytes:0", "INFO stats", 1)
}

func TestCallIDOfPreemptedCall(t *testing.T) {
	for _, function := range []string{"slow", "late"} { // late has touched no key when the repeat arrives
		s := startServer(t, nil)
		c, first, repeat := newWire(t, s.Dial()), newWire(t, s.Dial()), newWire(t, s.Dial())
		c.steps(loadCallIDs)
		first.send("FCALL " + function + "@a 1 n")
		c.untilContains("duration_ms", "FUNCTION STATS", 1)
		repeat.send("FCALL " + function + "@a 1 n")
		repeat.silent(c)
		c.steps("FCALL inc@b 1 other -> 1; SUBSCRIBE go")
		if got := first.read() + repeat.read(); got != "11" {
			t.Errorf("%s: the replies are %s", function, got)
		}
	}
}

func TestCallIDWaitsUntilDurable(t *testing.T) {
	m := newMemoryStore()
	s := startStored(t, m)
	first, repeat := newWire(t, s.Dial()), newWire(t, s.Dial())
	first.send("FCALL seq_block@a 1 n 5")
	<-m.commits
	repeat.send("FCALL seq_block@a 1 n 5")
	repeat.silent(newWire(t, s.Dial()))
	m.sync()
	if a, b := first.read(), repeat.read(); a != b {
		t.Errorf("%s, then %s", a, b)
	}
}

func TestCallIDOfMessage(t *testing.T) {
	s := startServer(t, nil)
	newWire(t, s.Dial()).do("SUBSCRIBE news")
	newWire(t, s.Dial()).steps(loadCallIDs + "; FCALL say@a 0; FCALL say@a 0 -> 1; INFO commandstats -> publish:calls=1,")
}

func TestStampedRefusalWaitsUntilDurable(t *testing.T) {
	m := newMemoryStore()
	s := startStored(t, m)
	first, late := newWire(t, s.Dial()), newWire(t, s.Dial())
	first.send("FCALL lock_release@a@7 1 l owner")
	<-m.commits
	late.send("FCALL lock_release@a 1 l owner")
	other := newWire(t, s.Dial())
	first.silent(other)
	late.silent(other)
	m.sync()
	if a, b := first.read(), late.read(); a != "-1" || b != "-1" {
		t.Errorf("the replies are %s and %s, want -1 twice", a, b)
	}
}

// The view of the fake cluster has no store format, as in a rolling upgrade.
func TestStampLeavesNoRecordInAnOlderFormat(t *testing.T) {
	w := newFakeCluster(t, 3, nil).dial(0)
	w.until("OK", "SET n 1")
	w.steps(loadCallIDs + "; FCALL spend@a@7 1 n 2 -> no; INCR n; FCALL spend@a@7 1 n 2 -> 0; FCALL spend@a 1 n 2 -> 0")
}
