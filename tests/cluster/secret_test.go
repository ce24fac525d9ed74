package cluster

// Rotation of the cluster secret by rolling restarts, under a ledger of acknowledged writes.

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/certtest"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

var rotateFrom = flag.String("rotate-from", "", "path of a released executable, with which TestSecretRotation starts its clusters")

var (
	oldSecret   = []string{"--set", "cluster-secret=old-s3cret"}
	bothSecrets = []string{"--set", "cluster-secret=new-s3cret", "--set", "cluster-secret-alternate=old-s3cret"}
	newSecret   = []string{"--set", "cluster-secret=new-s3cret"}
)

func TestSecretRotation(t *testing.T) {
	// No write may be refused while one machine restarts, so the other two must not be starved of CPU time for an election timeout.
	testtier.Alone(t)
	t.Parallel()
	t.Run("group", func(t *testing.T) { testSecretRotation(t, 0, "foo") })
	t.Run("shards", func(t *testing.T) { testSecretRotation(t, 2, "bar", "foo") })
}

// testSecretRotation needs a key of each shard.
func testSecretRotation(t *testing.T, shards int, keys ...string) {
	t.Parallel()
	current, link := proctest.Build(t), t.TempDir()+"/evald"
	install := func(bin string) {
		os.Remove(link)
		if err := os.Symlink(bin, link); err != nil {
			t.Fatal(err)
		}
	}
	if install(current); *rotateFrom != "" {
		install(*rotateFrom)
	}
	r := &rotation{T: t, Shards: proctest.NewShards(t, link, shards, 3), ledgers: make([]proctest.Ledger, len(keys))}
	for machine := range r.Addrs {
		r.Shards.Start(t, machine, oldSecret...)
	}
	r.awaitWhole()
	install(current)

	ctx, stop := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	for shard, key := range keys {
		writers.Go(func() { r.write(ctx, shard, key) })
	}
	r.restart(0, bothSecrets)
	r.awaitAlternatePeers(0, 1, 2)
	r.restart(1, bothSecrets)
	r.awaitAlternatePeers(0, 2)
	r.restart(2, bothSecrets)
	for machine := range r.Addrs {
		r.awaitAlternatePeers(machine)
	}
	for machine := range r.Addrs {
		r.restart(machine, newSecret)
	}
	stop()
	writers.Wait()
	for shard, key := range keys {
		proctest.Eventually(t, func() error {
			return r.ledgers[shard].Check(func() []string {
				members, _ := proctest.Do(r.LeaderAddr(t, shard), "ZRANGE", key, "0", "-1")
				return strings.Fields(strings.Trim(members, "[]"))
			})
		})
	}

	r.stop(0)
	r.Shards.Start(t, 0, oldSecret...)
	for _, addr := range r.Addrs[1:] {
		r.Nodes[0].AwaitLog(t, "no connection to "+addr+": it has a different cluster-secret")
	}
}

// rotation is a cluster of three machines with a writer for each shard. A group counts as one shard.
type rotation struct {
	*testing.T
	*proctest.Shards
	ledgers  []proctest.Ledger // by shard
	entry    atomic.Int64      // the machine that writers dial
	handover atomic.Int64      // odd from a machine's SIGTERM until the others have taken writes without it
}

// write adds the numbers of a shard's ledger to a sorted set.
func (r *rotation) write(ctx context.Context, shard int, key string) {
	r.ledgers[shard].Run(ctx, 5*time.Millisecond, func(number int) error {
		n, handover := strconv.Itoa(number), r.handover.Load()
		_, err := proctest.Do(r.Addr(shard, int(r.entry.Load())), "ZADD", key, n, n)
		if err != nil && strings.Contains(err.Error(), "MOVED ") {
			words := strings.Fields(err.Error())
			_, err = proctest.Do(words[len(words)-1], "ZADD", key, n, n)
		}
		if err != nil && strings.Contains(err.Error(), "CLUSTERDOWN") && handover%2 == 0 && handover == r.handover.Load() {
			r.Errorf("write to shard %d outside a planned failover: %v", shard, err)
		}
		return err
	})
}

func (r *rotation) awaitWrites() {
	for shard := range r.ledgers {
		r.ledgers[shard].AwaitWrites(r, 5)
	}
}

func (r *rotation) awaitWhole() {
	if r.Count == 0 {
		r.Cluster.AwaitWhole(r)
		return
	}
	r.AwaitWhole(r)
	for shard := range r.Count {
		proctest.Eventually(r, func() error {
			if info, err := proctest.Do(r.LeaderAddr(r, shard), "INFO", "replication"); strings.Count(info, "has everything") != 2 {
				return fmt.Errorf("shard %d has not caught up: %s %v", shard, info, err)
			}
			return nil
		})
	}
}

func (r *rotation) stop(machine int) {
	p := r.Nodes[machine]
	p.Signal(syscall.SIGTERM)
	<-p.Done
	if strings.Contains(p.Log(), "s3cret") {
		r.Errorf("a secret is in the log:\n%s", p.Log())
	}
}

