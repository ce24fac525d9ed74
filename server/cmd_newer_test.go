package server

import (
	"regexp"
	"strings"
	"testing"
)

func TestCommandLog(t *testing.T) {
	w := startWith(t, "", []string{"commandlog-request-larger-than", "200"}, []string{"commandlog-reply-larger-than", "200"},
		[]string{"slowlog-entry-max-string-len", "4"})
	long := strings.Repeat("x", 200)
	w.expect("CLIENT CAPA redirect", "OK")
	for _, line := range []string{"SET k " + long, "GET k", "STRLEN k", "AUTH " + long} {
		w.do(line)
	}
	w.expect("COMMANDLOG LEN large-reply", "1")
	w.expect("CONFIG SET commandlog-reply-larger-than -1", "OK")
	w.do("GET k")
	for log, want := range map[string]string{
		"large-reply":   `^\[\[0 \d+ 208 \["GET" "k"\]`,
		"large-request": `"AUTH" "\(redacted\)".* 228 \["SET" "k" "xxxx\.\.\. \(196 more`,
	} {
		if got := w.do("COMMANDLOG GET -1 " + log); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s: %s", log, got)
		}
	}
	w.expect("CONFIG SET commandlog-large-request-max-len 1", "OK")
	w.expect("COMMANDLOG RESET large-reply", "OK")
	w.expect("COMMANDLOG LEN large-reply", "0")
	w.expect("COMMANDLOG LEN large-request", "1")
}

func TestTouchInScriptUnderNoTouch(t *testing.T) {
	w := startWith(t, "", []string{"enable-debug-command", "yes"})
	for _, line := range []string{"DEBUG CLOCK 4000000000000000", "MSET a 1 b 2", "DEBUG CLOCK 4000000100000000",
		"CLIENT NO-TOUCH ON", `EVAL "redis.call('TOUCH', 'a') redis.call('GET', 'b')" 0`} {
		w.do(line)
	}
	w.expect("OBJECT IDLETIME a", "0")
	w.expect("OBJECT IDLETIME b", "100")
}

func TestJSONArrayMetatable(t *testing.T) {
	w := startWith(t, "")
	const roundTrip = `return cjson.encode(cjson.decode('[[],{},[1]]'))" 0`
	w.expect(`EVAL "cjson.decode_array_with_array_mt(true) `+roundTrip, `"[[],{},[1]]"`)
	w.expect(`EVAL "`+roundTrip, `"[{},{},[1]]"`)
}

func TestLRMCountsOnlyChanges(t *testing.T) {
	w := startWith(t, "", []string{"enable-debug-command", "yes"}, []string{"maxmemory-policy", "volatile-lrm"},
		[]string{"hash-max-listpack-entries", "0"})
	for _, line := range []string{"DEBUG CLOCK 4000000000000000", "MSET read 1 written 2 from 3 ttl 4", "SADD same a", "HSET big a 1",
		"DEBUG CLOCK 4000000100000000", "GET read", "INCR written", "SADD same a", "HSET big a 2", "RENAME from to", "EXPIRE ttl 99"} {
		w.do(line)
	}
	for key, idle := range map[string]string{"read": "100", "same": "100", "written": "0", "big": "0", "to": "0", "ttl": "0"} {
		w.expect("OBJECT IDLETIME "+key, idle)
	}
	w.expect("CONFIG SET maxmemory 1", "OK")
	w.until("5", "DBSIZE")
	w.expect("CONFIG SET maxmemory-policy allkeys-lrm", "OK")
	w.until("0", "DBSIZE")
}

func TestSubkeyEventsAfterRollbackAndExpiry(t *testing.T) {
	c := newFakeCluster(t, 1, nil)
	w, events := c.dial(0), c.dial(0)
	w.until("OK", "SET k v")
	w.until("OK", "CONFIG SET notify-keyspace-events hS")
	events.do("SUBSCRIBE __subkeyspace@0__:h")
	w.do(`EVAL "#!lua flags=rollback\nredis.call('HSET', KEYS[1], 'undone', 1) error('x')" 1 h`)
	w.expect("HSETEX h PX 1 FIELDS 1 a 1", "1")
	for _, event := range []string{"hset", "hexpire", "hexpired"} {
		if got, want := events.read(), `["message" "__subkeyspace@0__:h" "`+event+`|1:a"]`; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
