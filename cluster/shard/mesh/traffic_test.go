package mesh

// Real meshes on in-memory connections and a virtual clock.

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/cluster/shard/topo"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/engine/storeformat"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/internal/ctxtime"
	"github.com/evald/evald/tests/testutil/testwait"
)

var shardCounts = flag.String("shards", "3,6", "cluster sizes of TestTraffic")

type simulation struct {
	listeners              sync.Map // func(net.Conn) by port
	dials, messages, bytes atomic.Int64
	shards                 []shard.Shard
	meshes                 map[uint64]*Mesh
}

type endpoint struct {
	*simulation
	port int
}

func (e endpoint) Wake()                         {}
func (e endpoint) Decide(Request) error          { return nil }
func (e endpoint) AcceptShards(f func(net.Conn)) { e.listeners.Store(e.port, f) }

func (e endpoint) DerivingKey() bool { return false }

func (e endpoint) RoundTrip() time.Duration { return 0 }

func (e endpoint) DialBulk(ctx context.Context, n cluster.Node) (net.Conn, error) {
	return e.DialNode(ctx, n)
}

func (e endpoint) DialNode(_ context.Context, n cluster.Node) (net.Conn, error) {
	accept, ok := e.listeners.Load(n.Port)
	if !ok {
		return nil, net.ErrClosed
	}
	e.dials.Add(1)
	near, far := net.Pipe()
	go accept.(func(net.Conn))(counted{far, e.simulation})
	return counted{near, e.simulation}, nil
}

type counted struct {
	net.Conn
	sim *simulation
}

func (c counted) Write(p []byte) (int, error) {
	c.sim.messages.Add(1)
	c.sim.bytes.Add(int64(len(p)))
	return c.Conn.Write(p)
}

// simulate starts n shards of three nodes, which know only the registry.
func simulate(t *testing.T, n int) *simulation {
	const id = "5f3759df-0000-4000-8000-000000000000"
	sim, r := &simulation{meshes: map[uint64]*Mesh{}}, topo.NewRegistry(id, n).TakeOver("", id[:26])
	for i := range n {
		e := r.Entry(i)
		s := shard.Shard{Number: i, Term: 2, Epoch: 1, Slots: e.Slots, Format: storeformat.Current}
		for port := 7000 + 3*i; len(s.Nodes) < 3; port++ {
			s.Nodes = append(s.Nodes, cluster.Node{ID: 1<<63 + uint64(port), Host: "evald-0.evald", Port: port, Alive: true})
		}
		e.Group, e.Generation, e.Seed, s.Leader = fmt.Sprintf("%036d", i), 1, s.Nodes[0], s.Nodes[0].ID
		sim.shards = append(sim.shards, s)
	}
	for i, s := range sim.shards {
		for _, node := range s.Nodes {
			sim.meshes[node.ID] = sim.open(t, r, i, node)
		}
	}
	for i := range n {
		sim.announce(i)
	}
	sim.measure(t, 10*time.Second, func() {})
	return sim
}

