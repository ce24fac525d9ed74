// Package migrate tests coming from Redis and going back with the real program: files and live copies between evald and redis-server,
// compared by DEBUG DIGEST.
package migrate

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testtier"
)

const _ = testtier.SlowPackage

// server is a connection to evald or Redis, with ways to read all its data.
type server struct{ *proctest.Conn }

func connect(t testing.TB, addr string) *server { return &server{proctest.Dial(t, addr)} }

func startRedis(t testing.TB, args ...string) *server {
	t.Helper()
	return connect(t, redistest.Start(t, append([]string{"--enable-debug-command", "yes", "--repl-diskless-sync-delay", "0"}, args...)...))
}

func startEvald(t testing.TB, bin string) *server {
	t.Helper()
	return connect(t, proctest.Start(t, bin, "--set", "enable-debug-command=yes"))
}

// state is all that a copy must keep: the digest of all keys, their times of expiry, the functions.
func (s *server) state() string {
	s.TB.Helper()
	var b strings.Builder
	fmt.Fprintln(&b, "digest", s.Do("DEBUG DIGEST"))
	for _, db := range []string{"0", "3", "15"} {
		s.Do("SELECT", db)
		fmt.Fprintln(&b, "database", db, s.Do("DBSIZE"))
		for _, k := range s.Do("SORT expiring ALPHA").Elems {
			fmt.Fprintln(&b, k, s.Do("PEXPIRETIME", k.Text))
		}
	}
	s.Do("SELECT 0")
	var libraries []string // servers list them in no order
	for _, l := range s.Do("FUNCTION LIST WITHCODE").Elems {
		libraries = append(libraries, proctest.Text(l))
	}
	slices.Sort(libraries)
	fmt.Fprintln(&b, libraries)
	return b.String()
}

const library = `#!lua name=%s
redis.register_function{function_name='%s', callback=function(keys, args) return 'from %s' end, flags={'no-writes'}}`

// fill writes every type in every encoding, small and big, some of it with expiry, into three databases, and two libraries.
func fill(s *server, seed uint64) {
	r := rand.New(rand.NewPCG(seed, seed))
	for _, name := range []string{"one", "two"} {
		s.Do("FUNCTION LOAD", fmt.Sprintf(library, name, name, name))
	}
	text := func(n int) string {
		b := make([]byte, n)
		for i := range b {
			b[i] = byte(r.Uint32()) >> r.IntN(8)
		}
		return string(b)
	}
	expiry := time.Now().Add(time.Hour).UnixMilli()
	for _, db := range []string{"0", "3", "15"} {
		s.Do("SELECT", db)
		for i, n := range []int{1, 5, 60, 130, 600, 3000} {
			name := func(kind string) string { return fmt.Sprintf("%s:%d\x00\r\n", kind, i) }
			s.Do("SET", name("text"), text(n*10))
			s.Do("SET", name("int"), strconv.Itoa(n*n*n-5))
			s.Do("SETBIT", name("bits"), strconv.Itoa(n), "1")
			for j := range n {
				item := strconv.Itoa(j)
				s.DoAll(
					[]string{"RPUSH", name("list"), text(r.IntN(40))},
					[]string{"SADD", name("ints"), strconv.Itoa(r.IntN(1 << (4 * (i + 1))))},
					[]string{"SADD", name("set"), "member " + item},
					[]string{"ZADD", name("zset"), strconv.FormatFloat(r.NormFloat64()*1000, 'g', -1, 64), "member " + item},
					[]string{"HSET", name("hash"), "field " + item, text(r.IntN(30))},
					[]string{"PFADD", name("hll"), item},
					[]string{"XADD", name("stream"), fmt.Sprintf("%d-%d", 1000+j/3, j%3+1), "f", item, "g" + strconv.Itoa(j%2), text(5)},
				)
			}
			s.Do("ZADD", name("zset"), "inf", "a", "-inf", "b", "0.1", "c", "12345678901234567890", "d")
			s.Do("XGROUP CREATE", name("stream"), "g", "0")
			s.Do("XREADGROUP GROUP g alice COUNT", strconv.Itoa(n/2+1), "STREAMS", name("stream"), ">")
			s.Do("XDEL", name("stream"), "1000-1")
			s.Do("XGROUP CREATECONSUMER", name("stream"), "g", "bob")
			for _, kind := range []string{"text", "list", "zset", "stream"} {
				expiry++
				s.Do("PEXPIREAT", name(kind), strconv.FormatInt(expiry, 10))
				s.Do("SADD expiring", name(kind))
			}
		}
	}
	s.Do("SELECT 0")
	s.Do("HSET", "a hash with a long value", "f", text(200), "g", strings.Repeat("compress me ", 1000))
	s.Do("RPUSH", "a list with a long element", text(10), text(20000), "3")
	s.Do("ZADD", "one element", "1", text(300))
}