// restart gives a machine other secrets. While it is down, a write needs the other two, whose secrets may differ.
func (r *rotation) restart(machine int, secrets []string) {
	r.entry.Store(int64(machine+1) % 3)
	r.handover.Add(1)
	r.stop(machine)
	r.awaitWrites()
	r.handover.Add(1)
	r.Shards.Start(r, machine, secrets...)
	r.awaitWhole()
	r.awaitWrites()
}

// awaitAlternatePeers waits until each process of a machine reports its group's members on the given machines, and no process
// of another machine.
func (r *rotation) awaitAlternatePeers(machine int, want ...int) {
	for shard := range r.ledgers {
		proctest.Eventually(r, func() error {
			peers, err := alternatePeers(r.Addr(shard, machine))
			for _, other := range want {
				if !peers[r.Addr(shard, other)] {
					return fmt.Errorf("%s reports %v, want %s too: %v", r.Addr(shard, machine), peers, r.Addr(shard, other), err)
				}
				for shard := range r.ledgers {
					delete(peers, r.Addr(shard, other))
				}
			}
			if len(peers) > 0 {
				return fmt.Errorf("%s still reports %v", r.Addr(shard, machine), peers)
			}
			return err
		})
	}
}

func alternatePeers(addr string) (map[string]bool, error) {
	info, err := proctest.Do(addr, "INFO", "cluster")
	_, list, found := strings.Cut(info, "alternate_secret_peers:")
	if !found {
		return nil, fmt.Errorf("no alternate_secret_peers in %q: %v", info, err)
	}
	list, _, _ = strings.Cut(list, "\r")
	peers := map[string]bool{}
	for peer := range strings.FieldsFuncSeq(list, func(c rune) bool { return c == ',' }) {
		peers[peer] = true
	}
	return peers, nil
}

// An unreplicated shard joins with the alternate secret from its environment. One that has no cluster-secret stays closed.
func TestAlternateSecretOfUnreplicatedShards(t *testing.T) {
	bin, port := proctest.Build(t), proctest.FreePort(t)
	first := proctest.StartShards(t, bin, 1, 1, oldSecret...)
	t.Setenv("EVALD_CLUSTER_SECRET_ALTERNATE", "old-s3cret")
	joined := proctest.StartShards(t, bin, 1, 1, append([]string{"--join", first.Addrs[0], "--set", "http-port=" + port}, newSecret...)...)
	proctest.Eventually(t, func() error {
		reply, err := http.Get("http://127.0.0.1:" + port + "/metrics")
		if err != nil {
			return err
		}
		defer reply.Body.Close()
		page, err := io.ReadAll(reply.Body)
		if want := `evald_peer_alternate_secret{peer="` + first.Addrs[0] + `"`; !strings.Contains(string(page), want) {
			return fmt.Errorf("the metrics lack %s: %v", want, err)
		}
		return nil
	})
	if got, err := joined.Do(0, "CONFIG", "GET", "cluster-secret-alternate"); !strings.Contains(got, "(redacted)") {
		t.Errorf("CONFIG GET = %s, %v; want it redacted", got, err)
	}

	private := proctest.StartShards(t, bin, 1, 1)
	refused := proctest.NewShards(t, bin, 1, 1, append([]string{"--join", private.Addrs[0]}, oldSecret...)...)
	refused.Start(t, 0)
	refused.Nodes[0].AwaitLog(t, "different cluster-secret")
}

// A shard that crashes after the configuration file has got the next secret keeps its supervisor's secret, and tls-cluster.
func TestShardCrashBeforeRotation(t *testing.T) {
	t.Parallel()
	file, parameters := t.TempDir()+"/evald.conf", certtest.New(t).Parameters()
	configure := func(secret string) {
		text := "tls-cluster yes\ncluster-secret " + secret + "\n"
		for name, value := range parameters {
			text += name + " " + value + "\n"
		}
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	configure("old")
	s := proctest.StartShards(t, proctest.Build(t), 2, 1, "--config", file)
	configure("new")
	s.KillShard(t, s.Addr(1, 0))
	s.AwaitWhole(t)
}

// Without a cluster-secret, a rewritten file must keep the password with which the nodes authenticate each other.
func TestRewriteKeepsImplicitSecret(t *testing.T) {
	t.Parallel()
	c, dir := proctest.NewCluster(t, proctest.Build(t), 3), t.TempDir()
	file := func(i int) string { return fmt.Sprint(dir, "/", i, ".conf") }
	for i := range c.Addrs {
		if err := os.WriteFile(file(i), []byte("requirepass old\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		c.Start(t, i, "--config", file(i))
	}
	// A node that is catching up may close the connection.
	await := func(password string, command ...string) {
		proctest.Eventually(t, func() error {
			client := respclient.New(proctest.DialWhenUp(t, c.Addrs[1]).Conn)
			defer client.Close()
			_, err := client.Do("AUTH", password)
			if err == nil {
				_, err = client.Do(command...)
			}
			return err
		})
	}
	conn := proctest.DialWhenUp(t, c.Addrs[0])
	conn.Await("OK", "AUTH old")
	conn.AwaitMatch(`(?s)(state=online.*){2}`, "INFO replication")
	await("old", "CONFIG", "SET", "requirepass", "new")
	await("new", "CONFIG", "REWRITE")
	c.Nodes[1].Kill()
	c.Start(t, 1, "--config", file(1))
	await("new", "SET", "k", "v")
}
