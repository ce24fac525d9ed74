package persistence

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/evald/evald/persistence/wal"
)

// The write-ahead log of a single server (package wal). It keeps the rows of a commit until Pebble has written them to
// tables. Pebble's own log is off.
//
// Pebble gets the rows later (apply.go). A row that is written again and again costs some bytes of log each time, but
// only one entry in the write buffer.
//
// Commits are numbered. Pebble keeps the number of the newest commit that it has, so a start replays only later ones.

// slowSync is how long a sync or a write may take before the log says so.
const slowSync = 5 * time.Second

// storeLog is the log, and what the store knows of its disk.
type storeLog struct {
	*wal.Log
	syncs     atomic.Int32               // under way
	took      atomic.Int64               // ns that the newest sync took, 0 before the first
	idleTimer atomic.Pointer[time.Timer] // logs a slow sync; nil while a sync uses it
	slow      *time.Timer                // logs a slow write

	newest uint64 // record at the last call of seal, which alone uses it
	sealed uint64 // record that seal has written last, or that was there at the start
}

// newLog returns a log that has not been opened. Its file system ends the process at a failure. It is not the one that
// Pebble uses: that watches for slow disks, and takes only one operation on a file at a time.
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

// recycle waits until the rows of the commits up to last are in tables. Then their part of the log is free.
func (s *Store) recycle(last uint64) {
	if s.Persist(last) {
		s.must("release the WAL", s.wal.Release(last+1))
	}
}

// append gives a commit to the operating system and returns its number.
func (w *storeLog) append(s *Store, batch []byte) uint64 {
	w.slow.Reset(slowSync)
	number, err := w.Append(wal.Record{Kind: wal.Commit, Data: batch})
	s.must("write the WAL", err)
	w.slow.Stop()
	return number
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

// dropLog removes the log from tables that are a replica's from here on. They have the rows of all its commits.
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
