package shards

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripts"
	"github.com/evald/evald/tests/testutil/proctest"
)

// toolTest runs the command-line tools against the server at addr.
type toolTest struct {
	*testing.T
	bin, addr string
}

func TestTools(t *testing.T) {
	t.Parallel()
	bin := proctest.Build(t)
	for name, test := range map[string]func(toolTest){"rebalance": toolTest.rebalance, "growth": toolTest.growth,
		"copy": toolTest.copy, "scripts": toolTest.scripts, "bench": toolTest.bench, "migrate": toolTest.migrate,
		"functions": toolTest.functions, "way back": toolTest.wayBack} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(toolTest{T: t, bin: bin})
		})
	}
}

func (t *toolTest) start(shards int, args ...string) *proctest.Shards {
	s := proctest.StartShards(t, t.bin, shards, 1, append(args, "--in-memory")...)
	t.addr = s.Addr(0, 0)
	return s
}

// run runs evald with a line in which @ stands for --addr. A pattern that starts with ! expects a failure.
func (t toolTest) run(pattern, line string, input ...string) string {
	t.Helper()
	args := strings.Fields(strings.Replace(line, " @", " --addr "+t.addr, 1))
	out, err := proctest.TryTool(t.bin, strings.Join(input, "\n"), proctest.AcrossLines(pattern), args...)
	if err != nil {
		t.Error(err)
	}
	return out
}

func (t toolTest) must(err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fill writes 1,000 keys of 10 kB.
func (t toolTest) fill(addr string) *redis.ClusterClient {
	c := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{addr}})
	t.Cleanup(func() { c.Close() })
	p := c.Pipeline()
	for i := range 1000 {
		p.Set(t.Context(), fmt.Sprint("k", i), strings.Repeat("x", 10_000), 0)
	}
	_, err := p.Exec(t.Context())
	t.must(err)
	return c
}

func (t toolTest) rebalance() {
	s := t.start(3)
	t.fill(t.addr)
	t.run("nothing to move", "cluster rebalance @")
	t.run("!no shard 7", "cluster rebalance @ --drain 7")
	t.run("!not a shard number", "cluster rebalance @ --drain=")
	t.run("!last shard", "cluster rebalance @ --drain 0,1 --drain 2")
	t.run("2 move.*shard 2 -> shard 0.*nothing was moved", "cluster rebalance @ --drain 2 --dry-run")
	t.run("OK", "cli @ CONFIG SET maxmemory 8mb")
	t.run("!shard 0 lacks memory.*nothing was moved", "cluster rebalance @ --drain 1,2")
	t.run(`\n2 +546\d +3\d\d +\S+ of 8.00M +`+s.Addr(2, 0)+` +0\n`, "cluster status @ --check")
	t.run("OK", "cli @ CONFIG SET maxmemory 0")

	dial := func(_ context.Context, addr string) (net.Conn, error) { return net.Dial("tcp", addr) }
	stale, err := remote.Open(t.Context(), t.addr, dial)
	t.must(err)
	var both sync.WaitGroup
	for range 2 {
		both.Go(func() { t.run("done|nothing to move", "cluster rebalance @ --drain 2") })
	}
	both.Wait()
	t.run(`\n0 +8192 .*\n1 +8192 .*\n2 +0 +0 `, "cluster status @ --check")
	conn, err := stale.Connect(t.Context(), dial)
	t.must(err)
	c := respclient.New(conn)
	for i := range 1000 {
		c.Send("EVAL", "return redis.call('STRLEN', KEYS[1]) + ARGV[1]", "1", fmt.Sprint("k", i), fmt.Sprint(i))
	}
	t.must(c.Flush())
	for i := range 1000 {
		if v, err := c.Receive(); v.Integer() != 10_000+i {
			t.Fatalf("reply %d through a stale slot map: %v, %v", i, v, err)
		}
	}

	stamp, err := stale.Stamp(t.Context())
	t.must(err)
	t.run("moved 5461 slots", "cluster rebalance @")
	t.run("moved 5461 slots", "cluster rebalance @ --drain 2")
	if err := stale.Unchanged(t.Context(), stamp); !errors.Is(err, remote.ErrMoved) {
		t.Errorf("slots have moved away and back: %v", err)
	}
}

