package clients

// Drivers that find their nodes through the Sentinel port, while a node stops answering.

import (
	"context"
	"encoding/json"
	"net/netip"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

func startSentinelCluster(t *testing.T) *proctest.Cluster {
	return proctest.StartCluster(t, proctest.Build(t), 3, proctest.DefaultTimeouts,
		"--set", "sentinel-port=-1", "--set", "cluster-client-mode=sentinel")
}

func sentinelOf(addr string) netip.AddrPort {
	a := netip.MustParseAddrPort(addr)
	return netip.AddrPortFrom(a.Addr(), a.Port()+20000)
}

func TestSentinelDrivers(t *testing.T) {
	proctest.InstallNodePackages(t, ".")
	for name, fault := range map[string]struct {
		afterLeader int
		signal      syscall.Signal
	}{"frozen leader": {0, syscall.SIGSTOP}, "dead follower": {1, syscall.SIGKILL}} {
		t.Run(name, func(t *testing.T) {
			c := startSentinelCluster(t)
			victim := (c.Leader(t) + fault.afterLeader) % 3
			var sentinels []netip.AddrPort // the victim's is the first
			for i := range 3 {
				sentinels = append(sentinels, sentinelOf(c.Addrs[(victim+i)%3]))
			}
			survivor := proctest.Dial(t, sentinels[1].String())
			proctest.Await(t, "both followers to be up", func() bool {
				replicas := survivor.Try("SENTINEL REPLICAS mymaster")
				return strings.Count(replicas, "master-host") == 2 && !strings.Contains(replicas, "s_down")
			})
			w := &writes{began: map[string]time.Time{}}
			count := startNodeRedis(t, w, sentinels) + startRueidis(t, w, sentinels[1].String())
			proctest.Await(t, "a call of every client", func() bool { return len(w.since(time.Time{})) == count })
			c.Nodes[victim].Signal(fault.signal)
			w.wantRecovery(t, count, testwait.Promised(8*time.Second))
		})
	}
}

func startNodeRedis(t *testing.T, w *writes, sentinels []netip.AddrPort) (count int) {
	var list []any
	for _, s := range sentinels {
		list = append(list, map[string]any{"host": s.Addr(), "port": s.Port()})
	}
	addresses, _ := json.Marshal(list)
	w.follow(t, exec.Command("node", "sentinel.mjs", snippet(t, "// node-redis"), string(addresses)))
	return 3
}

// startRueidis starts clients at their defaults that write to the leader and read from a follower. Each chooses that at random.
func startRueidis(t *testing.T, w *writes, sentinel string) (count int) {
	names := []string{"rueidis/a", "rueidis/b", "rueidis/c", "rueidis/d", "rueidis/e", "rueidis/f"}
	for _, name := range names {
		client, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{sentinel},
			Sentinel: rueidis.SentinelOption{MasterSet: "mymaster"}, SendToReplicas: func(c rueidis.Completed) bool { return c.IsReadOnly() }})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { go client.Close() }) // it waits for a frozen node
		go func() {
			for tick := time.Tick(testwait.Workload(50 * time.Millisecond)); t.Context().Err() == nil; <-tick {
				ctx, cancel := context.WithTimeout(t.Context(), testwait.Workload(500*time.Millisecond))
				began := time.Now()
				if client.Do(ctx, client.B().Incr().Key(name).Build()).Error() == nil &&
					client.Do(ctx, client.B().Exists().Key(name).Build()).Error() == nil {
					w.add(name, began)
				}
				cancel()
			}
		}()
	}
	return len(names)
}
