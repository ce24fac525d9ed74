package generated

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/internal/testutil/proctest"
)

var measure = flag.String("measure", "", "the `binary` that TestCallIDThroughput measures")

// TestCallIDThroughput measures the steady state with 50 clients: the table is full, so each new id evicts an old one.
func TestCallIDThroughput(t *testing.T) {
	if *measure == "" {
		t.Skip("a benchmark: make bench-call-ids")
	}
	const rounds = 5
	for _, call := range []string{"seq_block 1 s:%{uniform:10000} 1", "rl_gcra 1 r:%{uniform:10000} 100000 1 60000 1"} {
		for _, load := range []struct{ pipeline, requests int }{{1, 40_000}, {16, 120_000}} {
			name, args, _ := strings.Cut(call, " ")
			t.Run(fmt.Sprint(name, " pipeline ", load.pipeline), func(t *testing.T) {
				addr := "127.0.0.1:" + proctest.FreePort(t)
				p, err := proctest.RunAt(*measure, addr, "--dir", t.TempDir(), "--set", "enable-debug-command=yes")
				if err != nil {
					t.Fatal(err)
				}
				defer p.Kill()
				if err := p.Ready(time.Minute); err != nil {
					t.Fatal(err)
				}
				rdb, ctx := redis.NewClient(&redis.Options{Addr: addr}), t.Context()
				defer rdb.Close()
				rate := func(id string) float64 {
					start := time.Now()
					command(t, ".", nil, *measure, "bench", "--addr", addr, "--command", "FCALL "+name+id+" "+args,
						"--pipeline", strconv.Itoa(load.pipeline), "--requests", strconv.Itoa(load.requests))
					return float64(load.requests) / time.Since(start).Seconds()
				}
				stat := func(field string) int {
					n, _ := strconv.Atoi(rdb.InfoMap(ctx, "stats").Item("Stats", field))
					return n
				}
				const id = "%{seq:10000000..99999999}%{uniform:100000000000000..900000000000000}" // 24 bytes with the round
				rate("@a" + id)
				rdb.ConfigSet(ctx, "call-id-max-memory", strconv.Itoa(stat("call_ids_bytes")*5/4))
				var plain, ids []float64
				for round := range rounds {
					later := time.Now().Add(time.Duration(round+1) * 20 * time.Second) // old ids become evictable
					if err := rdb.Do(ctx, "DEBUG", "CLOCK", later.UnixMicro()).Err(); err != nil {
						t.Fatal(err)
					}
					plain, ids = append(plain, rate("")), append(ids, rate("@"+string(rune('b'+round))+id))
				}
				if stat("call_ids_replayed") > 0 || stat("call_ids_evicted") < (rounds-1)*load.requests {
					t.Error("not every call has stored an id")
				}
				slices.Sort(plain)
				slices.Sort(ids)
				a, b := plain[rounds/2], ids[rounds/2]
				t.Logf("%.0f calls/s without ids, %.0f with: %.2fx (target 0.8x)", a, b, b/a)
			})
		}
	}
}