func (t toolTest) growth() {
	s := proctest.NewShards(t, t.bin, 2, 1)
	s.Count, t.addr = 0, s.Addr(0, 0)
	s.Start(t, 0)
	proctest.DialWhenUp(t, t.addr).AwaitMatch("OK", "SET a 1")
	t.run("!not sharded", "cluster rebalance @")
	s.Nodes[0].Kill()
	s.Count = 2
	s.Start(t, 0)
	s.AwaitWhole(t)
	t.run("OK", "cli @ FT.CREATE untagged SCHEMA n NUMERIC")
	t.run("!1 search index", "cluster rebalance @")
	t.run("OK", "cli @ MSET a 2 b 3")
	t.run("!1 calls .* several slots.*1 search index", "cluster rebalance @")
	t.run("OK", "cli @ FT.DROPINDEX untagged")
	t.run("!1 calls .* several slots", "cluster rebalance @")
	t.run("moved 8192 slots", "cluster rebalance @ --force")
	t.run("^2\n3\n$", "cli @", "GET a", "GET b")
	t.run("MOVED", "cli @", "WATCH b", "SET a 4")

	last := s.DialShard(t, 1, 0)
	last.WantMatch("PONG", "PING")
	s.Nodes[0].Signal(syscall.SIGSTOP) // so that it does not restart the shard
	s.KillShard(t, last.Addr)
	t.run("!shard 1 is unavailable.*nothing was moved", "cluster rebalance @ --drain 0")
	t.run(`\n1 +8192 +\? +\? +none`, "cluster status @")
	for _, line := range []string{"cluster status @ --check", "cli @ --scan", "export @ --rdb " + t.TempDir() + "/f"} {
		t.run("!"+last.Addr, line)
	}
}

func (t toolTest) copy() {
	t.start(2)
	source, file := t.addr, filepath.Join(t.TempDir(), "dump.rdb")
	t.fill(source)
	proctest.DialWhenUp(t, source).WantMatch("lib", "FUNCTION LOAD", returning(7))
	t.run("", "cli @ -e -n 3", "SET a 1", "SET b 2", "BF.ADD d x", "JSON.SET e $ [1]")
	if n := strings.Count(t.run("", "cli @ --scan"), "\n"); n != 1000 {
		t.Errorf("--scan lists %d keys", n)
	}
	t.run("OK", "cli @ ACL SETUSER reader on >p ~* +@read")
	t.run("!others cannot be listed", "cli @ --user reader --pass p --scan")
	t.run("Sampled 4 keys", "cli @ -n 3 --bigkeys")
	t.run("\n1004 ", "cli @ --stat -r 1 -i 0.01")
	t.run("!cannot route", "cli @ --pipe")
	t.run("1004 keys", "export @ --rdb "+file)

	t.start(3)
	t.run("OK", "cli @ SET a 0")
	t.run("!holds 1 keys", "import @ --from "+source)
	t.run("1004 keys and 1 function", "import @ "+file)
	t.run("!--replace overwrites", "import @ --db 3 "+file)
	t.run("^1\n2\n1\n7\n1\n", "cli @ -n 3", "GET a", "GET b", "BF.EXISTS d x", "FCALL f 1 a", "DEL a")
	t.run("1004 keys written", "import @ --replace --from "+source)
	aof := filepath.Join(t.TempDir(), "one.aof")
	t.must(os.WriteFile(aof, respclient.AppendCommand(nil, "MSET", "x", "1", "y", "2", "z", "3"), 0o600))
	t.run("^3 keys", "import @ "+aof)

	moving, done := context.WithCancel(t.Context())
	go func() {
		defer done()
		t.run("done", "cluster rebalance @ --drain 2")
	}()
	for moving.Err() == nil {
		out, _ := proctest.Command(t.bin, "export", "--addr", t.addr, "--replace", "--rdb", file).CombinedOutput()
		if !regexp.MustCompile("1008 keys|slots are moving").Match(out) {
			t.Errorf("export during a move: %s", out)
		}
	}
	t.run("1008 keys", "export @ --replace --rdb "+file)

	proctest.DialWhenUp(t, t.addr).WantMatch("timers", "FUNCTION LOAD", "#!lua name=timers\n"+
		"local t = redis.register_timer{name='later', callback=function() end}\n"+
		"redis.register_function('arm', function(k) return t.after(k[1], 1e7) end)")
	t.run("", "cli @ -e", "FCALL arm 1 foo", "FCALL arm 1 bar", "FCALL arm 1 c")
	t.run("not copied: waiting jobs and dead letters: 3", "export @ --scan --replace --rdb "+file)
	t.run("1008 keys", "export @ --replace --rdb "+file)
	t.run("with 3 jobs", "import --replace --to "+t.addr+" "+file)
}

