package breaking

import (
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripts"
)

const shebang = "#!lua name=shop\n"

// changes compares two sources of a library.
func changes(served, next string) []string { return Between(load(served), load(next)) }

func load(sources ...string) map[string]scripting.Registered {
	return scripting.ReadRegistered(sources, nil)
}

// library returns a library with the function f. The fields of its header are separated by semicolons.
func library(fields string) string {
	var header string
	if fields != "" {
		header = "-- @" + strings.ReplaceAll(fields, "; ", "\n-- @") + "\n"
	}
	return shebang + header + "redis.register_function('f', function() end)\n"
}

func TestHeaders(t *testing.T) {
	const pair, rows = "reply a (count); reply b (count)", "arg r[].a (string); arg r[].b (string)"
	for _, c := range []struct{ old, now, want string }{
		{pair, "reply b (count); reply a (count)", "reply value a moved from position 1 to 2; reply value b moved from position 2 to 1"},
		{pair, "reply a (count); reply c (count)", "reply value b was renamed or replaced by c"},
		{pair, "reply a (count)", "the reply changed from an array to one value; reply value b was removed"},
		{"reply a (count)", pair, "the reply changed from one value to an array"},
		{"reply a (count)", "reply a... (count)", "the reply changed from one value to an array"},
		{pair, "reply nil never; " + pair, "the reply can now be nil"},
		{pair, "reply a (count); reply [b] (count)", "reply value b can now be nil"},
		{"reply nil never; " + pair, "reply a (count); reply [b] (count)", "reply value b can now be nil"},
		{pair, "reply a (count); reply b... (count)", "reply value b now repeats"},
		{"reply a (count); reply b... (count)", pair, "reply value b no longer repeats"},
		{"reply a (integer)", "reply a (int64)", "reply value a changed its type from (integer) to (int64)"},
		{"arg a (int64)", "arg a (number)", "argument a changed its type from (int64) to (number)"},
		{"arg a (integer); arg b (count)", "arg a (int64); arg b (int64)", ""},
		{"key k=k:<a> (any); arg a (string)", "key k=k:<a!> (any); arg a (string)", "key k changed its template from k:<a> to k:<a!>"},
		{"reply a (ms)", "reply a (s)", "reply value a changed its type from (ms) to (s)"},
		{"reply a (integer)", "reply a (number)", "reply value a changed its type from (integer) to (number)"},
		{"reply a (0=x|1=y)", "reply a (0=x|1=y|2=z)", "reply value a changed its type from (0=x|1=y) to (0=x|1=y|2=z)"},
		{"reply r[].a (count)", "reply r[].a (count); reply r[].b (count)", "reply value r[].b is new, and changes the length of each row"},
		{"reply a (count)", "purpose Text.", "reply value a was removed"},
		{"key a (hash); key b (set)", "key b (set)", "key a was removed; key b moved from position 2 to 1"},
		{"key a (hash)", "key a (hash); key b (set)", "key b is new and required"},
		{"key a (hash)", "key a (set)", "key a changed its type from (hash) to (set)"},
		{"key k=a:<n> (set); arg n (count)", "key k=b:<n> (set); arg n (count)", "key k changed its template from a:<n> to b:<n>"},
		{"key k=a:<n> (set); arg n (count)", "key k (set); arg n (count)", "key k lost its template, a:<n>"},
		{"reply a (count)", "arg n (count); reply a (count)", "argument n is new and required"},
		{"arg [a] (ms)", "arg a (ms)", "argument a is now required"},
		{"arg [a=1] (ms)", "arg [a=2] (ms)", "argument a changed its default from 1 to 2"},
		{"arg [a=1] (ms)", "arg [a] (ms)", "argument a lost its default, 1"},
		{"arg a... (ms)", "arg a (ms)", "argument a no longer takes several values"},
		{"arg a (x|y|z)", "arg a (x|y)", "argument a changed its type from (x|y|z) to (x|y)"},
		{rows, rows + "; arg r[].c (ms)", "argument r[].c is new, and changes the length of each row"},
		{pair, "", "the header was removed, so its keys, arguments and reply cannot be compared"},
		{pair, "reply", "the header is no longer valid: line 2: @reply is empty"},

		{"", "key a (hash); " + pair, ""},
		{"key k (set); arg n (count)", "key k=a:<n> (set); arg n (count)", ""},
		{"purpose Text.", "key a (hash); " + pair, ""},
		{"reply a (nonsense)", pair, ""},
		{"key a (hash)", "key a (any) text; key [b] (set); arg [c=1] (ms); error FULL when; " + pair, ""},
		{pair, pair + "; reply [c] (string); reply d... (count)", ""},
		{"arg a (count); arg b (x|y)", "arg a (number); arg [b...] (x|y|z)", ""},
		{"arg a (int)", "arg a (integer); arg r[].[b] (ms); arg r[].[c] (ms)", ""},
		{"reply a (x|y)", "reply a (x|y|z)", ""},
		{"reply a (0=x|1=y|2=z)", "reply a (1=y|0=x)", ""},
		{"reply [a] (string)", "reply nil never; reply a (string)", ""},
		{"reply nil never; reply a (string)", "reply [a] (string)", ""},
	} {
		got := strings.ReplaceAll(strings.Join(changes(library(c.old), library(c.now)), "; "), "f: ", "")
		if got != c.want {
			t.Errorf("from %q to %q:\n got %q\nwant %q", c.old, c.now, got, c.want)
		}
	}
}