// save returns the file that SAVE writes.
func (s *server) save() string {
	s.TB.Helper()
	s.Do("SAVE")
	dir := s.Do("CONFIG GET dir").Elems[1].Text
	return filepath.Join(dir, "dump.rdb")
}

// run runs evald and returns what it prints on both channels.
func run(t testing.TB, bin string, args ...string) (stdout, stderr string, ok bool) {
	t.Helper()
	var out, errs bytes.Buffer
	cmd := exec.Command(bin, args...)
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	if strings.Contains(errs.String(), "panic") {
		t.Fatalf("evald %q: %s", args, &errs)
	}
	return out.String(), errs.String(), err == nil
}

// succeed runs evald and returns its output.
func succeed(t testing.TB, bin string, args ...string) string {
	t.Helper()
	out, errs, ok := run(t, bin, args...)
	if !ok || errs != "" {
		t.Fatalf("evald %q: %s%s", args, out, errs)
	}
	return out
}

// refused runs evald, which must fail with one line that holds all of want.
func refused(t testing.TB, bin string, want []string, args ...string) {
	t.Helper()
	out, errs, ok := run(t, bin, args...)
	if ok || strings.Count(errs, "\n") != 1 || !strings.HasPrefix(errs, "evald: "+args[0]+": ") {
		t.Fatalf("evald %q: %s%s", args, out, errs)
	}
	for _, w := range want {
		if !strings.Contains(errs, w) {
			t.Errorf("evald %q: %swant %q in it", args, errs, w)
		}
	}
}

// TestFiles goes the whole way round: Redis, its file, evald, a file of evald, Redis; and the same through live copies.
func TestFiles(t *testing.T) {
	redis := startRedis(t)
	bin := proctest.Build(t)
	fill(redis, 1)
	want := redis.state()
	dump := redis.save()

	if out := succeed(t, bin, "import", dump, "--check"); !strings.Contains(out, "is intact: ") {
		t.Error(out)
	}
	evald := startEvald(t, bin)
	succeed(t, bin, "import", dump, "--to", evald.Addr)
	if got := evald.state(); got != want {
		t.Fatalf("imported from a file:\n%.3000s\nwant\n%.3000s", got, want)
	}
	if got := evald.Do("FCALL two 0").Text; got != "from two" {
		t.Errorf("the function says %q", got)
	}

	file := filepath.Join(t.TempDir(), "out.rdb")
	out := succeed(t, bin, "export", "--rdb", file, "--addr", evald.Addr)
	if !strings.Contains(out, "RDB version 10") {
		t.Error(out)
	}
	loaded := startRedis(t, "--dir", filepath.Dir(file), "--dbfilename", "out.rdb")
	if got := loaded.state(); got != want {
		t.Fatalf("exported and loaded:\n%.3000s\nwant\n%.3000s", got, want)
	}
	if _, errs, ok := run(t, bin, "export", "--rdb", file, "--addr", evald.Addr); ok || !strings.Contains(errs, "already exists") {
		t.Errorf("export over a file: %s", errs)
	}
	if left, _ := filepath.Glob(filepath.Join(filepath.Dir(file), "*.part")); len(left) > 0 {
		t.Errorf("left behind: %q", left)
	}

	live := startEvald(t, bin)
	succeed(t, bin, "import", "--from", "redis://"+redis.Addr, "--to", live.Addr)
	if got := live.state(); got != want {
		t.Fatalf("copied live:\n%.3000s\nwant\n%.3000s", got, want)
	}
	back := startRedis(t)
	succeed(t, bin, "import", "--from", live.Addr, "--to", "redis://"+back.Addr+"/")
	if got := back.state(); got != want {
		t.Fatalf("copied back live:\n%.3000s\nwant\n%.3000s", got, want)
	}
}

