package simulation

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/crashfs"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

var (
	minutes     = flag.Int("minutes", 0, "if not 0, TestSimulate takes further seeds for so long")
	historySize = flag.Int("history", 2000, "how many lines before a failure to print")
)

const (
	faultTime    = 15 * time.Second // for which new faults begin
	recoveryTime = 10 * time.Second // after the last fault, within which every node must serve
)

// A world is one run.
type world struct {
	t        *testing.T
	seed     uint64
	dir      string // a real one, which a server wants although its store is elsewhere
	began    time.Time
	net      network
	machines [machines]machine
	running  sync.WaitGroup

	config  map[string]string
	focus   focus
	batches bool
	forming bool // the cluster has no members yet
	calm    bool // there are only planned failovers

	stopping   atomic.Bool
	announcers atomic.Int32 // that have not stopped
	failed     atomic.Bool
	diskStalls [machines]atomic.Int32 // in progress

	mu            sync.Mutex
	history       []event
	reached       map[string]int // rare states
	counters      map[string]*counter
	ledger, queue map[string]entry
	consumed      []string // from queue
	lostPops      int
	announcements []announcement
	subscriptions []*subscription
	lock          lease
}

type event struct {
	at          time.Duration
	who, format string
	args        []any
}

func newWorld(t *testing.T, seed uint64, dir string) *world {
	w := &world{t: t, seed: seed, dir: dir, began: time.Now(), reached: map[string]int{}, counters: map[string]*counter{},
		ledger: map[string]entry{}, queue: map[string]entry{},
		config: map[string]string{"sentinel-port": "0", "notify-keyspace-events": "E$", "maxclients": "500"}}
	w.net.window, w.net.toClient.delay = 256<<10, 200*time.Microsecond
	return w
}

func (w *world) logf(who, format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.history = append(w.history, event{time.Since(w.began), who, format, args})
}

func (w *world) reach(state string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reached[state]++
}

// failf reports the first failure with the history before it. Any goroutine may call it.
func (w *world) failf(format string, args ...any) {
	if w.failed.Swap(true) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	var text strings.Builder
	for _, e := range w.history[max(0, len(w.history)-*historySize):] {
		fmt.Fprintf(&text, "%10.6f %-14s %s\n", e.at.Seconds(), e.who, fmt.Sprintf(e.format, e.args...))
	}
	w.t.Errorf("history:\n%sseed %d at %v: %s", &text, w.seed, time.Since(w.began), fmt.Sprintf(format, args...))
}

// logWriter adds a server's log to the history.
type logWriter struct {
	*world
	who string
}

func (l logWriter) Write(p []byte) (int, error) {
	line := strings.TrimSpace(string(p))
	l.logf(l.who, "%s", line)
	for text, state := range map[string]string{"this node is now the leader": changeOfLeader, "discarded uncommitted": "repair"} {
		if strings.Contains(line, text) {
			l.reach(state)
		}
	}
	if strings.Contains(line, "panic") {
		l.failf("%s: %s", l.who, line)
	}
	return len(p), nil
}

const changeOfLeader = "change of leader"

// within repeats done until it is true, and fails the run if that takes longer than limit.
func (w *world) within(limit time.Duration, what string, done func() bool) bool {
	for deadline := time.Now().Add(limit); !done(); sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			w.failf("not within %v: %s", limit, what)
			return false
		}
	}
	return true
}

// ask repeats a command on new connections to a node until it runs.
func (w *world) ask(i int, command ...string) (v reply.Value) {
	c := w.newClient("checker", 0)
	w.within(recoveryTime, fmt.Sprintf("node %d runs %.40q", i, command), func() bool {
		defer c.close()
		if !c.connectTo(i) {
			return false
		}
		got := c.do(command)
		if len(got) > 0 {
			v = got[0]
		}
		return c.outcome(got, 0, "+:$*") == ran
	})
	return v
}

// startAll returns when a cluster serves on copies of the disks.
func (w *world) startAll(disks [machines]*crashfs.FS) {
	for i := range machines {
		w.machines[i].disk = copyDisk(disks[i], 100, 0)
		w.start(i)
	}
	w.checkService()
}

func (w *world) stopAll() {
	for i := range machines {
		w.running.Go(w.machines[i].process.stop)
	}
	w.running.Wait()
	sleep(time.Minute) // the servers' last goroutines wait for timeouts
}

// emptyPools precedes each new clock. Pebble keeps channels in a sync.Pool, and a channel belongs to the clock under which it was made.
func emptyPools() {
	runtime.GC()
	runtime.GC()
}

