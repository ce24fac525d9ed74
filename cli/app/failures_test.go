package app

// Tests of what evald test shows when a callback or a helper function fails.

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/cli"
	"github.com/evald/evald/tests/testutil/testtier"
)

const failingLibrary = `#!lua name=a
local later = redis.register_timer{name = 'later', callback = function(e)
  error('late ' .. e.key)
end}
redis.register_consumer{name = 'sum', prefix = 'sales', callback = function(e)
  redis.call('INCRBY', 'sum', e.fields.cents)
end}
redis.register_trigger{name = 'gone', prefix = 's:', on = {'expire'}, callback = function(e)
  return redis.error_reply('AUDIT failed')
end}
redis.register_trigger{name = 'no', prefix = 'no:', callback = function(e) error('refused') end}
redis.register_function('start', function(keys) later.after(keys[1], 1000) return 1 end)
`

// luaTest runs evald test on a library and a file of tests, and returns its output if it fails.
func luaTest(t *testing.T, library, tests string, args ...string) string {
	dir := t.TempDir()
	for name, text := range map[string]string{"a.lua": library, "a_test.lua": tests} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.Command("evald", append([]string{"test"}, args...)...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err == nil {
		return ""
	}
	return string(bytes.Join(bytes.Fields(out), []byte(" ")))
}

func TestLuaTestShowsFailures(t *testing.T) {
	testtier.Slow(t)
	for name, c := range map[string]struct{ body, want string }{ // the parts of want are separated by |
		"timer": {"redis.fcall('start', 'k')\nclock.advance(1000)", "a_test.lua:3:1: the callback later failed|a.lua:3:3: late k"},
		"consumer": {"redis.call('XADD', 'sales', '*', 'cents', 'x')",
			"a_test.lua:1:1: the callback sum failed|a.lua:6:3: ERR value is not an integer"},
		"expiry": {"redis.call('SET', 's:1', 1, 'PX', 5) clock.advance(5)", "the callback gone failed|a.lua:8: AUDIT failed"},
		"cause": {"redis.call('XADD', 'sales', '*', 'cents', 'x') redis.call('PING') expect(redis.call('GET', 'sum')).equals('5')",
			"got nil|a.lua:6:3"},
		"another failure": {"redis.fcall('start', 'k') redis.call('SET', 's:1', 1, 'PX', 1500) expect(clock.advance(1600)).fails('late')",
			"wanted an error with|a.lua:8: AUDIT failed"},
		"no failure": {"expect(clock.advance(5)).fails()", "got nil"},
		"expected":   {"redis.fcall('start', 'k') expect(clock.advance(5000)).fails('late k')", ""},
		"refusal":    {"expect(redis.call('SET', 'no:1', 1)).fails('refused') clock.advance(0)", ""},

		"assertion in a helper": {"local function h() expect(1).equals(2) end\nh()", "a_test.lua:2:|a_test.lua:3:1: called from here"},
		"reply in a helper":     {"local function h() redis.call('NO') end\nh()\nredis.call('PING')", "a_test.lua:3:1: called from here"},
		"error in a helper":     {"local function h() error('x') end\nh()", "a_test.lua:2:1: x|a_test.lua:3:1: called from here"},

		"trailing null": {"redis.call('SET', 'a', 'job') expect(redis.call('MGET', 'a', 'b')).equals({'job'})", `got {"job", nil}`},
		"only nulls":    {"expect(redis.call('MGET', 'a', 'b')).equals({})", "got {nil, nil}"},
		"too few nulls": {"expect(redis.call('MGET', 'a', 'b')).equals({nil})", "got {nil, nil}"},
		"nested null":   {"expect(redis.call('EVAL', 'return {{1, false}}', 0)).equals({{1}})", "got {{1, nil}}"},
		"missing null":  {"expect(redis.call('EVAL', 'return {1}', 0)).equals({1, false})", "wanted {1, nil}"},
		"spelled nulls": {`local reply = redis.call('EVAL', 'return {1, false, 3, false}', 0)
			expect(reply).equals({1, false, 3, false})
			expect(reply).equals({1, nil, 3, nil})
			expect(reply).equals({1, nil, 3, redis.call('GET', 'missing')})
			expect(reply).equals({[1] = 1, [3] = 3, [4] = false})
			expect(redis.call('HGETALL', 'missing')).equals({field = false})`, ""},

		"call in an argument":  {"expect('PONG').equals(redis.call('PING'))", ""},
		"error in an argument": {"expect(nil).equals(redis.call('NO'))", "unknown command"},
		"lone expect":          {"expect(1)\nexpect(2).equals(2)", "a_test.lua:2:1: expect(...) alone"},
		"int64": {`local n = redis.int64.new('9007199254740993')
			expect(redis.call('INCRBY', 'n', n)).equals(n)
			expect(redis.call('INCRBY', 'n', 0)).between(n, n + 1)
			expect(redis.call('INCRBY', 'm', 1800000000000001)).equals(1800000000000001)`, ""},
		"dates": {`local date = redis.date
			local midnight = date.now()
			expect(date.start_of(midnight, 'day')).equals(midnight)
			clock.advance(1234)
			expect(date.format(date.now(), '%T.%L', 'Asia/Tokyo')).equals('09:00:01.234')
			expect(date.parse('1970-01-01 09:00', nil, 'Asia/Tokyo')).equals(0)`, ""},
		"time in MULTI": {"redis.call('MULTI') redis.date.now()", "TIME has replied QUEUED"},
		"tokens": {`expect(redis.crypto.hmac('sha256', 'Jefe', 'what do ya want for nothing?')).matches('^5bdcc146bf60754e')
			expect(#redis.crypto.random_bytes(4, 'hex')).equals(8)
			expect(redis.base64.encode('a')).equals('YQ==')`, ""},
		"rounded literal": {"expect(redis.call('INCRBY', 'n', '9007199254740993')).equals(9007199254740993)", "which Lua has rounded"},
	} {
		out := luaTest(t, failingLibrary, "test('t', function()\n"+c.body+"\nend)")
		for part := range strings.SplitSeq(c.want, "|") {
			if !strings.Contains(out, part) || c.want == "" && out != "" {
				t.Errorf("%s: want %q in: %s", name, part, out)
			}
		}
	}
}

// Every test begins at midnight, when this job fails.
func TestCronBeforeLuaTestIsForgotten(t *testing.T) {
	const library = "#!lua name=a\nredis.register_cron{name = 'c', schedule = '0 0 * * *', callback = function() error('no') end}"
	if out := luaTest(t, library, "test('a', function() clock.advance(5000) end) test('b', function() clock.advance(5000) end)"); out != "" {
		t.Error(out)
	}
}

func TestLuaTestShowsFailuresOfSharedServer(t *testing.T) {
	s, err := local(cli.LocalOptions{Addr: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	out := luaTest(t, failingLibrary, `test('fails', function()
		redis.call('XADD', 'sales', '*', 'cents', 'x')
		while redis.call('TRIGGER', 'LIST', 'sum')[1][20] == 0 do end
	end)
	test('passes', function() expect(redis.call('SET', 'no:1', 1)).fails() end)`, "--redis", s.Addr())
	if !strings.Contains(out, "the callback sum failed") || !strings.Contains(out, "1 passed") {
		t.Error(out)
	}
}

func TestTopLevelGlobalGetsAHint(t *testing.T) {
	out := luaTest(t, "#!lua name=a\nlocal floor = math.floor\nredis.register_function('f', floor)", "test('t', function() end)")
	if !strings.Contains(out, "a.lua:2:15") || !strings.Contains(out, "use redis.lua.math") {
		t.Error(out)
	}
}