// TestExpiringFields: hashes whose fields expire need a newer file, which Redis 7.0 refuses and evald reads.
func TestExpiringFields(t *testing.T) {
	bin := proctest.Build(t)
	evald := startEvald(t, bin)
	at := strconv.FormatInt(time.Now().Add(time.Hour).UnixMilli(), 10)
	for _, n := range []int{2, 2000} {
		key := strconv.Itoa(n)
		for i := range n {
			evald.Do("HSET", key, strconv.Itoa(i), "v")
		}
		evald.Do("HPEXPIREAT", key, at, "FIELDS", "1", "1")
	}
	file := filepath.Join(t.TempDir(), "out.rdb")
	if out := succeed(t, bin, "export", "--rdb", file, "--addr", evald.Addr); !strings.Contains(out, "RDB version 12") {
		t.Error(out)
	}
	again := startEvald(t, bin)
	succeed(t, bin, "import", file, "--to", again.Addr)
	if evald.Do("DEBUG DIGEST").Text != again.Do("DEBUG DIGEST").Text {
		t.Error("the copies differ")
	}
	for _, key := range []string{"2", "2000"} {
		if got := proctest.Text(again.Do("HPEXPIRETIME", key, "FIELDS", "2", "0", "1")); got != "[-1 "+at+"]" {
			t.Errorf("fields of %s expire at %s", key, got)
		}
	}
	redis := startRedis(t)
	refused(t, bin, []string{`such as key "2`, "a hash with field TTLs", "version or checksum are wrong", "nothing was written"},
		"import", file, "--to", redis.Addr)
}

