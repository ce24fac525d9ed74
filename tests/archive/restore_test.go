package archive

import (
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

const library = `#!lua name=shop
local remind = redis.register_timer{name = 'remind', callback = function(e) redis.call('SET', e.key, 'fired') end}
redis.register_function('order', function(keys) remind.after(keys[1], 3600000) return redis.call('INCR', keys[1]) end)
redis.register_function('due', function(keys) return remind.due(keys[1]) end)`

func snapshot(root string) map[string]string {
	files := map[string]string{}
	filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if data, err := os.ReadFile(path); err == nil {
			files[path] = string(data)
		}
		return nil
	})
	return files
}

// TestUndoAFlush follows docs/operate/archive.md.
func TestUndoAFlush(t *testing.T) {
	t.Parallel()
	bin, root, dir := build(t), t.TempDir(), t.TempDir()
	url := "file://" + root
	live := serve(t, bin, dir, "archive-url="+url, "enable-protected-configs=yes")
	want(t, live.Addr, "immutable", "CONFIG", "SET", "archive-url", "file://"+t.TempDir())
	want(t, live.Addr, "immutable", "CONFIG", "SET", "archive-retention", "1")
	archived(t, live.Addr)
	want(t, live.Addr, "OK", "ACL", "SETUSER", "ann", "on", ">pw", "~*", "+@all")
	want(t, live.Addr, "shop", "FUNCTION", "LOAD", library)
	want(t, live.Addr, "ERR", "FUNCTION", "LOAD", "#!lua name=broken\n(")
	want(t, live.Addr, "^1$", "FCALL", "order@id-1", "1", "order:1")
	want(t, live.Addr, "OK", "MSET", "user:1", "old", "user:2", "old", "other", "old")
	want(t, live.Addr, "OK", "SET", "user:3", "old", "EX", "3600")
	want(t, live.Addr, "5000", "EVAL", "for i = 1, 5000 do redis.call('HSET', KEYS[1], i, i) end return 5000", "1", "user:big")
	want(t, live.Addr, "1", "BF.ADD", "user:filter", "x")
	want(t, live.Addr, "OK", "SWAPDB", "1", "2")
	ann := proctest.Dial(t, live.Addr)
	ann.Do("AUTH ann pw")
	ann.Do("CLIENT SETNAME deploy")
	ann.Do("FLUSHALL")
	ann.Do("FUNCTION FLUSH")
	ann.Do("EVAL", "return redis.call('FLUSHDB')", "0")
	want(t, live.Addr, "OK", "SET", "user:1", "new")
	archived(t, live.Addr)

	list := proctest.Tool(t, bin, `(?s)restorable.*name=shop.*SWAPDB 1 2.*FLUSHALL.*FUNCTION FLUSH.*FLUSHDB" +db=0 user="ann"`,
		"restore", "--from", url, "--list")
	flush := regexp.MustCompile(`(\S+) +"FLUSHALL" +db=0 user="ann" client=127.0.0.1:\d+ name="deploy"`).FindStringSubmatch(list)
	if flush == nil || strings.Contains(list, "broken") || !regexp.MustCompile(`FLUSHALL.*ann.*`+flush[1]).MatchString(live.Log()) {
		t.Fatalf("%s\n%s", list, live.Log())
	}
	restored := t.TempDir()
	proctest.Tool(t, bin, "(?s)checkpoint.*commits.*7 keys.*restored the state at "+flush[1],
		"restore", "--from", url, "--until", flush[1], "--dir", restored)
	proctest.Tool(t, bin, "!evald: .*holds a store", "restore", "--from", url, "--dir", restored)

	proctest.Tool(t, bin, "!evald: .*add --missing", "import", restored, "--to", live.Addr)
	proctest.Tool(t, bin, "^warning: waiting timer jobs.* has 1\\..*\n4 keys and 0 function libraries.* 1 existing",
		"import", restored, "--to", live.Addr, "--missing", "--match", "user:*")
	want(t, live.Addr, `^\[new old old \]$`, "MGET", "user:1", "user:2", "user:3", "other")
	want(t, live.Addr, `^3[56]\d\d$`, "TTL", "user:3")
	want(t, live.Addr, "5000", "HLEN", "user:big")
	want(t, live.Addr, "1", "BF.EXISTS", "user:filter", "x")

	// The restored server has the same configuration as the original.
	shutDown(live)
	before := snapshot(root)
	second := serve(t, bin, restored, "archive-url="+url)
	want(t, second.Addr, "^1$", "FCALL", "order@id-1", "1", "order:1")
	want(t, second.Addr, `^\d{13}$`, "FCALL", "due", "1", "order:1")
	want(t, second.Addr, "OK", "AUTH", "ann", "pw")
	want(t, second.Addr, "^2$", "FCALL", "order", "1", "order:1")
	archived(t, second.Addr)
	after := snapshot(root)
	maps.DeleteFunc(after, func(name, _ string) bool { return before[name] == "" })
	if !maps.Equal(before, after) {
		t.Error("the restored server has changed the history that it came from")
	}
	proctest.Tool(t, bin, "7 keys", "restore", "--from", url, "--dir", t.TempDir())
	proctest.Tool(t, bin, "7 keys", "restore", "--from", url, "--until", flush[1], "--dir", t.TempDir())

	// Both run, as in a drill.
	live = serve(t, bin, dir, "archive-url="+url)
	archived(t, live.Addr)
	both := archived(t, second.Addr)
	archived(t, live.Addr)
	proctest.Tool(t, bin, "!evald: .*several histories", "restore", "--from", url, "--until", both, "--dir", t.TempDir())
	proctest.Tool(t, bin, "5 keys", "restore", "--from", url, "--history", info(live.Addr)["archive_history"], "--dir", t.TempDir())
	proctest.Tool(t, bin, "(?s)not copied: waiting jobs.*\n1 keys written, 0 existing",
		"import", "--from", second.Addr, "--to", live.Addr, "--missing", "--match", "oth*")
	proctest.Tool(t, bin, "\n1 keys written, 6 existing", "import", "--from", second.Addr, "--to", live.Addr, "--missing")
	want(t, live.Addr, "new", "GET", "user:1")

	empty := serve(t, bin, t.TempDir(), "archive-url="+url)
	proctest.Await(t, "a refusal", func() bool { return strings.HasPrefix(info(empty.Addr)["archive_last_error"], "foreign archive") })
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	bin, root, dir, to := build(t), t.TempDir(), t.TempDir(), t.TempDir()
	url := "file://" + root
	restore := func(pattern string, args ...string) {
		t.Helper()
		proctest.Tool(t, bin, pattern, append([]string{"restore", "--from", url, "--dir", to}, args...)...)
	}
	serveWith := func(pattern string, args ...string) {
		t.Helper()
		proctest.Tool(t, bin, pattern, append([]string{"serve", "--addr", "127.0.0.1:" + proctest.FreePort(t), "--dir", dir}, args...)...)
	}
	restore("!evald: .*foreign archive")
	serveWith("!evald: .*outside the data directory", "--set", "archive-url=file://"+dir+"/archive")
	serveWith("!evald: .*nothing to archive", "--in-memory", "--set", "archive-url="+url)
	serveWith("!evald: .*archive-s3-endpoint", "--set", "archive-url=s3://bucket")

	p := serve(t, bin, dir, "archive-url="+url)
	var instants []string
	for i := range 3 {
		instants = append(instants, archived(t, p.Addr))
		want(t, p.Addr, "OK", "SET", fmt.Sprint(i), "v")
	}
	shutDown(p)
	proctest.Tool(t, bin, "3 keys", "restore", "--from", url, "--dir", t.TempDir()) // the shutdown has archived the last one
	restore("!evald: .*outside the restorable range.* between", "--until", "2001-01-01T00:00:00Z")
	restore("!evald: .*outside the restorable range", "--until", "2201-01-01T00:00:00+02:00")
	restore("!evald: .*RFC 3339", "--until", "yesterday")
	restore("!evald: .*no history", "--history", "x")
	proctest.Tool(t, bin, "!evald: .*--until is for an archive", "restore", "--from", dir, "--dir", to, "--until", instants[0])

	segments, _ := filepath.Glob(root + "/data/*/commits/*")
	middle := segments[len(segments)-2]
	data, _ := os.ReadFile(middle)
	data[len(data)-10] ^= 1
	os.WriteFile(middle, data, 0o600)
	out := proctest.Tool(t, bin, "!evald: .*corrupt archive.*"+filepath.Base(middle)+".*checksum.*use --until",
		"restore", "--from", url, "--dir", to)
	intact := regexp.MustCompile(`--until (\S+)`).FindStringSubmatch(out)[1]
	proctest.Tool(t, bin, " 1 keys", "restore", "--from", url, "--dir", t.TempDir(), "--until", intact)
	proctest.Tool(t, bin, " 1 keys", "restore", "--from", root, "--dir", t.TempDir(), "--until", intact) // a plain path
	os.Remove(middle)
	restore("!evald: .*gap in the archive.*use --until")
	restore("gap", "--list")
	if left, _ := os.ReadDir(to); len(left) > 0 {
		t.Errorf("a refused restore has left %v", left)
	}
	restore(" 0 keys", "--until", instants[0])
}

