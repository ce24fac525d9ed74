// Package shards tests sharded clusters of real processes.
package shards

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

const _ = testtier.SlowPackage

var (
	topologyAll = flag.Bool("topology-all", false, "also run the slow cases of TestTopology")
	growFrom    = flag.String("grow-from", "", "the evald executable that runs a group before it gets shards; default: this one")
)

// Of two shards, shard 0 has the keys bar (slot 5061) and b, and shard 1 has foo (slot 12182).
func TestTopology(t *testing.T) {
	bin := proctest.Build(t)
	for name, run := range map[string]func(topoTest){
		"routing": topoTest.routing, "directories": topoTest.directories, "growth": topoTest.growth, "options": topoTest.options,
		"copy": topoTest.staleCopy, "half": topoTest.halfGrown,
		"slow/service": topoTest.service, "slow/replicated": topoTest.replicated, "slow/rolling": topoTest.rolling,
		"slow/drain": topoTest.drain,
	} {
		t.Run(name, func(t *testing.T) {
			if strings.HasPrefix(name, "slow") && !*topologyAll {
				t.Skip("slow: make shard-topology")
			}
			t.Parallel()
			run(topoTest{t, bin})
		})
	}
}

type topoTest struct {
	*testing.T
	bin string
}

func (t topoTest) must(err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// say runs lines of "command => part of the reply" on one connection. ~ is a space and ^ a newline within an argument.
func (t topoTest) say(addr string, lines ...string) error {
	c, err := respclient.Dial(t.Context(), addr)
	if err != nil {
		return err
	}
	defer c.Close()
	for _, line := range lines {
		call, want, _ := strings.Cut(line, " => ")
		args := strings.Fields(call)
		for i := range args {
			args[i] = strings.NewReplacer("~", " ", "^", "\n").Replace(args[i])
		}
		v, err := c.Do(args...)
		got := "=" + v.String()
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			return fmt.Errorf("%s: %s\ngot %s", addr, line, got)
		}
	}
	return nil
}

func (t topoTest) now(addr string, lines ...string) {
	t.Helper()
	t.must(t.say(addr, lines...))
}

func (t topoTest) soon(addr string, lines ...string) {
	t.Helper()
	proctest.Eventually(t, func() error { return t.say(addr, lines...) })
}

func (t topoTest) stop(p *proctest.Process) {
	t.Helper()
	p.Signal(syscall.SIGTERM)
	p.AwaitExit(t, "Stopped")
}

func (t topoTest) refuses(s *proctest.Shards, count int, want string, args ...string) {
	t.Helper()
	(&proctest.Shards{Cluster: s.Cluster, Count: count}).Start(t, 0, args...)
	s.Nodes[0].AwaitExit(t, want)
}

func (t topoTest) page(c *http.Client, url string, want ...string) {
	t.Helper()
	proctest.Eventually(t, func() error {
		r, err := c.Get(url)
		if err != nil {
			return err
		}
		defer r.Body.Close()
		body, err := io.ReadAll(r.Body)
		for _, w := range want {
			if !strings.Contains(r.Status+string(body), w) {
				return fmt.Errorf("%s lacks %q: %s %.500s", url, w, r.Status, body)
			}
		}
		return err
	})
}

func (t topoTest) clusterCheck(addr string) {
	t.Run("redis-cli", func(t *testing.T) {
		if _, err := exec.LookPath("redis-cli"); err != nil {
			t.Skip("needs redis-cli on PATH")
		}
		if out, err := exec.Command("redis-cli", "--cluster", "check", addr).CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
	})
}

