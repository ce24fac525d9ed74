package compat

// Rolling upgrades from the last release under load, and that release's clients on this server.

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/client"
	"github.com/evald/evald/tests/testutil/proctest"
)

func lastRelease(t *testing.T) string {
	all := releases(t)
	return all[len(all)-1]
}

// The last release's own scenarios drive its clients for Go, TypeScript and Python.
func TestUpgradeKeepsClients(t *testing.T) {
	if !*history {
		t.Skip("run by make upgrade")
	}
	dir := checkout(t, lastRelease(t))
	venv, err := filepath.Abs(root + "/clients/python/.venv")
	check(t, err)
	check(t, os.Symlink(venv, dir+"/clients/python/.venv"))
	out := run(t, dir, "go", "test", "-pgo=off", "-count=1", "-v", "-run", "TestScenarios/^(go|ts|python|asyncio)$", "./tests/generated",
		"-args", "-binary", proctest.Build(t))
	for _, name := range []string{"go", "ts", "python", "asyncio"} {
		if !strings.Contains(out, "--- PASS: TestScenarios/"+name+" ") {
			t.Errorf("the scenarios have not run with the client %s:\n%s", name, out)
		}
	}
}

func TestRollingUpgrade(t *testing.T) {
	if !*history {
		t.Skip("run by make upgrade")
	}
	old, current := buildCommit(t, lastRelease(t)).bin, proctest.Build(t)
	for _, signal := range []os.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		t.Run(signal.String(), func(t *testing.T) { upgrade(t, old, current, signal) })
	}
}

func upgrade(t *testing.T, old, current string, signal os.Signal) {
	installed := filepath.Join(t.TempDir(), "evald")
	check(t, os.Symlink(old, installed))
	cluster := proctest.StartCluster(t, installed, 3, proctest.DefaultTimeouts, "--set", "cluster-secret=the-secret-of-the-upgrade-test")
	check(t, os.Remove(installed))
	check(t, os.Symlink(current, installed))

	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	writers := make([]writer, 6)
	for i := range writers {
		writers[i].name = fmt.Sprint("w", i)
		running.Go(func() {
			writers[i].run(ctx, t, redis.NewClient(&redis.Options{Addr: cluster.Addrs[i%3], MaxRetries: -1}))
		})
	}
	cluster.DialLeader(t).Do("EVAL", "for i = 1, ARGV[1] do redis.call('SADD', KEYS[1], i) redis.call('SET', i, '') end", "1", "scanned",
		fmt.Sprint(scanned))
	sequences := 0
	// After each step every node is the leader once, so both versions replicate and proxy to each other.
	rotate := func() {
		for _, addr := range cluster.Addrs {
			if leader := cluster.Addrs[cluster.Leader(t)]; leader != addr {
				scans := []func(addr string){beginScan(t, leader, "SCAN"), beginScan(t, leader, "SSCAN scanned")}
				run(t, ".", current, "cluster", "failover", "--addr", leader, addr)
				for _, finish := range scans {
					finish(addr)
				}
			}
			sequences += storeSequences(cluster.DialLeader(t), sequences)
			for i := range writers {
				writers[i].AwaitWrites(t, 20)
				writers[i].verify(t, addr)
			}
		}
	}
	rotate()
	for _, i := range []int{2, 0, 1} { // the leader, then two followers
		cluster.Nodes[i].Signal(signal)
		<-cluster.Nodes[i].Done
		cluster.Start(t, i)
		cluster.AwaitWhole(t)
		rotate()
	}
	stop()
	running.Wait()
	for i, node := range cluster.Nodes {
		node.Kill()
		run(t, ".", current, "check", cluster.Dir(i))
		cluster.Start(t, i)
	}
	cluster.AwaitWhole(t)
	for i := range writers {
		writers[i].verify(t, cluster.Addrs[cluster.Leader(t)])
		t.Logf("%s: %d acknowledged submissions", writers[i].name, writers[i].Acknowledged())
	}
	wantSequences(t, cluster.DialLeader(t), sequences)
}

