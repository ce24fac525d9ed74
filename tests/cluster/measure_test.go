package cluster

import (
	"context"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// clients write while the leader's disk stalls.
const clients = 50

// TestFailovers kills the leader again and again, and measures how long it takes until another node acknowledges a write.
func TestFailovers(t *testing.T) {
	measure.Only(t, "cluster")
	c := proctest.StartCluster(t, proctest.Build(t), 3, proctest.DefaultTimeouts)
	var took measure.Sample
	for range measure.Rounds(50) {
		leader := c.Leader(t)
		took = append(took, measure.Millis(failover(t, c, leader)))
		c.Start(t, leader)
		c.AwaitWhole(t)
	}
	measure.Header("kills of the leader | first write elsewhere, p50 ms | p99 ms | longest ms")
	measure.Row(len(took), took.Median(), took.Quantile(0.99), took.Quantile(1))
}

// failover kills the leader, and returns how long it takes until another node acknowledges a write.
func failover(t *testing.T, c *proctest.Cluster, leader int) time.Duration {
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Timeout)
	defer cancel()
	killed := time.Now()
	c.Nodes[leader].Kill()
	for i := range c.Addrs {
		if i != leader {
			go writeUntil(ctx, c.Addrs[i], cancel)
		}
	}
	<-ctx.Done()
	if ctx.Err() == context.DeadlineExceeded {
		t.Fatal("no other node has acknowledged a write")
	}
	return time.Since(killed)
}

// writeUntil tries to write until ctx ends, and calls acknowledged when a write was.
func writeUntil(ctx context.Context, addr string, acknowledged func()) {
	for ctx.Err() == nil {
		c, err := respclient.Dial(ctx, addr)
		if err != nil {
			continue
		}
		release := context.AfterFunc(ctx, func() { c.Close() })
		if v, err := c.Do("SET", "k", "v"); err == nil && v.String() == "OK" {
			acknowledged()
		}
		release()
		c.Close()
		time.Sleep(testwait.Workload(2 * time.Millisecond))
	}
}
