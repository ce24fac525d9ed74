package chaos

// Links that are slow, distant or lossy, but healthy, and thousands of clients at once. Work then takes longer, and nothing else happens.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/netlab"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// fullSize reports whether these tests run as the benchmark links.
func fullSize() bool { return measure.Name() == "links" }

var (
	narrowLink  = netlab.Link{RoundTrip: 2 * time.Millisecond, Mbits: 50}
	distantLink = netlab.Link{RoundTrip: 200 * time.Millisecond, Mbits: 50, Loss: 0.01}
	// forcedElection matches the log lines about a change of the leader that no node has asked for.
	forcedElection = regexp.MustCompile(`.*(was unreachable for|no longer the leader: (it lost|another)).*`)
)

// inLab returns false after it has run the test in namespaces of its own.
func inLab(t *testing.T, flags ...string) bool {
	if !fullSize() {
		t.Parallel()
	}
	if !netlab.Inside() {
		rerun(t, slices.Concat([]string{"-shards=0", "-measure=" + measure.Name()}, measure.Options(), flags)...)
	}
	return netlab.Inside()
}

func (r *run) roles() (leader, follower *node) {
	r.wait("no node leads", func() error {
		i := slices.IndexFunc(r.nodes, func(n *node) bool { leads, _ := n.leads(); return leads })
		if i < 0 {
			return errors.New("none")
		}
		leader, follower = r.nodes[i], r.nodes[(i+1)%len(r.nodes)]
		return nil
	})
	return leader, follower
}

// shape changes the links, and waits until the nodes have measured them.
func (r *run) shape(link netlab.Link) {
	r.lab.Shape(link)
	want := int64(500 + 3*link.RoundTrip.Milliseconds())
	r.wait("the election timeout does not follow the round trip", func() error {
		for _, n := range slices.Concat(r.groups...) {
			if info, err := n.info(); err != nil || link.RoundTrip > 10*time.Millisecond && info["election_timeout_ms"] != "" &&
				int64(info.Int("election_timeout_ms")) < want {
				return fmt.Errorf("%s has %s ms: %w", n.addr, info["election_timeout_ms"], err)
			}
		}
		return nil
	})
}

// withoutElection runs work, and fails if a leader is deposed meanwhile.
func (r *run) withoutElection(what string, work func()) {
	r.t.Helper()
	if line := r.electionDuring(work); line != "" {
		r.fail("%s has caused an election: %s", what, line)
	}
}

// electionDuring runs work, and returns a log line about a leader that was deposed meanwhile, or "".
func (r *run) electionDuring(work func()) (line string) {
	var before []int
	for _, n := range r.nodes {
		before = append(before, len(n.log.String()))
	}
	work()
	for i, n := range r.nodes {
		line = cmp.Or(line, forcedElection.FindString(n.log.String()[before[i]:]))
	}
	return line
}

// connect returns a connection that ends after a while, or with the test.
func (r *run) connect(n *node, lasts time.Duration) *respclient.Client {
	c, err := respclient.Dial(r.t.Context(), n.addr)
	if err != nil {
		r.fail("%v", err)
	}
	timer := time.AfterFunc(lasts, func() { c.Close() })
	r.t.Cleanup(func() { timer.Stop(); c.Close() })
	return c
}

// noise returns a value that does not compress.
func noise(size int) string {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(rand.Int())}).Read(b)
	return string(b)
}

// load pipelines SETs of 100 KB to so many keys until ctx ends, or count are sent, and returns the number of replies.
func (r *run) load(ctx context.Context, n *node, keys, count int) int {
	c, value := r.connect(n, 10*time.Minute), noise(100_000)
	sent := make(chan struct{}, count)
	go func() {
		defer close(sent)
		for i := 0; i < count && ctx.Err() == nil; i++ {
			if c.Send("SET", fmt.Sprint("bulk", i%keys), value); c.Flush() != nil {
				return
			}
			sent <- struct{}{}
		}
	}()
	done := 0
	for range sent {
		if _, err := c.Receive(); err != nil {
			r.t.Errorf("SET %d of a bulk load: %v", done, err)
			break
		}
		done++
	}
	return done
}