func (t topoTest) routing() {
	web := "127.0.0.1:" + proctest.FreePorts(t, 2)
	s := proctest.StartShards(t, t.bin, 2, 1, "--in-memory", "--set", "http-port="+web[10:], "--set", "http-password=pw",
		"--set", "enable-debug-command=yes")
	a, b := s.Addr(0, 0), s.Addr(1, 0)
	t.now(a, "SET bar 1 => OK", "GET foo => MOVED 12182 "+b, "WATCH foo => MOVED", "MGET bar b => CROSSSLOT",
		"MULTI => OK", "GET bar => QUEUED", "GET b => QUEUED", "EXEC => CROSSSLOT",
		"MULTI => OK", "GET foo => MOVED", "EXEC => EXECABORT",
		"EVAL return~redis.call('get','foo') 0 => non local key", "EVAL return~redis.call('get','bar') 1 b => =1",
		"EVAL #!lua^return~redis.call('get','bar') 1 b => same slot", "EVAL #!lua~flags=no-cluster^return~1 0 => no-cluster",
		"BF.ADD foo x => MOVED", "BF.ADD {b}f x => =1", "SWAPDB 0 1 => not allowed", "SSUBSCRIBE foo => MOVED",
		"SORT b BY w* => BY option", "SORT b GET {b*} => GET option", "SORT b BY {b}* GET # => =[]",
		"HELLO 2 => cluster", "CLUSTER SLOTS => [8192 16383 [127.0.0.1 "+b[10:], "CLUSTER SHARDS => [8192 16383]",
		"CLUSTER FAILOVER => no replicas", "CLUSTER FORGETSHARD 1 => still owns slots", "CONFIG SET port 1 => immutable")
	t.now(b, "INFO cluster => shard:1\r\nshards:2\r\nshard_slots:8192", "GET bar => MOVED 5061 "+a)
	t.clusterCheck(b)

	jar, _ := cookiejar.New(nil)
	browser := &http.Client{Jar: jar}
	t.page(browser, "http://"+web+"/readyz", "200")
	t.page(browser, "http://"+web+"/metrics", "401")
	t.page(browser, "http://:pw@"+web+"/metrics", `evald_shard_slots{shard="0"} 8192`, `evald_shard_up{shard="1"} 1`)
	r, err := browser.Post("http://"+web+"/shard/1/console/login", "application/json", strings.NewReader("{}"))
	t.must(err)
	r.Body.Close()
	t.page(browser, "http://"+web+"/shard/1/console/session", "token")
	t.page(browser, "http://"+web+"/console/shards", "[0,1]")

	primary := proctest.Start(t, t.bin)
	t.now(primary, "SET foo copied => OK")
	t.now(b, "REPLICAOF 127.0.0.1 "+primary[10:]+" => OK")
	t.soon(b, "GET foo => copied")
	t.now(primary, "SET bar 2 => OK")
	t.soon(b, "INFO replication => does not own slot 5061")

	s.KillShard(t, b)
	s.Nodes[0].AwaitExit(t, "so all shards stop")
}

func (t topoTest) directories() {
	s := proctest.StartShards(t, t.bin, 2, 1)
	a, b, dir := s.Addr(0, 0), s.Addr(1, 0), filepath.Join(s.Dir(0), "shard-1")
	t.now(b, "SET foo kept => OK")
	s.KillShard(t, b)
	t.soon(b, "GET foo => kept", "GET bar => MOVED 5061 "+a)
	t.stop(s.Nodes[0])
	t.refuses(s, 1, "--shards must be at least 2")
	t.refuses(s, 0, "start with --shards")
	t.must(os.Rename(dir, dir+"0"))
	t.refuses(s, 2, "wrong place")
	t.must(os.Rename(dir+"0", dir))

	// Stores without their state files, as after a restore.
	restored := proctest.NewShards(t, t.bin, 2, 1)
	for _, store := range []string{"store", "shard-1/store"} {
		t.must(os.CopyFS(filepath.Join(restored.Dir(0), store), os.DirFS(filepath.Join(s.Dir(0), store))))
	}
	t.refuses(restored, 0, "start with --shards")
	restored.Start(t, 0)
	t.soon(restored.Addr(0, 0), "GET foo => MOVED 12182 "+restored.Addr(1, 0))
	t.soon(restored.Addr(1, 0), "GET foo => kept")
	restored.Nodes[0].Kill() // returns only when the children have closed the log too

	t.must(os.RemoveAll(dir))
	t.must(os.RemoveAll(filepath.Join(restored.Dir(0), "shard-1")))
	t.refuses(restored, 1, "--shards must be at least 2")
	t.refuses(s, 2, "--reset-shard 1")
	s.Start(t, 0, "--reset-shard", "1")
	t.soon(b, "EXISTS foo => =0")
	t.now(b, "SHUTDOWN => ")
	s.Nodes[0].AwaitExit(t, "shard=0")
}

