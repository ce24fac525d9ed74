package replication

// What is not a key: jobs, dead letters, call ids, owners and pauses, and what the preflight says about them.

import (
	"flag"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/internal/testutil/proctest"
	"github.com/evald/evald/internal/testutil/redistest"
)

var release = flag.String("release", "", "evald 0.2.0, for TestJobsWithOldRelease")

const shop = `#!lua name=shop
local remind = redis.register_timer{name = 'remind', retries = 0, callback = function(e)
  if e.args[1] == 'fail' then error('failed') end
  redis.call('RPUSH', 'fired', e.key .. '=' .. e.args[1])
end}
redis.register_trigger{name = 'audit', prefix = 'audit:', callback = function(e) end}
redis.register_cron{name = 'nightly', schedule = '0 3 * * *', key = 'sum', callback = function(e) end}
redis.register_function('set', function(keys, args) remind.after(keys[1], tonumber(args[1]), args[2]) return 1 end)
redis.register_function('cancel', function(keys) remind.cancel(keys[1]) return 1 end)
redis.register_function('add', function(keys) return redis.call('INCR', keys[1]) end)`

// jobs returns the waiting jobs of a registration, with their times and arguments.
func (n *node) jobs(name string) (list []string) {
	for cursor := "0"; ; {
		page := n.do("TRIGGER JOBS", name, cursor).Array()
		for _, job := range page[1].Array() {
			list = append(list, job.String())
		}
		if cursor = page[0].String(); cursor == "0" {
			slices.Sort(list)
			return list
		}
	}
}

func expectOutput(t *testing.T, out string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(out, part) {
			t.Fatalf("the output lacks %q:\n%s", part, out)
		}
	}
}

func mustRefuse(t *testing.T, from, to *node, flags string, reasons ...string) {
	t.Helper()
	out, err := runMigrate(t, from.addr, to.addr, strings.Fields(flags)...)
	if err == nil {
		t.Fatalf("migrate %s has succeeded:\n%s", flags, out)
	}
	expectOutput(t, out, reasons...)
}

func TestJobsMoveBetweenEvalds(t *testing.T) {
	for name, args := range map[string][]string{"store": nil, "memory": {"--in-memory"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b := startEvald(t, args...), startEvald(t)
			b.do("FUNCTION LOAD", shop)
			b.expect("FCALL add@own 1 n", "1") // the full sync must drop it
			a.do("FUNCTION LOAD", shop)
			a.do("ACL SETUSER jobs on ~* +@all")
			a.do("TRIGGER OWNER shop jobs")
			a.do("TRIGGER PAUSE audit")
			a.do("FCALL set 1 broken 0 fail")
			a.awaitInfo("dead_letters", "1")
			var many [][]string
			for i := range 2000 {
				many = append(many, strings.Fields(fmt.Sprint("FCALL set 1 k", i, " 3600000 x")))
			}
			a.pipeline(many)
			a.expect("FCALL add@first 1 n", "1")
			expectOutput(t, mustMigrate(t, a.addr, b.addr, "--replace"), "counted 2001 job(s), 1 dead letter(s) and 1 call id(s)")

			a.do("FCALL cancel 1 k0")
			b.restart()
			a.do("FCALL set 1 k1 7200000 changed")
			a.expect("FCALL add@second 1 n", "2")
			want, letters := a.jobs("remind"), a.try("TRIGGER DEAD remind LIST")
			mustMigrate(t, a.addr, b.addr, "--cutover")
			a.expectInfo("sync_full", "1")
			if got := b.jobs("remind"); !slices.Equal(got, want) {
				t.Fatalf("the new primary has %d of %d timers, or other ones", len(got), len(want))
			}
			b.expect("TRIGGER DEAD remind LIST", letters)
			expectOutput(t, b.try("TRIGGER LIST audit"), "owner jobs state paused")
			b.expect("FCALL add@first 1 n", "1")
			b.expect("FCALL add@second 1 n", "2")
			b.expect("FCALL add@own 1 n", "3")

			b.do("FCALL cancel 1 k2")
			b.expect("TRIGGER RUN remind k1", "1")
			b.do("FCALL set 1 new 3600000 later")
			mustMigrate(t, a.addr, b.addr, "--back")
			a.expect("TRIGGER RUN remind k2", "0")
			a.expect("TRIGGER RUN remind k1", "0")
			a.expect("TRIGGER RUN remind new", "1")
			a.expect("LRANGE fired 0 -1", "[k1=changed new=later]")
			a.expect("FCALL add@own 1 n", "3")
			a.do("FLUSHALL")
			verify(a, b)
		})
	}
}

// Timers fire all the time while the data moves to a Raft group and back. Each must fire once.
func TestJobsFireOnceAcrossCutovers(t *testing.T) {
	t.Parallel()
	const timers = 3000
	single, group := startEvald(t), proctest.StartCluster(t, evald(t), 3)
	follower := group.Addrs[(group.Leader(t)+1)%3]
	single.do("FUNCTION LOAD", shop)
	var calls [][]string
	for i := range timers {
		calls = append(calls, strings.Fields(fmt.Sprint("FCALL set@", i, " 1 k", i, " ", i, " x")))
	}
	single.pipeline(calls)
	for _, step := range []string{"--cutover", "--back", "--cutover", "--back"} {
		mustMigrate(t, single.addr, follower, step, "--max-pause", "10s")
		t.Log(step, single.try("LLEN fired"))
	}
	single.pipeline(calls) // retries
	await(t, "the last timer", func() bool { return len(single.jobs("remind")) == 0 })
	single.expect("LLEN fired", fmt.Sprint(timers))
	single.expectInfo("call_ids_replayed", fmt.Sprint(timers))
}

