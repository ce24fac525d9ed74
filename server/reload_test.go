package server

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/persistence"
	"github.com/evald/evald/server/logs"
	"github.com/evald/evald/tests/testutil/crashfs"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

// life is a server on a disk in memory, which is killed and started again.
type life struct {
	t      *testing.T
	fs     *crashfs.FS
	config map[string]string
	file   string // the configuration file; "": none
	server *Server
	log    strings.Builder
	*wire
}

func newLife(t *testing.T) *life {
	l := &life{t: t, fs: crashfs.New(), config: map[string]string{}}
	l.start("PING")
	l.must("ACL SETUSER tester on nopass allkeys allchannels +@all", "AUTH tester x")
	return l
}

// start starts a server on what the disk has, and waits until it takes each of the lines: until it has loaded everything.
func (l *life) start(until ...string) {
	l.t.Helper()
	l.log.Reset()
	fs := l.fs
	s, err := New(Options{Addr: "none", Dir: l.t.TempDir(), Config: maps.Clone(l.config), ConfigFile: l.file, Log: logs.New(&l.log), OpenStore: func(string, string) (Store, error) {
		return persistence.Open(persistence.Options{Dir: "d", FS: fs, MemTableSize: 256 << 10, BallastBytes: -1, WillLoad: true})
	}})
	if err != nil {
		l.t.Fatal(err)
	}
	l.server = s
	ended := make(chan error, 1)
	go func() { ended <- s.Serve() }()
	l.t.Cleanup(s.Close)
	l.wire = newWire(l.t, s.Dial())
	for len(until) > 0 {
		l.send(until[0])
		got, err := l.next()
		if err != nil {
			s.Close()
			l.t.Fatalf("the start fails: %v", <-ended)
		}
		if !strings.HasPrefix(got, "-") {
			until = until[1:]
		}
	}
}

// restart takes what a power failure leaves of the disk, and starts a server on it.
func (l *life) restart() {
	l.t.Helper()
	left := l.fs.CrashClone(vfs.CrashCloneCfg{})
	l.conn.Close()
	l.server.Close()
	l.fs = left
	l.start("AUTH tester x", "PING")
}

// must does commands that the server has to accept.
func (l *life) must(lines ...string) {
	l.t.Helper()
	for _, line := range lines {
		if got := l.do(line); strings.HasPrefix(got, "-") {
			l.t.Fatalf("%.200s: %s", line, got)
		}
	}
}

func (l *life) expect(line, want string) {
	l.t.Helper()
	if got := l.do(line); !strings.Contains(got, want) {
		l.t.Errorf("%s: %s\nwant %s", line, got, want)
	}
}

// TestWhatCannotBeAppliedIsSetAside: it does not keep the server from starting, is named, gives nobody a right, and can be repaired.
func TestWhatCannotBeAppliedIsSetAside(t *testing.T) {
	testtier.Slow(t)
	l := newLife(t)
	// The second library loops unless another one was loaded before it, which is gone by the next start.
	l.must(`FUNCTION LOAD "#!lua name=base\nlocal n = 0 redis.export{next=function() n = n + 1 return n end}"`,
		`FUNCTION LOAD "#!lua name=first\nredis.require('base').next() redis.register_function('f1', function() return 1 end)"`,
		`FUNCTION LOAD "#!lua name=loops\nif redis.require('base').next() == 1 then while true do end end\nredis.register_function('f2', function() return 2 end)"`,
		`FUNCTION DELETE first`,
		`FUNCTION LOAD "#!lua name=own\nredis.register_command{name='own.a', callback=function() return 1 end} redis.register_command{name='own.b', callback=function() return 2 end}"`,
		"ACL SETUSER alice on nopass ~* +@all -own.a", "ACL SETUSER bob on nopass +ping +own.a +own.b|x", "FUNCTION DELETE own", "SET k v")
	users := l.do("ACL LIST")
	l.restart()
	l.expect("ACL LIST", users)
	l.expect("GET k", "v")
	l.expect("FUNCTION LIST LIBRARYNAME loops", `"LUA (set aside: Error registering functions: ERR FUNCTION LOAD timeout)" "functions" []`)
	l.expect("INFO persistence", `set_aside:4\r\nset_aside_0:kind=library,name=\"loops\"`)
	l.expect("INFO persistence", `kind=rule,name=\"alice -own.a\",reason=\"there is no such command\"`)
	if log := l.log.String(); !strings.Contains(log, `kind=library name=loops `) || !strings.Contains(log, `kind=rule name="bob +own.a" `) {
		t.Error(log)
	}
	// The commands come back: the rules are in force again.
	l.must(`FUNCTION LOAD "#!lua name=own\nredis.register_command{name='own.a', callback=function() return 1 end} redis.register_command{name='own.b', callback=function() return 2 end}"`)
	l.expect("ACL DRYRUN alice own.a", "no permissions")
	l.expect("ACL DRYRUN alice own.b", "OK")
	l.expect("ACL DRYRUN bob own.a", "OK")
	l.expect("ACL DRYRUN bob own.b", "no permissions")
	l.expect("ACL DRYRUN bob own.b x", "OK")
	l.expect("INFO persistence", `set_aside:1\r\n`)

	l.expect(`FUNCTION LOAD "#!lua name=loops\nredis.register_function('f2', function() return 2 end)"`, "-ERR Library 'loops' already exists")
	l.must(`FUNCTION LOAD REPLACE "#!lua name=loops\nredis.register_function('f2', function() return 2 end)"`)
	l.expect("INFO persistence", `set_aside:0\r\n`)
	l.restart()
	l.expect("FCALL f2 0", "2")
	l.must("CONFIG SET script-max-memory 100", "CONFIG REWRITE")
	l.restart()
	l.expect("FUNCTION LIST LIBRARYNAME loops", `"LUA" "functions" [["name" "f2"`)
}