func TestOptions(t *testing.T) {
	redis := startRedis(t)
	bin := proctest.Build(t)
	redis.Do("CONFIG SET requirepass p@ss:word")
	redis.Do("AUTH p@ss:word")
	redis.Do("FUNCTION LOAD", fmt.Sprintf(library, "one", "one", "one"))
	redis.Do("SET a 0")
	redis.Do("SELECT 3")
	redis.Do("SET a 3")
	redis.Do("SET gone x PX 1")
	dump := redis.save()
	evald := startEvald(t, bin)

	refused(t, bin, []string{"NOAUTH", "nothing was written"}, "import", "--from", redis.Addr, "--to", evald.Addr)
	refused(t, bin, []string{"log in to", "WRONGPASS"}, "import", "--from", "redis://:wrong@"+redis.Addr, "--to", evald.Addr)
	url := "redis://default:p%40ss%3Aword@" + redis.Addr
	refused(t, bin, []string{"the same server"}, "import", "--from", url, "--to", url)
	refused(t, bin, []string{"--from names database 1, --db 3"}, "import", "--from", url+"/1", "--to", evald.Addr, "--db", "3")

	if out := succeed(t, bin, "import", "--from", url+"/3", "--to", evald.Addr); out != "1 keys written\n" {
		t.Error(out)
	}
	evald.Do("SELECT 3")
	if got := evald.Do("GET a").Text; got != "3" {
		t.Errorf("database 3 has %q", got)
	}
	if got := len(evald.Do("FUNCTION LIST").Elems); got != 0 {
		t.Errorf("%d libraries came with one database", got)
	}
	evald.Do("SET a mine")
	refused(t, bin, []string{"holds 1 keys in database 3", "nothing was written"}, "import", "--from", url, "--to", evald.Addr)
	// Flags stand behind the file as before it.
	refused(t, bin, []string{`refused key "a" of database 3`, "BUSYKEY", "1 keys were written"}, "import", dump, "--to", evald.Addr)
	refused(t, bin, []string{"already exists", "--replace", "0 keys were written"}, "import", dump, "--to", evald.Addr)
	if got := evald.Do("GET a").Text; got != "mine" {
		t.Errorf("overwritten without being asked: %q", got)
	}
	out := succeed(t, bin, "import", "--replace", dump, "--to", evald.Addr)
	if !strings.HasPrefix(out, "2 keys and 1 function libraries written") {
		t.Error(out)
	}
	if got := evald.Do("GET a").Text; got != "3" {
		t.Errorf("not overwritten: %q", got)
	}
	out = succeed(t, bin, "import", dump, "--db", "0", "--replace", "--to", evald.Addr)
	if !strings.HasPrefix(out, "1 keys and 0 function libraries") {
		t.Error(out)
	}

	few := startRedis(t, "--databases", "2")
	refused(t, bin, []string{"refused database 3", "1 keys were written"}, "import", dump, "--to", few.Addr)
	refused(t, bin, []string{"takes either"}, "import", "--to", few.Addr)
	refused(t, bin, []string{"takes either"}, "import", dump, "--from", few.Addr)
	refused(t, bin, []string{"no such file"}, "import", "none.rdb", "--to", few.Addr)
	refused(t, bin, []string{"is a directory"}, "import", filepath.Dir(dump), "--to", few.Addr)
	refused(t, bin, []string{"refused"}, "import", dump, "--to", "127.0.0.1:1")
	refused(t, bin, []string{"URL of the form"}, "import", dump, "--to", "http://x")
	refused(t, bin, []string{"not a database number"}, "import", "--from", "redis://x/y")
}

// TestDamaged: a damaged file changes nothing, wherever the damage is.
func TestDamaged(t *testing.T) {
	redis := startRedis(t)
	bin := proctest.Build(t)
	redis.Do("SET k", strings.Repeat("v", 100))
	redis.Do("RPUSH l a b c")
	b, err := os.ReadFile(redis.save())
	if err != nil {
		t.Fatal(err)
	}
	evald := startEvald(t, bin)
	path := filepath.Join(t.TempDir(), "damaged.rdb")
	for i := 0; i < len(b); i += len(b)/12 + 1 {
		flipped := bytes.Clone(b)
		flipped[i] ^= 0x10
		for _, damaged := range [][]byte{b[:i], flipped} {
			if err := os.WriteFile(path, damaged, 0o600); err != nil {
				t.Fatal(err)
			}
			refused(t, bin, []string{path, "nothing was written"}, "import", path, "--to", evald.Addr)
			refused(t, bin, []string{path}, "import", path, "--check")
		}
	}
	if n := evald.Int("DBSIZE"); n != 0 {
		t.Errorf("%d keys came from damaged files", n)
	}

	// Without a checksum only the value itself tells.
	hostile := "REDIS0010\xfe\x00\x00\x01k\x01v\x10\x01h\x03abc\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	if err := os.WriteFile(path, []byte(hostile), 0o600); err != nil {
		t.Fatal(err)
	}
	refused(t, bin, []string{`key "h" of database 0`, "bad data format"}, "import", path, "--check")
	refused(t, bin, []string{`key "h" of database 0`, "bad data format", "nothing was written"}, "import", path, "--to", evald.Addr)
	if n := evald.Int("DBSIZE"); n != 0 {
		t.Errorf("%d keys came from a hostile file", n)
	}
}
