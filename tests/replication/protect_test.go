package replication

// The keys of bundled functions come from Redis without their marks against eviction.

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/evald/evald/scripts"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

func TestBundledKeysFromRedisAreProtected(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		dir := t.TempDir()
		source, follower := startPeer(t, peer, "--dir", dir), startEvald(t)
		follower.replicaOf(source.Addr)
		follower.awaitInfo("master_link_status", "up")
		for _, lib := range scripts.Libraries() {
			source.Do("FUNCTION LOAD", lib.Source)
		}
		for _, command := range []string{
			"FCALL seq_block 1 seq:{a} 1", "FCALL seq_block 1 shop:seq:{a} 1",
			"FCALL lb_create 2 top top:info", "FCALL lb_submit 2 top top:info ann 1",
			"FCALL queue_add 5 q:{a}:ready q:{a}:delayed q:{a}:leased q:{a}:body q:{a}:dead job 0 0 1 payload", "SET page:{a} text", "SAVE",
		} {
			source.Do(command)
		}
		const keys = "seq:{a} shop:seq:{a} top top:info q:{a}:ready q:{a}:body"
		imports := func(from ...string) func() *node {
			return func() *node {
				to := startEvald(t)
				proctest.Tool(t, evald(t), "6 keys of bundled functions protected from eviction",
					append([]string{"import", "--to", to.Addr}, from...)...)
				return to
			}
		}
		starts := func(args ...string) func() *node {
			return func() *node {
				own := t.TempDir()
				check(t, os.Link(filepath.Join(dir, "dump.rdb"), filepath.Join(own, "dump.rdb")))
				return startEvald(t, append(args, "--dir", own)...)
			}
		}
		promote := func(n *node) *node {
			catchUp(source, n)
			n.Do("REPLICAOF NO ONE")
			return n
		}
		for route, arrive := range map[string]func() *node{
			"stream": func() *node { return promote(follower) },
			"full sync": func() *node {
				n := startEvald(t)
				n.replicaOf(source.Addr)
				n.awaitInfo("master_link_status", "up")
				return promote(n)
			},
			"import":        imports(filepath.Join(dir, "dump.rdb")),
			"import --from": imports("--from", source.Addr),
			"start":         starts(), "start without a store": starts("--set", "appendonly=no", "--set", "save="),
		} {
			t.Log(route)
			n := arrive()
			n.expectInfo("protected_keys", "6")
			n.Do("SET seq:{cached} 1")
			n.Do("CONFIG SET maxmemory-eviction-tenacity 100 maxmemory 1 maxmemory-policy allkeys-lru")
			n.Await("6", "DBSIZE")
			n.Want("6", "EXISTS "+keys)
		}
	}, redistest.Redis88)
}
