package crash

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/ledger"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

const _ = testtier.SlowPackage

var rounds = flag.Int("rounds", 9, "how often the server is killed")

// start runs the server and waits until it has loaded its store.
func start(t *testing.T, binary, dir, policy string, args ...string) *proctest.Process {
	t.Helper()
	s := proctest.StartNode(t, binary, append(args, "--dir", dir, "--appendfsync", policy, "--set", "enable-debug-command=local")...)
	s.Dial().Do("FUNCTION LOAD REPLACE", ledger.Shelf)
	return s.Process
}

// TestKillLosesNothing kills the server under load from eight clients. After every restart each client finds what was acknowledged to it:
// no write less, no script or transaction by half, nothing older than what it was shown.
func TestKillLosesNothing(t *testing.T) {
	binary, n := proctest.Build(t), *rounds
	if testing.Short() {
		n = min(n, 3)
	}
	policies := []string{"always", "everysec", "no"}
	for p, policy := range policies {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			dir, all := t.TempDir(), newClients()
			rng, rounds := rand.New(rand.NewPCG(testseed.First()+uint64(p), 33)), (n+len(policies)-1-p)/len(policies)
			for round := range rounds {
				s := start(t, binary, dir, policy, proctest.ThreadsIf(round%3 == 1)...)
				verify(t, s, all, fmt.Sprintf("%s, round %d", policy, round))
				if round%8 == 7 {
					s = flushAll(t, s, all, binary, dir, policy, rng.IntN(2) == 0)
				}
				if round%2 == 0 {
					preemptOften(t, s)
				}
				load(t, s, all, 50+rng.IntN(3000))
			}
			s := start(t, binary, dir, policy)
			verify(t, s, all, policy+", at the end")
			s.Kill()
			acked := 0
			for _, c := range all {
				acked += c.acked
			}
			t.Logf("%d rounds, %d acknowledged writes", rounds, acked)
		})
	}
}

// preemptOften makes every change of a few dozen elements a bulk change, and preempts it at each opportunity.
func preemptOften(t *testing.T, s *proctest.Process) {
	for _, args := range [][]string{{"DEBUG", "SET-ASIDE-AFTER", "0"}, {"DEBUG", "SET-BULK-THRESHOLD", "32"}} {
		if _, err := proctest.Do(s.Addr, args...); err != nil {
			t.Fatal(err)
		}
	}
}

// flushAll kills the server while it removes everything, or right after it has said so, and starts it again: all is there or nothing.
func flushAll(t *testing.T, s *proctest.Process, all []*client, binary, dir, policy string, acknowledged bool) *proctest.Process {
	t.Helper()
	conn := proctest.Dial(t, s.Addr)
	conn.Send("FLUSHALL")
	if acknowledged {
		conn.WantNext("OK")
	}
	s.Kill()
	s = start(t, binary, dir, policy)
	keyspace := proctest.Dial(t, s.Addr).Do("INFO keyspace").Text
	if empty := !strings.Contains(keyspace, "keys="); empty {
		for _, c := range all {
			c.model.flush()
			c.count, c.seen = 0, map[string]int64{}
		}
	} else if acknowledged {
		t.Fatalf("%s: FLUSHALL was acknowledged and has not happened: %s", policy, keyspace)
	}
	verify(t, s, all, policy+", after FLUSHALL")
	return s
}

func newClients() []*client {
	var all []*client
	for i := range clients {
		all = append(all, newClient(i))
	}
	return all
}

func verify(t *testing.T, s *proctest.Process, all []*client, when string) {
	t.Helper()
	conn := proctest.DialClient(t, s.Addr)
	defer conn.Close()
	for _, c := range all {
		if err := c.verify(conn); err != nil {
			t.Fatalf("%s: %v\nlog of the server:\n%s", when, err, s.Log())
		}
	}
}

// load has every client work and kills the server when so many ops are acknowledged.
func load(t *testing.T, s *proctest.Process, all []*client, ops int) {
	t.Helper()
	var count atomic.Int64
	enough := make(chan struct{})
	errs := make([]error, len(all))
	var running sync.WaitGroup
	for i, c := range all {
		running.Go(func() {
			errs[i] = c.work(s.Addr, func() {
				if count.Add(1) == int64(ops) {
					close(enough)
				}
			})
		})
	}
	select {
	case <-enough:
	case <-s.Done:
		t.Fatalf("the server ended by itself:\n%s", s.Log())
	case <-time.After(60 * time.Second):
		t.Fatalf("only %d of %d ops in a minute", count.Load(), ops)
	}
	s.Kill()
	running.Wait()
	for _, err := range errs {
		var reply respclient.Error
		if errors.As(err, &reply) || strings.HasPrefix(err.Error(), "INCR answered") {
			t.Fatalf("a command failed: %v\nlog of the server:\n%s", err, s.Log())
		}
	}
}

// TestModelSeesEveryDifference checks the checker.
func TestModelSeesEveryDifference(t *testing.T) {
	build := func() *model {
		m := newModel()
		m.strings["s"], m.expires["s"] = "1", "5"
		m.hset("h", "f", "1")
		m.zadd("z", "f", "1")
		m.lpush("l", "1", 5)
		return m
	}
	if d := build().diff(build()); d != "" {
		t.Errorf("equal models differ: %s", d)
	}
	for i, change := range []func(m *model){
		func(m *model) { m.strings["s"] = "0" },
		func(m *model) { delete(m.expires, "s") },
		func(m *model) { m.hset("h", "g", "1") },
		func(m *model) { m.zadd("z", "f", "2") },
		func(m *model) { m.lpush("l", "1", 5) },
		func(m *model) { m.sadd("set", "f") },
		func(m *model) { m.function = "1" },
		func(m *model) { m.del("h") },
	} {
		other := build()
		change(other)
		if build().diff(other) == "" || other.diff(build()) == "" {
			t.Errorf("change %d is not seen", i)
		}
	}
}