// TestAUserWhoseRulesAreRefusedMayDoNothing: a store may have rules that this version refuses.
func TestAUserWhoseRulesAreRefusedMayDoNothing(t *testing.T) {
	m := newMemoryStore()
	m.auto = true
	m.rows["Ualice"], m.rows["Udefault"] = "on nopass ~a b +@all", "on nopass ~* &* +@all +@nosuch"
	w := restarted(t, m, nil)
	if got := w.do("GET k") + w.do("AUTH alice x"); got != "-NOAUTH Authentication required.-"+strings.TrimPrefix(string(errWrongPass), "-") {
		t.Error(got)
	}
	w = restarted(t, m, func(o *Options) { o.Config = map[string]string{"requirepass": "pw"} })
	for _, c := range [][2]string{{"AUTH pw", "OK"}, {"ACL GETUSER alice", `["flags" ["off"]`}, {"INFO persistence", `set_aside:1\r\nset_aside_0:kind=user,name=\"alice\"`},
		{"ACL SETUSER alice on nopass +get ~a", "OK"}, {"INFO persistence", `set_aside:0`}} {
		if got := w.do(c[0]); !strings.Contains(got, c[1]) {
			t.Errorf("%s: %s", c[0], got)
		}
	}
}

// TestWhatWasAcceptedLoadsAgain sends random SCRIPT, FUNCTION, ACL and CONFIG commands. Whatever the server has accepted of them, it comes
// up after a crash, in the same state. make reload runs more seeds.
func TestWhatWasAcceptedLoadsAgain(t *testing.T) {
	testtier.Slow(t)
	seeds := 15
	if testing.Short() {
		seeds = 3 // one for each place that holds users
	}
	for seed := range testseed.Range(seeds) {
		if !t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { testReloads(t, seed) }) { // a test of its own lets go of its servers
			return
		}
	}
}

const restarts = 10 // of one store

func testReloads(t *testing.T, seed int) {
	g := &accepted{life: newLife(t), rng: rand.New(rand.NewPCG(uint64(seed), 13)), scripts: map[string]bool{}}
	g.kept = g.parameters()
	places := []string{"", "CONFIG REWRITE", "ACL SAVE"} // where users are: in the store, or in a file that a command writes
	save := places[seed%len(places)]
	if save != "" {
		g.useFile(save)
	}
	for round := range restarts {
		for range 1 + g.rng.IntN(12) {
			g.step()
		}
		if save != "" {
			g.must(save)
			g.kept = map[bool]string{true: g.parameters(), false: g.kept}[save == "CONFIG REWRITE"]
		}
		before := g.state()
		before["CONFIG GET"] = g.kept
		g.config["lua-max-script-size"] = fmt.Sprint(1 << (9 + g.rng.IntN(8)))
		g.restart()
		after := g.state()
		after["CONFIG GET"] = g.parameters()
		for _, what := range slices.Sorted(maps.Keys(before)) {
			if before[what] != after[what] {
				t.Errorf("seed %d, start %d: %s\n was %.2000s\n now %.2000s", seed, round, what, before[what], after[what])
			}
		}
		if t.Failed() {
			t.Fatalf("after\n%s", strings.Join(g.history, "\n"))
		}
	}
	g.server.Close()
}

