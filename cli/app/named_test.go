package app

// Tests of calls by name, which build keys from templates, and of the versions that evald scripts load keeps.

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/evald/evald/scripts"
)

const namedLibrary = `#!lua name=a
local function echo(keys, args) return table.concat(keys, ' ') .. ' | ' .. table.concat(args, ' ') end

-- @key hold=hold:{<show>}:<seat> (string)
-- @key [log] (list)
-- @arg show (string)
-- @arg seat (integer)
-- @arg [paid=false] (bool)
-- @arg rows[].[name] (string)
-- @arg rows[].[price] (count)
redis.register_function{function_name = 'buy', callback = echo, flags = {'no-writes'}}

-- @key total=total (string)
redis.register_function('total', echo)

redis.register_function('bare', echo)
`

func TestLuaTestCallsByName(t *testing.T) {
	if out := luaTest(t, namedLibrary, `test('names', function()
  expect(redis.fcall('buy', {show = 'a:b', seat = 1})).equals('hold:{a%3Ab}:1 | a:b 1')
  expect(redis.fcall('buy', {show = 'a', seat = '1', log = 'l', paid = true})).equals('hold:{a}:1 l | a 1 1')
  expect(redis.fcall('buy', {show = 'a', seat = 1, rows = {{name = 'x', price = 2}, {name = 'y', price = 3}}}))
    .equals('hold:{a}:1 | a 1 0 x 2 y 3')
  expect(redis.fcall('buy', {'mine'}, {'a', 1})).equals('mine | a 1')
  expect(redis.fcall('total')).equals('total | ')
  expect(redis.fcall('bare', {})).equals(' | ')
  expect(redis.watch('buy', {show = 'a', seat = 2}).next()).equals('hold:{a}:2 | a 2')
  expect(redis.fcall('lock_acquire', {lock = 'l', token = 't', ttl = 5})[1]).equals(1)
end)`); out != "" {
		t.Error(out)
	}
	out := luaTest(t, namedLibrary, `test('a', function() redis.fcall('buy', {show = 'a', sit = 1}) end)
test('b', function() redis.fcall('buy', {show = 'a'}) end)
test('c', function() redis.fcall('bare', {show = 'a'}) end)
test('d', function() redis.fcall('buy', {show = 'a', seat = 1, rows = {{name = 'x'}}}) end)`)
	for _, want := range []string{`buy takes no "sit"`, "seat is missing", "bare has no valid header", "rows.price has 0"} {
		if !strings.Contains(out, want) {
			t.Errorf("the output lacks %q: %s", want, out)
		}
	}
}

func TestCLICallsByName(t *testing.T) {
	server := startImportServer(t)
	server.do("FUNCTION", "LOAD", namedLibrary)
	for _, c := range []struct{ args, input, want string }{
		{"FCALL buy seat=1 show=a=} rows.name=x rows.price=2", "", "hold:{a=%7D}:1 | a=} 1 0 x 2"},
		{"--key-prefix app FCALL_RO buy show=a seat=1 log=l", "", "app:hold:{a}:1 app:l | a 1"},
		{"--key-prefix app FCALL buy 1 k show=a", "", "k | show=a"},
		{"-r 1 --watch buy show=a seat=1", "", "hold:{a}:1 | a 1"},
		{"FCALL total", "", "total |"},
		{"FCALL bare x=1", "", "no function bare with a valid header"},
		{"FCALL buy show=a 1", "", `want NAME=VALUE, got "1"`},
		{"FCALL buy show=a show=b seat=1", "", "show takes one value"},
		{"", "MULTI\nFCALL buy show=a seat=1\nEXEC\n", "QUEUED\nhold:{a}:1 | a 1"},
		{"", "MULTI\nSET k v\nFCALL buy show= seat=1\nEXEC\n", "EXECABORT"},
	} {
		cmd := exec.Command("evald", append([]string{"cli", "--addr", server.addr}, strings.Fields(c.args)...)...)
		cmd.Stdin = strings.NewReader(c.input)
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), c.want) {
			t.Errorf("%s%s: %v: %s, want %q", c.args, c.input, err, out, c.want)
		}
	}
}

func TestScriptsLoadKeepsUsersLibrary(t *testing.T) {
	server := startImportServer(t)
	server.do("FUNCTION", "LOAD", "#!lua name=util\nredis.register_function('mine', function() return 'mine' end)")
	for _, force := range []string{"--force=false", "--force"} {
		out, err := exec.Command("evald", "scripts", "load", "--functions", "--addr", server.addr, force, "util").CombinedOutput()
		list, _ := exec.Command("evald", "cli", "--addr", server.addr, "FUNCTION", "LIST").Output()
		if err != nil || !strings.Contains(string(list), "mine") || !strings.Contains(string(list), "evald_util") {
			t.Errorf("%s: %v: %s; the server has %s, want both libraries", force, err, out, list)
		}
	}
}

func TestScriptsLoadKeepsNewerLibrary(t *testing.T) {
	server := startImportServer(t)
	_, lock, _ := scripts.LookupFunction("lock_acquire")
	server.do("FUNCTION", "LOAD", strings.Replace(lock.Source, "return '"+scripts.Version, "return '99.0.0", 1))
	for _, c := range [][2]string{{"--force=false", "99.0.0"}, {"--force", scripts.Version}} {
		out, err := exec.Command("evald", "scripts", "load", "--functions", "--addr", server.addr, c[0], "lock").CombinedOutput()
		have, _ := exec.Command("evald", "cli", "--addr", server.addr, "FCALL_RO", "lock_version", "0").Output()
		if err != nil || strings.TrimSpace(string(have)) != c[1] {
			t.Errorf("%s: %v: %s; the server has version %s, want %s", c[0], err, out, have, c[1])
		}
	}
}
