package shards

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/client"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/proctest"
)

// Of two or three shards, the first has the hash tag b and the last has a.

// suspend stops a connection's server until the result is called.
func suspend(c *proctest.Conn) (resume func()) {
	pid := int(c.Number("process_id"))
	proctest.Suspend(pid)
	return func() { syscall.Kill(pid, syscall.SIGCONT) }
}

func returning(n int) string {
	return fmt.Sprintf("#!lua name=lib\nredis.register_function('f', function() return %d end)", n)
}

const returnOneSHA = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"

func TestCatalog(t *testing.T) {
	t.Parallel()
	bin := proctest.Build(t)
	s := proctest.StartShards(t, bin, 3, 1)
	first, middle, last := s.DialShard(t, 0, 0), s.DialShard(t, 1, 0), s.DialShard(t, 2, 0)
	all := func(pattern, line string, more ...string) {
		t.Helper()
		for _, d := range []*proctest.Conn{last, first, middle} {
			d.WantMatch(pattern, line, more...)
		}
	}
	all("^lib$", "FUNCTION LOAD", returning(1))
	all("already exists", "FUNCTION LOAD", returning(2))
	for n := 2; n < 8; n++ {
		[]*proctest.Conn{first, middle}[n%2].WantMatch("^lib$", "FUNCTION LOAD REPLACE", returning(n))
		all(fmt.Sprint("^", n), "FCALL f 0")
	}
	all("needs the version", "FUNCTION ROLLBACK lib")
	all("^6", "FUNCTION ROLLBACK lib 6")
	all("version 6 current 1", "FUNCTION VERSIONS lib")
	all("OK", "MULTI")
	all("changes all shards", "FUNCTION FLUSH")
	all("EXECABORT", "EXEC")

	dir := t.TempDir()
	os.WriteFile(filepath.Join(dir, "lib.lua"), []byte(returning(9)), 0o644)
	proctest.Tool(t, bin, "lib", "deploy", "--addr", last.Addr, dir)
	all("^9", "FCALL f 0")
	proctest.Tool(t, bin, "lib", "deploy", "--rollback", "--addr", last.Addr, dir)
	all("^6", "FCALL f 0")
	all("OK", "FUNCTION DELETE lib")
	all("not found", "FCALL f 0")
	proctest.Tool(t, bin, "", "scripts", "load", "--functions", "--addr", middle.Addr)
	all("lock_acquire", "FUNCTION LIST")
	all("OK", "FUNCTION FLUSH")
	rdb := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{last.Addr}})
	defer rdb.Close()
	if err := client.New(rdb, client.Options{}).Ensure(t.Context()); err != nil {
		t.Error(err)
	}

	middle.WantMatch(returnOneSHA, `SCRIPT LOAD "return 1"`)
	all("^1", "EVALSHA", returnOneSHA, "0")
	last.WantMatch(returnOneSHA, `SCRIPT DEPLOY one "return 1"`)
	all("return 1", "SCRIPT SHOW one")
	for range 2 { // the second time, only EVAL has cached it
		middle.WantMatch("OK", "SCRIPT FLUSH")
		all("NOSCRIPT", "EVALSHA", returnOneSHA, "0")
		all("^1", `EVAL "return 1" 0`)
		all("NOSCRIPT", "SCRIPT SHOW one")
	}

	last.WantMatch("OK", "ACL SETUSER app on >old >new +@all -trigger ~{a}mine:*")
	all("OK", "ACL SETUSER app <old")
	all("does not exist", "ACL SETUSER app <typo")
	app := proctest.DialWhenUp(t, middle.Addr)
	app.WantMatch("OK", "AUTH app new")
	const timer = `#!lua name=jobs
local t = redis.register_timer{name = 'later', callback = function(e) redis.call('INCR', e.key) end}
redis.register_function('arm', function(keys) return t.after(keys[1], 1000000) end)`
	app.WantMatch("NOPERM", "FUNCTION LOAD", timer)
	middle.WantMatch("jobs", "FUNCTION LOAD", timer)
	last.WantMatch(`^\d`, "FCALL arm 1 {a}n")
	first.WantMatch("^1", "TRIGGER RUN later {a}n")
	last.WantMatch("^1", "GET {a}n")
	middle.WantMatch("OK", "TRIGGER OWNER jobs app")
	all("owner app", "TRIGGER LIST")

	all("same hash tag", "FT.CREATE ix PREFIX 2 {a} {b} SCHEMA n NUMERIC")
	all("same hash tag", "FT.CREATE ix SCHEMA n NUMERIC")
	all("OK", "FT.CREATE ix PREFIX 1 {a}doc: SCHEMA n NUMERIC")
	all("already exists", "FT.CREATE ix PREFIX 1 {a}doc: SCHEMA m NUMERIC")
	all("OK", "FT.ALTER ix SCHEMA ADD t TAG")
	all("OK", "FT.ALIASADD alias ix")
	last.WantMatch("1", "HSET {a}doc:1 n 5")
	first.WantMatch("OK", "FLUSHALL")
	all("doc:1", "FT.SEARCH alias *")
	all("num_docs 1", "FT.INFO ix")
	app.WantMatch("NOPERM", "FT.SEARCH ix *")
	last.WantMatch("1", "HSET {a}doc:2 n 6")
	page := first.Try("FT.AGGREGATE alias * SORTBY 1 @n WITHCURSOR COUNT 1")
	cursor := regexp.MustCompile(`\d{3,}`).FindString(page)
	app.WantMatch("Cursor not found", "FT.CURSOR READ ix", cursor)
	middle.WantMatch(`n 6`, "FT.CURSOR READ alias", cursor)
	all("Cursor not found", "FT.CURSOR READ ix", cursor)
	const query = `EVAL "return redis.call('FT.SEARCH', 'ix', '*')" 1`
	last.WantMatch("doc:1", query, "a")
	first.WantMatch("another shard", query, "b")
	first.WantMatch("OK", "FT.DROPINDEX ix DD")
	all("Unknown index", "FT.SEARCH ix *")
	all("OK", "FT.DROPINDEX ix DD")
	last.WantMatch("^0", "EXISTS {a}doc:1")

	middle.WantMatch("OK", "CONFIG SET slowlog-max-len 77")
	middle.WantMatch("OK", "CONFIG SET maxclients 99")
	middle.WantMatch("separate", "CONFIG SET maxclients 98 timeout 0")
	all("77", "CONFIG GET slowlog-max-len")
	first.WantMatch(`\d{3}`, "CONFIG GET maxclients")

	defer suspend(first)()
	s.KillShard(t, last.Addr)
	last.Next() // until it has ended
	proctest.Eventually(t, func() error {
		_, err := proctest.Do(last.Addr, "DBSIZE")
		return err
	})
	last = proctest.DialWhenUp(t, last.Addr)
	last.AwaitMatch(`^\d`, "FCALL arm 1 {a}n")
	last.WantMatch("77", "CONFIG GET slowlog-max-len")
	last.WantMatch(returnOneSHA, `SCRIPT LOAD "return 1"`)
	last.WantMatch("^1", "EVALSHA", returnOneSHA, "0")
}

