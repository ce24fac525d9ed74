package server

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/testwait"
)

// restarted starts a server on the rows that m has committed.
func restarted(t *testing.T, m *memoryStore, change func(*Options)) *wire {
	next := newMemoryStore()
	next.auto, next.load, next.rows = true, m.rows, maps.Clone(m.rows)
	s := startServer(t, func(o *Options) {
		o.OpenStore = func(string, string) (Store, error) { return next, nil }
		if change != nil {
			change(o)
		}
	})
	w := newWire(t, s.Dial())
	for strings.HasPrefix(w.do("PING"), "-LOADING") {
	}
	m.rows = next.rows
	return w
}

func TestRewriteWithoutAFileKeepsWhatWasSet(t *testing.T) {
	m := newMemoryStore()
	m.auto = true
	w := restarted(t, m, nil)
	for _, set := range []string{"maxmemory-samples 7", "save '60 1'", "latency-monitor-threshold 5", "notify-keyspace-events KEA", "hz 20"} {
		if got := w.do("CONFIG SET " + set); got != "OK" {
			t.Fatal(set, got)
		}
	}
	if got := w.do("CONFIG REWRITE"); got != "OK" {
		t.Fatal(got)
	}
	w.do("CONFIG SET maxmemory-samples 9") // not written any more

	want := func(w *wire, name, value string) {
		t.Helper()
		if got := w.do("CONFIG GET " + name); !strings.Contains(got, value) {
			t.Errorf("%s is %q, want %s", name, got, value)
		}
	}
	w = restarted(t, m, func(o *Options) { o.Config = map[string]string{"hz": "30"} })
	want(w, "maxmemory-samples", "7")
	want(w, "save", "60 1")
	want(w, "notify-keyspace-events", "AKE")
	want(w, "hz", "30") // what is given at start wins
	w.do("CONFIG SET save ''")
	w.do("CONFIG REWRITE")

	w = restarted(t, m, nil)
	want(w, "maxmemory-samples", "7")
	if got := w.do("CONFIG GET save"); strings.Contains(got, "60 1") {
		t.Error(got)
	}
	want(w, "hz", "10") // and was no change when the second rewrite came

	m.rows["Pno-such-parameter"], m.rows["Phz"] = "1", "many"
	w = restarted(t, m, nil) // another version's rows do not keep it from starting
	want(w, "hz", "10")
	want(w, "maxmemory-samples", "7")
}

func TestSlowCommitsAreLatencyEvents(t *testing.T) {
	for policy, event := range map[string]string{"always": "aof-fsync-always", "no": "aof-write"} {
		m := newMemoryStore()
		m.auto, m.slowest = true, 30*time.Millisecond
		w := restarted(t, m, func(o *Options) {
			o.Config = map[string]string{"latency-monitor-threshold": "10", "appendfsync": policy}
			open := o.OpenStore
			o.OpenStore = func(dir, fsync string) (Store, error) {
				s, err := open(dir, fsync)
				s.(*memoryStore).slowest = m.slowest
				return s, err
			}
		})
		if !testwait.Until(func() bool { return strings.Contains(w.do("LATENCY LATEST"), event) }) {
			t.Fatalf("%s: %s", policy, w.do("LATENCY LATEST"))
		}
	}
}

func (w *wire) infoHas(lines ...string) {
	w.t.Helper()
	info := w.do("INFO persistence")
	for _, line := range lines {
		if !strings.Contains(info, line+"\\r\\n") {
			w.t.Errorf("no %s in %s", line, info)
		}
	}
}

// untilSaved waits for the end of BGSAVE.
func (w *wire) untilSaved() {
	if !testwait.Until(func() bool { return !strings.Contains(w.do("INFO persistence"), "rdb_bgsave_in_progress:1") }) {
		w.t.Fatal("BGSAVE does not end")
	}
}

