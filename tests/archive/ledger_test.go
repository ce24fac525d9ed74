package archive

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/persistence/archive/host"
	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/s3mock"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testwait"
)

// appendEntry adds "number:server time" to a list, and counts it: in a number, and in two values that are stored as patches.
const appendEntry = `local t = redis.call('TIME')
local entry = ARGV[1] .. ':' .. t[1] .. string.format('%06d', t[2])
redis.call('RPUSH', KEYS[1], entry)
if redis.call('INCR', KEYS[2]) == 1 then redis.call('CMS.INITBYDIM', KEYS[3], 3000, 3) end
redis.call('CMS.INCRBY', KEYS[3], 'entries', 1)
redis.call('APPEND', KEYS[4], entry .. ' ')
return entry`

const readEntries = `local count = redis.call('GET', KEYS[2])
return {redis.call('LRANGE', KEYS[1], 0, -1), count, count and redis.call('CMS.QUERY', KEYS[3], 'entries')[1], redis.call('GET', KEYS[4])}`

// An account is a list that one client writes, an entry at a time.
type account struct {
	key   string
	acked []string
	count atomic.Int64
	final []string // all entries, also those whose reply was lost
}

func entryTime(entry string) int64 {
	_, micros, _ := strings.Cut(entry, ":")
	n, _ := strconv.ParseInt(micros, 10, 64)
	return n
}

func (a *account) write(ctx context.Context, addrs []string) {
	pace := time.NewTicker(testwait.Workload(10 * time.Millisecond))
	defer pace.Stop()
	for n, addr := 0, addrs[0]; ctx.Err() == nil; n++ {
		v, from, err := call(addr, "EVAL", appendEntry, "4", a.key, a.key+":count", a.key+":sketch", a.key+":text", fmt.Sprint(n))
		if addr = from; err != nil {
			addr = addrs[n%len(addrs)]
		} else {
			a.acked = append(a.acked, v.String())
			a.count.Add(1)
		}
		<-pace.C
	}
}

func (a *account) read(t *testing.T, addr string) (entries []string) {
	proctest.Eventually(t, func() error {
		v, _, err := call(addr, "EVAL", readEntries, "4", a.key, a.key+":count", a.key+":sketch", a.key+":text")
		if err != nil {
			return err
		}
		for _, e := range v.Array()[0].Array() {
			entries = append(entries, e.String())
		}
		if count, sketched := v.Array()[1].Integer(), v.Array()[2].Integer(); count != len(entries) || sketched != count {
			t.Errorf("%s has %d entries, but counts %d, and its sketch %d", a.key, len(entries), count, sketched)
		}
		if !slices.Equal(strings.Fields(v.Array()[3].String()), entries) {
			t.Errorf("%s has other entries than its text", a.key)
		}
		return nil
	})
	return entries
}

// audit compares the entries at an instant with the ledger. A write's commit is not before the time in its entry. If it was
// acknowledged, it is not after the time in the next acknowledged entry. So no tolerance is needed.
func (a *account) audit(t *testing.T, got []string, instant int64) {
	if len(got) > len(a.final) || !slices.Equal(got, a.final[:len(got)]) {
		t.Fatalf("%s at %d: its %d entries are not a prefix of the ledger", a.key, instant, len(got))
	}
	if n := len(got); n > 0 && entryTime(got[n-1]) >= instant {
		t.Fatalf("%s at %d has the later entry %s", a.key, instant, got[n-1])
	}
	next, _ := slices.BinarySearchFunc(a.acked, instant, func(e string, at int64) int { return int(entryTime(e) - at) })
	if next >= 2 && !slices.Contains(got, a.acked[next-2]) {
		t.Fatalf("%s at %d lacks the acknowledged entry %s", a.key, instant, a.acked[next-2])
	}
}

// A deployment is one of the ways to run evald.
type deployment struct {
	addrs   []string
	leaders func() []string
	// fault returns instants that are worth restoring.
	fault func(round int, r *rand.Rand, a *account) []int64
	// open serves a restored directory.
	open func(dir string, shards int) (addr string, stop func())
}

