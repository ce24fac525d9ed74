package replication

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/internal/feature/redisrepl"
	"github.com/evald/evald/internal/testutil/proctest"
	"github.com/evald/evald/internal/testutil/redistest"
	"github.com/evald/evald/internal/wire/reply"
)

// awaitProgress waits for new writes of count, and checks that no read sees half of one.
func (n *node) awaitProgress() {
	n.t.Helper()
	first := n.try("GET a")
	await(n.t, "new writes", func() bool {
		v := n.do("MGET a b").Array()
		if v[0].String() != v[1].String() {
			n.t.Fatalf("a reader sees half a transaction: %v", v)
		}
		return v[0].String() != first
	})
}

func TestCrashesAndCutsResumeByPartialSync(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		old := startPeer(t, peer)
		link, rng := startProxy(t, old.addr), rand.New(rand.NewPCG(*seed, 0))
		own := startEvald(t, "--set", "replicaof="+hostPort(link.addr))
		own.expect("SET k v", "-READONLY")
		catchUp(old, own)
		old.do("SELECT 3") // a resumed stream repeats no SELECT
		old.do("INCR n")
		catchUp(old, own)
		own.restart()
		old.do("INCR n")
		old.do("SELECT 0")
		stop := count(t, old)
		for i := range int64(scale(20, 200)) {
			own.awaitProgress()
			link.cutAfter.Store(1 + rng.Int64N(200))
			await(t, "the cut", func() bool { return link.cuts.Load() > i })
			await(t, "the link", func() bool { return old.try("INCR n") != "" && old.try("WAIT 1 100") == "1" })
			if i%10 == 0 {
				own.restart()
				catchUp(old, own)
			}
		}
		total := stop()
		verify(old, own)
		own.expect("GET a", total)
		old.expectInfo("sync_full", "1")

		own.do("REPLICAOF NO ONE")
		own.restart() // the stale parameter must not demote it
		own.expect("SET k v", "OK")
	}, redistest.Redis70)
}

// It runs alone: the connections of other tests could take the port of a node that is down.
func TestRaftGroup(t *testing.T) {
	aloneWithPeers(t, func(t *testing.T, peer redistest.Peer) {
		old, group := startPeer(t, peer), proctest.StartCluster(t, evald(t), 3)
		leader := func() *node { return connect(t, group.Addrs[group.Leader(t)]) }
		follower := func() string { return group.Addrs[(group.Leader(t)+1)%3] }
		stop := count(t, old)
		mustMigrate(t, old.addr, follower())
		out, err := proctest.Command(evald(t), "cluster", "failover", "--addr", leader().addr, follower()).CombinedOutput()
		if err != nil {
			t.Fatalf("transfer the leadership: %v: %s", err, out)
		}
		for range scale(1, 8) {
			i := group.Leader(t)
			group.Nodes[i].Kill()
			own := leader()
			own.expect("SET k v", "-READONLY")
			own.awaitProgress()
			group.Start(t, i)
			check(t, group.Nodes[i].Ready(20*time.Second))
		}
		mustMigrate(t, old.addr, follower(), "--cutover")
		leader().expect("GET a", stop())
		leader().do("SET k moved")
		mustMigrate(t, old.addr, follower(), "--back")
		old.expect("GET k", "moved")
		old.expectInfo("sync_full", "1")

		// An offset that no majority has must not be acknowledged.
		own := leader()
		signalFollowers := func(s syscall.Signal) {
			for i, p := range group.Nodes {
				if group.Addrs[i] != own.addr {
					p.Signal(s)
				}
			}
		}
		catchUp(old, own)
		signalFollowers(syscall.SIGSTOP)
		old.do("INCR n")
		old.expect("WAIT 1 100", "0")
		signalFollowers(syscall.SIGCONT)
		old.expect("WAIT 1 0", "1")

		own = leader()
		own.do("REPLICAOF NO ONE")
		relayed := startPeer(t, peer)
		relayed.replicaOf(follower())
		old.replicaOf(own.addr)
		verify(own, relayed)
		verify(own, old)

		// A write that no majority has must not reach the replica.
		for i, p := range group.Nodes {
			if group.Addrs[i] != own.addr {
				p.Kill()
			}
		}
		own.Send("SET", "k", "uncommitted")
		check(t, own.Flush())
		old.awaitInfo("master_link_status", "down")
		old.expect("GET k", "moved")
	}, redistest.Valkey91)
}

