package proctest

import (
	"encoding/json"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/tests/testutil/testwait"
)

// Shards is a sharded cluster of real processes. The embedded Cluster has the supervisors, one per machine.
type Shards struct {
	*Cluster
	Count int // the --shards of the next Start
}

// NewShards chooses addresses and starts nothing. With one machine the shards are unreplicated. There are ports for two
// more shards.
func NewShards(tb testing.TB, bin string, shards, machines int, args ...string) *Shards {
	tb.Helper()
	s := &Shards{NewCluster(tb, bin, machines, args...), shards}
	for i := range s.Addrs {
		s.Addrs[i] = loopback(FreeNodePorts(tb, shards+2))
	}
	return s
}

// StartShards starts a new cluster, and returns when it is whole.
func StartShards(tb testing.TB, bin string, shards, machines int, args ...string) *Shards {
	tb.Helper()
	s := NewShards(tb, bin, shards, machines, args...)
	for i := range machines {
		s.Start(tb, i)
	}
	s.AwaitWhole(tb)
	return s
}

// Start starts the supervisor of a machine, for the first time or again. It does not wait for it.
func (s *Shards) Start(tb testing.TB, machine int, args ...string) {
	tb.Helper()
	if s.Count > 0 {
		args = append([]string{"--shards", strconv.Itoa(s.Count)}, args...)
	}
	if len(s.Addrs) > 1 {
		s.Cluster.Start(tb, machine, args...)
		return
	}
	p, err := RunAt(s.bin, s.Addrs[0], append(append([]string{"--dir", s.Dir(0)}, s.args...), args...)...)
	if err != nil {
		tb.Fatal(err)
	}
	s.Nodes[0] = p
}

// Addr returns the address of a shard's process on a machine.
func (s *Shards) Addr(index, machine int) string {
	host, port, _ := net.SplitHostPort(s.Addrs[machine])
	first, _ := strconv.Atoi(port)
	return net.JoinHostPort(host, strconv.Itoa(first+index))
}

// Do runs a command at an address, on a connection of its own, and returns the reply as text.
func Do(addr string, args ...string) (string, error) {
	return (&Cluster{Addrs: []string{addr}}).Do(0, args...)
}

// Eventually waits until check returns nil.
func Eventually(tb testing.TB, check func() error) {
	tb.Helper()
	var err error
	for range testwait.Polls() {
		if err = check(); err == nil {
			return
		}
	}
	tb.Fatal(err)
}

// LeaderAddr waits until a shard has a leader, and returns its address.
func (s *Shards) LeaderAddr(tb testing.TB, index int) (addr string) {
	tb.Helper()
	Eventually(tb, func() error {
		for machine := range s.Addrs {
			addr = s.Addr(index, machine)
			if info, _ := Do(addr, "INFO"); strings.Contains(info, "role:master") && strings.Contains(info, "\nloading:0") {
				return nil
			}
		}
		return fmt.Errorf("shard %d has no leader", index)
	})
	return addr
}

// DialShard opens a new connection to a shard's process on a machine, as soon as that listens.
func (s *Shards) DialShard(tb testing.TB, index, machine int) *Conn {
	tb.Helper()
	return DialWhenUp(tb, s.Addr(index, machine))
}

// DialLeader waits until a shard has a leader, and opens a new connection to it.
func (s *Shards) DialLeader(tb testing.TB, index int) *Conn {
	tb.Helper()
	return DialWhenUp(tb, s.LeaderAddr(tb, index))
}

// KillShard ends the shard process at addr as kill -9 does. Its supervisor restarts it.
func (s *Shards) KillShard(tb testing.TB, addr string) {
	tb.Helper()
	info, err := Do(addr, "INFO", "server")
	if err != nil {
		tb.Fatal(err)
	}
	pid, _ := strconv.Atoi(regexp.MustCompile(`process_id:(\d+)`).FindStringSubmatch(info)[1])
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		tb.Fatal(err)
	}
}

// Topology returns the shards as the process at addr knows them.
func Topology(addr string) (list []shard.Shard, err error) {
	text, err := Do(addr, "CLUSTER", "TOPOLOGY")
	if err == nil {
		err = json.Unmarshal([]byte(text), &list)
	}
	return list, err
}

// AwaitWhole waits until every process serves, and knows that all nodes of all shards are up and vote.
func (s *Shards) AwaitWhole(tb testing.TB) {
	tb.Helper()
	for machine, p := range s.Nodes {
		for index := range s.Count {
			Eventually(tb, func() error {
				select {
				case <-p.Done:
					tb.Fatal("the supervisor has ended")
				default:
				}
				return s.whole(s.Addr(index, machine))
			})
		}
	}
}

// AwaitSpread waits for the transfers of leadership that follow a start, and spread the leaders over the machines.
func (s *Shards) AwaitSpread(tb testing.TB) {
	tb.Helper()
	for index := range s.Count {
		Await(tb, "the preferred leader", func() bool { return s.LeaderAddr(tb, index) == s.Addr(index, index%len(s.Addrs)) })
	}
}

func (s *Shards) whole(addr string) error {
	if info, err := Do(addr, "CLUSTER", "INFO"); !strings.Contains(info, "cluster_state:ok") {
		return fmt.Errorf("%s: %s %v", addr, info, err)
	}
	list, err := Topology(addr)
	up, all := 0, 0
	for _, sh := range list {
		for _, n := range sh.Nodes {
			all++
			if n.Alive && !n.Learner && sh.Term > 0 {
				up++
			}
		}
	}
	if up < max(all, s.Count*len(s.Addrs)) {
		return fmt.Errorf("%s: %+v %v", addr, list, err)
	}
	return nil
}
