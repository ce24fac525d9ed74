// Package chaos runs a cluster of real processes, each with a network and a disk of its own, breaks it in every way it can, and checks that
// what the clients saw is linearizable.
package chaos

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/internal/ctxtime"
	"github.com/evald/evald/tests/testutil/ledger"
	"github.com/evald/evald/tests/testutil/netlab"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

const _ = testtier.SlowPackage

var (
	minutes = flag.Float64("minutes", 0.25, "how long faults are injected; TestChaos continues until it has injected every kind")
	only    = flag.String("faults", "", "names of faults, separated by commas; empty: all")
	shards  = flag.Int("shards", 0, "shards on each machine, at least 2; 0: one unsharded group")
)

const (
	machines = 3
	clients  = 8
	phase    = 4 * time.Second // the clients take new objects so often

	// firstFaultTime is how long the first fault of each kind lasts: longer than a lease, and than the longest election timeout.
	firstFaultTime = 1200 * time.Millisecond
)

func TestChaos(t *testing.T) {
	if netlab.Inside() {
		r := newRun(t)
		r.required.Add(1)
		r.play(r.breakThings)
		return
	}
	rerun(t)
}

// rerun runs the test in namespaces of its own. flags override those that it passes on.
func rerun(t *testing.T, flags ...string) {
	bin, seed := proctest.Build(t), testseed.FirstOr(1)
	netlab.Rerun(t, append([]string{"-binary", bin, "-faults", *only, fmt.Sprint("-minutes=", *minutes), fmt.Sprint("-seed=", seed),
		fmt.Sprint("-shards=", *shards), fmt.Sprint("-longest-cut=", *longestCut), fmt.Sprint("-recovery=", *recovery)}, flags...)...)
}

// run is one run of the cluster.
type run struct {
	t       *testing.T
	lab     *netlab.Lab
	nodes   []*node
	groups  [][]*node // by shard and machine; a shard's process has only an address
	rng     *rand.Rand
	leases  leases
	stepped time.Time     // when a wall clock was last set
	cutOff  time.Duration // for which a partition has lasted, in all

	until    time.Time      // the clients run at least until then
	required sync.WaitGroup // and until the faults that the test must inject are over

	moving sync.Mutex // held while a move is started; guards pinned
	pinned slots.Set  // slots that no new move includes

	ballastKeys int // make moves long enough for faults to hit them
	movePause   time.Duration
	*world
}

// newRun returns a cluster that has formed.
func newRun(t *testing.T) *run {
	r := emptyRun(t)
	r.boot()
	r.wait("the cluster does not form", func() error { return r.eachGroup(whole) })
	return r
}

func emptyRun(t *testing.T) *run {
	return &run{t: t, lab: netlab.New(t, machines), rng: rand.New(rand.NewPCG(testseed.FirstOr(1), 0)),
		ballastKeys: 20_000, movePause: 100 * time.Millisecond,
		world: &world{start: time.Now(), refused: map[string]int{}, sharded: *shards > 0, paced: *shards > 0}}
}

// play runs the clients while breakThings causes faults, and checks what they have seen.
func (r *run) play(breakThings func(context.Context)) {
	if r.sharded {
		r.playShards(breakThings)
		return
	}
	r.wait("the callbacks do not load", func() error {
		_, err := r.nodes[0].ask("FUNCTION", "LOAD", "REPLACE", ledger.Shelf)
		return errors.Join(err, ledger.Install(r.nodes[0].ask, ledger.Library))
	})
	r.world.last = time.Now()

	ctx, stop := r.workload()
	defer stop()
	var work sync.WaitGroup
	r.startClients(ctx, &work)
	books := ledger.New(testseed.FirstOr(1))
	work.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			visit, leave := context.WithTimeout(ctx, time.Second)
			books.Work(visit, r.nodes[i%machines].addr, 5*time.Millisecond)
			leave()
			rest(ctx, 20*time.Millisecond)
		}
	})
	var violation error
	work.Go(func() { violation = r.checkFinished(ctx, testseed.FirstOr(1)) })
	breakThings(ctx)
	work.Wait()
	if violation != nil {
		r.fail("%v", violation)
	}
	r.wait("callbacks did not commit exactly once", func() error {
		_, err := r.nodes[0].ask("TRIGGER", "PAUSE", "ledger_beat") // so that the data comes to rest
		return errors.Join(err, books.Audit(r.nodes[0].ask))
	})
	r.t.Logf("%d timers acknowledged", len(books.Timers))
	r.wait("the nodes differ at the end", func() error { return equal(r.nodes) })
	r.check()
}

