package archive

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/archive"
	"github.com/evald/evald/internal/archive/bucket"
	"github.com/evald/evald/internal/archive/host"
	"github.com/evald/evald/internal/testutil/proctest"
	"github.com/evald/evald/persistence"
)

// releaseTime returns when a shard has last committed the release of slots.
func releaseTime(t *testing.T, url string, shard int) (at int64) {
	b, _ := bucket.Open(bucket.Options{URL: url})
	streams, err := archive.Streams(t.Context(), b)
	for _, s := range streams {
		if c, _ := archive.ReadContents(t.Context(), b, s, false); s.Shard == shard {
			err = c.Replay(t.Context(), b, c.Checkpoints[0], c.End(), func(c archive.Commit) error {
				var own engine.Ownership
				if json.Unmarshal(persistence.LastValue(c.Rows, "!slots"), &own) == nil && own.Released != nil {
					at = c.Time
				}
				return nil
			}, func(_, _ int64) {})
		}
	}
	if err != nil || at == 0 {
		t.Fatal("no release: ", err)
	}
	return at
}

func TestShardsJoinAndLeave(t *testing.T) {
	t.Parallel()
	bin, root := build(t), t.TempDir()
	url := "file://" + root
	s := proctest.StartShards(t, bin, 1, 1, "--set", "archive-url="+url)
	first := s.Addrs[0]
	for i := range 20 {
		want(t, first, "OK", "SET", fmt.Sprint("k", i), "v")
	}
	alone := archived(t, first)
	shutDown(s.Nodes[0])
	s.Count = 2
	s.Start(t, 0)
	s.AwaitWhole(t)
	archived(t, s.Addr(1, 0))
	evald(t, bin, "", "cluster", "rebalance", "--addr", first)
	want(t, first, "shop", "FUNCTION", "LOAD", library)
	divided := archived(t, s.Addr(1, 0))
	evald(t, bin, "", "cluster", "rebalance", "--addr", first, "--drain", "1")
	archived(t, s.Addr(1, 0))
	want(t, first, "OK", "CLUSTER", "FORGETSHARD", "1")
	archived(t, first)
	after := archived(t, first)
	shutDown(s.Nodes[0])

	restore := func(until, pattern string) string {
		dir := t.TempDir()
		evald(t, bin, pattern, "restore", "--from", url, "--until", until, "--dir", dir)
		return dir
	}
	check := func(addr string, stop func()) {
		t.Helper()
		for i := range 20 {
			want(t, addr, "^v$", "GET", fmt.Sprint("k", i))
		}
		stop()
	}
	check(openShards(t, bin, restore(alone, "--shards 1"), 1))
	check(openShards(t, bin, restore(after, "--shards 1"), 1))
	handover := host.FormatTime(releaseTime(t, url, 0) + 1)
	check(openShards(t, bin, restore(handover, "(?s)changing hands.*--shards 2"), 2))

	dir, target := restore(divided, "--shards 2"), proctest.StartShards(t, bin, 2, 1).Addrs[0]
	want(t, target, "OK", "SET", "k1", "new")
	evald(t, bin, "^10 keys.* 1 existing", "import", dir, "--to", target, "--missing", "--match", "k1*")

	// The restored cluster archives a history of its own.
	addr, stop := openShards(t, bin, dir, 2, "--set", "archive-url="+url)
	want(t, addr, "^1$", "FCALL", "order", "1", "a")
	archived(t, addr)
	stop()
	list := evald(t, bin, "", "restore", "--from", url, "--list")
	if len(regexp.MustCompile(`2 shards\n  restorable`).FindAllString(list, -1)) != 2 || strings.Contains(list, "gap") {
		t.Error(list)
	}
	evald(t, bin, "--shards 2", "restore", "--from", url, "--dir", t.TempDir())

	streams, _ := filepath.Glob(root + "/streams/*-shard1-*")
	for _, name := range streams {
		os.Remove(name)
	}
	restore(divided, "evald: .*no archived shard owns the slots")
	evald(t, bin, "evald: .*shard 1 has archived nothing", "restore", "--from", url, "--dir", t.TempDir())
}
