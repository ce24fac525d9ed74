package generated

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

// playOn returns a scenario whose clients connect to addr, and which needs no DEBUG CLOCK.
func playOn(t *testing.T, addr string, run runner) *play {
	rdb := redis.NewClient(&redis.Options{Addr: addr, Protocol: 2})
	t.Cleanup(func() { rdb.Close() })
	p := &play{t: t, rdb: rdb, runners: []runner{run}, kinds: map[string]string{}, results: map[string]any{"server": addr}}
	p.step(`app = connect {"address": "$server"}`)
	return p
}

func (p *play) steps(lines string) {
	for line := range strings.SplitSeq(strings.TrimSpace(lines), "\n") {
		if line != "app = connect" {
			p.step(line)
		}
	}
}

func TestMiddlewareLimitsWhileRedisRefusesWrites(t *testing.T) {
	const before = `web = app.middleware {"rule": {"name": "api", "count": 1, "period": 3600000}, "timeout": 60000}
web.request {"from": "192.0.2.1"} => {"status": 200}`
	const after = `web.request {"from": "192.0.2.1"} => {"status": 429}
web.request {"from": "192.0.2.2"} => {"status": 200}
web.request {"from": "192.0.2.2"} => {"status": 429}`
	for _, name := range runnerNames {
		t.Run(name, func(t *testing.T) {
			run := startRunner(t, name, redistest.Start(t))
			for _, text := range strings.Split(fileText(t, "scenarios/full.txt"), "\n== ")[1:] {
				title, lines, _ := strings.Cut(text, "\n")
				t.Run(title, func(t *testing.T) { playOn(t, redistest.Start(t), run).steps(lines) })
			}
			t.Run("a replica", func(t *testing.T) {
				p := playOn(t, redistest.Start(t), run)
				p.steps(before + "\nredis REPLICAOF 127.0.0.1 " + proctest.FreePort(t) + "\n" + after)
			})
			t.Run("a disk that fails", func(t *testing.T) {
				p := playOn(t, redistest.Start(t), run)
				p.steps(before)
				config := p.rdb.ConfigGet(t.Context(), "d*").Val()
				if err := os.MkdirAll(filepath.Join(config["dir"], config["dbfilename"]), 0o700); err != nil {
					t.Fatal(err)
				}
				p.must("CONFIG", "SET", "save", "3600 1")
				p.steps("redis BGSAVE\neventually redis DEL k => {\"error\": \"~MISCONF\"}\n" + after)
				p.must("CONFIG", "SET", "save", "")
			})
		})
	}
}