// useFile starts the server anew with the file that the command save writes.
func (g *accepted) useFile(save string) {
	name := filepath.Join(g.t.TempDir(), "users")
	if save == "CONFIG REWRITE" {
		g.file = name
	} else {
		g.config["aclfile"] = name
	}
	if err := os.WriteFile(name, []byte("user tester on nopass allkeys allchannels +@all\n"), 0o644); err != nil {
		g.t.Fatal(err)
	}
	g.restart()
}

// accepted is what a server has accepted in one life.
type accepted struct {
	*life
	rng     *rand.Rand
	scripts map[string]bool // SHA1s of SCRIPT LOAD
	kept    string          // CONFIG GET * when it was written last
	history []string
}

func (g *accepted) one(of ...string) string { return of[g.rng.IntN(len(of))] }

// text is a word that may hold any byte.
func (g *accepted) text() string {
	b := []byte(g.one("a", "k", "obj:", ""))
	for range g.rng.IntN(4) {
		const odd = "*?[]\\\"'()|%~&+#@ \t\n\v\x00\x85\xa0\xff;,="
		b = append(b, (odd + "abcdefghijklmnopqrstuvwxyz")[g.rng.IntN(len(odd)+26)])
	}
	return string(b)
}

func (g *accepted) user() string { return g.one("u1", "u2", "u3", "default", g.text()) }
func (g *accepted) lib() string  { return g.one("a", "b", "c", "d", "e") }

// rule is a rule of ACL SETUSER.
func (g *accepted) rule() string {
	switch g.rng.IntN(8) {
	case 0:
		return g.one("off", "nopass", "resetpass", "sanitize-payload", "skip-sanitize-payload", "reset", "clearselectors", "resetkeys", "resetchannels", "allchannels")
	case 1:
		return g.one(">", "<") + g.text()
	case 2:
		return g.one("~", "%R~", "%W~", "%RW~", "&") + g.text()
	case 3:
		return g.one("+", "-") + g.one("@all", "@read", "@write", "@dangerous", "@scripting", "@"+g.text())
	case 4:
		return g.one("+", "-") + g.lib() + g.one(".do", ".do|"+g.text(), ".get")
	case 5:
		return g.one("+", "-") + g.one("get", "set", "config|get", "config", "select|"+g.text(), "acl|setuser")
	case 6:
		return "(" + g.one("~", "&", "+get ~", "+@all -") + g.text() + g.one("", " +set", " -"+g.lib()+".do") + ")"
	}
	return "on"
}

// library is the source of a library, which may require another.
func (g *accepted) library() string {
	name, v := g.lib(), fmt.Sprint(g.rng.IntN(100))
	src := "#!lua name=" + name + "\nlocal v = " + v + "\n"
	if g.rng.IntN(2) == 0 {
		src += "v = v + redis.require('" + g.lib() + "').v\n"
	}
	if g.rng.IntN(3) > 0 {
		src += "redis.export{v=v}\n"
	}
	if g.rng.IntN(3) > 0 {
		src += "redis.register_command{name='" + name + ".do', callback=function() return v end}\n"
	}
	if g.rng.IntN(3) > 0 {
		src += "redis.register_command{name='" + g.one("x", name) + ".get', flags={'no-writes'}, callback=function() return -v end}\n"
	}
	return src + "redis.register_function('" + name + "', function() return v end)" + strings.Repeat(" ", g.rng.IntN(2)*g.rng.IntN(3000))
}

