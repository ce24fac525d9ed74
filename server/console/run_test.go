package console

import (
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"testing"
)

// TestResentRequest: a request that the browser sends again does not run again.
func TestResentRequest(t *testing.T) {
	b := newConsole(t, Options{})
	b.login("", "")
	for _, step := range []struct {
		id   string
		code int
	}{{"7", http.StatusOK}, {"7", http.StatusBadGateway}, {"8", http.StatusOK}, {"7", http.StatusBadGateway}} {
		if code, got := b.send("run", `{"Commands": [["INCR", "n"]]}`, "X-Request", step.id); code != step.code {
			t.Errorf("request %s: %d %s, want %d", step.id, code, got, step.code)
		}
	}
	if got := b.run("GET", "n"); got != `["2"]` {
		t.Errorf("the counter is %s, want 2", got)
	}

	var ids requestIDs
	for i := range 3 * maxRequestIDs {
		if ids.repeated(strconv.Itoa(i)) || !ids.repeated(strconv.Itoa(max(0, i-maxRequestIDs+1))) {
			t.Fatalf("id %d is taken for a known one, or an earlier one is forgotten", i)
		}
	}
	if n := len(ids.newer) + len(ids.older); n > 2*maxRequestIDs {
		t.Errorf("%d ids are kept", n)
	}
}

// TestExcerpt: a reply for a person is cut, says by how much, and leaves the connection in step.
func TestExcerpt(t *testing.T) {
	b := newConsole(t, Options{})
	b.login("", "")
	for _, c := range []struct{ script, end string }{
		{`return redis.status_reply('OK')`, `[{"kind":"text","more":0,"text":"OK"}]`},
		{`return {'OK', 2^60, false}`, `[["OK",{"kind":"integer","text":"1152921504606846976"},null]]`},
		{`return {string.rep('\0', 2e7), 'name', string.rep('x', 40)}`,
			`,"name",{"kind":"string","more":8,"text":"` + strings.Repeat("x", shownStart) + `"}]]`},
		{`local t = {} for i = 1, 1003 do t[i] = {i, {'x', false}} end return t`, `[1000,["x",null]],{"kind":"elements","more":3}]]`},
		{`local r, t = {}, {} for i = 1, 500 do r[i] = string.rep('\0', 99) end for i = 1, 500 do t[i] = r end return {t, 'last'}`,
			`{"kind":"elements","more":480}],"last"]]`},
	} {
		body, _ := json.Marshal(batch{Commands: [][]string{{"EVAL", c.script, "0"}}, Show: true})
		code, got := b.send("run", string(body))
		if code != http.StatusOK || !json.Valid([]byte(got)) || !strings.HasSuffix(got, c.end) {
			t.Errorf("%s: %d, ends in %s, want %s", c.script, code, got[max(0, len(got)-200):], c.end)
		}
		if got := b.run("PING"); got != `["PONG"]` {
			t.Errorf("after %s: %.100s", c.script, got)
		}
	}
}

// TestMay: the page learns what a user may do, and nothing runs or is logged.
func TestMay(t *testing.T) {
	const ask = `{"Commands": [["GET", "a:1"], ["SET", "a:1"], ["SET", "b:1", "v"], ["GET", "b:1"], ["CLIENT", "KILL"], ["nonsense"], []]}`
	for readOnly, want := range map[bool]string{false: "[true,true,false,true,false,false,false]",
		true: "[true,false,false,true,false,false,false]"} {
		b := newConsole(t, Options{ReadOnly: readOnly},
			"ACL SETUSER ann on >secret ~a:* %R~b:* +@read +@write +acl|log +@connection -client|kill")
		b.login("ann", "secret")
		if _, got := b.send("may", ask); got != want {
			t.Errorf("read-only %v: %s, want %s", readOnly, got, want)
		}
		if got := b.run("EXISTS", "a:1") + b.run("ACL", "LOG"); got != "[0][[]]" {
			t.Errorf("the key and ACL LOG: %s", got)
		}
	}
}
