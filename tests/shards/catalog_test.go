package shards

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/client"
	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/testutil/proctest"
	"github.com/evald/evald/internal/wire/reply"
)

// Of two or three shards, the first has the hash tag b and the last has a.

// dialogue is a connection whose replies are checked.
type dialogue struct {
	*respclient.Client
	t    *testing.T
	addr string
}

func talkTo(t *testing.T, addr string) dialogue {
	t.Helper()
	d := dialogue{t: t, addr: addr}
	proctest.Eventually(t, func() (err error) {
		d.Client, err = respclient.Dial(t.Context(), addr)
		return err
	})
	t.Cleanup(func() { d.Close() })
	return d
}

// try runs a line and further arguments, and matches the reply or the error.
func (d dialogue) try(pattern, line string, more ...string) error {
	words, _ := reply.Words(line)
	v, err := d.Do(append(words, more...)...)
	got := v.String()
	if err != nil {
		got = err.Error()
	}
	if !regexp.MustCompile(pattern).MatchString(got) {
		return fmt.Errorf("%s: %s: got %q, want %s", d.addr, line, got, pattern)
	}
	return nil
}

func (d dialogue) want(pattern, line string, more ...string) {
	d.t.Helper()
	if err := d.try(pattern, line, more...); err != nil {
		d.t.Error(err)
	}
}

func (d dialogue) await(pattern, line string) {
	d.t.Helper()
	proctest.Eventually(d.t, func() error { return d.try(pattern, line) })
}

// suspend stops the process until the result is called.
func (d dialogue) suspend() (resume func()) {
	v, _ := d.Do("INFO", "server")
	pid, _ := strconv.Atoi(regexp.MustCompile(`process_id:(\d+)`).FindStringSubmatch(v.String())[1])
	proctest.Suspend(pid)
	return func() { syscall.Kill(pid, syscall.SIGCONT) }
}

func wantOutput(t *testing.T, bin string, succeeds bool, pattern string, args ...string) {
	t.Helper()
	out, err := proctest.Command(bin, args...).CombinedOutput()
	if succeeds != (err == nil) || !regexp.MustCompile(pattern).Match(out) {
		t.Fatalf("%v: %v, want %s in\n%s", args, err, pattern, out)
	}
}

func returning(n int) string {
	return fmt.Sprintf("#!lua name=lib\nredis.register_function('f', function() return %d end)", n)
}

const returnOneSHA = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"