func (sim *simulation) open(t *testing.T, r *topo.Registry, number int, node cluster.Node) *Mesh {
	e := endpoint{sim, node.Port}
	m, err := Open(t.Context(), Options{State: State{Group: r.Entry(number).Group, Node: node, Known: topo.Update{Registry: r}},
		Transport: e, Seeds: []topo.Peer{{}}, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	m.Attach(e)
	m.running.Go(func() { // as the server's housekeeping does
		for c := clock.New(nil); m.ctx.Err() == nil; ctxtime.Sleep(m.ctx, testwait.Virtual(100*time.Millisecond)) {
			m.Clock(&c)
		}
	})
	t.Cleanup(func() { m.Close() })
	return m
}

func (sim *simulation) announce(i int) { sim.meshes[sim.shards[i].Leader].Lead(sim.shards[i]) }

type traffic struct{ Connections, Messages, Bytes int64 }

// measure returns the traffic of an event and the time after it, by when every process must know the truth.
func (sim *simulation) measure(t *testing.T, d time.Duration, event func()) traffic {
	event()
	ctxtime.Sleep(t.Context(), testwait.Virtual(d))
	synctest.Wait()
	for _, want := range sim.shards {
		ranges := want.Slots.Ranges()
		for id, m := range sim.meshes {
			known := m.Topology()
			for _, r := range ranges {
				if got := &known.Shards[known.Owner[r.First]]; got.Entrance().ID != want.Leader {
					t.Fatalf("node %x sends slot %d to %+v, want %+v", id, r.First, got, want)
				}
			}
		}
	}
	return traffic{sim.dials.Swap(0), sim.messages.Swap(0), sim.bytes.Swap(0)}
}

func TestTraffic(t *testing.T) {
	for text := range strings.SplitSeq(*shardCounts, ",") {
		n, _ := strconv.ParseInt(text, 10, 0)
		synctest.Test(t, func(t *testing.T) {
			sim := simulate(t, int(n))
			a, b := &sim.shards[1], &sim.shards[2]
			idle := sim.measure(t, time.Minute, func() {
				a.Nodes[1].Match++
				sim.announce(1)
			})
			move := sim.measure(t, 0, func() {
				first := b.Slots.Ranges()[0].First
				moved := slots.Of(slots.Range{First: first + 1, Last: first + 9})
				a.Slots, a.Epoch, b.Slots, b.Epoch = a.Slots.With(moved), 3, b.Slots.Without(moved), 2
				sim.announce(2)
				sim.announce(1)
			})
			failover := sim.measure(t, 0, func() {
				sim.meshes[a.Leader].Resign()
				a.Term, a.Leader = 3, a.Nodes[1].ID
				sim.announce(1)
			})
			t.Logf("%3d shards x 3: idle minute %+v, move %+v, failover %+v", n, idle, move, failover)
			if others := 3*n - 1; idle.Messages != 60*(n-1) || move.Messages != 2*others || failover.Messages != 4*others {
				t.Error("want only clock samples when idle, and one announcement per change and process")
			}
		})
	}
}

func TestOtherIncarnationIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sim := simulate(t, 2)
		stranger, node := *sim.meshes[sim.shards[0].Leader].Registry(), cluster.Node{ID: 1, Port: 1}
		stranger.Incarnation = "restored"
		sim.measure(t, time.Second, func() {
			sim.open(t, &stranger, 1, node).Lead(shard.Shard{Number: 1, Term: 9, Leader: 1, Nodes: []cluster.Node{node}, Epoch: 9,
				Slots: slots.All()})
		})
	})
}

func TestShardBeforeFormat10GetsNoRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sim := simulate(t, 2)
		first, second := sim.meshes[sim.shards[0].Leader], sim.meshes[sim.shards[1].Leader]
		for _, format := range []byte{0, 9, 10} {
			sim.shards[1].Format = format
			sim.announce(1)
			synctest.Wait()
			for service, refused := range map[string]bool{shard.BulkService: format < 10, shard.CatalogService: format < 10, "forward": false} {
				first.Handle(service, func(_ int, c net.Conn) { c.Close() })
				c, err := second.Dial(t.Context(), 0, 0, service)
				if err == nil {
					c.Close()
				}
				if (err != nil) != refused || refused && !strings.Contains(err.Error(), "a rolling upgrade starts from 0.7.0") {
					t.Errorf("service %s for format %d: %v, want refused = %v", service, format, err, refused)
				}
			}
		}
	})
}

func FuzzUpdate(f *testing.F) {
	f.Add(`{"Records":[{"Number":3,"Slots":"1-5"}],"Unclaimed":{"2":"9","70000":"8"},"Registry":{"Version":1,"Entries":[{}]}}`)
	f.Add(`{"Records":[null,{"Number":-1}]}`)
	f.Fuzz(func(t *testing.T, text string) {
		var u topo.Update
		if receive(bytes.NewReader(append([]byte{0, 0, byte(len(text) >> 8), byte(len(text))}, text...)), &u) != nil {
			return
		}
		var table topo.Table
		table.Merge(u)
		known := table.Topology()
		for _, owner := range &known.Owner {
			if int(owner) >= len(known.Shards) {
				t.Fatalf("unknown owner %d", owner)
			}
		}
	})
}
