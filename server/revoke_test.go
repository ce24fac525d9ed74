package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

const takeLibrary = `#!lua name=take
local module = redis.register_module{name = 'take'}
local function take(key) return redis.call('LPOP', key) or module.block(0) end
module.command{syntax = 'TAKE.PLAIN key:key', flags = {'blocking'}, callback = take}
module.command{syntax = 'TAKE.FIFO key:key', flags = {'blocking', 'fifo'}, callback = take}
module.command{syntax = 'TAKE.OWNED key:key', flags = {'blocking', 'run-as-owner'}, callback = take}
module.command{syntax = 'TAKE.POLL', flags = {'blocking'}, callback = function()
  return redis.call('LPOP', 'k') or module.block(0, {retry_at = 0})
end}`

// blocks sends a command, and waits until the server has one more blocked client.
func (s *Server) blocks(t *testing.T, w *wire, line string) {
	t.Helper()
	before := 0
	s.Do(func() { before = s.waits.count })
	w.send(line)
	s.await(t, line+" to block", func() bool { return s.waits.count > before })
}

// Redis 8.8 gives the same replies for its commands, also when the key is written and not before.
func TestBlockedCommandLosesItsPermissions(t *testing.T) {
	const push, add, entry = "RPUSH k data", "ZADD k 1 data", "XADD s 1 f data"
	for line, write := range map[string]string{
		"BLPOP k 0": push, "BRPOP k 0": push, "BLMPOP 0 1 k LEFT": push, "BLMOVE k to LEFT LEFT 0": push, "BRPOPLPUSH k to 0": push,
		"BZPOPMIN k 0": add, "BZPOPMAX k 0": add, "BZMPOP 0 1 k MIN": add,
		"XREAD BLOCK 0 STREAMS s $": entry, "XREADGROUP GROUP g c BLOCK 0 STREAMS s >": entry,
		"TAKE.PLAIN k": push, "TAKE.FIFO k": push, "TAKE.OWNED k": push,
	} {
		name := strings.ToLower(strings.Fields(line)[0])
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "users.acl")
			if err := os.WriteFile(file, []byte("user app on >pw +@all\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			s := startServer(t, func(o *Options) { o.Config["aclfile"] = file })
			admin, app, next := newWire(t, s.Dial()), newWire(t, s.Dial()), newWire(t, s.Dial())
			admin.load(takeLibrary)
			app.expect("AUTH app pw", "OK")
			for change, want := range map[string]string{
				"ACL SETUSER app -@all":     "-NOPERM User app has no permissions to run the '" + name + "' command",
				"ACL SETUSER app resetkeys": "-NOPERM No permissions to access a key",
				"ACL LOAD":                  "-NOPERM No permissions to access a key",
			} {
				for _, setup := range []string{"FLUSHALL", "XGROUP CREATE s g 0 MKSTREAM", "ACL SETUSER app ~* +@all", "CONFIG RESETSTAT"} {
					admin.expect(setup, "OK")
				}
				s.blocks(t, app, line)
				s.blocks(t, next, line)
				admin.expect(change, "OK")
				admin.do(write)
				if got := app.read(); got != want {
					t.Fatalf("after %s: %s, want %s", change, got, want)
				}
				if got := next.read(); !strings.Contains(got, "data") {
					t.Errorf("after %s the next client got %s", change, got)
				}
				admin.untilContains("rejected_calls=1,failed_calls=0", "INFO commandstats", 1)
				admin.untilContains("errorstat_NOPERM:count=1", "INFO errorstats", 1)
			}
		})
	}
}

func TestBlockedCommandKeepsItsRulesOverADeploy(t *testing.T) {
	s := startServer(t, nil)
	admin, app := newWire(t, s.Dial()), newWire(t, s.Dial())
	admin.load(takeLibrary)
	admin.expect("ACL SETUSER app on >pw ~k +take.owned", "OK")
	app.expect("AUTH app pw", "OK")
	s.blocks(t, app, "TAKE.OWNED k")
	admin.load(takeLibrary + "\n")
	admin.expect("ACL SETUSER app off resetpass", "OK") // as in Redis, this concerns only new logins
	admin.do("RPUSH k data")
	if got := app.read(); !strings.Contains(got, "data") {
		t.Errorf("the reply is %s, want the data", got)
	}
	s.blocks(t, app, "TAKE.OWNED k")
	admin.load(takeLibrary)
	admin.expect("ACL SETUSER app +@all -take.owned", "OK")
	admin.do("RPUSH k data")
	if got := app.read(); !strings.HasPrefix(got, "-NOPERM") {
		t.Errorf("the reply is %s, want NOPERM", got)
	}
	app.expect("TAKE.PLAIN k", `"data"`)
}

