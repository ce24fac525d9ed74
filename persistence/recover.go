package persistence

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"syscall"

	"github.com/cockroachdb/pebble/v2"

	"github.com/evald/evald/persistence/wal"
)

// Replaying the WAL at a start.

// logContents describes the commits that the WAL has and the tables lack.
type logContents struct {
	log     *wal.Log     // nil if there is none, or none of today's form
	commits []wal.Record // of a log of the old form that Pebble lacks, in order
	count   int          // of the commits in log that Pebble lacks; they may not fit in memory together
	first   uint64       // number of the first of these
	newest  uint64       // number of the newest commit, in the log or in Pebble
}

// readLog reads which commits Pebble has, and those that follow in the log. It changes nothing.
func (s *Store) readLog() (found logContents, err error) {
	if s.version == 0 { // not finished: there was no commit
		return found, nil
	}
	if err := s.readNumbers(); err != nil {
		return found, err
	}
	found.newest = s.applier.applied
	if s.version < 3 {
		return s.readOldLog()
	}
	if s.needsRaftLog() {
		return found, nil
	}
	found.log = s.newLog()
	found.first = found.newest + 1
	err = found.log.Recover(found.first, func(wal.Record) error {
		found.count++
		return nil
	})
	var damage wal.Damage
	if errors.As(err, &damage) {
		return found, s.damagedLog(damage)
	}
	if err != nil {
		return found, fmt.Errorf("read the WAL in %s: %w", s.dir, reason(err))
	}
	found.newest = found.log.Newest()
	return found, nil
}

// eachCommit calls f for the commits that Pebble lacks, in order. base returns a row's value as the commits so far have left it.
func (s *Store) eachCommit(found logContents, base func(key []byte) ([]byte, error), f func(batch []byte, number uint64) error) error {
	var d deltas
	visit := func(r wal.Record) error {
		if len(r.Data) < emptyBatch {
			return pebble.ErrInvalidBatch
		}
		batch, err := d.decode(r.Data, base)
		if err != nil {
			return err
		}
		return f(batch, r.At.Number)
	}
	if found.count > 0 {
		return s.newLog().Recover(found.first, visit)
	}
	for _, r := range found.commits {
		if err := visit(r); err != nil {
			return err
		}
	}
	return nil
}

func (s *Store) damagedLog(damage wal.Damage) error {
	return fmt.Errorf("%s is corrupt, or an incomplete copy of a store: %w, so the latest writes are missing; put the file "+
		"back, or restore a backup",
		s.dir, damage)
}

// recoverLog replays the commits that only the WAL has, and opens it for writing.
func (s *Store) recoverLog(found logContents) error {
	if s.version == 3 {
		if err := s.setVersion(); err != nil {
			return err
		}
	}
	if err := s.openPieces(); err != nil {
		return err
	}
	if s.replica && s.isReplica() { // a copy: its log has a commit without rows (writeLog), which is no entry of the cluster
		found.count, found.newest = 0, s.applier.applied
	}
	if s.wal.Log == nil { // else finishNew has just made it
		if found.log == nil && s.version >= replicaVersion && !s.replica {
			return fmt.Errorf("the store in %s %w", s.opts.Dir, errInCluster)
		}
		if n := found.count + len(found.commits); n > 0 || found.newest > s.applier.applied {
			if err := s.replay(found); err != nil {
				return s.openError(err)
			}
			if n > 0 {
				s.opts.Log.Info("replayed commits from the WAL", "count", n)
			}
		}
		if err := s.openLog(found); err != nil {
			return err
		}
	}
	if s.applier.number = found.newest; s.unflushed.rows == nil {
		s.applier.applied = found.newest
	}
	if s.replica {
		return s.dropLog()
	}
	if s.isReplica() { // a copy of one: it is a store by itself now
		// On disk before the first commit: the log of a copy that is a replica's is not read.
		return errors.Join(s.db.Delete(termRow, pebble.NoSync), s.db.Delete([]byte(MembersRow), pebble.NoSync), s.db.Flush())
	}
	return nil
}

