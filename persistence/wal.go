package persistence

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/evald/evald/persistence/wal"
)

// The write-ahead log (WAL) of a single server; package wal has the files. It keeps the rows of a commit until they are flushed.
// Pebble's own WAL is disabled. A row that changes again and again costs WAL space each time, but only one entry in the write buffer.
//
// Commits are numbered. Each flush stores the number of its newest commit, so a start replays only later ones. With an archive, the WAL
// also keeps the flushed commits that are not uploaded yet (archive.go).

// slowSync is how long a sync or a write may take before the log says so.
const slowSync = 5 * time.Second

const writeBackBytes = 1 << 20

// storeLog is the WAL, with the timing of its writes and syncs.
type storeLog struct {
	*wal.Log
	syncs     atomic.Int32               // in flight
	took      atomic.Int64               // ns that the newest sync took, 0 before the first
	idleTimer atomic.Pointer[time.Timer] // logs a slow sync; nil while a sync uses it
	slow      *time.Timer                // logs a slow write
	grown     atomic.Int64               // bytes appended since writeBack was sent
	writeBack signal

	releasing  sync.Mutex
	releasable uint64 // the records before it are released as soon as the tap allows it

	newest uint64 // record at the last call of seal, which alone uses it
	sealed uint64 // record that seal has written last, or that was there at the start
}

// newLog returns an unopened WAL whose file system ends the process at a failure. It cannot share Pebble's, whose health checks allow
// only one operation on a file at a time.
func (s *Store) newLog() *wal.Log {
	return wal.New(wal.Options{
		FS:  failStop{s.FS(), &s.Tables},
		Dir: s.dir, Seed: s.salt, FileSize: s.opts.LogBytes,
		Full: func(newest uint64) { s.done.Go(func() { s.recycle(newest) }) },
	})
}

// createLog makes a log whose first commit will have the given number.
func (s *Store) createLog(first uint64) error {
	s.wal.Log = s.newLog()
	if err := s.wal.Create(first); err != nil {
		return fmt.Errorf("create the WAL in %s: %w", s.dir, reason(err))
	}
	return nil
}

// recycle waits until the commits up to last are flushed, and then releases their part of the WAL.
func (s *Store) recycle(last uint64) {
	if s.Persist(last) {
		s.must("release the WAL", s.releaseLog(last+1))
	}
}

// releaseLog notes that the tables have the commits before first. It releases the flushed commits that the tap does not need, so it must
// be repeated as the archive catches up. Any goroutine may call it.
func (s *Store) releaseLog(first uint64) error {
	w := &s.wal
	w.releasing.Lock()
	w.releasable = max(w.releasable, first)
	first = w.releasable
	w.releasing.Unlock()
	return w.Release(min(first, s.tapNeeds()))
}

// append gives a commit to the operating system and returns its number.
func (w *storeLog) append(s *Store, batch []byte) uint64 {
	w.slow.Reset(slowSync)
	number, err := w.Append(wal.Record{Kind: wal.Commit, Data: batch})
	s.must("write the WAL", err)
	w.slow.Stop()
	if w.grown.Add(wal.Size(len(batch))) >= min(writeBackBytes, s.opts.LogBytes/32) {
		w.grown.Store(0)
		w.writeBack.send()
	}
	return number
}

// writeBackLoop is a goroutine that hands the WAL to the disk as it grows, which keeps its syncs short, and prepares its rotation.
func (s *Store) writeBackLoop() {
	for {
		select {
		case <-s.stop:
			return
		case <-s.wal.writeBack:
		}
		if Policy(s.policy.Load()) != Always {
			s.must("write the WAL", s.wal.WriteBack())
		}
		if s.headroom() <= 0 { // the remaining space is for deletions
			continue
		}
		if err := s.wal.Prepare(); !errors.Is(err, syscall.ENOSPC) { // that only ends a wait for space when the store closes
			s.must("prepare a WAL file", err)
		}
	}
}

// fits reports whether a batch of n bytes can be appended without a wait: the file has room for it, and no sync is under
// way, which could hold up the write.
func (w *storeLog) fits(n int) bool { return w.syncs.Load() == 0 && w.Fits(n) }

// sync returns when every commit appended before is on disk. Any goroutine may call it.
func (w *storeLog) sync(s *Store) {
	slow := w.idleTimer.Swap(nil)
	if slow == nil {
		slow = time.AfterFunc(slowSync, func() { s.slowLog("sync") })
	} else {
		slow.Reset(slowSync)
	}
	began := time.Now()
	w.syncs.Add(1)
	s.must("sync the WAL", w.Sync())
	w.syncs.Add(-1)
	w.took.Store(int64(time.Since(began)))
	slow.Stop()
	w.idleTimer.Store(slow)
}

// syncsWithin reports whether the newest sync took no longer than d. Before the first sync it is false.
func (w *storeLog) syncsWithin(d time.Duration) bool {
	took := w.took.Load()
	return took > 0 && took <= int64(d)
}

func (s *Store) slowLog(what string) {
	s.counters.slowDisk.Add(1)
	s.opts.Log.Warn("disk is slow", "waits", what+" of the log", "longer_than", slowSync)
}

func (w *storeLog) close() error {
	if w.Log == nil {
		return nil
	}
	return w.Close()
}

// dropLog removes the flushed WAL of a store that becomes a Raft node's.
func (s *Store) dropLog() error {
	if s.wal.Log == nil {
		return nil
	}
	if !s.isReplica() {
		if err := errors.Join(s.db.Set(termRow, u64(0), pebble.NoSync), s.db.Flush()); err != nil {
			return s.openError(err)
		}
	}
	if err := s.wal.Remove(); err != nil {
		return fmt.Errorf("remove the WAL in %s: %w", s.dir, reason(err))
	}
	s.wal.Log = nil
	return nil
}

// isReplica reports whether the tables are, or were, those of a replica.
func (t *Tables) isReplica() bool {
	term, _ := t.Row(termRow)
	return term != nil
}

var errInCluster = errors.New("belongs to a node of a cluster, and its latest writes are in the Raft log; start it with " +
	"--cluster, or make a standalone copy with evald cluster recover")
