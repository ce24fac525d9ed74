package clients

import (
	"context"
	"flag"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

var (
	kills = flag.Int("kills", 1, "how many leaders of the cluster die, one every 5 seconds")
	node  = flag.Bool("node", false, "run ioredis and BullMQ against the cluster, too (cluster.mjs)")
)

// passing are the errors that a client of a cluster can expect to go away.
var passing = regexp.MustCompile(
	`^(EXECABORT Transaction discarded because of: )?(CLUSTERDOWN|LOADING|READONLY|TRYAGAIN|UNBLOCKED)|EOF|refused|reset|broken pipe|timeout`)

// TestCluster runs every kind of client against three nodes whose leaders die. What was acknowledged must be there.
func TestCluster(t *testing.T) {
	c := proctest.NewCluster(t, proctest.Build(t), 3, proctest.DefaultTimeouts)
	start := func(i int) { c.Start(t, i, "--set", "sentinel-port=-1") }
	for i := range c.Addrs {
		start(i)
	}
	c.AwaitWhole(t)
	limit := time.Duration(*kills) * 5 * time.Second
	ctx, stop := context.WithTimeout(t.Context(), limit)
	defer stop()
	var work sync.WaitGroup
	var sentinels []string
	for _, addr := range c.Addrs {
		var port int
		fmt.Sscanf(addr, "127.0.0.1:%d", &port)
		sentinels = append(sentinels, fmt.Sprintf("127.0.0.1:%d", port+20000))
	}
	for name, client := range map[string]redis.UniversalClient{
		"cluster":  redis.NewClusterClient(&redis.ClusterOptions{Addrs: c.Addrs, ClusterStateReloadInterval: time.Second}),
		"failover": redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "main", SentinelAddrs: sentinels}),
		"plain":    redis.NewClient(&redis.Options{Addr: c.Addrs[0]}),
	} {
		defer client.Close()
		work.Go(func() { count(ctx, t, name, client) })
	}
	if *node {
		work.Go(func() {
			out, err := exec.CommandContext(t.Context(), "node", "cluster.mjs", strings.Join(c.Addrs, ","), fmt.Sprint(limit.Seconds())).CombinedOutput()
			if t.Log(string(out)); err != nil {
				t.Error(err)
			}
		})
	}
	for tick := time.NewTicker(testwait.Workload(5 * time.Second)); ctx.Err() == nil; {
		old := c.Leader(t)
		c.Nodes[old].Kill()
		c.Leader(t)
		start(old)
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
	work.Wait()
}

// count counts, writes and reads until ctx ends, and repeats what fails for a while.
func count(ctx context.Context, t *testing.T, name string, c redis.UniversalClient) {
	add := redis.NewScript("return redis.call('INCRBY', KEYS[1], ARGV[1])")
	key, failures, rounds, last := "{go:"+name+"}", 0, 0, 0
	moved := 0
	// again repeats a call until it succeeds. The calls go on when ctx has ended: the last round is finished.
	again := func(call func(ctx context.Context) error) {
		for {
			err := call(t.Context())
			if err == nil || t.Context().Err() != nil {
				return
			}
			// go-redis returns MOVED if the dead leader has used up its retries. That can happen once per failover.
			if strings.HasPrefix(err.Error(), "MOVED ") && moved <= *kills {
				moved++
			} else if !passing.MatchString(err.Error()) {
				t.Errorf("%s: %v", name, err)
				return
			}
			failures++
		}
	}
	for ; ctx.Err() == nil && !t.Failed(); rounds++ {
		n, got := 0, 0
		again(func(ctx context.Context) (err error) {
			n, err = add.Run(ctx, c, []string{key + "n"}, 1).Int()
			return err
		})
		again(func(ctx context.Context) error { return c.Set(ctx, key+"v", rounds, 0).Err() })
		again(func(ctx context.Context) (err error) { got, err = c.Get(ctx, key+"v").Int(); return err })
		again(func(ctx context.Context) error {
			_, err := c.TxPipelined(ctx, func(p redis.Pipeliner) error { p.Incr(ctx, key+"t"); p.Incr(ctx, key+"u"); return nil })
			return err
		})
		if n <= last || got != rounds {
			t.Errorf("%s: the counter went from %d to %d, and %d is there instead of %d", name, last, n, got, rounds)
		}
		last = n
	}
	var both []any
	again(func(ctx context.Context) (err error) { both, err = c.MGet(ctx, key+"t", key+"u").Result(); return err })
	if len(both) != 2 || both[0] != both[1] {
		t.Errorf("%s: half of a transaction is there: %v", name, both)
	}
	t.Logf("go-redis, %s: %d rounds, %d calls repeated", name, rounds, failures)
}