func TestSavesMakeCopies(t *testing.T) {
	m, dir := newMemoryStore(), t.TempDir()
	m.auto = true
	at := int64(1_800_000_000_000_000)
	w, store := savingServer(t, m, func(o *Options) {
		o.Dir, o.Clock = dir, func() int64 { return atomic.LoadInt64(&at) }
	})
	w.do("SET k v")
	atomic.AddInt64(&at, 5e6)
	w.infoHas("rdb_saves:0", "rdb_changes_since_last_save:1", "rdb_last_bgsave_time_sec:-1")
	for _, c := range []struct{ line, reply string }{{"SAVE", "OK"}, {"BGSAVE", "Background saving started"}, {"BGSAVE SCHEDULE", "Background saving started"},
		{"BGREWRITEAOF", "Background append only file rewriting started"}, {"BGSAVE now", "-ERR syntax error"}} {
		if got := w.do(c.line); got != c.reply {
			t.Errorf("%s: %s", c.line, got)
		}
		w.untilSaved()
	}
	w.infoHas("rdb_saves:3", "rdb_bgsave_in_progress:0", "rdb_last_bgsave_status:ok", "rdb_changes_since_last_save:0", "rdb_last_save_time:1800000005", "rdb_last_bgsave_time_sec:0")
	if got := w.do("LASTSAVE"); got != "1800000005" {
		t.Error(got)
	}
	w.do("CONFIG SET backup-keep 3")
	w.do("SAVE")
	one := savedCopy{filepath.Join(dir, "backup"), 1, 5} // the key, and the rows of the clock, the origin, the format and recognition
	three := one
	three.keep = 3
	if got := store.saved(); !slices.Equal(got, []savedCopy{one, one, one, three}) {
		t.Errorf("the store was asked for %+v", got)
	}
	w.do("CONFIG RESETSTAT")
	w.infoHas("rdb_saves:0")
}

// savingServer is restarted, and returns the store of the new server too.
func savingServer(t *testing.T, m *memoryStore, change func(*Options)) (w *wire, store *memoryStore) {
	w = restarted(t, m, func(o *Options) {
		change(o)
		open := o.OpenStore
		o.OpenStore = func(dir, fsync string) (Store, error) {
			s, err := open(dir, fsync)
			store = s.(*memoryStore)
			return s, err
		}
	})
	return w, store
}

// TestSavesGoOnBesideTheLoop: the loop answers while a copy is made, a second save is refused, and EXEC stays one unit.
func TestSavesGoOnBesideTheLoop(t *testing.T) {
	m := newMemoryStore()
	m.auto = true
	w, store := savingServer(t, m, func(*Options) {})
	store.copying = make(chan bool)
	for _, line := range []string{"MULTI", "SET a 1", "BGSAVE", "BGSAVE", "SET b 1"} {
		w.do(line)
	}
	if got := w.do("EXEC"); got != "[OK Background saving started -ERR Background save already in progress OK]" {
		t.Error(got)
	}
	if n := len(store.commits); n != 1 {
		t.Errorf("the transaction was committed in %d turns", n)
	}
	w.infoHas("rdb_bgsave_in_progress:1")
	for _, line := range []string{"SAVE", "BGSAVE", "BGSAVE SCHEDULE"} {
		if got := w.do(line); got != "-ERR Background save already in progress" {
			t.Errorf("%s: %s", line, got)
		}
	}
	store.copying <- true
	w.untilSaved()
	if got := store.saved(); len(got) != 1 || got[0].rows != 6 {
		t.Errorf("the store was asked for %+v", got)
	}

	saved := w.do("LASTSAVE")
	w.do("SET c 1")
	if got := w.do("BGSAVE"); got != "Background saving started" {
		t.Error(got)
	}
	close(store.copying)
	w.untilSaved()
	w.infoHas("rdb_last_bgsave_status:err", "rdb_changes_since_last_save:1", "rdb_saves:1")
	if got := w.do("SAVE"); got != "-ERR no copy today" {
		t.Error(got)
	}
	if got := w.do("LASTSAVE"); got != saved {
		t.Error("a failed save counts as one")
	}
	if got := w.do("GET c"); got != `"1"` {
		t.Error(got)
	}
}