func (t topoTest) growth() {
	s := proctest.NewShards(t, t.bin, 0, 1, "--set", "cluster-secret=one", "--set", "enable-debug-command=yes")
	a := s.Addr(0, 0)
	s.Start(t, 0)
	t.soon(a, "MSET foo 1 bar 2 => OK")
	t.stop(s.Nodes[0])
	s.Count = 2
	s.Start(t, 0)
	s.AwaitWhole(t)
	t.now(a, "GET foo => =1", "INFO cluster => calls:0", "MGET foo bar => [1 2]", "EVAL #!lua~flags=no-cluster^return~1 0 => =1",
		"EVAL #!lua^redis.call('get','b')~return~redis.call('get','bar') 1 foo => =2", "INFO cluster => calls:2",
		"FUNCTION LOAD #!lua~name=l^redis.register_trigger{name='t',prefix='t:',callback=function()~redis.call('incr','n')~end} => =l",
		"SET t:1 x => OK", "INFO cluster => callbacks:1",
		"DEBUG CLOCK "+strconv.FormatInt(time.Now().Add(time.Hour).UnixMicro(), 10)+" => =OK", "DEBUG CLOCK REAL => =OK")

	joined := proctest.NewShards(t, t.bin, 1, 1, "--join", a)
	t.refuses(joined, 1, "different cluster-secret", "--set", "cluster-secret=two")
	joined.Start(t, 0, "--set", "cluster-secret=one")
	c := joined.Addr(0, 0)
	t.soon(c, "INFO cluster => shard:2\r\nshards:3", "GET foo => MOVED 12182 "+a,
		"EVAL return~redis.call('time')[1]+0>"+strconv.FormatInt(time.Now().Unix()+3000, 10)+" 0 => =1")
	t.now(c, "CLUSTER FORGETSHARD 1 => OK", "CLUSTER FORGETSHARD 1 => OK", "INFO cluster => shards:2")
	t.stop(s.Nodes[0])
	s.KillShard(t, c)
	t.soon(c, "GET foo => MOVED 12182 "+a, "CLUSTER NODES => master,fail")
	s.Count = 1
	s.Start(t, 0)
	t.soon(a, "CLUSTER FORGETSHARD 2 => OK")
	joined.Nodes[0].AwaitExit(t, "removed from the cluster")
}

// staleCopy starts an old copy of a shard while no other shard can tell it of the move that it lacks.
func (t topoTest) staleCopy() {
	first := proctest.StartShards(t, t.bin, 1, 1, "--set", "cluster-secret=one")
	a := first.Addr(0, 0)
	joined := proctest.NewShards(t, t.bin, 1, 1, "--set", "cluster-secret=one", "--join", a)
	b, old, tool := joined.Addr(0, 0), filepath.Join(t.TempDir(), "old"), toolTest{t.T, t.bin, a}
	joined.Start(t, 0)
	t.soon(b, "GET foo => MOVED")
	t.soon(a, "INFO cluster => shards:2")
	tool.run("done", "cluster rebalance @")
	t.stop(joined.Nodes[0])
	t.must(os.CopyFS(old, os.DirFS(joined.Dir(0))))
	joined.Start(t, 0)
	t.soon(b, "SET foo 1 => OK")
	tool.run("done", "cluster rebalance @ --drain 1")
	t.stop(joined.Nodes[0])
	t.stop(first.Nodes[0])
	t.must(os.RemoveAll(joined.Dir(0)))
	t.must(os.CopyFS(joined.Dir(0), os.DirFS(old)))
	joined.Start(t, 0)
	t.soon(b, "EXISTS foo => =0")
	first.Start(t, 0)
	proctest.Eventually(t, func() error {
		if !strings.Contains(joined.Nodes[0].Log(), "predates a slot move") {
			return errors.New("the copy is still running")
		}
		return nil
	})
	if t.say(b, "SET foo lost => OK") == nil {
		t.Error("the copy accepts writes")
	}
}

