package archive

// Checkpoints: when a writer takes one, and how it reaches the archive. A checkpoint and pruning are jobs, and can run at once.

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/evald/evald/internal/archive/bucket"
	"github.com/evald/evald/internal/archive/host"
	"github.com/evald/evald/persistence"
)

const (
	partBytes  = 8 << 20
	pruneEvery = time.Hour
	maxBackoff = time.Minute

	partsAtOnce = 4
	// partTimeout is how long a part is retried before its checkpoint is given up.
	partTimeout = 5 * time.Minute
)

// schedule is a writer's state of checkpoints and pruning.
type schedule struct {
	newest *Checkpoint
	taken  int64 // when that was

	checkpoints, prunes pace
}

// pace says when a task may run next.
type pace struct {
	next    time.Time
	backoff time.Duration
	running bool
}

func (p *pace) ready() bool { return !p.running && !time.Now().Before(p.next) }

// ran lets the task rest. After a failure it is retried, each time later.
func (p *pace) ran(failed bool, rest time.Duration) {
	if p.backoff = min(max(2*p.backoff, time.Second), maxBackoff); failed {
		rest = p.backoff
	} else {
		p.backoff = 0
	}
	p.next, p.running = time.Now().Add(rest), false
}

// maintain starts a checkpoint and pruning if they are due, unless the bucket is known to fail.
func (w *writer) maintain(m mark) {
	if w.failing {
		return
	}
	stream := w.stream
	if w.covered() && w.Retention != 0 && w.prunes.ready() {
		w.prunes.running = true
		w.spawn(func(ctx context.Context) func() {
			err := w.prune(ctx, stream, m.time)
			w.finished(ctx, pruning, err)
			return func() { w.prunes.ran(err != nil, min(pruneEvery, w.CheckpointEvery)) }
		})
	}
	due := !w.covered() || m.time-w.taken >= w.CheckpointEvery.Microseconds() && w.head.Last.Time != w.newest.Time
	if !due || !w.checkpoints.ready() {
		return
	}
	w.checkpoints.running = true
	w.spawn(func(ctx context.Context) func() {
		c, err := w.checkpoint(ctx, stream, m.time)
		w.finished(ctx, writingCheckpoint, err)
		return func() {
			if err == nil {
				w.newest, w.taken, w.prunes.next = &c, m.time, time.Time{}
				w.update(func(s *host.Status) { s.LastCheckpoint = m.time })
				w.publish()
			}
			w.checkpoints.ran(err != nil || !w.covered(), 0) // if a gap has overtaken it, the archive is too slow for the load
		}
	})
}

// checkpoint uploads one. Its hard links keep the store from freeing space, so it is given up when the disk runs low.
func (a *Archiver) checkpoint(ctx context.Context, s Stream, now int64) (c Checkpoint, err error) {
	a.update(func(s *host.Status) { s.Checkpointing = true })
	defer a.update(func(s *host.Status) { s.Checkpointing = false })
	began, dir := time.Now(), a.scratch()
	defer os.RemoveAll(dir)
	if err := a.link(dir); err != nil {
		return c, err
	}
	if c.Position, err = persistence.CheckpointPosition(dir); err != nil {
		return c, err
	}
	c.ID, c.From = rand.Uint64(), max(c.Time+1, s.Created)
	if err := a.uploadCheckpoint(ctx, s, c, filepath.Join(dir, "store"), now); err != nil {
		return c, fmt.Errorf("upload a checkpoint: %w", err)
	}
	a.Log.Info("Archived a checkpoint", "history", s.History, "took", time.Since(began).Round(time.Millisecond))
	return c, nil
}

func (a *Archiver) link(dir string) error {
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	a.store.Lock()
	defer a.store.Unlock()
	p, _ := a.latest()
	switch {
	case p.Checkpoint == nil:
		return errors.New("the server is stopping")
	case p.LowDisk:
		return errLowDisk
	}
	return p.Checkpoint(dir)
}

var errLowDisk = errors.New("the data directory's disk is nearly full")

// A part is a range of a file.
type part struct {
	path         string
	offset, size int64
	left         *atomic.Int64 // parts of the file that are not uploaded yet
}

// divide lists the files in dir, and their parts.
func divide(dir string) (files []file, parts []part, _ error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if e.Name() == "LOCK" {
			continue
		}
		info, err := e.Info()
		if err != nil {
			return nil, nil, err
		}
		f, left := file{Name: e.Name(), Size: info.Size()}, new(atomic.Int64)
		for offset := int64(0); offset < f.Size; offset += partBytes {
			parts = append(parts, part{filepath.Join(dir, f.Name), offset, min(partBytes, f.Size-offset), left})
			f.Parts = int(left.Add(1))
		}
		files = append(files, f)
	}
	return files, parts, err
}

func (p part) read() ([]byte, error) {
	f, err := os.Open(p.path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	content := make([]byte, p.size)
	_, err = f.ReadAt(content, p.offset)
	return content, err
}

// uploadCheckpoint retries each part by itself, so that a large checkpoint gets through a bucket that fails now and then. It removes
// each file when its parts have arrived.
func (a *Archiver) uploadCheckpoint(ctx context.Context, s Stream, c Checkpoint, dir string, now int64) error {
	files, parts, err := divide(dir)
	if err != nil {
		return err
	}
	uploading, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	checkDisk := func() {
		if p, _ := a.latest(); p.LowDisk {
			giveUp(errLowDisk)
		}
	}
	patient := bucket.Patient(a.Bucket, partTimeout, func(error) {
		a.update(func(s *host.Status) { s.Errors++ })
		checkDisk()
	})
	err = forEach(uploading, len(parts), partsAtOnce, func(ctx context.Context, n int) error {
		checkDisk()
		name := s.path(c.part(n))
		content, err := parts[n].read()
		if err == nil {
			err = a.put(ctx, patient, name, seal(name, content))
		}
		if err == nil && parts[n].left.Add(-1) == 0 {
			err = os.Remove(parts[n].path)
		}
		return err
	})
	if err != nil {
		os.RemoveAll(dir)
		_ = forEach(ctx, len(parts), deletesAtOnce, func(ctx context.Context, n int) error { // pruning removes what stays
			return a.Bucket.Delete(ctx, s.path(c.part(n)))
		})
		return err
	}
	return a.putJSON(ctx, patient, s.path(checkpointsDir+"/"+c.name()), manifest{now, files})
}