func TestFlushBeforeACrashIsListedOnce(t *testing.T) {
	t.Parallel()
	bin, url, dir := build(t), "file://"+t.TempDir(), t.TempDir()
	p := serve(t, bin, dir, "archive-url="+url, "appendfsync=always")
	want(t, p.Addr, "OK", "SET", "k", "v")
	archived(t, p.Addr)
	want(t, p.Addr, "OK", "FLUSHALL")
	p.Kill()
	archived(t, serve(t, bin, dir, "archive-url="+url).Addr)
	list := proctest.Tool(t, bin, "FLUSHALL", "restore", "--from", url, "--list")
	flushes := regexp.MustCompile(`(\S+) +"FLUSHALL`).FindAllStringSubmatch(list, -1)
	if len(flushes) != 1 {
		t.Fatal(list)
	}
	proctest.Tool(t, bin, " 1 keys", "restore", "--from", url, "--until", flushes[0][1], "--dir", t.TempDir())
}

func TestDamagedCheckpointFallsBackToAnOlderOne(t *testing.T) {
	t.Parallel()
	bin, root := build(t), t.TempDir()
	p := serve(t, bin, t.TempDir(), "archive-url=file://"+root, "archive-checkpoint-interval=1")
	archived(t, p.Addr)
	want(t, p.Addr, "OK", "SET", "k", "v")
	proctest.Await(t, "a second checkpoint", func() bool { return strings.Count(p.Log(), "Archived a checkpoint") >= 2 })
	shutDown(p)
	parts, _ := filepath.Glob(root + "/data/*/parts/*")
	os.Remove(parts[len(parts)-1])
	proctest.Tool(t, bin, "(?s)using another checkpoint.*is missing.* 1 keys", "restore", "--from", "file://"+root, "--dir", t.TempDir())
}

