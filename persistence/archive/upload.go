package archive

// From the buffer to the bucket. The writer cuts segments in order, uploads several at once, and confirms them in order again. So a
// later segment can be in the archive before an earlier one; Contents.runs ignores it until the earlier one has arrived.

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/persistence"
	"github.com/evald/evald/persistence/archive/host"
)

const (
	uploadsAtOnce  = 16
	maxUnconfirmed = 4096
)

// An upload puts events, and then a segment. It may lack either. Events go first, because a leader that finds a segment does not look at
// its commits. An upload keeps its data, so the buffer may overflow behind it.
type upload struct {
	events  []host.Event
	name    string   // of the segment; "": none
	content [][]byte // until the first attempt
	size    int      // of content
	sealed  []byte

	reaches *Segment // the writer's head once this upload and all earlier ones are done; nil: unchanged
	start   uint64   // the writer's start at that head
	gap     bool     // the segment has no commits, and closes the run before a gap

	active, done bool
	err          error // of the last attempt
}

// uploads is a writer's queue of them.
type uploads struct {
	queue   []*upload // the first is not done
	active  int
	bytes   int  // sum of the sizes of those that are not done
	failing bool // the attempt that ended last has failed
}

// cutSegments queues an upload for each full segment in the buffer. With all, it also takes the remaining commits and events.
func (w *writer) cutSegments(ctx context.Context, p host.Progress, m mark, all bool) error {
	for {
		s, content, size, err := w.commits.read(w.cut)
		switch {
		case err == nil:
		case m.time == 0: // a follower leaves the decision to a leader
			return nil
		case err == errLost:
			w.lose(m)
			continue
		case err == errAhead && w.cut.Through >= m.time: // this may be a former leader
			return err
		default:
			w.Log.Warn("The store has returned to an older state, so archiving begins a new history", "why", err)
			if err := w.begin(ctx, p, m); err != nil {
				return err
			}
			continue
		}
		full := size >= w.commits.segmentSize()
		if !full && !all || w.uploads.bytes >= w.commits.limit || len(w.queue) >= maxUnconfirmed {
			return nil
		}
		if s.Last.Number >= m.number {
			s.Through = max(s.Through, m.time)
		}
		u := &upload{events: w.takeEvents(), start: w.start}
		if s.Last.Number > s.After {
			u.events = append(w.inheritedFlushes(s, content, p), u.events...)
			u.name, u.content, u.size, u.reaches = w.segmentPath(s), content, size, &s
		}
		if w.cut = s; u.name != "" || len(u.events) > 0 {
			w.queue, w.uploads.bytes = append(w.queue, u), w.uploads.bytes+u.size
		}
		if !full {
			return nil
		}
	}
}

func (w *writer) segmentPath(s Segment) string { return w.stream.path(commitsDir + "/" + s.name()) }

// lose continues after commits that will never be archived. An empty segment tells readers that the gap is final, and keeps the idle
// time before it restorable.
func (w *writer) lose(m mark) {
	old := w.cut
	if !w.inGap && old.Through != 0 {
		w.inGap = true
		w.update(func(s *host.Status) { s.Gaps, s.LastGap = s.Gaps+1, m.time })
		w.Log.Error("The archive has a gap: commits were lost before they could be archived. Instants up to the next checkpoint "+
			"cannot be restored", "from", host.FormatTime(old.Through))
	}
	if n := len(w.queue); n == 0 || !w.queue[n-1].gap {
		u := &upload{gap: true}
		if old.Through != 0 {
			u.name = w.segmentPath(Segment{After: old.Last.Number, Last: old.Last, Through: old.Through})
		}
		w.queue = append(w.queue, u)
	}
	w.skipToNewest()
	u := w.queue[len(w.queue)-1]
	u.reaches, u.start = new(w.cut), w.start
}

// send starts the uploads that wait. While the bucket fails, it starts only one at a time, and only if retry is set.
func (w *writer) send(retry bool) {
	for _, u := range w.queue {
		if w.active >= uploadsAtOnce || w.failing && (!retry || w.active > 0) {
			return
		}
		if u.active || u.done {
			continue
		}
		u.active = true
		w.active++
		stream := w.stream
		w.spawn(func(ctx context.Context) func() {
			err := w.attempt(ctx, stream, u)
			return func() { w.uploaded(u, err) }
		})
	}
}

// attempt runs in a job, which owns u's data meanwhile.
func (a *Archiver) attempt(ctx context.Context, s Stream, u *upload) error {
	if n := len(u.events); n > 0 {
		name := s.path(fmt.Sprintf("%s/%016x-%016x", eventsDir, u.events[n-1].Time, rand.Uint64()))
		content, _ := json.Marshal(u.events) // plain data
		if err := a.put(ctx, a.Bucket, name, seal(name, content)); err != nil {
			return err
		}
		u.events = nil
	}
	if u.name == "" {
		return nil
	}
	if u.sealed == nil {
		u.sealed, u.content = seal(u.name, slices.Concat(u.content...)), nil
	}
	return a.put(ctx, a.Bucket, u.name, u.sealed)
}

// uploaded takes the result of an attempt.
func (w *writer) uploaded(u *upload, err error) {
	w.active--
	u.active, u.done, u.err, w.failing = false, err == nil, err, err != nil
	if err != nil {
		w.finished(w.jobs.ctx, writingCommits, err)
		return
	}
	u.sealed, w.uploads.bytes = nil, w.uploads.bytes-u.size
	for len(w.queue) > 0 && w.queue[0].done {
		first := w.queue[0]
		if w.queue = w.queue[1:]; first.reaches != nil {
			w.confirm(*first.reaches, first.start)
		}
		if first.size > 0 {
			w.sample(w.head)
		}
	}
	if !slices.ContainsFunc(w.queue, func(u *upload) bool { return u.err != nil }) {
		w.finished(w.jobs.ctx, writingCommits, nil)
	}
}

func (a *Archiver) takeEvents() (events []host.Event) {
	a.mu.Lock()
	defer a.mu.Unlock()
	events, a.events = a.events, nil
	return events
}

// inheritedFlushes finds the flushes among the commits from before this leadership. Their events may have died with their process.
func (w *writer) inheritedFlushes(s Segment, content [][]byte, p host.Progress) (events []host.Event) {
	w.mu.Lock()
	since := cmp.Or(w.activeSince, math.MaxInt64)
	w.mu.Unlock()
	if w.cut.Last.Time >= since {
		return nil
	}
	commits, _ := decodeSegment(s, slices.Concat(content...), w.cut.Last) // the buffer has made it
	for _, c := range commits {
		var f flushFinder
		if c.Time < since && persistence.WriteRows(&f, c.Rows) == nil && f.found {
			events = append(events, host.Event{Time: c.Time, Command: "FLUSHALL or FLUSHDB", Shard: p.Shard, Inferred: true})
		}
	}
	return events
}

// flushFinder is an engine.PatchWriter that looks for the deletion of all keys of a database: see engine/rows.go.
type flushFinder struct{ found bool }

func (*flushFinder) Set(_, _ []byte)   {}
func (*flushFinder) Patch(_, _ []byte) {}
func (*flushFinder) Delete([]byte)     {}

func (f *flushFinder) DeleteRange(from, _ []byte) {
	f.found = f.found || len(from) == 2 && from[0] == 'k' && from[1] != engine.RecordsDB
}
