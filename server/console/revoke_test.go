package console

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testwait"
)

// twoUsers returns the browsers of an administrator and of ann.
func twoUsers(t *testing.T) (admin, ann *browser) {
	admin = newConsole(t, Options{}, "ACL SETUSER root on >secret ~* +@all", "ACL SETUSER ann on >secret ~* +@all")
	ann = &browser{t: t, console: admin.console, from: admin.from}
	admin.login("root", "secret")
	ann.login("ann", "secret")
	return admin, ann
}

func (b *browser) must(line string) {
	b.t.Helper()
	if got := b.run(strings.Fields(line)...); strings.Contains(got, "error") {
		b.t.Fatalf("%s: %s", line, got)
	}
}

func TestRevokedSessionGetsNoRoute(t *testing.T) {
	admin, b := twoUsers(t)
	restore := func() {
		admin.must("ACL SETUSER ann reset on >secret ~* +@all")
		admin.must("ACL SETUSER default on nopass")
	}
	for change, user := range map[string]string{"ACL SETUSER ann off": "ann", "ACL SETUSER ann resetpass >new": "ann",
		"ACL DELUSER ann": "ann", "ACL SETUSER default off": "", "ACL SETUSER default >new": ""} {
		for route := range b.console.handlers() {
			method, path, _ := strings.Cut(route, " /console/")
			if path == "" || path == "login" || path == "logout" {
				continue
			}
			b.login(user, "secret")
			admin.must("ACL SETUSER ann >another")
			b.must("PING")
			admin.must(change)
			if code, _ := b.send(path, map[string]string{"POST": `{"Commands":[["SET","k","v"]]}`}[method]); code != http.StatusUnauthorized {
				t.Errorf("%s after %s: %d", route, change, code)
			}
			restore()
			if code, _ := b.send("session", ""); code != http.StatusUnauthorized {
				t.Errorf("the session is back after %s was undone: %d", change, code)
			}
		}
	}
}

func TestRemoteSessionEndsWithNoPass(t *testing.T) {
	admin, ann := twoUsers(t)
	admin.must("ACL SETUSER default off") // for protected mode
	ann.from, ann.secure = "192.0.2.1:1", true
	ann.login("ann", "secret")
	ann.must("PING")
	admin.must("ACL SETUSER ann nopass")
	if code, _ := ann.send("session", ""); code != http.StatusUnauthorized {
		t.Errorf("the session without its password: %d", code)
	}
}

func TestRevokedSessionStopsWaiting(t *testing.T) {
	admin, ann := twoUsers(t)
	reply := make(chan string, 1)
	go func() { reply <- ann.run("BLPOP", "k", "0") }()
	testwait.For(t, "BLPOP to block", func() bool { return strings.Contains(admin.run("INFO", "clients"), "blocked_clients:1") })
	admin.send("run", `{"Commands":[["ACL","SETUSER","ann","off"],["RPUSH","k","data"]]}`)
	if got, left := <-reply, admin.run("LLEN", "k"); left != "[1]" {
		t.Errorf("BLPOP = %s, and then LLEN = %s, want 1", got, left)
	}
}

func TestLoginEndsThePreviousSession(t *testing.T) {
	_, ann := twoUsers(t)
	ann.send("login", `{"User":"root","Password":"wrong"}`)
	ann.must("PING")
	ann.send("login", `{"User":"root","Password":"secret"}`)
	if code, _ := ann.send("session", ""); code != http.StatusUnauthorized {
		t.Errorf("the previous cookie: %d", code)
	}
}

// flushHook calls a function after each event of a stream.
type flushHook struct {
	http.ResponseWriter
	flushed func()
}

func (w flushHook) Flush() { w.flushed() }

func TestRevokedStreamEnds(t *testing.T) {
	for _, change := range []string{"SETUSER ann off", "SETUSER ann resetpass", "SETUSER ann -info", "SETUSER ann -script",
		"DELUSER ann", ""} {
		admin, ann := twoUsers(t)
		ctx, leave := context.WithCancel(t.Context())
		r := httptest.NewRequestWithContext(ctx, "GET", "http://127.0.0.1:8080/console/live", nil)
		r.RemoteAddr = ann.from
		r.Header.Set("Cookie", ann.cookie)
		events, c := 0, ann.console
		c.ServeHTTP(flushHook{httptest.NewRecorder(), func() {
			switch events++; {
			case events == 1:
			case events > 2:
				leave()
				return
			case change == "":
				ann.send("logout", "{}")
			default:
				admin.must("ACL " + change)
			}
			c.history.mu.Lock()
			close(c.history.news)
			c.history.news = make(chan struct{})
			c.history.mu.Unlock()
		}}, r)
		leave()
		if events != 2 {
			t.Errorf("%q after 2 events: the stream had %d", change, events)
		}
	}
}