func TestProxiedBlockedCommandLosesItsPermissions(t *testing.T) {
	for _, change := range []string{"ACL SETUSER app resetkeys", "ACL DELUSER app"} {
		c := newFakeCluster(t, 2, nil)
		admin, app := c.dial(1), c.dial(1)
		admin.until("OK", "ACL SETUSER app on >pw ~* +@all")
		app.expect("AUTH app pw", "OK")
		c.running(0).blocks(t, app, "BLPOP k 0")
		admin.do(change)
		admin.do("RPUSH k data")
		if got, err := app.next(); err == nil && !strings.HasPrefix(got, "-NOPERM") {
			t.Errorf("after %s: %s", change, got)
		}
		admin.starts("LLEN k", "1")
	}
}

func TestBlockedRequestLosesItsToken(t *testing.T) {
	for _, test := range []struct{ path, change, want string }{
		{"/blpop/k/0", "resetkeys", `400 {"error":"NOPERM`},
		{"/take.poll", "-take.poll", `400 {"error":"NOPERM`},
		{"/take.poll", "off", `401 {"error":"WRONGPASS`},
	} {
		c, admin, _ := startREST(t, nil)
		admin.load(takeLibrary)
		response := make(chan string, 1)
		go func() { response <- c.post(test.path, "") }()
		admin.untilContains("blocked_clients:1", "INFO clients", 1)
		admin.expect("ACL SETUSER app "+test.change, "OK")
		admin.do("RPUSH k data")
		if got := <-response; !strings.HasPrefix(got, test.want) {
			t.Errorf("%s after %s: %s, want %s", test.path, test.change, got, test.want)
		}
		admin.starts("LLEN k", "1")
	}
}

func TestFollowerHasTheSettingsThatItAcknowledgesOverHTTP(t *testing.T) {
	const rotate = `["ACL","SETUSER","ann","resetpass",">new"]`
	for name, test := range map[string]struct{ path, body, valid, revoked string }{
		"command":     {"/", rotate, "ann:new", "ann:old"},
		"pipeline":    {"/pipeline", `[["INCR","n"],` + rotate + `]`, "ann:new", "ann:old"},
		"transaction": {"/multi-exec", `[` + rotate + `]`, "ann:new", "ann:old"},
		"deletion":    {"/acl/deluser/ann", "", "app:pw", "ann:old"},
		"renamed":     {"/settings/set/requirepass/new", "", "new", "old"},
	} {
		t.Run(name, func(t *testing.T) {
			var c restClient
			cluster := newFakeCluster(t, 2, func(o *Options) {
				o.Config["rest-port"], o.Config["rest-max-requests"] = proctest.FreePort(t), fewRequests
				o.ConfigText = "rename-command CONFIG SETTINGS\n"
				c = newRESTClient(t, o.Config["rest-port"])
			})
			admin, follower := cluster.dial(1), cluster.nodes[1]
			admin.until("OK", "ACL SETUSER app on >pw ~* +@all")
			admin.expect("ACL SETUSER ann on >old +ping", "OK")
			admin.expect("SETTINGS SET requirepass old", "OK")
			cluster.change(func() { follower.behind = true })
			c.starts("/set/acl/config", "", "200 ") // other writes do not wait for the follower
			response := make(chan string, 1)
			go func() { response <- c.post(test.path, test.body) }()
			testwait.For(t, "the follower to respond, or to wait for the change", func() (waits bool) {
				cluster.change(func() {
					waits = len(follower.asked) > 0
					follower.behind = !waits
				})
				return waits || len(response) > 0
			})
			if got := <-response; !strings.HasPrefix(got, "200 ") {
				t.Fatal(got)
			}
			c.as(test.valid).starts("/ping", "", "200 ")
			c.as(test.revoked).starts("/ping", "", "401 ")
		})
	}
}
