package server

// Permissions apply on every path to the data, and a revocation reaches the connections that are already open.

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/server/internal/rest"
)

// wantConnections checks how many clients of s are logged in as a user.
func wantConnections(t *testing.T, s *Server, user string, want int) {
	t.Helper()
	list := newWire(t, s.Dial()).do("CLIENT LIST")
	if got := strings.Count(list, " user="+user+" "); got != want {
		t.Fatalf("%s has %d connections, want %d: %s", user, got, want, list)
	}
}

// subscribeAsAnn opens a connection for each kind of subscription. The user ann must have the channel news, and no other.
func subscribeAsAnn(t *testing.T, s *Server) {
	t.Helper()
	for _, name := range []string{"subscribe", "ssubscribe", "psubscribe"} {
		w := newWire(t, s.Dial())
		w.expect("AUTH ann pw", "OK")
		w.do("READONLY") // a follower then serves the connection itself
		w.starts(name+" {news}secret", "-NOPERM")
		w.expect(name+" news", `["`+name+`" "news" 1]`)
	}
	wantConnections(t, s, "ann", 3)
}

func TestACLLoadRevokesSubscriptions(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.acl")
	allow := func(channel string) {
		if err := os.WriteFile(path, []byte("user ann on >pw +@all &"+channel), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	allow("news")
	s := startServer(t, func(o *Options) { o.Config["aclfile"] = path })
	subscribeAsAnn(t, s)
	allow("other")
	newWire(t, s.Dial()).expect("ACL LOAD", "OK")
	wantConnections(t, s, "ann", 0)
}

func TestRevocationReachesFollowers(t *testing.T) {
	c := newFakeCluster(t, 2, nil)
	leader := c.dial(0)
	replicate := func(line string) {
		leader.steps(line + "; INCR changes")
		c.agree()
	}
	leader.until("OK", "SET changes 0")
	for _, revoke := range []string{"ACL SETUSER ann resetchannels", "ACL DELUSER ann"} {
		replicate("ACL SETUSER ann on >pw +@all &news")
		subscribeAsAnn(t, c.running(1))
		replicate(revoke)
		wantConnections(t, c.running(1), "ann", 0)
	}
}

func TestIndirectCallsNeedPermissions(t *testing.T) {
	admin, as := bankServer(t)
	admin.load(`#!lua name=indirect
local timer = redis.register_timer{name = 'later', callback = function() end}
redis.register_function('schedule', function(_, args) return timer.after(args[1], 3600000) end)
redis.register_command{name = 'indirect.one', callback = function() return 1 end}`)
	as("reader", "+@all %R~*").starts("DEL k", "-NOPERM")
	as("scheduler", "+fcall ~mine").steps("FCALL schedule 0 mine; FCALL schedule 0 other -> No permissions to access a key")
	for _, name := range []string{"schedule", "indirect.one"} {
		w := as("debugger", "+eval +script ~*")
		w.expect("SCRIPT DEBUG YES", "OK")
		if got := w.do(`EVAL "#!lua function=` + name + `" 0`); !strings.HasPrefix(got, "-NOPERM") {
			t.Fatalf("debugging %s = %s, want NOPERM", name, got)
		}
	}
}

// The permission to deploy does not include that to run code as another user.
func TestOnlyAdministratorsDeployForAnotherOwner(t *testing.T) {
	_, as := bankServer(t)
	w := as("deployer", "+@all -acl ~*")
	if got := w.call("FUNCTION", "LOAD", "REPLACE", bankLibrary+"\n-- changed"); !strings.HasPrefix(got, "-NOPERM") {
		t.Errorf("replacing another owner's library = %s, want NOPERM", got)
	}
	w.starts("TRIGGER OWNER bank default", "-NOPERM")
	w.starts("TRIGGER OWNER bank deployer", "-NOPERM")
}

func TestRequestsHaveThePermissionsOfTheirToken(t *testing.T) {
	probeGate(t, func(p gateProbe, admin *conn) {
		p.must(admin, "ACL SETUSER ann on >pw +subscribe &*; ACL SETUSER open on nopass +@all")
		request := func(token string) *conn {
			c := p.client()
			c.beginRequest(&rest.Client{Token: token, Queued: rest.Subscribe})
			return c
		}
		if got := string(request("open:any").out.Writer().Buf); !strings.Contains(got, "WRONGPASS") {
			t.Errorf("a token of a user without a password got %q, want WRONGPASS", got)
		}
		c := request("ann:pw")
		if got, _ := p.do(c, "GET k"); !strings.HasPrefix(got, "-NOPERM") {
			t.Errorf("GET k = %s, want NOPERM", got)
		}
		p.must(c, "SUBSCRIBE news")
		p.must(admin, "ACL SETUSER ann resetpass >other")
		if c.flags&closed == 0 {
			t.Error("the subscription of a revoked token is open, want it closed")
		}
	})
}

func TestACLLoadClosesConnectionsOfRemovedUsers(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.acl")
	if err := os.WriteFile(path, []byte("user bob off"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := startServer(t, func(o *Options) { o.Config["aclfile"] = path })
	newWire(t, s.Dial()).steps("ACL SETUSER ann on >pw; AUTH ann pw -> OK")
	wantConnections(t, s, "ann", 1)
	newWire(t, s.Dial()).expect("ACL LOAD", "OK")
	wantConnections(t, s, "ann", 0)
}