func TestRegistrations(t *testing.T) {
	flagged := func(flags string) string {
		return "redis.register_function{function_name = 'get', callback = function() end, flags = " + flags + "}"
	}
	const plain = "redis.register_function('get', function() end)"
	loop := func(name string) string {
		return "for _, n in redis.lua.ipairs{'" + name + "'} do redis.register_function(n, function() end) end"
	}
	for _, c := range []struct{ old, now, want string }{
		{plain, "redis.export{} -- " + plain, "get: the function was removed"},
		{flagged("{'no-writes'}"), plain, "get: the flag no-writes was removed"},
		{flagged("{'allow-cross-slot-keys'}"), flagged("{}"), "get: the flag allow-cross-slot-keys was removed"},
		{plain, flagged("{'no-cluster'}"), "get: the flag no-cluster was added"},
		{plain, loop("put"), "get: the function was removed"},
		{"-- @name get\n-- @reply a (ms)\n" + loop("get"), "-- @name get\n-- @reply a (s)\n" + loop("get"), "get: reply value a changed"},
		{plain, loop("get"), ""},
		{plain, flagged("{'no-writes'}"), ""},
		{flagged("{'no-writes'}"), flagged("{'no-' .. 'writes'}"), ""},
		{flagged("{'no-writes'}"), flagged("{'allow-' .. 'oom'}"), "get: the flag no-writes was removed"},
		{plain, "if false then " + plain + " end redis.export{}", "get: the function was removed"},
		{plain, "local add = server.register_function\nadd('GET', function() end)", ""},
		{plain, "end", ""},
	} {
		got := changes(shebang+c.old, shebang+c.now)
		if len(got) != min(len(c.want), 1) || len(got) > 0 && !strings.HasPrefix(got[0], c.want) {
			t.Errorf("from %q to %q: got %q, want %q", c.old, c.now, got, c.want)
		}
	}
}

