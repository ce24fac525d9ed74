package console

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/server"
)

// browser sends requests to a console, and keeps its cookie and token.
type browser struct {
	t             *testing.T
	console       *Console
	from          string // address
	cookie, token string
	secure        bool
	proxy         http.Header // what an HTTPS proxy adds; nil without one
}

// newConsole returns the console of a running server, and a browser on the same machine.
func newConsole(t *testing.T, o Options, commands ...string) *browser {
	t.Helper()
	s, err := server.New(server.Options{Addr: "none", Dir: t.TempDir(), Guest: true})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(s.Close)
	client := respclient.New(s.Dial())
	defer client.Close()
	for _, c := range commands {
		if _, err := client.Do(strings.Fields(c)...); err != nil {
			t.Fatalf("%s: %v", c, err)
		}
	}
	o.Log = slog.New(slog.DiscardHandler)
	c := New(o)
	t.Cleanup(c.Close)
	c.Show(s)
	return &browser{t: t, console: c, from: "127.0.0.1:5000"}
}

// send sends a request, a POST if there is a body. headers are names and values in turn.
func (b *browser) send(path, body string, headers ...string) (int, string) {
	b.t.Helper()
	r := httptest.NewRequest("GET", "/console/"+path, nil)
	if body != "" {
		r = httptest.NewRequest("POST", "/console/"+path, strings.NewReader(body))
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("X-Token", b.token)
	}
	r.Host, r.RemoteAddr = "127.0.0.1:8080", b.from
	if b.secure {
		r.TLS = &tls.ConnectionState{}
	}
	maps.Copy(r.Header, b.proxy)
	if b.cookie != "" {
		r.Header.Set("Cookie", b.cookie)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	gone, leave := context.WithCancel(r.Context())
	leave() // so that live ends after its first snapshot
	w := httptest.NewRecorder()
	b.console.ServeHTTP(w, r.WithContext(gone))
	return w.Code, strings.TrimSpace(w.Body.String())
}

func (b *browser) login(user, password string) int {
	b.t.Helper()
	body, _ := json.Marshal(map[string]string{"User": user, "Password": password})
	r := httptest.NewRequest("POST", "/console/login", bytes.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	r.Host, r.RemoteAddr = "127.0.0.1:8080", b.from
	if b.secure {
		r.TLS = &tls.ConnectionState{}
	}
	maps.Copy(r.Header, b.proxy)
	w := httptest.NewRecorder()
	b.console.ServeHTTP(w, r)
	if w.Code == http.StatusOK {
		cookie := w.Result().Cookies()[0]
		if !cookie.HttpOnly || cookie.SameSite != http.SameSiteStrictMode || cookie.Secure != (b.secure || b.proxy != nil) {
			b.t.Errorf("the cookie is %v", cookie)
		}
		var answer struct{ Token string }
		json.Unmarshal(w.Body.Bytes(), &answer)
		b.cookie, b.token = cookie.Name+"="+cookie.Value, answer.Token
	}
	return w.Code
}

// run returns the reply of one command as JSON.
func (b *browser) run(args ...string) string {
	b.t.Helper()
	body, _ := json.Marshal(map[string]any{"Commands": [][]string{args}})
	_, answer := b.send("run", string(body))
	return answer
}

// TestLogin: who has no rights sees nothing, and guessing takes long.
func TestLogin(t *testing.T) {
	b := newConsole(t, Options{}, "ACL SETUSER ann on >secret ~a:* +get +set +info", "ACL SETUSER default off")
	for _, path := range []string{"session", "history", "live"} {
		if code, _ := b.send(path, ""); code != http.StatusUnauthorized {
			t.Errorf("%s without a login: %d", path, code)
		}
	}
	if code := b.login("", ""); code != http.StatusUnauthorized {
		t.Errorf("nobody: %d", code)
	}
	if code := b.login("ann", "secret"); code != http.StatusOK {
		t.Fatalf("ann: %d", code)
	}
	if got := b.run("SET", "a:1", "x") + b.run("GET", "a:1"); got != `["OK"]["x"]` {
		t.Errorf("what ann may: %s", got)
	}
	if got := b.run("GET", "b:1") + b.run("DEL", "a:1"); strings.Count(got, "NOPERM") != 2 {
		t.Errorf("what ann may not: %s", got)
	}
	guesser := &browser{t: t, console: b.console, from: "127.0.0.2:1"}
	codes := map[int]int{}
	for range 20 {
		codes[guesser.login("ann", "wrong")]++
	}
	if codes[http.StatusUnauthorized] != freeTries || guesser.login("ann", "secret") != http.StatusTooManyRequests {
		t.Errorf("twenty guesses: %v", codes)
	}
	// Whoever has a login cannot guess between two of them.
	insider, guesses := &browser{t: t, console: b.console, from: "127.0.0.4:1"}, 0
	for range 20 {
		if insider.login("default", "wrong") == http.StatusUnauthorized {
			guesses++
		}
		insider.login("ann", "secret")
	}
	if guesses != freeTries {
		t.Errorf("an insider could guess %d times", guesses)
	}
	far := &browser{t: t, console: b.console, secure: true}
	for i := range 20 {
		far.from = fmt.Sprintf("[2001:db8::%d]:1", i+1)
		if code := far.login("ann", "wrong"); (code == http.StatusUnauthorized) != (i < freeTries) {
			t.Errorf("guess %d from addresses of one network: %d", i, code)
		}
	}
	if code := (&browser{t: t, console: b.console, from: "127.0.0.3:1"}).login("ann", "secret"); code != http.StatusOK {
		t.Errorf("ann from elsewhere, beside the guesser: %d", code)
	}
	if code, _ := b.send("logout", "{}"); code != http.StatusNoContent {
		t.Errorf("logout: %d", code)
	}
	if code, _ := b.send("session", ""); code != http.StatusUnauthorized {
		t.Errorf("after the logout: %d", code)
	}
}

// TestLostUser: a session ends with its user, and with its password once the server has closed its connections.
func TestLostUser(t *testing.T) {
	admin := newConsole(t, Options{}, "ACL SETUSER ann on >secret ~* +get", "ACL SETUSER bob on >secret ~* +get")
	admin.login("", "")
	for user, change := range map[string][]string{"ann": {"ACL DELUSER ann", "ACL SETUSER ann on >other ~* +get"},
		"bob": {"ACL SETUSER bob resetpass >other", "CLIENT KILL USER bob"}} {
		b := &browser{t: t, console: admin.console, from: admin.from}
		if b.login(user, "secret"); b.run("GET", "k") != "[null]" {
			t.Fatalf("%s cannot read", user)
		}
		for _, c := range change {
			if got := admin.run(strings.Fields(c)...); strings.Contains(got, "error") {
				t.Fatalf("%s: %s", c, got)
			}
		}
		if code, got := b.send("run", `{"Commands": [["GET", "k"]]}`); code != http.StatusUnauthorized {
			t.Errorf("%s after %s: %d %s", user, change, code, got)
		}
	}
}

// TestScriptNames: who may call INFO but not SCRIPT STATS learns nothing of functions.
func TestScriptNames(t *testing.T) {
	b := newConsole(t, Options{}, "ACL SETUSER ann on >secret +info", "ACL SETUSER bob on >secret +info +script|stats")
	b.console.end() // the readings are the test's
	feed(&b.console.history, time.Now(), func(i int) *reading {
		r := figures(time.Time{})
		r.Turns = command.Usage{Calls: uint64(i), Nanos: uint64(i) * 1.9e9}
		r.Scripts = []scripting.Figures{{Name: "payroll", Usage: command.Usage{Calls: uint64(i), Nanos: uint64(i) * 1.7e9},
			Errors: map[string]uint64{"ERR": uint64(i)}}}
		return r
	})
	for user, names := range map[string]bool{"ann": false, "bob": true} {
		b.login(user, "secret")
		_, got := b.send("live", "")
		if strings.Contains(got, "payroll") != names || !strings.Contains(got, "busy 95 %") {
			t.Errorf("%s reads %s", user, got)
		}
	}
}

// TestOthers: other machines need TLS and a password, and other sites get nothing.
func TestOthers(t *testing.T) {
	b := newConsole(t, Options{}, "ACL SETUSER ann on >secret +@all ~*")
	if code := b.login("", ""); code != http.StatusOK {
		t.Fatalf("the default user on this machine: %d", code)
	}
	const set = `{"Commands": [["SET", "k", "v"]]}`
	for name, headers := range map[string][]string{
		"without the token":     {"X-Token", ""},
		"with a wrong one":      {"X-Token", "x"},
		"another site's":        {"Sec-Fetch-Site", "cross-site"},
		"another port's":        {"Sec-Fetch-Site", "same-site"},
		"an old browser's site": {"Origin", "http://evil.example"},
	} {
		if code, _ := b.send("run", set, headers...); code != http.StatusForbidden {
			t.Errorf("a request %s: %d", name, code)
		}
	}
	if got := b.run("EXISTS", "k"); got != "[0]" {
		t.Errorf("one of them has written: %s", got)
	}
	far := newConsole(t, Options{}, "ACL SETUSER ann on >secret +@all ~*", "ACL SETUSER bob on nopass +@all ~*", "ACL SETUSER default off")
	far.from = "10.0.0.9:1"
	if code := far.login("ann", "secret"); code != http.StatusForbidden {
		t.Errorf("another machine without TLS: %d", code)
	}
	far.secure = true
	if code := far.login("", ""); code != http.StatusUnauthorized {
		t.Errorf("another machine without a password: %d", code)
	}
	if code := far.login("bob", "anything"); code != http.StatusUnauthorized {
		t.Errorf("another machine as a user who takes any password: %d", code)
	}
	if code := far.login("ann", "secret"); code != http.StatusOK {
		t.Errorf("another machine with TLS and a password: %d", code)
	}
}

// TestProxy: a browser behind a proxy on this machine is remote.
func TestProxy(t *testing.T) {
	local := newConsole(t, Options{}, "ACL SETUSER ann on >secret +@all ~*", "CONFIG SET protected-mode no")
	b := &browser{t: t, console: local.console, from: local.from, proxy: http.Header{"X-Forwarded-For": {"127.0.0.1"}}}
	if code := b.login("ann", "secret"); code != http.StatusForbidden {
		t.Errorf("a login without TLS: got %d, want 403", code)
	}
	b.proxy.Set("X-Forwarded-Proto", "https")
	for _, user := range []string{"", "default"} {
		if code := b.login(user, "any"); code != http.StatusUnauthorized {
			t.Errorf("a login as %q, which has no password: got %d, want 401", user, code)
		}
	}
	local.login("", "")
	b.cookie, b.token = local.cookie, local.token
	if code, _ := b.send("run", `{"Commands": [["PING"]]}`); code != http.StatusUnauthorized {
		t.Errorf("a local session through the proxy: got %d, want 401", code)
	}
	if got := local.run("PING"); got != `["PONG"]` {
		t.Errorf("the local session afterwards: got %s, want PONG", got)
	}
	if code := b.login("ann", "secret"); code != http.StatusOK {
		t.Fatalf("a login with a password: got %d, want 200", code)
	}
	if got := b.run("CLIENT", "INFO"); !strings.Contains(got, " addr=0.0.0.0:5000 ") {
		t.Errorf("the server sees %s, want an address that is not local", got)
	}
	for range freeTries {
		b.login("ann", "wrong")
	}
	if proxied, direct := b.login("ann", "secret"), local.login("ann", "secret"); proxied != http.StatusTooManyRequests || direct != http.StatusOK {
		t.Errorf("after guesses through the proxy: got %d there and %d locally, want 429 and 200", proxied, direct)
	}
}

func TestReadOnly(t *testing.T) {
	b := newConsole(t, Options{ReadOnly: true}, "SET k v")
	b.login("", "")
	for _, c := range []string{"GET k", "SCAN 0", "INFO", "SLOWLOG GET", "EVAL_RO return(1) 0",
		"SCRIPT EXPLAIN redis.call('SET','k',1) 0", "acl whoami"} {
		if got := b.run(strings.Fields(c)...); strings.Contains(got, `{"error"`) {
			t.Errorf("%s: %s", c, got)
		}
	}
	for _, c := range []string{"SET k w", "DEL k", "EVAL return(1) 0", "FCALL lock_release 1 k v", "SLOWLOG RESET", "CONFIG SET maxmemory 1",
		"CLIENT KILL ID 1", "SHUTDOWN", "FUNCTION LOAD x", "ACL SETUSER x", "SCRIPT STATS RESET", "ACL LOG RESET", "SCRIPT PROFILE x ON",
		"SCRIPT PROFILE x ON IDLE 5", "SCRIPT PROFILE x STATEMENTS", "SCRIPT RECORD status ON", "SCRIPT ERRORS x RESET",
		"HOTKEYS START METRICS 1 CPU", "PUBLISH a b", "no.such x", "GETDEL k"} {
		if got := b.run(strings.Fields(c)...); !strings.Contains(got, "read-only") {
			t.Errorf("%s: %s", c, got)
		}
	}
	if got := b.run("GET", "k"); got != `["v"]` {
		t.Errorf("k is %s", got)
	}
}

// TestBytes: whatever is in a value comes through unchanged, in both directions.
func TestBytes(t *testing.T) {
	b := newConsole(t, Options{})
	b.login("", "")
	all := ""
	for c := range 256 {
		all += string(rune(c))
	}
	b.run("SET", "k", all)
	if got := b.run("STRLEN", "k"); got != "[256]" {
		t.Errorf("length %s", got)
	}
	var replies []string
	if err := json.Unmarshal([]byte(b.run("GET", "k")), &replies); err != nil || replies[0] != all {
		t.Errorf("%v, %q", err, replies)
	}
	if code, _ := b.send("run", `{"Commands": [["SET", "k", "€"]]}`); code != http.StatusBadRequest {
		t.Errorf("a character that is no byte: %d", code)
	}
	if got := b.run("EVAL", "return {1, 9007199254740993, false, redis.error_reply('X \"y\"'), {}}", "0"); got != `[[1,"9007199254740992",null,{"error":"X \"y\""},[]]]` {
		t.Errorf("reply %s", got)
	}
}

// TestConnections: a closed connection, one with too long a reply, and commands that would spoil it disturb no later request.
func TestConnections(t *testing.T) {
	b := newConsole(t, Options{})
	b.login("", "")
	b.run("CLIENT", "KILL", "TYPE", "normal", "SKIPME", "no")
	if got := b.run("PING"); got != `["PONG"]` {
		t.Errorf("after the connection was closed: %s", got)
	}
	b.run("SETRANGE", "long", "20000000", "x")
	if got := b.run("GET", "long"); !strings.Contains(got, errTooLong.Error()) {
		t.Errorf("a reply of 20 MB: %.100s", got)
	}
	for _, c := range []string{"MULTI", "SUBSCRIBE a", "CLIENT REPLY OFF", "SELECT 1", "AUTH a b", "MONITOR", "reset"} {
		if got := b.run(strings.Fields(c)...); !strings.Contains(got, "cannot send") {
			t.Errorf("%s: %s", c, got)
		}
	}
	if _, got := b.send("run", `{"DB": 3, "Commands": [["SET", "k", "3"]]}`); got != `["OK"]` {
		t.Errorf("in database 3: %s", got)
	}
	if got := b.run("EXISTS", "k"); got != "[0]" {
		t.Errorf("the next request is in database 3, too: %s", got)
	}
}

// TestReplyMemory: a reply of many elements takes no memory for each of them.
func TestReplyMemory(t *testing.T) {
	reply, answer := "*100000\r\n"+strings.Repeat("$1\r\nx\r\n", 100_000), make([]byte, 0, 1<<20)
	allocs := testing.AllocsPerRun(3, func() {
		x := &conn{in: bufio.NewReader(strings.NewReader(reply))}
		got, err := x.appendReply(answer, 0)
		if err != nil || len(got) != 400_001 {
			t.Fatalf("%d bytes, %v", len(got), err)
		}
	})
	if allocs > 100 {
		t.Errorf("%.0f allocations", allocs)
	}
}

// TestWeight: all files together are small, and none names another host.
func TestWeight(t *testing.T) {
	total := 0
	fs.WalkDir(files, "web", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := files.ReadFile(name)
		total += len(text)
		clean := strings.ReplaceAll(string(text), "http://www.w3.org/", "")
		if strings.Contains(clean, "http://") || strings.Contains(clean, "https://") || strings.Contains(clean, "innerHTML") {
			t.Errorf("%s names another host or writes HTML", name)
		}
		return err
	})
	if total > 264<<10 {
		t.Errorf("the pages weigh %d bytes", total)
	}
	t.Logf("the pages weigh %d bytes", total)
}
