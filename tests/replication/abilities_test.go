package replication

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

func (n *node) awaitPeerLog(part string) {
	n.t.Helper()
	path := n.Do("CONFIG GET logfile").Elems[1].Text
	proctest.Await(n.t, "the peer's log has "+part, func() bool {
		text, _ := os.ReadFile(path)
		return strings.Contains(string(text), part)
	})
}

func TestReplicaSurvivesWhatItCannotLoad(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		t.Parallel()
		own, replica := startEvald(t), startPeer(t, peer, "--databases", "4")
		own.Do("FUNCTION LOAD", port(t))
		replica.replicaOf(own.Addr)
		own.Do("SET k v")
		replica.Await("v", "GET k")
		for _, tt := range []struct{ write, reason string }{
			{"JSON.SET x $ 1", `key "x" needs json`},
			{"TRAILADD x a", "needs the module type trailtype"},
		} {
			own.Do("DEL x")
			own.Do(tt.write)
			own.Do("SET k", tt.write) // the stream does no harm
			replica.Await(tt.write, "GET k")
			own.restart()
			replica.awaitPeerLog(tt.reason)
			replica.Want(tt.write, "GET k")
			own.Do("DEL x")
			own.Do("SET k again")
			replica.Await("again", "GET k")
		}
		own.Do("SET x 1")
		own.Do("MOVE x 4")
		own.restart()
		replica.awaitPeerLog("database 4 has keys")
		replica.Want("again", "GET k")
	}, redistest.Peers...)
}

func TestReplicaGetsWhatItCanLoad(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		if peer == redistest.Redis70 {
			return
		}
		t.Parallel()
		own, replica := startEvald(t), startOriginal(t, peer)
		own.Do("FUNCTION LOAD", port(t))
		own.Do("TRAILADD trail a")
		own.Do("HSETEX h EX 999 FIELDS 1 a b")
		if !peer.Valkey {
			own.Do("ARSET array 0 a")
			own.Do("VADD vectors VALUES 2 1 2 a")
		}
		replica.replicaOf(own.Addr)
		replica.Await(own.Try("DBSIZE"), "DBSIZE")
		replica.Want("[a]", "TRAILLIST trail")
	}, redistest.Redis88, redistest.Valkey91)
}

func TestReplicaHasTheOriginalOfAModuleFile(t *testing.T) {
	t.Parallel()
	file, err := filepath.Abs(portFile)
	check(t, err)
	own, replica := startEvald(t, "--loadmodule", file), startOriginal(t, redistest.Redis88)
	own.Do("TRAILADD trail a")
	replica.replicaOf(own.Addr)
	replica.Await("[a]", "TRAILLIST trail")
}

func TestFullSyncWithABoundaryField(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		t.Parallel()
		own, replica := startEvald(t), startPeer(t, peer)
		own.Do("CONFIG SET stream-node-max-bytes 0")
		own.Do("XADD x 1 f", strings.Repeat("x", 16378))
		own.Do("XADD x 2 f v")
		replica.replicaOf(own.Addr)
		if peer != redistest.Redis70 {
			replica.awaitPeerLog("16,378")
			own.Do("XDEL x 1")
		}
		replica.Await(own.Try("XRANGE x - +"), "XRANGE x - +")
	}, redistest.Peers...)
}

func TestStreamWithABoundaryField(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		t.Parallel()
		own, replica, other := startEvald(t), startPeer(t, peer), startEvald(t)
		for _, n := range []*node{replica, other} {
			n.replicaOf(own.Addr)
			catchUp(own, n)
		}
		own.Do("XADD x 1 f", strings.Repeat("x", 16378))
		own.Do("XADD x 2 f v")
		own.Do("XADD x 3 f v")
		own.Do("XGROUP CREATE x g 0")
		own.Do("XREADGROUP GROUP g c STREAMS x >")
		own.Do("XDEL x 3")
		own.Do("EXPIRE x 999")
		own.Do("COPY x copy")
		if peer == redistest.Redis88 {
			own.Do("XADD x IDMP producer 1 * f v")
			own.Do("COPY x idempotent")
		}
		for _, n := range []*node{replica, other} {
			catchUp(own, n)
			for _, key := range []string{"x", "copy", "idempotent"} {
				for _, read := range []string{"XRANGE %s - +", "XREVRANGE %s + -", "XPENDING %s g", "PEXPIRETIME %s"} {
					read = fmt.Sprintf(read, key)
					if own.Try("EXISTS", key) == "1" {
						n.Want(own.Try(read), read)
					}
				}
			}
			n.AwaitMatch("last-generated-id 3-0 max-deleted-entry-id 3-0 entries-added 3 ", "XINFO STREAM copy")
		}
		replica.expectInfo("unexpected_error_replies", "0")
	}, redistest.Peers...)
}