func TestCommands(t *testing.T) {
	const module = `local m = redis.register_module{name = 'ring', version = 1}
local function declare(syntax, options, flags)
  m.command{syntax = syntax, options = options, flags = flags, callback = function() end}
end
`
	command := func(syntax string) string { return module + "declare('" + syntax + "')" }
	named := func(options string) string { return module + "declare('RING.GET key', " + options + ")" }
	flagged := func(flags string) string { return module + "declare('RING.GET key', nil, {" + flags + "})" }
	replying := func(reply string) string { return module + "-- @reply " + reply + "\ndeclare('RING.GET key')" }
	plain := func(fields string) string {
		return "redis.register_command{name = 'ring.get', callback = function() end, " + fields + "}"
	}
	for _, c := range []struct{ old, now, want string }{
		{command("RING.GET key"), module, "RING.GET: the command was removed"},
		{command("RING.GET key"), module + "-- declare('RING.GET key')", "RING.GET: the command was removed"},
		{plain(""), module, "RING.GET: the command was removed"},
		{named("{'[NX]', '[EX s]'}"), named("{'[NX]'}"), `RING.GET: the arguments changed from "key [NX] [EX s]" to "key [NX]"`},
		{named("{'[NX]'}"), named("{'[NX]', '<L|R>'}"), "RING.GET: the arguments changed"},
		{command("RING|GET key"), command("RING|PUT key"), "RING|GET: the command was removed"},
		{command("RING.GET key a b"), command("RING.GET key b a"), `RING.GET: the arguments changed from "key a b" to "key b a"`},
		{command("RING.GET"), command("RING.GET key"), "RING.GET: the arguments changed"},
		{command("RING.GET key [NX]"), command("RING.GET key"), "RING.GET: the arguments changed"},
		{command("RING.GET key [a]"), command("RING.GET key [b] [a]"), "RING.GET: the arguments changed"},
		{command("RING.GET key [A] v [B]"), command("RING.GET key [B] v [A]"), "RING.GET: the arguments changed"},
		{command("RING.GET key:string n:count (a b:X|Y)... <L|R> [T t]..."), command("RING.GET key"),
			`RING.GET: the arguments changed from "key:string n:count (a b:X|Y)... <L | R> [T t]..." to "key"`},
		{flagged("'no-writes'"), flagged(""), "RING.GET: the flag no-writes was removed"},
		{flagged(""), flagged("'blocking'"), "RING.GET: the flag blocking was added"},
		{flagged(""), flagged("'no-repeats'"), "RING.GET: the flag no-repeats was added"},
		{replying("n (ms)"), replying("n (s)"), "RING.GET: reply value n changed its type"},
		{plain("arity = -2"), plain("arity = -3"), "RING.GET: the arity changed from -2 to -3"},
		{plain("arity = -2"), plain("arity = 2"), "RING.GET: the arity changed from -2 to 2"},
		{plain("arity = 2"), command("RING.GET key n"), "RING.GET: the arity changed from 2 to 3"},
		{plain("keys = {first = 1}"), plain("keys = {first = 2}"), "RING.GET: other arguments are now its keys"},

		{command("RING.GET key [NX] [EX s]"), named("{'[NX]', '[GET] [EX s]'}"), ""},
		{named("{'[NX]', '[EX s]'}"), named("{'[EX s]', '[' .. 'NX]'}"), ""},
		{command("RING.GET key [LIMIT n [OFFSET m]]"), command("ring.get  key:key [SIZE n2:integer] [LIMIT n [OFFSET m]] [a b]"), ""},
		{flagged("'no-writes'"), flagged("'no-writes', 'blocking'"), ""},
		{command("RING.GET key"), replying("n (s)"), ""},
		{plain("arity = 3, keys = {first = 1}"), plain("arity = -2, keys = {first = 1}, flags = {'no-writes'}"), ""},
		{plain(""), command("RING.GET key"), ""},
		{module, command("RING.GET key"), ""},
	} {
		next := load(shebang + c.now)
		got := Between(load(shebang+c.old), next)
		if err := next["shop"].Err; err != nil || len(got) != min(len(c.want), 1) || len(got) > 0 && !strings.HasPrefix(got[0], c.want) {
			t.Errorf("from %q to %q: got %q and the error %v, want %q", c.old, c.now, got, err, c.want)
		}
	}
}

func TestFunctionMoves(t *testing.T) {
	served := load(library("reply a (ms)") + "redis.register_function('com' .. 'puted', function() end)")
	got := Between(served, load(shebang+"redis.export{}", strings.Replace(library("reply a (s)"), "shop", "other", 1)))
	want := []string{"computed: the function was removed", "f: reply value a changed its type from (ms) to (s)"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBundledLibraries(t *testing.T) {
	for _, lib := range scripts.Libraries() {
		if got := changes(lib.Source, lib.Source); got != nil {
			t.Errorf("%s is not compatible with itself: %q", lib.Name, got)
		}
		if got := Between(load(lib.Source), nil); len(got) <= len(lib.Functions) { // and the one for its version
			t.Errorf("%s: %d functions removed, want more than %d", lib.Name, len(got), len(lib.Functions))
		}
	}
}
