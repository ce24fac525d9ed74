package archive

// A writer appends commits to a stream during one leadership. The archiver's goroutine runs it.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/evald/evald/persistence/archive/bucket"
	"github.com/evald/evald/persistence/archive/host"
)

var errReopen = errors.New("starting over")

type writer struct {
	*Archiver
	began      host.Progress
	family     family
	generation int
	stream     Stream
	jobs       *jobs

	cut       Segment // the newest that was queued for upload, or what the first one will follow
	start     uint64  // the number from which no commit up to cut is lost
	head      Segment // like cut, but the archive is known to have everything up to it
	headStart uint64  // start, at head
	inGap     bool    // a gap was reported, and no checkpoint has ended it
	uploads
	heads
	watch
	schedule
}

// open continues the store's stream, or begins one. With onlyExisting it returns nil if there is none.
func (a *Archiver) open(ctx context.Context, p host.Progress, m mark, onlyExisting bool) (_ *writer, err error) {
	w := &writer{Archiver: a, began: p, jobs: newJobs(), heads: heads{opened: m.time}}
	if w.family, err = a.family(p); err != nil {
		return nil, err
	}
	if w.stream, w.generation, err = a.find(ctx, &w.family); err != nil || w.generation == 0 && onlyExisting {
		return nil, err
	}
	if w.generation == 0 {
		err = w.begin(ctx, p, m)
	} else {
		err = w.resume(ctx, p, m)
	}
	if err != nil {
		return nil, err
	}
	a.update(func(s *host.Status) { s.History, s.LastCheckpoint = w.stream.History, w.taken })
	a.notePlace()
	w.countDeletion(ctx, m)
	w.publish()
	return w, nil
}

// begin starts the next generation, which needs a checkpoint of its own.
func (w *writer) begin(ctx context.Context, p host.Progress, m mark) error {
	s := w.family.stream(w.generation+1, p, m)
	if err := w.putJSON(ctx, w.Bucket, streamsDir+"/"+s.Name, s); err != nil {
		return err
	}
	w.close()
	*w = writer{Archiver: w.Archiver, began: w.began, family: w.family, generation: w.generation + 1, stream: s, jobs: newJobs(),
		heads: heads{opened: m.time}}
	w.skipToNewest()
	w.head, w.headStart = w.cut, w.start
	w.update(func(status *host.Status) { status.History = s.History })
	w.Log.Info("Archiving to a new history", "history", s.History)
	return nil
}

func (w *writer) skipToNewest() {
	at, _ := w.commits.newest()
	w.cut, w.start = Segment{After: at.Number, Last: at}, at.Number
}

// resume finds where the stream ends.
func (w *writer) resume(ctx context.Context, p host.Progress, m mark) error {
	c, err := ReadContents(ctx, w.Bucket, w.stream, true)
	if err != nil {
		return err
	}
	if n := len(c.Checkpoints); n > 0 {
		var list manifest
		newest := c.Checkpoints[n-1]
		switch err := getJSON(ctx, w.Bucket, w.stream.path(checkpointsDir+"/"+newest.name()), &list); {
		case err == nil:
			w.newest, w.taken = &newest, list.Taken
		case !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrForeign):
			return err
		}
	}
	runs := c.runs()
	if len(runs) == 0 {
		w.skipToNewest()
	} else {
		w.cut, w.start = runs[len(runs)-1], runs[len(runs)-1].After
		if m.time != 0 {
			w.Log.Info("Continuing the archive", "history", w.stream.History, "from", host.FormatTime(w.cut.Through))
		}
	}
	w.head, w.headStart = w.cut, w.start
	if p.Group != "" {
		return nil
	}
	// Segments beyond a missing one may have commits that a power failure has undone, and whose numbers will be used again.
	return w.deleteAll(ctx, w.stream.path(commitsDir), fmt.Sprintf("%016x", w.cut.Last.Number), func(name string) bool {
		s, ok := parseSegment(name)
		return ok && s.After > w.cut.Last.Number
	})
}

// covered reports whether a checkpoint and the commits after it lead to the newest segment.
func (w *writer) covered() bool { return w.newest != nil && w.newest.Number >= w.start }

// put stores a sealed object.
func (a *Archiver) put(ctx context.Context, b bucket.Bucket, name string, data []byte) error {
	err := b.Put(ctx, name, data)
	if err == nil {
		a.update(func(s *host.Status) { s.Uploaded += int64(len(data)) })
	}
	return err
}

func (a *Archiver) putJSON(ctx context.Context, b bucket.Bucket, name string, v any) error {
	content, _ := json.Marshal(v) // plain data
	return a.put(ctx, b, name, seal(name, content))
}

// step runs once a second with tick set, and also when a segment is full or a job has ended.
func (w *writer) step(ctx context.Context, p host.Progress, m mark, tick bool) error {
	if w.collect(); w.deleted != nil {
		return fmt.Errorf("%w: %w", w.deleted, errReopen)
	}
	if err := w.cutSegments(ctx, p, m, tick && !w.failing); err != nil {
		return err
	}
	w.send(tick)
	w.renewHead(p, m, tick)
	w.verify(m)
	w.maintain(m)
	return nil
}

// flush writes everything that is left at a shutdown.
func (w *writer) flush(ctx context.Context, p host.Progress, m mark) error {
	retries := time.NewTicker(uploadEvery / 2)
	defer retries.Stop()
	for retry := true; ; {
		if err := w.cutSegments(ctx, p, m, true); err != nil {
			return err
		}
		if w.send(retry); len(w.queue) == 0 && !w.writingHead {
			break
		}
		select {
		case then := <-w.jobs.results:
			then()
			retry = false
		case <-retries.C:
			retry = true
		case <-ctx.Done():
			if len(w.queue) == 0 {
				return ctx.Err()
			}
			return cmp.Or(w.queue[0].err, ctx.Err())
		}
	}
	if m.time == 0 {
		return nil
	}
	return w.putJSON(ctx, w.Bucket, w.stream.path(headObject), w.headAt(w.cut, p))
}

// confirm notes that the archive has everything up to a segment.
func (w *writer) confirm(s Segment, start uint64) {
	w.head, w.headStart = s, start
	w.commits.release(s.Last.Number, time.Time{})
	w.publish()
}

// publish tells INFO the newest restorable instant.
func (w *writer) publish() {
	if w.newest == nil || w.newest.Number < w.headStart || w.head.Last.Number < w.newest.Number {
		return
	}
	w.inGap = w.inGap && !w.covered()
	w.mu.Lock()
	defer w.mu.Unlock()
	if sameLeadership(w.began, w.progress) {
		w.restorable = max(w.head.Through, w.newest.From)
	}
}

// close ends the jobs, and leaves the events that are not in the archive to the next writer.
func (w *writer) close() {
	w.jobs.cancel()
	w.jobs.running.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	var events []host.Event
	for _, u := range w.queue {
		events = append(events, u.events...)
	}
	w.queue, w.events, w.status.Checkpointing = nil, append(events, w.events...), false
	w.failures[writingCommits], w.failures[renewingHead], w.failures[verifying] = nil, nil, nil
}
