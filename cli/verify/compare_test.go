package verify

import (
	"regexp"
	"strings"
	"testing"

	"github.com/evald/evald/bench/monitorlog"
)

var alternatives = regexp.MustCompile(`<([^|]*)\|([^>]*)>`)

// send runs commands that are separated by commas, in a script that replies nothing. <a|b> is a on the first side, and b on the second.
func (p *pair) send(commands string) {
	var sources [2]string
	for side, choice := range []string{"$1", "$2"} {
		for command := range strings.SplitSeq(alternatives.ReplaceAllString(commands, choice), ",") {
			if words := strings.Fields(command); len(words) > 0 {
				sources[side] += "redis.call('" + strings.Join(words, "', '") + "') "
			}
		}
	}
	r := &monitorlog.Request{Args: []string{"eval", "", "1", "k"}, Script: monitorlog.Script{Name: "s"}}
	p.check(p.Add(Call{Request: r, Sources: sources}))
}

func TestEachPartOfEachType(t *testing.T) {
	const group = "XADD k 1-1 f v, XADD k 2-1 f v, XGROUP CREATE k g 0, XGROUP CREATECONSUMER k g b, XREADGROUP GROUP g a COUNT 1 STREAMS k >,"
	for _, commands := range []string{
		"SET k <a|b>", "SET k <1.10|1.1>", "SET k <9007199254740993|9007199254740992>", "SET k <0.30000000000000004|0.3>", "SET <k|j> a",
		"SET k a <|PX 5000>", "SET k a PX <5000|5100>", "SELECT <0|1>, SET k a", "SETBIT k <7|8> 1", "<SADD|RPUSH> k a", "PFADD k <a|b>",
		"RPUSH k <a b|b a>", "RPUSH k a <a|>", "SADD k a <b|c>", "HSET k <f|g> v", "HSET k f <v|w>", "HSET k <a bc|ab c>",
		"HSET k f v, <HEXPIRE k 9 FIELDS 1 f|>", "HSET k f v g v, HEXPIRE k 9 FIELDS 1 <f|g>",
		"ZADD k <1|2> a", "ZADD k 1 <a|b>", "ZADD k <1|1.0000000000000002> a", "GEOADD k 1 <2|2.001> a",
		"XADD k <1-1|1-2> f v", "XADD k 1-1 <f|g> v", "XADD k 1-1 f <v|w>", "XADD k 1-1 <f v g w|g w f v>",
		"XADD k 1-1 f v, XSETID k <2-1|3-1>", "XADD k 1-1 f v, XSETID k 5-1 ENTRIESADDED <1|2>",
		"XADD k 1-1 f v, XSETID k 5-1 MAXDELETEDID <2|3>",
		group + "XGROUP CREATE k <h|i> 0", group + "XGROUP SETID k g <1-1|2-1>", group + "XGROUP CREATECONSUMER k g <c|d>",
		group + "<XACK k g 1-1|>", group + "XCLAIM k g <a|b> 0 1-1", group + "XCLAIM k g a 0 1-1 RETRYCOUNT <1|2>",
		"ARSET k 0 <a|b>", "ARSET k <0|1> a", `JSON.SET k $ <1|2>`, "BF.ADD k <a|b>", "TS.ADD k 1 <1|2>", "TS.ADD k <1|2> 1",
		"<PUBLISH c m|>", "PUBLISH <c|d> m", "PUBLISH c <m|n>", "<PUBLISH|SPUBLISH> c m", "PUBLISH c <1|2>, PUBLISH c <2|1>",
	} {
		for _, text := range []string{commands, alternatives.ReplaceAllString(commands, "$1")} {
			p := newPair(t)
			p.send(text)
			if r, report := p.finish(); r.Differs() != (text == commands) || r.Rows[0].Errors > 0 || strings.Contains(report, "(error)") {
				t.Errorf("%s:\n%s", text, report)
			}
		}
	}
}

func TestEqualDoubles(t *testing.T) {
	for _, commands := range []string{"SET k <315647744.44400615|315647744.44400617>", "HSET k f <0.1|0.10000000000000001>",
		"RPUSH k <1e-6|9.9999999999999995e-07>", "XADD k 1-1 f <1e+17|100000000000000000>", "PUBLISH c <-0.1|-0.10000000000000001>"} {
		p := newPair(t)
		p.send(commands)
		if r, report := p.finish(); r.Differs() {
			t.Errorf("%s:\n%s", commands, report)
		}
	}
}

func TestJSONMembersHaveNoOrder(t *testing.T) {
	const source = `redis.call('HSET', 'k', 'f', '{"a":1,"b":[1,2]}', 'g', 1) return redis.call('HGETALL', 'k')`
	for second, differs := range map[string]bool{`'g', 1, 'f', '{"b":[1,2],"a":1}'`: false, `'g', 1, 'f', '{"b":[2,1],"a":1}'`: true,
		`'f', '{"a":1.0,"b":[1,2]}', 'g', 1`: true, `'f', '{"a": 1,"b":[1,2]}', 'g', 1`: true} {
		p := newPair(t)
		p.eval(source, `'f', '{"a":1,"b":[1,2]}', 'g', 1`, second)
		if r, report := p.finish(); r.Differs() != differs || differs && !strings.Contains(report, "the reply differs") {
			t.Errorf("%s:\n%s", second, report)
		}
	}
}

func TestErrorsMayMove(t *testing.T) {
	for _, code := range []string{"error('no')", "redis.call('INCRBY', 'k', 'x')",
		"redis.call('SET', 'k', select(2, pcall(error, 'no', 2)))"} {
		p := newPair(t)
		p.eval("-- @name take\n--#line 1 a.lua\n"+code, "a.lua\n", "a.lua\n-- More.\n")
		if r, report := p.finish(); r.Differs() || len(r.Gaps()) > 0 {
			t.Errorf("%s:\n%s", code, report)
		}
	}
}