// Two shards on three machines are upgraded machine by machine. Slots move while their leaders have different releases.
func TestRollingUpgradeOfShards(t *testing.T) {
	if !*history {
		t.Skip("run by make upgrade")
	}
	current, installed := proctest.Build(t), filepath.Join(t.TempDir(), "evald")
	check(t, os.Symlink(buildCommit(t, lastRelease(t)).bin, installed))
	secret := []string{"--set", "cluster-secret=the-secret-of-the-upgrade-test"}
	s := proctest.StartShards(t, installed, 2, 3, secret...)
	check(t, os.Remove(installed))
	check(t, os.Symlink(current, installed))

	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	writers := make([]writer, 6)
	for i := range writers {
		writers[i].name = fmt.Sprint("w", i)
		running.Go(func() { writers[i].run(ctx, t, redis.NewClusterClient(&redis.ClusterOptions{Addrs: s.Addrs})) })
	}
	// gather moves the slots of all writers to one shard, and checks their submissions there.
	gather := func(to int) {
		id := s.DialLeader(t, to).Do("CLUSTER MYID").Text
		for i := range writers {
			w, from, target := &writers[i], s.DialLeader(t, 1-to), s.DialLeader(t, to)
			slot := text(from.Do("CLUSTER KEYSLOT " + w.name))
			proctest.Await(t, "the move of slot "+slot, func() bool {
				from.Try("CLUSTER MIGRATESLOTS SLOTSRANGE", slot, slot, "NODE", id) // refused if the slot is moving or has moved
				return target.Try("EXISTS {"+w.name+"}:fence") == "1"
			})
			w.AwaitWrites(t, 20)
			w.verify(t, target.Addr)
		}
	}
	for machine := range s.Addrs {
		s.Nodes[machine].Signal(syscall.SIGTERM)
		<-s.Nodes[machine].Done
		s.Start(t, machine)
		s.AwaitWhole(t)
		for index, at := range []int{machine, (machine + 1) % len(s.Addrs)} { // the next machine is not upgraded yet
			if leader := s.LeaderAddr(t, index); leader != s.Addr(index, at) {
				run(t, ".", current, "cluster", "failover", "--addr", leader, s.Addr(index, at))
			}
		}
		gather(0)
		gather(1)
		if machine == 1 { // a new shard dials its seed without knowing the seed's ID
			joined := proctest.StartShards(t, current, 1, 1, append(secret, "--join", s.Addr(1, 2))...)
			proctest.Await(t, "a third shard", func() bool { list, _ := proctest.Topology(joined.Addr(0, 0)); return len(list) == 3 })
		}
	}
}

// An old copy of shard 0 is upgraded and started while the other shard still runs the last release.
func TestUpgradeKeepsTheNewestCatalog(t *testing.T) {
	if !*history {
		t.Skip("run by make upgrade")
	}
	current, installed := proctest.Build(t), filepath.Join(t.TempDir(), "evald")
	check(t, os.Symlink(buildCommit(t, lastRelease(t)).bin, installed))
	secret := []string{"--set", "cluster-secret=the-secret-of-the-upgrade-test"}
	first := proctest.StartShards(t, installed, 1, 1, secret...)
	joined := proctest.NewShards(t, installed, 1, 1, append(secret, "--join", first.Addrs[0])...)
	joined.Start(t, 0)
	dial := func(s *proctest.Shards) *proctest.Conn { return proctest.DialWhenUp(t, s.Addrs[0]) }
	dial(joined).Await("OK", "ACL SETUSER ann on >pw")
	first.Nodes[0].Kill()
	copied := filepath.Join(t.TempDir(), "copy")
	check(t, os.CopyFS(copied, os.DirFS(first.Dir(0))))
	first.Start(t, 0)
	dial(first).Await("1", "ACL DELUSER ann")
	first.Nodes[0].Kill()

	check(t, os.Remove(installed))
	check(t, os.Symlink(current, installed))
	first.Start(t, 0, "--dir", copied)
	proctest.Await(t, "the contact", func() bool { return strings.Contains(first.Nodes[0].Log(), "passes it on once it is upgraded") })
	dial(joined).WantMatch("^WRONGPASS", "AUTH ann pw")
	joined.Nodes[0].Kill()
	joined.Start(t, 0)
	dial(first).Await("OK", "ACL SETUSER bob")
	dial(first).WantMatch("^WRONGPASS", "AUTH ann pw")
	dial(joined).AwaitMatch("^WRONGPASS", "AUTH ann pw")
}

