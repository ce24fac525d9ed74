package replication

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/internal/testutil/redistest"
)

func TestPrimary(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		own, replica := startEvald(t, "--in-memory"), startPeer(t, peer)
		own.do("EVAL", `for i = 1, 5000 do redis.call('RPUSH', 'l', i) redis.call('HSET', 'h', i, i)
			redis.call('ZADD', 'z', i, i) redis.call('SADD', 's', i) redis.call('XADD', 'x', i, 'f', i) end`, "0")
		own.do("SETRANGE long 1000000 x")
		own.do("CONFIG SET min-replicas-to-write 1 multi-rollback yes")
		own.expect("SET k v", "-NOREPLICAS")
		replica.replicaOf(own.addr)
		verify(own, replica)
		own.expect("WAIT 1 0", "1")
		own.expect("WAIT 2 10", "1")
		own.expect("WAIT 0 0", "1") // replies at once: nothing was written since the acknowledgement

		// Small changes of large values stay small.
		before, _ := strconv.Atoi(own.info("feed_offset"))
		for line := range strings.SplitSeq("SETBIT long 77 1,APPEND long y,EXPIRE long 999,LREM l 1 2500,LINSERT l AFTER 9 y,"+
			"HDEL h 1,ZINCRBY z 1 1,SPOP s,XTRIM x MAXLEN 4000,XGROUP CREATE x g 0,XREADGROUP GROUP g c COUNT 1 STREAMS x >", ",") {
			own.do(line)
		}
		if after, _ := strconv.Atoi(own.info("feed_offset")); after-before > 2000 {
			t.Errorf("the stream has grown by %d bytes", after-before)
		}

		// What rolls back is not sent.
		listener := connect(t, replica.addr)
		listener.do("SUBSCRIBE news")
		own.pipeline([][]string{{"MULTI"}, {"SET", "undone", "v"}, {"PUBLISH", "news", "undone"}, {"INCR", "l"}, {"EXEC"},
			{"PUBLISH", "news", "kept"}})
		if v, _ := listener.Receive(); v.String() != "[message news kept]" {
			t.Errorf("the subscriber got %v", v)
		}
		replica.expect("EXISTS undone", "0")

		own.do("CONFIG SET min-replicas-to-write 0")
		own.expect("CLIENT KILL TYPE replica", "1")
		own.do("LPOP l")
		verify(own, replica)
		own.expectInfo("sync_partial_ok", "1")
		own.expect("FAILOVER TO 127.0.0.1 "+portOf(own.addr), "-ERR FAILOVER target")

		// A replica that stops reading is dropped.
		replica.do("REPLICAOF NO ONE")
		own.do("CONFIG SET client-output-buffer-limit", "replica 2mb 0 0")
		fmt.Fprint(dial(t, own.addr), "PSYNC ? -1\r\n")
		await(t, "the drop", func() bool {
			own.do("COPY long copy REPLACE")
			return own.info("feed_dropped_replicas") == "1"
		})
	}, redistest.Redis70)
}

func TestSnapshotLoadsInThePeer(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		own, dir := startEvald(t), t.TempDir()
		own.do("FUNCTION LOAD", library("plain", ""))
		own.do("FUNCTION LOAD", library("extended", "local _ = redis.require"))
		count(t, own)
		check(t, os.WriteFile(filepath.Join(dir, "dump.rdb"), []byte(fetchRDB(t, peer, own)), 0o600))
		own.expectInfo("repl_backlog_active", "0")
		loaded := startPeer(t, peer, "--dir", dir)
		loaded.expect("INCRBY a 0", loaded.try("GET b"))
		loaded.expect("FCALL plain 0", "1")
	}, redistest.Redis88)
}

func TestBetweenEvaldServers(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "redis.conf")
	check(t, os.WriteFile(file, []byte("replicaof no one\nrename-command SYNC \"\"\nuser r on nopass +psync +replconf\n"), 0o600))
	a, b := startEvald(t), startEvald(t, "--config", file)
	a.do(`JSON.SET doc $ {"list":[1]}`)
	connect(t, b.addr).do("MONITOR")
	a.do("FUNCTION LOAD", library("extended", "local _ = redis.require"))
	blocked := connect(t, b.addr)
	blocked.Send("BLPOP", "q", "0")
	check(t, blocked.Flush())
	b.awaitInfo("blocked_clients", "1")
	stop := count(t, a)
	mustMigrate(t, a.addr, b.addr)
	if _, err := blocked.Receive(); !strings.HasPrefix(fmt.Sprint(err), "UNBLOCKED") {
		t.Errorf("a blocked writer got %v", err)
	}
	b.expect("CONFIG GET replicaof", "[replicaof "+hostPort(a.addr)+"]")
	a.do("FUNCTION LOAD", library("later", "local _ = redis.require"))
	a.do("JSON.ARRAPPEND doc $.list 2")
	mustMigrate(t, a.addr, b.addr, "--cutover")
	b.expect("JSON.GET doc", `{"list":[1,2]}`)
	b.expect("INCRBY a 0", stop())
	b.expectInfo("sync_full", "0")
	b.restart() // from the rewritten file
	b.expect("SET k v", "OK")
	verify(b, a)
}
