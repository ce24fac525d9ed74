package shards

import (
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

func TestBackupIsAConsistentCut(t *testing.T) {
	t.Parallel()
	bin, dir := proctest.Build(t), filepath.Join(t.TempDir(), "backup")
	s := proctest.StartShards(t, bin, 2, 1, "--set", "appendfsync=no")
	first, last, admin := s.DialShard(t, 0, 0), s.DialShard(t, 1, 0), s.DialShard(t, 1, 0)
	admin.WantMatch("lib", "FUNCTION LOAD", returning(1))
	var writing sync.WaitGroup
	var stop atomic.Bool
	writing.Go(func() {
		for !stop.Load() && !t.Failed() {
			first.WantMatch(`^\d`, "INCR b")
			last.WantMatch(`^\d`, "INCR a")
		}
	})
	defer writing.Wait()
	admin.AwaitMatch(`^\d`, "GET a")
	proctest.Tool(t, bin, "backup\n$", "backup", "--addr", admin.Addr, "--to", dir)
	stop.Store(true)
	admin.WantMatch("not empty", "BACKUP", dir)
	proctest.Tool(t, bin, "(?s)shard 0.*shard 1", "check", dir)

	for _, machines := range []int{1, 3} {
		r := proctest.NewShards(t, bin, 2, machines)
		proctest.Tool(t, bin, "--shards 2", "restore", "--from", dir, "--dir", r.Dir(0))
		proctest.Tool(t, bin, "(?s)shard 0.*shard 1", "check", r.Dir(0))
		for i := range machines {
			r.Start(t, i)
		}
		r.AwaitWhole(t)
		r.AwaitSpread(t) // a backup fails if a leader changes
		first, last := r.DialLeader(t, 0), r.DialLeader(t, 1)
		b, a := first.Int("GET b"), last.Int("GET a")
		if ahead := b - a; a == 0 || ahead < 0 || ahead > 1 {
			t.Errorf("b = %v, a = %v", b, a)
		}
		last.WantMatch("^1", "FCALL f 0")
		last.AwaitMatch("OK", "FUNCTION FLUSH")
		last.WantMatch("^OK$", "BACKUP again")
	}

	part, to := filepath.Join(t.TempDir(), "part"), t.TempDir()
	os.Rename(filepath.Join(dir, "shard-1"), part)
	proctest.Tool(t, bin, "!shard 1: copy", "restore", "--from", dir, "--dir", to)
	proctest.Tool(t, bin, "!only a part", "restore", "--from", part, "--dir", to)
	os.Remove(filepath.Join(dir, "backup.json"))
	proctest.Tool(t, bin, "!unfinished", "check", dir)
}

// stall blocks the loop of a shard for the rest of the test. It returns when the shard has stopped answering the probe.
func stall(t *testing.T, c, probe *proctest.Conn) {
	pid := int(c.Number("process_id")) // also waits until the loop has accepted c, which other requests could overtake
	t.Cleanup(func() { _ = syscall.Kill(pid, syscall.SIGKILL) })
	c.Send("DEBUG SLEEP 600")
	proctest.Await(t, "the shard to stall", func() bool {
		probe.Send("PING")
		probe.SetReadDeadline(time.Now().Add(testwait.Workload(time.Second)))
		_, err := probe.Read(make([]byte, 64))
		return os.IsTimeout(err)
	})
}

func TestBackupPausesWritesUntilItGivesUp(t *testing.T) {
	t.Parallel()
	s := proctest.StartShards(t, proctest.Build(t), 2, 1, "--set", "enable-debug-command=yes", "--set", "appendfsync=no")
	stalled, writer, admin := s.DialShard(t, 0, 0), s.DialShard(t, 1, 0), s.DialShard(t, 1, 0)
	admin.AwaitMatch("^OK$", "BACKUP first") // both leaders now take part in backups
	stall(t, stalled, s.DialShard(t, 0, 0))
	var ended atomic.Bool
	go func() {
		defer ended.Store(true)
		admin.WantMatch("the backup failed: shard 0", "BACKUP copy")
	}()
	var longest time.Duration
	for !ended.Load() {
		began := time.Now()
		writer.WantMatch(`^\d`, "INCR a")
		longest = max(longest, time.Since(began))
	}
	if longest < time.Second {
		t.Errorf("no write waited for the backup: the longest took %v", longest)
	}
}

func TestCheckFindsMisplacedShards(t *testing.T) {
	t.Parallel()
	bin := proctest.Build(t)
	s := proctest.StartShards(t, bin, 2, 1)
	proctest.Do(s.Addr(0, 0), "SHUTDOWN")
	dir, second := s.Dir(0), s.Dir(0)+"/shard-1"
	proctest.Eventually(t, func() error { return proctest.Command(bin, "check", dir).Run() })
	swap := func() {
		os.Rename(dir+"/store", dir+"/other")
		os.Rename(second+"/store", dir+"/store")
		os.Rename(dir+"/other", second+"/store")
	}
	swap()
	proctest.Tool(t, bin, "!holds shard 0, not shard 1", "check", dir)
	swap()
	os.WriteFile(second+"/shard.json", []byte("{"), 0o600)
	proctest.Tool(t, bin, "!shard.json is corrupt", "check", dir)
	os.RemoveAll(second)
	proctest.Tool(t, bin, "!--reset-shard", "check", dir)
}