func TestLargeWritesOnSlowLinks(t *testing.T) {
	testtier.Alone(t) // any election fails it, and this process forwards the nodes' packets
	if !inLab(t) {
		return
	}
	r := newRun(t)
	leader, follower := r.roles()
	for link, size := range map[netlab.Link]int{narrowLink: 5 << 20, distantLink: 1 << 20} {
		r.shape(link)
		r.withoutElection(fmt.Sprintf("a SET of %d bytes on %+v", size, link), func() {
			for _, n := range []*node{leader, follower} {
				if _, err := r.connect(n, 3*time.Minute).Do("SET", "large", noise(size)); err != nil {
					r.fail("SET of %d bytes through %s on %+v: %v", size, n.addr, link, err)
				}
			}
		})
	}
}

// A writer that outruns the link is slowed down, and others get past it.
func TestBulkLoadOnSlowLink(t *testing.T) {
	testtier.Alone(t) // any election fails it, and this process forwards the nodes' packets
	if !inLab(t) {
		return
	}
	r := newRun(t)
	leader, _ := r.roles()
	links, lasts := []netlab.Link{narrowLink}, 3*time.Second
	if fullSize() {
		links, lasts = append(links, netlab.Link{RoundTrip: 200 * time.Millisecond, Mbits: 50}, distantLink), 20*time.Second
	}
	measure.Header("Mbit/s | round trip | loss % | % of the link used | longest other write, ms")
	for _, link := range links {
		r.shape(link)
		r.withoutElection("a bulk load", func() {
			ctx, stop := context.WithTimeout(t.Context(), lasts)
			defer stop()
			var other sync.WaitGroup
			var slowest time.Duration
			other.Go(func() {
				for c := r.connect(leader, time.Minute); ctx.Err() == nil; rest(ctx, 50*time.Millisecond) {
					began := time.Now()
					if _, err := c.Do("SET", "lock", "1"); err != nil {
						t.Errorf("a small write during the load: %v", err)
						return
					}
					slowest = max(slowest, time.Since(began))
				}
			})
			began := time.Now()
			megabytes := float64(r.load(ctx, leader, 100, 3000)) / 10
			took := time.Since(began)
			other.Wait()
			measure.Row(link.Mbits, link.RoundTrip, 100*link.Loss, 100*megabytes*8/took.Seconds()/float64(link.Mbits), slowest.Milliseconds())
			// The sockets hold a few megabytes, and at most 32 MB.
			if carried := lasts.Seconds() * float64(link.Mbits) / 8; megabytes > carried+45 {
				t.Errorf("the leader took %.0f MB while the link could carry %.0f", megabytes, carried)
			}
		})
	}
}

// storm connects so many clients at once, each of which sends one SET. It returns them, and how long that took.
func (r *run) storm(n *node, count int) (clients []*respclient.Client, took time.Duration) {
	began := time.Now()
	clients, err := r.tryStorm(n, count)
	if err != nil {
		r.fail("%v", err)
	}
	return clients, time.Since(began)
}

func (r *run) tryStorm(n *node, count int) (clients []*respclient.Client, err error) {
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
	defer cancel()
	clients = make([]*respclient.Client, count)
	var all sync.WaitGroup
	var failed atomic.Int64
	var cause atomic.Pointer[error]
	for i := range clients {
		all.Go(func() {
			nc, err := new(net.Dialer).DialContext(ctx, "tcp", n.addr)
			if err == nil {
				_ = nc.(*net.TCPConn).SetLinger(0) // else TIME_WAIT uses up the ports
				c := respclient.New(nc)
				clients[i] = c
				defer context.AfterFunc(ctx, func() { c.Close() })()
				_, err = c.Do("SET", fmt.Sprint("storm", i%100), "1")
			}
			if err != nil && !(r.sharded && errors.As(err, new(respclient.Error))) { // MOVED
				failed.Add(1)
				cause.Store(&err)
			}
		})
	}
	if all.Wait(); failed.Load() > 0 {
		err = fmt.Errorf("%d of %d clients of %s have failed, for example with: %w", failed.Load(), count, n.addr, *cause.Load())
	}
	return clients, err
}

func closeAll(clients []*respclient.Client) {
	for _, c := range clients {
		if c != nil {
			c.Close()
		}
	}
}

