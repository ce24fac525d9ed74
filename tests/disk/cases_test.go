package disk

// Single situations, each of which once needed a larger disk.

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

var everyCase = flag.Bool("every-case", false, "try every way out of every kind of full disk")

const (
	onlyDelete    = "return redis.call('DEL', KEYS[1])"
	onlyAdd       = "return redis.call('SET', KEYS[1], ARGV[1])"
	deleteThenAdd = "redis.call('DEL', KEYS[1]) return redis.call('SET', KEYS[2], ARGV[1])"
)

// fill writes until the disk is full, and returns the keys.
func (s *service) fill() (keys []string) {
	s.t.Helper()
	s.untilFull(func() bool {
		key, value := nth("key:", len(keys))
		r := s.do("SET", key, value)
		if r.err == nil {
			keys = append(keys, key)
		} else if !r.refused() {
			s.t.Fatalf("SET %s: %v", key, r.err)
		}
		return r.err == nil
	})
	return keys
}

// fillFromOutside writes 12 MB, and lets another program take all but 512 KB of the rest of each disk. It returns the keys.
func (s *service) fillFromOutside() (keys []string) {
	s.t.Helper()
	s.write("key:", 12*mb)
	for n := range 12 * mb / valueBytes {
		keys = append(keys, fmt.Sprint("key:", n))
	}
	if s.group != nil {
		s.group.AwaitWhole(s.t)
	}
	s.restart(syscall.SIGTERM, s.all()...) // no flush is pending, which would take the ballast's space
	hasBallast := func(dir string) bool {
		info, err := os.Stat(dir + "/store/ballast")
		return err == nil && info.Size() >= mb
	}
	for _, dir := range s.dirs {
		s.within(replyTime, "the ballast", func() bool { return hasBallast(dir) })
		proctest.FillDisk(s.t, dir)
	}
	s.within(replyTime, "a refused write", func() bool {
		for _, dir := range s.dirs { // a node can remove old tables and log files after its start
			var fs syscall.Statfs_t
			if syscall.Statfs(dir, &fs) == nil && int(fs.Bavail)*int(fs.Bsize) > 4*mb && hasBallast(dir) {
				proctest.FillDisk(s.t, dir)
			}
		}
		return s.do("SET", keys[len(keys)-1], "v").refused()
	})
	// A compaction that was admitted before the disk filled can take the ballast's space, until it fails.
	for i := range s.nodes {
		s.within(replyTime, "the end of the compaction", func() bool {
			if s.group == nil {
				return strings.Contains(s.must("INFO", "persistence").String(), "store_compacting:0")
			}
			info, err := s.group.Do(i, "INFO", "persistence")
			return err == nil && strings.Contains(info, "store_compacting:0")
		})
	}
	return keys
}

func TestFlushAllFreesSpace(t *testing.T) {
	t.Parallel()
	s := serve(t, build(t), []int{100 * mb})
	for range 4 {
		s.write("key:", 50*mb)
		s.must("FLUSHALL")
	}
}

func TestWaysOutOfAFullDisk(t *testing.T) {
	t.Parallel()
	each := func(command string, args ...string) func(*service, []string) {
		return func(s *service, keys []string) {
			for _, key := range keys {
				s.must(append([]string{command, key}, args...)...)
			}
		}
	}
	ways := map[string]func(s *service, keys []string){
		"DEL":      each("DEL"),
		"UNLINK":   each("UNLINK"),
		"expiry":   each("PEXPIRE", "100"),
		"FLUSHALL": func(s *service, _ []string) { s.must("FLUSHALL") },
		"eviction": func(s *service, _ []string) {
			s.must("CONFIG", "SET", "maxmemory-policy", "allkeys-random", "maxmemory", "1")
			s.within(recoveryTime, "evictions", func() bool { return s.must("DBSIZE").Integer() == 0 })
			s.must("CONFIG", "SET", "maxmemory", "0")
		},
	}
	type fullDisk struct {
		way              string
		nodes            int
		outside, restart bool // another program has filled the disks; the nodes are restarted while they are full
	}
	cases := []fullDisk{{"DEL", 1, false, true}, {"UNLINK", 1, true, false}, {"FLUSHALL", 1, true, true}, {"expiry", 1, true, false},
		{"eviction", 1, false, false}, {"DEL", 3, true, true}, {"FLUSHALL", 3, false, false}}
	if *everyCase {
		cases = nil
		for way := range ways {
			for i := range 8 {
				cases = append(cases, fullDisk{way, 1 + i&2, i&1 != 0, i&4 != 0})
			}
		}
	}
	bin := build(t)
	for _, c := range cases {
		t.Run(fmt.Sprintf("%s/nodes=%d,outside=%v,restart=%v", c.way, c.nodes, c.outside, c.restart), func(t *testing.T) {
			t.Parallel()
			s := serve(t, bin, []int{32 * mb, 32 * mb, 32 * mb}[:c.nodes])
			fill := s.fill
			if c.outside {
				fill = s.fillFromOutside
			}
			keys := fill()
			if c.outside && c.nodes == 1 && !strings.Contains(s.must("INFO", "persistence").String(), "aof_last_write_status:err") {
				t.Error("INFO does not report that writes are refused")
			}
			if c.restart {
				s.restart(syscall.SIGTERM, s.all()...)
			}
			key, value := nth("key:", 0)
			s.want(value, "GET", key)
			s.want(strconv.Itoa(len(keys)), "DBSIZE")
			ways[c.way](s, keys)
			s.within(recoveryTime, "an empty database", func() bool { return s.must("DBSIZE").Integer() == 0 })
			s.write("after:", 2*mb)
			s.restart(syscall.SIGKILL, s.all()...)
			s.want(strconv.Itoa(2*mb/valueBytes), "DBSIZE")
		})
	}
}

