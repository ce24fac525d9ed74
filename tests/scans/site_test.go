// Package scans runs every kind of scan and copy through seeded failovers, restarts, slot moves and replaced keys. Each result must have
// all that its ledger says was there throughout. A copy may also fail.
package scans

// The servers under test, their faults, and a client that outlives them.

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tidwall/resp"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

const _ = testtier.SlowPackage

// The hash tags of the data. With two shards, one tag stays on each, and the third moves between them.
const (
	onFirst  = "{b}"
	onSecond = "{a}"
	moving   = "{c}"
)

// A site is a single server, a Raft group or replicated shards.
type site struct {
	t      *testing.T
	bin    string
	rng    *rand.Rand
	addrs  [][]string // by shard and machine
	faults map[string]func()
	owner  int // the shard that has the moving tag
	moves  int
}

// eachSite runs a test on every kind of site, for each seed.
func eachSite(t *testing.T, test func(s *site)) {
	bin := proctest.Build(t)
	for seed := range testseed.Range(uint64(1)) {
		for name, start := range map[string]func(*site){"single": (*site).single, "group": (*site).group, "shards": (*site).shards} {
			t.Run(fmt.Sprint(name, "/seed=", seed), func(t *testing.T) {
				s := &site{t: t, bin: bin, rng: rand.New(rand.NewPCG(seed, 0))}
				start(s)
				test(s)
			})
		}
	}
}

func (s *site) single() {
	node := proctest.StartNode(s.t, s.bin)
	s.addrs, s.faults = [][]string{{node.Addr}}, map[string]func(){"restart": func() { node.Restart() }}
}

func (s *site) group() {
	c := proctest.StartCluster(s.t, s.bin, 3)
	restart := func(i int) {
		c.Nodes[i].Kill()
		c.Start(s.t, i)
		c.AwaitWhole(s.t)
	}
	s.addrs, s.faults = [][]string{c.Addrs}, map[string]func(){
		"failover":           func() { s.failover(0, c.Addrs[c.Leader(s.t)]) },
		"kill of the leader": func() { restart(c.Leader(s.t)) },
		"kill of a follower": func() { restart((c.Leader(s.t) + 1 + s.rng.IntN(2)) % 3) },
	}
}

func (s *site) shards() {
	c := proctest.StartShards(s.t, s.bin, 2, 3)
	for shard := range 2 {
		s.addrs = append(s.addrs, []string{c.Addr(shard, 0), c.Addr(shard, 1), c.Addr(shard, 2)})
	}
	s.faults = map[string]func(){
		"failover": func() { s.failover(s.owner, c.LeaderAddr(s.t, s.owner)) },
		"kill of a leader": func() {
			c.KillShard(s.t, c.LeaderAddr(s.t, s.rng.IntN(2)))
			c.AwaitWhole(s.t)
		},
		"slot move": func() {
			slot := fmt.Sprint(engine.Slot([]byte(moving)))
			from, to := c.DialLeader(s.t, s.owner), c.DialLeader(s.t, 1-s.owner)
			from.Await("OK", "CLUSTER MIGRATESLOTS SLOTSRANGE "+slot+" "+slot+" NODE", to.Try("CLUSTER MYID"))
			for _, leader := range []*proctest.Conn{from, to, from} {
				leader.AwaitMatch(`(?s)moves_active:0.*in_doubt:0.*hidden_keys:0`, "INFO cluster")
			}
			to.Await("0", "EXISTS "+moving+"absent")
			s.owner, s.moves = 1-s.owner, s.moves+1
		},
	}
}

func (s *site) failover(shard int, leader string) {
	to := leader
	for to == leader {
		to = s.anyNode(shard)
	}
	proctest.Eventually(s.t, func() error {
		_, err := proctest.TryTool(s.bin, "", "", "cluster", "failover", "--addr", leader, to)
		return err
	})
}

func (s *site) anyNode(shard int) string { return s.addrs[shard][s.rng.IntN(len(s.addrs[shard]))] }

// send runs a command on a new connection, and follows MOVED. With local, a follower may answer from its own data.
func (s *site) send(addr string, local bool, args ...string) (resp.Value, error) {
	c, err := respclient.Dial(s.t.Context(), addr)
	if err != nil {
		return resp.Value{}, err
	}
	defer c.Close()
	if local {
		if _, err := c.Do("READONLY"); err != nil {
			return resp.Value{}, err
		}
	}
	v, err := c.Do(args...)
	if err != nil && strings.HasPrefix(err.Error(), "MOVED ") && !local {
		return s.send(strings.Fields(err.Error())[2], false, args...)
	}
	return v, err
}

var temporary = regexp.MustCompile(`^(CLUSTERDOWN|LOADING|TRYAGAIN|MASTERDOWN|MOVED) `)

// do repeats a command on random nodes of a shard until one answers it. With read, that can be a follower.
func (s *site) do(shard int, read bool, args ...string) (v resp.Value) {
	s.t.Helper()
	proctest.Eventually(s.t, func() (err error) {
		v, err = s.send(s.anyNode(shard), read && len(s.addrs[shard]) > 1 && s.rng.IntN(2) == 0, args...)
		if _, refused := errors.AsType[respclient.Error](err); refused && !temporary.MatchString(err.Error()) {
			s.t.Fatalf("%.200q: %v", args, err)
		}
		return err
	})
	return v
}

// write runs a command that may be repeated on the shard of its keys.
func (s *site) write(line string, args ...string) resp.Value {
	s.t.Helper()
	return s.do(0, false, append(strings.Fields(line), args...)...)
}

// schedule returns the names of the site's faults, each so many times, in a random order.
func (s *site) schedule(times int) []string {
	names := slices.Repeat(slices.Sorted(maps.Keys(s.faults)), times)
	s.rng.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return names
}
