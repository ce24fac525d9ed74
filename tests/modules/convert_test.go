package modules

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testseed"
)

// stock returns a module whose rows expire by the index due. All its commands run above maxmemory.
func stock(version int, indexes, upgrade string) string {
	return fmt.Sprintf(`#!lua name=stock
local module = redis.register_module{}
local called, hold = module.counter{name = 'upgrades'}, module.parameter{name = 'hold', type = 'integer', default = 0}
local Stock = module.type{name = 'teststock', version = %d, fields = {'upgraded'},
	tables = {rows = {columns = {'id:integer', 'price:integer', 'due:integer'}, key = 'id', indexes = {%s}}},
	upgrade = function(v, from, cursor) called() %s end,
	wake = function(v, now) v.rows.due:delete(1, v.rows.due:last(now)) end,
	rdb = {
		save = function(v, write) write('i', v.rows.cheap:at(1) or 0) end,
		load = function(v, read) v.upgraded = read('i') end,
	}}
local function command(syntax, flag, f)
	module.command{syntax = syntax, flags = {flag}, callback = function(key, ...) return f(Stock.open(key) or Stock.create(key), ...) end}
end
command('PUT key id:integer price:integer due:integer', 'allow-oom', function(v, ...) return v.rows:set(...) end)
command('DROP key id:integer', 'allow-oom', function(v, id) return v.rows:delete(id) end)
command('WAKE key at:integer', 'allow-oom', function(v, at) v:wake_at(at) end)
command('PRICE key id:integer', 'no-writes', function(v, id) return (v.rows:get(id)) end)
command('STATE key', 'no-writes', function(v) return {v.upgraded, v.rows:count(), #v.rows:keys()} end)
command('RANK key index id:integer', 'no-writes', function(v, index, id) return v.rows[index]:rank(id) end)`, version, indexes, upgrade)
}

const (
	byDue    = "due = {'due'}"
	withBoth = "cheap = {'price'}, " + byDue // the old index gets another number
	never    = 3e12
	fill     = "call('PUT', 'k', i, 5000 - i, 3e12 + i)"
)

// deployHeld deploys a module, and stops the conversions that no call waits for.
func (c conn) deployHeld(source string) {
	c.TB.Helper()
	c.play("CONFIG SET maxmemory 0 => OK\nMULTI => OK")
	c.Want("QUEUED", "FUNCTION LOAD REPLACE", source)
	c.play("CONFIG SET maxmemory 1 => QUEUED\nEXEC => [stock OK]\nCONFIG REWRITE => OK")
}

func (c conn) awaitConversion(state string) {
	c.TB.Helper()
	proctest.Await(c.TB, state, func() bool { return strings.Contains(c.Try("INFO modules"), state) })
}

func TestIndexIsBuiltBesideCalls(t *testing.T) {
	s, c := serveAlarms(t)
	c.Want("stock", "FUNCTION LOAD", stock(1, byDue, ""))
	c.fillWith(fill, 3000)
	c.deployHeld(stock(2, withBoth, "v.upgraded = v.upgraded + 1"))
	c.play(`PRICE k 7 => 4993
		INFO modules => ...type_teststock:...conversion=waiting...unfinished=1,rows_left=3000,steps=1...
		PUT k 1 9 2000000000005 => 0
		PUT k 4000 1 3000000000000 => 1
		DROP k 2 => 1
		RANK k due 3 => 3
		WAKE k 2000000000005 => nil`)
	s.Advance(5 * time.Millisecond)
	check(t, s.CallbackErrors())
	dump := c.Try("DUMP k")
	check(t, s.Restart())
	c = dial(t, s.Addr())
	c.play(`STATE k => [1 2999 2999]
		INFO modules => ...unfinished=1,rows_left=2998,steps=0...
		RANK k cheap 3000 => 2
		INFO modules => ...unfinished=0,rows_left=0...
		CONFIG SET maxmemory 0 => OK`)
	c.Want("OK", "RESTORE saved 0", dump, "NOATTRIBUTES")
	c.Want("OK", "RESTORE moved 0", dump)
	c.awaitConversion("conversion=done,scanned=")
	c.play(`STATE saved => [4000 0 0]
		STATE moved => [1 2999 2999]
		RANK moved cheap 3000 => 2`)
}