func (t toolTest) scripts() {
	s, dir := t.start(2), t.TempDir()
	first, last := proctest.DialWhenUp(t, t.addr), s.DialShard(t, 1, 0)
	const library = "#!lua name=lib\nredis.register_function('f', function(keys) return redis.call('INCR', keys[1]) end)"
	t.must(os.WriteFile(filepath.Join(dir, "lib.lua"), []byte(library), 0o600))
	dev := proctest.Command(t.bin, "dev", "--to", last.Addr, dir)
	t.must(dev.Start())
	defer dev.Wait()
	defer dev.Process.Kill()
	first.AwaitMatch("^1", "FCALL f 1 b")
	last.AwaitMatch("^1", "FCALL f 1 a")
	t.run(`\(integer\) 2`, "debug @ f a", "c")

	var report strings.Builder
	profile := proctest.Command(t.bin, "profile", "--addr", t.addr, "f")
	profile.Stdout = &report
	started, _ := profile.StderrPipe()
	t.must(profile.Start())
	started.Read(make([]byte, 100))
	t.run("^2\n2\n", "cli @", "FCALL f 1 a", "FCALL f 1 b")
	profile.Process.Signal(os.Interrupt)
	if err := profile.Wait(); err != nil || !strings.HasPrefix(report.String(), "f: 2 calls") {
		t.Errorf("profile: %v\n%s", err, &report)
	}

	t.run("^1\n1\n", "cli @", `EVAL "return redis.call('EXISTS', KEYS[1])" 1 a`, `EVAL "return redis.call('STRLEN', KEYS[1])" 1 b`)
	t.run(`(?s)exists_\w+\.lua.*strlen_\w+\.lua`, "scripts dump @ "+t.TempDir())

	t.run("not an integer", "cli @", "SET a text", "SCRIPT RECORD f ON", "FCALL f 1 a")
	t.run("f failed at", "replay @ f")
	t.must(os.WriteFile(filepath.Join(dir, "lib_test.lua"), []byte("test('x', function() end)"), 0o600))
	t.run("!unsharded", "test --redis "+t.addr+" "+dir)
}

// bench also runs every bundled function: an error reply fails it.
func (t toolTest) bench() {
	s := t.start(2)
	const small = "bench @ --requests 20 --keyspace 20 --clients 2 --pipeline 4 "
	t.run("two_writes", small+"--script all")
	t.run("lock_acquire", small+"--pattern all")
	t.run("^$", "cli @ --scan")
	t.run("", small+"--rate 2000 --function seq_block --keys s%{seq} --args 1")
	t.run("Sampled 20 keys", "cli @ --bigkeys")
	for i := range 2 {
		if errors, _ := proctest.Do(s.Addr(i, 0), "INFO", "errorstats"); strings.Contains(errors, "MOVED") {
			t.Errorf("requests went to the wrong shard: %s", errors)
		}
	}
}

// functions runs the examples and cases of all bundled functions. tests/patterns checks their replies.
func (t toolTest) functions() {
	t.start(2)
	var lines []string
	for _, lib := range scripts.Libraries() {
		for _, f := range lib.Functions {
			for _, example := range append(slices.Clone(f.Before), f.Example) {
				lines = append(lines, strings.NewReplacer(` ""`, ` ""`, `"`, "", "{", "{"+f.Name).Replace(example))
			}
			for i, c := range slices.Concat(f.Cases().Refused, f.Cases().Repeated) {
				for _, call := range append(slices.Clone(c.Before), c.Call) {
					line := fmt.Sprint("FCALL ", call.Name, " ", len(call.Keys))
					if call.Command() {
						line = call.Name
					}
					line += " " + strings.Join(slices.Concat(call.Keys, call.Args), " ")
					lines = append(lines, strings.ReplaceAll(line, " @", fmt.Sprintf(" {%s:%d}", f.Name, i)))
				}
			}
		}
	}
	replies := strings.Split(strings.TrimSpace(t.run("", "cli @ --csv", lines...)), "\n")
	failure, ownRefusal := regexp.MustCompile("^(ERROR|Invalid)"), regexp.MustCompile("CONFLICT|OVERFLOW|SETTLED")
	for i, line := range lines {
		if failure.MatchString(replies[i]) && !ownRefusal.MatchString(replies[i]) {
			t.Errorf("%s: %s", line, replies[i])
		}
	}
}