func TestCatalogLagAndJoin(t *testing.T) {
	t.Parallel()
	s := proctest.StartShards(t, proctest.Build(t), 2, 1)
	first, last := s.DialShard(t, 0, 0), s.DialShard(t, 1, 0)
	resume := suspend(last)
	first.WantMatch("^UNCONFIRMED .*: 1$", "FUNCTION LOAD", returning(1))
	first.WantMatch("catalog_lagging_shards:1", "INFO")
	resume()
	last.AwaitMatch("^1", "FCALL f 0")
	first.AwaitMatch("catalog_lagging_shards:0", "INFO")
	last.WantMatch("OK", "ACL SETUSER default >secret")
	s.Nodes[0].Signal(syscall.SIGTERM)
	<-s.Nodes[0].Done

	s.Count++
	s.Start(t, 0)
	joined := s.DialShard(t, 2, 0)
	for joined.Match("^NOAUTH", "PING") != nil && !t.Failed() {
		joined.WantMatch("^(LOADING|NOAUTH)", "ACL LIST")
	}
	joined.WantMatch("OK", "AUTH secret")
	joined.WantMatch("^1", "FCALL f 0")
}

func TestReplicatedCatalogAndMessages(t *testing.T) {
	t.Parallel()
	s := proctest.StartShards(t, proctest.Build(t), 2, 3)
	var subscribers []*proctest.Conn
	for i := range 6 {
		d := s.DialShard(t, i%2, i/2)
		d.WantMatch("OK", "READONLY") // or a follower would proxy it
		d.AwaitMatch("^lib$", "FUNCTION LOAD REPLACE "+reply.Quote(returning(i)))
		d.WantMatch(fmt.Sprint("return ", i), "FUNCTION LIST WITHCODE")
		d.AwaitMatch(`^\[\]`, "TRIGGER LIST")
		d.WantMatch("subscribe", "PSUBSCRIBE *")
		subscribers = append(subscribers, d)
	}
	publisher := s.DialLeader(t, 1)
	publisher.WantMatch("OK", "CONFIG SET script-rollback yes")
	publisher.WantMatch("boom", `EVAL "redis.call('SET', 'a', 1) redis.call('PUBLISH', 'news', 'undone') error('boom')" 1 a`)
	for n := range 20 {
		publisher.WantMatch(`^\d`, `EVAL "return redis.call('PUBLISH', 'news', ARGV[1])" 0`, fmt.Sprint(n))
	}
	for _, d := range subscribers {
		for n := range 20 {
			d.WantNext(fmt.Sprint("...news ", n, "]"))
		}
	}
	s.KillShard(t, s.LeaderAddr(t, 0))
	publisher.AwaitMatch("OK", "FUNCTION FLUSH")
	publisher.WantMatch("not found", "FCALL f 0")
}

