package diff

// Servers start from files, includes and flags as Redis 8.8 does, and are the same after CONFIG REWRITE and a restart.

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testseed"
)

// An installation is a server's working directory, with main.conf in it. In files and flags, $HOME stands for the directory.
type installation struct {
	*testing.T
	bin, home, port string
	stop            func()
}

func install(t *testing.T, bin string, files map[string]string) *installation {
	in := &installation{T: t, bin: bin, home: t.TempDir(), port: proctest.FreePort(t), stop: func() {}}
	t.Cleanup(func() { in.stop() })
	in.write("data/.keep", "")
	in.write("other/.keep", "")
	for name, text := range files {
		in.write(name, text)
	}
	return in
}

func (in *installation) write(name, text string) {
	path := filepath.Join(in.home, name)
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err == nil {
		err = os.WriteFile(path, []byte(strings.ReplaceAll(text, "$HOME", in.home)), 0o600)
	}
	if err != nil {
		in.Fatal(err)
	}
}

func (in *installation) read(name string) string {
	text, err := os.ReadFile(filepath.Join(in.home, name))
	if err != nil {
		in.Fatal(err)
	}
	return string(text)
}

// tryStart kills the running server and starts another. If that exits, the error has its output.
func (in *installation) tryStart(flags ...string) (c *proctest.Conn, err error) {
	in.stop()
	cmd := proctest.Command(in.bin, "main.conf", "--port", in.port, "--bind", "127.0.0.1")
	for _, flag := range flags {
		cmd.Args = append(cmd.Args, strings.ReplaceAll(flag, "$HOME", in.home))
	}
	var output strings.Builder
	cmd.Dir, cmd.Stdout, cmd.Stderr = in.home, &output, &output
	if err := cmd.Start(); err != nil {
		in.Fatal(err)
	}
	exited := make(chan struct{})
	go func() { cmd.Wait(); close(exited) }()
	in.stop = func() { cmd.Process.Kill(); <-exited }
	proctest.Await(in, "the server to listen or exit", func() bool {
		select {
		case <-exited:
			err = fmt.Errorf("%s exited: %s\nmain.conf:\n%s", cmd, &output, in.read("main.conf"))
		default:
			if nc, err := net.Dial("tcp", "127.0.0.1:"+in.port); err == nil {
				c = proctest.NewConn(in, nc.RemoteAddr().String(), nc)
			}
		}
		return c != nil || err != nil
	})
	if err == nil {
		c.AwaitMatch("PONG|NOAUTH|NOPERM", "PING")
	}
	return c, err
}

func (in *installation) start(flags ...string) *proctest.Conn {
	in.Helper()
	c, err := in.tryStart(flags...)
	if err != nil {
		in.Fatal(err)
	}
	return c
}

// A settingsMix is a random configuration, and commands that change it.
type settingsMix struct {
	files     map[string]string
	flags     []string
	commands  [][]string
	keepFlags bool // the restart has the flags too, so the commands leave alone what they set
}

// mixedValues has the lines of a settingsMix. The first value of a parameter is its default.
func mixedValues() map[string][]string {
	return map[string][]string{
		"hz": {"10", "20", "30"}, "maxmemory": {"0", "1gb", "2gb"}, "requirepass": {"", "p1", "p2"}, "masterauth": {"", `a "b" #c`},
		"appendonly": {"no", "yes"}, "save": {"", "900 1", "800 2 700 3"}, "dir": {"$HOME", "$HOME/data", "$HOME/other"},
		"notify-keyspace-events": {"", "AK"}, "acl-pubsub-default": {"resetchannels", "allchannels"},
		"client-output-buffer-limit": {"normal 0 0 0", "normal 9mb 8mb 7", "pubsub 6mb 5mb 4"},
	}
}

