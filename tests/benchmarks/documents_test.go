package benchmarks

// JSON documents and search.

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/measure"
)

// shuffled is one client with pipelines of 16, in which # becomes each number below 10,000 once.
func shuffled(line string) pipeline {
	calls := measure.Scaled(10_000)
	return newPipeline(1, 16, calls, func(i int) []string {
		return strings.SplitN(strings.ReplaceAll(line, "#", strconv.Itoa(i*7919%calls)), " ", 4)
	})
}

func catalog(records int) string {
	list := make([]string, records)
	for i := range list {
		list[i] = fmt.Sprintf(`{"id":%d,"name":"a product name","price":19.95,"tags":["new","sale"],"stock":{"shop":7,"open":true}}`, i)
	}
	return `{"items":[` + strings.Join(list, ",") + "]}"
}

// documents compares with valkey-json. The tests that it ends with print the memory and the WAL bytes.
func documents(t *testing.T) {
	servers, table := measure.Config{Module: true}.StartAll(t, "valkey91"), costTable(t, "valkey91")
	for _, s := range servers {
		s.Do("JSON.SET 1KB $", catalog(10))
		s.Do("JSON.SET 1MB $", catalog(10_000))
	}
	for _, line := range []string{
		"JSON.GET 1KB $", "JSON.SET 1KB $ " + catalog(10), "JSON.GET 1KB $.items[5].name", "JSON.SET 1KB $.items[5].id #",
		"JSON.NUMINCRBY 1MB $.items[#].stock.shop 1", "JSON.SET 1MB $.items[#].price @", "JSON.ARRAPPEND 1MB $.items #",
	} {
		table.Row(measure.Alternate(measure.Rounds(7), servers, func(s *measure.Server, round int) []float64 {
			return []float64{shuffled(strings.ReplaceAll(line, "@", strconv.Itoa(1<<(4*(round%7))))).cost(s)} // the value changes its size
		}), fmt.Sprintf("%.44s", line))
	}
	if last := servers[len(servers)-1]; !last.Evald {
		goTest(t, "tests/documents", "ValkeyJSON", "-binary", measure.Evald(t), "-valkey", last.Path, "-module", measure.Module(t))
	}
	section(t, func(t *testing.T) { goTest(t, "engine/datatype/jsondoc", "LogLittle") }, "WAL bytes")
}

// search compares writes without an index with the peers, such as a build without search, and selective queries at two sizes.
func search(t *testing.T) {
	// The CPU time is the mean, which includes the rounds with a garbage collection.
	compare := func(servers []*measure.Server, names []string, rounds int, lines ...string) {
		table := measure.NewTable("command", names, measure.Lower("us"), measure.Lower("CPU us"))
		for _, line := range lines {
			load := shuffled(line)
			results := measure.Alternate(measure.Rounds(rounds), servers, func(s *measure.Server, _ int) []float64 {
				cpu, elapsed := load.run(s)
				return []float64{elapsed, cpu}
			})
			for _, r := range results {
				r[1] = measure.Sample{r[1].Mean()}
			}
			table.Row(results, line)
		}
	}
	compare(measure.Config{}.StartAll(t), measure.Names(t), 101, "SET s:# #", "HSET k:# n #")

	var servers []*measure.Server
	var names []string
	measure.Header("documents | indexing, s")
	for _, n := range []int{measure.Scaled(1_000_000), measure.Scaled(100_000)} {
		s := measure.Config{}.Start(t, "evald")
		fill(s, 0, n-1, `local group = math.floor(i / 10)
			redis.call('HSET', 'k:' .. i, 'n', i, 't', 'all,t' .. group, 'w', 'red shoes w' .. group)`)
		start := time.Now()
		s.Do("FT.CREATE i PREFIX 1 k: SCHEMA n NUMERIC t TAG w TEXT")
		for building := true; building; { // a query waits for the index only until its timeout
			building = strings.Contains(s.Try("FT.SEARCH i w7 LIMIT 0 0"), "the index is being built")
		}
		s.Want("[10]", "FT.SEARCH i w7 LIMIT 0 0")
		measure.Row(n, time.Since(start).Seconds())
		servers, names = append(servers, s), append(names, fmt.Sprint(n, " documents"))
	}
	compare(servers, names, 5, "FT.SEARCH i @t:{t#}", "FT.SEARCH i @n:[#0,#9]", `FT.SEARCH i "shoes,w#"`,
		"FT.SEARCH i red,@t:{all}@n:[0,inf]@t:{t#}")
}