func TestCatalog(t *testing.T) {
	t.Parallel()
	bin := proctest.Build(t)
	s := proctest.StartShards(t, bin, 3, 1)
	first, middle, last := talkTo(t, s.Addr(0, 0)), talkTo(t, s.Addr(1, 0)), talkTo(t, s.Addr(2, 0))
	all := func(pattern, line string, more ...string) {
		t.Helper()
		for _, d := range []dialogue{last, first, middle} {
			d.want(pattern, line, more...)
		}
	}
	all("^lib$", "FUNCTION LOAD", returning(1))
	all("already exists", "FUNCTION LOAD", returning(2))
	for n := 2; n < 8; n++ {
		[]dialogue{first, middle}[n%2].want("^lib$", "FUNCTION LOAD REPLACE", returning(n))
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
	wantOutput(t, bin, true, "lib", "deploy", "--addr", last.addr, dir)
	all("^9", "FCALL f 0")
	wantOutput(t, bin, true, "lib", "deploy", "--rollback", "--addr", last.addr, dir)
	all("^6", "FCALL f 0")
	all("OK", "FUNCTION DELETE lib")
	all("not found", "FCALL f 0")
	wantOutput(t, bin, true, "", "scripts", "load", "--functions", "--addr", middle.addr)
	all("lock_acquire", "FUNCTION LIST")
	all("OK", "FUNCTION FLUSH")
	rdb := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{last.addr}})
	defer rdb.Close()
	if err := client.New(rdb, client.Options{}).Ensure(t.Context()); err != nil {
		t.Error(err)
	}

	middle.want(returnOneSHA, `SCRIPT LOAD "return 1"`)
	all("^1", "EVALSHA", returnOneSHA, "0")
	last.want(returnOneSHA, `SCRIPT DEPLOY one "return 1"`)
	all("return 1", "SCRIPT SHOW one")
	for range 2 { // the second time, only EVAL has cached it
		middle.want("OK", "SCRIPT FLUSH")
		all("NOSCRIPT", "EVALSHA", returnOneSHA, "0")
		all("^1", `EVAL "return 1" 0`)
		all("NOSCRIPT", "SCRIPT SHOW one")
	}

	last.want("OK", "ACL SETUSER app on >old >new +@all -trigger ~{a}mine:*")
	all("OK", "ACL SETUSER app <old")
	all("does not exist", "ACL SETUSER app <typo")
	app := talkTo(t, middle.addr)
	app.want("OK", "AUTH app new")
	const timer = `#!lua name=jobs
local t = redis.register_timer{name = 'later', callback = function(e) redis.call('INCR', e.key) end}
redis.register_function('arm', function(keys) return t.after(keys[1], 1000000) end)`
	app.want("NOPERM", "FUNCTION LOAD", timer)
	middle.want("jobs", "FUNCTION LOAD", timer)
	last.want(`^\d`, "FCALL arm 1 {a}n")
	first.want("^1", "TRIGGER RUN later {a}n")
	last.want("^1", "GET {a}n")
	middle.want("OK", "TRIGGER OWNER jobs app")
	all("owner app", "TRIGGER LIST")

	all("same hash tag", "FT.CREATE ix PREFIX 2 {a} {b} SCHEMA n NUMERIC")
	all("same hash tag", "FT.CREATE ix SCHEMA n NUMERIC")
	all("OK", "FT.CREATE ix PREFIX 1 {a}doc: SCHEMA n NUMERIC")
	all("already exists", "FT.CREATE ix PREFIX 1 {a}doc: SCHEMA m NUMERIC")
	all("OK", "FT.ALTER ix SCHEMA ADD t TAG")
	all("OK", "FT.ALIASADD alias ix")
	last.want("1", "HSET {a}doc:1 n 5")
	first.want("OK", "FLUSHALL")
	all("doc:1", "FT.SEARCH alias *")
	all("num_docs 1", "FT.INFO ix")
	app.want("NOPERM", "FT.SEARCH ix *")
	last.want("1", "HSET {a}doc:2 n 6")
	page, _ := first.Do(strings.Fields("FT.AGGREGATE alias * SORTBY 1 @n WITHCURSOR COUNT 1")...)
	cursor := regexp.MustCompile(`\d{3,}`).FindString(page.String())
	app.want("Cursor not found", "FT.CURSOR READ ix", cursor)
	middle.want(`n 6`, "FT.CURSOR READ alias", cursor)
	all("Cursor not found", "FT.CURSOR READ ix", cursor)
	const query = `EVAL "return redis.call('FT.SEARCH', 'ix', '*')" 1`
	last.want("doc:1", query, "a")
	first.want("another shard", query, "b")
	first.want("OK", "FT.DROPINDEX ix DD")
	all("Unknown index", "FT.SEARCH ix *")
	all("OK", "FT.DROPINDEX ix DD")
	last.want("^0", "EXISTS {a}doc:1")

	middle.want("OK", "CONFIG SET slowlog-max-len 77")
	middle.want("OK", "CONFIG SET maxclients 99")
	middle.want("separate", "CONFIG SET maxclients 98 timeout 0")
	all("77", "CONFIG GET slowlog-max-len")
	first.want(`\d{3}`, "CONFIG GET maxclients")

	defer first.suspend()()
	s.KillShard(t, last.addr)
	last.Receive() // until it has ended
	proctest.Eventually(t, func() error {
		_, err := proctest.Do(last.addr, "DBSIZE")
		return err
	})
	last = talkTo(t, last.addr)
	last.await(`^\d`, "FCALL arm 1 {a}n")
	last.want("77", "CONFIG GET slowlog-max-len")
	last.want(returnOneSHA, `SCRIPT LOAD "return 1"`)
	last.want("^1", "EVALSHA", returnOneSHA, "0")
}

func TestCatalogLagAndJoin(t *testing.T) {
	t.Parallel()
	s := proctest.StartShards(t, proctest.Build(t), 2, 1)
	first, last := talkTo(t, s.Addr(0, 0)), talkTo(t, s.Addr(1, 0))
	resume := last.suspend()
	first.want("^UNCONFIRMED .*: 1$", "FUNCTION LOAD", returning(1))
	first.want("catalog_lagging_shards:1", "INFO")
	resume()
	last.await("^1", "FCALL f 0")
	first.await("catalog_lagging_shards:0", "INFO")
	last.want("OK", "ACL SETUSER default >secret")
	s.Nodes[0].Signal(syscall.SIGTERM)
	<-s.Nodes[0].Done

	s.Count++
	s.Start(t, 0)
	joined := talkTo(t, s.Addr(2, 0))
	for joined.try("^NOAUTH", "PING") != nil && !t.Failed() {
		joined.want("^(LOADING|NOAUTH)", "ACL LIST")
	}
	joined.want("OK", "AUTH secret")
	joined.want("^1", "FCALL f 0")
}

