package replication

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

func TestPrimary(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		own, replica := startEvald(t, "--in-memory"), startPeer(t, peer)
		own.Do("EVAL", `for i = 1, 5000 do redis.call('RPUSH', 'l', i) redis.call('HSET', 'h', i, i)
			redis.call('ZADD', 'z', i, i) redis.call('SADD', 's', i) redis.call('XADD', 'x', i, 'f', i) end`, "0")
		own.Do("SETRANGE long 1000000 x")
		own.Do("CONFIG SET min-replicas-to-write 1 multi-rollback yes")
		own.Want("NOREPLICAS...", "SET k v")
		replica.replicaOf(own.Addr)
		verify(own, replica)
		own.Want("1", "WAIT 1 0")
		own.Want("1", "WAIT 2 10")
		own.Want("1", "WAIT 0 0") // replies at once: nothing was written since the acknowledgement

		// Small changes of large values stay small.
		before, _ := strconv.Atoi(own.Info("feed_offset"))
		for line := range strings.SplitSeq("SETBIT long 77 1,APPEND long y,EXPIRE long 999,LREM l 1 2500,LINSERT l AFTER 9 y,"+
			"HDEL h 1,ZINCRBY z 1 1,SPOP s,XTRIM x MAXLEN 4000,XGROUP CREATE x g 0,XREADGROUP GROUP g c COUNT 1 STREAMS x >", ",") {
			own.Do(line)
		}
		if after, _ := strconv.Atoi(own.Info("feed_offset")); after-before > 2000 {
			t.Errorf("the stream has grown by %d bytes", after-before)
		}

		// What rolls back is not sent.
		listener := connect(t, replica.Addr)
		listener.Do("SUBSCRIBE news")
		own.pipeline([][]string{{"MULTI"}, {"SET", "undone", "v"}, {"PUBLISH", "news", "undone"}, {"INCR", "l"}, {"EXEC"},
			{"PUBLISH", "news", "kept"}})
		listener.WantNext("[message news kept]")
		replica.Want("0", "EXISTS undone")

		own.Do("CONFIG SET min-replicas-to-write 0")
		own.Want("1", "CLIENT KILL TYPE replica")
		own.Do("LPOP l")
		verify(own, replica)
		own.expectInfo("sync_partial_ok", "1")
		own.Want("ERR FAILOVER target...", "FAILOVER TO 127.0.0.1 "+portOf(own.Addr))

		// A replica that stops reading is dropped.
		replica.Do("REPLICAOF NO ONE")
		own.Do("CONFIG SET client-output-buffer-limit", "replica 2mb 0 0")
		fmt.Fprint(dial(t, own.Addr), "PSYNC ? -1\r\n")
		proctest.Await(t, "the drop", func() bool {
			own.Do("COPY long copy REPLACE")
			return own.Info("feed_dropped_replicas") == "1"
		})
	}, redistest.Redis70)
}

func TestSnapshotLoadsInThePeer(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		own, dir := startEvald(t), t.TempDir()
		own.Do("FUNCTION LOAD", library("plain", ""))
		own.Do("FUNCTION LOAD", library("extended", "local _ = redis.require"))
		count(t, own)
		check(t, os.WriteFile(filepath.Join(dir, "dump.rdb"), []byte(fetchRDB(t, peer, own)), 0o600))
		own.expectInfo("repl_backlog_active", "0")
		loaded := startPeer(t, peer, "--dir", dir)
		loaded.Want(loaded.Try("GET b"), "INCRBY a 0")
		loaded.Want("1", "FCALL plain 0")
	}, redistest.Redis88)
}

func TestBetweenEvaldServers(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "redis.conf")
	check(t, os.WriteFile(file, []byte("replicaof no one\nrename-command SYNC \"\"\nuser r on nopass +psync +replconf\n"), 0o600))
	a, b := startEvald(t), startEvald(t, "--config", file)
	a.Do("JSON.SET doc $", `{"list":[1]}`)
	connect(t, b.Addr).Do("MONITOR")
	a.Do("FUNCTION LOAD", library("extended", "local _ = redis.require"))
	blocked := connect(t, b.Addr)
	blocked.Send("BLPOP q 0")
	b.awaitInfo("blocked_clients", "1")
	stop := count(t, a)
	mustMigrate(t, a.Addr, b.Addr)
	blocked.WantNext("UNBLOCKED...")
	b.Want("[replicaof "+hostPort(a.Addr)+"]", "CONFIG GET replicaof")
	a.Do("FUNCTION LOAD", library("later", "local _ = redis.require"))
	a.Do("JSON.ARRAPPEND doc $.list 2")
	mustMigrate(t, a.Addr, b.Addr, "--cutover")
	b.Want(`{"list":[1,2]}`, "JSON.GET doc")
	b.Want(stop(), "INCRBY a 0")
	b.expectInfo("sync_full", "0")
	b.restart() // from the rewritten file
	b.Want("OK", "SET k v")
	verify(b, a)
}