// A Redis shares the stream with an evald, and must ignore the records in it. Once it is the primary, nothing keeps them current.
func TestJobsAndRedis(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		own, other, old := startEvald(t), startEvald(t), startPeer(t, peer)
		mustMigrate(t, old.addr, own.addr, "--cutover")
		mustMigrate(t, own.addr, other.addr)
		own.do("FUNCTION LOAD", shop)
		catchUp(own, old)
		before := old.info("unexpected_error_replies") // it cannot load the library
		own.do("FCALL set 1 k 3600000 x")
		own.expect("FCALL add@id 1 n", "1")
		verify(own, other)
		catchUp(own, old)
		old.expect("GET n", "1")
		old.expectInfo("unexpected_error_replies", before)

		left := []string{`not moved: 1 waiting job(s) of the timer "remind"`, "not moved: 1 call id(s)", "not moved: libraries that use"}
		mustRefuse(t, old, own, "--back --check", left...)
		_, end, _ := strings.Cut(mustMigrate(t, old.addr, own.addr, "--back", "--force"), "cutover complete")
		expectOutput(t, end, left...)
		own.expectInfo("call_ids", "0")
		own.do("REPLICAOF NO ONE")
		own.expect("TRIGGER RUN remind k", "0")
		await(t, "the cron job", func() bool { return len(own.jobs("nightly")) == 1 })
	}, redistest.Redis70, redistest.Valkey91)
}

func TestAbortedFailoverKeepsJobs(t *testing.T) {
	t.Parallel()
	own, old := startEvald(t), startPeer(t, redistest.Redis70)
	own.do("FUNCTION LOAD", shop)
	own.do("FCALL set 1 k 3600000 x")
	old.replicaOf(own.addr)
	catchUp(own, old)
	old.do("ACL SETUSER default -psync")
	own.do("FAILOVER")
	await(t, "the abort", func() bool { return strings.Contains(own.process.Log(), "Failover aborted") })
	own.expect("TRIGGER RUN remind k", "1")
}

func TestJobsWithOldRelease(t *testing.T) {
	if *release == "" {
		t.Skip("runs only with -args -release BINARY")
	}
	old, own, other := startProgram(t, *release), startEvald(t), startEvald(t)
	old.do("FUNCTION LOAD", shop)
	old.do("FCALL set 1 stale 3600000 x")
	mustRefuse(t, old, own, "--check", "1 waiting job(s)")
	mustMigrate(t, old.addr, own.addr, "--cutover", "--force")
	mustMigrate(t, own.addr, other.addr)
	own.do("FCALL set 1 k 3600000 x")
	own.expect("FCALL add@id 1 n", "1")
	verify(own, old)
	mustRefuse(t, old, own, "--back", "1 waiting job(s)", "would run them")
	mustMigrate(t, old.addr, own.addr, "--back", "--force")
	if left := own.jobs("remind"); len(left) > 0 {
		t.Errorf("the demoted server has kept %v", left)
	}
}

func TestPreflightProbes(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		old, own := startPeer(t, peer, "--rename-command", "FAILOVER", ""), startEvald(t, "--in-memory")
		old.do("ACL SETUSER app on >word ~* +get")
		mustRefuse(t, old, own, "--check", "forbids FAILOVER", "found 1 problem")
		old.expectInfo("sync_full", "0")
		old.do("ACL SETUSER default -psync")
		mustRefuse(t, old, own, "--force", "forbids PSYNC")
		old.do("ACL SETUSER default +psync")
		if old.try("ACL SETUSER app db=1") == "OK" {
			mustRefuse(t, old, own, "--check --force", `user "app" cannot be copied`, "db=1")
			old.do("ACL DELUSER app")
		}
		own.expect("ACL USERS", "[default]")

		closing := listen(t, func(net.Conn) {})
		mustRefuse(t, old, own, "--force --timeout 200ms --link-addr "+closing, "accepts writes again")
		own.expect("SET k v", "OK")
	}, redistest.Redis70, redistest.Valkey91)
}

func TestWaitaofCountsReplicas(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		own, plain := startEvald(t), startPeer(t, peer)
		synced := startPeer(t, peer, "--appendonly", "yes", "--appendfsync", "always")
		for _, n := range []*node{plain, synced, startEvald(t), startEvald(t, "--in-memory")} {
			n.replicaOf(own.addr)
			catchUp(own, n)
		}
		want := "2"
		if peer.Name == redistest.Redis70.Name { // it does not report its fsync
			want = "1"
		}
		own.do("SET k v")
		own.expect("WAITAOF 1 "+want+" 20000", "[1 "+want+"]")
		own.expect("WAIT 4 0", "4")
		own.expect("WAITAOF 1 3 50", "[1 "+want+"]")
	}, redistest.Redis88)
}
