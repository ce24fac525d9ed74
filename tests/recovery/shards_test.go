package recovery

// The drills with shards.

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

func shardFlags(more ...string) []string {
	return append([]string{"--set", "cluster-secret=one", "--set", "enable-debug-command=yes"}, more...)
}

// A pair is two machines with one unreplicated shard each, and half of the slots each.
type pair struct {
	first, joined *proctest.Shards
	a, b          string
}

// replacement returns a machine with a new address, which has not started.
func (d drill) replacement(more ...string) (*proctest.Shards, string) {
	s := proctest.NewShards(d, d.bin, 1, 1, shardFlags(more...)...)
	return s, s.Addrs[0]
}

func (d drill) pair() (p pair) {
	p.first, p.a = d.replacement()
	p.joined, p.b = d.replacement("--join", p.a)
	p.first.Start(d, 0)
	p.joined.Start(d, 0)
	d.status(`\n1 `, p.b)
	d.move(p.a, p.b, 8192, 16383)
	d.fill(p.a, "1")
	return p
}

func (d drill) startMove(from, to string, first, last int) {
	d.Helper()
	d.await("^OK$", from, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", strconv.Itoa(first), strconv.Itoa(last), "NODE", call(to, "CLUSTER", "MYID"))
}

// move returns when the source has deleted its copies.
func (d drill) move(from, to string, first, last int) {
	d.Helper()
	d.startMove(from, to, first, last)
	d.await(`(?s)slot_moves_active:0.*slot_moves_failed:0.*slot_hidden_keys:0`, from, "INFO", "cluster")
}

// stallHandover stops both clocks. The source then releases the slots, and the target waits for a later time.
func (d drill) stallHandover(from, to string, first, last int) {
	d.Helper()
	for ahead := 100 * time.Millisecond; ; ahead *= 2 { // a server refuses an instant that it has passed
		at := strconv.FormatInt(time.Now().Add(testwait.Workload(ahead)).UnixMicro(), 10)
		replies := call(from, "DEBUG", "CLOCK", at) + " " + call(to, "DEBUG", "CLOCK", at)
		if replies == "OK OK" {
			break
		}
		if !strings.Contains(replies, "time cannot run backwards") {
			d.Fatal("DEBUG CLOCK: ", replies)
		}
	}
	d.startMove(from, to, first, last)
	d.await("state released", from, "CLUSTER", "GETSLOTMIGRATIONS")
}

func (d drill) addCatalog(addr string) {
	d.Helper()
	d.await("lib", addr, "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 7 end)")
	d.await("OK", addr, "ACL", "SETUSER", "app", "on", ">pw", "+cluster", "+fcall", "+config|get")
	d.await("OK", addr, "CONFIG", "SET", "slowlog-max-len", "77")
}

func (d drill) hasCatalog(addrs ...string) {
	d.Helper()
	for _, addr := range addrs {
		if got := as(addr, "app", "FCALL", "f", "0") + as(addr, "app", "CONFIG", "GET", "slowlog-max-len"); got != "7[slowlog-max-len 77]" {
			d.Errorf("the catalog of %s: %s", addr, got)
		}
	}
}

// healthy checks the cluster from two nodes, and that the catalog and slots still pass between them.
func (d drill) healthy(a, b, values string) {
	d.Helper()
	d.status("", a)
	d.status("", b)
	d.holds(b, values)
	d.await("^OK$", b, "ACL", "SETUSER", "later")
	d.evald("", "cluster", "rebalance", "--addr", b, "--force", "--drain", "0")
	d.holds(a, values)
}

func (d drill) restoreShards() {
	p := d.pair()
	backup := d.backup(p.a)
	d.fill(p.a, "2")
	d.lose(p.first.Cluster, 0)
	d.evald("--shards 2", "restore", "--from", backup, "--dir", p.first.Dir(0))
	p.first.Count = 2
	p.first.Start(d, 0)
	p.first.Nodes[0].AwaitExit(d, "stop all its nodes")
	p.joined.Nodes[0].Kill()
	p.first.Start(d, 0)
	d.healthy(p.a, p.first.Addr(1, 0), "1111")

	// A machine of the original that comes back is reported, and does not stop the restored cluster.
	p.joined.Start(d, 0)
	d.status("!"+p.b+" belongs to another cluster", p.a)
	d.status("!belongs to another cluster", p.b)
	d.holds(p.a, "1111")
}

func (d drill) partial() {
	p := d.pair()
	copies := filepath.Join(d.TempDir(), "{time}")
	d.evald("", "backup", "--addr", p.a, "--to", copies, "--keep", "1", "--partial")
	d.fill(p.a, "2")
	d.stallHandover(p.b, p.a, 12288, 16383)
	d.lose(p.first.Cluster, 0)

	file := filepath.Join(d.TempDir(), "dump.rdb")
	d.evald("!--partial", "export", "--addr", p.b, "--rdb", file)
	d.evald(`PARTIAL.*12288 slots \[0-8191,12288-16383\].*: 2 keys`, "export", "--addr", p.b, "--rdb", file, "--partial")
	d.evald("!shard 0.*--partial", "backup", "--addr", p.b, "--to", copies)
	for range 2 {
		d.evald(`PARTIAL.*shards \[0\] with 12288 slots \[0-8191,12288-16383\]`, "backup", "--addr", p.b, "--to", copies, "--keep", "1", "--partial")
	}
	kept, _ := filepath.Glob(filepath.Join(filepath.Dir(copies), "*"))
	if len(kept) != 2 {
		d.Fatalf("want a complete and a partial backup, have %q", kept)
	}
	complete, partial := kept[0], kept[1]
	d.lose(p.joined.Cluster, 0)

	dir := p.first.Dir(0)
	d.evald("intact.*partial backup", "check", partial)
	d.evald("!LOST.*partial backup.*not confirmed", "restore", "--from", partial, "--dir", dir)
	d.evald(`!LOST: all keys in 8192 slots \[0-8191\].*not confirmed`, "cluster", "recover", "--from", partial, "--dir", dir)
	d.recover("--shards 2", "--from", complete, "--from", partial, "--dir", dir)
	p.first.Count = 2
	p.first.Start(d, 0)
	d.healthy(p.a, p.first.Addr(1, 0), "1122")
}

func (d drill) firstWiped() {
	p := d.pair()
	d.addCatalog(p.a)
	for _, args := range [][]string{{"CLUSTER", "INSPECT", "CATALOG"}, {"CLUSTER", "ASSIGN", "{}"}} {
		if got := as(p.b, "app", args...); !regexp.MustCompile("^NOPERM.*also needs").MatchString(got) {
			d.Errorf("%q with only +cluster: %.100s", args, got)
		}
	}
	d.await("changed since", p.b, "CLUSTER", "ASSIGN", `{"Epoch": 5000}`)
	d.await("invalid assignment", p.b, "CLUSTER", "ASSIGN", `{"Slots": "9-1"}`)
	d.evald("nothing to recover", "cluster", "recover", "--addr", p.b)

	old := d.lose(p.first.Cluster, 0)
	p.first.Start(d, 0)
	p.first.Nodes[0].AwaitExit(d, "evald cluster recover --addr "+p.b)
	d.status("!shard 0 is unavailable", p.b)

	dir := p.first.Dir(0)
	d.evald("!add --dir", "cluster", "recover", "--addr", p.b)
	d.evald("dry run", "cluster", "recover", "--addr", p.b, "--dir", dir, "--dry-run", "--yes")
	d.must(d.try("no\n", "!not confirmed", "cluster", "recover", "--addr", p.b, "--dir", dir))
	d.recover(`LOST: all keys in 8192 slots \[0-8191\]`, "--addr", p.b, "--dir", dir)
	p.first.Start(d, 0)
	d.status("", p.b)
	d.hasCatalog(p.a, p.b)
	p.first.Nodes[0].Kill()
	p.first.Start(d, 0)
	d.healthy(p.a, p.b, "--11")

	// The lost directory turns up again.
	p.first.Nodes[0].Kill()
	p.first.Start(d, 0, "--dir", old)
	p.first.Nodes[0].AwaitExit(d, "predates")
	d.hasCatalog(p.b)
}

// firstWipedUnnoticed wipes shard 0 while nothing can tell it of its cluster.
func (d drill) firstWipedUnnoticed() {
	p := d.pair()
	p.joined.Nodes[0].Kill()
	d.lose(p.first.Cluster, 0)
	p.first.Start(d, 0)
	d.await("OK", p.a, "SET", "a", "second cluster")
	p.joined.Start(d, 0)
	proctest.Eventually(d, func() error { // it stops, and then refuses its restart
		if log := p.first.Nodes[0].Log(); !regexp.MustCompile(`(?s)(Restarting a shard[^\n]*two clusters.*){2}`).MatchString(log) {
			return fmt.Errorf("the second cluster still runs:\n%s", log)
		}
		return nil
	})
	d.await("^error", p.a, "GET", "a")
	second := d.lose(p.first.Cluster, 0)
	d.evald("!another cluster", "cluster", "recover", "--addr", p.b, "--from", second, "--dir", p.first.Dir(0))
	d.recover("", "--addr", p.b, "--dir", p.first.Dir(0))
	p.first.Start(d, 0)
	d.healthy(p.a, p.b, "--11")
}

// firstFromBackup has slots move both ways after the backup, and the catalog change.
func (d drill) firstFromBackup() {
	p := d.pair()
	backup := d.backup(p.a)
	d.move(p.a, p.b, 4096, 8191)
	d.move(p.b, p.a, 12288, 16383)
	d.fill(p.a, "2")
	d.addCatalog(p.a)
	d.lose(p.first.Cluster, 0)
	next, a := d.replacement()
	d.recover(`\[12288-16383\] from \S*shard-1.*catalog version \d+ from `+p.b, "--addr", p.b, "--from", backup, "--dir", next.Dir(0))
	next.Start(d, 0)
	d.status("", p.b)
	d.await("slot_hidden_keys:0", a, "INFO", "cluster")
	d.hasCatalog(a, p.b)
	d.healthy(a, p.b, "1221")
}

// firstPassword forgets the password on the replacement. The joined shard has had it from shard 0's flags.
func (d drill) firstPassword() {
	first, a := d.replacement("--set", "requirepass=pw")
	joined, b := d.replacement("--join", a)
	first.Start(d, 0)
	joined.Start(d, 0)
	login := "redis://:pw@" + b
	d.status(`\n1 `, login)
	backup := d.backup(login)
	d.lose(first.Cluster, 0)
	next, c := d.replacement()
	d.recover("!cannot be examined.*NOAUTH", "--addr", b, "--from", backup, "--dir", next.Dir(0))
	d.recover("", "--addr", login, "--from", backup, "--dir", next.Dir(0))
	next.Start(d, 0)
	d.status("", login)
	d.await("NOAUTH", b, "PING")
	d.await("NOAUTH", c, "PING")
}

func (d drill) replace() {
	p := d.pair()
	backup := d.backup(p.a)
	d.move(p.a, p.b, 4096, 8191)
	d.fill(p.a, "2")
	d.addCatalog(p.a)
	d.lose(p.joined.Cluster, 0)
	next, b := d.replacement("--join", p.a)
	d.recover("--shards 1 --join "+p.a, "--addr", p.a, "--from", backup, "--dir", next.Dir(0))
	next.Start(d, 0)
	d.await("shard:1\r\nshards:2", b, "INFO", "cluster")
	d.healthy(p.a, b, "2111")
	d.hasCatalog(b)
}

// sourceLost leaves the target prepared, with the only copy.
func (d drill) sourceLost() {
	p := d.pair()
	d.stallHandover(p.b, p.a, 12288, 16383)
	d.lose(p.joined.Cluster, 0)
	next, b := d.replacement("--join", p.a)
	d.recover(`shard 0: now serves 12288 slots`, "--addr", p.a, "--dir", next.Dir(0))
	d.await("OK", p.a, "DEBUG", "CLOCK", "REAL")
	next.Start(d, 0)
	d.status("", b)
	d.holds(b, "11-1")
}

// targetLost leaves the source with slots that it has released.
func (d drill) targetLost() {
	p := d.pair()
	d.stallHandover(p.a, p.b, 4096, 8191)
	d.status("!4096 slots have no owner", p.a)
	d.lose(p.joined.Cluster, 0)
	d.await("OK", p.a, "DEBUG", "CLOCK", "REAL")
	if d.withRestore { // only the flag drops a shard
		d.evald("shard 1: lost[^\n]*will be rebuilt.*dry run", "restore", "--addr", p.a, "--dry-run")
		d.evald("!neither --from nor --dir", "restore", "--addr", p.a, "--drop-lost-shards", "--dir", d.TempDir())
		d.evald("!--dir is empty", "restore", "--addr", p.a, "--dir", "", "--yes")
	}
	d.recover(`\[4096-8191\] from `+p.a+`.*LOST: all keys in 8192 slots.*shard 1: removed`, "--addr", p.a)
	p.first.Nodes[0].Kill()
	p.first.Start(d, 0)
	d.status("", p.a)
	d.holds(p.a, "11--")
	d.await("shards:1", p.a, "INFO", "cluster")
}

func (d drill) reset() {
	p := d.pair()
	d.lose(p.joined.Cluster, 0)
	next, b := d.replacement("--join", p.a)
	next.Start(d, 0, "--reset-shard", "5")
	next.Nodes[0].AwaitExit(d, "no shard 5")
	next.Start(d, 0, "--reset-shard", "1")
	d.await("shard:1\r\nshards:2", b, "INFO", "cluster")
	d.healthy(p.a, b, "11--")
}

// outdated puts back an old copy of a shard, next to a current one on the same machine.
func (d drill) outdated() {
	s := proctest.StartShards(d, d.bin, 2, 1)
	a, b := s.Addr(0, 0), s.Addr(1, 0)
	d.fill(a, "1")
	backup := d.backup(a)
	d.move(b, a, 8192, 12287)
	d.fill(a, "2")
	d.await("^2$", a, "CLUSTER", "COUNTKEYSINSLOT", "11298")
	d.await("^0$", b, "CLUSTER", "COUNTKEYSINSLOT", "11298")
	s.Nodes[0].Kill()
	store := filepath.Join(s.Dir(0), "shard-1", "store")
	d.must(os.RemoveAll(store))
	d.must(os.CopyFS(store, os.DirFS(filepath.Join(backup, "shard-1", "store"))))
	s.Start(d, 0)
	s.Nodes[0].AwaitExit(d, "predates a slot move")
	d.recoverAlone("all with --shards 2", d.lose(s.Cluster, 0), s.Dir(0))
	s.Start(d, 0)
	d.healthy(a, b, "2221")
}

// oldCopy copies the directory of the joined shard, which is then started again.
func (d drill) oldCopy(p pair) string {
	old := d.lose(p.joined.Cluster, 0)
	d.must(os.CopyFS(p.joined.Dir(0), os.DirFS(old)))
	p.joined.Start(d, 0)
	d.status("", p.b)
	return old
}

// lastWritten returns the time of a directory's last commit, as a plan prints it.
func (d drill) lastWritten(addr, dir string) string {
	out, _ := proctest.Command(d.bin, "cluster", "recover", "--addr", addr, "--from", dir, "--dir", d.TempDir(), "--dry-run").Output()
	found := regexp.MustCompile(`last written (\S+)`).FindSubmatch(out)
	if found == nil {
		d.Fatalf("no time in %q", out)
	}
	return string(found[1])
}

// outdatedJoined is refused by the word of another machine, before it serves or writes.
func (d drill) outdatedJoined() {
	p := d.pair()
	old := d.oldCopy(p)
	d.move(p.b, p.a, 8192, 12287)
	d.lose(p.joined.Cluster, 0)
	before := d.lastWritten(p.a, old)
	p.joined.Start(d, 0, "--dir", old)
	p.joined.Nodes[0].AwaitExit(d, "predates a slot move")
	_, log, _ := strings.Cut(p.joined.Nodes[0].Log(), "dir="+old)
	if after := d.lastWritten(p.a, old); log == "" || strings.Contains(log, "Ready to accept") || after != before {
		d.Errorf("last written %s, and then %s:\n%s", before, after, log)
	}
}

// diverged tries out an old copy and a restored backup, which makes them the last ones written.
func (d drill) diverged() {
	p := d.pair()
	first := d.backup(p.a)
	old := d.oldCopy(p)
	common := d.lastWritten(p.a, old)
	d.fill(p.a, "2")
	backup := d.backup(p.a)
	newest := d.lose(p.joined.Cluster, 0)
	p.joined.Start(d, 0, "--dir", old)
	d.await("^OK$", p.b, "SET", "{a}stray", "1")
	d.backup(p.a) // so that the write is on disk
	p.joined.Nodes[0].Kill()
	look := proctest.NewShards(d, d.bin, 2, 1, shardFlags()...)
	d.evald("", "restore", "--from", first, "--dir", look.Dir(0))
	look.Start(d, 0)
	d.status("", look.Addrs[0])
	tried := d.lose(look.Cluster, 0)

	args := []string{"cluster", "recover", "--addr", p.a, "--dir", p.joined.Dir(0), "--yes", "--from", backup}
	run := func(pattern string, more ...string) {
		d.Helper()
		d.evald(pattern, append(args, more...)...)
	}
	run("!DIVERGED: "+backup+"/shard-1 and "+old+"[^\n]*after "+common+".*nothing was changed", "--from", old)
	run("!DIVERGED: "+backup+"/shard-1 and "+tried+".*nothing was changed", "--from", tried)
	run("!is not among", "--prefer", old)
	run(`\] from `+old+".*dry run", "--from", old, "--prefer", old, "--dry-run")
	run("recovered", "--from", old, "--from", tried, "--from", newest, "--prefer", newest)
	p.joined.Start(d, 0)
	d.healthy(p.a, p.b, "2222")
}

// lagged moves slots 4096 to 8191 from shard 0 to shard 1 while one of them stalls on the third machine, which alone survives.
func (d drill) lagged(s *proctest.Shards, stalled int) (survivor string) {
	for shard := range 2 {
		d.await(`(?s)(has everything.*){2}`, s.LeaderAddr(d, shard), "INFO", "replication")
	}
	pid, err := strconv.Atoi(regexp.MustCompile(`process_id:(\d+)`).FindStringSubmatch(call(s.Addr(stalled, 2), "INFO", "server"))[1])
	d.must(err)
	d.must(proctest.Suspend(pid))
	kill := func() { // once, because the id may be used again
		if pid != 0 {
			syscall.Kill(pid, syscall.SIGKILL)
			pid = 0
		}
	}
	defer kill()
	d.move(s.LeaderAddr(d, 0), s.LeaderAddr(d, 1), 4096, 8191)
	d.fill(s.Addr(0, 0), "2")
	d.await(regexp.QuoteMeta(s.Addr(1-stalled, 2))+" follows, and has everything", s.LeaderAddr(d, 1-stalled), "INFO", "replication")
	d.lose(s.Cluster, 0)
	d.lose(s.Cluster, 1)
	kill()
	return d.lose(s.Cluster, 2)
}

func (d drill) startAll(s *proctest.Shards) {
	for i := range s.Nodes {
		s.Start(d, i)
	}
	s.AwaitWhole(d)
}

// sourceLagged also has a joined machine, which keeps running.
func (d drill) sourceLagged() {
	s := proctest.StartShards(d, d.bin, 2, 3, shardFlags()...)
	joined, c := d.replacement("--join", s.Addrs[0])
	joined.Start(d, 0)
	d.status(`\n2 `, c)
	d.move(s.LeaderAddr(d, 1), c, 12288, 16383)
	d.fill(c, "1")
	survivor := d.lagged(s, 0)
	d.evald("!shard 2: lost.*add --addr.*not confirmed", "cluster", "recover", "--from", survivor, "--dir", s.Dir(2))
	d.recover("shard 2: runs at.*--shards 2", "--from", survivor, "--addr", c, "--dir", s.Dir(2))
	d.startAll(s)
	d.healthy(s.Addrs[0], c, "1222")
}

// targetLagged leaves no shard with the slots that have moved. Only the backup has their keys.
func (d drill) targetLagged() {
	s := proctest.StartShards(d, d.bin, 2, 3)
	d.fill(s.Addrs[0], "1")
	backup := d.backup(s.Addrs[0])
	survivor := d.lagged(s, 1)
	d.evald(`!LOST: all keys in 4096 slots \[4096-8191\].*not confirmed`, "cluster", "recover", "--from", survivor, "--dir", s.Dir(2))
	d.recover(`\[4096-8191\] from `+backup, "--from", survivor, "--from", backup, "--dir", s.Dir(2))
	d.startAll(s)
	d.healthy(s.Addrs[0], s.Addr(1, 1), "2111")
}
