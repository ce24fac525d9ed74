package server

import (
	"cmp"
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
)

const checkedLibrary = `#!lua name=game
local lock = redis.require('lock')

-- @key lock=lock:{<tenant>}:<name> (string)
-- @key fence=fence:{<tenant>} (string)
-- @arg tenant (caller)
-- @arg name (string)
redis.register_function{function_name = 'hold', flags = {'run-as-owner', 'check-keys'}, callback = function(keys)
  return lock.lock_acquire(keys, {'token', '3600000'})[1]
end}

-- @key wallet=credits:{<tenant>} (string)
-- @arg tenant (caller)
redis.register_function{function_name = 'balance', flags = {'run-as-owner', 'check-keys', 'no-writes'}, callback = function(keys)
  return redis.call('GET', keys[1])
end}

-- @key from=credits:{<tenant>} (string)
-- @key to=credits:{<friend>} (string)
-- @arg tenant (caller)
-- @arg friend (string)
redis.register_function{function_name = 'give', flags = {'check-keys'}, callback = function() return 1 end}`

func TestCheckedKeys(t *testing.T) {
	admin, as := bankServer(t)
	admin.load(checkedLibrary)
	admin.starts("SET credits:{acme} 100", "OK")
	acme := as("acme", "~* &* +@all")
	const misuse, wrongRole = " 2 lock:{acme}:n credits:{acme} acme n", "key 2 must be fence:{<tenant>}"
	refused := func(what, got, want string) {
		t.Helper()
		if !strings.Contains(got, "checks its keys: "+want) {
			t.Errorf("%s = %s, want a refusal: %s", what, got, want)
		}
	}
	for _, c := range [][2]string{
		{"FCALL hold" + misuse, wrongRole},
		{"FCALL HOLD@id" + misuse, wrongRole},
		{"SCRIPT EXPLAIN hold" + misuse, wrongRole},
		{"FCALL hold 2 lock:{bob}:n fence:{bob} bob n", "argument 1 (tenant) must be the caller's"},
		{"FCALL hold 2 lock:{acme}:a:b fence:{acme} acme a:b", "key 1 must be"},
		{"FCALL hold 2 lock:{acme}: fence:{acme} acme", "argument 2 (name) is part of a key"},
		{"FCALL hold 1 lock:{acme}:n acme n", "the number of keys must be 2"},
		{"FCALL hold 3 lock:{acme}:n fence:{acme} x acme n", "the number of keys must be 2"},
		{"FCALL hold 0", "argument 1"},
		{"FCALL_RO balance 1 app:credits:{acme} acme", "key 1 must be"},
		{"FCALL give 2 credits:{acme} credits:{acme} acme acme", "keys 1 and 2 must differ"},
	} {
		refused(c[0], acme.do(c[0]), c[1])
	}
	acme.starts("MULTI", "OK")
	acme.starts("FCALL hold"+misuse, "QUEUED")
	refused("EXEC", acme.do("EXEC"), wrongRole)
	acme.starts("FCALL hold 2 lock:{acme}:a%3Ab fence:{acme} acme a:b", "1")
	acme.starts("FCALL_RO balance 1 credits:{acme} acme", "100")

	channel := reply.LiveChannel("balance", []string{"credits:{acme}"}, []string{"acme"})
	acme.call("SUBSCRIBE", channel)
	if got := acme.read(); !strings.Contains(got, "100") {
		t.Errorf("the live query gave %s, want 100", got)
	}
	bob := as("bob", "~* &* +@all")
	bob.call("SUBSCRIBE", channel)
	refused("another user's live query", bob.read(), "argument 1")

	long := strings.Repeat("u", slowRunText) // logs keep only so much of a name
	refused("a longer name's call", as(long+"2", "~* +@all").call("FCALL", "balance", "1", "credits:{"+long+"}", long), "argument 1")
}

