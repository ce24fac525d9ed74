package modules

import (
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// onGrid begins a piece of mapLab with a set s of points on a grid.
const onGrid = `local s = v:vectors(1, {dimensions = 2, metric = 'l2', m = 4, effort = 20})
	local function at(x) return struct.pack('<ff', x % 50, math.floor(x / 50)) end
	local function fill(n) for i = 1, n do s:put('p' .. i, at(i)) end end `

func TestGuideOfVectors(t *testing.T) { playGuide(serve(t), blocks(t, "module-vectors.md")) }

func TestVectorMethods(t *testing.T) {
	cases := map[string][2]string{
		"put": {"return {s:put('', at(1)), s:put('', at(2)), s:get('') == at(2), s:count(), s:remove(''), s:remove(''), s:get('') == nil}",
			"[1 0 1 1 1 0 1]"},
		"apart":   {"v.label = 'x' fill(3) return {v:vectors(1):count(), v:vectors(2):count(), m:count(), v.label}", "[3 0 0 x]"},
		"nearest": {"fill(3) return {s:nearest(at(4), 2^53)}", "[[p3 p2 p1] [1 4 9]]"},
		"empty":   {"return {s:nearest(at(1), 1), (v:vectors(2):nearest('', 1))}", "[[] []]"},
		"links":   {"fill(9) return {s:links('p1'), s:links('x') == nil}", "[[[p2 p3 p4 p5]] 1]"},
		"length":  {"s:put('a', 'abc')", "...has 8 bytes, not 3..."},
		"nan":     {"s:put('a', at(0/0))", "...NaN..."},
		"id":      {"s:put(string.rep('x', 65533), at(1))", "...at most 65532..."},
		"bare":    {"v:vectors(1):put('a', at(1))", "...needs options..."},
		"metric":  {"v:vectors(1, {dimensions = 1, metric = 'x'})", "...one of cosine, l2, ip..."},
		"other":   {"fill(1) v:vectors(1, {dimensions = 8, type = 'i8'}):put('a', at(1))", "...other dimensions..."},
		"reuse":   {"fill(1) s:remove('p1') return v:vectors(1, {dimensions = 3, type = 'bit'}):put('a', 'x')", "1"},
		"raise":   {"fill(3) s:nearest(at(1), 1, {accept = function() error('mine') end})", "...mine..."},
		"delete":  {"fill(3) s:nearest(at(1), 1, {accept = function() return redis.call('DEL', key) end})", "...was deleted..."},
		"wake":    {"v:wake_at(1)", "...no wake callback..."},
	}
	c, pieces := serve(t), map[string]string{}
	for name, test := range cases {
		pieces[name] = onGrid + test[0]
	}
	c.Want("maplab", "FUNCTION LOAD", mapLab(pieces))
	for name, test := range cases {
		c.Want(test[1], "M."+name, name)
	}
	c.play("R.put apart => ...read-only...\nINFO stats => ...vector_graphs:0...")
}

func TestVectorGraphFollowsValue(t *testing.T) {
	testtier.Slow(t)
	s, c := serveOnDisk(t)
	const find = "s:nearest(at(510.25), 2, {effort = 30})"
	c.Want("maplab", "FUNCTION LOAD", mapLab(map[string]string{
		"fill": onGrid + "s = v:vectors(1, {dimensions = 2, metric = 'l2'}) fill(1500)",
		"find": onGrid + "return (" + find + ")",
		"edit": onGrid + "s:remove('p510') s:put('new', at(510.25)) module.check(key ~= 'a', 'ERR ' .. table.concat((" + find + "), ' '))",
		"slow": onGrid + "s:nearest(at(1), 1, {effort = 30, accept = function() while true do end end})",
	}))
	finds := func(c conn, key, want string) {
		t.Helper()
		c.Want(want, "R.find", key)
		proctest.Await(t, "the graph", func() bool { return c.Number("vector_graph_backlog") == 0 })
		c.Want(want, "R.find", key)
	}
	c.Try("M.fill a")
	finds(c, "a", "[p510 p511]")
	c.play("M.edit a => ERR new p511\nR.find a => [p510 p511]\nCOPY a b => 1")
	c.Want("OK", "RESTORE c 0", c.Try("DUMP a"))
	finds(c, "c", "[p510 p511]")

	slow := dial(t, s.Addr())
	slow.Send("R.slow a")
	proctest.Await(t, "a preemption", func() bool { return c.Number("turns_beside_scripts") > 0 })
	proctest.Await(t, "the kill", func() bool { return c.Try("FUNCTION KILL") == "OK" })
	slow.Receive()
	c.play("R.find a => [p510 p511]\nINFO stats => ...vector_graphs:3...\nDEL a c => 2\nINFO stats => ...vector_graphs:1...")

	replica := serve(t)
	c.Try("CONFIG SET repl-diskless-sync-delay 0")
	replica.Try("REPLICAOF " + strings.Replace(c.Addr, ":", " ", 1))
	proctest.Await(t, "the first sync", func() bool { return replica.Try("EXISTS b") == "1" })
	finds(replica, "b", "[p510 p511]")
	c.Try("M.edit b")
	proctest.Await(t, "the patch", func() bool { return replica.Try("R.find b") == "[new p511]" })
	replica.Try("REPLICAOF NO ONE")
	check(t, s.Restart())
	finds(dial(t, s.Addr()), "b", "[new p511]")
}

func TestLinksInSave(t *testing.T) {
	c := serve(t)
	c.Want("links", "FUNCTION LOAD", `#!lua name=links
		local module = redis.register_module{}
		local function reach(s, id, seen)
			local n = 1
			seen[id] = true
			for _, other in ipairs(s:links(id)[1]) do n = n + (seen[other] and 0 or reach(s, other, seen)) end
			return n
		end
		local T = module.type{name = 'testlinks', rdb = {load = function() end,
			save = function(v, write) write('s', 'reached ' .. reach(v:vectors(1), 'p1', {}) .. '!') end}}
		module.command{syntax = 'FILL key n:integer', callback = function(key, n) local v = T.create(key) `+onGrid+` fill(n) end}`)
	for _, n := range []string{"1", "5", "1100"} {
		c.Try("FILL k", n)
		c.Want("...reached "+n+"!...", "DUMP k")
	}
}

func TestMapScan(t *testing.T) {
	c := serve(t)
	c.Want("maplab", "FUNCTION LOAD", mapLab(map[string]string{
		"churn": `for i = 1, 600 do m:set(k(i), '') end
			local cursor, seen = 0, 0
			repeat
				local keys
				cursor, keys = m:scan(tonumber(tostring(cursor)), 7)
				for _, name in ipairs(keys) do seen = seen + (module.unkey(name) % 3 == 0 and 1 or 0) end
				for _ = 1, 4 do m:delete(k(3 * math.random(200) - 1)) m:set(k(math.random(600) + 0.5), '') end
			until cursor == 0
			return seen`,
		"next": "for i = 1, 5 do m:set(k(i), 'v' .. i) end local n, _, values = m:scan(v.n, 2) v.n = n return {n == 0, values}",
		"lost": "return select(3, m:scan(12345, 1))",
	}))
	c.play(`M.churn churn => 200
		M.next a => [0 [v1 v2]]
		RENAME a b => OK
		M.next b => [0 [v3 v4]]
		M.next b => [1 [v5]]
		M.lost b => [v1]`)
}
