package replication

// A Redis with the C module testdata/trail.c, and an evald with its port.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

const portFile = "testdata/trail.lua"

// port returns the code of the port, with replacements.
func port(t *testing.T, oldAndNew ...string) string {
	source, err := os.ReadFile(portFile)
	check(t, err)
	return strings.NewReplacer(oldAndNew...).Replace(string(source))
}

// startOriginal starts a peer with the C module.
func startOriginal(t *testing.T, peer redistest.Peer, args ...string) *node {
	if _, err := exec.LookPath("cc"); err != nil {
		t.Skip("needs a C compiler")
	}
	library := filepath.Join(t.TempDir(), "trail.so")
	out, err := exec.Command("cc", "-Wall", "-Werror", "-shared", "-fPIC", "-o", library, "testdata/trail.c").CombinedOutput()
	if err != nil {
		t.Fatalf("cc: %v\n%s", err, out)
	}
	return startPeer(t, peer, append([]string{"--loadmodule", library}, args...)...)
}

// addTrail appends to a trail on whichever server accepts it, until stop is called.
func addTrail(t *testing.T, key string, addrs ...string) (_ *proctest.Ledger, stop func()) {
	ledger, conns := new(proctest.Ledger), make([]*respclient.Client, len(addrs))
	for i, addr := range addrs {
		conns[i] = respclient.New(dial(t, addr))
	}
	ctx, cancel := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		ledger.Run(ctx, time.Millisecond, func(n int) (err error) {
			for i, c := range conns {
				if i > 0 {
					if v, _ := c.Do("EXISTS", key); v.String() != "1" { // it has not got the data yet
						continue
					}
				}
				_, err = c.Do("TRAILADD", key, strconv.Itoa(n))
				if err != nil && !errors.As(err, new(respclient.Error)) { // Redis disconnects paused writers when it becomes a replica
					conns[i] = respclient.New(dial(t, addrs[i]))
				} else if err != nil {
					continue
				}
				break
			}
			return err
		})
	})
	stop = func() { cancel(); writer.Wait() }
	t.Cleanup(stop)
	ledger.AwaitWrites(t, 50)
	return ledger, stop
}

// moveAndReturn migrates under load to the server or group at addr, and back. own connects to its leader.
func moveAndReturn(t *testing.T, old *node, addr string, own func() *node, flags ...string) {
	old.Do("TRAILADD idle a")
	old.Do("TRAILADD idle b")
	old.Do("FUNCTION LOAD", "#!lua name=plain\n"+
		"redis.register_function{function_name = 'one', callback = function() return 1 end, flags = {'no-writes'}}")
	ledger, stop := addTrail(t, "log", old.Addr, own().Addr)
	for _, step := range [][]string{flags, {"--cutover"}, {"--back"}} {
		out := mustMigrate(t, old.Addr, addr, step...)
		if !strings.Contains(out, "verified") || strings.Contains(out, `module "trail`) || strings.Contains(out, "extensions") {
			t.Errorf("migrate %v:\n%s", step, out)
		}
		ledger.AwaitWrites(t, 300) // too large to be sent whole
		if len(step) > 0 && step[0] == "--cutover" {
			ledger.Verify(own().Conn, "TRAILLIST log")
			own().Do("FUNCTION LOAD REPLACE", port(t)+"-- a new version\n")
			own().Do("TRAILADD new c")
		}
	}
	stop()
	catchUp(old, own())
	for _, n := range []*node{old, own()} {
		ledger.Verify(n.Conn, "TRAILLIST log")
		n.Want("[a b]", "TRAILLIST idle")
		n.Want("[c]", "TRAILLIST new")
		n.Want("1", "FCALL_RO one 0")
	}
	old.expectInfo("unexpected_error_replies", "0")
}

func TestPortTakesOver(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		old, own := startOriginal(t, peer), startEvald(t)
		own.Do("FUNCTION LOAD", port(t))
		moveAndReturn(t, old, own.Addr, func() *node { return own })

		// A full sync of the old server gets the values, but not the port.
		mustMigrate(t, old.Addr, own.Addr, "--cutover")
		own.restart()
		own.Do("TRAILADD idle c")
		old.Await("[a b c]", "TRAILLIST idle")
		old.expectInfo("number_of_libraries", "1")
		mustMigrate(t, old.Addr, own.Addr, "--back")
	}, redistest.Redis88, redistest.Valkey91)
}

func TestPortOnARaftGroup(t *testing.T) {
	t.Parallel()
	old, group := startOriginal(t, redistest.Redis88), proctest.StartCluster(t, evald(t), 3)
	leader := func() *node { return connect(t, group.Addrs[group.Leader(t)]) }
	leader().Do("FUNCTION LOAD", port(t))
	leader().Do("TRAILADD stale x")
	moveAndReturn(t, old, group.Addrs[(group.Leader(t)+1)%3], leader, "--replace")
	leader().Want("0", "EXISTS stale")
}

