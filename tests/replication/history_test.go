package replication

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

const fill = "for i = 1, 100 do redis.call('SET', i, i) end"

// loseStore starts the server with a new directory, to which an application writes, and restarts it there.
func (n *node) loseStore() {
	dir := n.t.TempDir()
	n.server.Restart("--dir", dir)
	n.server.Dial().Do("SET early 1")
	n.server.Restart("--dir", dir)
	n.Conn = n.server.Dial()
}

func TestWayBackSurvivesALostStore(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		log := filepath.Join(t.TempDir(), "log")
		old, own := startPeer(t, peer, "--logfile", log), startEvald(t)
		old.Do("EVAL", fill, "0")
		mustMigrate(t, old.Addr, own.Addr, "--cutover")
		own.loseStore()
		own.awaitInfo("feed_refused_replicas", "1")
		own.server.AwaitLog(t, "it has 100 keys")
		proctest.Await(t, "the replica to log the remedy", func() bool {
			text, _ := os.ReadFile(log)
			return strings.Contains(string(text), "repl-protect-replicas no")
		})
		if out, err := runMigrate(t, old.Addr, own.Addr, "--back", "--timeout", "1s"); err == nil || !strings.Contains(out, "lost its data") {
			t.Errorf("--back from the new store: %v\n%s", err, out)
		}
		if out, err := runMigrate(t, old.Addr, own.Addr, "--cutover"); err == nil || !strings.Contains(out, "lost its data") {
			t.Errorf("--cutover again, to the new store: %v\n%s", err, out)
		}
		old.Want("100", "DBSIZE")

		own.restart() // with its data
		mustMigrate(t, old.Addr, own.Addr, "--cutover")
		own.Do("SET later 1")
		verify(own, old)

		own.loseStore()
		own.awaitInfo("feed_refused_replicas", "1")
		own.Do("CONFIG SET repl-protect-replicas no")
		verify(own, old)
		old.Want("1", "DBSIZE")
		own.expectInfo("feed_refused_replicas", "0")
	}, redistest.Redis88)
}

// A fresh replica and one that has restarted from its AOF send the same PSYNC.
func TestReplicaFromTheConfiguration(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		dir, own := t.TempDir(), startEvald(t, "--in-memory")
		old := startPeer(t, peer, "--dir", dir, "--appendonly", "yes")
		old.Do("EVAL", fill, "0")
		old.Send("SHUTDOWN")
		old.Conn.Conn.Read(make([]byte, 1))

		own.Do("CONFIG SET requirepass pw")
		args := []string{"--replicaof", "127.0.0.1", portOf(own.Addr), "--masterauth", "pw", "--requirepass", "pw"}
		startPeer(t, peer, args...)
		own.awaitInfo("slave0", "state=online")
		old = startPeer(t, peer, append(args, "--dir", dir, "--appendonly", "yes")...)
		own.awaitInfo("feed_refused_replicas", "1")
		old.Do("AUTH pw")
		old.Want("100", "DBSIZE")
	}, redistest.Valkey91)
}

func TestMigrateReplacesAnotherHistory(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		own, target, other := startEvald(t), startPeer(t, peer), startEvald(t)
		other.replicaOf(target.Addr)
		catchUp(target, other)
		target.Do("EVAL", fill, "0")
		other.Do("REPLICAOF NO ONE")
		own.Do("SET k v")
		mustMigrate(t, own.Addr, target.Addr, "--replace")
		target.Want("1", "DBSIZE")
	}, redistest.Redis88)
}

func TestEvaldReplicaOfALostStore(t *testing.T) {
	t.Parallel()
	primary, replica := startEvald(t), startEvald(t)
	replica.replicaOf(primary.Addr)
	catchUp(primary, replica)
	primary.loseStore()
	verify(primary, replica) // it was empty
	primary.Do("EVAL", fill, "0")
	catchUp(primary, replica)
	primary.loseStore()
	replica.awaitInfo("link_error", "repl-protect-replicas no")
	replica.Want("101", "DBSIZE")
	file := filepath.Join(t.TempDir(), "out.rdb")
	proctest.Tool(t, evald(t), "!NOMASTERLINK", "export", "--addr", replica.Addr, "--rdb", file)
	proctest.Tool(t, evald(t), "101 keys", "export", "--addr", replica.Addr, "--rdb", file, "--scan")
	replica.Do("REPLICAOF NO ONE")
	replica.replicaOf(primary.Addr)
	verify(primary, replica)
}

func TestReplicaOfAnEmptiedPeer(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		primary, replica := startPeer(t, peer, "--enable-debug-command", "yes"), startEvald(t)
		comeBack := func(commands ...[]string) { // as after a restart
			primary.pipeline(append(append([][]string{{"MULTI"}, {"CLIENT", "KILL", "TYPE", "replica"}, {"DEBUG", "CHANGE-REPL-ID"}},
				commands...), []string{"EXEC"}))
		}
		primary.Do("EVAL", fill, "0")
		replica.replicaOf(primary.Addr)
		catchUp(primary, replica)
		comeBack([]string{"DEL", "1"})
		verify(primary, replica)

		comeBack([]string{"FLUSHALL"}, []string{"SET", "early", "1"})
		replica.awaitInfo("link_error", "1 keys, and this replica has 99")
		replica.restart()
		replica.awaitInfo("link_state", "stopped")
		replica.Want("99", "DBSIZE")
		replica.replicaOf(primary.Addr)
		verify(primary, replica)
	}, redistest.Redis88)
}