func TestCheckedKeysFailClosed(t *testing.T) {
	w := newWire(t, startServer(t, nil).Dial())
	const fields = " flags = {'check-keys'}, callback = function() end}\n"
	const f, key = "redis.register_function{function_name = 'f'," + fields, "-- @key k=k:<a> (any)\n-- @arg a (string)\n"
	for _, c := range [][2]string{
		{f, "has no header"},
		{key + "\n" + f, "has no header"},
		{key + "redis.register_function{function_name = ('F'):lower()," + fields, "has no header"},
		{"if false then\n" + key + f + "end\n" + f, "has no header"},
		{"if false then\n" + key + f + "end\n" + key + f, "several headers"},
		{"-- @arg a (string)\n" + f, "has no key template"},
		{"-- @key k=k:<b> (any)\n" + f, "names no @arg"},
		{key + "-- @arg [me] (caller)\n" + f, "cannot be optional"},
		{key + "-- @key more (any)\n" + f, "more has no template"},
		{key + "-- @key [more] (any)\n" + f, "[more] has no template"},
		{key + "-- @key more... (any)\n" + f, "more... has no template"},
		{key + f + "-- @key n=k:count (any)\nredis.register_function('g', function() end)", "turn its key k:<a> into k:count"},
		{key + "redis.register_command{name = 'a.b'," + fields, "only for functions"},
		{"redis.register_module{name = 'mod'}.command{syntax = 'MOD.B'," + fields, "only for functions"},
	} {
		source := "#!lua name=l\n" + c[0]
		for _, got := range []string{w.call("FUNCTION", "LOAD", source), w.call("FUNCTION", "RESTORE", dumpOf(source))} {
			if !strings.Contains(got, c[1]) {
				t.Errorf("%s\ngot %s, want %s", source, got, c[1])
			}
		}
	}
	if got := w.call("EVAL", "#!lua flags=check-keys\nreturn 1", "0"); !strings.Contains(got, "Unexpected flag") {
		t.Errorf("EVAL = %s, want a refusal", got)
	}
}

// A function that runs as its owner is held to what its header declares, without the flag check-keys. No header stops the load.
func TestOwnersKeysAreChecked(t *testing.T) {
	admin, as := bankServer(t)
	library := "#!lua name=meter\n"
	for name, header := range map[string]string{
		"serve":   "@key credits=credits:{<t>} (string)\n@key used=credits:{<t>}:used (string)\n@arg t (string)",
		"mixed":   "@key own=credits:{<t>} (string)\n@key other (string)\n@key [more...] (string)\n@arg t (caller)",
		"keyless": "@arg t (caller)",
		"typo":    "@key credits=credits:{<tenant>} (string)\n@arg t (string)",
	} {
		library += strings.ReplaceAll("\n"+header, "\n", "\n-- ") + "\nredis.register_function{function_name = '" + name +
			"', flags = {'run-as-owner'}, callback = function() return 1 end}\n"
	}
	admin.load(library)
	acme := as("acme", "~* +fcall")
	for _, c := range [][2]string{
		{"serve 2 credits:{a} credits:{a}:used a", ""},
		{"serve 2 credits:{a} credits:{a} a", "key 2 must be credits:{<t>}:used"},
		{"serve 2 credits:{a}:used credits:{a} a", "key 1 must be"},
		{"serve 1 credits:{a} a", "the number of keys must be 2"},
		{"mixed 4 credits:{acme} x y y acme", ""},
		{"mixed 2 credits:{bob} x bob", "argument 1 (t) must be the caller's"},
		{"mixed 2 credits:{acme} credits:{acme} acme", "keys 1 and 2 must differ"},
		{"mixed 3 credits:{acme} x x acme", "keys 2 and 3 must differ"},
		{"mixed 1 credits:{acme} acme", "the number of keys must be at least 2"},
		{"keyless 1 x acme", ""},
		{"keyless 0 bob", "argument 1 (t) must be the caller's"},
		{"typo 1 credits:{a} a", "its header is invalid"},
	} {
		got := acme.do("FCALL " + c[0])
		if c[1] == "" && got != "1" || c[1] != "" && !strings.Contains(got, "checks its keys: "+c[1]) {
			t.Errorf("FCALL %s = %s, want %s", c[0], got, cmp.Or(c[1], "1"))
		}
	}
}
