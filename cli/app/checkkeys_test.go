package app

// Tests of the tools with functions that check their keys or run as their owner.

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const walletFunction = `-- @key wallet=credits:{<tenant>} (string)
-- @arg tenant (caller)
-- @arg [n] (count)
redis.register_function{function_name = 'wallet', flags = {'run-as-owner', 'check-keys', 'no-writes'}, callback = function(keys)
  return keys[1]
end}
`

// inProject writes files, and returns a function that runs evald in their directory and checks its exit code and output.
func inProject(t *testing.T, files map[string]string) func(code int, want string, args ...string) {
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return func(code int, want string, args ...string) {
		t.Helper()
		cmd := exec.Command("evald", args...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) {
			t.Errorf("evald %q: %v:\n%s\nwant exit code %d and %q", args, err, out, code, want)
		}
	}
}

func TestToolsNameTheCaller(t *testing.T) {
	run := inProject(t, map[string]string{"a.lua": "#!lua name=a\n--- @include \"part\"\n", "part.lua": walletFunction,
		"a_test.lua": `test('caller', function()
  expect(redis.fcall('wallet')).equals('credits:{default}')
  local acme = user('~* +fcall_ro|wallet +subscribe &__live__:*', 'ac:me')
  expect(acme.fcall('wallet', {n = 1})).equals('credits:{ac%3Ame}')
  expect(acme.watch('wallet').next()).equals('credits:{ac%3Ame}')
  expect(acme.fcall('wallet', {tenant = 'bob'})).fails("caller's user name")
  expect((pcall(user, '+get', 'default'))).equals(false)
end)`})
	run(0, "", "test")
	server := startImportServer(t)
	server.do("ACL", "SETUSER", "acme", "on", ">pw", "~*", "+@all")
	acme := "redis://acme:pw@" + server.addr
	run(0, "deployed", "deploy", "--to", server.addr)
	run(0, "credits:{default}", "cli", "--addr", server.addr, "FCALL", "wallet")
	run(0, "credits:{acme}", "cli", "--addr", acme, "FCALL", "wallet", "n=1")
	run(0, "", "bench", "--addr", acme, "--function", "wallet", "--requests", "10", "--clients", "1", "n=1")
	run(0, "checks its keys", "cli", "--addr", acme, "FCALL", "wallet", "1", "other", "acme")
}

func TestOwnerMustDeclareItsKeys(t *testing.T) {
	const header = "-- @key wallet=credits:{<tenant>} (string)\n-- @arg tenant (caller)\n"
	const code = "redis.register_function{function_name = 'f', flags = {'run-as-owner'}, callback = function(keys) return keys[1] end}\n"
	project := func(source string) func(int, string, ...string) {
		return inProject(t, map[string]string{"a.lua": "#!lua name=a\n" + source})
	}
	project(header+code)(0, "no problems", "check", "--strict")
	project(strings.Replace(code, "keys[1]", "1", 1))(0, "no problems", "check")
	project(header+strings.Replace(code, "'run-as-owner'", "", 1))(1, "enforces this header only", "check")
	server := startImportServer(t)
	for want, source := range map[string]string{
		"declare each key with a template": code,
		"give the key wallet a template":   "-- @key wallet (string)\n" + code,
		"correct its header":               "-- @key wallet=credits:{<tenant>} (string)\n" + code,
		"its name is computed":             "for _, name in ipairs({}) do\n" + strings.Replace(code, "'f'", "name", 1) + "end",
		"add fixed text to one of the":     "-- @key a=u:<id> (string)\n-- @key b=u:count (string)\n-- @arg id (string)\n" + code,
	} {
		run := project(source)
		run(1, want, "check")
		run(1, "[owner-keys]", "deploy", "--to", server.addr)
	}
}

func TestLuaTestUserWithOnlyFcallRO(t *testing.T) {
	if out := luaTest(t, namedLibrary, `test('read-only', function()
  expect(user('~* +fcall_ro|buy').fcall('buy', 'k')).equals('k | ')
  expect(user('~* +fcall|buy').fcall('buy', 'k')).equals('k | ')
  expect(user('~* +fcall_ro|total').fcall('buy', 'k')).fails('NOPERM')
  expect(user('~* +fcall_ro').fcall('total')).fails('NOPERM')
end)`); out != "" {
		t.Error(out)
	}
}

func TestPrintedPermissionsSuffice(t *testing.T) {
	run := inProject(t, map[string]string{"a.lua": `#!lua name=a
local limits = redis.require('ratelimit')
redis.register_function{function_name = 'play', flags = {'run-as-owner'}, callback = function(keys)
  redis.call('PUBLISH', 'news:1', 'x')
  redis.call('BF.ADD', 'seen, [all]', 'x')
  redis.call('SET', 'game7', 1)
  redis.call('OBJECT', 'ENCODING', 'game7')
  return limits.rl_fixed(keys, {'5', '1000', '1'})[1]
end}
redis.register_function('plain', function() return redis.call('LLEN', 'list') end)`, "b.lua": `#!lua name=b
local later = redis.register_timer{name = 'later', callback = function() redis.call('SORT', 'ids', 'BY', 'w*') end}
redis.register_trigger{name = 'count', prefix = 'game', callback = function(e)
  redis.call('INCR', 'count:' .. e:new())
  later.after(e.key, 10)
end}`, "a_test.lua": `test('a new server follows', function() redis.call('CONFIG', 'GET', 'port') end)
test('play', function()
  expect(user('~rl:* +fcall|play').fcall('play', 'rl:a')).equals(0)
  redis.fcall('plain')
  clock.advance(10)
end)`})
	const a = `~game* ~rl:* ~seen,?\[all] &news:* +bf.add +hmget +hset +object|encoding +pexpireat +publish +set +time`
	const b = "%R~* ~count:* ~game* ~ids +incr +sort"
	run(0, "the owner of a needs: "+a+"\nthe owner of b needs: "+b+"\n", "test", "--permissions")
	run(0, "", "test", "--owner", a, "--owner", "b="+b)
	run(1, "(redacted)", "test", "--owner", "a="+strings.TrimSuffix(a, " +time"))
	run(1, "", "test", "--owner", a)
	run(2, "takes ACL rules", "test", "--owner", "ledger")
	run(2, "no library c", "test", "--owner", "c=+get")
}