func TestReplicatedCatalogAndMessages(t *testing.T) {
	t.Parallel()
	s := proctest.StartShards(t, proctest.Build(t), 2, 3)
	var subscribers []dialogue
	for i := range 6 {
		d := talkTo(t, s.Addr(i%2, i/2))
		d.want("OK", "READONLY") // or a follower would proxy it
		d.await("^lib$", "FUNCTION LOAD REPLACE "+reply.Quote(returning(i)))
		d.want(fmt.Sprint("return ", i), "FUNCTION LIST WITHCODE")
		d.await(`^\[\]`, "TRIGGER LIST")
		d.want("subscribe", "PSUBSCRIBE *")
		subscribers = append(subscribers, d)
	}
	publisher := talkTo(t, s.LeaderAddr(t, 1))
	publisher.want("OK", "CONFIG SET script-rollback yes")
	publisher.want("boom", `EVAL "redis.call('SET', 'a', 1) redis.call('PUBLISH', 'news', 'undone') error('boom')" 1 a`)
	for n := range 20 {
		publisher.want(`^\d`, `EVAL "return redis.call('PUBLISH', 'news', ARGV[1])" 0`, fmt.Sprint(n))
	}
	for _, d := range subscribers {
		for n := range 20 {
			if v, err := d.Receive(); !strings.HasSuffix(v.String(), fmt.Sprint("news ", n, "]")) {
				t.Fatalf("%s: message %d: %v, %v", d.addr, n, v, err)
			}
		}
	}
	s.KillShard(t, s.LeaderAddr(t, 0))
	publisher.await("OK", "FUNCTION FLUSH")
	publisher.want("not found", "FCALL f 0")
}

func TestPrimaryOfOneShardCannotSplitTheCatalog(t *testing.T) {
	t.Parallel()
	bin := proctest.Build(t)
	last := talkTo(t, proctest.StartShards(t, bin, 2, 1).Addr(1, 0))
	last.want("lib", "FUNCTION LOAD", returning(1))
	last.want("OK", "REPLICAOF", strings.Split(proctest.Start(t, bin), ":")...)
	last.await("master_link_status:up", "INFO")
	last.await("return 1", "FUNCTION LIST WITHCODE")
	last.want("cannot be paused", "BACKUP copy")
}

func TestCatalogOfAGrownServer(t *testing.T) {
	t.Parallel()
	s := proctest.NewShards(t, proctest.Build(t), 2, 1)
	s.Count = 0
	s.Start(t, 0)
	first := talkTo(t, s.Addr(0, 0))
	first.await("1", "HSET {a}doc n 1")
	first.want("OK", "FT.CREATE untagged SCHEMA n NUMERIC")
	first.want("OK", "FT.CREATE tagged PREFIX 1 {a} SCHEMA n NUMERIC")
	first.want(returnOneSHA, `SCRIPT LOAD "return 1"`)
	s.Nodes[0].Kill()
	s.Count = 2
	s.Start(t, 0)
	s.AwaitWhole(t)
	first, last := talkTo(t, s.Addr(0, 0)), talkTo(t, s.Addr(1, 0))
	first.want("OK", "MULTI")
	first.want("QUEUED", "FUNCTION LOAD", returning(1))
	first.want("lib", "EXEC")
	last.want("^1", "FCALL f 0")
	first.want("already exists", "FUNCTION LOAD", returning(1))
	last.want("^1", "EVALSHA", returnOneSHA, "0")
	last.want("doc", "FT.SEARCH untagged *")
	last.want("search_untagged_indexes:1", "INFO")

	id, _ := last.Do("CLUSTER", "MYID")
	first.want("OK", "CLUSTER MIGRATESLOTS SLOTSRANGE 15000 16000 NODE", id.String())
	first.want("^OK$", "BACKUP moving")
	proctest.Eventually(t, func() error {
		moved := last.try("^1", "EXISTS {a}doc")
		for range 20 {
			first.want("doc", "FT.SEARCH tagged *")
			last.want("doc", "FT.SEARCH tagged *")
		}
		return moved
	})
	first.want("same hash tag", "FT.SEARCH untagged *")
	last.want("same hash tag", "FT.INFO untagged")
	last.want("OK", "FT.DROPINDEX untagged")
}
