package clients

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

var python = flag.String("python", "", "an interpreter with redis-py; it enables TestShards")

// TestShards runs cluster clients at their default settings while slots move. No call is repeated, and none may fail.
func TestShards(t *testing.T) {
	if *python == "" {
		t.Skip("clients during a rebalance: make clients-shards")
	}
	bin := proctest.Build(t)
	addr := proctest.StartShards(t, bin, 3, 1).Addr(0, 0)
	run := func(want, program string, args ...string) {
		if out, err := proctest.Command(program, args...).CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
			t.Fatalf("%s %v: %v\n%s", program, args, err, out)
		}
	}
	rebalance := func(args ...string) {
		run("done: moved", bin, append([]string{"cluster", "rebalance", "--addr", addr}, args...)...)
		time.Sleep(testwait.Workload(2 * time.Second)) // the clients work in each layout
		run("All 16384 slots covered", "redis-cli", "--cluster", "check", addr)
	}
	run("get", bin, "bench", "--addr", addr, "--script", "get", "--requests", "100", "--keep")
	rebalance("--drain", "2") // the clients start without knowing it
	ctx, stop := context.WithCancel(t.Context())
	var work sync.WaitGroup
	defer work.Wait()
	defer stop()
	work.Go(func() { countOnShards(ctx, t, addr) })
	defer startWorkload(t, "node", "shards.mjs", addr)()
	defer startWorkload(t, *python, "shards.py", addr)()
	for _, shard := range []string{"0", "1", "2"} {
		rebalance()
		rebalance("--drain", shard)
	}
}

// startWorkload waits for the first line of a program, which works until its input ends.
func startWorkload(t *testing.T, program string, args ...string) (finish func()) {
	cmd := proctest.Command(program, args...)
	cmd.Stderr = os.Stderr
	in, _ := cmd.StdinPipe()
	pipe, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	out := bufio.NewReader(pipe)
	out.ReadString('\n')
	return func() {
		in.Close()
		report, _ := io.ReadAll(out)
		t.Logf("%s", report)
		if err := cmd.Wait(); err != nil {
			t.Errorf("%s: %v", args[0], err)
		}
	}
}

func countOnShards(running context.Context, t *testing.T, addr string) {
	const tags = 50
	c, ctx := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{addr}}), t.Context()
	defer c.Close()
	add := redis.NewScript("return redis.call('INCR', KEYS[1])")
	round := 0
	for ; running.Err() == nil; round++ {
		key := fmt.Sprintf("{go%d}", round%tags)
		replies := []*redis.Cmd{c.Do(ctx, "INCR", key), add.Run(ctx, c, []string{key + "s"})}
		for i, p := range []redis.Pipeliner{c.Pipeline(), c.TxPipeline()} {
			replies = append(replies, p.Do(ctx, "INCR", fmt.Sprint(key, i, "a")), p.Do(ctx, "INCR", fmt.Sprint(key, i, "b")))
			p.Exec(ctx)
		}
		for _, r := range replies {
			if n, err := r.Int(); err != nil || n != round/tags+1 {
				t.Errorf("go-redis: %v, want %d", r, round/tags+1)
				return
			}
		}
	}
	t.Logf("go-redis: %d rounds", round)
}
