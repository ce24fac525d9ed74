package generated

// This file plays the scenarios over every kind of connection that the drivers offer, with the settings of docs/operate/cluster.md.

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

var everyScenario = flag.Bool("every-scenario", false, "play all scenarios and a failover over each kind of connection")

// connection tells a runner how to reach a Raft group. A client for one address takes the first port.
type connection struct {
	Kind      string `json:"kind"`
	Ports     []int  `json:"ports"`
	Sentinels []int  `json:"sentinels"`
}

var pythonKinds = []string{"plain", "resp3", "single", "pool", "cluster", "sentinel"}

// connectionKinds has the kinds of each runner.
var connectionKinds = map[string][]string{
	"go": {"plain", "resp2", "ring", "cluster", "sentinel", "sentinel-cluster"},
	"ts": {"ioredis", "ioredis-pipelining", "ioredis-cluster", "ioredis-sentinel",
		"plain", "resp2", "pool", "cluster", "sentinel", "sentinel-lease"},
	"python": pythonKinds, "asyncio": pythonKinds,
}

func TestConnections(t *testing.T) {
	t.Parallel()
	bin, files := proctest.Build(t), "scenarios/drain.txt"
	if *everyScenario {
		files = "scenarios/*.txt"
	}
	for name, kinds := range connectionKinds {
		t.Run(name, func(t *testing.T) {
			c := proctest.StartCluster(t, bin, 1, "--set", "enable-debug-command=yes", "--set", "sentinel-port=-1")
			addr := c.Addrs[c.Leader(t)]
			rdb := redis.NewClient(&redis.Options{Addr: addr, Protocol: 2})
			defer rdb.Close()
			run := startCurrent(t, name, addr)
			for _, kind := range kinds {
				t.Run(kind, func(t *testing.T) {
					playFiles(t, rdb, files, over(run, kind, addr))
					t.Run("idle", func(t *testing.T) { // for longer than the drivers' timeouts
						p := startWorker(t, over(run, kind, addr), addr)
						p.step(`q.add {"id": "later", "delay": 700}`)
						p.step(`eventually q.inspect => {"dead": 0, "next": -1}`)
						p.step(`app.warnings => []`)
						if name == "ts" { // its watches copy the connection, as its workers do
							p.step(`app.firstUpdate => []`)
						}
					})
					t.Run("stall", func(t *testing.T) {
						stall(t, c.Nodes[0], over(run, kind, addr), addr, kind == "plain" || kind == "cluster")
					})
					if *everyScenario {
						t.Run("failover", func(t *testing.T) { failOver(t, bin, name, kind) })
					}
				})
			}
		})
	}
}

// startCurrent is startRunner with redis-py 5 or later. That interpreter may lack the web frameworks.
func startCurrent(t *testing.T, name, addr string) runner {
	if name == "go" || name == "ts" {
		return startRunner(t, name, addr)
	}
	python := pythons(t, "redis._parsers.resp3")[0]
	run := processRunner(t, python, "-B", "runner/main.py", buildPython(t, python), addr, name)
	return func(t *testing.T, r request) []byte {
		result := run(t, r)
		if r.Op == "connect.middleware" && bytes.Contains(result, []byte("ModuleNotFoundError")) {
			t.Skipf("%s", result)
		}
		return result
	}
}

// stall stops the server for longer than two of the drivers' timeouts: during a write, and if asked during a worker's lease.
func stall(t *testing.T, node *proctest.Process, run runner, addr string, worker bool) {
	rdb := redis.NewClient(&redis.Options{Addr: addr, Protocol: 2})
	t.Cleanup(func() { rdb.Close() })
	p := &play{t: t, rdb: rdb, runners: []runner{run}, kinds: map[string]string{}, results: map[string]any{}}
	stalled := func(steps string) {
		node.Signal(syscall.SIGSTOP)
		resume := time.AfterFunc(testwait.Workload(1600*time.Millisecond), func() { node.Signal(syscall.SIGCONT) })
		defer func() { resume.Stop(); node.Signal(syscall.SIGCONT) }()
		p.steps(steps)
	}
	p.steps(`redis FLUSHALL
app = connect {"prefix": "stall"}
app.command {"words": ["INCRBY", "n", "10"]} => 10
app.sequence => {"first": 1}`)
	stalled(`app.sequence => {"first": 2}`)
	p.step(`redis GET stall:seq:{n} => "2"`)
	if !worker {
		return
	}
	p.steps(`q = app.queue {"name": "w"}
q.add {"id": "a", "delay": 300}
w = app.worker {"name": "w", "lease": 3600000}
eventually redis INFO clients => "~blocked_clients:[1-9]"`)
	stalled(`eventually redis LRANGE ran 0 -1 => ["a:1"]`)
}

