package modules

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/evald/evald/engine/rdb"
)

func TestGuideOfTables(t *testing.T) {
	s, c := serveOnDisk(t)
	playGuide(c, blocks(t, "module-tables.md"))
	c.fillWith("call('BOARD.ADD', 'large', 'm' .. i, i % 100, i)", 3000)
	long := strings.Repeat("x", 200_000)
	c.Want("1", "BOARD.ADD long", long, "-0", "0")
	for _, key := range []string{"race", "large", "long"} {
		c.Want("OK", "RESTORE restored:"+key+" 0", c.Try("DUMP", key))
		c.Want("1", "COPY", key, "copied:"+key)
	}
	digest := c.Try("DEBUG DIGEST")
	s.Restart()
	c = dial(t, s.Addr())
	c.Want(digest, "DEBUG DIGEST")
	for _, prefix := range []string{"", "restored:", "copied:"} {
		c.Want("[bob 7.5 ann 7.5]", "BOARD.TOP", prefix+"race", "9")
		c.Want("[m99 99 m199 99]", "BOARD.TOP", prefix+"large", "2")
		c.Want("2970", "BOARD.DROP", prefix+"large", "99")
		c.Want("["+long+" -0]", "BOARD.TOP", prefix+"long", "1")
	}
}

func TestGuideOfPorts(t *testing.T) {
	c := serve(t)
	playGuide(c, blocks(t, "replace-a-module.md")[1:])
	payload := c.Try("DUMP race")
	if v, err := rdb.Decode([]byte(payload)); err != nil || v.Module.Name != "rankboard" || len(v.Module.Fields) != 5 {
		t.Errorf("the dump is %+v, %v", v.Module, err)
	}
	c.Want("OK", "RESTORE copy 0", payload)
	c.Want("[bob 9 ann 7.5]", "RANK.TOP copy 5")
}

const tableLab = `#!lua name=lab
	local module = redis.register_module{}
	local T = module.type{name = 'lab', tables = {
		t = {columns = {'n:number', 'name:string', 'list:numbers', 'id:int64'}, key = 'name',
			indexes = {high = {'-n', 'id'}, listed = {'list'}, names = {'-name'}}},
		times = {columns = {'at:integer'}, key = 'at'}}}
	local kept
	module.command{syntax = 'KEEP key', callback = function(key) kept = T.open(key).t.high:slice(1, 1) end}
	module.command{syntax = 'KEPT', callback = function() return kept end}
	module.command{syntax = 'FILL key padding:integer', callback = function(key, padding)
		local v = T.create(key)
		v:buffer(1):resize(padding)
		for i = 1, 6 do v.t:set(i % 3, 'm' .. i, {i % 2, -i}, i) end
	end}
	`