func newSettingsMix(r *rand.Rand) settingsMix {
	m := settingsMix{files: map[string]string{}, keepFlags: r.IntN(2) == 0}
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	lines := map[string][]string{"main.conf": {"include i.conf", "include conf.d/*.conf", "# a comment", "user admin on >admin ~* &* +@all"},
		"i.conf": {"include $HOME/nested.conf"}, "nested.conf": nil, "conf.d/a.conf": nil, "conf.d/b.conf": nil, "flag.conf": nil}
	names, flagged := slices.Sorted(maps.Keys(lines)), map[string]bool{}
	place := func(key, name string, words ...string) {
		file := pick(append(names, "main.conf", "flag", "flag")...)
		flagged[key] = flagged[key] || m.keepFlags && strings.HasPrefix(file, "flag")
		if file == "flag" {
			m.flags = append(append(m.flags, "--"+name), words...)
			return
		}
		lines[file] = append(lines[file], name+" "+strings.Trim(fmt.Sprintf("%q", words), "[]"))
	}
	m.flags = []string{"--include", "$HOME/flag.conf"}
	values := mixedValues()
	for _, name := range slices.Sorted(maps.Keys(values)) {
		for range r.IntN(4) {
			place(name, name, pick(values[name]...))
		}
	}
	for _, user := range []string{"default", "ann", "bob"} {
		if r.IntN(2) == 0 {
			place(user, "user", user, "on", ">p3", "~a*", "+get", "+ping")
		}
	}
	place("", "rename-command", "ECHO", pick("", "SAY"))
	for _, name := range names {
		list := lines[name]
		r.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
		for i, dir := range []string{"", "data/", "other/"} { // tcp-keepalive tells which copy was included
			m.files[dir+name] = fmt.Sprintf("tcp-keepalive %d\n%s\n", 100+i, strings.Join(list, "\n"))
		}
	}
	flagSetsAOF := slices.Contains(m.flags, "--appendonly") || strings.Contains(m.files["flag.conf"], "appendonly")
	for range r.IntN(8) {
		name, user := pick(slices.Sorted(maps.Keys(values))...), pick("default", "ann", "bob")
		value := pick(values[name]...)
		// appendonly is fixed at start. TestRewrite covers dir, and empty save points under --appendonly no.
		skip := flagged[name] || name == "appendonly" || name == "dir" || name == "requirepass" && flagged["default"] ||
			name == "save" && value == "" && flagSetsAOF || name == "acl-pubsub-default" && m.keepFlags
		if !skip {
			m.commands = append(m.commands, []string{"CONFIG", "SET", name, value})
		}
		if !flagged[user] && r.IntN(2) == 0 {
			m.commands = append(m.commands, strings.Fields(pick("ACL DELUSER "+user, "ACL SETUSER "+user+" on >p4 +set", "CONFIG REWRITE")))
		}
	}
	return m
}

// asAdmin logs in, and waits until the data is loaded.
func asAdmin(c *proctest.Conn) *proctest.Conn {
	c.Do("AUTH admin admin")
	c.Await("PONG", "PING")
	return c
}

// observe returns what Redis and evald must agree on. Of save and appendonly, they have different defaults and meanings.
func (in *installation) observe(c *proctest.Conn) (seen []string) {
	lines := []string{"CONFIG GET tcp-keepalive", "ACL USERS", "ECHO x", "SAY x"}
	for _, name := range slices.Sorted(maps.Keys(mixedValues())) {
		if name != "save" && name != "appendonly" {
			lines = append(lines, "CONFIG GET "+name)
		}
	}
	for _, user := range []string{"default", "ann", "bob"} {
		for password := range 5 {
			lines = append(lines, fmt.Sprintf("AUTH %s p%d", user, password))
		}
	}
	for _, line := range append(lines, "AUTH admin admin") {
		seen = append(seen, line+" => "+strings.ReplaceAll(c.Try(line), in.home, "$HOME"))
	}
	return seen
}

// observeAll adds every parameter, the users' rules and the data.
func (in *installation) observeAll(c *proctest.Conn) []string {
	rules := strings.ReplaceAll(c.Try("ACL LIST"), " sanitize-payload", "") // a line for the default user adds it, as in Redis
	return append(append(in.observe(c), rules, c.Try("GET k")), strings.Split(c.Try("CONFIG GET *"), " ")...)
}

func TestRewriteAndRestart(t *testing.T) {
	bin, redis := proctest.Build(t), redistest.Redis88.Path(t, "redis-server")
	for seed := range testseed.Range[uint64](25) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			m := newSettingsMix(rand.New(rand.NewPCG(seed, 0)))
			in, peer := install(t, bin, m.files), install(t, redis, m.files)
			same := func(when string, got, want []string) {
				t.Helper()
				for i := range min(len(got), len(want)) {
					if got[i] != want[i] {
						t.Fatalf("%s: got %q, want %q\nflags %q (kept: %v), commands %q, main.conf:\n%s", when, got[max(i-1, 0):i+1], want[i],
							m.flags, m.keepFlags, m.commands, in.read("main.conf"))
					}
				}
			}
			c, p := asAdmin(in.start(m.flags...)), asAdmin(peer.start(m.flags...))
			same("the start, against Redis", in.observe(c), peer.observe(p))
			for _, command := range m.commands {
				if slices.Contains(command, "requirepass") { // Redis would skip an unchanged value: see docs/reference/compatibility.md
					p.Do("CONFIG SET requirepass another")
				}
				c.Try(command[0], command[1:]...) // both refuse some
				p.Try(command[0], command[1:]...)
			}
			c.Do("SET k v")
			if c.Try("CONFIG GET appendonly") == "[appendonly no]" {
				c.Do("SAVE")
			}
			want := in.observeAll(c)
			if !m.keepFlags {
				m.flags = nil
			}
			for range 2 {
				c.Do("CONFIG REWRITE")
				c = asAdmin(in.start(m.flags...))
				same("after a restart", in.observeAll(c), want)
			}
			same("after a restart, against the running Redis", in.observe(c), peer.observe(p))
			in.write("nested.conf", m.files["nested.conf"]+"slowlog-max-len 7\n")
			asAdmin(in.start(m.flags...)).Want("[slowlog-max-len 7]", "CONFIG GET slowlog-max-len")
		})
	}
}

