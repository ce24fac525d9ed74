package documents

import (
	"flag"
	"slices"
	"testing"
	"time"
)

var baseline = flag.String("baseline", "", "an evald `binary` without search indexes")

// compareCPU prints the medians of alternating rounds.
func compareCPU(a, b conn, rounds int, line string) {
	var x, y []float64
	for range rounds {
		x, y = append(x, a.cpuPerCall(line)), append(y, b.cpuPerCall(line))
	}
	slices.Sort(x)
	slices.Sort(y)
	a.t.Logf("%-52s %6.2f µs, %6.2f µs: %.2fx", line, x[rounds/2], y[rounds/2], y[rounds/2]/x[rounds/2])
}

func TestSearchCost(t *testing.T) {
	if *baseline == "" {
		t.Skip("a measurement: make bench-search")
	}
	before, _ := serve(t, *baseline, "--in-memory")
	now, _ := serve(t, *binary, "--in-memory")
	t.Log("CPU time without an index: the baseline, this build")
	compareCPU(before, now, 101, "SET s:# #")
	compareCPU(before, now, 101, "HSET k:# n #")

	var servers []conn
	for _, n := range []int{100_000, 1_000_000} {
		c, _ := serve(t, *binary, "--in-memory")
		c.populate(n)
		start := time.Now()
		c.say("OK", createIndex)
		c.say("[10]", "FT.SEARCH i w7 LIMIT 0 0")
		t.Logf("indexing %d documents took %v", n, time.Since(start).Round(time.Millisecond))
		servers = append(servers, c)
	}
	t.Log("CPU time of a selective query: 100,000 documents, 1,000,000 documents")
	for _, query := range []string{"@t:{t#}", "@n:[#0,#9]", `"shoes,w#"`, "red,@t:{all}@n:[0,inf]@t:{t#}"} {
		compareCPU(servers[0], servers[1], 5, "FT.SEARCH i "+query)
	}
}
