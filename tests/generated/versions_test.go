package generated

import (
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/scripts"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

// Every package upgrades an older library before its first call, and never replaces a newer one. Each case has its own server, because a
// client releases a failed lock in the background, and may load the library for that.
func TestLibraryVersions(t *testing.T) {
	var major, minor int
	fmt.Sscanf(scripts.Version, "%d.%d", &major, &minor)
	older, newer := "0.0.9", fmt.Sprintf("%d.%d.0", major, minor+100) // as text, newer sorts first
	_, lock, _ := scripts.LookupFunction("lock_acquire")
	complete := func(version string) string {
		return strings.Replace(lock.Source, "return '"+scripts.Version+"'", "return '"+version+"'", 1)
	}
	only := func(version, more string) string {
		return "#!lua name=lock\n-- @library lock\nredis.register_function{function_name = 'lock_version',\n" +
			"  description = 'Tell which version of the library is loaded.', flags = {'no-writes'}, " +
			"callback = function() return '" + version + "' end}\n" + more
	}
	const outdated = "redis.register_function{function_name = 'lock_acquire', callback = function() return redis.error_reply('OLD') end}"
	const first, second = "m.cycle => 8000000000000001", "\nm.cycle => 8000000000000002"
	for _, name := range []string{"go", "ts", "python", "asyncio"} {
		t.Run(name, func(t *testing.T) {
			run := startRunner(t, name, redistest.Start(t))
			for title, c := range map[string]struct{ source, rule, steps, want string }{
				"a call upgrades":             {only(older, outdated), "", first, scripts.Version},
				"load upgrades":               {complete(older), "", "app.load", scripts.Version},
				"a newer one stays":           {complete(newer), "", first + "\napp.load", newer},
				"it stays without a function": {only(newer, ""), "", `m.cycle => {"error": "~Function not found"}`, newer},
				"a user may not load":         {complete(older), "-function", first + second, older},
				"a user may only write":       {complete(older), "-function -fcall_ro", first + second, older},
				"a user may only load, older": {complete(older), "-fcall -fcall_ro", "app.load", scripts.Version},
				"a user may only load, newer": {complete(newer), "-fcall -fcall_ro", "app.load", newer},
				"versions are compared once": {complete(scripts.Version), "",
					"m.cycle\nredis CONFIG RESETSTAT\nm.cycle\nm.cycle", scripts.Version},
			} {
				addr := redistest.Start(t)
				t.Run(title, func(t *testing.T) {
					p := playOn(t, addr, run)
					rdb := p.rdb
					p.must("FUNCTION", "LOAD", "REPLACE", c.source)
					p.must("SET", "lock:{m}:fence", "8000000000000000") // ahead of the clock, so that fences count
					p.must(anys(strings.Fields("ACL SETUSER default " + c.rule))...)
					p.steps("m = app.mutex {\"name\": \"m\"}\n" + c.steps)
					if strings.Contains(c.steps, "RESETSTAT") && strings.Contains(rdb.Info(t.Context(), "commandstats").Val(), "fcall_ro") {
						t.Error("later calls asked for the version again")
					}
					p.must("ACL", "SETUSER", "default", "+@all")
					if got := rdb.FCallRO(t.Context(), "lock_version", nil).Val(); got != c.want {
						t.Errorf("the server has version %v, want %s", got, c.want)
					}
				})
			}
		})
	}
}

func TestUsersLibraryIsNeverReplaced(t *testing.T) {
	_, cache, _ := scripts.LookupFunction("cache_fill")
	const mine = "\nredis.register_function('mine', function() return 'mine' end)"
	const own, get = "#!lua name=cache" + mine, "c = app.cache {\"name\": \"c\"}\nc.get {\"key\": \"a\", \"load\": 1}\n"
	const works = get + "redis EXISTS cache:c:{a} => 1\nredis FCALL_RO cache_version 0 => \"" + scripts.Version + "\""
	const refused = `app.load => {"error": "~already exists, and is not evald's: rename or delete it"}`
	older := func(name string) string {
		return strings.Replace(cache.SourceAs(name), "return '"+scripts.Version+"'", "return '0.0.9'", 1)
	}
	withVersion := func(flags string) string {
		return own + "\nredis.register_function{function_name = 'cache_version', flags = {" + flags + "}, " +
			"callback = function() return '0.0.1' end}"
	}
	servers := map[string]func(*testing.T) string{
		"redis": func(t *testing.T) string { return redistest.Start(t) },
		"evald": func(t *testing.T) string { return proctest.Start(t, proctest.Build(t), "--in-memory") },
	}
	for _, name := range runnerNames {
		t.Run(name, func(t *testing.T) {
			run := startRunner(t, name, redistest.Start(t))
			for title, c := range map[string]struct {
				sources []string
				steps   string
			}{
				"a first call":                  {[]string{own}, works},
				"load":                          {[]string{own}, "app.load\napp.load\n" + works},
				"an upgrade by a call":          {[]string{own, older("evald_cache")}, works},
				"an upgrade by load":            {[]string{own, older("evald_cache")}, "app.load\n" + works},
				"both names are taken":          {[]string{own, "#!lua name=evald_cache\nredis.register_function('f', function() end)"}, refused},
				"it has a version":              {[]string{withVersion("'no-writes'")}, get + refused},
				"its version writes":            {[]string{withVersion("")}, get + refused},
				"it is a copy with an addition": {[]string{older("cache") + mine}, get + refused},
			} {
				for server, start := range servers {
					t.Run(server+"/"+title, func(t *testing.T) {
						p := playOn(t, start(t), run)
						for _, source := range c.sources {
							p.must("FUNCTION", "LOAD", source)
						}
						p.steps(c.steps + "\nredis FCALL mine 0 => \"mine\"")
					})
				}
			}
		})
	}
}