// TestRestoreRepeatsTruncatedResponses serves an archive as a bucket that cuts off its first four responses for each object.
// That is more than the S3 client repeats by itself.
func TestRestoreRepeatsTruncatedResponses(t *testing.T) {
	t.Parallel()
	const root = "testdata/format-1/"
	var served sync.Map
	s3 := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if query := r.URL.Query(); query.Has("prefix") {
			entries, _ := os.ReadDir(root + strings.TrimPrefix(query.Get("prefix"), "p/"))
			fmt.Fprint(w, "<ListBucketResult>")
			for _, e := range entries {
				fmt.Fprintf(w, "<Contents><Key>%s</Key></Contents>", query.Get("prefix")+e.Name())
			}
			fmt.Fprint(w, "</ListBucketResult>")
			return
		}
		data, err := os.ReadFile(root + strings.TrimPrefix(r.URL.Path, "/backups/p/"))
		if err != nil {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Last-Modified", "Sun, 01 Mar 2026 12:00:00 GMT")
		w.Header().Set("Content-Length", fmt.Sprint(len(data)))
		if count, _ := served.LoadOrStore(r.URL.Path, new(atomic.Int32)); count.(*atomic.Int32).Add(1) <= 4 {
			data = data[:len(data)/2]
		}
		w.Write(data)
	}))
	defer s3.Close()
	proctest.Tool(t, build(t), "(?s)warning: retrying.* 1 keys.*restored the state",
		"restore", "--from", "s3://backups/p", "--config", writeConfig(t, s3Settings(s3.URL, "p")), "--dir", t.TempDir())
}

// TestFormat1 restores an archive of format 1 with rows of store format 6, which every later release must read.
func TestFormat1(t *testing.T) {
	t.Parallel()
	bin, dir := build(t), t.TempDir()
	root, _ := filepath.Abs("testdata/format-1")
	proctest.Tool(t, bin, " 1 keys", "restore", "--from", "file://"+root, "--dir", t.TempDir())
	list := proctest.Tool(t, bin, "FLUSHALL", "restore", "--from", "file://"+root, "--list")
	until := regexp.MustCompile(`(\S+) +"FLUSHALL"`).FindStringSubmatch(list)[1]
	proctest.Tool(t, bin, " 2 keys", "restore", "--from", "file://"+root, "--until", until, "--dir", dir)
	p := serve(t, bin, dir)
	want(t, p.Addr, "^hello$", "GET", "greeting")
	want(t, p.Addr, "^600$", "HGET", "big", "600")
	want(t, p.Addr, "^1$", "FCALL", "one", "0")
}
