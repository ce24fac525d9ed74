package chaos

// make partitions: the clients and checks of TestChaos, with long silent partitions as the only fault. After each, everything must work
// again within seconds, and nothing outdated may arrive. In between, the links are slow but healthy, and no leader may be deposed.

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/ledger"
	"github.com/evald/evald/tests/testutil/netlab"
)

// The defaults suit a busy machine. TCP retransmits 12.6 s and 25.4 s after a loss, so a connection that waits for that fails them too.
var (
	longestCut = flag.Duration("longest-cut", 14*time.Second, "how long a partition lasts at most")
	recovery   = flag.Duration("recovery", 8*time.Second, "how soon after a partition everything must work")
)

func TestPartitions(t *testing.T) { partitions(t) }

func TestPartitionsOfShards(t *testing.T) { partitions(t, fmt.Sprint("-shards=", max(*shards, 2))) }

func partitions(t *testing.T, flags ...string) {
	if t.Parallel(); !netlab.Inside() {
		rerun(t, append(flags, fmt.Sprint("-minutes=", max(*minutes, 0.4)))...)
		return
	}
	r := newRun(t)
	// With few keys to move, the time to recover is that of the connections, and not that of a follower's backlog.
	r.paced, r.ballastKeys, r.movePause = true, 1000, 500*time.Millisecond
	r.play(r.partition)
}

// partition causes one partition after the other until ctx ends.
func (r *run) partition(ctx context.Context) {
	kinds := map[string]func(i int){
		"isolate":       func(i int) { r.lab.Cut(i, 0, 1, 2) },
		"lose incoming": func(i int) { r.lab.Drop((i+1)%machines, i); r.lab.Drop((i+2)%machines, i) },
		"lose outgoing": func(i int) { r.lab.Drop(i, (i+1)%machines); r.lab.Drop(i, (i+2)%machines) },
		"cut one pair":  func(i int) { r.lab.Cut(i, (i+1)%machines) },
		"cut one way":   func(i int) { r.lab.Drop(i, (i+1)%machines) },
		"isolate all":   func(int) { r.lab.Cut(0, 1, 2); r.lab.Cut(1, 2) },
	}
	names := slices.Sorted(maps.Keys(kinds))
	o := r.observe()
	defer o.stop()
	r.recovers(o, time.Minute)
	count, slowest := map[string]int{}, time.Duration(0)
	for round := 0; ctx.Err() == nil; round++ {
		name, victim, lasts := names[r.rng.IntN(len(names))], r.victim(), r.some(min(*longestCut, 8*time.Second))
		switch round % 12 { // most are short, because the instants around a timeout are the hard ones
		case 0:
			lasts = *longestCut
		case 4, 8:
			lasts = r.some(*longestCut)
		}
		began := time.Now()
		kinds[name](victim.index)
		rest(ctx, lasts)
		r.lab.Heal()
		lasts, r.cutOff = time.Since(began), r.cutOff+time.Since(began)
		took := r.recovers(o, *recovery)
		r.t.Logf("%6.2f s: %s at node %d for %v; recovered in %v", began.Sub(r.start).Seconds(), name, victim.index,
			lasts.Round(10*time.Millisecond), took.Round(10*time.Millisecond))
		count[name], slowest = count[name]+1, max(slowest, took)
		rest(ctx, r.some(3*time.Second))
		for attempt := 1; round%3 == 0; attempt++ {
			err := r.strain(ctx)
			if err == nil {
				break
			}
			if attempt == 4 {
				r.fail("%v", err)
			}
			r.t.Logf("repeated, because %v", err)
			r.recovers(o, *recovery)
		}
	}
	r.t.Logf("partitions: %v; slowest recovery %v", count, slowest.Round(10*time.Millisecond))
}

// recovers waits until everything has worked once on every process, and returns how long that has taken.
func (r *run) recovers(o *observers, limit time.Duration) time.Duration {
	healed := time.Now()
	checks := map[string]func() error{}
	for i, n := range slices.Concat(r.groups...) {
		checks["the links of "+n.addr] = n.connected
		checks["messages to "+n.addr] = func() error { return o.heard(n, healed) }
		checks["the live query at "+n.addr] = func() error { return o.watched(n, healed) }
		checks["a change of the users through "+n.addr] = func() error {
			if leads, _ := n.leads(); r.sharded && !leads { // a follower replies when it has the change, and so its whole backlog
				return nil
			}
			return n.changeUser()
		}
		for tag := range 4 { // together, they reach slots all over the range
			do := r.through(n)
			checks[fmt.Sprint("write ", tag, " through ", n.addr)] = func() error {
				_, err := do("SET", fmt.Sprint("healed", 4*i+tag), "1")
				return err
			}
		}
	}
	var mu sync.Mutex
	var checking sync.WaitGroup
	var slowest time.Duration
	var failed error
	for name, check := range checks {
		checking.Go(func() {
			var last error
			for err := check(); err != nil && time.Since(healed) < limit+10*time.Second; err = check() {
				last = err
				rest(r.t.Context(), 100*time.Millisecond)
			}
			mu.Lock()
			defer mu.Unlock()
			took := time.Since(healed)
			if slowest = max(slowest, took); took > limit*3/4 && took <= limit {
				r.t.Logf("%s: after %v; last error: %v", name, took.Round(10*time.Millisecond), last)
			} else if took > limit {
				failed = errors.Join(failed, fmt.Errorf("%s: after %v; last error: %w", name, took.Round(10*time.Millisecond), last))
			}
		})
	}
	checking.Wait()
	if failed != nil || r.t.Failed() {
		r.fail("%6.2f s: want everything to work within %v, and nothing outdated:\n%v", healed.Sub(r.start).Seconds(), limit, failed)
	}
	for _, n := range slices.Concat(r.groups...) {
		r.wait(n.addr+" does not catch up", n.changeUser)
	}
	return slowest
}

func (n *node) changeUser() error {
	_, err := n.ask("ACL", "SETUSER", "healed", "reset", "~"+stamp())
	return err
}

// through returns a client that begins each command at n, and follows MOVED.
func (r *run) through(n *node) ledger.Do {
	if !r.sharded {
		return n.ask
	}
	return (&shardRun{run: r}).visitorOf(n.addr, rand.New(rand.NewPCG(r.rng.Uint64(), 0)))
}

// info returns the fields of INFO and CLUSTER INFO.
func (n *node) info() (reply.Info, error) {
	all, err := n.ask("INFO", "cluster", "replication")
	if err != nil {
		return nil, err
	}
	cluster, err := n.ask("CLUSTER", "INFO")
	return reply.ParseInfo(all.String() + cluster.String()), err
}

// connected returns an error unless the node says that it reaches everything, and no move waits for a decision.
func (n *node) connected() error {
	info, err := n.info()
	for _, field := range []string{"unreachable_nodes", "unreachable_shards", "cluster_slots_pfail", "slot_moves_in_doubt"} {
		if v := info[field]; v != "" && (v != "0" || field == "unreachable_shards") {
			err = errors.Join(err, fmt.Errorf("%s is %s", field, v))
		}
	}
	return err
}

// stamp returns the present time as the text of a message or value.
func stamp() string { return strconv.FormatInt(time.Now().UnixMilli(), 10) }

func parseStamp(text string) time.Time {
	ms, _ := strconv.ParseInt(text, 10, 64)
	return time.UnixMilli(ms)
}
