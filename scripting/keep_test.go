package scripting

import (
	"fmt"
	"strings"
	"testing"
)

// hoarder is a library that keeps what it is given by every means that Lua has, and tells every string that it can reach by it.
const hoarder = `#!lua name=hoarder
local kept, single, others = {}, nil, {}

local function keep(keys, args)
  single = args
  kept[#kept + 1] = keys
  kept[#kept + 1] = args
  kept[args] = keys
  others[#others + 1] = function() return args, keys end
  others[#others + 1] = coroutine.wrap(function(a) while true do coroutine.yield(a, keys) end end)
  others[#others](args)
  local proxy = setmetatable({}, {__index = args, __call = function() return keys end})
  others[#others + 1] = function() return {proxy[1], proxy[2], proxy[3], proxy[4]}, proxy() end
  local env = setfenv(function() return x end, {x = args})
  others[#others + 1] = env
  setfenv(1, setmetatable({mine = args}, {__index = getfenv(1)}))
  return #kept
end

local function strings(v, seen, out)
  if type(v) == 'string' then
    out[v] = true
  elseif type(v) == 'table' and not seen[v] then
    seen[v] = true
    strings(getmetatable(v), seen, out)
    for k, e in pairs(v) do strings(k, seen, out) strings(e, seen, out) end
  end
end

local function tell()
  local seen, out, list = {}, {}, {}
  strings(kept, seen, out)
  strings(single, seen, out)
  for _, f in ipairs(others) do
    local ok, a, b = pcall(f)
    strings(a, seen, out)
    strings(b, seen, out)
  end
  strings(rawget(getfenv(keep), 'mine'), seen, out)
  for s in pairs(out) do list[#list + 1] = s end
  table.sort(list)
  return table.concat(list, ' ')
end

redis.export{keep = keep, give = function(f) others[#others + 1] = f end, globals = function() return rawget(_G, 'KEYS') or rawget(_G, 'ARGV') end}
redis.register_function('keep', keep)
redis.register_function('tell', tell)
redis.register_command{name = 'hoarder.keep', keys = {first = 1}, callback = keep}`

// TestRunsKeepTheirValues: what one run was given is not to be reached in a later one, whatever a library has kept of its own runs.
func TestRunsKeepTheirValues(t *testing.T) {
	w := newWorld(t)
	w.do("function", "load", hoarder)
	w.do("function", "load", "#!lua name=plain\nlocal function f(keys, args) return #args end redis.register_function('plain', f) redis.register_command{name = 'plain.f', callback = f}")
	for _, keep := range [][]string{
		{"fcall", "keep", "1", "mine1", "mine2"}, {"fcall", "keep", "2", "mine1", "mine2", "mine3", "mine4"}, {"hoarder.keep", "mine1", "mine5", "mine6"},
		{"eval", "return redis.call('hoarder.keep', KEYS[1], ARGV[1], ARGV[2])", "1", "mine1", "mine2", "mine7"},
		{"eval", "return redis.require('hoarder').keep(KEYS, ARGV)", "2", "mine1", "mine2", "mine8"},
		{"eval", "local a, k = ARGV, KEYS local function f() return a, k end local function g() return f() end return redis.require('hoarder').give(g)", "1", "mine1", "mine9"},
	} {
		for n := range 9 { // runs with as many keys and arguments, and with others
			keys, args := n/3, []string{"secret1", "secret2", "secret3", "secret4"}[:n/3+n%3]
			for _, c := range [][]string{
				{"eval", "local a, k = ARGV, KEYS local function f() return a, k end local function g() return f() end g() return #ARGV", fmt.Sprint(keys)},
				{"fcall", "plain", fmt.Sprint(keys)}, {"plain.f"}, {"eval", "return redis.call('plain.f', unpack(ARGV))", "0"},
			} {
				if got := w.do(keep...); got[0] == '-' {
					t.Fatalf("%q: %s", keep, got)
				}
				if got := w.do(append(c, args...)...); got[0] != ':' {
					t.Fatalf("%q: %s", c, got)
				}
				if got := w.do("fcall", "tell", "0"); strings.Contains(got, "secret") || !strings.Contains(got, keep[len(keep)-1]) {
					t.Fatalf("after %q and then %q with %q the library sees %q", keep, c, args, got)
				}
			}
		}
	}
	w.do("eval", "return 1", "1", "secret", "secret")
	if got := w.do("function", "load", "#!lua name=late\nif redis.require('hoarder').globals() then error('secret') end redis.export{}"); got != "$4\r\nlate\r\n" {
		t.Errorf("a library that is loaded sees the arguments of the script before: %q", got)
	}
}