// workload returns the context of the clients. It ends when -minutes have passed and the required faults are over.
func (r *run) workload() (context.Context, context.CancelFunc) {
	ctx, stop := context.WithCancel(context.Background())
	r.until = time.Now().Add(time.Duration(*minutes * float64(time.Minute)))
	time.AfterFunc(time.Until(r.until), func() {
		r.required.Wait()
		stop()
	})
	return ctx, stop
}

func (r *run) startClients(ctx context.Context, work *sync.WaitGroup) {
	var now atomic.Int64
	for id := range clients {
		c := newClient(r.world, id, testseed.FirstOr(1))
		work.Go(func() { c.run(ctx, func() int { return int(now.Load()) }) })
	}
	for id := range contenders {
		c := newClient(r.world, clients+id, testseed.FirstOr(1))
		work.Go(func() { r.leases.contend(ctx, c) })
	}
	work.Go(func() {
		for ctx.Err() == nil {
			rest(ctx, phase)
			now.Add(1)
		}
	})
}

// eachGroup checks every Raft group.
func (r *run) eachGroup(check func([]*node) error) (err error) {
	for _, group := range r.groups {
		err = errors.Join(err, check(group))
	}
	return err
}

// boot starts the nodes, each with a network and a disk of its own.
func (r *run) boot() {
	var list []string
	for i := range machines {
		list = append(list, r.lab.Host(i)+":6379")
	}
	r.world.nodes = list
	for range list {
		args := []string{"--cluster", strings.Join(list, ",")}
		if r.sharded {
			args = append(args, fmt.Sprint("--shards=", *shards))
		}
		r.addMachine(args...)
	}
	r.groups = [][]*node{r.nodes}
	for shard := 1; shard < *shards; shard++ {
		var group []*node
		for i := range machines {
			group = append(group, &node{index: i, addr: fmt.Sprint(r.lab.Host(i), ":", 6379+shard)})
			r.world.nodes = append(r.world.nodes, group[i].addr)
		}
		r.groups = append(r.groups, group)
	}
}

// addMachine starts the next machine, with further arguments of evald serve.
func (r *run) addMachine(args ...string) *node {
	n := r.newMachine(args...)
	r.restart(n)
	return n
}

func (r *run) newMachine(args ...string) *node {
	i := len(r.nodes)
	n := &node{index: i, addr: r.lab.Host(i) + ":6379", dir: r.t.TempDir()}
	n.args = append([]string{"serve", "--addr", n.addr, "--dir", n.dir, "--set", "cluster-secret=chaos", "--set", "protected-mode=no",
		"--set", "enable-debug-command=yes"}, slices.Concat(proctest.ThreadsIf(i%2 == 1), args)...)
	n.start = func(args ...string) *exec.Cmd {
		cmd := r.lab.Command(i, append([]string{*proctest.Binary}, args...)...)
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
		return cmd
	}
	r.lab.Run(netlab.Outside, "mount -t tmpfs -o size=%dg none %s", max(1, *shards), n.dir) // each shard has its own Raft log
	r.t.Cleanup(func() { _ = exec.Command("umount", "-l", n.dir).Run() })
	r.t.Cleanup(n.kill)
	r.nodes = append(r.nodes, n)
	return n
}

// wait waits until f has no error. A minute is more than any recovery may take.
func (r *run) wait(what string, f func() error) {
	r.t.Helper()
	var err error
	for end := time.After(time.Minute); ; {
		if err = f(); err == nil {
			return
		}
		r.dead()
		select {
		case <-time.After(20 * time.Millisecond):
		case <-end:
			r.fail("%s: %v", what, err)
		}
	}
}

// dead fails the test if a node has ended by itself.
func (r *run) dead() {
	for _, n := range r.nodes {
		if n.ended() && !n.killed {
			r.fail("node %d has ended", n.index)
		}
	}
}

func (r *run) fail(format string, args ...any) {
	r.t.Helper()
	for _, n := range slices.Concat(r.groups...) {
		r.t.Logf("node %d, %s: %s\n%s", n.index, n.addr, n.describe(), tail(n.log.String(), 60))
	}
	r.t.Fatalf(format, args...)
}

