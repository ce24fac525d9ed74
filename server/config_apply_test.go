package server

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/server/config"
	"github.com/evald/evald/tests/testutil/testtier"
)

// TestStartValues holds which of the places that a parameter comes from wins, before there is a server.
func TestStartValues(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "redis.conf")
	if err := os.WriteFile(file, []byte("requirepass \"from file\"\nuser bob on\nsave 9 9\ndir "+dir+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	text, byName := "requirepass text\nsave 8 8", map[string]string{"requirepass": "by name"}
	for _, tt := range []struct {
		o         Options
		pass, dir string
		save      string
	}{
		{Options{ConfigFile: file}, "from file", dir, "9 9"},
		{Options{ConfigFile: file, ConfigText: text}, "text", dir, "9 9 8 8"},
		{Options{ConfigFile: file, ConfigText: text, Config: byName}, "by name", dir, "9 9 8 8"},
		{Options{ConfigFile: file, Config: byName, Arguments: [][]string{{"REQUIREPASS", "argument"}, {"save", ""}, {"save", "7", "7"}}}, "argument", dir, "7 7"},
		{Options{ConfigFile: file, Dir: "/here"}, "from file", "/here", "9 9"},
	} {
		c, err := tt.o.Parameters()
		if err != nil || c.RequirePass != tt.pass || c.Dir != tt.dir || c.Save != tt.save {
			t.Errorf("%+v: %v, requirepass %q, dir %q, save %q", tt.o, err, c.RequirePass, c.Dir, c.Save)
		}
	}
	for want, o := range map[string]Options{
		"configuration file " + file + "x: no such file or directory": {ConfigFile: file + "x"},
		"standard input, line 2: port: wrong number of arguments":     {ConfigText: "\nport"},
		`option: unknown parameter "nosuch"`:                          {Arguments: [][]string{{"nosuch", "1"}}},
	} {
		if _, err := o.Parameters(); err == nil || err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// TestRenamedCommands holds what rename-command changes, for clients, scripts and rules, as recorded from Redis 7.0.15.
func TestRenamedCommands(t *testing.T) {
	file := filepath.Join(t.TempDir(), "redis.conf")
	lines := "rename-command GET fetch\nrename-command config \"\"\n"
	if err := os.WriteFile(file, []byte(lines), 0o600); err != nil {
		t.Fatal(err)
	}
	s := startServer(t, func(o *Options) {
		o.ConfigFile, o.Arguments = file, [][]string{{"rename-command", "SET PUT"}, {"rename-command", "client", "clientele"}}
	})
	w := newWire(t, s.Dial())
	for _, c := range []struct{ line, want string }{
		{"put a b", "OK"},
		{"GET a", "-ERR unknown command 'GET', with args beginning with: 'a' "},
		{"Fetch a", `"b"`},
		{"fetch", "-ERR wrong number of arguments for 'get' command"},
		{"CONFIG GET save", "-ERR unknown command 'CONFIG', with args beginning with: 'GET' 'save' "},
		{`EVAL "return redis.call('fetch', 'a')" 0`, `"b"`},
		{`EVAL "return redis.pcall('get', 'a').err" 0`, `"ERR Unknown Redis command called from script`},
		{"ACL SETUSER bob on nopass +get +config|get ~*", "OK"},
		{"ACL SETUSER bob +fetch", "-ERR Error in ACL SETUSER modifier '+fetch': Unknown command or category name in ACL"},
		{"ACL DRYRUN bob fetch a", "OK"},
		{"ACL DRYRUN bob get a", "-ERR Command 'get' not found"},
		{"CLIENTELE nosuch", "-ERR unknown subcommand 'nosuch'. Try CLIENTELE HELP."},
	} {
		if got := w.do(c.line); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.line, got, c.want)
		}
	}
	if got := strings.Join(s.renames.lines(), ""); !strings.HasPrefix(got, "rename-command GET fetch\nrename-command config \"\"\n") {
		t.Errorf("CONFIG REWRITE would write %q", got)
	}
	for line, want := range map[string]string{
		"nosuch x": `option: rename-command: there is no command "nosuch"`,
		"get set":  `option: rename-command: there is a command "set" already`,
		"a b c":    "option: rename-command: want a command name and its new name",
	} {
		if _, err := New(Options{Addr: "none", Dir: t.TempDir(), Arguments: [][]string{{"rename-command", line}}}); err == nil || err.Error() != want {
			t.Errorf("%s: got %v, want %s", line, err, want)
		}
	}
}

// TestFailedConfigSetChangesNothing sets every parameter that can be changed, together with one that fails when it is put
// into effect.
func TestFailedConfigSetChangesNothing(t *testing.T) {
	testtier.Slow(t)
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	_, port, _ := net.SplitHostPort(busy.Addr().String())
	s := startServer(t, func(o *Options) {
		o.Addr, o.Config["enable-protected-configs"], o.Config["requirepass"] = "127.0.0.1:0", "yes", "pw"
	})
	var addr string
	s.Do(func() { addr = s.Addr() }) // the loop changes it below
	w := newWire(t, dialNet(t, addr))
	w.do("AUTH pw")
	w.do("ACL SETUSER default >second")
	before, users := w.do("CONFIG GET *"), w.do("ACL LIST")
	n := 0
	for _, p := range s.config.All() {
		if p.Mode == config.Immutable || p.Name == "port" || p.Name == "bind" || p.Name == "dir" {
			continue
		}
		for _, value := range []string{"1", "2", "no", "yes", "7 7", "text", "everysec", "allkeys-lru", "1048577"} {
			for _, line := range []string{
				"CONFIG SET " + p.Name + " '" + value + "' port " + port,
				"CONFIG SET port " + port + " " + p.Name + " '" + value + "'",
			} {
				if got := w.do(line); !strings.HasPrefix(got, "-ERR CONFIG SET failed") {
					t.Fatalf("%s: %s", line, got)
				}
				n++
			}
		}
		if after := w.do("CONFIG GET *"); after != before {
			t.Fatalf("%s: a failed CONFIG SET has changed\n%s\nto\n%s", p.Name, before, after)
		}
	}
	if after := w.do("ACL LIST"); after != users || n < 1000 {
		t.Errorf("after %d failures the users are %s, were %s", n, after, users)
	}
	if got := newWire(t, dialNet(t, addr)).do("AUTH second"); got != "OK" {
		t.Errorf("a new client gets %s", got)
	}
}

// TestNothingKept holds that a server without a store promises none: not by save points, nor by appendonly.
func TestNothingKept(t *testing.T) {
	w := newWire(t, startServer(t, nil).Dial())
	for _, line := range []string{`CONFIG SET save "900 1"`, "CONFIG SET appendonly yes"} {
		if got := w.do(line); !strings.HasSuffix(got, "this server keeps nothing on disk. Start it with appendonly yes") {
			t.Errorf("%s: %s", line, got)
		}
	}
	if got := w.do("CONFIG SET appendonly no save ''"); got != "OK" {
		t.Error(got)
	}
}
