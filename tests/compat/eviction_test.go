package compat

// What eviction may take after an upgrade.

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
)

// evictAll evicts every key that a policy may evict.
func evictAll(t *testing.T, c *proctest.Conn) {
	c.Do("CONFIG SET maxmemory-eviction-tenacity 100 maxmemory 1 maxmemory-policy allkeys-lru")
	c.Await("OOM...", "SET ordinary 1")
	c.Do("CONFIG SET maxmemory 0")
}

func TestBoardsOfEveryFormatAreNotEvicted(t *testing.T) {
	bin := proctest.Build(t)
	for _, f := range fixtures(t) {
		t.Run(string(f), func(t *testing.T) {
			_, c := f.open(t, bin, f.extract(t), time.Hour)
			boards := c.Do("KEYS lb:*").Elems
			if len(boards) == 0 {
				t.Fatal("the fixture has no boards")
			}
			c.Do("FUNCTION FLUSH") // the dead letters of a trigger would stop eviction
			evictAll(t, c)
			c.Want("0", "EXISTS big:list")
			for _, key := range boards {
				c.Want("1", "EXISTS", key.Text)
			}
		})
	}
}

// storeSequences makes sequences under each kind of name that the last release protects in another way, and returns how many. Their
// numbers begin at first.
func storeSequences(c *proctest.Conn, first int) int {
	names := []string{"seq:{%d}", "shop:seq:{%d}", "invoices:seq%d"}
	for i, name := range names {
		c.Do("FCALL seq_block 1", fmt.Sprintf(name, first+i), "1")
	}
	return len(names)
}

// wantSequences checks that eviction leaves the sequences of storeSequences, and no key that only looks like one.
func wantSequences(t *testing.T, c *proctest.Conn, n int) {
	c.Do("SET seq:{cached} 1")
	evictAll(t, c)
	if left := text(c.Do("KEYS *seq*")); len(strings.Fields(left)) != n || strings.Contains(left, "cached") {
		t.Errorf("eviction leaves %s, want the %d sequences", left, n)
	}
}
