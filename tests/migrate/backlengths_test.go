package migrate

import (
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/internal/testutil/redistest"
)

// backLengths moves elements whose listpack encoding differs between Redis 7 and the newer peers.
func backLengths(t *testing.T, bin string, peer redistest.Peer) {
	src := connect(t, peer.Start(t, "--hash-max-listpack-value", "4000000", "--sanitize-dump-payload", "yes"))
	own := startEvald(t, bin)
	for _, n := range []int{1<<14 - 7, 1<<14 - 6, 1<<14 - 5, 1<<21 - 6} {
		long := strings.Repeat("x", n)
		src.do("FLUSHALL")
		src.do("XADD", "x", "1", "a", long, "b", long, "c", "d")
		src.do("HSET", "h", "a", long, "b", "c")
		src.do("RPUSH", "l", "a", long, "b")
		own.do("FLUSHALL")
		succeeds(t, bin, nil, "import", "--to", own.addr, "--from", src.addr)
		const reads = "XRANGE x - +;XREVRANGE x + -;HMGET h a b;LRANGE l 0 -1"
		want := src.script(reads)
		if got := own.script(reads); got != want {
			t.Errorf("%d bytes: the import has %.200s, want %.200s", n, got, want)
		}
		for _, key := range []string{"h", "l"} {
			src.do("RESTORE", key, "0", fmt.Sprint(own.do("DUMP", key)), "REPLACE")
		}
		if got := src.script(reads); got != want {
			t.Errorf("%d bytes: the peer has restored %.200s, want %.200s", n, got, want)
		}
	}
}
