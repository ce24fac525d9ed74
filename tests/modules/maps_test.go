package modules

import (
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

// playGuide loads the library in the first block of a page, and compares the session in the second.
func playGuide(c conn, blocks []string) {
	c.TB.Helper()
	c.Try("FUNCTION LOAD", blocks[0])
	for _, step := range strings.Split(blocks[1], "> ")[1:] {
		line, want, _ := strings.Cut(strings.TrimSpace(step), "\n")
		c.Send(line)
		if got := strings.TrimSpace(c.Receive().String()); got != want {
			c.TB.Errorf("%s: %s", line, got)
		}
	}
}

func TestGuideOfMaps(t *testing.T) {
	s, c := serveOnDisk(t)
	playGuide(c, blocks(t, "module-maps.md"))
	c.play(`COPY pump spare => 1
		MOVE blower 1 => 1
		SET other text => OK
		JOURNAL.LATEST room=a => [pump of ann: leaking spare of ann: leaking]
		ACL SETUSER ann on nopass +@all ~p* => OK
		AUTH ann x => OK
		JOURNAL.LATEST room=a => [pump of ann: leaking]
		AUTH default x => OK`)
	c.Want("OK", "RESTORE restored 0", c.Try("DUMP pump"))
	s.Restart()
	dial(t, s.Addr()).play(`PEXPIREAT spare 1 => 1
		JOURNAL.LATEST kind=pump room=a => [pump of ann: leaking restored of ann: leaking]
		SELECT 1 => OK
		JOURNAL.LATEST room=a => [blower of bob: no notes]`)
}

// mapLab runs each of its named pieces of code as a command on a declared key, and as a function on an undeclared one.
func mapLab(pieces map[string]string) string {
	code := `#!lua name=maplab
		local module = redis.register_module{}
		local T = module.type{name = 'maplab', fields = {'n', 'label:string', 'map', 'id:int64'}}
		local function add(name, f)
			local function run(key) return f(T.open(key) or T.create(key), key) end
			module.command{syntax = 'M.' .. name .. ' key', callback = run}
			module.command{syntax = 'R.' .. name .. ' key', flags = {'no-writes'}, callback = run}
			module.command{syntax = 'U.' .. name .. ' name', callback = run}
			redis.register_function(name, function(_, args) return run(args[1]) end)
		end
		redis.register_trigger{name = 'count', prefix = 'seen:', callback = function(e)
			local v = T.open('counter') or T.create('counter')
			v:map(1):set(e.key, '')
		end}
		`
	for name, body := range pieces {
		code += "add('" + name + "', function(v, key) local m, k = v:map(1), module.key " + body + " end)\n"
	}
	return code
}

func TestMapMethods(t *testing.T) {
	const fill = "for i = 1, 600 do m:set(k(i), 'v' .. i) end "
	cases := map[string][2]string{
		"get": {"return {m:set('a', 'x'), m:set('a', 'y'), m:get('a'), m:get('b') == nil, m:delete('a'), m:delete('a')}",
			"[1 0 y 1 1 0]"},
		"rank": {fill + "return {{m:rank(k(300))}, {m:rank(k(300.5))}, m:count(), m:count(k(10), k(19)), m:count(k(5), k(1))}",
			"[[300 1] [301 0] 600 10 0]"},
		"at": {fill + "return {module.unkey((m:at(-1))), select(2, m:at(1)), m:at(0) == nil, m:at(601) == nil}", "[600 v1 1 1]"},
		"range": {fill + "return {select(2, m:range(k(598))), select(2, m:range(nil, k(7), 2, true)), #m:range()}",
			"[[v598 v599 v600] [v7 v6] 600]"},
		"down": {fill + "local _, l = m:range(nil, nil, nil, true) return {#l, l[1], l[300], l[600]}", "[600 v600 v301 v1]"},
		"slice": {fill + "return {select(2, m:slice(-2, 999)), select(2, m:slice(1, 2, true)), (m:slice(5, 4))}",
			"[[v599 v600] [v600 v599] []]"},
		"values": {fill + "local l = m:values(nil, nil, nil, true) return {m:values(k(598)), m:values(nil, k(7), 2, true), #l, l[300]}",
			"[[v598 v599 v600] [v7 v6] 600 v301]"},
		"numbers": {"for i, s in ipairs{'7', 'x', '', ' 1', '-0x10', ('0'):rep(99) .. '2.5', ('9'):rep(99) .. 'x'} do m:set(k(i), s) end " +
			"local l = m:numbers():list() for i, x in ipairs(l) do l[i] = x == x and tostring(x) or 'none' end " +
			"return {l, tostring(m:numbers(nil, k(6), 2, true)[1]), #m:numbers(k(8))}",
			"[[7 none none none -16 2.5 none] 2.5 0]"},
		"trim": {fill + "return {m:delete_range(nil, k(500), 400), m:delete_range(k(402)), select(2, m:range())}",
			"[400 199 [v401]]"},
		"tuple": {"return {module.unkey(k(-2, 'a\\0b', '', 7))}", "[-2 a\x00b  7]"},
		"order": {"for i, key in ipairs{k(-1/0), k(-2), k(0), k(0, 'a'), k(0.5), k('a'), k('a', 1), k('a\\0')} " +
			"do m:set(key, i .. '') end m:set(k(-0), '3') return select(2, m:range())",
			"[1 2 3 4 5 6 7 8]"},
		"fields": {"local empty = v.label v.label, v.n, v.map = 'text', 4, 5 return {empty, v.label, v.n, v.map, m:count()}",
			"[ text 4 5 0]"},
		"id": {"v.id = redis.int64.max v.id = v.id - 1 return {v.id, module.unkey(k(-v.id)), k(-v.id) < k(v.id)}",
			"[9223372036854775806 -9223372036854775806 1]"},
		"badid": {"v.id = 0.5", "ERR ...field 'id' takes an int64..."},
		"terms": {"v:set_terms{'b', 'a', 'b'} return {v:terms(), T.search{any = {'a', 'x'}}, T.search{none = {{prefix = 'b'}}}}",
			"[[a b] [terms] []]"},
		"number":   {"m:set('kept', '') m:set(1, 'x')", "ERR ...a key must be a string, not number; module.key encodes numbers..."},
		"value":    {"m:set('a', 1)", "ERR ...string expected, got number..."},
		"long":     {"for i = 1, 40 do m:set(k(('x'):rep(300000), i), '') end return {m:count(), (m:rank(k(('x'):rep(300000), 17)))}", "[40 17]"},
		"nan":      {"k(0/0)", "ERR ...other than NaN..."},
		"unkey":    {"module.unkey('\\48abc')", "ERR ...not a result of module.key..."},
		"label":    {"v.label = 1", "ERR ...field 'label' takes a string, not number..."},
		"badterms": {"v:set_terms{a = 'b'}", "ERR ...the terms must be a list..."},
		"badquery": {"T.search{every = {'a'}}", "ERR ...a query has the lists all, any and none..."},
		"deleted":  {"v:delete() m:get('a')", "ERR ...the handle's key was deleted..."},
	}
	pieces := map[string]string{}
	for name, piece := range cases {
		pieces[name] = piece[0]
	}
	c := serve(t)
	c.Want("maplab", "FUNCTION LOAD", mapLab(pieces))
	for name, piece := range cases {
		c.Want(piece[1], "M."+name, name)
		if strings.HasPrefix(piece[1], "ERR") {
			c.Want("0", "EXISTS", name)
		}
		c.Try("DEL", name)
	}
}

func TestUndeclaredKeys(t *testing.T) {
	c := serve(t)
	c.Want("maplab", "FUNCTION LOAD", mapLab(map[string]string{
		"add": "m:set(k(m:count()), '') return m:count()", "size": "return m:count()", "yes": "return true",
		"nested": "m:set('a', '') redis.call('M.add', key) return m:count()",
		"grow":   "for i = 1, 1e6 do m:set(k(i), ('x'):rep(1000)) end",
	}))
	c.play(`U.add a => 1
		FCALL add 0 a => 2
		FCALL nested 0 a => 4
		FCALL yes 0 a => 1
		R.add a => ERR ...read-only...
		SCRIPT EXPLAIN add 0 a => ...[change-value a]...
		MSET seen:1 x seen:2 y => OK
		R.size counter => 2
		COPY a b => 1
		COPY a c => 1
		ACL SETUSER ann on nopass +@all ~a %R~b (+get ~c) => OK
		AUTH ann x => OK
		U.add a => 5
		U.size b => 4
		U.add b => NOPERM ...
		FCALL add 0 b => NOPERM ...
		U.size c => NOPERM ...
		FCALL size 0 c => NOPERM ...
		ACL LOG 1 => ...reason key ...object c ...
		AUTH default x => OK
		U.size b => 4
		CONFIG SET script-max-memory 4mb => OK
		M.grow big => ...memory...
		CONFIG SET script-max-memory 1gb maxmemory 12mb => OK
		M.grow big => OOM ...
		EXISTS big => 0
		CONFIG SET maxmemory 1 => OK
		FCALL add 0 a => OOM ...`)
}

func TestUndeclaredReadsAreTracked(t *testing.T) {
	c := serve(t)
	c.Want("maplab", "FUNCTION LOAD", mapLab(map[string]string{"size": "return m:count()", "add": "m:set('a', '') return 1"}))
	c.play(`M.size a => 0
		HELLO 3 => ...
		CLIENT TRACKING ON => OK
		U.size a => 0`)
	dial(t, c.Addr).Want("1", "M.add a")
	if got := proctest.Text(c.Receive()); got != "[invalidate [a]]" {
		t.Error(got)
	}
}
