package server

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/command"
)

func TestNodeCommandsActOnTheDialledNode(t *testing.T) {
	c := newFakeCluster(t, 2, nil)
	c.dial(0).until("OK", "SET k v")
	c.script(`
		1: GET k => "v"
		1: CONFIG SET maxclients 100 => OK
		1: CONFIG GET maxclients => ["maxclients" "100"]
		0: CONFIG GET maxclients => ["maxclients" "10000"]
		1: CONFIG SET slowlog-max-len 77 => OK
		1: CONFIG GET slowlog-max-len => ["slowlog-max-len" "77"]
		0: CONFIG GET slowlog-max-len => ["slowlog-max-len" "77"]
		1: CONFIG SET slowlog-max-len 7 maxclients 7 => -` + string(errMixedParameters) + `
		1a: CONFIG SET slowlog-max-len 7 maxclients 7 => -` + string(errMixedParameters) + `
		1: MONITOR => -` + string(errProxiedMonitor) + `
		1: MULTI => OK
		1: CONFIG SET maxclients 5 => -ERR CONFIG|SET concerns one node, and this transaction runs on the leader: send it outside MULTI, or connect to the leader
		1: EXEC => -EXECABORT Transaction discarded because of previous errors.
	`)
	w := c.dial(1)
	for _, line := range []string{"SET k w", "ROLE", "GET k", "SHUTDOWN"} {
		w.send(line)
	}
	if got := []string{w.read(), w.read(), w.read()}; got[0] != "OK" || !strings.HasPrefix(got[1], `["slave"`) || got[2] != `"w"` {
		t.Errorf("replies = %q", got)
	}
	if got, err := w.next(); err == nil {
		t.Errorf("SHUTDOWN replies %s", got)
	}
	c.nodes[1].ended <- <-c.nodes[1].ended
	if got := c.dial(0).do("GET k"); got != `"w"` {
		t.Errorf("the leader replies %s", got)
	}
}

// A follower answers a command on a new connection itself unless it needs the leader. If the answer depends on the node, a proxied
// connection must get the same one.
func TestCommandsDeclareWhetherTheyConcernTheNode(t *testing.T) {
	sameEverywhere := strings.Fields(`pfselftest time module|list asking readonly readwrite acl|cat acl|genpass acl|whoami
		cluster|shards cluster|slots cluster|myshardid cluster|replicas cluster|slaves cluster|keyslot cluster|countkeysinslot
		cluster|getkeysinslot cluster|addslots cluster|addslotsrange cluster|delslots cluster|delslotsrange cluster|flushslots
		cluster|setslot cluster|forget cluster|meet cluster|replicate cluster|reset cluster|saveconfig cluster|bumpepoch
		cluster|set-config-epoch cluster|forgetshard cluster|inspect cluster|assign cluster|migrateslots cluster|cancelslotmigrations
		cluster|getslotmigrations cluster|slot-stats client|no-evict`)
	const decided = command.Write | command.ReadOnly | command.MayReplicate | command.LeaderOnly | command.ClusterWide | command.NodeLocal
	for _, s := range Commands().All() {
		switch {
		case s.Flags&decided != 0, s.Do == nil, s.Name == "help", strings.HasPrefix(s.FullName(), "command|"), s.Name == "command":
		case s.Group == command.GroupPubSub, s.Group == command.GroupTransactions, s.Group == command.GroupScripting:
		case s.Group == command.GroupConnection && s.Flags&command.Admin == 0, slices.Contains(sameEverywhere, s.FullName()):
		default:
			t.Errorf("%s: give it the flag NodeLocal, or list it here", s.FullName())
		}
	}
}

func TestFollowerListsAndLimitsProxiedClients(t *testing.T) {
	c := newFakeCluster(t, 2, func(o *Options) { o.Config["user"] = "ann on >pw ~* &* +@all" })
	c.dial(0).until("OK", "SET k v")
	proxied, admin := c.dial(1), c.dial(1)
	for _, line := range []string{"SET k 1", "AUTH ann pw", "CLIENT SETNAME far"} { // the follower sees only the first
		proxied.until("OK", line)
	}
	id := proxied.do("CLIENT ID")
	for _, w := range []*wire{admin, proxied} {
		list := w.do("CLIENT LIST USER ann")
		if !strings.HasPrefix(list, `"id=`+id+" ") || !strings.Contains(list, " name=far ") || strings.Count(list, "id=") != 1 {
			t.Errorf("CLIENT LIST = %s, want only the client %s", list, id)
		}
	}
	if got := proxied.do("CLIENT KILL USER ann"); got != "0" {
		t.Errorf("CLIENT KILL has killed %s clients, want it to skip its caller", got)
	}
	if got := admin.do("CLIENT KILL USER ann"); got != "1" {
		t.Errorf("CLIENT KILL has killed %s clients, want 1", got)
	}
	if got, err := proxied.next(); err == nil {
		t.Errorf("the killed client gets %s", got)
	}

	c.dial(0).until("OK", "CONFIG SET maxclients 1")
	admin.until("OK", "CONFIG SET maxclients 8") // two are the links of the fake cluster
	served := 0
	for ; served < 10; served++ {
		w := c.dial(1)
		w.send("SET k v")
		if got, _ := w.next(); got != "OK" {
			break
		}
	}
	if served < 5 || served > 7 {
		t.Errorf("%d clients were served under the follower's maxclients of 8", served)
	}
}