func TestConnectionStorm(t *testing.T) {
	testtier.Alone(t) // any election fails it, and this process forwards the nodes' packets
	if !inLab(t) {
		return
	}
	r := newRun(t)
	leader, follower := r.roles()
	count, rounds := 3000, 1
	if fullSize() {
		count, rounds = measure.Scaled(10_000), measure.Rounds(5)
	}
	for _, n := range r.nodes {
		r.must(n, "CONFIG", "SET", "maxclients", strconv.Itoa(count+1000))
	}
	table := measure.NewTable("new clients", []string{"through a follower", "the leader"}, measure.Lower("s").Paired())
	table.Row(measure.Alternate(rounds, []*node{follower, leader}, func(n *node, _ int) []float64 {
		var took time.Duration
		r.withoutElection("a storm of connections", func() {
			var clients []*respclient.Client
			clients, took = r.storm(n, count)
			closeAll(clients)
		})
		r.wait("the clients stay", func() error {
			if list := r.must(leader, "CLIENT", "LIST"); strings.Count(list, "\n") > 20 {
				return errors.New("there are many")
			}
			return nil
		})
		return []float64{took.Seconds()}
	}), count)

	// No client of any node notices a planned failover, nor the stop of a leader that is not its own node.
	var clients [machines][]*respclient.Client
	for i, n := range r.nodes {
		clients[i], _ = r.storm(n, 500)
	}
	increment := func(during func(), skip *node) {
		var all sync.WaitGroup
		var failed atomic.Int64
		var over atomic.Bool
		for i, n := range r.nodes {
			for j, c := range clients[i] {
				all.Go(func() {
					for last, was := false, -1; !last && n != skip; rest(t.Context(), 100*time.Millisecond) {
						last = over.Load()
						v, err := c.Do("INCR", fmt.Sprint("n", i, ":", j))
						if err != nil || was >= 0 && v.Integer() != was+1 {
							failed.Add(1)
							return
						}
						was = v.Integer()
					}
				})
			}
		}
		during()
		over.Store(true)
		if all.Wait(); failed.Load() > 0 {
			r.fail("%d clients were disconnected, or miscounted", failed.Load())
		}
	}
	increment(func() {
		if _, err := r.connect(follower, time.Minute).Do("CLUSTER", "FAILOVER"); err != nil {
			t.Error(err)
		}
	}, nil)
	increment(follower.stop, follower)
}

// The log that a node keeps for its followers is far shorter here than what is written during the snapshot.
func TestSnapshotUnderWrites(t *testing.T) {
	if !inLab(t) {
		return
	}
	r := newRun(t)
	leader, follower := r.roles()
	r.load(t.Context(), leader, 100, 100)
	r.must(leader, "CONFIG", "SET", "cluster-snapshot-rate", "64kb")
	follower.kill()
	follower.wipe(t)
	before := len(follower.log.String())
	fetches := func() int { return strings.Count(follower.log.String()[before:], "fetching a snapshot") }
	if err := follower.run(); err != nil {
		t.Fatal(err)
	}
	r.wait("no snapshot begins", func() error { return errorIf(fetches() == 0) })
	r.load(t.Context(), leader, 100, 1500)
	rest(t.Context(), 3*time.Second) // the leader cuts its log once a second
	r.must(leader, "CONFIG", "SET", "cluster-snapshot-rate", "0")
	r.wait("the node does not catch up", func() error { return equal(r.nodes) })
	if fetches() != 1 {
		r.fail("the node has fetched %d snapshots, want 1", fetches())
	}
}

func errorIf(failed bool) error {
	if failed {
		return errors.New("not yet")
	}
	return nil
}

func TestSnapshotOnLossyLink(t *testing.T) {
	if !inLab(t) {
		return
	}
	r := newRun(t)
	leader, follower := r.roles()
	values := 10
	if fullSize() {
		values = 300
	}
	for i := range values {
		r.must(leader, "SET", fmt.Sprint("value", i), noise(100_000+i))
	}
	r.shape(netlab.Link{RoundTrip: 200 * time.Millisecond, Loss: 0.05, Mbits: 50})
	follower.kill()
	follower.wipe(t)
	began := time.Now()
	if err := follower.run(); err != nil {
		t.Fatal(err)
	}
	for limit := time.Minute + time.Duration(values)*5*time.Second; equal(r.nodes) != nil; rest(t.Context(), 500*time.Millisecond) {
		if time.Since(began) > limit {
			r.fail("the node has not joined after %v", limit)
		}
	}
	t.Logf("a node with %d MB was replaced in %v", values/10, time.Since(began).Round(time.Second))
}

