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
	"github.com/evald/evald/persistence"
	"github.com/evald/evald/persistence/archive"
	"github.com/evald/evald/persistence/archive/bucket"
	"github.com/evald/evald/persistence/archive/host"
	"github.com/evald/evald/tests/testutil/proctest"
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

// TestEachShardToItsNewestInstant has shard 1 go on after shard 0 has stopped, and then lose its disk.
func TestEachShardToItsNewestInstant(t *testing.T) {
	t.Parallel()
	bin, url := build(t), "file://"+t.TempDir()
	flags := []string{"--set", "cluster-secret=one", "--set", "archive-url=" + url}
	first := proctest.StartShards(t, bin, 1, 1, flags...)
	a := first.Addrs[0]
	flags = append(flags, "--join", a)
	joined := proctest.NewShards(t, bin, 1, 1, flags...)
	joined.Start(t, 0)
	b := joined.Addrs[0]
	whole := func() {
		proctest.Eventually(t, func() error {
			out, err := proctest.Command(bin, "cluster", "status", "--check", "--addr", a).CombinedOutput()
			if err != nil || !strings.Contains(string(out), "\n1 ") {
				return fmt.Errorf("%v: %s", err, out)
			}
			return nil
		})
	}
	whole()
	archived(t, b)
	proctest.Tool(t, bin, "", "cluster", "rebalance", "--addr", a)
	want(t, a, "OK", "SET", "a", "early")
	want(t, a, "OK", "SET", "b", "early")
	late, other := "a", "b"
	if _, owner, _ := call(a, "GET", late); owner != b {
		late, other = other, late
	}
	archived(t, a)
	common := archived(t, b)
	shutDown(first.Nodes[0])
	stopped := serverTime(t, b)
	proctest.Await(t, "shard 1 to be well ahead", func() bool { return serverTime(t, b) > stopped+2_500_000 })
	want(t, b, "OK", "SET", late, "late")
	archived(t, b)
	joined.Nodes[0].Kill()

	holds := func(addr, value string) {
		t.Helper()
		want(t, addr, "^early$", "GET", other)
		want(t, addr, "^"+value+"$", "GET", late)
	}
	for value, args := range map[string][]string{"late": nil, "early": {"--until", common}} {
		dir := t.TempDir()
		proctest.Tool(t, bin, "restored the state at .*--shards 2", append([]string{"restore", "--from", url, "--dir", dir}, args...)...)
		addr, stop := openShards(t, bin, dir, 2)
		holds(addr, value)
		stop()
	}
	proctest.Tool(t, bin, "(?s)shard 0 is restorable to.*shard 1 is restorable to.*from "+url+"/shard-1; may be missing.*dry run",
		"restore", "--from", url, "--dir", t.TempDir(), "--until", "latest", "--dry-run")

	// Shard 1 alone, beside shard 0.
	first.Start(t, 0)
	serverTime(t, a)
	next := proctest.NewShards(t, bin, 1, 1, flags...)
	args := []string{"restore", "--from", url, "--addr", a, "--dir", next.Dir(0)}
	proctest.Tool(t, bin, "running ones keep their later writes", append(args, "--until", common, "--dry-run")...)
	proctest.Tool(t, bin, "!evald: .*not confirmed", args...)
	proctest.Tool(t, bin, "(?s)shard 0: runs at.*--shards 1 --join", append(args, "--yes")...)
	next.Start(t, 0)
	whole()
	holds(next.Addrs[0], "late")
}

func TestShardsOfANodeStopDuringAnOutage(t *testing.T) {
	t.Parallel()
	bin, root := build(t), filepath.Join(t.TempDir(), "archive")
	move := func(from, to string) {
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	s := proctest.StartShards(t, bin, 2, 1, "--set", "archive-url=file://"+root)
	keys := []string{"b", "a"}
	for shard := range keys {
		archived(t, s.Addr(shard, 0))
	}
	move(root, root+".away")
	if err := os.WriteFile(root, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for shard, key := range keys {
		want(t, s.Addr(shard, 0), "OK", "SET", key, "v")
	}
	during := host.FormatTime(serverTime(t, s.Addrs[0]) + 10_000) // the clocks of shards differ
	shutDown(s.Nodes[0])
	os.Remove(root)
	move(root+".away", root)
	s.Start(t, 0)
	s.AwaitWhole(t)
	for shard := range keys {
		archived(t, s.Addr(shard, 0))
		want(t, s.Addr(shard, 0), "archive_gaps:0", "INFO", "persistence")
	}
	shutDown(s.Nodes[0])
	dir := t.TempDir()
	proctest.Tool(t, bin, "--shards 2", "restore", "--from", "file://"+root, "--until", during, "--dir", dir)
	addr, stop := openShards(t, bin, dir, 2)
	defer stop()
	for _, key := range keys {
		want(t, addr, "^v$", "GET", key)
	}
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
	proctest.Tool(t, bin, "", "cluster", "rebalance", "--addr", first)
	want(t, first, "shop", "FUNCTION", "LOAD", library)
	divided := archived(t, s.Addr(1, 0))
	proctest.Tool(t, bin, "", "cluster", "rebalance", "--addr", first, "--drain", "1")
	archived(t, s.Addr(1, 0))
	want(t, first, "OK", "CLUSTER", "FORGETSHARD", "1")
	archived(t, first)
	after := archived(t, first)
	shutDown(s.Nodes[0])

	restore := func(until, pattern string) string {
		dir := t.TempDir()
		proctest.Tool(t, bin, pattern, "restore", "--from", url, "--until", until, "--dir", dir)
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
	proctest.Tool(t, bin, "^10 keys.* 1 existing", "import", dir, "--to", target, "--missing", "--match", "k1*")

	// The restored cluster archives a history of its own.
	addr, stop := openShards(t, bin, dir, 2, "--set", "archive-url="+url)
	want(t, addr, "^1$", "FCALL", "order", "1", "a")
	archived(t, addr)
	stop()
	list := proctest.Tool(t, bin, "", "restore", "--from", url, "--list")
	if len(regexp.MustCompile(`2 shards\n  restorable`).FindAllString(list, -1)) != 2 || strings.Contains(list, "gap") {
		t.Error(list)
	}
	proctest.Tool(t, bin, "--shards 2", "restore", "--from", url, "--dir", t.TempDir())

	streams, _ := filepath.Glob(root + "/streams/*-shard1-*")
	for _, name := range streams {
		os.Remove(name)
	}
	restore(divided, "!evald: .*no archived shard owns the slots")
	proctest.Tool(t, bin, "!evald: .*shard 1 has archived nothing", "restore", "--from", url, "--dir", t.TempDir())
}