func TestRewrite(t *testing.T) {
	bin := proctest.Build(t)
	for name, tt := range map[string]struct {
		main, included, flags string
		steps                 []string // a command with its reply, "restart", or the new content of i.conf
	}{
		"an included dir": {"include i.conf", "dir $HOME/data", "",
			[]string{"SET k v => OK", "CONFIG REWRITE => OK", "restart", "GET k => v"}},
		"CONFIG SET dir leaves the store": {"dir data\nenable-protected-configs yes", "", "",
			[]string{"SET k v => OK", "CONFIG SET dir ../other => OK", "CONFIG REWRITE => OK", "restart", "GET k => v"}},
		"no save points under a flag": {"save 900 1", "", "--appendonly no",
			[]string{"SET k v => OK", `CONFIG SET save "" => OK`, "CONFIG REWRITE => OK", "restart", "GET k => v", "CONFIG GET save => [save ]"}},
		"no included save points under a flag": {"include i.conf", "save 900 1", "--appendonly no",
			[]string{"SET k v => OK", `CONFIG SET save "" => OK`, "CONFIG REWRITE => ERR ...disable the store...", "restart", "GET k => v"}},
		"a later edit": {"include i.conf", "requirepass old\nhz 20\nuser ann on >old", "",
			[]string{"AUTH old => OK", "CONFIG REWRITE => OK", "requirepass new\nhz 30", "restart", "AUTH old => WRONGPASS...",
				"AUTH ann old => WRONGPASS...", "AUTH new => OK", "CONFIG GET hz => [hz 30]"}},
		"a later edit of a flag's include": {"", "requirepass old\nhz 20\nuser ann on >old\nrename-command ECHO A", "--include i.conf",
			[]string{"AUTH old => OK", "CONFIG REWRITE => OK", "CONFIG REWRITE => OK", "restart", "AUTH old => OK", "CONFIG REWRITE => OK",
				"requirepass new\nrename-command ECHO B", "restart", "AUTH ann old => WRONGPASS...", "AUTH new => OK",
				"CONFIG GET hz => [hz 10]", "B x => x"}},
		"a file that a flag includes again": {"include i.conf", "user ann on >p\nrename-command ECHO A", "--include i.conf",
			[]string{"CONFIG REWRITE => OK", "restart", "A x => x", "AUTH ann p => OK"}},
		"an edit that waits for the restart": {"include i.conf", "user ann on >old", "",
			[]string{"requirepass new", "CONFIG REWRITE => OK", "restart", "GET k => NOAUTH...", "AUTH ann old => WRONGPASS..."}},
		"an include from dir": {"dir data\ninclude ../i*.conf", "requirepass p", "", []string{"GET k => NOAUTH..."}},
		"an include that dir lacks": {"dir data\ninclude i*.conf\ninclude i.conf", "save 900 1", "",
			[]string{"CONFIG GET save => [save 900 1]"}},
		"a module's argument": {"bf-initial-size 5\ninclude i.conf", "loadmodule redisbloom.so INITIAL_SIZE 6", "",
			[]string{"CONFIG SET bf-initial-size 100 => OK", "CONFIG REWRITE => OK", "restart", "CONFIG GET bf-initial-size => [... 100]"}},
	} {
		t.Run(name, func(t *testing.T) {
			in := install(t, bin, map[string]string{"main.conf": tt.main, "i.conf": tt.included})
			c := in.start(strings.Fields(tt.flags)...)
			for _, step := range tt.steps {
				switch line, want, isCommand := strings.Cut(step, " => "); {
				case isCommand:
					c.Want(want, line)
				case step == "restart":
					c = in.start(strings.Fields(tt.flags)...)
				default:
					in.write("i.conf", step)
				}
			}
			if info, err := os.Stat(filepath.Join(in.home, "main.conf")); err != nil || info.Mode() != 0o600 {
				t.Errorf("main.conf: got %v, %v, want the mode 0600", info, err)
			}
		})
	}
}

func TestQuotedFlags(t *testing.T) {
	files := map[string]string{"main.conf": `save ""`}
	in, peer := install(t, proctest.Build(t), files), install(t, redistest.Redis88.Path(t, "redis-server"), files)
	for _, flag := range []string{`save ""`, `save ''`, `save "900" '1'`, `bind "127.0.0.1"`, `shutdown-on-sigterm "nosave" now`,
		`client-output-buffer-limit "normal" 1mb 1mb "1"`, `latency-tracking-info-percentiles ""`, `oom-score-adj-values "1" 2 3`,
		`replicaof "no" "one"`, `masterauth "p"`, `masterauth ""`, `appendonly "no"`, `maxmemory "1gb"`, `notify-keyspace-events ""`} {
		name, value, _ := strings.Cut(flag, " ")
		result := func(in *installation) string {
			c, err := in.tryStart("--"+name, value)
			if err != nil {
				return "no start"
			}
			return c.Try("CONFIG GET", name)
		}
		if got, want := result(in), result(peer); got != want {
			t.Errorf("--%s: got %s, want %s", flag, got, want)
		}
	}
}