func TestDistantShards(t *testing.T) {
	if !inLab(t, "-shards=1") {
		return
	}
	r := emptyRun(t)
	r.lab.Shape(netlab.Link{RoundTrip: 200 * time.Millisecond})
	first := r.addMachine("--shards=1", "--addr", r.lab.Host(0)+":6379,127.0.0.1:6379")
	second := r.addMachine("--shards=1", "--join", first.addr)
	r.groups, r.world.nodes = [][]*node{{first}, {second}}, []string{first.addr, second.addr}
	r.wait("the second shard does not join", func() error { _, err := second.ask("DBSIZE"); return err })
	do := func(n *node, args ...string) string {
		v, err := r.connect(n, time.Minute).Do(args...)
		if err != nil {
			r.fail("%s: %v: %v", n.addr, args, err)
		}
		return v.String()
	}
	do(second, "ACL", "SETUSER", "distant")

	subscriber := r.connect(second, time.Minute)
	_, _ = subscriber.Do("SUBSCRIBE", "news")
	do(first, "PUBLISH", "news", "hello")
	if v, err := subscriber.Receive(); !strings.Contains(v.String(), "hello") {
		r.fail("the subscriber gets %v, %v", v, err)
	}

	do(first, "DEBUG", "CLOCK", "STEP", "300000") // µs
	r.wait("the second shard does not follow the time of the first", func() error {
		v, err := second.ask("INFO", "server")
		offset, _ := strconv.Atoi(regexp.MustCompile(`clock_offset_ms:(-?\d+)|$`).FindStringSubmatch(v.String())[1])
		return errors.Join(err, errorIf(offset < 285 || offset > 315))
	})

	do(first, "SET", "moving", noise(1<<20))
	slot := do(first, "CLUSTER", "KEYSLOT", "moving")
	do(first, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", do(second, "CLUSTER", "MYID"))
	r.wait("the slot does not move", func() error { _, err := second.ask("STRLEN", "moving"); return err })
	backup := r.lab.Command(0, *proctest.Binary, "backup", "--addr", "127.0.0.1:6379", "--to", t.TempDir()+"/backup")
	if out, err := backup.CombinedOutput(); err != nil {
		r.fail("backup: %v: %s", err, out)
	}
	if out, ok := status(first); !ok {
		r.fail("cluster status --check:\n%s", out)
	}
}

// stalledLink is a delay which, in both directions and after a heartbeat interval, amounts to the shortest election timeout.
const stalledLink = 200 * time.Millisecond

// strain makes the links bad but healthy, and sends large values and many clients over them. This process also forwards the packets, and
// on a busy machine its clients can starve that. If an election then follows, strain returns an error: the links were not healthy.
func (r *run) strain(ctx context.Context) error {
	link := []netlab.Link{narrowLink, distantLink, {RoundTrip: 30 * time.Millisecond, Loss: 0.001}}[r.rng.IntN(3)]
	n, size := r.nodes[r.rng.IntN(machines)], 1<<20
	if link == narrowLink {
		size = 5 << 20
	}
	if r.sharded {
		defer r.pin("large")()
	}
	r.shape(link)
	defer r.lab.Shape(netlab.Link{})
	began := time.Now()
	r.lab.Lateness()
	var err error
	election := r.electionDuring(func() {
		var clients []*respclient.Client
		clients, err = r.tryStorm(n, 1000)
		closeAll(clients)
		err = errors.Join(err, r.setLarge(n, size))
		rest(ctx, r.some(3*time.Second))
	})
	late := r.lab.Lateness().Round(time.Millisecond)
	if election != "" && late >= stalledLink {
		return fmt.Errorf("the test itself has stalled %+v for %v: %s", link, late, election)
	}
	if err != nil || election != "" {
		r.fail("work on %+v, which the test itself has delayed by up to %v: %v; election: %q", link, late, err, election)
	}
	r.t.Logf("%6.2f s: %+v for %v, without an election; late by %v", began.Sub(r.start).Seconds(), link,
		time.Since(began).Round(time.Second), late)
	return nil
}

// setLarge writes one large value, whose slot must be pinned. The first node that does not redirect the command must reply OK.
func (r *run) setLarge(n *node, size int) error {
	redirects := 0
	if r.sharded {
		redirects = 3 // to the slot's shard, to its leader, and to its preferred node if that takes the leadership back
	}
	for ; ; redirects-- {
		c := r.connect(n, 3*time.Minute)
		v, err := c.Do("SET", "large", noise(size))
		c.Close()
		if err == nil && v.String() == "OK" {
			return nil
		}
		to, redirected := remote.ParseRedirect(n.addr, fmt.Sprint(err))
		if !redirected || to.Ask || redirects == 0 {
			return fmt.Errorf("SET of %d bytes through %s: got %q and error %v, want OK", size, n.addr, v, err)
		}
		n = &node{addr: to.Addr}
	}
}
