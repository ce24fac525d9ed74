package archive

import (
	"crypto/rand"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/evald/evald/internal/testutil/proctest"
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
