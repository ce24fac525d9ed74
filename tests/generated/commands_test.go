package generated

import (
	"fmt"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

// A cluster driver does not know a command's name with an id, so the client must name its key.
func TestCommandsAreRoutedByTheirKey(t *testing.T) {
	t.Parallel()
	shards := proctest.StartShards(t, proctest.Build(t), 2, 1, "--in-memory")
	addr := shards.Addr(0, 0)
	for name, kinds := range map[string][]string{"go": {"cluster"}, "ts": {"cluster", "ioredis-cluster"}, "python": {"cluster"},
		"asyncio": {"cluster"}} {
		run := startCurrent(t, name, addr)
		for _, kind := range kinds {
			t.Run(name+" "+kind, func(t *testing.T) {
				var players []*play
				for shard := range 2 {
					players = append(players, playOn(t, shards.Addr(shard, 0), func(*testing.T, request) []byte { return []byte("null") }))
					players[shard].must("CONFIG", "RESETSTAT")
				}
				p := &play{t: t, runners: []runner{over(run, kind, addr)}, kinds: map[string]string{}, results: map[string]any{}}
				p.step(fmt.Sprintf(`app = connect {"prefix": "%s-%s"}`, name, kind))
				for key := range 12 {
					p.step(fmt.Sprintf(`app.command {"words": ["INCRBY", "n%d", "2"]} => 2`, key))
				}
				for _, shard := range players {
					shard.step(`redis INFO commandstats => "~cmdstat_incrby:calls=[1-9].*rejected_calls=0,"`)
				}
			})
		}
	}
}

func TestCommandsOnRedis(t *testing.T) {
	t.Parallel()
	for _, name := range runnerNames {
		t.Run(name, func(t *testing.T) {
			addr := redistest.Start(t)
			playOn(t, addr, startRunner(t, name, addr)).steps(`app.command {"words": ["INCRBY", "n", "2"]} => 2
app.command {"words": ["INCRBY", "n", "2"]} => 4
app.command {"words": ["INCRBY", "n", "2"], "callId": "order-1"} => {"error": "~takes no call id"}
redis GET n => "4"`)
		})
	}
}
