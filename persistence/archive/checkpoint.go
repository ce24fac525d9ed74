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

	"github.com/evald/evald/persistence"
	"github.com/evald/evald/persistence/archive/bucket"
	"github.com/evald/evald/persistence/archive/host"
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
	unlisted            *unlisted // nil: none
}

// An unlisted checkpoint has its parts in the archive, but not yet its manifest. That waits for the commits before the checkpoint: a new
// leader continues after the newest checkpoint, and would leave them out.
type unlisted struct {
	Checkpoint
	manifest
	began time.Time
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
	if u := w.unlisted; u != nil && w.head.Last.Number >= u.Number {
		w.unlisted = nil
		w.list(u)
	}
	due := !w.covered() || m.time-w.taken >= w.CheckpointEvery.Microseconds() && w.head.Last.Time != w.newest.Time
	if !due || !w.checkpoints.ready() {
		return
	}
	w.checkpoints.running = true
	w.update(func(s *host.Status) { s.Checkpointing = true })
	w.spawn(func(ctx context.Context) func() {
		u, err := w.checkpoint(ctx, stream, m.time)
		return func() {
			if w.unlisted = u; err != nil {
				w.checkpointEnded(err)
			}
		}
	})
}

// list completes a checkpoint.
func (w *writer) list(u *unlisted) {
	name := w.stream.path(checkpointsDir + "/" + u.name())
	w.spawn(func(ctx context.Context) func() {
		err := w.putJSON(ctx, bucket.Patient(w.Bucket, partTimeout, func(error) {}), name, u.manifest)
		return func() {
			if err == nil {
				w.Log.Info("Archived a checkpoint", "history", w.stream.History, "took", time.Since(u.began).Round(time.Millisecond))
				w.newest, w.taken, w.prunes.next = &u.Checkpoint, u.Taken, time.Time{}
				w.update(func(s *host.Status) { s.LastCheckpoint = u.Taken })
				w.publish()
			}
			w.checkpointEnded(err)
		}
	})
}

func (w *writer) checkpointEnded(err error) {
	w.update(func(s *host.Status) { s.Checkpointing = false })
	w.finished(w.jobs.ctx, writingCheckpoint, err)
	w.checkpoints.ran(err != nil || !w.covered(), 0) // if a gap has overtaken it, the archive is too slow for the load
}

// checkpoint uploads the parts of one. Its hard links keep the store from freeing space, so it is given up when the disk runs low.
func (a *Archiver) checkpoint(ctx context.Context, s Stream, now int64) (_ *unlisted, err error) {
	u, dir := &unlisted{manifest: manifest{Taken: now}, began: time.Now()}, a.scratch()
	defer os.RemoveAll(dir)
	if err := a.link(dir); err != nil {
		return nil, err
	}
	if u.Position, err = persistence.CheckpointPosition(dir); err != nil {
		return nil, err
	}
	u.ID, u.From = rand.Uint64(), max(u.Time+1, s.Created)
	if u.Files, err = a.uploadParts(ctx, s, u.Checkpoint, filepath.Join(dir, "store")); err != nil {
		return nil, fmt.Errorf("upload a checkpoint: %w", err)
	}
	return u, nil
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

// uploadParts retries each part by itself, so that a large checkpoint gets through a bucket that fails now and then. It removes
// each file when its parts have arrived.
func (a *Archiver) uploadParts(ctx context.Context, s Stream, c Checkpoint, dir string) ([]file, error) {
	files, parts, err := divide(dir)
	if err != nil {
		return nil, err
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
	}
	return files, err
}