// halfGrown is a Raft group of which only a follower has restarted with --shards.
func (t topoTest) halfGrown() {
	s := proctest.NewShards(t, t.bin, 0, 3)
	for i := range 3 {
		s.Start(t, i)
	}
	s.Cluster.AwaitWhole(t)
	t.stop(s.Nodes[2])
	s.Count = 1
	s.Start(t, 2)
	t.soon(s.Addrs[2], "SET foo 1 => OK")
	// The node serves clients before the leader has heard that it has loaded its data.
	proctest.Eventually(t, func() error {
		want := proctest.AcrossLines("leads since.*" + s.Addrs[2] + " +follows")
		_, err := proctest.TryTool(t.bin, "", want, "cluster", "status", "--addr", s.Addrs[2], "--check")
		return err
	})
	tool := toolTest{t.T, t.bin, s.Addrs[2]}
	tool.run("!every node", "cluster rebalance @ --timeout 1s")
}

func (t topoTest) options() {
	s := proctest.NewShards(t, t.bin, 2, 1)
	t.refuses(s, 2, "regular file", "--config", os.DevNull)
	t.refuses(s, 300, "want 1 to 256")
	t.refuses(s, 2, "overlaps", "--set", "tls-port="+s.Addr(1, 0)[10:])
	t.refuses(s, 2, "same primary", "--set", "replicaof=127.0.0.1 "+s.Addr(3, 0)[10:])
	t.refuses(s, 2, "needs a secret", "--join", s.Addr(3, 0))
	t.refuses(s, 2, "require persistence", "--join", s.Addr(3, 0), "--in-memory")
	t.must(os.MkdirAll(s.Dir(0), 0o755))
	t.must(os.WriteFile(filepath.Join(s.Dir(0), "dump.rdb"), []byte("REDIS"), 0o600))
	t.refuses(s, 1, "only shard 0 loads", "--join", s.Addr(3, 0), "--set", "cluster-secret=one")
}

func (t topoTest) service() {
	s := proctest.NewShards(t, t.bin, 2, 1)
	file := func(name string) string { return filepath.Join(s.Dir(0), name) }
	read := func(name string) string { text, _ := os.ReadFile(file(name)); return string(text) }
	t.must(os.MkdirAll(s.Dir(0), 0o755))
	source := proctest.Start(t, t.bin)
	t.now(source, "SET foo adopted => OK")
	proctest.Tool(t, t.bin, "", "export", "--addr", source, "--rdb", file("dump.rdb"))
	conf := fmt.Sprintf("port %s\nbind 127.0.0.1\ndir %s\nunixsocket s\ndaemonize yes\npidfile pid\nlogfile out\naclfile acl\n",
		s.Addr(0, 0)[10:], s.Dir(0))
	t.must(os.WriteFile(file("conf"), []byte(conf), 0o600))
	t.must(os.WriteFile(file("acl"), []byte("user app on nopass +get ~*\n"), 0o600))
	proctest.Tool(t, t.bin, "", "serve", "--shards", "2", "--config", file("conf"))
	pid, err := strconv.Atoi(strings.TrimSpace(read("pid")))
	t.must(err)
	defer proctest.Eventually(t, func() error { return map[bool]error{true: os.ErrExist}[read("pid") != ""] })
	defer syscall.Kill(pid, syscall.SIGTERM)
	t.soon(s.Addr(0, 0), "GET foo => adopted")
	t.soon(s.Addr(1, 0), "CONFIG GET unixsocket => s.1", "CONFIG REWRITE => OK", "ACL SAVE => OK")
	if !strings.HasPrefix(read("conf"), conf) || strings.Contains(read("conf"), "sentinel") ||
		!strings.Contains(read("out"), "shard=1") || !strings.Contains(read("acl"), "-@all +get") ||
		strings.Contains(read("acl"), "user default") { // it is replicated, and so belongs in no node's file
		t.Error(read("conf"), read("out"), read("acl"))
	}
}

