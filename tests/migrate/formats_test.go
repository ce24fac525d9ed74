package migrate

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

// script runs commands that are separated by semicolons, and returns their replies.
func (s *server) script(lines string) (replies string) {
	s.TB.Helper()
	for line := range strings.SplitSeq(lines, ";") {
		replies += proctest.Text(s.Do("", strings.Fields(line)...)) + "\n"
	}
	return replies
}

// succeeds runs evald and expects every text of want in its output.
func succeeds(t *testing.T, bin string, want []string, args ...string) {
	t.Helper()
	out, err := exec.Command(bin, args...).CombinedOutput()
	if err != nil || slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(string(out), w) }) {
		t.Fatalf("%q: %v, want %q in:\n%s", args, err, want, out)
	}
}

func TestFormats(t *testing.T) {
	bin := proctest.Build(t)
	for _, peer := range redistest.Peers {
		t.Run(peer.Name, func(t *testing.T) { thereAndBack(t, bin, peer) })
	}
	for _, peer := range redistest.Peers {
		t.Run("back lengths of "+peer.Name, func(t *testing.T) { backLengths(t, bin, peer) })
	}
	t.Run("producers", func(t *testing.T) { producers(t, bin) })
	t.Run("unsupported", func(t *testing.T) { unsupportedKeys(t, bin) })
	t.Run("batches", func(t *testing.T) { refusedBatches(t, bin) })
	t.Run("expansion", func(t *testing.T) { expandingPayload(t, bin) })
}

func (s *server) rewriteAOF() {
	s.Do("BGREWRITEAOF")
	s.Await("...aof_rewrite_in_progress:0...", "INFO persistence")
}

// thereAndBack imports a peer's data in every way, and starts the peer on an export.
func thereAndBack(t *testing.T, bin string, peer redistest.Peer) {
	dir := t.TempDir()
	src := connect(t, peer.Start(t, "--dir", dir, "--appendonly", "yes", "--appendfsync", "always", "--aof-timestamp-enabled", "yes"))
	own := startEvald(t, bin)
	src.Do("FUNCTION LOAD", fmt.Sprintf(library, "one", "one", "one"))
	src.script("SET n 5 EX 9999;RPUSH l a b;SADD s a;ZADD z 1.5 a;HSET h a 1 b 2;XADD x 1 a b;XADD x 2 a b;XGROUP CREATE x g 0")
	src.rewriteAOF()
	src.Do("FUNCTION LOAD", fmt.Sprintf(library, "two", "two", "two"))
	src.script("MULTI;INCR n;LPOP l;EXEC;XREADGROUP GROUP g c STREAMS x >;PFADD p a;PFCOUNT p;SELECT 3;SET k v;SELECT 0")
	reads := "DBSIZE;GET n;PEXPIRETIME n;LRANGE l 0 -1;SMEMBERS s;ZSCORE z a;HMGET h a b;XRANGE x - +;XPENDING x g;" +
		"XPENDING x g IDLE 600000 1 1 1;FCALL one 0;FCALL two 0;SELECT 3;GET k;SELECT 0"
	if peer != redistest.Redis70 {
		src.script("HEXPIRE h 9999 FIELDS 1 a;MSETEX 1 m v EX 9999")
		reads += ";HPEXPIRETIME h FIELDS 2 a b;PEXPIRETIME m;XINFO GROUPS x" // Redis 7.0 does not log entries-read
	}
	if peer == redistest.Redis88 {
		src.script("XNACK x g FATAL IDS 1 2;INCREX n EX 8888")
		reads += ";XPENDING x g 2 2 1"
	}
	want := src.script(reads)
	compare := func(how string, s *server) {
		if got := s.script(reads); got != want {
			t.Errorf("%s:\n%s\nwant\n%s", how, got, want)
		}
	}
	load := func(from string) {
		own.script("FLUSHALL;FUNCTION FLUSH")
		succeeds(t, bin, nil, "import", "--to", own.Addr, from)
		compare(from, own)
	}
	load(filepath.Join(dir, "appendonlydir"))
	src.script("CONFIG SET aof-use-rdb-preamble no")
	src.rewriteAOF()
	heir := proctest.StartNode(t, bin, "--dir", dir, "--set", "appendonly=yes")
	compare("start on the AOF", connect(t, heir.Addr))
	src.Do("SAVE")
	load(filepath.Join(dir, "dump.rdb"))
	load("--from=" + src.Addr)

	own.Do("FUNCTION LOAD", "#!lua name=shared\nredis.export{}")
	own.Do("FUNCTION LOAD", "#!lua name=user\nlocal r = redis r.require('shared') r.register_function('u', function() end)")
	own.Do("FUNCTION LOAD", "#!lua name=undo\nredis.register_function{function_name='r', callback=function() end, flags={'rollback'}}")
	own.Do("FUNCTION LOAD", "#!lua name=alias\nserver.register_function('s', function() end)")
	back := t.TempDir()
	export := []string{"export", "--addr", own.Addr, "--replace", "--rdb", filepath.Join(back, "dump.rdb")}
	succeeds(t, bin, []string{"Redis will not start"}, export...)
	succeeds(t, bin, []string{"left out library user: it uses 'require'", "library shared", "library undo"},
		append(export, "--for", strings.TrimRight(peer.Name, "0123456789"))...)
	compare("export", connect(t, peer.Start(t, "--dir", back)))
}

