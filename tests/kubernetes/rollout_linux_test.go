package kubernetes

// Rollouts under a ledger of writes. Each writer has a goroutine.

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// A client connects through the client Service, and again after an error. It follows redirects, which only shards send.
type client struct {
	c       *cluster
	timeout time.Duration // of a command
	socket  net.Conn
	conn    *respclient.Client
}

func (cl *client) do(args ...string) (v resp.Value, err error) {
	if cl.conn == nil {
		addresses := cl.c.clientEndpoints()
		if len(addresses) == 0 {
			return v, errors.New("the client Service has no endpoints")
		}
		err = cl.dial(addresses[rand.IntN(len(addresses))], "6379")
	}
	for redirects := 0; err == nil; redirects++ {
		_ = cl.socket.SetDeadline(time.Now().Add(cl.timeout))
		if v, err = cl.conn.Do(args...); err == nil {
			return v, nil
		}
		if moved := strings.Fields(err.Error()); moved[0] == "MOVED" && redirects < 3 {
			name, port, _ := net.SplitHostPort(moved[2])
			if address := cl.c.lookup(name); address != "" {
				err = cl.dial(address, port)
			}
		}
	}
	cl.close()
	return v, err
}

func (cl *client) dial(address, port string) (err error) {
	cl.close()
	// The timeout that docs/operate/cluster.md recommends.
	if cl.socket, err = net.DialTimeout("tcp", net.JoinHostPort(address, port), testwait.Workload(600*time.Millisecond)); err != nil {
		return err
	}
	cl.conn = respclient.New(cl.socket)
	_ = cl.socket.SetDeadline(time.Now().Add(cl.timeout))
	_, err = cl.conn.Do("AUTH", password)
	return err
}

func (cl *client) close() {
	if cl.conn != nil {
		cl.conn.Close()
		cl.conn = nil
	}
}

// insist repeats an idempotent command until it succeeds.
func (cl *client) insist(args ...string) (v resp.Value) {
	cl.c.t.Helper()
	cl.c.await(args[0]+" to succeed", func() bool {
		var err error
		v, err = cl.do(args...)
		return err == nil
	})
	return v
}

// A writer appends the numbers of its ledger to a list.
type writer struct {
	proctest.Ledger
	key string
}

func (w *writer) run(ctx context.Context, c *cluster) {
	cl := client{c: c, timeout: 5 * time.Second}
	defer cl.close()
	w.Run(ctx, 5*time.Millisecond, func(n int) error {
		_, err := cl.do("RPUSH", w.key, strconv.Itoa(n))
		return err
	})
}

// longestPause returns the longest time between two neighbours of a sorted list, and when it began.
func longestPause(times []time.Time) (pause time.Duration, from time.Time) {
	for i := 1; i < len(times); i++ {
		if d := times[i].Sub(times[i-1]); d > pause {
			pause, from = d, times[i-1]
		}
	}
	return pause.Round(time.Millisecond), from
}

// eachBatch runs a script for the preloaded keys, 1,000 at a time, and returns the sum of the results.
func eachBatch(cl *client, statement string) (sum int) {
	script := "local n = 0 for i = 1, ARGV[1] do local key = KEYS[1] .. i " + statement + " end return n"
	for from := 0; from < *keys; from += 1000 {
		sum += cl.insist("EVAL", script, "1", fmt.Sprintf("key:{%d}:", from/1000), strconv.Itoa(min(1000, *keys-from))).Integer()
	}
	return sum
}

