package sweep

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"
)

var (
	overwriteKeys = flag.Int("keys", 2_000_000, "the number of keys in TestOverwrites")
	valueBytes    = flag.Int("value-bytes", 1024, "the size of their values")
	rounds        = flag.Int("rounds", 5, "how many rounds of 10 s each server runs there")
)

// TestOverwrites measures a server that overwrites random keys with incompressible values at full speed: `make bench-overwrites`.
func TestOverwrites(t *testing.T) {
	if *binary == "" {
		return
	}
	const depth, round = 64, 10 * time.Second
	pool := make([]byte, 64<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(pool)
	values := string(pool)
	for _, s := range startAll(t, true) {
		batch := func(key func(i int) int) time.Duration {
			began := time.Now()
			for i := range depth {
				s.c.Send("SET", "key:"+strconv.Itoa(key(i)), values[rand.IntN(len(values)-*valueBytes):][:*valueBytes])
			}
			if err := s.c.Flush(); err != nil {
				t.Fatal(err)
			}
			if err := s.receive(depth); err != nil {
				t.Fatalf("%s: %v", s.name, err)
			}
			return time.Since(began)
		}
		for first := 0; first < *overwriteKeys; first += depth {
			batch(func(i int) int { return first + i })
		}
		random := func(int) int { return rand.IntN(*overwriteKeys) }
		for range 2 * *overwriteKeys / depth { // until compactions and rewrites are in their steady state
			batch(random)
		}
		var rates []float64
		var longest []time.Duration
		before, cpu, all, mostTables := s.written(), s.cpu(), 0, 0.0
		for range *rounds {
			writes, slowest := 0, time.Duration(0)
			for began := time.Now(); time.Since(began) < round; writes += depth {
				slowest = max(slowest, batch(random))
			}
			rates, longest, all = append(rates, float64(writes)/round.Seconds()), append(longest, slowest), all+writes
			mostTables = max(mostTables, s.info("persistence")["store_disk_bytes"])
		}
		for s.info("persistence")["aof_rewrite_in_progress"] != 0 { // a child's writes count when it has ended
			<-time.After(100 * time.Millisecond)
		}
		slices.Sort(rates)
		slices.Sort(longest)
		fmt.Printf("%-9s %6.0f writes/s (%.0f to %.0f), %4.0f bytes and %.1f us of CPU time per write, longest in 10 s %v (%v to %v), "+
			"tables %.0f MB\n", s.name, rates[len(rates)/2], rates[0], rates[len(rates)-1], (s.written()-before)/float64(all),
			float64((s.cpu()-cpu).Microseconds())/float64(all), longest[len(longest)/2].Round(time.Millisecond),
			longest[0].Round(time.Millisecond), longest[len(longest)-1].Round(time.Millisecond), mostTables/(1<<20))
		s.do("FLUSHALL", "SYNC")
		s.flush()
	}
}
