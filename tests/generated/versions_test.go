package generated

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/internal/testutil/redistest"
	"github.com/evald/evald/scripts"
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
		return "#!lua name=lock\nredis.register_function{function_name = 'lock_version', flags = {'no-writes'}, " +
			"callback = function() return '" + version + "' end}\n" + more
	}
	const outdated = "redis.register_function('lock_acquire', function() return redis.error_reply('OLD') end)"
	const first, second = "m.cycle => 8000000000000001", "\nm.cycle => 8000000000000002"
	for _, name := range []string{"go", "ts", "python", "asyncio"} {
		t.Run(name, func(t *testing.T) {
			run := startRunner(t, name, redistest.Start(t))
			for title, c := range map[string]struct{ source, rule, steps, want string }{
				"a call upgrades":              {only(older, outdated), "", first, scripts.Version},
				"load upgrades":                {complete(older), "", "app.load", scripts.Version},
				"a newer one stays":            {complete(newer), "", first + "\napp.load", newer},
				"it stays without a function":  {only(newer, ""), "", `m.cycle => {"error": "~Function not found"}`, newer},
				"a user may not load":          {complete(older), "-function", first + second, older},
				"a user may only write":        {complete(older), "-function -fcall_ro", first + second, older},
				"a user may only load, older":  {complete(older), "-fcall -fcall_ro", "app.load", scripts.Version},
				"a user may only load, newer":  {complete(newer), "-fcall -fcall_ro", "app.load", newer},
				"an unversioned one is loaded": {"#!lua name=lock\nredis.register_function('f', function() end)", "", "m.cycle", scripts.Version},
				"versions are compared once": {complete(scripts.Version), "",
					"m.cycle\nredis CONFIG RESETSTAT\nm.cycle\nm.cycle", scripts.Version},
			} {
				addr := redistest.Start(t)
				t.Run(title, func(t *testing.T) {
					rdb := redis.NewClient(&redis.Options{Addr: addr, Protocol: 2})
					defer rdb.Close()
					p := &play{t: t, rdb: rdb, runners: []runner{run}, kinds: map[string]string{}, results: map[string]any{"server": addr}}
					p.must("FUNCTION", "LOAD", "REPLACE", c.source)
					p.must("SET", "lock:{m}:fence", "8000000000000000") // ahead of the clock, so that fences count
					p.must(anys(strings.Fields("ACL SETUSER default " + c.rule))...)
					p.step(`app = connect {"address": "$server"}`)
					for step := range strings.SplitSeq("m = app.mutex {\"name\": \"m\"}\n"+c.steps, "\n") {
						p.step(step)
					}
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