// underWrites preloads the keys, calls change while the writers run, and checks that nothing is lost.
func underWrites(c *cluster, change func()) {
	t := c.t
	admin := &client{c: c, timeout: time.Minute}
	eachBatch(admin, "redis.call('SET', key, string.format('%064d', i))")
	admin.close()
	c.awaitReady(0, 1, 2)

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	stop := func() { cancel(); running.Wait() }
	defer stop()
	writers := make([]*writer, 6)
	for i := range writers {
		writers[i] = &writer{key: fmt.Sprint("ledger:", i)}
		running.Go(func() { writers[i].run(ctx, c) })
	}
	awaitWrites := func() { // so that every pause lies between two acknowledgements
		for _, w := range writers {
			before := w.Acknowledged()
			c.await("a write to "+w.key, func() bool { return w.Acknowledged() > before })
		}
	}
	awaitWrites()
	change()
	c.awaitReady(0, 1, 2)
	awaitWrites()
	stop()

	defer admin.close()
	for _, w := range writers {
		err := w.Check(func() (stored []string) {
			for _, v := range admin.insist("LRANGE", w.key, "0", "-1").Array() {
				stored = append(stored, v.String())
			}
			return stored
		})
		if err != nil {
			t.Fatalf("%s: %v", w.key, err)
		}
	}
	if n := eachBatch(admin, "if redis.call('GET', key) == string.format('%064d', i) then n = n + 1 end"); n != *keys {
		t.Fatalf("%d of %d preloaded keys are left", n, *keys)
	}
	report(t, writers)
}

func report(t *testing.T, writers []*writer) {
	var all []time.Time
	var single time.Duration
	var singleFrom time.Time
	failed := map[string]int{}
	for _, w := range writers {
		times, failures := w.History()
		all = append(all, times...)
		if pause, from := longestPause(times); pause > single {
			single, singleFrom = pause, from
		}
		for text, n := range failures {
			failed[text] += n
		}
	}
	slices.SortFunc(all, time.Time.Compare)
	pause, from := longestPause(all)
	t.Logf("%d preloaded keys and %d acknowledged writes, none lost; failed writes: %v", *keys, len(all), failed)
	t.Logf("longest pause of writes: %v from %s; of one client: %v from %s (target: 1s)",
		pause, from.Format(clock), single, singleFrom.Format(clock))
}

func TestRollout(t *testing.T) {
	if !inLab(t) {
		return
	}
	c := newCluster(t, 6)
	c.install(render(t, *chart, ""))
	underWrites(c, c.rollOut)
}

func TestRolloutOfShards(t *testing.T) {
	if !inLab(t) {
		return
	}
	c := newCluster(t, 6)
	c.install(render(t, *chart, "shards: 2"))
	underWrites(c, c.rollOut)
}

func TestRolloutFromReleasedChart(t *testing.T) {
	if !inLab(t) {
		return
	}
	c := newCluster(t, 6)
	c.install(render(t, releasedChart, ""))
	underWrites(c, func() {
		c.apply(render(t, *chart, ""))
		c.rollOut()
	})
}

// Two pods that restart while DNS is stale cannot find each other, and writes stop when the third follows.
func TestRolloutOutlastsStaleDNS(t *testing.T) {
	if delay := seconds(render(t, *chart, "").statefulSet().container().ReadinessProbe.InitialDelaySeconds); delay <= staleTime {
		t.Errorf("a new pod can be ready after %v, but DNS can have its old address for %v", delay, staleTime)
	}
}

func TestRolloutEnablesTLS(t *testing.T) {
	if !inLab(t) {
		return
	}
	c := newCluster(t, 6)
	c.tlsSecret()
	c.install(render(t, *chart, ""))
	c.cli(0, "OK", "SET", "k", "kept")
	c.apply(render(t, *chart, "tls: {enabled: true, secretName: certificate}"))
	c.rollOut()
	c.cli(0, "kept", "--tls", "--cacert", "/tls/ca.crt", "--sni", "evald-client."+namespace+".svc", "GET", "k")
}

// The two steps of docs/operate/kubernetes.md.
func TestRolloutsRotateSecret(t *testing.T) {
	if !inLab(t) {
		return
	}
	c := newCluster(t, 9)
	c.install(render(t, *chart, ""))
	underWrites(c, func() {
		secret := c.secrets["evald"]
		secret["cluster"], secret["cluster-alternate"] = "the new cluster secret", secret["cluster"]
		c.rollOut()
		delete(secret, "cluster-alternate")
		c.rollOut()
	})
}
