package check_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/scripting/check"
)

func TestHeaderMismatch(t *testing.T) {
	const (
		ttl     = "-- @arg a (string)\n-- @arg [ttl=5000] (ms)\n"
		part    = "-- @reply part (number)\n"
		rows    = "-- @reply n (count)\n-- @reply rows[].name (string)\n-- @reply rows[].score (number)\n"
		wide    = "-- @arg n (int64)\n-- @arg m (count)\n-- @reply n (int64)\n"
		missing = "the code gets nil"
		cut     = "cuts a Lua number"
	)
	checker := check.New(commands())
	for _, c := range [][3]string{
		{ttl, "redis.call('PEXPIRE', 'k', args[2])", missing},
		{ttl, "local ttl = tonumber(args[2]) return ttl * 2", missing},
		{ttl, "local a, ttl = args[1] or 1, args[2] return a .. ttl", missing},
		{ttl, "local function twice(n) return 2 * n end return twice(args[2])", missing},
		{ttl, "return args[2]", missing},
		{ttl, "return tonumber(args[2]) or 3000", "uses another"},
		{ttl, "return (tonumber(args[2]) or 5e3) * 2", ""},
		{ttl, "return tonumber(args[2] or '5000') * 2", ""},
		{ttl, "local ttl = args[2] if not ttl then ttl = 5000 end return ttl * 2", ""},
		{ttl, "local ttl = args[2] if ttl then return ttl * 2 end", ""},
		{ttl, "if #args > 1 then return args[2] * 2 end", ""},
		{ttl, "args[2] = args[2] or 5000 return args[2] * 2", ""},
		{ttl, "return (args[2] or 5 * 1000) * 2", ""},
		{ttl, "local function get(n, d) return n or d end return get(args[2], 5000) * 2", ""},
		{ttl, "local o = {ttl = args[2]} return o.ttl or 5000", ""},
		{ttl, "return args[1] * 2", ""},

		{part, "return 1 / 2", cut},
		{part, "local x = tonumber(args[1]) return x and math.min(x, 1) or 0", cut},
		{part, "local sum = 0 for i = 1, 3 do sum = sum + i / 2 end return sum", cut},
		{part, "local function half(n) return n * 0.5 end return half(3)", cut},
		{part, "return args[1] + 1", cut},
		{rows, "return {2, 'a', '1', 'b', 0.5}", cut},
		{rows, "return {4 / 2, 'a', tostring(0.5)}", ""},
		{part, "return tostring(1 / 2)", ""},
		{part, "local x = 1 / 2 x = tostring(x) return x", ""},
		{part, "if args[1] then return 0 end return math.floor(3 / 2) + #args", ""},
		{part, "return redis.call('ZSCORE', 'k', 'm')", ""},
		{part, "return {double = 1 / 2}", ""},
		{"-- @reply n (integer)\n", "return 4 / 2", ""},

		{wide, "return redis.call('INCRBY', 'k', args[1])", "redis.call rounds"},
		{wide, "local n = redis.call('INCR', 'k') return tostring(n)", "redis.call rounds"},
		{wide, "return tonumber(redis.call('GET', 'k'))", "tonumber rounds"},
		{wide, "local n = tonumber(args[1]) redis.call('SET', 'k', n)", "use redis.int64.new"},
		{wide, "redis.call('SET', 'k', args[1] + 1)", "arithmetic rounds"},
		{wide, "return tostring(redis.int64.new(args[2]) + args[1])", ""},
		{wide, "local int64 = redis.int64 return int64.call('INCR', 'k')", "ioredis"},
		{wide, "return redis.int64.new(args[1]) + 1", "ioredis"},
		{wide, "return tostring(redis.int64.call('INCRBY', 'k', tonumber(args[2])))", ""},
		{wide, "if not tonumber(args[1]) or tonumber(args[1]) < 0 then return 0 end return args[1]", ""},
		{wide, "return redis.int64.call('GET', 'k')", ""},
	} {
		for kind, source := range map[check.Kind]string{
			check.Library: "#!lua name=x\n" + c[0] + "redis.register_function('f', function(keys, args)\n" + c[1] + "\nend)",
			check.Script:  c[0] + strings.ReplaceAll(c[1], "args", "ARGV"),
		} {
			var found []string
			for _, f := range checker.Source(kind, source) {
				if f.Rule == "header-mismatch" && f.Warning || f.Rule == "syntax" || f.Rule == "header-syntax" {
					found = append(found, f.Text)
				}
			}
			if len(found) != min(len(c[2]), 1) || !strings.Contains(fmt.Sprint(found), c[2]) {
				t.Errorf("%s\ngot %q, want %q", source, found, c[2])
			}
		}
	}
}