// unsupportedKeys builds its files, because evald loads every value that the peers can make.
func unsupportedKeys(t *testing.T, bin string) {
	const header, end = "REDIS0014\x00\x05plain\x01v\xfe\x01", "\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	withMetadata := func(key string) string {
		return "\xf3\x01meta\x02\x05\x00\x00" + string(rune(len(key))) + key + "\x01v"
	}
	log := []byte(header + withMetadata("old") + withMetadata("gone") + end)
	for line := range strings.SplitSeq("SELECT 1;RENAME old renamed;SET gone v;GRAPH.QUERY once q", ";") {
		log = respclient.AppendCommand(log, strings.Fields(line)...)
	}
	snapshot := []byte(header + withMetadata("renamed") + "\x00\x04gone\x01v" + withMetadata("once") + end)
	own, keys := startEvald(t, bin), []string{`key "renamed" of database 1`, `key "once"`}
	for name, data := range map[string][]byte{"dump.rdb": snapshot, "log.aof": log} {
		from := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(from, data, 0o600); err != nil {
			t.Fatal(err)
		}
		refused(t, bin, append(keys, "--skip-unsupported", "nothing was written"), "import", "--to", own.Addr, from)
		if own.Int("DBSIZE") != 0 {
			t.Fatalf("%s: keys were written", from)
		}
		succeeds(t, bin, append(keys, "2 keys", "2 unsupported keys skipped"), "import", "--skip-unsupported", "--to", own.Addr, from)
		own.Do("FLUSHALL")
	}
}

func producers(t *testing.T, bin string) {
	dir := t.TempDir()
	src, own := connect(t, redistest.Redis88.Start(t, "--dir", dir, "--appendonly", "yes", "--appendfsync", "always")), startEvald(t, bin)
	src.script("CONFIG SET stream-idmp-duration 9999;SET plain v;SELECT 1;XADD old IDMP p i * a b;XADD gone IDMP p i * a b")
	src.rewriteAOF()
	src.script("RENAME old renamed;SET gone v;VADD vectors VALUES 2 1 2 e;XADD once IDMP p i * a b;XGROUP CREATE once g 0;SAVE")
	for _, from := range []string{filepath.Join(dir, "dump.rdb"), filepath.Join(dir, "appendonlydir"), "--from=" + src.Addr} {
		own.script("FLUSHALL;SELECT 1")
		succeeds(t, bin, []string{"5 keys"}, "import", "--to", own.Addr, from)
		for _, key := range []string{"renamed", "once"} {
			retry := []string{"XADD", key, "IDMP", "p", "i", "*", "a", "b"}
			if got, want := proctest.Text(own.Do("", retry...)), proctest.Text(src.Do("", retry...)); got != want {
				t.Errorf("%s: a retry on %s = %s, want %s", from, key, got, want)
			}
		}
	}
	export := []string{"export", "--addr", src.Addr, "--rdb", filepath.Join(dir, "out.rdb"), "--for"}
	succeeds(t, bin, []string{`modules, such as key "vectors"`}, append(export, "redis")...)
	src.script("FLUSHDB;ARSET array 0 a")
	refused(t, bin, []string{"array"}, append(export, "valkey", "--replace")...)
	succeeds(t, bin, []string{"left out 1 array"}, append(export, "valkey", "--replace", "--skip-unsupported")...)
}

// expandingPayload has values whose payload is far below max-unit-bytes, and whose rows are above it.
func expandingPayload(t *testing.T, bin string) {
	dir := t.TempDir()
	src, own := startRedis(t, "--dir", dir), startEvald(t, bin)
	dump := filepath.Join(dir, "dump.rdb")
	for _, fill := range []string{"SETRANGE big 150000 x", "RPUSH big" + strings.Repeat(" 1", 8000),
		"PING" + strings.Repeat(";XADD big * "+strings.Repeat("f", 1000)+" v", 150)} {
		src.Await("...rdb_bgsave_in_progress:0...", "INFO persistence") // Redis notices late that the fork for --from has ended
		src.script("FLUSHALL;SELECT 0;SET small v;SELECT 1;" + fill + ";SAVE")
		own.script("FLUSHALL;CONFIG SET max-unit-bytes 100000")
		want := []string{`key "big"`, "raise max-unit-bytes"}
		refused(t, bin, want, "import", "--check", "--to", own.Addr, dump)
		refused(t, bin, append(want, "nothing was written"), "import", "--to", own.Addr, dump)
		refused(t, bin, append(want, "nothing was written"), "import", "--to", own.Addr, "--from", src.Addr)
		own.script("CONFIG SET max-unit-bytes 250000")
		succeeds(t, bin, []string{"2 keys"}, "import", "--to", own.Addr, dump)
	}
}

// refusedBatches imports strings that the target does not take by MSETNX.
func refusedBatches(t *testing.T, bin string) {
	dir := t.TempDir()
	src, own := startRedis(t, "--dir", dir), startEvald(t, bin)
	src.script("DEBUG POPULATE 700;SELECT 1;DEBUG POPULATE 10;SAVE")
	args := []string{"import", "--to", own.Addr, filepath.Join(dir, "dump.rdb")}
	own.script("SET key:5 mine")
	refused(t, bin, []string{`key "key:5" of database 0: BUSYKEY`}, args...)
	if got := own.script("GET key:5;INFO commandstats"); !strings.HasPrefix(got, "mine") || !strings.Contains(got, "msetnx") {
		t.Error(got)
	}
	own.script("FLUSHALL;ACL SETUSER default -msetnx")
	succeeds(t, bin, []string{"710 keys"}, args...)
	if own.script("DEBUG DIGEST") != src.script("DEBUG DIGEST") {
		t.Error("the data differ")
	}
}