func TestPrimaryOfOneShardCannotSplitTheCatalog(t *testing.T) {
	t.Parallel()
	bin := proctest.Build(t)
	last := proctest.DialWhenUp(t, proctest.StartShards(t, bin, 2, 1).Addr(1, 0))
	last.WantMatch("lib", "FUNCTION LOAD", returning(1))
	last.WantMatch("OK", "REPLICAOF", strings.Split(proctest.Start(t, bin), ":")...)
	last.AwaitMatch("master_link_status:up", "INFO")
	last.AwaitMatch("return 1", "FUNCTION LIST WITHCODE")
	last.WantMatch("cannot be paused", "BACKUP copy")
}

func TestCatalogOfAGrownServer(t *testing.T) {
	t.Parallel()
	s := proctest.NewShards(t, proctest.Build(t), 2, 1)
	s.Count = 0
	s.Start(t, 0)
	first := s.DialShard(t, 0, 0)
	first.AwaitMatch("1", "HSET {a}doc n 1")
	first.WantMatch("OK", "FT.CREATE untagged SCHEMA n NUMERIC")
	first.WantMatch("OK", "FT.CREATE tagged PREFIX 1 {a} SCHEMA n NUMERIC")
	first.WantMatch(returnOneSHA, `SCRIPT LOAD "return 1"`)
	s.Nodes[0].Kill()
	s.Count = 2
	s.Start(t, 0)
	s.AwaitWhole(t)
	first, last := s.DialShard(t, 0, 0), s.DialShard(t, 1, 0)
	first.WantMatch("OK", "MULTI")
	first.WantMatch("QUEUED", "FUNCTION LOAD", returning(1))
	first.WantMatch("lib", "EXEC")
	last.WantMatch("^1", "FCALL f 0")
	first.WantMatch("already exists", "FUNCTION LOAD", returning(1))
	last.WantMatch("^1", "EVALSHA", returnOneSHA, "0")
	last.WantMatch("doc", "FT.SEARCH untagged *")
	last.WantMatch("search_untagged_indexes:1", "INFO")

	first.WantMatch("OK", "CLUSTER MIGRATESLOTS SLOTSRANGE 15000 16000 NODE", last.Do("CLUSTER MYID").Text)
	first.WantMatch("^OK$", "BACKUP moving")
	proctest.Eventually(t, func() error {
		moved := last.Match("^1", "EXISTS {a}doc")
		for range 20 {
			first.WantMatch("doc", "FT.SEARCH tagged *")
			last.WantMatch("doc", "FT.SEARCH tagged *")
		}
		return moved
	})
	first.WantMatch("same hash tag", "FT.SEARCH untagged *")
	last.WantMatch("same hash tag", "FT.INFO untagged")
	last.WantMatch("OK", "FT.DROPINDEX untagged")
}
