package modules

import (
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testtier"
)

const overBudget = "...ERR the command needs more memory than query-max-memory allows..."

// wantDirectAndScripted expects a reply to a command, also when a script calls it.
func (c conn) wantDirectAndScripted(want string, args ...string) {
	c.TB.Helper()
	c.Want(want, "", args...)
	c.Want(want, `EVAL "return redis.call(unpack(ARGV))" 0`, args...)
}

func repeated(word string, n int) []string { return strings.Fields(strings.Repeat(word+" ", n)) }

func TestSmallRequestsAreBounded(t *testing.T) {
	testtier.Slow(t)
	c, text := serve(t), strings.Repeat("cat ", 7500)
	c.play(`CONFIG SET maxmemory 100mb => OK
		FT.CREATE i PREFIX 1 h: SCHEMA t TEXT => OK
		TS.ADD gap 0 1 LABELS a b => 0
		TS.ADD gap 1000000 1 => 1000000`)
	c.Want("1", "HSET h:1 t", text)
	c.Want("OK", "JSON.SET j $", `[{"`+text+`":1},["`+text+`"],[`+strings.Repeat("1,", 2000)+`1]]`)
	c.Want("100", `EVAL "for i = 1, 100 do redis.call('TS.CREATE', 's' .. i, 'LABELS', 'a', 'many', 'l', ARGV[1]) end return 100" 0`, text)
	long, doubling := strings.Repeat("x", 20_000), strings.Fields(strings.Repeat(`APPLY format("%s%s",@t,@t) AS t `, 11))
	union := func(index string) string { return "$[" + strings.Repeat(index+",", 2000) + index + "]" }
	for _, args := range [][]string{
		{"FT.SEARCH", "i", "cat", "HIGHLIGHT", "TAGS", long, ">"},
		append([]string{"FT.AGGREGATE", "i", "*"}, doubling...),
		strings.Fields("TS.RANGE gap - + AGGREGATION sum 1 EMPTY"),
		strings.Fields("TS.MREVRANGE - + AGGREGATION twa 1 EMPTY FILTER a=b"),
		strings.Fields("TS.MGET SELECTED_LABELS " + strings.Repeat("l ", 20) + "FILTER a=many"),
		{"JSON.GET", "j", "INDENT", long},
		{"JSON.GET", "j", "NEWLINE", long},
		{"JSON.GET", "j", union("1")},
		{"JSON.RESP", "j", union("1")},
		{"JSON.OBJKEYS", "j", union("0")},
		{"JSON.ARRPOP", "j", union("1")},
		append(append([]string{"JSON.MGET"}, repeated("j", 1000)...), "$"),
	} {
		c.wantDirectAndScripted(overBudget, args...)
	}
	c.Want(overBudget, `EVAL "return #redis.json.query('j', ARGV[1])" 0`, union("1"))
	c.Want("1", `EVAL "return #redis.json.get('j', ARGV[1])" 0`, union("1"))
	c.Want("OOM ...", "JSON.SET j $[2][*]", `"`+text+text+`"`)
	c.Want("[1 2001]", "JSON.ARRLEN j $[1,2]")

	const small = "TS.RANGE gap 0 9999 AGGREGATION count 1 EMPTY"
	c.Want("[[0 1] [1 0] ... [9999 0]]", small)
	c.Want("OK", "CONFIG SET query-max-memory 1mb")
	c.Want(overBudget, small)
	c.Want("OK", "CONFIG SET query-max-memory 0")
	c.Want("[[0 1] [1 0] ... [9999 0]]", small)
}

func TestProportionalRepliesNeedNoBudget(t *testing.T) {
	testtier.Slow(t)
	c := serve(t)
	c.Want("OK", "CONFIG SET query-max-memory 4kb")
	keys := []string{"JSON.MGET"}
	for i := range 20 {
		keys = append(keys, "j"+strconv.Itoa(i))
		c.Want("OK", "JSON.SET", keys[i+1], "$", "["+strings.Repeat(`{"a":[1,2,{}],"b":"\u0001\u0001"},`, 1000)+"[7]]")
	}
	c.Want("nil", `EVAL "for i = 1, 3000 do redis.call('TS.ADD', 's', 4 * i, 1) end" 0`)
	c.Want("nil", `EVAL "for i = 1, 3000 do redis.call('TS.CREATE', 's' .. i, 'LABELS', 'a', 'b') end" 0`)
	c.wantDirectAndScripted("[...7...]", "JSON.GET", "j0", "INDENT", "    ", "NEWLINE", "\n", "SPACE", " ")
	c.wantDirectAndScripted("[...7]", "JSON.GET", "j0", "$..*")
	c.wantDirectAndScripted("[...7]]]]", append(keys, "$")...)
	c.wantDirectAndScripted("[...7]", "JSON.RESP", "j0", "$..*")
	c.wantDirectAndScripted("[[a b] ...]", "JSON.OBJKEYS", "j0", "$..*")
	c.Want("1001", `EVAL "return #redis.json.query('j0', '$[*]')" 0`)
	c.play(`TS.RANGE s - + => [[4 1] ... [12000 1]]
		TS.RANGE s - + AGGREGATION count 1 EMPTY => [[4 1] [5 0] ... [12000 1]]
		TS.MGET SELECTED_LABELS a x y z FILTER a=b => [[s1 [[a b] [x nil] [y nil] [z nil]] []] ...]`)
}

func TestModuleCharge(t *testing.T) {
	c := serve(t)
	c.Want("twice", "FUNCTION LOAD", `#!lua name=twice
		local module = redis.register_module{}
		module.command{syntax = 'TWICE key bytes:number input:number', callback = function(key, bytes, input)
			redis.call('INCR', key)
			module.charge(bytes, input)
			module.charge(bytes)
			return module.OK
		end}`)
	c.play(`CONFIG SET query-max-memory 10000 => OK
		TWICE n 5000 0 => OK
		TWICE n 5000 0 => OK
		TWICE n 6000 0 => ` + overBudget + `
		TWICE n 6000 500 => OK
		TWICE n 1e300 1e300 => ` + overBudget + `
		TWICE n -1 0 => ...must not be negative...
		EVAL "redis.call('TWICE', 'n', 5000, 0) return redis.call('TWICE', 'n', 5000, 0)" 0 => OK
		GET n => 5`)
}