func (t topoTest) replicated() {
	s := proctest.StartShards(t, t.bin, 2, 3)
	t.soon(s.Addr(0, 2), "GET foo => MOVED 12182 "+s.Addr(1, 1))
	t.soon(s.Addr(1, 0), "SET foo kept => OK", "GET bar => MOVED", "MGET foo a => CROSSSLOT") // relayed
	t.soon(s.Addr(1, 2), "READONLY => OK", "GET foo => kept", "GET bar => MOVED 5061")
	t.clusterCheck(s.Addr(1, 2))
	t.now(s.Addr(0, 0), "CLUSTER MEET "+strings.Replace(s.Addr(1, 1), ":", " ", 1)+" => that node is in shard 1")
	s.Nodes[1].Kill()
	t.soon(s.Addr(0, 2), "GET foo => MOVED 12182 "+s.LeaderAddr(t, 1))
	sentinel := proctest.FreePort(t)
	s.Start(t, 1, "--rejoin", "--set", "sentinel-port="+sentinel)
	t.soon(s.Addr(0, 2), "GET foo => MOVED 12182 "+s.Addr(1, 1))
	s.AwaitWhole(t)
	if t.say("127.0.0.1:"+sentinel, "PING => PONG") == nil {
		t.Error("the Sentinel port is open")
	}
	id, err := proctest.Do(s.Addr(1, 1), "CLUSTER", "MYID")
	t.must(err)
	s.KillShard(t, s.Addr(1, 1))
	t.soon(s.Addr(1, 1), "CLUSTER MYID => "+id)

	recovered := proctest.NewShards(t, t.bin, 2, 3)
	for _, p := range s.Nodes {
		p.Kill()
	}
	proctest.Tool(t, t.bin, "all with --shards", "cluster", "recover", "--dir", recovered.Dir(0), "--from", s.Dir(0))
	for i := range 3 {
		recovered.Start(t, i)
	}
	recovered.AwaitWhole(t)
	t.soon(recovered.Addr(1, 2), "GET foo => kept")
}

func (t topoTest) rolling() {
	s := proctest.NewShards(t, t.bin, 2, 3)
	old := t.bin
	if *growFrom != "" {
		old = *growFrom
	}
	for i, addr := range s.Addrs {
		p, err := proctest.RunAt(old, addr, "--cluster", strings.Join(s.Addrs, ","), "--dir", s.Dir(i), "--set", "sentinel-port=0")
		t.must(err)
		s.Nodes[i] = p
	}
	s.Cluster.AwaitWhole(t)
	t.soon(s.Addrs[0], "MSET foo 1 bar 2 => OK")
	for i, addr := range s.Addrs {
		t.stop(s.Nodes[i])
		port := proctest.FreePorts(t, 2)
		s.Start(t, i, "--set", "http-port="+port)
		t.page(http.DefaultClient, "http://127.0.0.1:"+port+"/readyz", "200")
		t.soon(addr, "MGET foo bar => [1 2]")
	}
	s.AwaitWhole(t)
	joined := proctest.StartShards(t, t.bin, 1, 3, "--join", s.Addr(1, 2))
	t.soon(joined.Addr(0, 1), "INFO cluster => shard:2", "GET foo => MOVED")
	for _, p := range joined.Nodes {
		p.Kill()
	}
	t.now(s.Addrs[1], "CLUSTER FORGETSHARD 2 => add FORCE")
	t.soon(s.Addrs[1], "CLUSTER FORGETSHARD 2 FORCE => OK")
	joined.Start(t, 0)
	joined.Nodes[0].AwaitExit(t, "removed from the cluster")
}

func (t topoTest) drain() {
	s := proctest.StartShards(t, t.bin, 2, 1)
	a, b := s.Addr(0, 0), s.Addr(1, 0)
	id, err := proctest.Do(a, "CLUSTER", "MYID")
	t.must(err)
	t.now(a, "FUNCTION LOAD #!lua~name=l^redis.register_trigger{name='t',prefix='b',callback=function()~redis.call('incr','foo')~end} => =l",
		"SET bar 1 => non local key")
	t.now(b, "SET foo 1 => OK", "CLUSTER MIGRATESLOTS SLOTSRANGE 8192 16383 NODE "+id+" => OK")
	t.soon(b, "CLUSTER FORGETSHARD 1 => OK")
	t.stop(s.Nodes[0])
	s.Count = 1
	s.Start(t, 0)
	t.soon(a, "SET bar 1 => OK")
	t.now(a, "MGET foo bar => [2 1]", "FUNCTION DELETE l => OK")
}