// openLog opens the WAL for writing, and releases the commits that the tables have.
func (s *Store) openLog(found logContents) error {
	if s.version < 3 {
		if err := s.createLog(found.newest + 1); err != nil {
			return err
		}
		return s.setVersion()
	}
	if s.wal.Log = found.log; found.log == nil {
		return nil
	}
	first := found.newest + 1
	if s.unflushed.rows != nil {
		first = found.first
	}
	if err := errors.Join(found.log.Open(), s.releaseLog(first)); err != nil {
		return fmt.Errorf("open the WAL in %s: %w", s.dir, reason(err))
	}
	return nil
}

// replayed holds the rows of the WAL if the start had no room to flush them. Load then reads them as an overlay of the tables.
type replayed struct {
	rows   *pebble.Batch // nil: they were flushed
	newest uint64        // commit
}

func (r *replayed) drop() error {
	rows := r.rows
	if r.rows = nil; rows == nil {
		return nil
	}
	return rows.Close()
}

// replay flushes the commits of the WAL. If the disk has no room for that, it leaves them in the write buffer, so that the server can
// start, answer reads and take the deletions that make room.
func (s *Store) replay(found logContents) error {
	if found.log != nil {
		if err := found.log.SyncRotation(); err != nil {
			return err
		}
	}
	w, fits := s.applier.active, true
	flush := func(number uint64) error {
		w.stamp(number, 0)
		err := s.flush(w)
		if err == nil {
			w.reset(w.size)
			s.applier.applied = number
		} else if errors.Is(err, syscall.ENOSPC) && found.log != nil && !s.replica {
			fits, err = false, nil
		}
		return err
	}
	err := s.eachCommit(found, s.baseIn(w), func(batch []byte, number uint64) error {
		s.tap(number, batch)
		// The rows normally fit, as they did in the two buffers before the crash.
		if err := w.add(batch, false); err != nil || int64(w.size) < 2*s.opts.MemTableSize || !fits {
			return err
		}
		return flush(number)
	})
	if fits = true; err == nil {
		err = flush(found.newest)
	}
	if err != nil || fits {
		s.applier.reset()
		return err
	}
	s.diskFull()
	s.applier.measure()
	s.unflushed = replayed{s.db.NewIndexedBatch(), found.newest}
	return w.copyTo(s.unflushed.rows, &s.pieces)
}

// baseIn returns the lookup of a delta's base for commits that are being added to w. No range delete covers a base.
func (s *Store) baseIn(w *writeBuffer) func(key []byte) ([]byte, error) {
	return func(key []byte) ([]byte, error) {
		if r := w.find(key); r != nil {
			value, _ := w.value(r)
			return value, nil
		}
		return s.Row(key)
	}
}

// readNumbers reads the log's salt, the mark of pieces and the number of the newest commit that Pebble has.
func (t *Tables) readNumbers() (err error) {
	if t.salt, err = t.readNumber(t.db, saltRow); err != nil {
		return err
	}
	if t.pieces.mark, err = t.Row(markRow); err != nil {
		return err
	}
	if t.applier.applied, err = t.readNumber(t.db, commitRow); err != nil {
		return err
	}
	t.applier.term, err = t.readNumber(t.db, termRow)
	return err
}

// readNumber returns the number in a row of the store's own, 0 if there is no such row.
func (t *Tables) readNumber(from pebble.Reader, row []byte) (uint64, error) {
	v, err := t.readRow(from, row)
	if v == nil || err != nil {
		return 0, err
	}
	if len(v) != 8 {
		return 0, fmt.Errorf("the store in %s is corrupt: bad row %q", t.opts.Dir, row)
	}
	return binary.BigEndian.Uint64(v), nil
}

// newSalt returns a random value. It seeds the WAL's checksums, which ties the WAL to its store.
func newSalt() []byte {
	salt := make([]byte, 8)
	_, _ = rand.Read(salt) // never fails
	return salt
}
