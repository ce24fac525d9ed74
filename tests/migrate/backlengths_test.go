package migrate

import (
	"strings"
	"testing"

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
