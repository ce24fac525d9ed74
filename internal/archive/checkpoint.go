package archive

// Checkpoints: when a writer takes one, and how it reaches the archive. That happens on a goroutine of its own.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/evald/evald/internal/archive/host"
	"github.com/evald/evald/persistence"
)

const (
	partBytes  = 8 << 20
	pruneEvery = time.Hour
	maxBackoff = 5 * time.Minute
)

// schedule is a writer's state of checkpoints and pruning.
type schedule struct {
	newest *Checkpoint
	taken  int64 // when that was

	checkpoints, prunes pace

	running chan outcome // nil: no goroutine
	cancel  context.CancelFunc
}

// pace says when a task may run next.
type pace struct {
	next    time.Time
	backoff time.Duration
}

func (p *pace) ready() bool { return !time.Now().Before(p.next) }

// ran lets the task rest. After a failure it is retried, each time later.
func (p *pace) ran(failed bool, rest time.Duration) {
	if p.backoff = min(max(2*p.backoff, time.Second), maxBackoff); failed {
		rest = p.backoff
	} else {
		p.backoff = 0
	}
	p.next = time.Now().Add(rest)
}

type outcome struct {
	task       task
	checkpoint *Checkpoint
	taken      int64
	failed     bool
}

// maintain starts a checkpoint or pruning if one is due.
func (w *writer) maintain(m mark) {
	if w.running != nil {
		return
	}
	due := !w.covered() || m.time-w.taken >= w.CheckpointEvery.Microseconds() && w.head.Last.Time != w.newest.Time
	prune := w.covered() && w.Retention != 0 && w.prunes.ready() // first, so that frequent checkpoints cannot starve it
	if !prune && !(due && w.checkpoints.ready()) {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	result, stream := make(chan outcome, 1), w.stream
	w.running, w.cancel = result, cancel
	go func() {
		if prune {
			err := w.prune(ctx, stream, m.time)
			w.finished(ctx, pruning, err)
			result <- outcome{task: pruning, failed: err != nil}
		} else {
			result <- w.checkpoint(ctx, stream, m.time)
		}
		w.hurry()
	}()
}

// collect takes the outcome of the goroutine, if it has ended.
func (w *writer) collect() {
	select {
	case o := <-w.running:
		w.cancel()
		w.running = nil
		if o.task == pruning {
			w.prunes.ran(o.failed, min(pruneEvery, w.CheckpointEvery))
			return
		}
		if !o.failed {
			w.newest, w.taken, w.prunes.next = o.checkpoint, o.taken, time.Time{}
			w.update(func(s *host.Status) { s.LastCheckpoint = o.taken })
			w.publish()
		}
		w.checkpoints.ran(o.failed || !w.covered(), 0) // if a gap has overtaken it, the archive is too slow for the load
	default:
	}
}

// close ends the goroutine.
func (w *writer) close() {
	if w.running != nil {
		w.cancel()
		<-w.running
		w.running = nil
	}
}

// checkpoint uploads one. Its hard links keep the store from freeing space, so they are removed after the first failure.
func (w *writer) checkpoint(ctx context.Context, s Stream, now int64) outcome {
	w.update(func(s *host.Status) { s.Checkpointing = true })
	defer w.update(func(s *host.Status) { s.Checkpointing = false })
	began, dir := time.Now(), w.scratch()
	defer os.RemoveAll(dir)
	c := Checkpoint{ID: rand.Uint64()}
	err := w.link(dir)
	if err == nil {
		c.Position, err = persistence.CheckpointPosition(dir)
	}
	if c.From = max(c.Time+1, s.Created); err == nil {
		err = w.upload(ctx, s, c, filepath.Join(dir, "store"), now)
	}
	if w.finished(ctx, writingCheckpoint, err); err != nil {
		return outcome{task: writingCheckpoint, failed: true}
	}
	w.Log.Info("Archived a checkpoint", "history", s.History, "took", time.Since(began).Round(time.Millisecond))
	return outcome{task: writingCheckpoint, checkpoint: &c, taken: now}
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

func (w *writer) upload(ctx context.Context, s Stream, c Checkpoint, dir string, now int64) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	list, parts, buf := manifest{Taken: now}, 0, make([]byte, partBytes)
	put := func(content []byte) error {
		if p, _ := w.latest(); p.LowDisk {
			return errLowDisk
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		parts++
		return w.put(ctx, s.path(c.part(parts-1)), content)
	}
	for _, e := range entries {
		if e.Name() == "LOCK" {
			continue
		}
		f, err := uploadFile(filepath.Join(dir, e.Name()), buf, put)
		if err != nil {
			for n := 0; n < parts && ctx.Err() == nil && w.Bucket.Delete(ctx, s.path(c.part(n))) == nil; n++ { // pruning removes the rest
			}
			return fmt.Errorf("upload a checkpoint: %w", err)
		}
		list.Files = append(list.Files, f)
	}
	return w.putJSON(ctx, s.path(checkpointsDir+"/"+c.name()), list)
}

// uploadFile also removes the file, so that the store can free its space.
func uploadFile(path string, buf []byte, put func([]byte) error) (file, error) {
	listed := file{Name: filepath.Base(path)}
	f, err := os.Open(path)
	if err != nil {
		return listed, err
	}
	defer f.Close()
	for {
		n, err := io.ReadFull(f, buf)
		if err == io.EOF {
			return listed, os.Remove(path)
		}
		if err == nil || err == io.ErrUnexpectedEOF {
			err = put(buf[:n])
		}
		if err != nil {
			return listed, err
		}
		listed.Size, listed.Parts = listed.Size+int64(n), listed.Parts+1
	}
}
