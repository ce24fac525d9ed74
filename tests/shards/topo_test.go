// Package shards tests sharded clusters of real processes.
package shards

import (
	"testing"

	"github.com/evald/evald/internal/testutil/proctest"
)

func TestShardsStart(t *testing.T) {
	bin := proctest.Build(t)
	for _, s := range []*proctest.Shards{proctest.StartShards(t, bin, 2, 1), proctest.StartShards(t, bin, 2, 1, "--in-memory"),
		proctest.StartShards(t, bin, 2, 3)} {
		if _, err := proctest.Do(s.Addr(0, 0), "GET", "foo"); err == nil {
			t.Error("shard 0 serves a key of shard 1")
		}
		if _, err := proctest.Do(s.LeaderAddr(t, 1), "SET", "foo", "1"); err != nil {
			t.Error(err)
		}
	}
}