// A write that fits into the WAL, but not into the tables as well, would keep the store from being opened.
func TestWriteLargerThanTheRoom(t *testing.T) {
	t.Parallel()
	s, large := serve(t, build(t), []int{80 * mb}), noise()[:28*mb]
	s.must("SET", "key", "old")
	s.must("SET", "other", "old")
	free := proctest.LeaveFree(t, s.dirs[0], 38*mb)
	s.restart(syscall.SIGTERM, 0) // it measures the disk
	needs := regexp.MustCompile(`MISCONF .* this write of 2[89] MB needs (\d+) MB more free space`)
	needed := 0
	for _, commands := range [][][]string{
		{{"SET", "key", large}},
		{{"MULTI"}, {"DEL", "other"}, {"SET", "key", large}, {"EXEC"}},
		{{"EVAL", onlyAdd, "1", "key", large}},
		{{"EVAL", deleteThenAdd, "2", "other", "key", large}},
		{{"EVAL", "return redis.call('SET', 'key', ARGV[1])", "0", large}},
	} {
		got := outcome(s.pipeline(commands...)).String()
		match := needs.FindStringSubmatch(got)
		if match == nil {
			t.Fatalf("%s = %q, want an error with the needed space", brief(commands[0]), got)
		}
		needed, _ = strconv.Atoi(match[1])
		s.want("[old old]", "MGET", "key", "other")
	}
	s.must("SET", "small", "new")
	s.restart(syscall.SIGTERM, 0)
	s.want("[old old new]", "MGET", "key", "other", "small")

	// The space that the error asks for is enough.
	free()
	proctest.LeaveFree(t, s.dirs[0], (38+needed)*mb)
	s.restart(syscall.SIGTERM, 0)
	s.must("SET", "key", large)
	s.restart(syscall.SIGTERM, 0)
	s.want(large, "GET", "key")
}

func TestScriptsAndTransactionsOnAFullDisk(t *testing.T) {
	t.Parallel()
	s := serve(t, build(t), []int{32 * mb})
	keys := s.fillFromOutside()
	s.want("1", "EVAL", onlyDelete, "1", keys[0])
	s.want("1", "EVAL", "#!lua flags=allow-oom\n"+onlyDelete, "1", keys[1])
	if got := outcome(s.pipeline([]string{"MULTI"}, []string{"DEL", keys[2]}, []string{"EXEC"})); got.String() != "[1]" {
		t.Errorf("a transaction that deletes = %v, want [1]", got)
	}
	for _, commands := range [][][]string{
		{{"EVAL", deleteThenAdd, "2", keys[3], "new", "v"}},
		{{"EVAL", "redis.call('DEL', KEYS[1]) redis.pcall('SET', KEYS[2], 'v') return 1", "2", keys[3], "new"}},
		{{"MULTI"}, {"DEL", keys[3]}, {"SET", "new", "v"}, {"EXEC"}},
	} {
		if got := outcome(s.pipeline(commands...)); !got.refused() {
			t.Errorf("%s = %v, want MISCONF", brief(commands[0]), got)
		}
		s.want("1", "EXISTS", keys[3])
		s.want("0", "EXISTS", "new")
	}
	s.restart(syscall.SIGKILL, 0)
	s.want("0", "EXISTS", keys[0], keys[1], keys[2], "new")
	s.want("1", "EXISTS", keys[3])
}

// A follower comes back with a disk full of data that the others have deleted, and has no room for a snapshot of their new data.
func TestFollowerMakesRoomForASnapshot(t *testing.T) {
	t.Parallel()
	s := serve(t, build(t), []int{32 * mb, 32 * mb, 32 * mb})
	s.write("old:", 17*mb)
	s.group.AwaitWhole(t)
	follower := (s.leader() + 1) % 3
	s.nodes[follower].Signal(syscall.SIGTERM)
	<-s.nodes[follower].Done
	all := s.nodes
	s.nodes = slices.Clone(all)
	s.nodes[follower] = all[(follower+1)%3] // the checks expect running nodes
	s.must("FLUSHALL")
	s.write("new:", 17*mb)
	s.nodes = all
	s.start(follower)
	s.within(recoveryTime, "the follower to rejoin", func() bool { return strings.Contains(all[follower].Log(), "joining as a new node") })
	s.group.AwaitWhole(t)
	if _, err := s.group.Do(follower, "CLUSTER", "FAILOVER"); err != nil {
		t.Fatal(err)
	}
	s.within(replyTime, "the follower to lead", func() bool { return s.leader() == follower })
	s.disconnect()
	s.want(strconv.Itoa(17*mb/valueBytes), "DBSIZE")
	key, value := nth("new:", 100)
	s.want(value, "GET", key)
}
