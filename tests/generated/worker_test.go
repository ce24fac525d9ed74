package generated

// This file has the scenarios of workers that need more than one plain server: killed processes, ACL rules and a Raft group.

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/tests/testutil/proctest"
)

func TestWorkerFaults(t *testing.T) {
	bin, names := proctest.Build(t), []string{"go", "ts", "python", "asyncio"}
	addr := proctest.Start(t, bin, "--set", "enable-debug-command=yes")
	var runners []runner
	for _, name := range names {
		runners = append(runners, startRunner(t, name, addr))
	}
	// each returns a function that plays steps with every client, each on a queue of its own, whose name replaces NAME.
	each := func(t *testing.T, addr string) func(steps ...string) {
		rdb := redis.NewClient(&redis.Options{Addr: addr, Protocol: 2})
		t.Cleanup(func() { rdb.Close() })
		var plays []*play
		for _, run := range runners {
			plays = append(plays, &play{t: t, rdb: rdb, runners: []runner{run}, kinds: map[string]string{}, results: map[string]any{}})
		}
		return func(steps ...string) {
			for i, p := range plays {
				for _, step := range steps {
					p.step(strings.ReplaceAll(step, "NAME", names[i]))
				}
			}
		}
	}
	const queue = `q = app.queue {"name": "NAME"}`

	t.Run("killed worker", func(t *testing.T) {
		all := each(t, addr)
		all("clock 0", "app = connect", queue, `q.add {"id": "NAME", "payload": "hold"}`)
		// The end of this subtest kills the processes and closes the connections of the Go worker.
		t.Run("victims", func(t *testing.T) {
			for i, name := range names {
				victim := startRunner(t, names[(i+1)%len(names)], addr) // not the language of the producer and the survivor
				victim(t, request{Op: "connect", As: "app", Args: json.RawMessage("{}")})
				victim(t, request{Op: "connect.worker", Self: "app", As: "w", Args: json.RawMessage(`{"name": "` + name + `", "lease": 1500}`)})
			}
			all(`eventually redis LPOS ran NAME:1 => "~^\\d"`, `w = app.worker {"name": "NAME"}`)
		})
		all("redis SET finish 1")
		all("clock 1500")
		all(`eventually redis LPOS ran NAME:2 => "~^\\d"`, `eventually q.inspect => {"dead": 0, "next": -1}`)
	})

	t.Run("no permission for channels or the wake key", func(t *testing.T) {
		all := each(t, addr)
		defer all("redis ACL SETUSER default allkeys allchannels")
		all("redis ACL SETUSER default resetchannels resetkeys ~q:*:[rdlb]* ~ran", "app = connect", queue,
			`w = app.worker {"name": "NAME", "checkInterval": 10, "backoff": 1}`, "redis DEBUG CLOCK REAL",
			`q.add {"id": "a", "payload": "fail"}`, `eventually q.dead => [{"tries": 2}]`)
	})

	t.Run("no permission for the wake key's TTL", func(t *testing.T) {
		all := each(t, addr)
		defer all("redis ACL SETUSER default +pexpire")
		all("redis ACL SETUSER default -pexpire", "app = connect", `q = app.queue {"name": "NAME-ttl"}`, `q.add {"id": "a"} => "added"`)
	})

	t.Run("Raft failover", func(t *testing.T) {
		c := proctest.StartCluster(t, bin, 3, proctest.DefaultTimeouts)
		leader := c.Leader(t)
		follower := c.Addrs[(leader+1)%3]
		all := each(t, follower)
		all(`app = connect {"address": "`+follower+`"}`, queue, `w = app.worker {"name": "NAME", "lease": 3000}`,
			`q.add {"id": "NAME-before"}`, `eventually q.inspect => {"next": -1}`)
		c.Nodes[leader].Kill()
		for _, id := range []string{"NAME-during", "NAME-after"} { // by the second, a worker has no error left that makes it look again
			all(`eventually q.add {"id": "`+id+`"}`, `eventually redis LRANGE ran 0 -1 => "~`+id+`"`, `eventually q.inspect => {"next": -1}`)
		}
	})
}
