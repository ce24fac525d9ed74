package mesh

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/shard/topo"
	"github.com/evald/evald/internal/ctxtime"
	"github.com/evald/evald/tests/testutil/testwait"
)

// slowEndpoint takes 4 s for a handshake, and accepts no connections.
type slowEndpoint struct{ endpoint }

func (slowEndpoint) AcceptShards(func(net.Conn)) {}

func (e slowEndpoint) DialNode(ctx context.Context, n cluster.Node) (net.Conn, error) {
	if !ctxtime.Sleep(ctx, testwait.Virtual(4*time.Second)) {
		return nil, ctx.Err()
	}
	return e.endpoint.DialNode(ctx, n)
}

func TestStartWaitsForABusyMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sim := simulate(t, 2)
		node := sim.shards[1].Nodes[1]
		r := new(*sim.meshes[node.ID].Registry())
		r.Entries = slices.Clone(r.Entries)
		r.Entry(1).Machines = "another" // a start asks only other machines
		o := Options{State: State{Group: r.Entry(1).Group, Node: node, Known: topo.Update{Registry: r}}, Dir: t.TempDir(),
			Transport: slowEndpoint{endpoint{sim, node.Port}}, Seeds: []topo.Peer{{}}, Log: slog.New(slog.DiscardHandler)}
		m, err := Open(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		defer m.Close()
		m.Read(func(table *topo.Table) {
			if table.Record(0) == nil {
				t.Error("Open has returned without the record of shard 0, want it to wait for the answer")
			}
		})
	})
}