// check asks porcupine whether there is an order of all operations that explains every reply.
func (r *run) check() {
	r.t.Logf("%d operations acknowledged, refusals %v, longest time without a write %v", r.acked, r.refused, r.longest.Round(time.Millisecond))
	if r.acked < 10 {
		r.fail("the clients have hardly done anything")
	}
	if err := r.leases.check(); err != nil {
		r.fail("%v", err)
	}
	r.t.Logf("%d locks held until their TTL ended, none by two clients", len(r.leases.held))
	if err := linearizable(r.history, testseed.FirstOr(1)); err != nil {
		r.fail("%v", err)
	}
}

// breakThings injects every kind of fault once, however long that takes, and then random faults until ctx ends.
func (r *run) breakThings(ctx context.Context) {
	faults := r.faults()
	if r.sharded {
		r.addShardFaults(faults)
	}
	names := slices.Sorted(maps.Keys(faults))
	if *only != "" {
		names = strings.Split(*only, ",")
	}
	count := map[string]int{}
	inject := func(name string, victim *node, lasts time.Duration) error {
		r.t.Logf("%6.2f s: %s at node %d", time.Since(r.start).Seconds(), name, victim.index)
		mend, err := faults[name](victim)
		if err != nil {
			r.t.Logf("that fault does not count: %v", err)
		} else if ctx.Err() == nil { // the clients are still running
			count[name]++
			rest(ctx, lasts)
		}
		mend()
		r.heal(name)
		return err
	}
	for _, i := range r.rng.Perm(len(names)) {
		r.wait("cannot inject "+names[i], func() error {
			leader, _ := r.roles()
			return inject(names[i], leader, firstFaultTime)
		})
		r.awaitService(ctx, names[i])
	}
	r.required.Done()
	for ctx.Err() == nil && time.Now().Before(r.until) {
		_ = inject(names[r.rng.IntN(len(names))], r.victim(), r.some(4*time.Second)) // the cluster may still be recovering
		rest(ctx, r.some(2*time.Second))
	}
	r.t.Logf("faults: %v", count)
	for _, name := range names {
		if count[name] == 0 {
			r.t.Errorf("%q was injected 0 times while the clients ran, want at least once", name)
		}
	}
}

// heal repairs the network after a fault, and waits until every process answers.
func (r *run) heal(fault string) {
	r.lab.Heal()
	r.wait("a node does not come back after "+fault, func() error {
		for _, n := range slices.Concat(r.groups...) {
			if _, err := n.ask("PING"); err != nil {
				return err
			}
		}
		return nil
	})
}

// awaitService waits until the cluster is whole and has acknowledged new writes, so that the next fault has work to disturb.
func (r *run) awaitService(ctx context.Context, fault string) {
	acked := func() int {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.acked
	}
	r.wait("the cluster is not whole after "+fault, func() error { return r.eachGroup(whole) })
	want := acked() + 10*clients
	r.wait("writes do not resume after "+fault, func() error { return errorIf(acked() < want && ctx.Err() == nil) })
}

// awaitVoters waits until every node votes. One that was wiped answers before it does.
func (r *run) awaitVoters() {
	r.wait("the cluster is not whole", func() error { return r.eachGroup(whole) })
}

// victim is the leader every other time.
func (r *run) victim() *node {
	if r.rng.IntN(2) == 0 {
		for _, n := range r.nodes {
			if leads, _ := n.leads(); leads {
				return n
			}
		}
	}
	return r.nodes[r.rng.IntN(len(r.nodes))]
}

// rest returns after a while, or when ctx ends.
func rest(ctx context.Context, d time.Duration) { ctxtime.Sleep(ctx, d) }

// some returns a time up to limit.
func (r *run) some(limit time.Duration) time.Duration {
	return time.Duration(r.rng.Int64N(int64(limit)))
}

// longFault is the longest that nodes stay down beyond the usual time of a fault.
func longFault() time.Duration { return time.Duration(min(*minutes, 1) * float64(15*time.Second)) }

