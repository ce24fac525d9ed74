package benchmarks

// What large amounts of data cost.

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/testwait"
)

// memory compares RssAnon after loading the same keys, and its growth since the start. The keys come as commands, because a script would
// leave its own garbage.
func memory(t *testing.T) {
	pause := measure.Time(5 * time.Second) // in which a server returns the memory that it no longer needs
	table := measure.NewTable("shape | data", measure.Names(t, "redis88"), measure.Lower("kB"), measure.Lower("growth kB"))
	ten := func(words []string, element func(f int) string) []string {
		for f := range 10 {
			words = append(words, strings.Fields(element(f))...)
		}
		return words
	}
	scores := rand.New(rand.NewPCG(1, 1))
	for _, shape := range []struct {
		name    string
		n       int
		command func(i int) []string
	}{
		{"strings of 32 bytes", 1e6, func(i int) []string { return []string{"SET", fmt.Sprintf("key:%012d", i), fmt.Sprintf("%032d", i)} }},
		{"members of a sorted set", 1e6, func(i int) []string {
			return []string{"ZADD", "z", strconv.Itoa(scores.IntN(1e6)), fmt.Sprintf("m%09d", i)}
		}},
		{"hashes of 10 fields", 1e5, func(i int) []string {
			return ten([]string{"HSET", fmt.Sprint("h:", i)}, func(f int) string { return fmt.Sprintf("field%d value:%d", f, i*f) })
		}},
		{"lists of 10 elements", 1e5, func(i int) []string {
			return ten([]string{"RPUSH", fmt.Sprint("l:", i)}, func(f int) string { return fmt.Sprint("item:", i*f) })
		}},
	} {
		load := newPipeline(1, 1000, measure.Scaled(shape.n), shape.command)
		for _, c := range []measure.Config{{}, {Fsync: "everysec"}} {
			if !measure.Selected(shape.name, c) {
				continue
			}
			table.Row(onFreshServers(t, 1, c, []string{"redis88"}, func(s *measure.Server) []float64 {
				time.Sleep(testwait.Workload(pause))
				before := s.Proc("status", "RssAnon")
				load.run(s)
				time.Sleep(testwait.Workload(pause))
				after := s.Proc("status", "RssAnon")
				return []float64{after, after - before}
			}), fmt.Sprint(load.calls(), " ", shape.name), c)
		}
	}
}

// onFreshServers starts each server again for every round.
func onFreshServers(t *testing.T, rounds int, c measure.Config, peers []string, run func(*measure.Server) []float64) []measure.Result {
	return measure.Alternate(measure.Rounds(rounds), measure.Programs(peers...), func(program string, _ int) (values []float64) {
		scope(t, func(t *testing.T) { values = run(c.Start(t, program)) })
		return values
	})
}

// copyAndRestore measures the CPU time of the whole process, until its background work has ended.
func copyAndRestore(t *testing.T) {
	idleCPU := func(s *measure.Server) time.Duration {
		for last := -time.Hour; ; s.Do("BLPOP nothing 0.1") {
			now := s.CPU()
			if now-last < 3*time.Millisecond {
				return now
			}
			last = now
		}
	}
	table := measure.NewTable("type | persistence | command", measure.Names(t, "redis88"), measure.Lower("ms"))
	for _, c := range []measure.Config{{}, {Fsync: "always", Redis: []string{"--auto-aof-rewrite-percentage", "0"}}} {
		for _, kind := range []struct{ name, add string }{
			{"list", "'RPUSH', 'k', 'element:' .. i"}, {"set", "'SADD', 'k', 'member:' .. i"},
			{"hash", "'HSET', 'k', 'field:' .. i, 'value:' .. i"}, {"zset", "'ZADD', 'k', i * 7919 % 1000003, 'member:' .. i"},
			{"stream", "'XADD', 'k', i, 'field', 'value:' .. i"},
		} {
			section(t, func(t *testing.T) {
				servers := c.StartAll(t, "redis88")
				for _, s := range servers {
					fill(s, 1, measure.Scaled(1e6), "redis.call("+kind.add+")")
				}
				for _, command := range [][]string{{"COPY", "k", "new"}, {"RESTORE", "new", "0", servers[0].Do("DUMP k").Text}} {
					table.Row(measure.Alternate(measure.Rounds(5), servers, func(s *measure.Server, _ int) []float64 {
						s.Do("DEL new")
						before := idleCPU(s)
						s.Do("", command...)
						return []float64{measure.Millis(idleCPU(s) - before)}
					}), kind.name, c, command[0])
				}
			}, kind.name, c)
		}
	}
}

// importKeys imports small keys from an RDB file. Each evald sends them to a durable server of its own build.
func importKeys(t *testing.T) {
	dir, keys := t.TempDir(), strconv.Itoa(measure.Scaled(1e6))
	scope(t, func(t *testing.T) {
		source := measure.Config{Redis: []string{"--dir", dir, "--enable-debug-command", "local"}}.Start(t, "redis88")
		source.Do("DEBUG POPULATE " + keys + " key 16")
		source.Do("SAVE")
	})
	table := measure.NewTable("keys", measure.Names(t), measure.Lower("s"))
	table.Row(onFreshServers(t, 5, measure.Config{Fsync: "always"}, nil, func(s *measure.Server) []float64 {
		start := time.Now()
		measure.Run(s.TB, s.Path, "import", "--to", s.Addr, dir+"/dump.rdb")
		took := time.Since(start)
		s.Want(keys, "DBSIZE")
		return []float64{took.Seconds()}
	}), keys)
}
