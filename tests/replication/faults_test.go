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

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/tcpproxy"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testwait"
)

// awaitProgress waits for new writes of count, and checks that no read sees half of one.
func (n *node) awaitProgress() {
	n.t.Helper()
	first := n.Try("GET a")
	proctest.Await(n.t, "new writes", func() bool {
		v := n.Do("MGET a b").Elems
		if proctest.Text(v[0]) != proctest.Text(v[1]) {
			n.t.Fatalf("a reader sees half a transaction: %v", v)
		}
		return proctest.Text(v[0]) != first
	})
}

func TestCrashesAndCutsResumeByPartialSync(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		old := startPeer(t, peer)
		link, rng := tcpproxy.Start(t, old.Addr, tcpproxy.Options{}), rand.New(rand.NewPCG(testseed.FirstOr(1), 0))
		own := startEvald(t, "--set", "replicaof="+hostPort(link.Addr))
		own.Want("READONLY...", "SET k v")
		catchUp(old, own)
		old.Do("SELECT 3") // a resumed stream repeats no SELECT
		old.Do("INCR n")
		catchUp(old, own)
		own.restart()
		old.Do("INCR n")
		old.Do("SELECT 0")
		stop := count(t, old)
		for i := range scale(20, 200) {
			own.awaitProgress()
			link.CutRepliesOnce(1 + rng.Int64N(200))
			proctest.Await(t, "the cut", func() bool { return link.Cuts() > i })
			proctest.Await(t, "the link", func() bool { return old.Try("INCR n") != "" && old.Try("WAIT 1 100") == "1" })
			if i%10 == 0 {
				own.restart()
				catchUp(old, own)
			}
		}
		total := stop()
		verify(old, own)
		own.Want(total, "GET a")
		old.expectInfo("sync_full", "1")

		own.Do("REPLICAOF NO ONE")
		own.restart() // the stale parameter must not demote it
		own.Want("OK", "SET k v")
	}, redistest.Redis70)
}

