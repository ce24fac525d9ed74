package benchmarks

// The CPU time of vector sets, and of a module's blocking command.

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// costTable begins a table of the server's CPU time per call.
func costTable(t *testing.T, peers ...string) measure.Table {
	return measure.NewTable("command", measure.Names(t, peers...), measure.Lower("us"))
}

// repeatCost returns the server's microseconds per call without a pipeline.
func repeatCost(s *measure.Server, calls int, call func(i int)) float64 {
	return s.Cost(calls, func() {
		for i := range calls {
			call(i)
		}
	})
}

// clusteredVector returns vector i, which has 128 dimensions and lies near one of 100 centres.
func clusteredVector(i int) string {
	centre, noise := rand.New(rand.NewPCG(uint64(i%100), 1)), rand.New(rand.NewPCG(uint64(i), 2))
	var b []byte
	for range 128 {
		b = binary.LittleEndian.AppendUint32(b, math.Float32bits(float32(centre.NormFloat64()+noise.NormFloat64()/2)))
	}
	return string(b)
}

// vectorSets counts the CPU time of all threads. That of VADD includes building the graph in the background.
func vectorSets(t *testing.T) {
	rounds, servers, table := measure.Rounds(5), measure.Config{}.StartAll(t, "redis88"), costTable(t, "redis88")
	adds := (measure.Scaled(100_000)/rounds + 99) / 100 * 100
	table.Row(measure.Alternate(rounds, servers, func(s *measure.Server, round int) []float64 {
		return []float64{s.Cost(adds, func() {
			newPipeline(1, 100, adds, func(i int) []string {
				return []string{"VADD", "large", "FP32", clusteredVector(round*adds + i), strconv.Itoa(round*adds + i)}
			}).run(s)
			s.Do("VSIM large ELE 0")
			for last := time.Duration(0); s.CPU() > last+30*time.Millisecond; <-time.After(testwait.Workload(200 * time.Millisecond)) {
				last = s.CPU()
			}
		})}
	}), "VADD")
	row := func(label string, calls int, call func(s *measure.Server, i int)) {
		table.Row(measure.Alternate(rounds, servers, func(s *measure.Server, _ int) []float64 {
			return []float64{repeatCost(s, measure.Scaled(calls), func(i int) { call(s, i) })}
		}), label)
	}
	row("VSIM", 1000, func(s *measure.Server, i int) { s.Do("VSIM large FP32", clusteredVector(1e9+i)) })
	for _, s := range servers {
		fill(s, 1, rounds*adds-1, `redis.call('VSETATTR', 'large', i, '{"year":' .. i * 7919 % 101 .. ',"name":"some text"}')`)
	}
	row("DUMP", 1, func(s *measure.Server, _ int) { s.Do("DUMP large") })
	row("VSIM with a filter", 100, func(s *measure.Server, i int) { s.Do(fmt.Sprint("VSIM large ELE ", i, " FILTER .year==7")) })
	measure.NewTable("vectors", measure.Names(t, "redis88"), measure.Plain("recall"), measure.Lower("MB")).Row(
		single(servers, func(s *measure.Server) []float64 { return []float64{recall(s), s.Number("used_memory") / 1e6} }), rounds*adds)
}

func recall(s *measure.Server) (share float64) {
	const queries = 50
	for i := range queries {
		exact := s.Do("VSIM large FP32", clusteredVector(1e9+i), "TRUTH").Elems
		for _, found := range s.Do("VSIM large FP32", clusteredVector(1e9+i)).Elems {
			if slices.ContainsFunc(exact, func(v reply.Value) bool { return v.Text == found.Text }) {
				share += 0.1 / queries
			}
		}
	}
	return share
}

// blocking compares a job of the guide's delay queue with ZADD and BZPOPMIN. A job is a push, its delivery, and the worker's next call.
func blocking(t *testing.T) {
	guide, err := os.ReadFile(measure.Root + "/docs/build/module-blocking.md")
	must(t, err)
	s, waiters := measure.Config{}.Start(t, "evald"), measure.Scaled(1000)
	s.Do("FUNCTION LOAD", string(regexp.MustCompile("(?s)```\\w*\n(.*?)```").FindSubmatch(guide)[1]))
	type queue struct{ push, pop string }
	queues := []queue{{"DELAY.PUSH q 0 job", "DELAY.BPOP q 0"}, {"ZADD z 0 job", "BZPOPMIN z 0"}}
	served := make(chan string, 2*waiters)
	for i := range 2 * waiters {
		go func(c *respclient.Client, pop []string) {
			for { // until the test closes the connection
				v, err := c.Do(pop...)
				if served <- fmt.Sprint(v, err); err != nil {
					return
				}
			}
		}(client(t, s.Addr), strings.Fields(queues[i%2].pop))
	}
	proctest.Await(t, "the waiters", func() bool { return int(s.Number("blocked_clients")) == 2*waiters })
	table := measure.NewTable("waiters", []string{"module", "BZPOPMIN"}, measure.Lower("us"))
	table.Row(measure.Alternate(measure.Rounds(5), queues, func(q queue, _ int) []float64 {
		return []float64{repeatCost(s, measure.Scaled(2000), func(int) {
			s.Do(q.push)
			if got := <-served; !strings.Contains(got, "job") {
				t.Fatalf("%s = %s, want a job", q.pop, got)
			}
		})}
	}), waiters)
}
