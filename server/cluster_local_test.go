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

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

func TestNodeCommandsActOnTheDialledNode(t *testing.T) {
	c := newFakeCluster(t, 2, nil)
	c.dial(0).until("OK", "SET k v")
	c.script(`
		1: GET k => "v"
		0: CONFIG SET maxclients 200 => OK
		1: CONFIG SET maxclients 100 => OK
		1: CONFIG GET maxclients => ["maxclients" "100"]
		0: CONFIG GET maxclients => ["maxclients" "200"]
		1: CONFIG SET slowlog-max-len 77 => OK
		1: CONFIG GET slowlog-max-len => ["slowlog-max-len" "77"]
		0: CONFIG GET slowlog-max-len => ["slowlog-max-len" "77"]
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

func TestTransactionsAndMonitorRunOnTheLeader(t *testing.T) {
	c := newFakeCluster(t, 2, nil)
	c.dial(0).until("OK", "SET k v")
	w := c.dial(1)
	w.queue("INFO replication", "DBSIZE", "CLIENT LIST", "SLOWLOG LEN", "CONFIG GET port")
	if got := w.do("EXEC"); !strings.Contains(got, "role:master") || !strings.Contains(got, `" 1 "id=`) {
		t.Errorf("EXEC = %s, want the leader's replies", got)
	}
	w.expect("MONITOR", "OK")
	c.dial(0).expect("GET k", `"v"`)
	if got := w.read(); !strings.HasSuffix(got, `"GET" "k"`) {
		t.Errorf("the monitor gets %s, want the leader's GET", got)
	}
}

func TestFollowerSetsBothKindsOfParameters(t *testing.T) {
	c := newFakeCluster(t, 2, nil)
	leader, proxied, direct, aware := c.dial(0), c.dial(1), c.dial(1), c.dial(1)
	leader.until("OK", "CONFIG SET maxclients 200")
	proxied.expect("DBSIZE", "0")
	aware.expect("READONLY", "OK")
	for i, w := range []*wire{proxied, direct, aware} {
		w.pipeline(fmt.Sprintf("CONFIG SET slowlog-max-len %d maxclients 10%d; PING", i, i))
		w.reads("OK", "PONG")
		for _, bad := range []string{"slowlog-max-len x maxclients 50", "slowlog-max-len 50 maxclients x", "maxclients 50 none 1"} {
			if got := w.do("CONFIG SET " + bad); !strings.HasPrefix(got, "-ERR ") {
				t.Errorf("CONFIG SET %s = %s, want an error", bad, got)
			}
		}
		w.expect("CONFIG GET maxclients", fmt.Sprintf(`["maxclients" "10%d"]`, i))
		leader.expect("CONFIG GET maxclients", `["maxclients" "200"]`)
		for _, w := range []*wire{w, leader} {
			w.expect("CONFIG GET slowlog-max-len", fmt.Sprintf(`["slowlog-max-len" "%d"]`, i))
		}
	}
}

// BullMQ counts its workers by their names in CLIENT LIST.
func TestProxiedClientListsTheClientsOfAllNodes(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	c.dial(0).until("OK", "SET k v")
	var workers []*wire
	for i := range 3 {
		workers = append(workers, c.dial(i))
		workers[i].pipeline(fmt.Sprintf("CLIENT SETNAME worker%d; DBSIZE", i))
		workers[i].reads("OK", "1")
	}
	c.dial(1).expect("CLIENT SETNAME unproxied", "OK")
	w := c.dial(1)
	w.expect("DBSIZE", "1")
	for _, hello := range []string{"HELLO 2", "HELLO 3"} {
		w.do(hello)
		list := w.do("CLIENT LIST")
		for _, name := range []string{"worker0", "worker1", "worker2", "unproxied"} {
			if n := strings.Count(list, " name="+name+" "); n != 1 || strings.HasPrefix(list, "=") != (hello == "HELLO 3") {
				t.Errorf("%s is listed %d times after %s, want once: %s", name, n, hello, list)
			}
		}
	}
	if got := w.do("CLIENT LIST NAME worker2"); strings.Count(got, " name=") != 1 || !strings.Contains(got, "worker2") {
		t.Errorf("CLIENT LIST NAME worker2 = %s", got)
	}
	w.expect("CLIENT KILL NAME worker0", "0") // only an ID or an address reaches another node's client
	w.expect("CLIENT KILL ID "+workers[1].do("CLIENT ID")+" "+workers[2].do("CLIENT ID"), "2")
	w.expect("CLIENT KILL "+workers[0].conn.LocalAddr().String(), "OK")
	for _, worker := range workers {
		if got, err := worker.next(); err == nil {
			t.Errorf("a killed client gets %s", got)
		}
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
	testtier.Slow(t)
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
		_ = bulk.conn.SetWriteDeadline(time.Now().Add(testwait.Workload(time.Second)))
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