func TestLedger(t *testing.T) {
	t.Parallel()
	kinds := map[string]func(*testing.T, string, []string) deployment{
		"server": oneServer, "raft": raftGroup, "shards": shards, "faulty-s3": oneServer,
	}
	for name, deploy := range kinds {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := testseed.FirstOr(1)
			t.Log("seed", s)
			bin, url := build(t), "file://"+t.TempDir()
			settings, from := []string{"archive-url=" + url}, []string{"restore", "--from", url}
			if name == "faulty-s3" {
				settings = s3Settings(faultyS3(t, s), "ledger")
				from = []string{"restore", "--from", "s3://backups/ledger", "--config", writeConfig(t, settings)}
			}
			var args []string
			for _, setting := range append(settings, "archive-checkpoint-interval=4") {
				args = append(args, "--set", setting)
			}
			runLedger(t, bin, from, deploy(t, bin, args), rand.New(rand.NewPCG(s, 1)))
		})
	}
}

// faultyS3 returns the endpoint of a bucket with every kind of fault. Its stalls end before the client's limit, to keep the test short.
func faultyS3(t *testing.T, seed uint64) string {
	mock := s3mock.Start(t, seed)
	mock.SetFaults(s3mock.Faults{Latency: 10 * time.Millisecond, Errors: 0.05, Truncated: 0.04, Stalls: 0.02,
		StallTime: 300 * time.Millisecond, Outage: 400 * time.Millisecond, Period: 5 * time.Second, Delete404: true})
	t.Cleanup(func() { t.Logf("%d faults in %d requests", mock.Injected(), mock.Requests("")) })
	return mock.URL
}

// runLedger takes the beginning of the command line that restores the deployment's archive.
func runLedger(t *testing.T, bin string, restore []string, d deployment, r *rand.Rand) {
	settle := func() {
		for i := range d.leaders() {
			archivedBy(t, func() string { return d.leaders()[i] })
		}
	}
	settle()
	accounts := []*account{{key: "{a}"}, {key: "{b}"}, {key: "{c}"}, {key: "{d}"}}
	ctx, stop := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	for _, a := range accounts {
		writers.Go(func() { a.write(ctx, d.addrs) })
	}
	progress := func() {
		a := accounts[r.IntN(len(accounts))]
		goal := a.count.Load() + 20 + r.Int64N(100)
		proctest.Await(t, "writes", func() bool { return a.count.Load() >= goal })
	}
	began, instants := serverTime(t, d.leaders()[0]), []int64{}
	for round := range measure.Rounds(2) {
		progress()
		instants = append(instants, d.fault(round, r, accounts[r.IntN(len(accounts))])...)
	}
	progress()
	stop()
	writers.Wait()
	ended := serverTime(t, d.leaders()[0])
	for _, a := range accounts {
		a.final = a.read(t, d.leaders()[0])
	}
	settle()
	for range measure.Rounds(2) {
		a := accounts[r.IntN(len(accounts))]
		instants = append(instants, []int64{began + r.Int64N(ended-began), entryTime(a.acked[r.IntN(len(a.acked))])}[r.IntN(2)])
	}
	list := proctest.Tool(t, bin, "restorable", slices.Concat(restore, []string{"--list"})...)
	gaps := 0
	for _, until := range append(instants, ended) {
		dir, args := t.TempDir(), slices.Concat(restore, []string{"--until", host.FormatTime(until), "--dir"})
		if inGap(list, host.FormatTime(until)) {
			proctest.Tool(t, bin, "!evald: .*gap in the archive", append(args, dir)...)
			gaps++
			continue
		}
		out := proctest.Tool(t, bin, "restored", append(args, dir)...)
		m := regexp.MustCompile(`restored the state at (\S+) .*?(?:--shards (\d+))?\n`).FindStringSubmatch(out)
		at, _ := time.Parse(time.RFC3339, m[1])
		if back := until - at.UnixMicro(); back < 0 || back > 0 && !strings.Contains(out, "changing hands") {
			t.Fatalf("asked for %s: %s", host.FormatTime(until), out)
		}
		count, _ := strconv.Atoi(m[2])
		addr, stop := d.open(dir, count)
		for _, a := range accounts {
			a.audit(t, a.read(t, addr), at.UnixMicro())
		}
		stop()
		os.RemoveAll(dir)
	}
	t.Logf("%d instants, %d of them in gaps\n%s", len(instants)+1, gaps, list)
	// A killed single server leaves a gap if a checkpoint has just emptied its WAL. A group has the commits on other nodes.
	if strings.Count(list, "history") != 1 || len(d.addrs) > 1 && strings.Contains(list, "gap") || gaps > len(instants)/2 {
		t.Error("the archive is not continuous")
	}
}