// Whichever message of a failover is lost, one side at most accepts writes, and it has all that were acknowledged.
func TestLostCutoverMessages(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		for _, name := range []string{"in listening-port", "in FAILOVER", "in +CONTINUE", "in \nACK",
			"back listening-port", "back FAILOVER", "back +CONTINUE"} {
			t.Run(name, func(t *testing.T) {
				direction, lost, _ := strings.Cut(name, " ")
				own := startEvald(t)
				from, to := startPeer(t, peer), own
				if direction == "back" {
					from, to = to, from
				}
				path := startProxy(t, to.addr)
				to.do("CONFIG SET replica-announce-port", portOf(path.addr))
				mustMigrate(t, from.addr, to.addr)
				from.awaitInfo("slave0", "online")
				stop := count(t, from, to)
				path.lose.Store(lost)
				from.do("FAILOVER TO " + hostPort(path.addr))
				await(t, "the loss", func() bool { return path.cuts.Load() > 0 })
				if from != own { // Redis would try again for ever
					from.try("FAILOVER ABORT")
				}
				from.awaitInfo("master_failover_state", "no-failover")
				total := stop()
				for range 2 {
					if from.try("DEL none") == "0" && to.try("DEL none") == "0" {
						t.Fatal("both sides accept writes")
					}
					if *long {
						own.restart()
					}
				}
				path.lose.Store("")
				mustMigrate(t, from.addr, to.addr, "--cutover")
				to.expect("INCRBY a 0", total)
				from.expect("INCR a", "-READONLY")
			})
		}
	}, redistest.Redis88)
}

// fakePrimary answers PSYNC with the stored text.
func fakePrimary(t *testing.T, answer *atomic.Value) string {
	return listen(t, func(c net.Conn) {
		for r := bufio.NewReader(c); ; {
			v, err := reply.Read(r)
			switch {
			case err != nil:
				return
			case v.Elems[0].Text == "PSYNC":
				fmt.Fprint(c, answer.Load())
				c.(*net.TCPConn).CloseWrite()
			case v.Elems[1].Text != "ACK":
				fmt.Fprint(c, "+OK\r\n")
			}
		}
	})
}

// fetchRDB returns what redis-cli --rdb saves.
func fetchRDB(t *testing.T, peer redistest.Peer, n *node) string {
	file := filepath.Join(t.TempDir(), "dump.rdb")
	out, err := proctest.Command(peer.Path(t, "redis-cli"), "-p", portOf(n.addr), "--rdb", file).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	data, err := os.ReadFile(file)
	check(t, err)
	return string(data)
}

func TestBadInputStopsTheLink(t *testing.T) {
	t.Parallel()
	own := startEvald(t, "--set", "rename-command=FLUSHALL")
	own.do("SET k synced")
	file := fetchRDB(t, redistest.Redis70, own)
	own.do("SET k old")
	var answer atomic.Value
	primary := fakePrimary(t, &answer)
	sync := fmt.Sprintf("+FULLRESYNC %040d 100\r\n$%d\r\n", 1, len(file))
	serve := func(text, state, reason string) {
		t.Helper()
		answer.Store(text)
		own.replicaOf(primary)
		own.awaitInfo("link_error", reason)
		own.awaitInfo("link_state", state)
	}
	for _, c := range [][3]string{
		{sync + file[:len(file)-3], "connecting", "receive the RDB file"},
		{sync + strings.Replace(file, "synced", "sinked", 1), "stopped", "checksum"},
		{sync + "REDIS0042\x63\x01k" + file[12:], "stopped", "newer"},
	} {
		serve(c[0], c[1], c[2])
		own.do("REPLICAOF NO ONE")
		own.expect("GET k", "old")
	}
	command := func(line string) string { return string(redisrepl.Command(strings.Fields(line)...)) }
	for bad, reason := range map[string]string{
		command("NOSUCH k"): "NOSUCH", command("INCR k"): "not an integer", command("SELECT 99"): "out of range",
		command("CONFIG SET maxmemory 1"): "may not send", command("EVAL return 0"): "may not send",
		command("SET k"): "wrong number", "SET k inline\r\n": "read the replication stream",
	} {
		good := command("INCR n")
		serve(sync+file+good+command("MULTI")+good+bad+command("EXEC")+good, "stopped", reason)
		own.expect("MGET k n", "[synced 1]")
		own.expectInfo("link_offset", fmt.Sprint(100+len(good)))
		own.do("REPLICAOF NO ONE")
	}
	own.do("CONFIG SET replica-serve-stale-data no")
	serve("-LOADING wait\r\n", "connecting", "LOADING")
	own.expect("GET k", "-MASTERDOWN")
	own.do("REPLICAOF NO ONE")

	// An incomplete load is neither served nor promoted, even after a restart.
	own.do("CONFIG SET maxmemory 1")
	serve(sync+file, "stopped", "OOM")
	answer.Store("-ERR gone\r\n")
	own.replicaOf(primary) // its reply waits for the commit
	own.restart()
	own.expect("GET k", "-LOADING")
	own.expect("REPLICAOF NO ONE", "-ERR the full sync is incomplete")
	own.do("REPLICAOF DISCARD SYNC")
	own.expect("INCR n", "1")
}
