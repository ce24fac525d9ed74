package scripting

import (
	"strings"
	"testing"
)

func (w *world) deployModule(body string) string {
	return w.do("FUNCTION", "LOAD", "REPLACE", "#!lua name=m\nlocal module = redis.register_module{}\n"+body)
}

// expectReplies takes pairs of a command line and a part of its reply, in which spaces stand for line ends.
func (w *world) expectReplies(pairs ...string) {
	w.t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		if got := strings.ReplaceAll(w.do(strings.Fields(pairs[i])...), "\r\n", " "); !strings.Contains(got, pairs[i+1]) {
			w.t.Errorf("%s: got %q, want %q", pairs[i], got, pairs[i+1])
		}
	}
}

func TestModuleSyntaxAndMerge(t *testing.T) {
	w := newWorld(t)
	const source = `
	local function show(...)
		local list = {}
		for i = 1, select('#', ...) do
			local v = select(i, ...)
			list[i] = type(v) == 'table' and table.concat(v, '+') or tostring(v)
		end
		return {ok = table.concat(list, ',')}
	end
	module.command{syntax = 'M.A key n:int64 [NX|XX] [BY f:min|MAX] [TAG a b]... [STORE to:key]', callback = show}
	module.command{syntax = 'BOX|PUT key v', callback = show}
	module.command{syntax = 'BOX|GET key', flags = {'no-writes'}, callback = show}
	module.command{syntax = 'M.ALL n:integer', flags = {'no-writes'},
		callback = function(n) return {n + 0.5, {double = 1.5}, {map = {a = 1}}} end,
		merge = function(parts, n) return show(#parts, n, parts[1][1], parts[1][2].double, parts[1][3].ordered) end}`
	for range 2 {
		if got := w.deployModule(source); got[0] == '-' {
			t.Fatal(got)
		}
		w.expectReplies("M.A k 9223372036854775807 tag 1 2 xx by MIN tag 3 4 store d", "+k,9223372036854775807,XX,min,1+3,2+4,d ",
			"M.A k 1", "+k,1,nil,nil,nil,nil,nil ", "M.A k 1 by avg", "f must be one of min, MAX", "M.A k 1.5", "n is not an integer",
			"box put k v", "+k,v ", "BOX GET k", "+k ", "BOX GET", "'box|get'", "BOX NO", "unknown subcommand",
			"EVAL return(redis.call('box','get','k')) 0", "+k ", "M.ALL 7", "+1,7,7,1.5,a+1 ",
			"EVAL return(redis.call('m.all',7)) 0", "+1,7,7,1.5,a+1 ")
	}
	w.ctx.Env.Split = func() bool { return true }
	w.expectReplies("M.ALL 7", "reads all shards", "FUNCTION DELETE m", "+OK", "BOX GET k", "unknown command")
}

func TestForwardIsExact(t *testing.T) {
	w := newWorld(t)
	w.deployModule(`module.command{syntax = 'M.DO word...', callback = function(words) return module.forward(unpack(words)) end}`)
	w.expectReplies("HSET h z 1 a 2 m 3", ":3", "SADD s z a m", ":3", "SET n 9223372036854775807", "OK", "ZADD z 1.5 a", ":1")
	for _, w.out.RESP3 = range []bool{false, true} {
		for _, line := range []string{"GET none", "MGET none n none", "HGETALL h", "SMEMBERS s", "INCRBY n 0", "ZRANGE z 0 -1 WITHSCORES",
			"LPOP none 2", "GET h", "TYPE h", "HGETALL none", "M.DO HGETALL h", "M.DO MGET none n"} {
			if want, got := w.do(strings.Fields(line)...), w.do(strings.Fields("M.DO "+line)...); got != want {
				t.Errorf("%s: got %q, want %q", line, got, want)
			}
		}
	}
}