func inGap(list, instant string) bool {
	for _, m := range regexp.MustCompile(`to (\S+)\n  gap\n  restorable  (\S+)`).FindAllStringSubmatch(list, -1) {
		if m[1] < instant && instant < m[2] {
			return true
		}
	}
	return false
}

func openAlone(t *testing.T, bin string) func(string, int) (string, func()) {
	return func(dir string, _ int) (string, func()) {
		p := serve(t, bin, dir)
		return p.Addr, p.Kill
	}
}

func oneServer(t *testing.T, bin string, args []string) deployment {
	addr, dir := "127.0.0.1:"+proctest.FreePort(t), t.TempDir()
	var p *proctest.Process
	start := func() {
		var err error
		if p, err = proctest.RunAt(bin, addr, append(args, "--dir", dir)...); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(p.Kill)
	}
	start()
	return deployment{[]string{addr}, func() []string { return []string{addr} }, func(round int, _ *rand.Rand, _ *account) []int64 {
		last := serverTime(t, addr)
		if round%3 == 2 {
			shutDown(p)
		}
		p.Kill()
		start()
		return []int64{last}
	}, openAlone(t, bin)}
}

func raftGroup(t *testing.T, bin string, args []string) deployment {
	c := proctest.StartCluster(t, bin, 3, args...)
	return deployment{c.Addrs, func() []string { return []string{c.Addrs[c.Leader(t)]} }, func(round int, _ *rand.Rand, _ *account) []int64 {
		leader := c.Leader(t)
		last := serverTime(t, c.Addrs[leader])
		switch round % 4 {
		case 1:
			shutDown(c.Nodes[leader])
		case 2: // the whole group
			var all sync.WaitGroup
			for _, n := range c.Nodes {
				all.Go(func() { shutDown(n) })
			}
			all.Wait()
			c.Start(t, (leader+1)%3)
			c.Start(t, (leader+2)%3)
		}
		c.Nodes[leader].Kill()
		archivedBy(t, func() string { return c.Addrs[c.Leader(t)] })
		c.Start(t, leader)
		c.AwaitWhole(t)
		return []int64{last}
	}, openAlone(t, bin)}
}

func shards(t *testing.T, bin string, args []string) deployment {
	s := proctest.StartShards(t, bin, 2, 3, args...)
	leaders := func() []string { return []string{s.LeaderAddr(t, 0), s.LeaderAddr(t, 1)} }
	return deployment{s.Addrs, leaders, func(round int, r *rand.Rand, a *account) []int64 {
		slot := int(engine.Slot([]byte(a.key)))
		owner := func() int {
			list, _ := proctest.Topology(s.Addrs[0])
			for i := range list {
				if list[i].Slots.Has(slot) {
					return i
				}
			}
			return -1
		}
		from := -1
		proctest.Await(t, "an owner", func() bool { from = owner(); return from >= 0 })
		move := func() {
			id, _ := proctest.Do(s.LeaderAddr(t, 1-from), "CLUSTER", "MYID")
			proctest.Do(s.LeaderAddr(t, from), "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", fmt.Sprint(slot), fmt.Sprint(slot), "NODE", id)
		}
		began := serverTime(t, s.LeaderAddr(t, from))
		move()
		if round%3 == 1 {
			victim := r.IntN(2)
			s.KillShard(t, s.LeaderAddr(t, victim))
			s.AwaitWhole(t)
			archivedBy(t, func() string { return s.LeaderAddr(t, victim) })
		}
		proctest.Await(t, "the move", func() bool {
			move() // it is refused while the move runs, and after it
			return owner() == 1-from
		})
		return []int64{began + r.Int64N(serverTime(t, s.LeaderAddr(t, from))-began)}
	}, func(dir string, count int) (string, func()) { return openShards(t, bin, dir, count) }}
}

func openShards(t *testing.T, bin, dir string, count int, args ...string) (string, func()) {
	s := proctest.NewShards(t, bin, count, 1, args...)
	os.Remove(s.Dir(0))
	if err := os.Rename(dir, s.Dir(0)); err != nil {
		t.Fatal(err)
	}
	s.Start(t, 0)
	s.AwaitWhole(t)
	proctest.Tool(t, bin, "", "cluster", "status", "--check", "--addr", s.Addrs[0])
	return s.Addrs[0], func() {
		shutDown(s.Nodes[0])
		os.RemoveAll(s.Dir(0))
	}
}