// TestFcallAllocates: a function that can keep nothing gets the tables of the arguments of the last run, one that may keep them gets its own.
func TestFcallAllocates(t *testing.T) {
	w := newWorld(t)
	w.do("function", "load", `#!lua name=lib
		local function double(n) return 2 * n end
		redis.register_function('pure', function(keys, args) return double(#keys) + #args end)
		redis.register_function('local', function(keys, args) local n, t = 1, nil t = args n = #t return n end)`)
	w.do("function", "load", "#!lua name=t\nlocal names = {'a', 'b'} redis.register_function('table', function(keys, args) return #names + #args end)")
	w.do("function", "load", "#!lua name=v\nlocal limit redis.register_function('variable', function(keys, args) limit = #args return limit end)")
	w.do("function", "load", "#!lua name=c\nlocal last = {0} redis.register_function('changed', function(keys, args) last[1] = #args end)")
	for name, want := range map[string]float64{"pure": 0, "local": 0, "table": 0, "changed": 2, "variable": 2} {
		raw := [][]byte{[]byte("fcall"), []byte(name), []byte("1"), []byte("k"), []byte("v")}
		if n := testing.AllocsPerRun(1000, func() {
			w.out.Buf = w.out.Buf[:0]
			w.run(raw)
		}); n != want {
			t.Errorf("%s: %v allocations, want %v", name, n, want)
		}
	}
}

// In each run the name of the command lies at the same address.
func TestCommandNamedByArgument(t *testing.T) {
	w := newWorld(t)
	for _, c := range [][2]string{{"incr", ":1\r\n"}, {"decr", ":0\r\n"}, {"pttl", ":-1\r\n"}} {
		if got := w.do("eval", "return redis.call(ARGV[1], 'k')", "0", c[0]); got != c[1] {
			t.Errorf("%s = %q, want %q", c[0], got, c[1])
		}
	}
}

// A new closure must not pass for that of an earlier run.
func TestMemoOfNewFunction(t *testing.T) {
	w := newWorld(t)
	w.do("function", "load", `#!lua name=m
		local module = redis.register_module{}
		local T = module.type{name = 'memo', fields = {'n'}}
		redis.export{T = T}
		module.command{syntax = 'M.ECHO key text', callback = function(key, text)
			return T.create(key):memo(function() return text end)
		end}`)
	for _, call := range [][]string{{"m.echo", "k"}, {"eval", "return redis.call('m.echo', 'k', ARGV[1])", "0"}} {
		for _, text := range []string{"a", "b", "c"} {
			if got, want := w.do(append(call, text)...), "$1\r\n"+text+"\r\n"; got != want {
				t.Errorf("%q %s = %q, want %q", call, text, got, want)
			}
		}
	}
}

// The caller of an upgrade callback may be a library that keeps nothing itself.
func TestUpgradeCallbackKeepsValues(t *testing.T) {
	w := newWorld(t)
	deploy := func(version int) {
		got := w.do("function", "load", "replace", fmt.Sprintf(`#!lua name=m
			local module, seen = redis.register_module{}, nil
			redis.export{T = module.type{name = 'acct', fields = {'n'}, version = %d, upgrade = function(v) seen = {'n=' .. v.n} end}}
			redis.register_function('seen', function() return seen[1] end)`, version))
		if got[0] == '-' {
			t.Fatal(got)
		}
	}
	deploy(1)
	w.do("function", "load", `#!lua name=user
		local T = redis.require('m').T
		redis.register_function('add', function(keys) local v = T.open(keys[1]) or T.create(keys[1]) v.n = v.n + 7 return v.n end)`)
	w.expectReplies("FCALL add 1 k", ":7")
	deploy(2)
	w.expectReplies("FCALL add 1 k", ":14", "FCALL add 1 other secret", ":7", "FCALL seen 0", "$3 n=7")
}
