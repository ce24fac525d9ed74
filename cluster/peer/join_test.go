package peer

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/tests/testutil/testwait"
)

// TestDecide has every state in which nodes can meet that belong to no cluster yet.
func TestDecide(t *testing.T) {
	now := time.Now()
	list := []string{"a:1", "b:1", "c:1"}
	self := func(name string, data bool) Self {
		return Self{Identity: Identity{ID: uint64(name[0]), Host: name, Port: 1}, List: list, Data: data}
	}
	says := func(name string, change func(*hello)) answer {
		a := answer{addr: name + ":1", hello: hello{Self: self(name, false), Now: now.UnixMilli()}}
		if change != nil {
			change(&a.hello)
		}
		return a
	}
	silent := func(name string) answer { return answer{addr: name + ":1", err: errors.New("connection refused")} }
	belongs := func(to string) func(*hello) { return func(h *hello) { h.Cluster = to } }
	hasData := func(h *hello) { h.Data = true }
	for _, tt := range []struct {
		name    string
		self    Self
		answers []answer
		want    step
		why     string
	}{
		{"all empty, the first", self("a", false), []answer{says("b", nil), says("c", nil)}, found, ""},
		{"all empty, another", self("b", false), []answer{says("a", nil), says("c", nil)}, wait, "a:1 must bootstrap"},
		{"one is missing", self("a", false), []answer{says("b", nil), silent("c")}, wait, "no answer from c:1 (connection refused)"},
		{"the only one with data", self("b", true), []answer{says("a", nil), says("c", nil)}, found, ""},
		{"another one has data", self("a", false), []answer{says("b", hasData), says("c", nil)}, wait, "b:1 must bootstrap"},
		{"one with data misses another", self("b", true), []answer{says("a", nil), silent("c")}, wait, "no answer from c:1"},
		{"two with data", self("b", true), []answer{says("a", hasData), silent("c")}, refuse, "b:1 and a:1 have data"},
		{"two others with data", self("c", false), []answer{says("a", hasData), says("b", hasData)}, wait, "a:1 and b:1 have data"},
		{"there is a cluster", self("a", false), []answer{says("b", belongs("x")), silent("c")}, join, "x"},
		{"a cluster, and own data", self("a", true), []answer{says("b", belongs("x")), says("c", nil)}, refuse, "this node has data"},
		{"two clusters", self("a", false), []answer{says("b", belongs("x")), says("c", belongs("y"))}, refuse, "must not name both"},
		{"another list", self("a", false), []answer{says("b", func(h *hello) { h.List = list[1:] }), says("c", nil)}, wait, "b:1 was started with --cluster b:1,c:1,"},
		{"a clock hours away", self("a", false), []answer{says("b", nil), says("c", func(h *hello) { h.Now += 3 * 3600e3 })}, wait, "3h0m0s ahead"},
		{"two names of one node", self("a", false), []answer{says("b", nil), says("c", func(h *hello) { h.ID, h.Host = 'b', "b" })}, wait, "at c:1 is named b:1"},
		{"a name that leads back", self("a", false), []answer{says("b", func(h *hello) { h.ID, h.Host = 'a', "a" }), says("c", nil)}, wait, "b:1 resolves to this node"},
	} {
		if got, why := decide(tt.self, tt.answers, now); got != tt.want || !strings.Contains(why, tt.why) {
			t.Errorf("%s: %d, %q; want %d, %q", tt.name, got, why, tt.want, tt.why)
		}
	}
}

