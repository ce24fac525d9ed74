package scripting

import (
	"regexp"
	"strings"
	"testing"
)

func TestRollbackFunctionEndsTheScriptAndUndoes(t *testing.T) {
	w := newWorld(t)
	w.do("set", "k", "before")
	got := w.do("eval", "redis.call('set','k','inside') pcall(function() redis.rollback('STALE try again') end) return 1", "0")
	if !strings.HasPrefix(got, "-STALE try again script: ") {
		t.Errorf("reply %q", got)
	}
	if got := w.do("get", "k"); got != "$6\r\nbefore\r\n" {
		t.Errorf("k is %q", got)
	}
}

func TestExplainRepliesEffectsAndLeavesNone(t *testing.T) {
	w := newWorld(t)
	w.do("set", "k", "before")
	got := w.do("script", "explain", "redis.call('set',KEYS[1],ARGV[1]) redis.call('get','k') redis.call('incr','n') return redis.call('get',KEYS[1])", "1", "k", "v")
	want := "*4\r\n$6\r\nresult\r\n$1\r\nv\r\n$7\r\neffects\r\n*2\r\n*3\r\n$3\r\nset\r\n$1\r\nk\r\n$1\r\nv\r\n*2\r\n$4\r\nincr\r\n$1\r\nn\r\n"
	if got != want {
		t.Errorf(" got %q\nwant %q", got, want)
	}
	if got := w.do("get", "k") + w.do("exists", "n"); got != "$6\r\nbefore\r\n:0\r\n" {
		t.Errorf("afterwards %q", got)
	}
}

// TestExplainFunction is a dry run of a function, which needs the right to call it.
func TestExplainFunction(t *testing.T) {
	w := newWorld(t)
	source := "#!lua name=lib\nredis.register_function('put', function(k, a) redis.call('set', k[1], a[1]) return 7 end)"
	w.do("function", "load", source)
	want := "*4\r\n$6\r\nresult\r\n:7\r\n$7\r\neffects\r\n*1\r\n*3\r\n$3\r\nset\r\n$1\r\nk\r\n$1\r\nv\r\n"
	if got := w.do("script", "explain", "#!lua function=put\n", "1", "k", "v"); got != want {
		t.Errorf(" got %q\nwant %q", got, want)
	}
	if got := w.do("exists", "k"); got != ":0\r\n" {
		t.Errorf("k exists: %q", got)
	}
	if got := w.do("script", "stats", "put"); !strings.Contains(got, "$5\r\ncalls\r\n:0\r\n") {
		t.Errorf("a dry run counts as a call: %q", got)
	}
	if got := w.do("script", "explain", "#!lua function=absent", "0"); got != "-ERR Function not found\r\n" {
		t.Errorf("a function that does not exist: %q", got)
	}
	if got := w.do("script", "show", "PUT"); !strings.Contains(got, source) {
		t.Errorf("show: %q", got)
	}
}

func TestStatsCountRuns(t *testing.T) {
	w := newWorld(t)
	sha := w.do("script", "load", "-- adds one\nif ARGV[1] then error('no') end return redis.call('incr','n')")[5:45]
	w.do("evalsha", sha, "0")
	w.do("evalsha", sha, "0")
	w.do("evalsha", sha, "0", "fail")
	got := w.do("script", "stats", sha)
	for _, want := range []string{"$5\r\ncalls\r\n:3\r\n", "$6\r\nerrors\r\n*2\r\n$3\r\nERR\r\n:1\r\n", "$8\r\ncommands\r\n:2\r\n", "$12\r\nkeys_touched\r\n:2\r\n"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is not in %q", want, got)
		}
	}
	if !strings.Contains(got, "$11\r\nlast_errors\r\n*2\r\n$") || !strings.Contains(got, "no script: "+sha) || !strings.Contains(got, "$14\r\nhistogram_usec\r\n*") {
		t.Errorf("no last error and histogram in %q", got)
	}
	if got := w.do("script", "list"); !strings.Contains(got, "$8\r\nadds one\r\n") {
		t.Errorf("list: %q", got)
	}
	w.do("script", "stats", "reset")
	if got := w.do("script", "stats", sha); !strings.Contains(got, "$5\r\ncalls\r\n:0\r\n") {
		t.Errorf("after reset %q", got)
	}
}

// TestErrorsAreCountedCheaply: scripts invent texts and codes of any length, and may fail a million times.
func TestErrorsAreCountedCheaply(t *testing.T) {
	var s stats
	for i := range 2 * maxErrorCodes {
		s.failed(strings.Repeat(string(rune('a'+i)), 1_000_000), 1)
	}
	if len(s.errors) != maxErrorCodes {
		t.Errorf("%d codes are kept", len(s.errors))
	}
	for code, f := range s.errors {
		if len(code) > keptErrorText || len(f.text) > keptErrorText {
			t.Fatalf("a code of %d bytes is kept, and a text of %d", len(code), len(f.text))
		}
	}
	s = stats{}
	if n := testing.AllocsPerRun(100, func() { s.failed("BUSY try again", 1) }); n != 0 || s.errors["BUSY"].count != 101 {
		t.Errorf("%v allocations, %d errors", n, s.errors["BUSY"].count)
	}
}

