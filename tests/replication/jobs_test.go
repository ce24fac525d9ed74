package replication

// What is not a key: jobs, dead letters, call ids, owners and pauses, and what the preflight says about them.

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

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
		page := n.Do("TRIGGER JOBS", name, cursor).Elems
		for _, job := range page[1].Elems {
			list = append(list, proctest.Text(job))
		}
		if cursor = page[0].Text; cursor == "0" {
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
	out, err := runMigrate(t, from.Addr, to.Addr, strings.Fields(flags)...)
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
			b.Do("FUNCTION LOAD", shop)
			b.Want("1", "FCALL add@own 1 n") // the full sync must drop it
			a.Do("FUNCTION LOAD", shop)
			a.Do("ACL SETUSER jobs on ~* +@all")
			a.Do("TRIGGER OWNER shop jobs")
			a.Do("TRIGGER PAUSE audit")
			a.Do("FCALL set 1 broken 0 fail")
			a.awaitInfo("dead_letters", "1")
			var many [][]string
			for i := range 2000 {
				many = append(many, strings.Fields(fmt.Sprint("FCALL set 1 k", i, " 3600000 x")))
			}
			a.pipeline(many)
			a.Want("1", "FCALL add@first 1 n")
			expectOutput(t, mustMigrate(t, a.Addr, b.Addr, "--replace"), "counted 2001 job(s), 1 dead letter(s) and 1 call id(s)")

			a.Do("FCALL cancel 1 k0")
			b.restart()
			a.Do("FCALL set 1 k1 7200000 changed")
			a.Want("2", "FCALL add@second 1 n")
			want, letters := a.jobs("remind"), a.Try("TRIGGER DEAD remind LIST")
			mustMigrate(t, a.Addr, b.Addr, "--cutover")
			a.expectInfo("sync_full", "1")
			if got := b.jobs("remind"); !slices.Equal(got, want) {
				t.Fatalf("the new primary has %d of %d timers, or other ones", len(got), len(want))
			}
			b.Want(letters, "TRIGGER DEAD remind LIST")
			expectOutput(t, b.Try("TRIGGER LIST audit"), "owner jobs state paused")
			b.Want("1", "FCALL add@first 1 n")
			b.Want("2", "FCALL add@second 1 n")
			b.Want("3", "FCALL add@own 1 n")

			b.Do("FCALL cancel 1 k2")
			b.Want("1", "TRIGGER RUN remind k1")
			b.Do("FCALL set 1 new 3600000 later")
			mustMigrate(t, a.Addr, b.Addr, "--back")
			a.Want("0", "TRIGGER RUN remind k2")
			a.Want("0", "TRIGGER RUN remind k1")
			a.Want("1", "TRIGGER RUN remind new")
			a.Want("[k1=changed new=later]", "LRANGE fired 0 -1")
			a.Want("3", "FCALL add@own 1 n")
			a.Do("FLUSHALL")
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
	single.Do("FUNCTION LOAD", shop)
	var calls [][]string
	for i := range timers {
		calls = append(calls, strings.Fields(fmt.Sprint("FCALL set@", i, " 1 k", i, " ", i, " x")))
	}
	single.pipeline(calls)
	for _, step := range []string{"--cutover", "--back", "--cutover", "--back"} {
		mustMigrate(t, single.Addr, follower, step, "--max-pause", "10s")
		t.Log(step, single.Try("LLEN fired"))
	}
	single.pipeline(calls) // retries
	proctest.Await(t, "the last timer", func() bool { return len(single.jobs("remind")) == 0 })
	single.Want(fmt.Sprint(timers), "LLEN fired")
	single.expectInfo("call_ids_replayed", fmt.Sprint(timers))
}

// A Redis shares the stream with an evald, and must ignore the records in it. Once it is the primary, nothing keeps them current.
func TestJobsAndRedis(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		own, other, old := startEvald(t), startEvald(t), startPeer(t, peer)
		mustMigrate(t, old.Addr, own.Addr, "--cutover")
		mustMigrate(t, own.Addr, other.Addr)
		own.Do("FUNCTION LOAD", shop)
		catchUp(own, old)
		before := old.Info("unexpected_error_replies") // it cannot load the library
		own.Do("FCALL set 1 k 3600000 x")
		own.Want("1", "FCALL add@id 1 n")
		own.Want("1", "INCR@plain m")
		own.Want("1", "INCR@plain m")
		verify(own, other)
		catchUp(own, old)
		old.Want("1", "GET n")
		old.Want("1", "GET m")
		old.expectInfo("unexpected_error_replies", before)

		left := []string{`not moved: 1 waiting job(s) of the timer "remind"`, "not moved: 2 call id(s)", "not moved: libraries that use"}
		mustRefuse(t, old, own, "--back --check", left...)
		_, end, _ := strings.Cut(mustMigrate(t, old.Addr, own.Addr, "--back", "--force"), "cutover complete")
		expectOutput(t, end, left...)
		own.expectInfo("call_ids", "0")
		own.Do("REPLICAOF NO ONE")
		own.Want("0", "TRIGGER RUN remind k")
		proctest.Await(t, "the cron job", func() bool { return len(own.jobs("nightly")) == 1 })
	}, redistest.Redis70, redistest.Valkey91)
}

func TestAbortedFailoverKeepsJobs(t *testing.T) {
	t.Parallel()
	own, old := startEvald(t), startPeer(t, redistest.Redis70)
	own.Do("FUNCTION LOAD", shop)
	own.Do("FCALL set 1 k 3600000 x")
	old.replicaOf(own.Addr)
	catchUp(own, old)
	old.Do("ACL SETUSER default -psync")
	own.Do("FAILOVER")
	own.server.AwaitLog(t, "Failover aborted")
	own.Want("1", "TRIGGER RUN remind k")
}

func TestPreflightProbes(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		old, own := startPeer(t, peer, "--rename-command", "FAILOVER", ""), startEvald(t, "--in-memory")
		old.Do("ACL SETUSER app on >word ~* +get")
		mustRefuse(t, old, own, "--check", "forbids FAILOVER", "found 1 problem")
		old.expectInfo("sync_full", "0")
		old.Do("ACL SETUSER default -psync")
		mustRefuse(t, old, own, "--force", "forbids PSYNC")
		old.Do("ACL SETUSER default +psync")
		if old.Try("ACL SETUSER app db=1") == "OK" {
			mustRefuse(t, old, own, "--check --force", `user "app" cannot be copied`, "db=1")
			old.Do("ACL DELUSER app")
		}
		own.Want("[default]", "ACL USERS")

		closing := listen(t, func(net.Conn) {})
		mustRefuse(t, old, own, "--force --timeout 200ms --link-addr "+closing, "accepts writes again")
		own.Want("OK", "SET k v")
	}, redistest.Redis70, redistest.Valkey91)
}

func TestWaitaofCountsReplicas(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		own, plain := startEvald(t), startPeer(t, peer)
		synced := startPeer(t, peer, "--appendonly", "yes", "--appendfsync", "always")
		for _, n := range []*node{plain, synced, startEvald(t), startEvald(t, "--in-memory")} {
			n.replicaOf(own.Addr)
			catchUp(own, n)
		}
		want := "2"
		if peer.Name == redistest.Redis70.Name { // it does not report its fsync
			want = "1"
		}
		own.Do("SET k v")
		own.Want("[1 "+want+"]", "WAITAOF 1 "+want+" 20000")
		own.Want("4", "WAIT 4 0")
		own.Want("[1 "+want+"]", "WAITAOF 1 3 50")
	}, redistest.Redis88)
}
