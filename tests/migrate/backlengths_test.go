package migrate

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

// backLengths moves elements whose listpack encoding differs between Redis 7 and the newer peers.
func backLengths(t *testing.T, bin string, peer redistest.Peer) {
	src := connect(t, peer.Start(t, "--hash-max-listpack-value", "4000000", "--sanitize-dump-payload", "yes", "--repl-diskless-sync-delay", "0"))
	own := startEvald(t, bin)
	for _, n := range []int{1<<14 - 7, 1<<14 - 6, 1<<14 - 5, 1<<21 - 6} {
		long := strings.Repeat("x", n)
		src.Do("FLUSHALL")
		src.Do("XADD x 1 a", long, "b", long, "c", "d")
		src.Do("HSET h a", long, "b", "c")
		src.Do("RPUSH l a", long, "b")
		own.Do("FLUSHALL")
		succeeds(t, bin, nil, "import", "--to", own.Addr, "--from", src.Addr)
		const reads = "XRANGE x - +;XREVRANGE x + -;HMGET h a b;LRANGE l 0 -1"
		want := src.script(reads)
		if got := own.script(reads); got != want {
			t.Errorf("%d bytes: the import has %.200s, want %.200s", n, got, want)
		}
		for _, key := range []string{"h", "l"} {
			src.Do("RESTORE", key, "0", own.Do("DUMP", key).Text, "REPLACE")
		}
		if got := src.script(reads); got != want {
			t.Errorf("%d bytes: the peer has restored %.200s, want %.200s", n, got, want)
		}
	}
}

// No encoding of such an element suits every peer, and a peer that gets the wrong one crashes when it reads the value.
func TestBackLengthsTowardsPeers(t *testing.T) {
	bin := proctest.Build(t)
	for _, peer := range redistest.Peers {
		t.Run(peer.Name, func(t *testing.T) {
			for _, n := range []int{1<<14 - 6, 1<<21 - 6} {
				backLengthsTowards(t, bin, peer, strings.Repeat("x", n))
			}
		})
	}
}

func backLengthsTowards(t *testing.T, bin string, peer redistest.Peer, long string) {
	const reads = "XRANGE x - +;XREVRANGE x + -;XRANGE named - +;HMGET h a b;ZRANGE z 0 -1 WITHSCORES;LRANGE l 0 -1"
	dialect := map[bool]string{false: "redis", true: "valkey"}[peer.Valkey]
	own, other := startEvald(t, bin), connect(t, redistest.Redis88.Start(t, "--repl-diskless-sync-delay", "0"))
	for _, src := range []*server{own, other} {
		src.Do("CONFIG SET hash-max-listpack-value 4000000 zset-max-listpack-value 4000000 stream-node-max-bytes 0")
		src.Do("XADD x 1 a b")
		src.Do("XADD x 2 a", long)
		src.Do("XADD x 3 c 4")
		src.Do("XADD named 1", long, "v")
		src.Do("XADD named 2 a b")
		src.Do("XDEL named 1")
		src.Do("HSET h a", long, "b", "c")
		src.Do("ZADD z 1", long, "2", "b")
		src.Do("RPUSH l a", long, "b")

		dir := t.TempDir()
		export := []string{"export", "--addr", src.Addr, "--rdb", filepath.Join(dir, "dump.rdb"), "--for", dialect}
		proctest.Tool(t, bin, `!"x".*16,378.*--skip-unsupported`, export...)
		if files, _ := os.ReadDir(dir); len(files) > 0 {
			t.Errorf("the failed export has left %v", files)
		}
		proctest.Tool(t, bin, `left out.*"x"`, append(export, "--skip-unsupported")...)
		connect(t, peer.Start(t, "--dir", dir)).Want("4", "EXISTS x named h z l")
		proctest.Tool(t, bin, `warning.*"x".*16,378`, append(export[:5:5], "--replace")...)

		if src == own {
			dst, pattern := connect(t, peer.Start(t)), `!(?s)16,378.*"x".*nothing was written`
			if peer == redistest.Redis70 {
				pattern = "5 keys written"
			}
			proctest.Tool(t, bin, pattern, "import", "--from", own.Addr, "--to", dst.Addr)
			dst.script(reads)
		}

		src.Do("XDEL x 2")
		proctest.Tool(t, bin, "5 keys", append(export, "--replace")...)
		if src == other && peer == redistest.Redis70 { // it has written types of its own version
			continue
		}
		if got, want := connect(t, peer.Start(t, "--dir", dir)).script(reads), src.script(reads); got != want {
			t.Errorf("%d bytes: the peer has loaded %.200s, want %.200s", len(long), got, want)
		}
	}
}
