package server

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/scripts"
)

// Each failure follows a write and a message, in a script, a function and a transaction.
func TestWhichFailuresRollBack(t *testing.T) {
	const accident, deliberate, handled = "accidents yes", "yes", ""
	for _, setting := range []string{"accidents", "yes", "no"} {
		s := startServer(t, nil)
		w, listener := newWire(t, s.Dial()), newWire(t, s.Dial())
		if setting != "accidents" {
			w.starts("CONFIG SET script-rollback "+setting, "OK")
		}
		listener.do("SUBSCRIBE news")
		w.starts("SET bob 10.50", "OK")
		for failure, undoneBy := range map[string]string{
			"redis.call('INCRBY', 'bob', 30)":                               accident,
			"redis.call('NOSUCH')":                                          accident,
			"assert(redis.call('LPUSH', 'bob', 1))":                         accident,
			"return nil + 1":                                                accident,
			"return undefined":                                              accident,
			"cjson.decode('{')":                                             accident,
			"assert()":                                                      accident,
			"local function f() return 1 + f() end f()":                     accident,
			"pcall(error, 'caught') return {} .. 1":                         accident,
			"coroutine.wrap(function() return nil + 1 end)()":               accident,
			"local f = coroutine.wrap(function() error() end) pcall(f) f()": accident,
			"redis.require('util').queue_add({}, {})":                       accident,
			"error('no')":                                                   deliberate,
			"error(redis.error_reply('NO no'))":                             deliberate,
			"assert(false, 'no')":                                           deliberate,
			"table.sort({1, 2}, function() error('no') end)":                deliberate,
			"coroutine.wrap(function() error('no') end)()":                  deliberate,
			"error(select(2, pcall(redis.call, 'INCR', 'bob')))":            deliberate,
			"return redis.error_reply('NO no')":                             handled,
			"return redis.pcall('INCR', 'bob')":                             handled,
		} {
			body := "redis.call('DECRBY', 'alice', 30) redis.call('PUBLISH', 'news', 'kept') " + failure
			w.load("#!lua name=l\nredis.register_function('f', function() " + body + " end)")
			for form, call := range map[string]func() string{
				"EVAL":  func() string { return w.call("EVAL", body, "0") },
				"FCALL": func() string { return w.do("FCALL f 0") },
				"MULTI": func() string { w.do("MULTI"); w.call("EVAL", body, "0"); return w.do("EXEC") },
			} {
				w.starts("SET alice 100", "OK")
				got := call()
				w.do("PUBLISH news end")
				kept := strings.Contains(listener.read(), "kept")
				if kept {
					listener.read()
				}
				want := !slices.Contains(strings.Fields(undoneBy), setting)
				if left := w.do("INCRBY alice 0"); (left == "70") != want || kept != want {
					t.Errorf("script-rollback %s, %s of %s = %s: alice has %s, message sent: %v; want the effects kept: %v",
						setting, form, failure, got, left, kept, want)
				}
			}
		}
	}
}

func TestRunTimeLimitHoldsAfterAWrite(t *testing.T) {
	w := newWire(t, startServer(t, nil).Dial())
	got := w.call("EVAL", "#!lua max-runtime=1\nredis.call('SET', 'k', 1) while true do end", "0")
	if !strings.Contains(got, "script-max-runtime") || w.do("EXISTS k") != "0" {
		t.Errorf("%s, and EXISTS k is %s, want 0", got, w.do("EXISTS k"))
	}
}

// The buffer grows in steps, so a reply can pass the limit without growing it.
func TestReplyOverTheLimitRollsBack(t *testing.T) {
	s := startServer(t, nil)
	admin := newWire(t, s.Dial())
	admin.starts(`CONFIG SET client-output-buffer-limit "normal 1mb 0 0"`, "OK")
	for n := 1050; n < 1500; n += 40 {
		w := newWire(t, s.Dial())
		w.send(`EVAL "redis.call('INCR', 'n') local t = {} for i = 1, ARGV[1] do t[i] = ('x'):rep(1000) end return t" 0 ` +
			strconv.Itoa(n))
		if _, err := w.next(); err == nil {
			t.Fatalf("a reply of %d KB arrived", n)
		}
		if got := admin.do("DEL n"); got != "0" {
			t.Errorf("a script with a reply of %d KB has kept its write", n)
		}
	}
}

// queue_add stores the body before its ZADD, which this user may not run.
func TestBundledFunctionsAreAllOrNothing(t *testing.T) {
	add, library, _ := scripts.LookupFunction("queue_add")
	const input = " 5 ready delayed leased body dead job 0 0 3 payload"
	const required = "redis.call('SET', 'before', 1) local add = redis.require('util').queue_add "
	args := strings.Fields(input)
	for _, setting := range []string{"accidents", "yes", "no"} {
		admin, as := bankServer(t)
		admin.starts("CONFIG SET script-rollback "+setting, "OK")
		user := as("producer", "~* +@all -zadd")
		refused := func(what, got string, kept ...string) {
			t.Helper()
			if !strings.Contains(got, "zadd") || admin.do("EXISTS ready delayed leased body dead") != "0" {
				t.Errorf("script-rollback %s, %s = %s and left %s, want a refusal and no queue", setting, what, got, admin.do("KEYS *"))
			}
			for _, key := range kept {
				admin.starts("DEL "+key, "1")
			}
		}
		eval := func(source string) string { return user.call(append([]string{"EVAL", source}, args...)...) }
		refused("FCALL", user.do("FCALL queue_add"+input))
		refused("EVALSHA", user.do("EVALSHA "+add.SHA1+input))
		refused("EVAL", eval(add.Script))
		refused("pcall", eval(required+"return select(2, pcall(add, KEYS, ARGV))"), "before")
		refused("xpcall", eval(required+"return select(2, xpcall(function() add(KEYS, ARGV) end, "+
			"function(e) redis.call('SET', 'logged', 1) return e.err end))"), "before", "logged")
		refused("coroutine", eval(required+"return select(2, coroutine.resume(coroutine.create(function() add(KEYS, ARGV) end)))"), "before")
		refused("uncaught", eval("redis.require('util').queue_add(KEYS, ARGV)"))
		admin.load(library.Source)
		refused("FCALL of a loaded copy", user.do("FCALL queue_add"+input))
	}
}