const scanned = 10_000

// beginScan scans half of the numbers up to scanned. finish scans the rest on another node, and checks that it has seen all.
func beginScan(t *testing.T, addr, command string) (finish func(addr string)) {
	cursor, seen := "0", map[int]bool{}
	scan := func(addr string, enough int) {
		c := proctest.Dial(t, addr)
		defer c.Close()
		for more := true; more; more = cursor != "0" && len(seen) < enough {
			page := c.Do(command, cursor, "COUNT", "200").Elems
			cursor = page[0].Text
			for _, name := range page[1].Elems {
				if n, err := strconv.Atoi(name.Text); err == nil {
					seen[n] = true
				}
			}
		}
	}
	scan(addr, scanned/2)
	return func(next string) {
		if scan(next, scanned); len(seen) != scanned {
			t.Errorf("%s from %s to %s has seen %d of %d", command, addr, next, len(seen), scanned)
		}
	}
}

// A writer submits the members 1, 2, 3 ... to its board, and draws fencing tokens.
type writer struct {
	proctest.Ledger
	name string
}

// mark makes changes that are whole pages before store format 12, and patches from then on.
const mark = `redis.call('BF.INSERT', KEYS[1], 'CAPACITY', 100000, 'ITEMS', ARGV[1])
	return redis.call('SETBIT', KEYS[2], 50000 + ARGV[1], 1)`

func (w *writer) run(ctx context.Context, t *testing.T, rdb redis.UniversalClient) {
	defer rdb.Close()
	board := client.NewBoard(client.New(rdb, client.Options{}), w.name, "a", client.BoardOptions{FirstCome: true})
	var fence int64
	w.Run(ctx, time.Millisecond, func(n int) error {
		if err := rdb.Eval(ctx, mark, []string{"{" + w.name + "}:filter", "{" + w.name + "}:bits"}, n).Err(); err != nil {
			return err
		}
		if _, err := board.Submit(ctx, fmt.Sprint(n), float64(n), client.Set, "meta"); err != nil {
			return err
		}
		keys := []string{fmt.Sprintf("{%s}:lock:%d", w.name, n), "{" + w.name + "}:fence"}
		if got, err := rdb.FCall(ctx, "lock_acquire", keys, "me", 1000).Int64Slice(); err == nil {
			if got[1] <= fence {
				t.Errorf("%s: fence %d after %d", w.name, got[1], fence)
			}
			fence = got[1]
		}
		return nil
	})
}

// verify checks that a node has every acknowledged submission, and its marks.
func (w *writer) verify(t *testing.T, addr string) {
	const scores = `local all, scores = redis.call('ZRANGE', KEYS[1], 0, -1, 'WITHSCORES'), {}
		for i = 2, #all, 2 do
			if redis.call('BF.EXISTS', KEYS[2], all[i]) + redis.call('GETBIT', KEYS[3], 50000 + all[i]) == 2 then scores[#scores + 1] = all[i] end
		end
		return scores`
	w.Verify(proctest.Dial(t, addr), "EVAL_RO", scores, "3", "lb:{"+w.name+"}:a", "{"+w.name+"}:filter", "{"+w.name+"}:bits")
}