// formCluster returns the disks of a cluster that has the data of setup. Its nodes have joined by snapshots.
func formCluster(t *testing.T, dir string) (disks [machines]*crashfs.FS) {
	emptyPools()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0, dir)
		w.forming = true
		for i := range machines {
			w.machines[i].disk = crashfs.New()
			w.start(i)
		}
		for _, command := range setup {
			w.ask(0, command...)
		}
		founder := w.machines[0].process.reaches(0)
		for i := 1; i < machines; i++ {
			w.within(time.Minute, "a node joins", func() bool {
				n := founder.View().Node(member(i).ID)
				if n == nil { // a node asks again, as in package peer: the leader refuses until it has applied its earlier changes
					founder.Change(cluster.Change{Add: member(i)}, func(err error) { w.logf("operator", "adding node %d: %v", i, err) })
				}
				return n != nil && !n.Learner
			})
		}
		w.checkCopies()
		w.stopAll()
		for i := range disks {
			disks[i] = w.machines[i].disk
		}
	})
	return disks
}

// A plan is what a seed has chosen. Each run has only some programs and faults: with all of them, they would get in each other's way.
type plan struct {
	programs  []program
	faults    []fault
	injectors int // that run at the same time
}

func some[T any](r *rand.Rand, list []T, most int) (chosen []T) {
	for _, i := range r.Perm(len(list))[:1+r.IntN(most)] {
		chosen = append(chosen, list[i])
	}
	return chosen
}

func programsNamed(names ...string) []program {
	return slices.DeleteFunc(slices.Clone(programs), func(p program) bool { return !slices.Contains(names, p.name) })
}

// A focus narrows the choice of the seeds, so that few of them reach one state.
type focus struct{ programs, faults string }

func (w *world) choose(r *rand.Rand) plan {
	p := plan{programs: some(r, programs, 6), faults: some(r, faults, 4), injectors: 1 + r.IntN(2)}
	if w.calm = r.IntN(5) == 0; r.IntN(10) == 0 { // no write, so the leader has no entries to wait for
		p.programs = programsNamed("idle")
	}
	if w.focus != (focus{}) {
		p.programs, w.calm = programsNamed(words(w.focus.programs)...), w.focus.faults == plannedFailover.name
		p.faults = slices.DeleteFunc(slices.Clone(faults), func(f fault) bool { return !strings.Contains(w.focus.faults, f.name) })
	}
	for _, chosen := range p.programs {
		if !slices.ContainsFunc(p.programs, func(other program) bool { return other.name == chosen.needs }) {
			p.programs = append(p.programs, programsNamed(chosen.needs)...)
		}
	}
	if w.calm {
		p.faults, p.injectors = []fault{plannedFailover}, 1
		p.programs = slices.DeleteFunc(p.programs, func(p program) bool { return p.name == "debugger" }) // it holds a failover up
	}
	w.batches, w.net.window = r.IntN(2) == 0, pick(r, 4<<10, 64<<10, 512<<10)
	w.config["cluster-reads"] = pick(r, "lease", "lease", "lease", "quorum")
	delay := pick(r, 100*time.Microsecond, time.Millisecond, 10*time.Millisecond)
	if r.IntN(2) == 0 || w.focus != (focus{}) {
		w.machines[r.IntN(machines)].electionTimeout = "1200"
	}
	for from := range machines {
		for to := range machines {
			w.net.links[from][to].delay = about(r, delay)
		}
	}
	w.logf("plan", "calm %v, window %d, delay %v, reads %s", w.calm, w.net.window, delay, w.config["cluster-reads"])
	return p
}

func (w *world) runClient(p program, c *client, pause time.Duration) {
	defer c.close()
	if p.name == "announcer" {
		defer w.announcers.Add(-1)
	}
	for c.portable = p.portable; !w.stopping.Load() && !w.failed.Load(); sleep(about(c.Rand, pause)) {
		if p.step(c, c.connect()); !w.calm && c.IntN(30) == 0 {
			c.close()
		}
	}
}

func (w *world) run(disks [machines]*crashfs.FS) {
	r := rand.New(rand.NewPCG(w.seed, 0))
	p := w.choose(r)
	w.startAll(disks)
	defer w.stopAll()
	sleep(time.Second) // the nodes open their links for messages
	var clients, injectors sync.WaitGroup
	for _, program := range p.programs {
		for i := range 1 + r.IntN(3) {
			c, pause := w.newClient(fmt.Sprint(program.name, i), r.Uint64()), pick(r, 30*time.Millisecond, 100*time.Millisecond, time.Second/2)
			if program.name == "announcer" {
				w.announcers.Add(1)
			}
			clients.Go(func() { w.runClient(program, c, pause) })
		}
	}
	for range p.injectors {
		own := rand.New(rand.NewPCG(w.seed, r.Uint64()))
		injectors.Go(func() { w.inject(own, p.faults, time.Now().Add(testwait.Virtual(faultTime))) })
	}
	injectors.Wait()
	for range machines { // before the checker writes, which would hide a leader that waits for an earlier turn
		w.within(2*recoveryTime, "a planned failover succeeds", func() bool { return w.passLeadership(1) })
	}
	w.checkService()
	sleep(time.Second) // the clients that have stayed connected get something to check
	w.stopping.Store(true)
	clients.Wait()
	sleep(silenceLimit) // for the commands of clients that have given up
	w.checkData()
	w.checkCopies()
}

