package documents

import (
	"flag"
	"slices"
	"testing"
	"time"
)

var baseline = flag.String("baseline", "", "an evald `binary` without search indexes")

// compareCost prints µs per call over alternating rounds: the median elapsed time, and the mean CPU time, which includes
// the rounds with a garbage collection.
func compareCost(a, b conn, rounds int, line string) {
	var elapsed [2][]float64
	servers, cpu := []conn{a, b}, []float64{a.cpuSeconds(), b.cpuSeconds()}
	const perCall = 1e6 / 10000 // see cpuPerCall
	for i := range 2 * rounds {
		start := time.Now()
		servers[i%2].cpuPerCall(line)
		elapsed[i%2] = append(elapsed[i%2], time.Since(start).Seconds()*perCall)
	}
	for i, c := range servers {
		slices.Sort(elapsed[i])
		cpu[i] = (c.cpuSeconds() - cpu[i]) * perCall / float64(rounds)
	}
	x, y := elapsed[0][rounds/2], elapsed[1][rounds/2]
	a.TB.Logf("%-42s elapsed %6.2f, %6.2f: %.2fx; CPU %6.2f, %6.2f: %.2fx", line, x, y, y/x, cpu[0], cpu[1], cpu[1]/cpu[0])
}

func TestSearchCost(t *testing.T) {
	if *baseline == "" {
		t.Skip("a measurement: make bench-search")
	}
	before, _ := serve(t, *baseline, "--in-memory")
	now, _ := serve(t, *binary, "--in-memory")
	t.Log("µs without an index: the baseline, this build")
	compareCost(before, now, 101, "SET s:# #")
	compareCost(before, now, 101, "HSET k:# n #")

	var servers []conn
	for _, n := range []int{100_000, 1_000_000} {
		c, _ := serve(t, *binary, "--in-memory")
		c.populate(n)
		start := time.Now()
		c.Want("OK", createIndex)
		c.Want("[10]", "FT.SEARCH i w7 LIMIT 0 0")
		t.Logf("indexing %d documents took %v", n, time.Since(start).Round(time.Millisecond))
		servers = append(servers, c)
	}
	t.Log("µs of a selective query: 100,000 documents, 1,000,000 documents")
	for _, query := range []string{"@t:{t#}", "@n:[#0,#9]", `"shoes,w#"`, "red,@t:{all}@n:[0,inf]@t:{t#}"} {
		compareCost(servers[0], servers[1], 5, "FT.SEARCH i "+query)
	}
}