// TestTableMethods runs each piece on an inline value and on a large one. By high, the rows are m2 m5 m1 m4 m3 m6.
func TestTableMethods(t *testing.T) {
	cases := [][2]string{
		{"return {t:set(1, 'a', {}, 2), t:set(5, 'a', {1, 2}, 3), {t:get('a')}, t:get('b') == nil, t:count()}", "[1 0 [5 [1 2] 3] 1 7]"},
		{"return {t:delete('m1'), t:delete('m1'), t:count(), t.high:rank('m4'), t.high:rank('m1') == nil}", "[1 0 5 3 1]"},
		{"t:set(9, 'm6', {}, 0) t:set(-1, 'm2', {}, 0) return t:keys()", "[m6 m5 m1 m4 m3 m2]"},
		{"return {{t.high:at(-1)}, {t.listed:at(1)}, t.high:at(0) == nil, t.names:at(7) == nil}", "[[0 m6 [0 -6] 6] [0 m6 [0 -6] 6] 1 1]"},
		{"local x = t.high return {x:first(1), x:last(1), x:first(1, 4), x:last(1, 3), x:first(9), x:last(9), x:first(), x:last()}",
			"[3 4 4 3 1 0 1 6]"},
		{"local x = t.high return {x:first(1, 4, 'm4'), x:last(1, 4, 'm4'), x:first(1, 4, 'm5'), x:last(1, 4, 'm'), x:last(-1/0)}",
			"[4 4 5 3 6]"},
		{"return {t.listed:first({1}), t.listed:last({0, 1/0}), t.names:first('m4'), t.names:last('m'), t.names:last('')}", "[4 3 3 6 6]"},
		{"return t.high:slice(-2, 99)", "[[0 m3 [1 -3] 3] [0 m6 [0 -6] 6]]"},
		{"return {t.listed:slice(1, 2, true, 'name'), t.names:slice(2, 3, false, 'id', 'name'):flat(), t.high:slice(3, 2)}",
			"[[m1 m3] [5 m5 4 m4] []]"},
		{"local s = t.high:slice(1, 2, false, 'name', 'list') t.high:delete(1, -1) return {#s, s:list()[2], s:flat():list()[3], t:count()}",
			"[2 [m5 [1 -5]] m5 0]"},
		{"return {t.listed:delete(2, 4), t.high:delete(3, 2), t.names:slice(1, -1, false, 'name')}", "[3 0 [m6 m3 m1]]"},
		{"t:set(-0.0 * 1, 'm4', {0 * -1}, 5) t:set(0 * -1, 'm4', {0 * -1}, 5) return t.high:slice(4, 6, false, 'n', 'name'):flat()",
			"[0 m3 -0 m4 0 m6]"},
		{"t:set(0, 'a', {}, redis.int64.min) return t.high:slice(5, 5, false, 'id')", "[-9223372036854775808]"},
		{"for _, at in ipairs{10, -2, 9} do v.times:set(at) end return {v.times:keys(), v.times:get(9), v.times:get(8) == nil}",
			"[[-2 9 10] 1 1]"},
		{"for i = 7, 900 do t:set(i, 'm' .. i, {}, 0) end local seen, n, cursor = {}, 0, 0 repeat local keys cursor, keys = t:scan(cursor, 50) " +
			"for _, k in ipairs(keys) do n, seen[k] = n + (seen[k] and 0 or 1), true t:set(0, k, {}, 0) end until cursor == 0 return n", "900"},
		{"for i = 7, 2000 do t:set(i, 'm' .. i, {i}, 0) end local a, b = t.high:slice(1, -1), t.high:slice(2, 2) " +
			"return {#a, a:list()[1000][2], b}", "[2000 m1001 [[1999 m1999 [1999] 0]]]"},
		{"return {module.numbers('1#-2.5e1#inf', '#')[2], module.numbers('1#', '#') == nil, module.numbers('1, 2', ',') == nil}", "[-25 1 1]"},
		{"t:delete('m1') t:set(0/0, 'a', {}, 1)", "ERR ...column n takes a number other than NaN..."},
		{"t:set(1, 2, {}, 1)", "ERR ...column name takes a string..."},
		{"t:set(1, 'a', {1, 'x'}, 1)", "ERR ...element 2 is none..."},
		{"t:set(1, 'a', {})", "ERR ...column id takes an int64..."},
		{"t:set(1, 'a', {}, 1, 1)", "ERR ...table t has only 4 columns..."},
		{"v.times:set(0.5)", "ERR ...column at takes a whole number..."},
		{"t.high:first(1, 1, 'a', 1)", "ERR ...sorts by only 3 columns..."},
		{"t.high:slice(1, 2, false, 'nmae')", "ERR ...columns of table t..."},
		{"t.high:slice(1, 2, 'name')", "ERR ...must be a boolean..."},
		{"return t.high:slice(1, 2)[1]", "ERR ...slice:list() returns its rows..."},
		{"return t.low", "ERR ...table t has no index or method 'low'..."},
		{"v:delete() t:count()", "ERR ...the handle's key was deleted..."},
	}
	code := tableLab
	for i, piece := range cases {
		code += fmt.Sprintf("module.command{syntax = 'T%d key', callback = function(key) local v = T.open(key) local t = v.t %s end}\n",
			i, piece[0])
	}
	c := serve(t)
	c.Want("lab", "FUNCTION LOAD", code)
	for _, padding := range []string{"0", "5000"} {
		for i, piece := range cases {
			c.Try("FILL k", padding)
			before := c.Try("DEBUG DIGEST")
			if c.Want(piece[1], fmt.Sprint("T", i), "k"); strings.HasPrefix(piece[1], "ERR") {
				c.Want(before, "DEBUG DIGEST")
			}
		}
	}
	c.play(`KEEP k => nil
		KEPT => ERR the handle has expired...`)
}

func TestBadTables(t *testing.T) {
	c := serve(t)
	for declaration, want := range map[string]string{
		"map = {columns = {'a:string'}, key = 'a'}":                                                      "is a field or a method",
		"t = {columns = {'a'}, key = 'a'}":                                                               "must have one of the types",
		"t = {columns = {'a:string', 'a:number'}, key = 'a'}":                                            "a name of its own",
		"t = {columns = {}, key = 'a'}":                                                                  "list of 1 to 64",
		"t = {columns = {'a:numbers'}, key = 'a'}":                                                       "key must name a column",
		"t = {columns = {'a:string'}}":                                                                   "key must name a column",
		"t = {columns = {'a:string'}, key = 'a', index = {}}":                                            "unknown argument index",
		"t = {columns = {'a:string'}, key = 'a', indexes = {{'a'}}}":                                     "the name of an index",
		"t = {columns = {'a:string'}, key = 'a', indexes = {get = {'a'}}}":                               "get is a method",
		"t = {columns = {'a:string'}, key = 'a', indexes = {x = {'-b'}}}":                                "names b, which is no column",
		"t = {columns = {'a:string', 'b:number'}, key = 'a', indexes = {x = {'a', 'b'}}}":                "after the key",
		"t = {columns = {'a:string', 'b:number'}, key = 'a', indexes = {x = {'b', '-b'}}}":               "names b twice",
		"plumless = {columns = {'a:string'}, key = 'a'}, buckeroo = {columns = {'a:string'}, key = 'a'}": "the same hash",
	} {
		c.Want("ERR ..."+want+"...", "FUNCTION LOAD", "#!lua name=bad\nredis.register_module{}.type{name = 'bad', tables = {"+declaration+"}}")
	}
}

