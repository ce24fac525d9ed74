package backup

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/engine/slots"
)

// leaders are shards 0 and 2; shard 1 was removed. A move between them settles with the third report.
type leaders struct {
	shard.Network
	failAt  Step
	paused  atomic.Int32
	serving sync.WaitGroup
}

type leader struct {
	*leaders
	number, reports int
}

func (*leaders) RoundTrip() time.Duration { return 0 }

func (*leaders) Topology() *shard.Topology {
	return &shard.Topology{Shards: []shard.Shard{{}, {Removed: true}, {}}}
}

func (l *leaders) Dial(_ context.Context, number int, _ uint64, _ string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	l.serving.Go(func() { Serve(context.Background(), theirs, &leader{leaders: l, number: number}) })
	return ours, nil
}

func (l *leader) Do(_ context.Context, r Request) (s State, err error) {
	switch {
	case r.Step == Resume:
		l.paused.Add(-1)
	case r.Step == l.failAt && l.number == 2:
		err = errors.New("new leader")
	case r.Step == Pause:
		l.paused.Add(1)
	case r.Step == Report:
		l.reports++
	case l.paused.Load() != 2 || l.reports < 3:
		err = errors.New("checkpoint too early")
	}
	if l.number == 2 && l.reports >= 2 {
		s.Slots, s.Unsettled = slots.All(), l.reports < 3
	}
	return s, err
}

func TestFailureLeavesNoManifestAndResumes(t *testing.T) {
	for step := range Resume {
		dir, l := t.TempDir(), &leaders{failAt: step}
		if _, err := Take(t.Context(), l, dir, false); err == nil || !strings.Contains(err.Error(), "shard 2: new leader") {
			t.Errorf("step %d: %v", step, err)
		}
		l.serving.Wait()
		if l.paused.Load() > 0 {
			t.Errorf("step %d: a shard stays paused", step)
		}
		if _, err := Read(dir); !errors.Is(err, os.ErrNotExist) || Unfinished(dir) != (step == Checkpoint) {
			t.Errorf("step %d: manifest: %v, unfinished: %v", step, err, Unfinished(dir))
		}
	}
}

func TestPartOfAnotherBackup(t *testing.T) {
	dir := t.TempDir()
	if _, err := Take(t.Context(), &leaders{failAt: Resume}, dir, false); err != nil {
		t.Fatal(err)
	}
	m, err := Read(dir)
	if err != nil || m.Verify(dir) != nil {
		t.Fatal(m, err)
	}
	os.WriteFile(filepath.Join(Dir(dir, 1), partFile), []byte("other"), 0o644)
	if err := m.Verify(dir); err == nil || !strings.Contains(err.Error(), "backup: shard 2: copy") {
		t.Error(err)
	}
}