func TestWakeConvertsAboveMaxmemory(t *testing.T) {
	s, c := serveAlarms(t)
	c.Want("stock", "FUNCTION LOAD", stock(1, byDue, ""))
	c.fillWith("call('PUT', 'k', i, i, 2e12 + i)", 3000)
	c.Want("nil", "WAKE k 2000000001000")
	c.deployHeld(stock(2, withBoth, ""))
	s.Advance(1100 * time.Millisecond)
	check(t, s.CallbackErrors())
	c.Want("...wake_deadlines:0...", "INFO stats")
}

// Calls change a table while deployments add, change and remove its indexes, and none lets the previous conversion end first.
func TestConversionsAgainstModel(t *testing.T) {
	orders := map[string]func(row [2]int) int{"cheap = {'price'}": func(r [2]int) int { return r[0] },
		"dear = {'-price'}": func(r [2]int) int { return -r[0] }, byDue: func(r [2]int) int { return r[1] }}
	for seed := range testseed.Range(uint64(2)) {
		s, c := serveAlarms(t)
		rng, model, indexes := rand.New(rand.NewPCG(seed, 3)), map[int][2]int{}, []string{byDue}
		c.Want("stock", "FUNCTION LOAD", stock(1, byDue, ""))
		c.fillWith(fill, 2000)
		for id := 1; id <= 2000; id++ {
			model[id] = [2]int{5000 - id, never + id}
		}
		for step := 0; step < 400 && !t.Failed(); step++ {
			id := 1 + rng.IntN(2100)
			_, exists := model[id]
			switch n := rng.IntN(40); {
			case n < 2:
				all := slices.Sorted(maps.Keys(orders))
				indexes = slices.DeleteFunc(all, func(string) bool { return rng.IntN(2) == 0 })
				c.deployHeld(stock(step+2, strings.Join(indexes, ", "), ""))
			case step%150 == 149:
				check(t, s.Restart())
				c = dial(t, s.Addr())
			case n < 6 && exists && len(indexes) > 0:
				index, rank := indexes[rng.IntN(len(indexes))], 1
				for other, row := range model {
					if cmp.Or(orders[index](row)-orders[index](model[id]), other-id) < 0 {
						rank++
					}
				}
				c.Want(fmt.Sprint(rank), fmt.Sprint("RANK k ", strings.Fields(index)[0], " ", id))
			case n < 10:
				c.Want(fmt.Sprint([]int{0, len(model), len(model)}), "STATE k")
			case n < 20:
				c.Try(fmt.Sprint("DROP k ", id))
				delete(model, id)
			default:
				model[id] = [2]int{rng.IntN(5000), never + rng.IntN(5000)}
				c.Try(fmt.Sprint("PUT k ", id, " ", model[id][0], " ", model[id][1]))
			}
		}
	}
}

func TestUpgradeResumes(t *testing.T) {
	const doubles = `local first = cursor or 1
		if first > hold() and hold() > 0 then return module.resume(first) end
		for id = first, first + 99 do local price, due = v.rows:get(id) v.rows:set(id, 2 * price, due) end
		if first + 100 <= v.rows:count() then module.resume(first + 100) end`
	s, c := serveAlarms(t)
	c.Want("stock", "FUNCTION LOAD", stock(1, byDue, ""))
	c.fillWith(fill+" if i <= 300 then call('PUT', 'small', i, i, 0) end", 3000)
	c.Want("OK", "CONFIG SET stock.hold 1000 busy-reply-threshold 1")
	c.Want("stock", "FUNCTION LOAD REPLACE", stock(2, withBoth, doubles))
	c.awaitConversion("unfinished=1,rows_left=2000")
	c.Want("BUSY a module's value is being converted...", "PRICE k 1")
	c.Want("OK", "CONFIG SET busy-reply-threshold 600000")
	c.Want("ERR Type teststock has a value whose upgrade to version 2 is unfinished...", "FUNCTION LOAD REPLACE", stock(3, withBoth, ""))
	c.play(`PRICE small 300 => 600
		FUNCTION ROLLBACK stock => 1
		PRICE k 1 => ERR the value has version 2...
		FUNCTION ROLLBACK stock 2 => 2`)
	check(t, s.Restart())
	c = dial(t, s.Addr())
	c.Want("OK", "CONFIG SET stock.hold 0")
	for _, id := range []int{1, 1000, 1001, 3000} {
		c.Want(fmt.Sprint(2*(5000-id)), fmt.Sprint("PRICE k ", id))
	}
	c.awaitConversion("conversion=done")
}

