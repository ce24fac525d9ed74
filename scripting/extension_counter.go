package scripting

// module.counter: a module's own statistics in INFO. Like the server's, they belong to one process and are never rolled back.

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

const maxCounters = 256 // of a library

// counterName identifies a counter across the versions of its library.
type counterName struct{ module, name string }

// declareCounter is module.counter{name=}.
func (ms *modules) declareCounter(c *lua.Call, lib *library) int {
	d := luaarg.Declare(c, ms.loading == lib, "module.counter", c.Arg(1), "name")
	id := counterName{lib.module.Name, d.Text("name")}
	d.Require(signature.IsName(id.name), "name must be a letter followed by letters, digits, '_' and '-'")
	d.Require(lib.Claim("counter "+id.name), id.name+" already exists")
	d.Require(len(lib.counters) < maxCounters, "a library has at most "+strconv.Itoa(maxCounters)+" counters")
	lib.counters = append(lib.counters, id)
	return c.Return1(c.NewFunction(id.name, func(c *lua.Call) int {
		n := 1.0
		if !c.Arg(1).IsNil() {
			n = c.CheckNumber(1)
		}
		if n < 0 || n > signature.MaxInteger || n != math.Floor(n) {
			c.ArgError(1, "a counter takes an integer from 0 to 2^53")
		}
		if count := ms.counts[id]; count != nil && ms.loading == nil && !ms.run.explain {
			*count += min(int64(n), math.MaxInt64-*count)
		}
		return 0
	}))
}

// publishCounters keeps the counts that the published libraries still declare.
func (ms *modules) publishCounters() {
	counts := map[counterName]*int64{}
	for _, lib := range ms.published {
		for _, id := range lib.counters {
			counts[id] = ms.counts[id]
			if counts[id] == nil {
				counts[id] = new(int64)
			}
		}
	}
	ms.counts = counts
}

// WriteCounters writes a line of INFO for each module that has counters.
func (r *Runtime) WriteCounters(b *strings.Builder) {
	fields := map[string][]string{}
	for id, count := range r.modules.counts {
		fields[id.module] = append(fields[id.module], id.name+"="+strconv.FormatInt(*count, 10))
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		slices.Sort(fields[name])
		b.WriteString("counters_" + name + ":" + strings.Join(fields[name], ",") + "\r\n")
	}
}