// checkService writes through every node.
func (w *world) checkService() {
	for i := range machines {
		w.ask(i, "INCR", "checks")
	}
}

func (w *world) checkData() {
	list := func(command ...string) (elements []string) {
		for _, e := range w.ask(0, command...).Elems {
			elements = append(elements, e.Text)
		}
		return elements
	}
	w.checkList("the ledger", w.ledger, list("LRANGE", "ledger", "0", "-1"), 0)
	w.checkList("the queue", w.queue, append(w.consumed, list("LRANGE", "queue", "0", "-1")...), w.lostPops)
	w.checkSubscriptions(list("KEYS", "event:*"))
	if got := w.ask(0, "MGET", "alice", "bob", "canary", "own:n").Elems; len(got) != 4 || number(got[0])+number(got[1]) != total ||
		got[2].Text != "alive" || !got[3].Null {
		w.failf("alice, bob, canary and own:n = %s, want a sum of %d, alive and null", shown{reply.Value{Kind: '*', Elems: got}}, total)
	}
	for _, key := range []string{"counter", "fence"} {
		w.newClient("checker", 0).sawValue(key, w.floor(key), number(w.ask(0, "GET", key)))
	}
}

// checkCopies waits until all nodes have the same data, and no client is left.
func (w *world) checkCopies() {
	w.within(recoveryTime, "all nodes have the same data", func() bool {
		digests := map[[32]byte]bool{}
		for i := range machines {
			w.net.mu.Lock()
			s := w.machines[i].process.server
			w.net.mu.Unlock()
			if s == nil {
				return false
			}
			digest, faults := s.Check()
			if digests[digest] = true; len(faults) > 0 {
				w.failf("node %d: %v", i, faults)
			}
		}
		return len(digests) == 1
	})
	for i := range machines {
		w.within(recoveryTime, fmt.Sprintf("node %d has only the checker as its client", i), func() bool {
			info := w.ask(i, "INFO", "clients", "replication").Text
			return strings.Contains(info, "relayed_clients:0\r") && strings.Contains(info, "connected_clients:1\r")
		})
	}
}

// simulate runs seeds until one fails, and returns how often each state was reached.
func simulate(t *testing.T, only focus, more func(done int) bool) map[string]int {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // which is faster, and makes a seed repeat its run more often
	dir, reached := t.TempDir(), map[string]int{}
	disks := formCluster(t, dir)
	for seed := testseed.First(); more(int(seed - testseed.First())); seed++ {
		reached["seed"]++
		if t.Failed() {
			t.FailNow()
		}
		cryptotest.SetGlobalRandom(t, seed) // for Raft's election timeouts
		inBubble(t, func(t *testing.T) {
			w := newWorld(t, seed, dir)
			w.focus = only
			w.run(disks)
			for state, n := range w.reached {
				reached[state] += n
			}
		})
	}
	return reached
}

// upTo ends a simulation after count seeds, or as many as -seeds says.
func upTo(count int) func(int) bool {
	return func(done int) bool { return done < testseed.Count(count) }
}

func TestFewSeeds(t *testing.T) { simulate(t, focus{}, upTo(20)) }

func TestSimulateWithFocus(t *testing.T) {
	testtier.Slow(t)
	for name, only := range map[string]focus{
		"outage":   {"transfer pipeline", "loss of the majority"},
		"discard":  {"silent ids", "isolation, planned failover"},
		"older":    {"overlapper", "loss of its output"},
		"endings":  {"half-closer pipeline", "stalled disk, clean stop"},
		"lease":    {"prober", "isolation, planned failover"},
		"modes":    {"debugger subscriber session", "isolation, planned failover"},
		"no-write": {"idle", "loss of the majority"},
		"messages": {"subscriber", "isolation, planned failover, stalled disk, loss of its output, loss of one link, clean stop"},
		"handover": {"subscriber waiter", plannedFailover.name},
		"calm":     {"idle session", plannedFailover.name},
	} {
		t.Run(name, func(t *testing.T) { simulate(t, only, upTo(25)) })
	}
}

func TestSimulate(t *testing.T) {
	testtier.Slow(t)
	began := time.Now()
	reached := simulate(t, focus{}, func(done int) bool {
		return done < testseed.Count(100) || time.Since(began).Minutes() < float64(*minutes)
	})
	for _, state := range slices.Sorted(maps.Keys(reached)) {
		t.Logf("%8d %s", reached[state], state)
	}
	t.Logf("%.0f changes of leader a minute", float64(reached[changeOfLeader])/time.Since(began).Minutes())
	rare := []string{"repair", "refusal in a transaction", "end of a connection in a transaction", "repeated call", "end of a subscription",
		"replies after a half close", "stalled sync", "read after a message"}
	for _, f := range faults {
		rare = append(rare, f.name)
	}
	for _, state := range rare {
		if reached[state] == 0 && testseed.AtLeast(100) {
			t.Errorf("no seed has reached the state %q", state)
		}
	}
}
