package benchmarks

// The memory of medium values.

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/measure"
)

// A shape is a value, and the commands that make it. Their key is left out.
type shape struct {
	name     string
	keys     int // about 30 MB
	commands []string
}

func mediumShapes() []shape {
	text := func(n int) string { return " " + strings.Repeat("x", n) }
	elements := func(n int, pattern string) (line string) {
		for i := range n {
			line += " " + strings.ReplaceAll(pattern, "#", strconv.Itoa(i))
		}
		return line
	}
	of := func(name string, keys int, commands ...string) shape { return shape{name, keys, commands} }
	return []shape{
		of("session hash of 3 fields, one of 300 bytes", 80_000, "HSET user 123456 seen 1700000000 data"+text(300)),
		of("job hash of 8 fields", 80_000, "HSET name email delay 0 priority 0 attempts 1 timestamp 1700000000000 processedOn 1700000000100"+
			" opts"+text(40)+" data"+text(150)),
		of("hash of 3 short fields that expire", 150_000, "HSET"+elements(3, "field# value#"), "HEXPIRE 86400 FIELDS 3"+elements(3, "field#")),
		of("sorted set of 200", 4000, "ZADD"+elements(200, "# member:#")),
		of("hash of 513 fields", 2000, "HSET"+elements(513, "field:# value:#")),
		of("hash of 3, one of 65 bytes", 150_000, "HSET a 1 b 2 c"+text(65)),
		of("set of 513 integers", 3000, "SADD"+elements(513, "#")),
		of("set of 129", 10_000, "SADD"+elements(129, "member:#")),
		of("set of 3, one of 65 bytes", 150_000, "SADD a b"+text(65)),
		of("sorted set of 129", 6000, "ZADD"+elements(129, "# member:#")),
		of("sorted set of 3, one of 65 bytes", 100_000, "ZADD 1 a 2 b 3"+text(65)),
		of("list of 129", 15_000, "RPUSH"+elements(129, "element:#")),
		of("list of 83 times 100 bytes", 4000, "RPUSH"+elements(83, text(100))),
		of("stream of 101", 5000, slices.Repeat([]string{"XADD * field" + text(20)}, 101)...),
		of("stream of 9 times 500 bytes", 6000, slices.Repeat([]string{"XADD * field" + text(500)}, 9)...),
		of("string of 45 bytes", 300_000, "SET"+text(45)),
		of("string of 2,049 bytes", 15_000, "SET"+text(2049)),
		of("string of 32,769 bytes", 1000, "SET"+text(32769)),
	}
}

// shapes compares the growth of RssAnon and used_memory for each key, without garbage.
func shapes(t *testing.T) {
	table := measure.NewTable("value", measure.Names(t, "redis88"), measure.Lower("RSS"), measure.Plain("used_memory"))
	for _, shape := range mediumShapes() {
		if !measure.Selected(shape.name) {
			continue
		}
		keys, steps := measure.Scaled(shape.keys), len(shape.commands)
		table.Row(onFreshServers(t, 1, measure.Config{}, []string{"redis88"}, func(s *measure.Server) []float64 {
			grow := func(prefix string, n int) (rss, used float64) {
				stream(s, 100, n*steps, func(i int) []string {
					return slices.Insert(strings.Fields(shape.commands[i%steps]), 1, fmt.Sprintf("%s:%08d", prefix, i/steps))
				})
				s.Do("MEMORY PURGE")
				s.Do("MEMORY PURGE") // a sync.Pool keeps its contents through one collection
				return 1024 * s.Proc("status", "RssAnon"), s.Number("used_memory")
			}
			rssBefore, usedBefore := grow("pre", keys/10) // the first keys also pay for the server's buffers
			rss, used := grow("key", keys)
			return []float64{(rss - rssBefore) / float64(keys), (used - usedBefore) / float64(keys)}
		}), shape.name)
	}
}
