package archive

import (
	"crypto/rand"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/evald/evald/persistence/archive/host"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/s3mock"
)

func TestSilentArchiveStopsNeitherWritesNorShutdown(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts, and nothing answers
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	dir := t.TempDir()
	p := serve(t, build(t), dir, append(s3Settings("http://"+silent.Addr().String(), ""), "archive-buffer-size=1mb")...)
	for range 50 {
		want(t, p.Addr, "OK", "SET", "k", strings.Repeat("x", 100_000))
	}
	proctest.Await(t, "lag", func() bool { return info(p.Addr).Int("archive_lag_ms") > 1000 })
	if _, err := os.Stat(dir + "/archive.part"); err == nil || info(p.Addr).Int("archive_buffer_bytes") > 2<<20 {
		t.Errorf("it keeps a checkpoint, or too much memory: %v", info(p.Addr))
	}
	shutDown(p)
	if !strings.Contains(p.Log(), "not archived before the shutdown") {
		t.Error(p.Log())
	}
}

func TestArchiveLeavesRoomForTheStore(t *testing.T) {
	t.Parallel()
	disk, value := t.TempDir(), make([]byte, 50_000)
	proctest.SmallDisk(t, disk)
	p := serve(t, build(t), disk+"/data", "archive-url=file://"+disk+"/archive", "archive-buffer-size=4mb")
	archived(t, p.Addr)
	write := func() {
		for range 4 {
			rand.Read(value)
			want(t, p.Addr, "OK", "SET", "k", string(value))
		}
	}
	proctest.Await(t, "a full archive", func() bool {
		write()
		return strings.Contains(info(p.Addr)["archive_last_error"], "archive's disk is nearly full")
	})
	errors := info(p.Addr).Int("archive_errors")
	proctest.Await(t, "more attempts", func() bool {
		write()
		return info(p.Addr).Int("archive_errors") > errors+2
	})
}

// Each command flushes the write buffer, so no start replays the commits before it.
func TestKillAfterAFlushLeavesNoGap(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"SAVE", "BGSAVE", "BACKUP"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bin, bucket, dir := build(t), s3mock.Start(t, 1), t.TempDir()
			settings := s3Settings(bucket.URL, "")
			p := serve(t, bin, dir, settings...)
			want(t, p.Addr, "OK", "SET", "a", "1")
			archived(t, p.Addr)
			bucket.SetFaults(s3mock.Faults{Errors: 1})
			want(t, p.Addr, "OK", "SET", "b", "2")
			between := host.FormatTime(serverTime(t, p.Addr) + 1)
			want(t, p.Addr, "OK", "SET", "c", "3")
			if name == "BACKUP" {
				proctest.Tool(t, bin, "", "backup", "--addr", p.Addr, "--to", t.TempDir()+"/backup")
			} else {
				want(t, p.Addr, "OK|started", name)
				proctest.Await(t, "the save", func() bool { return info(p.Addr).Int("rdb_bgsave_in_progress") == 0 })
			}
			p.Kill()
			bucket.SetFaults(s3mock.Faults{})
			p = serve(t, bin, dir, settings...)
			archived(t, p.Addr)
			want(t, p.Addr, "archive_gaps:0", "INFO", "persistence")
			proctest.Tool(t, bin, " 2 keys", "restore", "--from", "s3://backups/", "--config", writeConfig(t, settings), "--until", between,
				"--dir", t.TempDir())
		})
	}
}

// The tables have the commits, so no start replays them, and no node has them in memory.
func TestKilledGroupArchivesFromItsRaftLog(t *testing.T) {
	t.Parallel()
	bin, bucket := build(t), s3mock.Start(t, 1)
	settings := s3Settings(bucket.URL, "")
	var args []string
	for _, s := range settings {
		args = append(args, "--set", s)
	}
	c := proctest.StartCluster(t, bin, 3, args...)
	leader := func() string { return c.Addrs[c.Leader(t)] }
	for range 3 {
		want(t, leader(), "OK", "SET", "a", "1")
	}
	archivedBy(t, leader)
	bucket.SetFaults(s3mock.Faults{Errors: 1})
	want(t, leader(), "OK", "SET", "b", "2")
	between := host.FormatTime(serverTime(t, leader()) + 1)
	want(t, leader(), "OK", "SET", "c", "3")
	c.AwaitWhole(t)
	for i := range c.Nodes {
		c.Want(t, i, "OK", "SAVE")
	}
	for _, n := range c.Nodes {
		n.Kill()
	}
	bucket.SetFaults(s3mock.Faults{})
	for i := range c.Nodes {
		c.Start(t, i)
	}
	c.AwaitWhole(t)
	archivedBy(t, leader)
	want(t, leader(), "archive_gaps:0", "INFO", "persistence")
	proctest.Tool(t, bin, " 2 keys", "restore", "--from", "s3://backups/", "--config", writeConfig(t, settings), "--until", between,
		"--dir", t.TempDir())
}
