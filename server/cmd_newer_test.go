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