func TestPortOnShards(t *testing.T) {
	t.Parallel()
	var nodes []*node
	for i, slots := range []string{"0 5000", "5001 16383"} { // with the keys b and a
		bus := proctest.FreePort(t)
		n := startOriginal(t, redistest.Redis88, "--cluster-enabled", "yes", "--cluster-port", bus)
		n.Do(fmt.Sprint("CLUSTER SET-CONFIG-EPOCH ", i+1))
		n.Do("CLUSTER ADDSLOTSRANGE " + slots)
		for _, other := range nodes {
			other.Do("CLUSTER MEET "+hostPort(n.Addr), bus)
		}
		nodes = append(nodes, n)
	}
	shards := proctest.StartShards(t, evald(t), 2, 1)
	own := []*proctest.Conn{shards.DialLeader(t, 0), shards.DialLeader(t, 1)}
	own[0].Do("FUNCTION LOAD", port(t))
	own[1].AwaitMatch("type_trailtype", "INFO modules")
	keys := []string{"b", "a"}
	var ledgers []*proctest.Ledger
	for i, n := range nodes {
		n.AwaitMatch("cluster_state:ok", "CLUSTER INFO")
		ledger, _ := addTrail(t, keys[i], n.Addr, own[i].Addr)
		ledgers = append(ledgers, ledger)
	}
	mustMigrate(t, nodes[0].Addr, own[1].Addr)
	for _, n := range nodes {
		n.Do("FUNCTION FLUSH")
	}
	mustMigrate(t, nodes[0].Addr, own[1].Addr, "--cutover")
	for i, ledger := range ledgers {
		ledger.AwaitWrites(t, 50)
		ledger.Verify(own[i], "TRAILLIST", keys[i])
	}
}

func TestUnfitPorts(t *testing.T) {
	t.Parallel()
	old, own := startOriginal(t, redistest.Redis88), startEvald(t, "--in-memory")
	refused := func(flags string, reasons ...string) {
		t.Helper()
		out, err := runMigrate(t, old.Addr, own.Addr, strings.Fields(flags)...)
		for _, reason := range reasons {
			if err == nil || !strings.Contains(out, reason) {
				t.Fatalf("want a failure with %q, got %v\n%s", reason, err, out)
			}
		}
	}
	old.Do("TRAILADD k a")
	refused("", `lacks the module "trails", with the commands trailadd traillist trailset`, "of type trailtype", "nothing was changed")
	own.Do("FUNCTION LOAD", port(t, "version = 2", "version = 1", "TRAILSET key", "TRAILPUT key"))
	refused("", `commands of the module "trails": trailset`, "loads version 1 at most", "nothing was changed")
	own.Do("FUNCTION LOAD REPLACE", port(t, "'trailtype', rdb = {", "'trailtype'} local _ = {{"))
	refused("", "has no rdb callbacks", "nothing was changed")
	refused("--force", "replication has stopped", "send it REPLICAOF NO ONE")
	own.Do("REPLICAOF NO ONE")

	own.Do("FUNCTION LOAD REPLACE", port(t))
	own.Do("CONFIG SET maxmemory 1")
	refused("--force", "OOM", "send it REPLICAOF DISCARD SYNC")
	refused("--force", "OOM", "send it REPLICAOF DISCARD SYNC")
	own.Do("REPLICAOF DISCARD SYNC")
	own.Do("CONFIG SET maxmemory 0")

	own.Do("FUNCTION LOAD REPLACE", port(t, "set(module.key(position), item)", "set(module.key(position), item:upper())"))
	refused("", "do not save all that they have loaded", `key "k"`)
	own.Do("REPLICAOF NO ONE")
	own.Do("FUNCTION LOAD REPLACE", port(t, "set(module.key(count), item)", "set(module.key(count), item:upper())"))
	mustMigrate(t, old.Addr, own.Addr, "--replace")
	old.Do("TRAILADD k b")
	refused("--cutover", `1 key(s) differ: ["k"]`)
}

func TestBundledCommandIsNoPartOfAPort(t *testing.T) {
	t.Parallel()
	old, own := startOriginal(t, redistest.Redis88, "0", "cdf"), startEvald(t, "--in-memory")
	old.Do("TRAILADD k a")
	own.Do("FUNCTION LOAD", port(t))
	migrate := func(pattern string, flags ...string) string {
		return proctest.Tool(t, evald(t), pattern, append([]string{"migrate", "--from", old.Addr, "--to", own.Addr}, flags...)...)
	}
	const refusal = `!"trails" lacks these commands.*: tdigest.cdf \(--accept bundled-command continues\)`
	migrate(refusal, "--check")
	migrate(refusal, "--cutover", "--accept", "memory")
	migrate(`!no risk has the name "bundled"`, "--check", "--accept", "bundled")
	migrate("preflight passed", "--check", "--accept", "memory", "--accept", "bundled-command")
	own.Do("FUNCTION LOAD REPLACE", port(t)+"module.command{syntax = 'TDIGEST.CDF key', callback = function() return 0 end}")
	if out := migrate("verified"); strings.Contains(out, "bundled") {
		t.Errorf("a complete port is accused:\n%s", out)
	}
}

func TestImportWithAPort(t *testing.T) {
	for _, preamble := range []string{"yes", "no"} {
		t.Run("preamble "+preamble, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			old := startOriginal(t, redistest.Redis88, "--dir", dir, "--aof-use-rdb-preamble", preamble, "--appendfsync", "always")
			old.Do("TRAILADD k a")
			old.Do("TRAILADD k b")
			old.Do("CONFIG SET appendonly yes")
			old.AwaitMatch(`aof_rewrite_in_progress:0\s+aof_rewrite_scheduled:0`, "INFO persistence")
			old.Do("FUNCTION FLUSH")
			old.Do("TRAILADD k c")
			old.Do("SAVE")
			for _, source := range []string{filepath.Join(dir, "appendonlydir"), filepath.Join(dir, "dump.rdb"), "--from=" + old.Addr} {
				own := startEvald(t, "--in-memory")
				proctest.Tool(t, evald(t), "!--module", "import", "--to", own.Addr, source)
				proctest.Tool(t, evald(t), "^1 keys", "import", "--to", own.Addr, source, "--module", portFile)
				own.Want("[a b c]", "TRAILLIST k")
				own.Do("FLUSHALL")
				proctest.Tool(t, evald(t), "^1 keys", "import", "--to", own.Addr, source)
				own.Want("[a b c]", "TRAILLIST k")
			}
		})
	}
}
