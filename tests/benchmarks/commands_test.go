package benchmarks

// The CPU time and memory of the data types that are modules in Redis.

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

// A costRow is a command in which # becomes a new number in each call.
type costRow struct {
	line  string
	calls int // in a round
}

// compareCosts prints the server's CPU time per pipelined call.
func compareCosts(table measure.Table, servers []*measure.Server, clients, depth int, rows ...costRow) {
	for _, r := range rows {
		if calls := measure.Scaled(r.calls); measure.Selected(r.line) {
			table.Row(measure.Alternate(measure.Rounds(5), servers, func(s *measure.Server, round int) []float64 {
				return []float64{newPipeline(clients, depth, calls, numbered(r.line, round*max(calls, clients*depth))).cost(s)}
			}), r.line)
		}
	}
}

func compareMemory(t *testing.T, servers []*measure.Server, peer string, keys ...string) {
	table := measure.NewTable("key", measure.Names(t, peer), measure.Lower("bytes"))
	for _, key := range keys {
		table.Row(single(servers, func(s *measure.Server) []float64 {
			bytes, _ := strconv.ParseFloat(s.Do("MEMORY USAGE", key).Text, 64)
			return []float64{bytes}
		}), key)
	}
}

func sketches(t *testing.T) {
	servers, table := measure.Config{Module: true}.StartAll(t, "redis88"), costTable(t, "redis88")
	for _, s := range servers {
		for _, line := range []string{"BF.RESERVE bf 0.01 1000000", "CF.RESERVE cf 1000000", "CMS.INITBYDIM cms 20000 5",
			"TOPK.RESERVE top 50 2000 5 0.9", "CMS.INITBYDIM sum 20000 5", "TDIGEST.CREATE td"} {
			s.Do(line)
		}
	}
	compareCosts(table, servers, 50, 16, []costRow{{"BF.ADD bf #", 128_000}, {"BF.EXISTS bf #", 128_000}, {"BF.EXISTS bf absent#", 128_000},
		{"CF.ADD cf #", 32_000}, {"CMS.INCRBY cms # 1", 32_000}, {"TOPK.ADD top #", 32_000}, {"TDIGEST.ADD td #", 32_000},
		{"TDIGEST.QUANTILE td 0.9", 32_000}, {"CMS.MERGE sum 2 cms cms", 800}}...)
	const example = "the example module's MB.ADD, against ZADD"
	section(t, func(t *testing.T) {
		source, err := os.ReadFile(measure.Root + "/examples/modules/multiboard.lua")
		must(t, err)
		table.Row(measure.Alternate(measure.Rounds(5), measure.Config{}.StartAll(t, "redis88"), func(s *measure.Server, round int) []float64 {
			line := "ZADD board #%de-3 member:#"
			if s.Evald {
				line = "MB.ADD board member:# #%de-3 1"
			}
			if s.Evald && round == 0 {
				s.Do("FUNCTION LOAD", string(source))
			}
			return []float64{newPipeline(50, 16, measure.Scaled(100_000), numbered(fmt.Sprintf(line, round*7%5), 0)).cost(s)}
		}), example)
	}, example)
	compareMemory(t, servers, "redis88", "bf", "cf", "cms", "top", "td", "sum")
	section(t, func(t *testing.T) { goTest(t, "tests/modules", "LogsLittle") }, "WAL bytes")
}

// timeSeries has one client, so that samples arrive in order.
func timeSeries(t *testing.T) {
	servers := measure.Config{Module: true}.StartAll(t, "redis88")
	for key, value := range map[string]string{"flat": "1", "counter": "i",
		"gauge": "math.floor(200 + 50 * math.sin(i / 99) + i * i % 7) / 10"} {
		for _, s := range servers {
			fill(s, 1, measure.Scaled(100_000), "redis.call('TS.ADD', '"+key+"', i * 1000, "+value+")")
		}
	}
	compareMemory(t, servers, "redis88", "flat", "gauge", "counter")
	compareCosts(costTable(t, "redis88"), servers, 1, 400, costRow{"TS.ADD add # 21.5", 128_000},
		costRow{"TS.RANGE gauge 1000 10000000 AGGREGATION avg 10000000", 800},
		costRow{"TS.RANGE gauge 1000 10000000 AGGREGATION avg 100000", 800})
}

func arrays(t *testing.T) {
	const calls = 16_000
	servers, integers := measure.Config{}.StartAll(t, "redis88"), make([]string, max(1000, measure.Scaled(5*calls)))
	for i := range integers {
		integers[i] = strconv.Itoa(1e6 + i)
	}
	for _, s := range servers {
		s.Do("ARSET full 0", integers...)
	}
	compareMemory(t, servers, "redis88", "full")
	table := costTable(t, "redis88")
	for _, line := range []string{"ARGET full #", "ARSET dense # value:#", "ARSET sparse #0000 value:#", "ARINSERT log value:#",
		"ARRING ring 1000 value:#", "ARGETRANGE full 500 519", "AROP full 500 519 SUM", "ARGREP full 500 519 MATCH 77"} {
		compareCosts(table, servers, 50, 16, costRow{line, calls})
	}
}

// roaring measures two bitmaps of a million random integers each.
func roaring(t *testing.T) {
	for _, c := range []measure.Config{{Module: true}, {Module: true, Fsync: "everysec"}} {
		scope(t, func(t *testing.T) {
			servers := c.StartAll(t, "redis88")
			for _, shape := range []struct {
				name, factor string
				span         int
			}{{"dense", "", 4e6}, {"sparse", "000", 4e8}} {
				measure.NewTable("bitmaps | persistence", measure.Names(t, "redis88"), measure.Lower("bytes")).Row(
					single(servers, func(s *measure.Server) []float64 { return []float64{fillBitmaps(s, shape.span)} }), shape.name, c)
				table := measure.NewTable("command | bitmaps | persistence", measure.Names(t, "redis88"), measure.Lower("us")).With(shape.name, c)
				for _, line := range []string{"R.BITOP AND c a b", "R.BITOP OR c a b"} {
					table.Row(measure.Alternate(measure.Rounds(5), servers, func(s *measure.Server, _ int) []float64 {
						return []float64{repeatCost(s, 10, func(int) { s.Do("DEL c"); s.Do(line) })}
					}), line)
				}
				compareCosts(table, servers, 50, 16, costRow{"R.GETBIT a 1#" + shape.factor, 16_000},
					costRow{"R.SETBIT a 1#" + shape.factor + " 1", 16_000})
			}
		})
	}
}

// repeatCost returns the server's microseconds per call without a pipeline.
func repeatCost(s *measure.Server, calls int, call func(i int)) float64 {
	return s.Cost(calls, func() {
		for i := range calls {
			call(i)
		}
	})
}

// fillBitmaps returns the memory that they take.
func fillBitmaps(s *measure.Server, span int) float64 {
	s.Do("FLUSHALL")
	before, rng := s.Number("used_memory"), rand.New(rand.NewPCG(1, 2))
	for batch := range 200 {
		list := make([]string, measure.Scaled(10_000))
		for j := range list {
			list[j] = strconv.Itoa(rng.IntN(span))
		}
		s.Do("R.APPENDINTARRAY "+[]string{"a", "b"}[batch%2], list...)
	}
	return s.Number("used_memory") - before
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
