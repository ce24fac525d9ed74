package replica

// This file has the Store's copies for clients: backups, saves and the snapshots of SYNC. Any goroutine may take one.
//
// A copy has every write that the cluster acknowledged before it began, or it fails. No node can tell that by itself: a follower may be
// cut off or have just started, and a leader may have been deposed. So each copy waits for a ReadIndex.

import (
	"errors"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/engine"
)

// SaveCopy makes a checkpoint in dir, named by the time, and keeps the newest keep of them.
func (s *Store) SaveCopy(dir string, keep int) error {
	if err := s.catchUp(); err != nil {
		return err
	}
	return s.n.tables.SaveCopy(dir, keep)
}

// Checkpoint makes dir a copy of the store.
func (s *Store) Checkpoint(dir string) error {
	if err := s.catchUp(); err != nil {
		return err
	}
	return s.CheckpointStale(dir)
}

// CheckpointStale makes dir a copy of the entries that this node knows to be committed. It needs no other node.
func (s *Store) CheckpointStale(dir string) error {
	if err := s.settle(); err != nil {
		return err
	}
	if t, ok := s.n.tables.(directoryTables); ok {
		if err := t.CheckBackup(dir); err != nil {
			return err
		}
	}
	return s.n.tables.Checkpoint(dir)
}

// FlushAhead is persistence.Tables.FlushAhead.
func (s *Store) FlushAhead() (flush func()) {
	if tables, ok := s.n.tables.(interface{ FlushAhead() func() }); ok {
		return tables.FlushAhead()
	}
	return nil
}

// ReadCommitted calls read with a snapshot of the rows that has every turn handed over so far.
func (s *Store) ReadCommitted(read func(engine.RowScanner) error) error {
	if err := s.catchUp(); err != nil {
		return err
	}
	tables, ok := s.n.tables.(interface {
		ReadApplied(func(engine.RowScanner) error) error
	})
	if !ok {
		return errors.ErrUnsupported
	}
	return tables.ReadApplied(read)
}

// catchUp returns when the tables have all that the cluster has committed by now, and every turn handed over.
//
// It fails on a leader that is deposed meanwhile. Its server has paused writes to get exactly its own turns, and the tables may now have
// those of the next leader.
func (s *Store) catchUp() error {
	n, c := s.n, s.n.core
	answer := make(chan bool, 1)
	n.lock()
	term := c.lead.term // 0 on a follower
	c.readIndexOfTables(n.now(), func(ok bool) { answer <- ok })
	n.unlock()
	n.taker.more.Signal()
	select {
	case ok := <-answer:
		if !ok || s.Sync() != nil {
			return cluster.ErrMayBeStale
		}
	case <-n.ended:
		return n.Err()
	case <-n.stop:
		return cluster.ErrMayBeStale
	}
	if err := s.settle(); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if term != 0 && (c.lead.term != term || !c.leads()) {
		return cluster.ErrMayBeStale
	}
	return nil
}

// settle returns when the tables have the committed entries that the keyspace has.
func (s *Store) settle() error {
	n := s.n
	n.taker.more.Signal()
	n.mu.Lock()
	defer n.mu.Unlock()
	for last := n.core.lead.lastApplied; n.core.applied < last; n.changed.Wait() {
		if n.Err() != nil {
			return n.Err()
		}
	}
	return nil
}