// It runs alone: the connections of other tests could take the port of a node that is down.
func TestRaftGroup(t *testing.T) {
	aloneWithPeers(t, func(t *testing.T, peer redistest.Peer) {
		old, group := startPeer(t, peer), proctest.StartCluster(t, evald(t), 3)
		leader := func() *node { return connect(t, group.Addrs[group.Leader(t)]) }
		follower := func() string { return group.Addrs[(group.Leader(t)+1)%3] }
		stop := count(t, old)
		mustMigrate(t, old.Addr, follower())
		out, err := proctest.Command(evald(t), "cluster", "failover", "--addr", leader().Addr, follower()).CombinedOutput()
		if err != nil {
			t.Fatalf("transfer the leadership: %v: %s", err, out)
		}
		for range scale(1, 8) {
			i := group.Leader(t)
			group.Nodes[i].Kill()
			own := leader()
			own.Want("READONLY...", "SET k v")
			own.awaitProgress()
			group.Start(t, i)
			check(t, group.Nodes[i].Ready(testwait.Timeout))
		}
		mustMigrate(t, old.Addr, follower(), "--cutover")
		leader().Want(stop(), "GET a")
		leader().Do("SET k moved")
		mustMigrate(t, old.Addr, follower(), "--back")
		old.Want("moved", "GET k")
		old.expectInfo("sync_full", "1")

		// An offset that no majority has must not be acknowledged.
		own := leader()
		signalFollowers := func(s syscall.Signal) {
			for i, p := range group.Nodes {
				if group.Addrs[i] != own.Addr {
					p.Signal(s)
				}
			}
		}
		catchUp(old, own)
		signalFollowers(syscall.SIGSTOP)
		old.Do("INCR n")
		old.Want("0", "WAIT 1 100")
		signalFollowers(syscall.SIGCONT)
		old.Want("1", "WAIT 1 0")

		own = leader()
		own.Do("REPLICAOF NO ONE")
		relayed := startPeer(t, peer)
		relayed.replicaOf(follower())
		old.replicaOf(own.Addr)
		verify(own, relayed)
		verify(own, old)

		// A write that no majority has must not reach the replica.
		for i, p := range group.Nodes {
			if group.Addrs[i] != own.Addr {
				p.Kill()
			}
		}
		own.Send("SET k uncommitted")
		old.awaitInfo("master_link_status", "down")
		old.Want("moved", "GET k")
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
				path := tcpproxy.Start(t, to.Addr, tcpproxy.Options{})
				to.Do("CONFIG SET replica-announce-port", portOf(path.Addr))
				mustMigrate(t, from.Addr, to.Addr)
				from.awaitInfo("slave0", "online")
				stop := count(t, from, to)
				path.CutAt(lost)
				from.Do("FAILOVER TO " + hostPort(path.Addr))
				proctest.Await(t, "the loss", func() bool { return path.Cuts() > 0 })
				if from != own { // Redis would try again for ever
					from.Try("FAILOVER ABORT")
				}
				from.awaitInfo("master_failover_state", "no-failover")
				total := stop()
				for range 2 {
					if from.Try("DEL none") == "0" && to.Try("DEL none") == "0" {
						t.Fatal("both sides accept writes")
					}
					if *long {
						own.restart()
					}
				}
				path.Heal()
				mustMigrate(t, from.Addr, to.Addr, "--cutover")
				to.Want(total, "INCRBY a 0")
				from.Want("READONLY...", "INCR a")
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
	out, err := proctest.Command(peer.Path(t, "redis-cli"), "-p", portOf(n.Addr), "--rdb", file).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	data, err := os.ReadFile(file)
	check(t, err)
	return string(data)
}

func TestOptionsThatOnlyAPrimaryMaySend(t *testing.T) {
	t.Parallel()
	own := startEvald(t)
	own.Want("ERR TSDB: unknown option...", "TS.CREATE a junk")
	file := fetchRDB(t, redistest.Redis70, own)
	var answer atomic.Value
	answer.Store(fmt.Sprintf("+FULLRESYNC %040d 100\r\n$%d\r\n%s%s", 1, len(file), file,
		respclient.AppendCommand(nil, "TS.CREATE", "a", "junk", "LABELS", "retention", "30", "odd")))
	own.replicaOf(fakePrimary(t, &answer))
	own.Await("...retentionTime 30 ...", "TS.INFO a")
}

func TestBadInputStopsTheLink(t *testing.T) {
	t.Parallel()
	own := startEvald(t, "--set", "rename-command=FLUSHALL")
	own.Do("SET k synced")
	file := fetchRDB(t, redistest.Redis70, own)
	own.Do("SET k old")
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
		own.Do("REPLICAOF NO ONE")
		own.Want("old", "GET k")
	}
	command := func(line string) string { return string(respclient.AppendCommand(nil, strings.Fields(line)...)) }
	for bad, reason := range map[string]string{
		command("NOSUCH k"): "NOSUCH", command("INCR k"): "not an integer", command("SELECT 99"): "out of range",
		command("CONFIG SET maxmemory 1"): "may not send", command("EVAL return 0"): "may not send",
		command("SET k"): "wrong number", "SET k inline\r\n": "read the replication stream",
	} {
		good := command("INCR n")
		serve(sync+file+good+command("MULTI")+good+bad+command("EXEC")+good, "stopped", reason)
		own.Want("[synced 1]", "MGET k n")
		own.expectInfo("link_offset", fmt.Sprint(100+len(good)))
		own.Do("REPLICAOF NO ONE")
	}
	own.Do("CONFIG SET replica-serve-stale-data no")
	serve("-LOADING wait\r\n", "connecting", "LOADING")
	own.Want("MASTERDOWN...", "GET k")
	own.Do("REPLICAOF NO ONE")

	// An incomplete load is neither served nor promoted, even after a restart.
	own.Do("CONFIG SET maxmemory 1")
	serve(sync+file, "stopped", "OOM")
	answer.Store("-ERR gone\r\n")
	own.replicaOf(primary) // its reply waits for the commit
	own.restart()
	own.Want("LOADING...", "GET k")
	own.Want("ERR the full sync is incomplete...", "REPLICAOF NO ONE")
	own.Do("REPLICAOF DISCARD SYNC")
	own.Want("1", "INCR n")
}
