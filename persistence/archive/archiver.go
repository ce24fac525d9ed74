package archive

// The archiver of a process. It outlives the servers and replicas in it. One goroutine runs its writer, which
// leaves the requests to jobs.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/evald/evald/persistence"
	"github.com/evald/evald/persistence/archive/bucket"
	"github.com/evald/evald/persistence/archive/host"
)

// Options configure an Archiver.
type Options struct {
	Bucket          bucket.Bucket
	Path            string // of a bucket in a directory; "" for any other
	Dir             string // the data directory of the store, which no other archiver may use
	NodeDir         string // that of the node, which its shards share; "": Dir
	CheckpointEvery time.Duration
	Retention       time.Duration // 0: for ever
	BufferBytes     int
	Log             *slog.Logger
}

const (
	uploadEvery = time.Second
	// standbyKeeps is how long a follower keeps commits that it would have to archive after a failover.
	standbyKeeps = 5 * time.Minute
	closeTime    = 5 * time.Second
	maxLag       = 10 * time.Second // above it, the status is an error
	maxEvents    = 10_000
	repeatLog    = time.Minute
)

// An Archiver implements host.Archiver.
type Archiver struct {
	Options
	commits buffer
	wake    chan struct{}
	stop    context.CancelFunc
	done    chan struct{}

	deleted error // what a writer has missed in the archive, for the next one
	placed  bool  // see notePlace

	pendingEnd atomic.Pointer[uint64] // the last commit in pendingFile; nil: none were read
	complete   atomic.Bool            // the shutdown has left nothing to archive

	store sync.Mutex // held while the server's Checkpoint runs

	mu          sync.Mutex // guards the rest
	progress    host.Progress
	waiting     mark // the oldest one whose commits the buffer may not have yet
	reached     mark // the newest one of this leadership whose commits it has
	events      []host.Event
	status      host.Status
	activeSince int64
	restorable  int64
	failures    [tasks]error
	logged      [tasks]time.Time
}

// A mark says that all commits before a time have numbers up to number.
type mark struct {
	time   int64
	number uint64
}

// A task is a part of the work that fails and recovers by itself.
type task int

const (
	opening task = iota
	writingCommits
	renewingHead
	writingCheckpoint
	verifying
	pruning
	tasks
)

// Start starts an archiver. The store must be given its Tap before the server reports anything.
func Start(o Options) *Archiver {
	a := &Archiver{Options: o, wake: make(chan struct{}, 1), done: make(chan struct{})}
	a.commits.limit, a.commits.filled = o.BufferBytes, a.hurry
	var ctx context.Context
	ctx, a.stop = context.WithCancel(context.Background())
	go a.run(ctx)
	return a
}

// Tap returns what takes the store's commits.
func (a *Archiver) Tap() persistence.Tap { return tap{a} }

func (a *Archiver) hurry() {
	select {
	case a.wake <- struct{}{}:
	default:
	}
}

// Report implements host.Archiver.
func (a *Archiver) Report(p host.Progress) {
	number := a.commits.number()
	a.mu.Lock()
	defer a.mu.Unlock()
	if !sameLeadership(p, a.progress) {
		a.waiting, a.reached, a.activeSince, a.restorable = mark{}, mark{}, 0, 0
		a.failures = [tasks]error{}
	}
	a.progress = p
	a.settle(number)
	if p.Time != 0 && a.waiting.time == 0 {
		a.waiting = mark{p.Time, cmp.Or(p.Number, number)}
		a.settle(number)
	}
}

func sameLeadership(a, b host.Progress) bool {
	return a.Identity == b.Identity && a.Leads == b.Leads && a.Term == b.Term
}

// settle is told the newest commit in the buffer. mu is held.
func (a *Archiver) settle(number uint64) {
	if a.waiting.time == 0 || a.waiting.number > number {
		return
	}
	if a.reached.time == 0 {
		a.activeSince = a.waiting.time
		a.hurry()
	}
	a.reached, a.waiting = a.waiting, mark{}
}

func (a *Archiver) latest() (host.Progress, mark) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.progress, a.reached
}

// Note implements host.Archiver.
func (a *Archiver) Note(e host.Event) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.events) < maxEvents { // the server log has all
		a.events = append(a.events, e)
	}
}

// Detach implements host.Archiver.
func (a *Archiver) Detach() {
	a.mu.Lock()
	a.progress.Checkpoint = nil
	a.mu.Unlock()
	a.store.Lock()
	defer a.store.Unlock()
}

