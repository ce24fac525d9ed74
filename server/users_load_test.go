package server

import (
	"bytes"
	"github.com/evald/evald/server/logs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// configured makes Options.ConfigFile of these lines.
func configured(t *testing.T, lines string) func(*Options) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "redis.conf")
	if err := os.WriteFile(path, []byte(lines), 0o600); err != nil {
		t.Fatal(err)
	}
	return func(o *Options) { o.ConfigFile = path }
}

// TestUserLines has what redis-server 7.0.15 answers with the same configuration.
func TestUserLines(t *testing.T) {
	const pw = "#30c952fab122c3f9759f02a6d95c3758b246b4fee239957b2d4fee46e26170c4"
	for _, c := range []struct {
		lines   string
		replies []string // command, reply
	}{
		{"user default on >pw ~* +@read +acl", []string{"GET k", "-NOAUTH Authentication required.", "AUTH pw", "OK", "GET k", "(nil)",
			"SET k v", "-NOPERM User default has no permissions to run the 'set' command",
			"ACL LIST", `["user default on sanitize-payload ` + pw + ` ~* resetchannels -@all +@read +acl"]`}},
		{"user default on +@all ~*", []string{"GET k", "-NOAUTH Authentication required.", "AUTH default x", "-WRONGPASS invalid username-password pair or user is disabled."}},
		{"user default", []string{"GET k", "-NOAUTH Authentication required."}},
		{"user default on nopass +acl", []string{"GET k", "-NOPERM User default has no permissions to run the 'get' command",
			"ACL LIST", `["user default on nopass sanitize-payload resetchannels -@all +acl"]`}},
		{"acl-pubsub-default allchannels\nuser default on nopass +@all ~*\nUSER Bob ON (~a +get) (%R~b +set)", []string{
			"ACL LIST", `["user Bob on &* -@all (~a &* -@all +get) (%R~b &* -@all +set)" "user default on nopass sanitize-payload ~* &* +@all"]`}},
		{"user default on >pw ~* +@all\nrequirepass foo", []string{"AUTH foo", "-WRONGPASS invalid username-password pair or user is disabled.", "AUTH pw", "OK",
			"CONFIG SET requirepass bar", "OK", "AUTH pw", "-WRONGPASS invalid username-password pair or user is disabled.", "AUTH bar", "OK"}},
		{"requirepass foo", []string{"GET k", "-NOAUTH Authentication required.", "AUTH foo", "OK",
			"CONFIG SET requirepass ''", "OK", "ACL LIST", `["user default on nopass ~* &* +@all"]`}},
		{"user bob", []string{"ACL LIST", `["user bob off resetchannels -@all" "user default on nopass ~* &* +@all"]`}},
	} {
		w := newWire(t, startServer(t, configured(t, c.lines)).Dial())
		for i := 0; i < len(c.replies); i += 2 {
			if got := w.do(c.replies[i]); got != c.replies[i+1] {
				t.Errorf("%s\n%s: %s\nwant %s", c.lines, c.replies[i], got, c.replies[i+1])
			}
		}
	}
}

func TestRefusedUserLines(t *testing.T) {
	for lines, want := range map[string]string{
		"user bob on >x ~a +get\nuser bob on +set": "line 2: user bob: another line defines this user",
		"user bob +nosuch":                         "line 1: user bob: Error in ACL SETUSER modifier '+nosuch': Unknown command or category name in ACL",
		"user bob +@nosuch":                        "line 1: user bob: Error in ACL SETUSER modifier '+@nosuch': Unknown command or category name in ACL",
		"user bob on (~a +get":                     "Unmatched parenthesis",
		"user":                                     "line 1: user: missing name",
		"user bob\naclfile /dev/null":              `line 1: "user" lines and an aclfile cannot be combined`,
	} {
		o := Options{Addr: "none", Dir: t.TempDir()}
		configured(t, lines)(&o)
		if s, err := New(o); err == nil {
			s.closeAll()
			t.Errorf("%q is accepted", lines)
		} else if !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", lines, err)
		}
	}
}

