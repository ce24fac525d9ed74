package generated

// This file plays scenarios/names/each.txt with names and prefixes that give no usable hash tag.

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/tests/testutil/proctest"
)

func TestEveryName(t *testing.T) {
	t.Parallel()
	cases := []struct{ prefix, name string }{{"", ""}, {"", "}"}, {"", "}:é}(\n"}, {"", "a}{"}, {"", "{}"}, {"shop", ""},
		{"{}", "a"}, {"é{}x", ""}, {"{", ""}, {"a{b", "}"}, {"}", ""}, {"{shop}", ""}}
	bin := proctest.Build(t)
	for _, shards := range []int{1, 3} {
		t.Run(fmt.Sprint(shards, " shards"), func(t *testing.T) {
			addr := proctest.StartShards(t, bin, shards, 1, "--in-memory").Addr(0, 0)
			rdb := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{addr}})
			defer rdb.Close()
			teams := map[string][]runner{}
			for _, name := range runnerNames {
				run := over(startCurrent(t, name, addr), "cluster", addr)
				teams[name], teams["mixed"] = []runner{run}, append(teams["mixed"], run)
			}
			teams["ioredis"] = []runner{over(startCurrent(t, "ts", addr), "ioredis-cluster", addr)}
			for _, c := range cases {
				var first []string
				for _, team := range append(slices.Clone(runnerNames), "ioredis", "mixed") {
					t.Run(fmt.Sprintf("%q %q %s", c.prefix, c.name, team), func(t *testing.T) {
						takeKeys(t, rdb)
						p := &play{t: t, runners: teams[team], kinds: map[string]string{}, results: object{"prefix": c.prefix, "name": c.name}}
						p.results["key"] = cmp.Or(c.name, "}") // an idempotency key cannot be empty
						for line := range strings.Lines(fileText(t, "scenarios/names/each.txt")) {
							if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
								p.step(line)
							}
						}
						keys := takeKeys(t, rdb)
						if first == nil {
							first = keys
						}
						if !slices.Equal(keys, first) {
							t.Errorf("the keys are\n%q\nand those of the first client\n%q", keys, first)
						}
						if shards == 1 && slices.ContainsFunc(keys, isRenamed) {
							t.Errorf("on one server the keys differ from those of 0.7.0: %q", keys)
						}
					})
				}
			}
		})
	}
}

var sessionID = regexp.MustCompile(`[0-9a-f]{32}$`)

// isRenamed reports whether a key that 0.7.0 also has was given another tag.
func isRenamed(key string) bool {
	return strings.Contains(key, "~") && !strings.Contains(key, "prepaid:")
}

func TestEmptyNameOutlastsADrain(t *testing.T) {
	t.Parallel()
	bin := proctest.Build(t)
	addr := proctest.StartShards(t, bin, 2, 1).Addr(0, 0)
	var plays []*play
	for _, name := range runnerNames {
		plays = append(plays, &play{t: t, runners: []runner{over(startCurrent(t, name, addr), "cluster", addr)}, kinds: map[string]string{},
			results: object{}})
	}
	each := func(lines ...string) {
		for _, p := range plays {
			for _, line := range lines {
				p.step(line)
			}
		}
	}
	each("app = connect", `q = app.queue {"name": ""}`, `q.add {"id": "a"}`)
	proctest.Tool(t, bin, "", "cluster", "rebalance", "--addr", addr, "--drain", "1")
	each("app = connect", `q = app.queue {"name": ""}`, `eventually q.inspect => {"waiting": 1}`)
}

// takeKeys deletes the keys of all shards, and returns their sorted names.
func takeKeys(t *testing.T, rdb *redis.ClusterClient) (keys []string) {
	var mu sync.Mutex
	err := rdb.ForEachMaster(t.Context(), func(ctx context.Context, node *redis.Client) error {
		mu.Lock()
		defer mu.Unlock()
		for _, key := range node.Keys(ctx, "*").Val() {
			keys = append(keys, sessionID.ReplaceAllString(key, ""))
		}
		return node.FlushAll(ctx).Err()
	})
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(keys)
	return keys
}