// A shard can get a higher version while it has such a value, and so can a server by RESTORE.
func TestRetainedVersionFinishesItsUpgrade(t *testing.T) {
	const step = `local first = cursor or 1
		if first > 1000 and hold() > 0 then return module.resume(first, 2000) end
		for id = first, first + 99 do local price, due = v.rows:get(id) v.rows:set(id, 2 * price, due) end
		if first < 2901 then module.resume(first + 100) end`
	c := serve(t)
	c.Want("stock", "FUNCTION LOAD", stock(1, byDue, ""))
	c.fillWith(fill, 3000)
	c.Want("OK", "CONFIG SET stock.hold 1")
	c.Want("stock", "FUNCTION LOAD REPLACE", stock(2, "cheap = {'price'}", step))
	c.awaitConversion("unfinished=1,rows_left=2000")
	dump := c.Try("DUMP k")
	c.Want("1", "DEL k")
	third := stock(3, withBoth, "v.upgraded = from")
	c.Want("stock", "FUNCTION LOAD REPLACE", third)
	c.awaitConversion("conversion=done")
	c.Want("OK", "RESTORE k 0", dump)
	c.awaitConversion("conversion=done,scanned=0,converted=1")
	c.play("STATE k => [2 3000 3000]\nPRICE k 1000 => 8000\nPRICE k 3000 => 4000\nRANK k due 7 => 7")

	other := serve(t)
	other.Want("stock", "FUNCTION LOAD", third)
	other.Want("OK", "RESTORE k 0", dump)
	other.Want("ERR the upgrade of the value to version 2 of type teststock is unfinished...", "PRICE k 1")
}

func TestBlockedCommandRunsTheNewVersion(t *testing.T) {
	const pop = `
		module.command{syntax = 'AWAIT key', flags = {'blocking'}, callback = function(key)
			local v = Stock.open(key)
			return v and v.rows:count() + %d or module.block(0)
		end}`
	c := serve(t)
	c.Want("stock", "FUNCTION LOAD", stock(1, byDue, "")+fmt.Sprintf(pop, 10))
	waiter := dial(t, c.Addr)
	waiter.Send("AWAIT k")
	proctest.Await(t, "the blocked client", func() bool { return c.Number("blocked_clients") == 1 })
	c.Want("stock", "FUNCTION LOAD REPLACE", stock(2, byDue, "")+fmt.Sprintf(pop, 20))
	c.Want("1", "PUT k 1 1 1")
	waiter.WantNext("21")
}

func TestFailedConversionIsNotRepeated(t *testing.T) {
	c := serve(t)
	c.Want("stock", "FUNCTION LOAD", stock(1, byDue, ""))
	c.fillWith(fill, 3000)
	c.Want("stock", "FUNCTION LOAD REPLACE", stock(2, withBoth, "error('broken')"))
	for range 3 {
		c.Want("ERR ...broken...deploy a correction...", "PRICE k 1")
	}
	c.awaitConversion("conversion=failed")
	c.Want("...upgrades=1\r...", "INFO modules")
	c.Want("stock", "FUNCTION LOAD REPLACE", stock(2, withBoth, ""))
	c.Want("1", "RANK k cheap 3000")
}

// A rollback would take the deployment back too, so this call must convert the value itself.
func TestConversionInTheDeployingTransaction(t *testing.T) {
	c := serve(t)
	c.Want("stock", "FUNCTION LOAD", stock(1, byDue, ""))
	c.fillWith(fill, 3000)
	c.Want("OK", "MULTI")
	c.Want("QUEUED", "FUNCTION LOAD REPLACE", stock(2, withBoth, ""))
	c.Want("QUEUED", "EVAL", "redis.call('PUT', 'k', 1, 0, 0) return redis.call('RANK', 'k', 'cheap', 3000)", "0")
	c.Want("[stock 2]", "EXEC")
}
