package persistence

// What continuous archiving (persistence/archive) needs of a store: its commits as they happen, and a way to repeat them.

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/cockroachdb/pebble/v2/batchrepr"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/persistence/rowbatch"
	"github.com/evald/evald/persistence/wal"
)

// timeRow ends the rows of every turn. Its value begins with the server time, u64.
const timeRow = "!state"

// A Position identifies a state of a store.
type Position struct {
	Number uint64 // of the newest commit; in a replica, the index of the newest entry
	Time   int64  // server time of the newest commit with rows, in unix us; 0 if there was none
}

// A Tap receives every commit of a store, in order. It is called on the commit path, so it must not block.
type Tap interface {
	// Begin says where the following commits start. origin is the same in all copies and replicas of a store.
	Begin(at Position, origin uint64)
	// Add takes a commit. Numbers rise, but may skip. rows may be empty, and are valid only during the call.
	Add(number uint64, rows []byte)
	// Needed returns the oldest commit that the WAL or Raft log should keep, so that a start after a crash can give the tap all that it
	// holds now. Any goroutine may call it after Begin.
	Needed() uint64
}

// BeginTap tells tap the position of the tables, which must not be taking commits.
func (t *Tables) BeginTap(tap Tap) error {
	number, _ := t.Applied()
	if err := t.applyThrough(number); err != nil {
		return err
	}
	at, err := t.position()
	tap.Begin(at, t.salt)
	return err
}

func (t *Tables) position() (at Position, err error) {
	if at.Number, err = t.readNumber(t.db, commitRow); err != nil {
		return at, err
	}
	row, err := t.Row([]byte(timeRow))
	if len(row) >= 8 {
		at.Time = int64(binary.BigEndian.Uint64(row))
	}
	return at, err
}

// openTap gives the tap the commits that are both in the WAL and in the tables, since a crash may have kept them from the archive. The
// replay of the WAL then gives it the others.
func (s *Store) openTap(found logContents) error {
	tap := s.opts.Tap
	if tap == nil {
		return nil
	}
	begun := false
	if found.log != nil {
		var d deltas
		err := found.log.Rewind(func(r wal.Record) error {
			switch rows, err := d.decode(r.Data, func([]byte) ([]byte, error) { return nil, errBadDelta }); {
			case err != nil: // the base of an old format's delta has been overwritten
				begun = false
			case begun:
				tap.Add(r.At.Number, rows)
			case CommitTime(rows) != 0:
				tap.Begin(Position{r.At.Number, CommitTime(rows)}, s.salt)
				begun = true
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("read the WAL in %s: %w", s.dir, reason(err))
		}
	}
	at, err := s.position()
	if err == nil && !begun {
		tap.Begin(at, s.salt)
	}
	return err
}

// tapNeeds returns the oldest commit that the WAL must keep for the tap. On a nearly full disk that is none, because writes never wait
// for the archive.
func (s *Store) tapNeeds() uint64 {
	if s.opts.Tap == nil || s.headroom() < 2*s.opts.LogBytes {
		return math.MaxUint64
	}
	return s.opts.Tap.Needed()
}

func (s *Store) tap(number uint64, batch []byte) {
	if s.opts.Tap != nil {
		s.opts.Tap.Add(number, batch)
	}
}

// CheckpointPosition returns the position of the checkpoint in dir, and changes none of its data.
func CheckpointPosition(dir string) (Position, error) {
	s, err := Open(Options{Dir: dir, ReadOnly: true})
	if err != nil {
		return Position{}, err
	}
	defer s.Close()
	if err := s.readNumbers(); err != nil {
		return Position{}, err
	}
	return s.position()
}

// WriteRows gives w the rows of a commit that a Tap has received.
func WriteRows(w engine.RowWriter, rows []byte) error { return rowbatch.Apply(w, rows) }

// HasRows reports whether a commit changes anything.
func HasRows(rows []byte) bool { return !batchrepr.IsEmpty(rows) }

// LastValue returns the value that a commit gives a row, or nil.
func LastValue(rows []byte, row string) (last []byte) {
	for r := rowbatch.Read(rows); r.Next(); {
		if r.Kind == rowbatch.Set && string(r.Key) == row {
			last = r.Value
		}
	}
	return last
}

// CommitTime returns the server time of a commit in unix us, or 0 if it has no rows.
func CommitTime(rows []byte) int64 {
	if value := LastValue(rows, timeRow); len(value) >= 8 {
		return int64(binary.BigEndian.Uint64(value))
	}
	return 0
}

// ReadStopped calls read with the rows of the store in dir, which no server may be using, and changes nothing. It refuses
// a store whose newest commits are only in its WAL or Raft log.
func ReadStopped(dir string, read func(engine.RowScanner) error) error {
	s, err := Open(Options{Dir: dir, ReadOnly: true})
	if err != nil {
		return err
	}
	defer s.Close()
	if err := s.checkFormat(); err != nil {
		return err
	}
	found, err := s.readLog()
	if err != nil {
		return err
	}
	incomplete := fmt.Errorf("the newest writes of %s are only in its WAL or Raft log: use a backup or a restored directory", dir)
	if s.needsRaftLog() {
		return incomplete
	}
	err = s.eachCommit(found, func([]byte) ([]byte, error) { return nil, incomplete }, func(batch []byte, _ uint64) error {
		if HasRows(batch) {
			return incomplete
		}
		return nil
	})
	if err != nil {
		return err
	}
	return s.readSnapshot(s.db.NewSnapshot(), read)
}
