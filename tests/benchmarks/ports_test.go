package benchmarks

// The CPU time and memory of the ports in examples/modules, against their C originals.

import (
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/evald/evald/tests/testutil/measure"
)

func ports(t *testing.T) {
	all := readModuleTable(t, "testdata/ports.txt")
	table := measure.NewTable("call | module | mode", measure.Names(t, "redis88"), measure.Lower("us"), measure.Plain("bytes"),
		measure.Plain("us to flush"))
	var rows []*moduleRow
	for _, m := range all {
		first := len(rows)
		for _, c := range m.rows {
			if measure.Selected(c.line, m.name, everysec) {
				rows = append(rows, &moduleRow{c, m.name, map[string][]measure.Result{}})
			}
		}
		if len(rows) > first {
			m.readPort(t)
			scope(t, func(t *testing.T) { m.measureRows(t, everysec, rows[first:], table) })
		}
	}
	summarizeModules(all, rows)
	memory := measure.NewTable("keys | module", measure.Names(t, "redis88"), measure.Lower("MB used"), measure.Lower("MB of RSS"))
	for _, m := range all {
		for _, key := range slices.Sorted(maps.Keys(m.keys)) {
			if m.keys[key].commands[0].times >= measuredCalls && measure.Selected(key, m.name, "memory") {
				m.readPort(t)
				scope(t, func(t *testing.T) { memory.Row(m.growth(t, key), key, m.name) })
			}
		}
	}
}

// measuredCalls is how many calls must create a key of the table, for its memory to stand out from the server's.
const measuredCalls = 100_000

func (m *bundledModule) readPort(t *testing.T) {
	source, err := os.ReadFile(measure.Root + "/examples/modules/" + m.name + ".lua")
	must(t, err)
	m.library = string(source)
}

// growth returns the megabytes that a key of the table adds to used_memory and to the RSS of new servers.
func (m *bundledModule) growth(t *testing.T, key string) []measure.Result {
	return single(m.deploy(t, inMemory), func(d *deployment) []float64 {
		used, rss := d.Number("used_memory"), d.Proc("status", "VmRSS")
		d.create(m, key)
		d.settle()
		return []float64{(d.Number("used_memory") - used) / 1e6, (d.Proc("status", "VmRSS") - rss) * 1024 / 1e6}
	})
}