func failOver(t *testing.T, bin, name, kind string) {
	c := proctest.StartCluster(t, bin, 3, proctest.DefaultTimeouts, "--set", "enable-debug-command=yes", "--set", "sentinel-port=-1")
	c.AwaitWhole(t)
	leader := c.Leader(t)
	follower := c.Addrs[(leader+1)%3]
	p := startWorker(t, over(startCurrent(t, name, follower), kind, follower, c.Addrs[leader], c.Addrs[(leader+2)%3]), follower)
	c.Nodes[leader].Kill()
	for _, id := range []string{"during", "after"} {
		p.step(`eventually q.add {"id": "` + id + `"}`)
		p.step(`eventually redis LRANGE ran 0 -1 => "~` + id + `"`)
		p.step(`eventually q.inspect => {"next": -1}`)
	}
}

// startWorker returns a scenario whose worker has run one job of the queue q, and is idle.
func startWorker(t *testing.T, run runner, addr string) *play {
	rdb := redis.NewClient(&redis.Options{Addr: addr, Protocol: 2})
	t.Cleanup(func() { rdb.Close() })
	p := &play{t: t, rdb: rdb, runners: []runner{run}, kinds: map[string]string{}, results: map[string]any{}}
	for _, step := range []string{"redis DEBUG CLOCK REAL", "app = connect", `q = app.queue {"name": "idle"}`, `q.add {"id": "first"}`,
		`w = app.worker {"name": "idle", "lease": 3000}`, `eventually q.inspect => {"next": -1}`} {
		p.step(step)
	}
	return p
}

// over returns a runner whose clients use that kind of connection.
func over(run runner, kind string, addrs ...string) runner {
	c := connection{Kind: kind}
	for _, addr := range addrs {
		port := int(netip.MustParseAddrPort(addr).Port())
		c.Ports, c.Sentinels = append(c.Ports, port), append(c.Sentinels, port+20000)
	}
	return func(t *testing.T, r request) []byte {
		var args object
		if r.Op == "connect" && json.Unmarshal(r.Args, &args) == nil {
			if args["address"] != nil || args["pool"] != nil {
				t.Skip("not applicable: the scenario sets up its own connection")
			}
			args["over"] = c
			r.Args, _ = json.Marshal(args)
		}
		return run(t, r)
	}
}

func (c connection) dial() redis.UniversalClient {
	const timeout = 600 * time.Millisecond
	var nodes, sentinels []string
	for i, port := range c.Ports {
		nodes, sentinels = append(nodes, fmt.Sprint("127.0.0.1:", port)), append(sentinels, fmt.Sprint("127.0.0.1:", c.Sentinels[i]))
	}
	plain := &redis.Options{Addr: nodes[0], ReadTimeout: timeout, DialTimeout: timeout}
	failover := &redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: sentinels, ReadTimeout: timeout,
		Dialer: (&net.Dialer{Timeout: timeout}).DialContext, DialTimeout: 5 * time.Second, DialerRetries: 1, MaxRetries: 1}
	switch c.Kind {
	case "resp2":
		plain.Protocol = 2
	case "ring":
		return redis.NewRing(&redis.RingOptions{Addrs: map[string]string{"only": nodes[0]}, ReadTimeout: timeout, DialTimeout: timeout})
	case "cluster":
		return redis.NewClusterClient(&redis.ClusterOptions{Addrs: nodes, ReadTimeout: timeout, DialTimeout: timeout,
			DialerRetries: 1, ClusterStateReloadInterval: 500 * time.Millisecond})
	case "sentinel":
		return redis.NewFailoverClient(failover)
	case "sentinel-cluster":
		return redis.NewFailoverClusterClient(failover)
	}
	return redis.NewClient(plain)
}
