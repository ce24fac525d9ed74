package scale

import (
	"flag"
	"slices"
	"testing"

	"github.com/evald/evald/internal/testutil/proctest"
	"github.com/evald/evald/internal/testutil/redistest"
)

var (
	peer   = flag.String("peer", "", "the redis-server `binary` to compare CPU time with")
	binary = flag.String("binary", "", "the evald `binary` to measure; default: a build without PGO")
	rounds = flag.Int("rounds", 5, "measurements of each command, of which the median counts")
)

// TestCopyCPU prints the CPU time that the whole process spends on COPY and RESTORE of a million elements.
func TestCopyCPU(t *testing.T) {
	if *peer == "" {
		t.Skip("run by make bench-copy")
	}
	if *binary == "" {
		*binary = proctest.Build(t)
	}
	for _, mode := range []struct{ name, evald, appendonly string }{
		{"memory", "--in-memory", "no"}, {"durable", "--appendfsync=always", "yes"},
	} {
		for _, kind := range []struct{ name, add string }{
			{"list", "'RPUSH', 'k', 'element:' .. i"}, {"set", "'SADD', 'k', 'member:' .. i"},
			{"hash", "'HSET', 'k', 'field:' .. i, 'value:' .. i"}, {"zset", "'ZADD', 'k', i * 7919 % 1000003, 'member:' .. i"},
			{"stream", "'XADD', 'k', i, 'field', 'value:' .. i"},
		} {
			t.Run(mode.name+"/"+kind.name, func(t *testing.T) {
				ours := dial(t, proctest.StartNode(t, *binary, mode.evald).Addr)
				theirs := dial(t, redistest.StartServer(t, *peer, "--appendonly", mode.appendonly, "--appendfsync", "always",
					"--auto-aof-rewrite-percentage", "0"))
				for _, c := range []conn{ours, theirs} {
					c.Do("EVAL", "for i = 1, 1e6 do redis.call("+kind.add+") end", "0")
				}
				for _, command := range [][]string{{"COPY", "k", "new"}, {"RESTORE", "new", "0", ours.Do("DUMP k").Text}} {
					a, b := ours.medianCPU(command), theirs.medianCPU(command)
					t.Logf("%-7s %-6s %-7s evald %5.0f ms, peer %4.0f ms: %.1fx", mode.name, kind.name, command[0], a, b, a/b)
				}
			})
		}
	}
}

func (c conn) medianCPU(command []string) float64 {
	var times []float64
	for range *rounds {
		c.Do("DEL new")
		before := c.idleCPU()
		c.Do("", command...)
		times = append(times, c.idleCPU()-before)
	}
	slices.Sort(times)
	return times[len(times)/2]
}

// idleCPU waits for background work to end, and returns the CPU time of the process in ms.
func (c conn) idleCPU() float64 {
	for last := -1e9; ; c.Do("BLPOP nothing 0.1") {
		now := 1000 * (c.Number("used_cpu_user") + c.Number("used_cpu_sys"))
		if now-last < 3 {
			return now
		}
		last = now
	}
}