func TestChangingTables(t *testing.T) {
	c := serve(t)
	deploy := func(want, version, columns, indexes, upgrade string) {
		t.Helper()
		name, columns, _ := strings.Cut(columns, " ")
		c.Want(want, "FUNCTION LOAD REPLACE", `#!lua name=m
			local module = redis.register_module{}
			local T = module.type{name = 'm', version = `+version+`, `+upgrade+`
				tables = {`+name+` = {columns = {`+columns+`}, key = 'k', indexes = {`+indexes+`}}}}
			module.command{syntax = 'ADD key k n:number', callback = function(key, k, n) (T.open(key) or T.create(key)).t:set(k, n) end}
			module.command{syntax = 'NOTE key k', callback = function(key, k) T.open(key).t:set(k, 0, 'note', {5}) end}
			module.command{syntax = 'ALL key', flags = {'no-writes'}, callback = function(key) return T.open(key).t.x:slice(1, 2) end}`)
	}
	const columns, up, down, nothing = "t 'k:string', 'n:number'", "x = {'n'}", "x = {'-n'}", "upgrade = function() end,"
	deploy("m", "1", columns, down, "")
	deploy("m", "1", columns, up, "") // there is no value yet
	c.fillWith("call('ADD', 'large', 'k' .. i, i) if i < 4 then call('ADD', 'small', 'k' .. i, i) end", 300)
	deploy("ERR Table t of type m would misread...index x by n, not...", "1", columns, down, "")
	deploy("ERR ...would misread...", "1", columns, up+", y = {'k'}", "")
	deploy("ERR ...would misread...", "1", "t 'k:string', 'n:integer'", up, "")
	deploy("ERR ...has a key of type string...", "2", "t 'k:number', 'n:number'", up, nothing)
	deploy("ERR ...would replace table t...", "2", "other 'k:string', 'n:number'", up, nothing)
	deploy("m", "1", columns+", 'note:string', 'list:numbers'", up, "")
	c.Want("[[k1 1  []] [k2 2  []]]", "ALL large")
	c.Want("nil", "NOTE large k1")
	deploy("m", "1", columns, up, "")
	c.Want("nil", "ADD large k1 1")
	deploy("m", "1", columns+", 'note:string', 'list:numbers'", up, "")
	c.Want("[[k1 1 note [5]] [k2 2  []]]", "ALL large")
	deploy("m", "1", columns, up, "")
	deploy("ERR ...would misread...", "1", columns+", 'other:number'", up, "")

	deploy("m", "2", "t 'k:string', 'n:string'", up, nothing)
	c.Want("ERR upgrade has left a row of table t whose column n has another type...", "ALL small")
	deploy("m", "2", columns, down, "upgrade = function(v) v.t.x:at(1) end,")
	c.Want("ERR ...the indexes are rebuilt after upgrade...", "ALL small")
	deploy("m", "2", columns, down, nothing)
	c.play(`ALL small => [[k3 3] [k2 2]]
		ALL large => [[k300 300] [k299 299]]
		ADD small k0 9 => nil
		ADD large k0 999 => nil`)
	deploy("m", "3", "t 'k:string', 'n:string'", down,
		"upgrade = function(v) for _, k in ipairs(v.t:keys()) do v.t:set(k, 'n' .. v.t:get(k)) end end,")
	c.play(`ALL small => [[k0 n9] [k3 n3]]
		ALL large => [[k0 n999] [k99 n99]]`)
}

// TestPortOfSortedSet checks what the Lua tests of the example cannot: its dumps, and a client that waits.
func TestPortOfSortedSet(t *testing.T) {
	source, err := os.ReadFile("../../examples/modules/tairzset.lua")
	check(t, err)
	c := serve(t)
	c.Want("tairzset", "FUNCTION LOAD", string(source))
	c.fillWith("call('EXZADD', 'z', (i % 7) .. '#' .. -i, 'm' .. i)", 2000)
	c.Want("OK", "RESTORE copy 0", c.Try("DUMP z"))
	c.Want(c.Try("DEBUG DIGEST-VALUE z"), "DEBUG DIGEST-VALUE copy")

	waiter := dial(t, c.Addr)
	waiter.Send("EXBZPOPMAX later 0")
	c.Await("...blocked_clients:1...", "INFO clients")
	c.play(`SET later text => OK
		EXBZPOPMAX later 0 => WRONGTYPE ...
		RENAME copy later => OK`)
	if got := waiter.Receive().String(); !strings.Contains(got, `"6#-6"`) {
		t.Errorf("the waiting client got %s", got)
	}
}
