package benchmarks

// What the deadlines and conversions of modules' values cost.

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/testwait"
)

// upkeepModule returns a module with that version, further indexes and body of upgrade.
func upkeepModule(version int, indexes, upgrade string) string {
	return fmt.Sprintf(`#!lua name=upkeep
local module = redis.register_module{}
local Rows = module.type{name = 'rows', version = %d, fields = {'n'}, upgrade = function(v, from, cursor) %s end,
	tables = {rows = {columns = {'id:integer', 'text:string', 'price:integer', 'due:integer'}, key = 'id', indexes = {due = {'due'}, %s}}},
	wake = function(v, now)
		v.rows.due:delete(1, math.min(v.rows.due:last(now), 200))
		v:wake_at(v.rows:count() > 0 and select(4, v.rows.due:at(1)) or nil)
	end}
local function command(syntax, flags, f)
	module.command{syntax = syntax, flags = flags, callback = function(key, ...) return f(Rows.open(key) or Rows.create(key), ...) end}
end
command('ROWS.PUT key id:integer', {}, function(v, id) v.rows:set(id, 'the text of row ' .. id, id * 7919 %% 100003, id) end)
command('ROWS.RANK key id:integer', {'no-writes'}, function(v, id) return v.rows.due:rank(id) end)
command('ROWS.MOVE key at:integer', {}, function(v, at) v.n = v.n + 1 if at > 0 then v:wake_at(at) end end)`, version, upgrade, indexes)
}

func upkeep(t *testing.T) {
	deadlineCost(t)
	measure.Header("work | rows | s | longest GET, ms | longest SET, ms | longest read of a row, ms")
	for _, rows := range []int{measure.Scaled(500_000), measure.Scaled(5_000_000)} {
		if measure.Selected(rows) {
			t.Run(strconv.Itoa(rows), func(t *testing.T) { waitsBesideUpkeep(t, rows) })
		}
	}
}

// deadlineCost gives what a write takes more if it moves the deadline of its value, among 100,000 values with one.
func deadlineCost(t *testing.T) {
	const far, values, calls = 4_000_000_000_000, 100_000, 200_000
	table := measure.NewTable("the deadline moves | persistence", measure.Names(t), measure.Plain("us more"))
	for _, config := range []measure.Config{{}, {Fsync: "everysec"}} {
		if !measure.Selected("deadline") {
			return
		}
		servers, moved := config.StartAll(t), 0
		write := func(s *measure.Server, direction int) float64 {
			moved += calls
			return s.Cost(calls, func() {
				newPipeline(1, 100, calls, func(i int) []string {
					return []string{"ROWS.MOVE", strconv.Itoa(i * 7919 % values), strconv.Itoa(direction * (direction*far + moved + i))}
				}).run(s)
			})
		}
		for _, s := range servers {
			s.Do("FUNCTION LOAD", upkeepModule(1, "", ""))
			write(s, 1)
		}
		for i, label := range []string{"later", "earlier"} {
			table.Row(measure.Alternate(measure.Rounds(7), servers, func(s *measure.Server, _ int) []float64 {
				return []float64{write(s, 1-2*i) - write(s, 0)}
			}), label, config)
		}
	}
}

func waitsBesideUpkeep(t *testing.T, rows int) {
	s := measure.Config{Fsync: "everysec"}.Start(t, "evald")
	s.Do("FUNCTION LOAD", upkeepModule(1, "", ""))
	fill(s, 1, rows, "redis.call('ROWS.PUT', 'k', i)")
	watch := func(label, start string, args []string, field, end string, commands ...string) {
		<-time.After(testwait.Workload(3 * time.Second)) // the flushes of the previous work
		longest, began := make([]any, 3), time.Now()
		s.Do(start, args...)
		worst := make([]time.Duration, len(commands))
		for n := 0; n%50 != 0 || !strings.Contains(s.Info(field)+";", end); n++ {
			sent := time.Now()
			s.Do(commands[n%len(commands)])
			worst[n%len(commands)] = max(worst[n%len(commands)], time.Since(sent))
			<-time.After(testwait.Workload(500 * time.Microsecond))
		}
		longest[2] = "waits"
		for i, d := range worst {
			longest[i] = measure.Millis(d)
		}
		measure.Row(append([]any{label, rows, time.Since(began).Seconds()}, longest...)...)
	}
	others := []string{"GET other", "SET written x", "ROWS.RANK k 7"}
	convert := func(label string, version int, upgrade string, commands []string) {
		watch(label, "FUNCTION LOAD REPLACE", []string{upkeepModule(version, "cheap = {'price'}", upgrade)}, "type_rows", "conversion=done",
			commands...)
	}
	const reprice = "local text, price, due = v.rows:get(id) v.rows:set(id, text, price + 1, due)"
	convert("a new index", 2, "", others)
	convert("`upgrade` sets each row, and resumes", 3, `local first = cursor or 1
		for id = first, math.min(first + 199, v.rows:count()) do `+reprice+` end
		if first + 200 <= v.rows:count() then module.resume(first + 200) end`, others[:2])
	if rows <= 1_000_000 { // more would exceed script-max-memory
		convert("`upgrade` sets each row in one call", 4, "for _, id in ipairs(v.rows:keys()) do "+reprice+" end", others[:2])
	}
	watch("all rows expire", "ROWS.MOVE k 1", nil, "wake_deadlines", "0;", others[:2]...)
}