// Clients of every node pipeline increments through transfers of leadership. None is disconnected, and each runs once.
func TestProxiedClientsSurviveTransfers(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	c.dial(0).until("OK", "SET k v")
	blocked := c.dial(1)
	blocked.until("OK", "SELECT 2")
	id := blocked.do("CLIENT ID")
	blocked.send("BLPOP list 0")
	var stop atomic.Bool
	var rounds atomic.Int64
	var clients sync.WaitGroup
	for i := range 12 {
		conn, err := respclient.Dial(t.Context(), c.nodes[i%3].options.Addr)
		if err != nil {
			t.Fatal(err)
		}
		clients.Go(func() {
			defer conn.Close()
			for n := 0; !stop.Load(); rounds.Add(1) {
				for range 5 {
					conn.Send("INCR", fmt.Sprint("n", i))
					conn.Send("ECHO", strings.Repeat("x", 300*i))
				}
				err := conn.Flush()
				for range 5 {
					got, failed := conn.Receive()
					if _, _ = conn.Receive(); failed != nil || got.Integer() != n+1 {
						t.Errorf("client %d: INCR = %v, %v, %v; want %d", i, got, err, failed, n+1)
						return
					}
					n++
				}
			}
		})
	}
	admin := c.dial(0)
	for transfer := 1; transfer <= 6 && !t.Failed(); transfer++ {
		for before := rounds.Load(); rounds.Load() < before+50 && !t.Failed(); {
			admin.do("PING")
		}
		leader := c.dial((transfer - 1) % 3)
		leader.until("OK", "CLUSTER FAILOVER TO "+c.nodes[transfer%3].View().Nodes[transfer%3].Name())
	}
	stop.Store(true)
	clients.Wait()
	admin.until("OK", "SELECT 2")
	admin.do("RPUSH list x")
	if got := blocked.read(); got != `["list" "x"]` || blocked.do("CLIENT ID") != id {
		t.Errorf("the blocked client gets %s, or has another ID than %s", got, id)
	}
}

// congested is a store whose followers are as far behind as the test says.
type congested struct {
	*fakeNode
	excess *atomic.Int64
}

func (c congested) Excess() int64           { return c.excess.Load() }
func (congested) Tune(time.Duration, int64) {}
func (congested) Stalls() int64             { return 0 }

func TestBackpressure(t *testing.T) {
	var excess atomic.Int64
	c := newFakeCluster(t, 2, func(o *Options) {
		open := o.OpenStore
		o.OpenStore = func(dir, fsync string) (Store, error) {
			store, err := open(dir, fsync)
			return congested{store.(*fakeNode), &excess}, err
		}
	})
	reader := c.dial(0)
	reader.until("OK", "SET k v")
	for node := range 2 {
		excess.Store(maxExcess + 1)
		bulk, value := c.dial(node), strings.Repeat("x", 100_000)
		command := respclient.AppendCommand(nil, "APPEND", "bulk"+strconv.Itoa(node), value)
		_ = bulk.conn.SetWriteDeadline(time.Now().Add(time.Second))
		sent, cut := 0, 0
		for err := error(nil); err == nil && sent < 1000; sent++ {
			cut, err = bulk.conn.Write(command)
		}
		if sent == 1000 || reader.do("STRLEN bulk"+strconv.Itoa(node)) != "0" {
			t.Fatalf("node %d has taken %d commands, and some may have run", node, sent)
		}
		excess.Store(1)
		if got := reader.do("SET k w"); got != "OK" {
			t.Errorf("a small write gets %s", got)
		}
		excess.Store(0)
		_ = bulk.conn.SetWriteDeadline(time.Time{})
		if _, err := bulk.conn.Write(command[cut:]); err != nil {
			t.Fatal(err)
		}
		for i := 1; i <= sent; i++ {
			if got := bulk.read(); got != strconv.Itoa(i*len(value)) {
				t.Fatalf("node %d: reply %d is %s", node, i, got)
			}
		}
	}
}
