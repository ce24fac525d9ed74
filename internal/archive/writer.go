package archive

// A writer appends commits to a stream during one leadership. The archiver's goroutine runs it.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/archive/host"
	"github.com/evald/evald/persistence"
)

// renewEvery is how often a busy writer renews the head.
const renewEvery = 30 * time.Second

var errReopen = errors.New("starting over")

type writer struct {
	*Archiver
	began      host.Progress
	family     family
	generation int
	stream     Stream

	head    Segment // the newest in the archive, or what the first one will follow
	start   uint64  // the number from which the archive has every commit up to head
	closed  Segment // the head before a gap, until it is in the archive
	inGap   bool    // a gap was reported, and no checkpoint has ended it
	written Head    // the archive's head
	renewed time.Time
	watch
	schedule
}

// open continues the store's stream, or begins one. With onlyExisting it returns nil if there is none.
func (a *Archiver) open(ctx context.Context, p host.Progress, m mark, onlyExisting bool) (_ *writer, err error) {
	w := &writer{Archiver: a, began: p}
	if w.family, err = a.family(p); err != nil {
		return nil, err
	}
	if w.stream, w.generation, err = a.find(ctx, &w.family); err != nil || w.generation == 0 && onlyExisting {
		return nil, err
	}
	if w.generation == 0 {
		err = w.begin(ctx, p, m)
	} else {
		err = w.resume(ctx, m)
	}
	if err != nil {
		return nil, err
	}
	a.update(func(s *host.Status) { s.History, s.LastCheckpoint = w.stream.History, w.taken })
	w.countDeletion(ctx, m)
	w.publish()
	return w, nil
}

// begin starts the next generation, which needs a checkpoint of its own.
func (w *writer) begin(ctx context.Context, p host.Progress, m mark) error {
	s := w.family.stream(w.generation+1, p, m)
	if err := w.putJSON(ctx, streamsDir+"/"+s.Name, s); err != nil {
		return err
	}
	w.close()
	w.stream, w.schedule, w.closed, w.renewed, w.watch = s, schedule{}, Segment{}, time.Time{}, watch{}
	w.generation++
	w.skipToNewest()
	w.update(func(status *host.Status) { status.History = s.History })
	w.Log.Info("Archiving to a new history", "history", s.History)
	return nil
}

func (w *writer) skipToNewest() {
	at, _ := w.commits.newest()
	w.head, w.start = Segment{After: at.Number, Last: at}, at.Number
}

// resume finds where the stream ends.
func (w *writer) resume(ctx context.Context, m mark) error {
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
		return nil
	}
	w.head = runs[len(runs)-1]
	w.start = w.head.After
	if m.time != 0 {
		w.Log.Info("Continuing the archive", "history", w.stream.History, "from", host.FormatTime(w.head.Through))
	}
	return nil
}

// covered reports whether a checkpoint and the commits after it lead to the head.
func (w *writer) covered() bool { return w.newest != nil && w.newest.Number >= w.start }

func (w *writer) put(ctx context.Context, name string, content []byte) error {
	data := seal(name, content)
	err := w.Bucket.Put(ctx, name, data)
	if err == nil {
		w.update(func(s *host.Status) { s.Uploaded += int64(len(data)) })
	}
	return err
}

func (w *writer) putJSON(ctx context.Context, name string, v any) error {
	content, _ := json.Marshal(v) // plain data
	return w.put(ctx, name, content)
}

// step runs once a second, and sooner under load.
func (w *writer) step(ctx context.Context, p host.Progress, m mark) error {
	w.collect()
	if err := w.flush(ctx, p, m); err != nil {
		return err
	}
	if err := w.writeEvents(ctx); err != nil {
		return err
	}
	if time.Since(w.renewed) >= renewEvery {
		if err := w.writeHead(ctx, p); err != nil {
			return err
		}
		w.renewed = time.Now()
	}
	if err := w.verify(ctx, m); err != nil {
		return err
	}
	w.maintain(m) // only now, when the archive is known to be reachable
	return nil
}

// flush writes the commits up to the mark, and those that follow in the same segment.
func (w *writer) flush(ctx context.Context, p host.Progress, m mark) error {
	for end := w.commits.number(); ; {
		s, content, err := w.commits.read(w.head)
		switch {
		case err == nil:
		case m.time == 0: // a follower leaves the decision to a leader
			return nil
		case err == errLost:
			w.lose(m)
			continue
		case err == errAhead && w.head.Through >= m.time: // this may be a former leader
			return err
		default:
			w.Log.Warn("The store has returned to an older state, so archiving begins a new history", "why", err)
			if err := w.begin(ctx, p, m); err != nil {
				return err
			}
			continue
		}
		if err := w.closeRun(ctx); err != nil {
			return err
		}
		if s.Last.Number >= m.number {
			s.Through = max(s.Through, m.time)
		}
		if err := w.append(ctx, s, content, p); err != nil || s.Last.Number >= end {
			return err
		}
	}
}

