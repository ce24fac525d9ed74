package replication

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/server"
	"github.com/evald/evald/tests/diff"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

// arranged runs each call on its own key, and returns the replies. An error begins with "error".
func (n *node) arranged(a diff.Arrangements, prefix string) (replies []string) {
	for calls := range slices.Chunk(a.Calls, 200) {
		var commands [][]string
		for i, call := range calls {
			for _, line := range append(slices.Clone(a.Setup), call) {
				commands = append(commands, strings.Fields(strings.ReplaceAll(line, "@", fmt.Sprint(prefix, len(replies)+i, ":"))))
			}
		}
		n.SendAll(commands...)
		for range calls {
			for range a.Setup {
				n.Receive()
			}
			v := n.Receive()
			text := proctest.Text(v)
			if v.Kind == '-' {
				text = "error " + text
			}
			replies = append(replies, text)
		}
	}
	return replies
}

// importAOF replaces the data of n by the append-only files of a peer.
func (n *node) importAOF(peer *node) {
	n.t.Helper()
	n.Do("FLUSHALL")
	n.Do("FUNCTION FLUSH")
	peer.Do("CONFIG SET appendfsync always") // from now on no write stays in its buffer
	dir := filepath.Join(peer.Do("CONFIG GET dir").Elems[1].Text, "appendonlydir")
	if out, err := proctest.Command(evald(n.t), "import", "--to", n.Addr, dir).CombinedOutput(); err != nil {
		n.t.Fatalf("import: %v\n%s", err, out)
	}
}

func startPeerWithAOF(t *testing.T, peer redistest.Peer) *node {
	return startPeer(t, peer, "--dir", t.TempDir(), "--appendonly", "yes", "--appendfsync", "no", "--auto-aof-rewrite-percentage", "0")
}

// Whatever order and repetition of options a peer accepts, evald accepts too: from a client, from a primary and from an AOF.
func TestOptionsInAnyOrder(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		old, direct, replica := startPeerWithAOF(t, peer), startEvald(t, "--in-memory"), startEvald(t, "--in-memory")
		replica.replicaOf(old.Addr)
		catchUp(old, replica)
		for n, a := range diff.Arrange(scale(2, 3)) {
			prefix, differences := fmt.Sprint(a.Name, n, ":"), 0
			want, got := old.arranged(a, prefix), direct.arranged(a, prefix)
			for i, call := range a.Calls {
				if got[i] != want[i] && !strings.HasPrefix(want[i], "error") && differences < 5 {
					differences++
					t.Errorf("%s: got %s, want %s", call, got[i], want[i])
				}
			}
		}
		for n, a := range diff.Arrange(1) { // evald may refuse these from a client
			old.arranged(a.Misspelt(), fmt.Sprint("misspelt", a.Name, n, ":"))
		}
		catchUp(old, replica)
		old.expectInfo("sync_full", "1")
		direct.importAOF(old)
		for _, own := range []*node{replica, direct} {
			m := migration(old, own)
			m.Codecs = server.Codecs
			check(t, m.Verify(t.Context())) // for the import, a difference shows as an error about the missing link
		}
	}, redistest.Redis88, redistest.Valkey91)
}