// A busy machine can take the first millisecond away from a run.
func TestProfileCountsTheFirstLinesOfAStalledRun(t *testing.T) {
	w, now := newWorld(t), int64(0)
	w.ctx.Env.Nanotime = func() int64 { now += 2 * measureMost; return now }
	sha := strings.Fields(w.do("script", "load", "local a = 1\nlocal b = a\nlocal c = b\nreturn c"))[1]
	w.do("script", "profile", sha, "on")
	w.do("evalsha", sha, "0")
	if got := w.do("script", "profile", sha, "report"); strings.Count(got, "runs\r\n:1\r\n") != 1+4 {
		t.Errorf("the report = %q, want one run of the script and of each of its 4 lines", got)
	}
}

// TestProfile: a short run is measured line by line, and a long one is looked at.
func TestProfile(t *testing.T) {
	w, now := newWorld(t), int64(0)
	w.ctx.Env.Nanotime = func() int64 { now += 1000; return now } // lines are counted only during a run's first millisecond
	profile := func(name string, call ...string) string {
		t.Helper()
		if got := w.do("script", "profile", name, "on"); got != "+OK\r\n" {
			t.Fatal(got)
		}
		w.do(call...)
		got := w.do("script", "profile", name, "report")
		if !strings.HasPrefix(got, "*12\r\n$4\r\nruns\r\n:1\r\n$8\r\nmeasured\r\n:1\r\n") {
			t.Errorf("%s: %q", name, got)
		}
		w.do("script", "profile", name, "off")
		return got
	}
	short := "local n = 0\nfor i = 1, 7 do\n  n = n + i\nend\nreturn redis.call('incr', 'n')"
	sha := w.do("script", "load", short)[5:45]
	got := profile(sha, "evalsha", sha, "0")
	for _, want := range []string{"line\r\n:1\r\n$4\r\nruns\r\n:1\r\n", "line\r\n:3\r\n$4\r\nruns\r\n:7\r\n", "line\r\n:5\r\n$4\r\nruns\r\n:1\r\n",
		"calls\r\n:1\r\n", "*2\r\n$4\r\nincr\r\n:1\r\n"} {
		if !strings.Contains(got, want) {
			t.Errorf("short: no %q in %q", want, got)
		}
	}
	sha = w.do("script", "load", "local function f(n)\n  return n\nend\nreturn redis.call('incrby', 'n', f(1))")[5:45]
	if got := profile(sha, "evalsha", sha, "0"); !regexp.MustCompile(`line\r\n:4\r\n[^l]*calls\r\n:1\r\n`).MatchString(got) {
		t.Errorf("a command counts for the function that was called before it: %q", got)
	}
	if got := w.do("script", "profile", sha, "report"); got != "-ERR Profiling of this script is off\r\n" {
		t.Errorf("off: %q", got)
	}
	w.do("function", "load", "#!lua name=l\nlocal function f()\n  local n = 0\n  for i = 1, 1e6 do\n    n = n + i\n  end\n  redis.call('exists', 'x')\n  return n\nend\n"+
		"redis.register_function('f', f)\nredis.register_command{name = 'my.f', callback = f}")
	most := regexp.MustCompile(`line\r\n:[45]\r\n\$4\r\nruns\r\n:\d+\r\n\$4\r\nusec\r\n\$\d+\r\n\d{4}`) // over a millisecond
	behind := regexp.MustCompile(`line\r\n:7\r\n[^l]*calls\r\n:1\r\n`)
	for name, call := range map[string][]string{"f": {"fcall", "f", "0"}, "my.f": {"my.f"}} {
		got := profile(name, call...)
		if !most.MatchString(got) {
			t.Errorf("%s: the loop has taken no time: %q", name, got)
		}
		if !behind.MatchString(got) {
			t.Errorf("%s: the command behind the loop is not on its line: %q", name, got)
		}
	}
}

func TestOwnMemoryLimit(t *testing.T) {
	w := newWorld(t)
	got := w.do("eval", "#!lua max-memory=100000\nlocal t = {} for i = 1, 1e6 do t[i] = i end return 1", "0")
	if !strings.HasPrefix(got, "-ERR Script exceeded script-max-memory") {
		t.Errorf("reply %q", got)
	}
	if got := w.do("eval", "#!lua max-memory=x\nreturn 1", "0"); got != "-ERR Invalid value of lua shebang option: max-memory=x\r\n" {
		t.Errorf("bad option: %q", got)
	}
}

func TestOwnRuntimeLimit(t *testing.T) {
	w := newWorld(t)
	got := w.do("eval", "#!lua max-runtime=5\nwhile true do end", "0")
	if !strings.HasPrefix(got, "-ERR Script exceeded script-max-runtime") {
		t.Errorf("reply %q", got)
	}
}

// TestHelpNamesEverySubcommand, those of evald too.
func TestHelpNamesEverySubcommand(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"script", "function"} {
		help := w.do(name, "help")
		for _, sub := range w.ctx.Env.Table.Lookup([]byte(name)).Sub {
			if !strings.Contains(help, "\n+"+strings.ToUpper(sub.Name)) {
				t.Errorf("%s HELP does not name %s", name, sub.Name)
			}
		}
	}
}