// append writes a segment, or only the head if it has no commit.
func (w *writer) append(ctx context.Context, s Segment, content []byte, p host.Progress) error {
	old, idle := w.head, s.Last.Number == s.After
	moved := w.written.NoSlots != (p.Slots == 0) || !slices.Equal(w.written.Owners, p.Owners)
	if idle && s.Through == old.Through && !(moved && p.Leads) {
		return nil
	}
	if !idle {
		// Events go first: a leader that finds the segment does not look at its commits.
		if err := w.writeEvents(ctx, w.inheritedFlushes(s, content, p)...); err != nil {
			return err
		}
		if err := w.put(ctx, w.stream.path(commitsDir+"/"+s.name()), content); err != nil {
			return err
		}
		w.sample(s)
		w.commits.release(s.Last.Number, time.Time{})
	}
	if w.head = s; idle || moved {
		if err := w.writeHead(ctx, p); err != nil {
			if idle {
				w.head = old
			}
			return err
		}
	}
	w.publish()
	return nil
}

func (w *writer) writeHead(ctx context.Context, p host.Progress) error {
	head := Head{w.head.Last, w.head.Through, p.Slots == 0, p.Owners, w.Retention, 0}
	err := w.putJSON(ctx, w.stream.path(headObject), head)
	if err == nil {
		w.written = head
	}
	return err
}

// publish tells INFO the newest restorable instant.
func (w *writer) publish() {
	if !w.covered() || w.head.Last.Number < w.newest.Number {
		return
	}
	w.inGap = false
	w.mu.Lock()
	defer w.mu.Unlock()
	if sameLeadership(w.began, w.progress) {
		w.restorable = max(w.head.Through, w.newest.From)
	}
}

// lose continues after commits that will never be archived.
func (w *writer) lose(m mark) {
	if w.covered() {
		w.closed = Segment{After: w.head.Last.Number, Last: w.head.Last, Through: w.head.Through}
	}
	if !w.inGap && w.head.Through != 0 {
		w.inGap = true
		w.update(func(s *host.Status) { s.Gaps, s.LastGap = s.Gaps+1, m.time })
		w.Log.Error("The archive has a gap: commits were lost before they could be archived. Instants up to the next checkpoint "+
			"cannot be restored", "from", host.FormatTime(w.head.Through))
	}
	w.skipToNewest()
}

// closeRun keeps the idle time before a gap restorable. Only the head knew of it.
func (w *writer) closeRun(ctx context.Context) error {
	if w.closed.Through == 0 {
		return nil
	}
	err := w.put(ctx, w.stream.path(commitsDir+"/"+w.closed.name()), nil)
	if err == nil {
		w.closed = Segment{}
	}
	return err
}

func (w *writer) writeEvents(ctx context.Context, earlier ...host.Event) error {
	w.mu.Lock()
	events, noted := slices.Concat(earlier, w.events), len(w.events)
	w.mu.Unlock()
	if len(events) == 0 {
		return nil
	}
	name := fmt.Sprintf("%s/%016x-%016x", eventsDir, events[len(events)-1].Time, rand.Uint64())
	if err := w.putJSON(ctx, w.stream.path(name), events); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.events = slices.Delete(w.events, 0, noted)
	return nil
}

// inheritedFlushes finds the flushes among the commits from before this leadership. Their events may have died with their process.
func (w *writer) inheritedFlushes(s Segment, content []byte, p host.Progress) (events []host.Event) {
	w.mu.Lock()
	since := cmp.Or(w.activeSince, math.MaxInt64)
	w.mu.Unlock()
	if w.head.Last.Time >= since {
		return nil
	}
	commits, _ := decodeSegment(s, content, w.head.Last) // the buffer has made it
	for _, c := range commits {
		var f flushFinder
		if c.Time < since && persistence.WriteRows(&f, c.Rows) == nil && f.found {
			events = append(events, host.Event{Time: c.Time, Command: "FLUSHALL or FLUSHDB", Shard: p.Shard, Inferred: true})
		}
	}
	return events
}

// flushFinder is an engine.RowWriter that looks for the deletion of all keys of a database: see engine/rows.go.
type flushFinder struct{ found bool }

func (*flushFinder) Set(_, _ []byte) {}
func (*flushFinder) Delete([]byte)   {}

func (f *flushFinder) DeleteRange(from, _ []byte) {
	f.found = f.found || len(from) == 2 && from[0] == 'k' && from[1] != engine.RecordsDB
}