// checkTime waits for each group's leader after an outage. Its time must be right within a second, unless a wall clock was wrong
// so recently that the correction can still be running.
func (r *run) checkTime() {
	for _, group := range r.groups {
		r.wait("no leader after an outage", func() error {
			for _, n := range group {
				if leads, _ := n.leads(); !leads {
					continue
				}
				before := time.Now()
				v, err := n.ask("TIME")
				if err != nil {
					return err
				}
				at := time.Unix(int64(v.Array()[0].Integer()), int64(v.Array()[1].Integer())*1000)
				if off := max(before.Sub(at), time.Until(at)); off > time.Second && time.Since(r.stepped) > 30*time.Second {
					r.fail("after an outage, TIME on %s is off by %v", n.addr, off)
				}
				return nil
			}
			return errors.New("no node leads")
		})
	}
}

// A fault breaks a node. An error means that it may have had no effect; mend must be called in either case.
type fault func(*node) (mend func(), err error)

// faults returns what can be done to a node.
func (r *run) faults() map[string]fault {
	start := func(n *node) func() {
		return func() {
			if err := n.run(); err != nil {
				r.fail("%v", err)
			}
		}
	}
	nothing := func() {}
	return map[string]fault{
		"kill": func(n *node) (func(), error) { n.kill(); return start(n), nil },
		"kill all": func(*node) (func(), error) {
			for _, n := range r.nodes {
				n.kill()
			}
			return func() {
				for _, n := range r.nodes {
					start(n)()
				}
			}, nil
		},
		"outage": func(*node) (func(), error) {
			for _, n := range r.nodes {
				n.kill()
			}
			rest(r.t.Context(), r.some(longFault()))
			return func() {
				for _, n := range r.nodes {
					start(n)()
				}
				r.checkTime()
			}, nil
		},
		"lose a majority": func(n *node) (func(), error) { // n returns with a write that the survivor may lack
			r.awaitVoters() // n and the survivor must elect a leader
			other := r.nodes[(n.index+1)%machines]
			other.kill()
			rest(r.t.Context(), r.some(time.Second))
			n.kill()
			rest(r.t.Context(), r.some(longFault()))
			return func() {
				start(n)()
				r.checkTime()
				start(other)()
			}, nil
		},
		"pause all": func(*node) (func(), error) {
			for _, n := range r.nodes {
				n.signal(syscall.SIGSTOP)
			}
			return func() {
				for _, n := range r.nodes {
					n.signal(syscall.SIGCONT)
				}
			}, nil
		},
		"pause": func(n *node) (func(), error) {
			n.signal(syscall.SIGSTOP)
			return func() { n.signal(syscall.SIGCONT) }, nil
		},
		"isolate": func(n *node) (func(), error) {
			for _, other := range r.nodes {
				if other != n {
					r.lab.Drop(n.index, other.index)
					r.lab.Drop(other.index, n.index)
				}
			}
			return nothing, nil
		},
		"deafen": func(n *node) (func(), error) { // it sends, and receives nothing
			for _, other := range r.nodes {
				if other != n {
					r.lab.Drop(other.index, n.index)
				}
			}
			return nothing, nil
		},
		"cut one link": func(n *node) (func(), error) {
			r.lab.Reject(n.index, (n.index+1)%machines)
			return nothing, nil
		},
		"wipe": func(n *node) (func(), error) { // one of three: the two others must have everything
			r.awaitVoters()
			n.kill()
			n.wipe(r.t)
			return start(n), nil
		},
		"set the clock": func(n *node) (func(), error) {
			step := (r.rng.IntN(7200) - 3600) * 1000
			if r.rng.IntN(2) == 0 {
				step *= 1000 // up to an hour
			}
			process := n.runID()
			_, err := n.ask("DEBUG", "CLOCK", "STEP", fmt.Sprint(step))
			r.stepped = time.Now()
			return func() {
				if n.runID() == process { // a restart forgets the step
					_, _ = n.ask("DEBUG", "CLOCK", "STEP", fmt.Sprint(-step))
				}
			}, err
		},
		"hand over": func(n *node) (func(), error) {
			_, err := n.ask("CLUSTER", "FAILOVER")
			return nothing, err
		},
		"stop": func(n *node) (func(), error) {
			n.stop()
			return start(n), nil
		},
		"fill the disk": func(n *node) (func(), error) {
			file := filepath.Join(n.dir, "filler")
			_ = exec.Command("dd", "if=/dev/zero", "of="+file, "bs=1M").Run() // ends with the disk full
			_, err := os.Stat(file)
			return func() { _ = os.Remove(file) }, err
		},
	}
}