// Status implements host.Archiver.
func (a *Archiver) Status(now int64) host.Status {
	size := a.commits.size()
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.status
	s.Active, s.Buffered = a.progress.Leads, int64(size)
	if since := cmp.Or(a.restorable, a.activeSince); since != 0 {
		s.Lag = max(0, now-since)
	}
	switch err := cmp.Or(a.failures[:]...); {
	case err != nil:
		s.Error = err.Error()
	case !s.Active:
	case a.restorable == 0:
		s.Error = "nothing is known to be restorable yet: the archive is being read, or its first checkpoint is in progress"
	case s.LastGap > a.restorable:
		s.Error = "the archive has a gap: the newest commits are not restorable until the next checkpoint is complete"
	case s.Lag > maxLag.Microseconds():
		s.Error = fmt.Sprintf("the archive is too slow or silent: the commits of the last %d s are not restorable", s.Lag/1e6)
	}
	return s
}

func (a *Archiver) update(change func(*host.Status)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change(&a.status)
}

// finished takes the result of an attempt.
func (a *Archiver) finished(ctx context.Context, t task, err error) {
	if ctx.Err() != nil {
		return
	}
	a.mu.Lock()
	recovered := err == nil && a.failures[t] != nil
	warn := err != nil && (a.failures[t] == nil || time.Since(a.logged[t]) >= repeatLog)
	if a.failures[t] = err; err != nil {
		a.status.Errors++
	}
	if warn {
		a.logged[t] = time.Now()
	}
	a.mu.Unlock()
	what := [tasks]string{"opening", "commits", "head", "checkpoint", "verification", "pruning"}[t]
	if warn {
		a.Log.Warn("Archiving failed and will be retried; writes continue", "task", what, "error", err)
	} else if recovered {
		a.Log.Info("Archiving works again", "task", what)
	}
}

func (a *Archiver) scratch() string { return filepath.Join(a.Dir, "archive.part") }

func (a *Archiver) run(ctx context.Context) {
	defer close(a.done)
	ticker := time.NewTicker(uploadEvery)
	defer ticker.Stop()
	var w *writer
	tidy := sync.OnceFunc(func() { os.RemoveAll(a.scratch()) }) // what a killed process has left
	for wake := a.wake; ; {
		tick := false
		select {
		case <-ticker.C:
			tick = true
		case <-wake:
		case <-ctx.Done():
		}
		p, m := a.latest()
		if p.Checkpoint != nil { // so this process has locked the store
			tidy()
			a.notePlace()
			a.dropPending()
		}
		if w != nil && !sameLeadership(w.began, p) {
			w.close()
			w = nil
		}
		if ctx.Err() != nil {
			a.finish(w, p, m)
			return
		}
		if m.time == 0 {
			a.commits.release(0, time.Now().Add(-standbyKeeps))
			continue
		}
		var err error
		if w == nil {
			w, err = a.open(ctx, p, m, false)
			tick = true
		}
		if err == nil {
			err = w.step(ctx, p, m, tick)
		}
		if errors.Is(err, errReopen) {
			w.close()
			w = nil
		}
		a.finished(ctx, opening, err)
		if wake = a.wake; err != nil {
			wake = nil
		}
	}
}

// finish writes what is left when the process ends. A follower does so too, because the whole group may be stopping.
func (a *Archiver) finish(w *writer, p host.Progress, m mark) {
	if p.Shard == 0 && p.Incarnation == "" { // no server has reported
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeTime)
	defer cancel()
	var err error
	if w == nil {
		w, err = a.open(ctx, p, m, true)
	}
	if w != nil {
		defer w.close()
		err = w.flush(ctx, p, m)
	}
	if a.complete.Store(err == nil); err != nil && p.Leads {
		a.Log.Warn("Archiving failed at the shutdown", "error", err)
	}
}

// Close archives the remaining commits, after the store has been closed. After a few seconds it leaves them to the next start.
func (a *Archiver) Close() {
	a.stop()
	select {
	case <-a.done:
	case <-time.After(closeTime + time.Second): // a file system may hang
	}
	p, _ := a.latest()
	if a.complete.Load() {
		os.Remove(a.pendingPath())
	} else if err := a.savePending(); err != nil {
		a.Log.Error("The newest commits were not archived before the shutdown, and cannot be kept: the archive will have a gap", "error", err)
	} else if p.Leads {
		a.Log.Warn("The newest commits were not archived before the shutdown: the next start archives them", "file", a.pendingPath())
	}
}