// TestJoin founds a cluster of three empty nodes: one founds it, and asks the replica to take the others in.
func TestJoin(t *testing.T) {
	ports := []int{freePort(t), freePort(t), freePort(t)}
	var list []string
	for _, p := range ports {
		list = append(list, address("127.0.0.1", p))
	}
	settled := make(chan *node)
	for i, port := range ports {
		n := newNode(t, uint64(i+1), port, func(o *Options) {
			o.Self = Self{Identity: Identity{ID: uint64(i + 1), Host: "127.0.0.1", Port: port}, List: list}
		})
		go func() {
			if err := n.Settle(t.Context()); err != nil {
				t.Error(err)
			}
			n.Self = n.Transport.Self()
			settled <- n
		}()
	}
	nodes := map[uint64]*node{}
	for range ports {
		n := <-settled
		nodes[n.ID] = n
	}
	leader := nodes[1]
	if !leader.Founder || nodes[2].Founder || nodes[2].Cluster != leader.Cluster || nodes[3].Cluster != leader.Cluster {
		t.Fatalf("%+v %+v %+v", leader.Identity, nodes[2].Identity, nodes[3].Identity)
	}
	// The others become members as soon as the leader's replica has been asked to take them in.
	views := make(chan *cluster.View, 1)
	views <- &cluster.View{Self: 1, Leader: 1, Elected: true, Nodes: []cluster.Node{leader.member()}}
	for _, n := range nodes {
		n.view = func() *cluster.View {
			v := <-views
			defer func() { views <- v }()
			own := *v
			own.Self = n.ID
			return &own
		}
		n.Attach(n)
	}
	for range 2 {
		c := <-leader.changes
		if c.Remove != 0 || c.Add.Port != ports[c.Add.ID-1] {
			t.Errorf("%+v", c)
		}
		v := *<-views
		v.Nodes = append(v.Nodes[:len(v.Nodes):len(v.Nodes)], c.Add)
		views <- &v
	}
	for _, n := range nodes {
		testwait.For(t, "the node to join", func() bool { return n.Transport.self.Load().Member })
		if i, err := ReadIdentity(n.opts.Dir, "127.0.0.1", n.Port, false); err != nil || !i.Member || i.ID != n.ID {
			t.Errorf("on disk: %+v, %v", i, err)
		}
	}
}

// TestTakeIn has the answers of a leader to nodes that want to join.
func TestTakeIn(t *testing.T) {
	leader := newNode(t, 1, freePort(t), nil)
	dead := cluster.Node{ID: 7, Host: "127.0.0.1", Port: freePort(t)}
	alive := cluster.Node{ID: 8, Host: "127.0.0.1", Port: freePort(t), Alive: true}
	leader.view = func() *cluster.View {
		return &cluster.View{Self: 1, Leader: 1, Elected: true, Nodes: []cluster.Node{leader.member(), dead, alive}}
	}
	leader.Attach(leader)
	for _, tt := range []struct {
		name   string
		id     uint64
		port   int
		change func(*Options)
		want   string
	}{
		{"in no list", 2, freePort(t), nil, "run evald cluster add"},
		{"was a member", 3, freePort(t), func(o *Options) { o.Self.Member = true }, "was removed from the cluster"},
		{"a member of another cluster", 6, freePort(t), func(o *Options) { o.Self.Member, o.Self.Cluster = true, "other" },
			"belongs to cluster other"},
		{"the address of a dead node", 4, dead.Port, nil, ""},
		{"the address of a living node", 5, alive.Port, nil, "is alive"},
		{"is a member", 8, alive.Port, nil, ""},
	} {
		n := newNode(t, tt.id, tt.port, func(o *Options) {
			o.Self.Member = false
			if tt.change != nil {
				tt.change(o)
			}
		})
		_, err := n.ask(t.Context(), leader.Self.Addr(), wantToJoin)
		if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%s: %v, want %q", tt.name, err, tt.want)
		}
		n.Close()
	}
	if c := <-leader.changes; c.Add.ID != 4 || c.Remove != dead.ID {
		t.Errorf("the leader asks for %+v", c)
	}
	if len(leader.changes) != 0 {
		t.Error("the leader has taken in more than one")
	}
}

func TestSettleEnds(t *testing.T) {
	port := freePort(t)
	n := newNode(t, 1, port, func(o *Options) { o.Self.Cluster, o.Self.List = "", []string{o.Self.Addr(), "127.0.0.1:1"} })
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		n.log.await(t, "no answer from 127.0.0.1:1")
		cancel()
	}()
	if err := n.Settle(ctx); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestIdentity(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	i, err := ReadIdentity(dir, "a", 1, false)
	if other, _ := ReadIdentity(dir, "a", 1, false); err != nil || i.ID == 0 || i.ID == other.ID {
		t.Fatalf("%+v, %+v, %v", i, other, err)
	}
	i.Cluster = newUUID()
	if err := i.Write(dir); err != nil {
		t.Fatal(err)
	}
	if got, err := ReadIdentity(dir, "a", 1, false); got != i || err != nil {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := ReadIdentity(dir, "d", 1, false); err == nil || !strings.Contains(err.Error(), "belongs to node a:1, and this is d:1") {
		t.Error(err)
	}
	for _, damage := range []string{"", "{", "{}"} {
		if err := os.WriteFile(filepath.Join(dir, identityFile), []byte(damage), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadIdentity(dir, "a", 1, false); err == nil {
			t.Errorf("%q was read", damage)
		}
	}
}