// step sends a command.
func (g *accepted) step() {
	args := []string{"FUNCTION", "LOAD", "REPLACE", g.library()}
	switch g.rng.IntN(12) {
	case 0:
		args = []string{"FUNCTION", "LOAD", g.library()}
	case 1:
		args = []string{"FUNCTION", "DELETE", g.lib()}
	case 2, 3:
		args = []string{"SCRIPT", "LOAD", "return '" + g.text() + "'" + strings.Repeat(" ", g.rng.IntN(3000))}
	case 4:
		if args = []string{g.one("FUNCTION", "SCRIPT"), "FLUSH"}; g.rng.IntN(10) > 0 {
			args = []string{"ACL", "DELUSER", g.user()}
		}
	case 5, 6, 7:
		args = []string{"ACL", "SETUSER", g.user()}
		for range g.rng.IntN(5) {
			args = append(args, g.rule())
		}
	case 8:
		args = append([]string{"CONFIG", "SET"}, g.parameter()...)
	case 9:
		args = []string{"CONFIG", "REWRITE"}
	}
	reply := g.args(args...)
	g.history = append(g.history, fmt.Sprintf("%q: %s", args, reply))
	switch {
	case strings.HasPrefix(reply, "-"):
	case args[0] == "SCRIPT" && args[1] == "LOAD":
		g.scripts[strings.Trim(reply, `"`)] = true
	case args[1] == "REWRITE":
		g.kept = g.parameters()
	}
}

// kept are parameters that CONFIG REWRITE keeps and the test does not give at start.
var keptParameters = []string{"script-max-memory", "maxmemory-samples", "requirepass", "save", "notify-keyspace-events", "acl-pubsub-default",
	"client-output-buffer-limit", "shutdown-on-sigterm", "latency-tracking-info-percentiles", "hz", "slowlog-log-slower-than", "maxmemory-policy"}

func (g *accepted) parameters() string {
	return g.do("CONFIG GET " + strings.Join(keptParameters, " "))
}

func (g *accepted) parameter() []string {
	name := g.one(append(keptParameters, "lua-max-script-size")...)
	value := map[string]string{"save": g.one("", "60 1", "60 1 5 100"), "notify-keyspace-events": g.one("", "KEA", "Kx"), "acl-pubsub-default": g.one("allchannels", "resetchannels"),
		"client-output-buffer-limit": "normal " + g.one("1mb", "0") + " 0 0", "shutdown-on-sigterm": g.one("default", "save now"), "maxmemory-policy": g.one("allkeys-lru", "noeviction"),
		"latency-tracking-info-percentiles": g.one("50", "50 99", ""), "requirepass": g.text()}[name]
	if value == "" && g.rng.IntN(4) > 0 {
		value = fmt.Sprint(1 << (7 + g.rng.IntN(20)))
	}
	return []string{name, value}
}

// args sends a command whose arguments may hold any byte.
func (w *wire) args(args ...string) string {
	w.t.Helper()
	var raw [][]byte
	for _, a := range args {
		raw = append(raw, []byte(a))
	}
	w.sendArgs(raw...)
	return w.read()
}

// state is what must be the same after a start.
func (g *accepted) state() map[string]string {
	s := map[string]string{"ACL LIST": g.do("ACL LIST"), "INFO": fmt.Sprint(g.server.quarantine.list())}
	if g.file != "" { // a "user default" line stands for a reset, which sets this flag, as in Redis
		s["ACL LIST"] = strings.ReplaceAll(s["ACL LIST"], " sanitize-payload", "")
	}
	for sha := range g.scripts {
		s["SCRIPT EXISTS "+sha] = g.do("SCRIPT EXISTS " + sha)
	}
	for _, lib := range []string{"a", "b", "c", "d", "e", "x"} {
		for _, line := range []string{"FUNCTION LIST WITHCODE LIBRARYNAME " + lib, "FCALL " + lib + " 0", lib + ".do", lib + ".get",
			"ACL DRYRUN u1 " + lib + ".do", "ACL DRYRUN u2 " + lib + ".do abc", "ACL DRYRUN u3 " + lib + ".get"} {
			s[line] = g.do(line)
		}
	}
	return s
}

// The store also has rows that are no keys, such as the tester's.
func TestInfoCountsLoadedKeys(t *testing.T) {
	l := newLife(t)
	l.must("MSET a 1 b 2", "SELECT 3", "HSET h f 1 g 2")
	l.restart()
	l.send("INFO persistence")
	if info, err := l.next(); err != nil || !strings.Contains(info, `rdb_last_load_keys_loaded:3\r\n`) {
		t.Errorf("want 3 keys, got %q, %v", info, err)
	}
}
