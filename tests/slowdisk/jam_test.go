package slowdisk

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/evald/evald/persistence"
	"github.com/evald/evald/server"
	"github.com/evald/evald/tests/testutil/proctest"
)

// startWithStallableSyncs starts a server whose every sync waits from stall until release.
func startWithStallableSyncs(t *testing.T) (s *server.Server, stall, release func()) {
	var stalls atomic.Bool
	released := make(chan struct{})
	release = sync.OnceFunc(func() { close(released) })
	disk := errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if (op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData) && stalls.Load() {
			<-released
		}
		return nil
	}))
	s, err := server.New(server.Options{Addr: "127.0.0.1:0", Dir: t.TempDir(), Log: slog.New(slog.DiscardHandler),
		Config: map[string]string{"appendfsync": "always"}, OpenStore: func(dir, _ string) (server.Store, error) {
			return persistence.Open(persistence.Options{Dir: dir, FS: disk, LogBytes: 1 << 20, BallastBytes: -1, QueueBytes: 64 << 10})
		}})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(s.Close)
	t.Cleanup(release)
	return s, func() { stalls.Store(true) }, release
}

// Writers send far more than the store's queue holds while every sync stalls. The loop must still serve others, and lose nothing.
func TestFullQueueDoesNotStopTheLoop(t *testing.T) {
	s, stall, release := startWithStallableSyncs(t)
	operator := proctest.Dial(t, s.Addr())
	operator.Await("OK", "SET before 1")
	stall()

	var writers []*proctest.Conn
	for i := range 20 {
		w := proctest.Dial(t, s.Addr())
		w.Send(fmt.Sprint("APPEND k", i), strings.Repeat("x", 40_000))
		operator.Want("PONG", "PING") // so the writes are in different turns
		writers = append(writers, w)
	}
	operator.AwaitMatch(`commit_waits_for:this server \(disk stalled\)`, "INFO replication")
	operator.Want("1", "GET before")
	if waiting := operator.Number("blocked_clients"); waiting == 0 {
		t.Error("no writer waits for room in the queue, so memory grows without a bound")
	}
	release()
	for _, w := range writers {
		w.WantNext("40000")
	}
	operator.AwaitMatch(`oldest_uncommitted_ms:0\r`, "INFO replication")
}

// Whoever cuts over to a replica compares its offset with the primary's, so that must not count what a crash would lose.
func TestReplicaShowsItsCommittedOffset(t *testing.T) {
	source, _, _ := startWithStallableSyncs(t)
	s, stall, release := startWithStallableSyncs(t)
	primary, replica := proctest.Dial(t, source.Addr()), proctest.Dial(t, s.Addr())
	primary.Await("OK", "CONFIG SET repl-ping-replica-period 3600")
	replica.Await("OK", "REPLICAOF "+strings.Replace(source.Addr(), ":", " ", 1))
	replica.AwaitMatch("link_state:up", "INFO replication")
	primary.Want("OK", "SET first 1")
	replica.Await("1", "GET first")
	committed := primary.Info("master_repl_offset")

	stall()
	primary.Want("OK", "SET second 1")
	replica.AwaitMatch("keys=2,", "INFO keyspace")
	replica.WantMatch(`(?s)slave_repl_offset:`+committed+`\r.*link_offset:`+committed+`\r`, "INFO replication")
	replica.WantMatch(" "+committed+`\]$`, "ROLE")
	release()
	replica.AwaitMatch("link_offset:"+primary.Info("master_repl_offset")+`\r`, "INFO replication")
}
