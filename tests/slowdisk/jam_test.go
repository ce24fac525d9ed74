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

	"github.com/evald/evald/internal/testutil/proctest"
	"github.com/evald/evald/persistence"
	"github.com/evald/evald/server"
)

// Writers send far more than the store's queue holds while every sync stalls. The loop must still serve others, and lose nothing.
func TestFullQueueDoesNotStopTheLoop(t *testing.T) {
	var stalls atomic.Bool
	released := make(chan struct{})
	release := sync.OnceFunc(func() { close(released) })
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
	operator := proctest.Dial(t, s.Addr())
	operator.Await("OK", "SET before 1")
	stalls.Store(true)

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