// TestACLFile has what redis-server 7.0.15 answers to ACL LOAD, but that requirepass holds where the file does not name the default user.
func TestACLFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.acl")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("\ufeffuser default on >pw ~* +@all\r\n") // as an editor on Windows saves it
	w := newWire(t, startServer(t, configured(t, "requirepass foo\naclfile "+path)).Dial())
	expect := func(line, want string) {
		t.Helper()
		if got := w.do(line); got != want {
			t.Errorf("%s: %s\nwant %s", line, got, want)
		}
	}
	expect("AUTH foo", "-WRONGPASS invalid username-password pair or user is disabled.")
	expect("AUTH pw", "OK")
	write("user bob on +nosuch ~a allkeys ~b foo +@nosuch\nuser bob off\nfoo\nuser\nuser x on")
	expect("ACL LOAD", "-ERR "+path+":1: Error in applying operation '+nosuch': Unknown command or category name in ACL. "+
		path+":1: Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any effect. Try 'resetkeys' to start with an empty list of patterns. "+
		path+":1: Error in applying operation '+@nosuch': Unknown command or category name in ACL. WARNING: Duplicate user 'bob' found on line 2. "+
		path+":3 should start with user keyword followed by the username. "+path+":4 should start with user keyword followed by the username. "+
		"WARNING: ACL errors detected, no change to the previously active ACL rules was performed")
	expect("ACL USERS", `["default"]`)
	write("user ann on nopass +get")
	expect("ACL LOAD", "OK")
	expect("AUTH pw", "-WRONGPASS invalid username-password pair or user is disabled.")
	expect("AUTH foo", "OK")
	expect("ACL USERS", `["ann" "default"]`)
}

// TestConfigurationWins: what ACL SETUSER stored of a user has no effect, now or later, once a "user" line names this user.
func TestConfigurationWins(t *testing.T) {
	m := newMemoryStore()
	m.auto = true
	var logged bytes.Buffer
	start := func(lines string) *wire {
		return restarted(t, m, func(o *Options) {
			o.Log = logs.New(&logged)
			configured(t, lines)(o)
		})
	}
	expect := func(w *wire, line, want string) {
		t.Helper()
		if got := w.do(line); got != want {
			t.Errorf("%s: %s\nwant %s", line, got, want)
		}
	}
	w := start("user bob on nopass ~* +@all")
	expect(w, "ACL SETUSER ann on nopass ~* +@all", "OK")
	expect(w, "ACL SETUSER bob -set", "OK")
	w = start("")
	expect(w, "ACL USERS", `["ann" "default"]`) // bob lived in the file
	w = start("user ann off")
	expect(w, "AUTH ann x", "-WRONGPASS invalid username-password pair or user is disabled.")
	if !strings.Contains(logged.String(), "removing the stored user user=ann") {
		t.Errorf("the log says only %s", logged.String())
	}
	w = start("")
	expect(w, "ACL USERS", `["default"]`) // and the old rights do not come back with the line's end
}

// TestRequirePassAsAnOption: a flag or variable wins over the file, and over the stored password.
func TestRequirePassAsAnOption(t *testing.T) {
	m := newMemoryStore()
	m.auto = true
	w := restarted(t, m, nil)
	w.do("ACL SETUSER default >old")
	for _, lines := range []string{"", "user default on nopass ~* +@all"} {
		w = restarted(t, m, func(o *Options) {
			configured(t, lines)(o)
			o.Config = map[string]string{"requirepass": "new"}
		})
		if got := w.do("GET k") + " " + w.do("AUTH old") + " " + w.do("AUTH new"); got !=
			"-NOAUTH Authentication required. -WRONGPASS invalid username-password pair or user is disabled. OK" {
			t.Errorf("%q: %s", lines, got)
		}
	}
}

// TestRefusedRequirePass: a CONFIG SET that fails leaves the default user its passwords.
func TestRefusedRequirePass(t *testing.T) {
	t.Chdir(t.TempDir()) // the server goes back to its own directory, and this test to where it was
	s := startServer(t, func(o *Options) { o.Config["enable-protected-configs"] = "yes" })
	w := newWire(t, s.Dial())
	w.do("ACL SETUSER default >old")
	if got := w.do("CONFIG SET requirepass new dir /no/such/directory"); !strings.HasPrefix(got, "-ERR CONFIG SET failed") {
		t.Fatal(got)
	}
	w = newWire(t, s.Dial())
	if got := w.do("GET k") + " " + w.do("AUTH old"); got != "-NOAUTH Authentication required. OK" {
		t.Error(got)
	}
}
