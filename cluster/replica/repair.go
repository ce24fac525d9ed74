package replica

// This file finds the rows in which a deposed leader's keyspace differs from the tables. Those are the rows of its uncommitted turns, and
// of the entries that the tables have got since. Once engine.Applier.Repair has read them back, the keyspace is that of any follower.

import (
	"errors"
	"fmt"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/bigcopy"
)

// uncommitted has the turns with which a server has stepped down.
type uncommitted struct {
	entries     []*raftpb.Entry
	tail, batch []byte // see leaderState
	lastApplied uint64
}

// takeUncommitted is called after a stepDown that was not clean.
func (c *core) takeUncommitted() (u uncommitted) {
	l := &c.lead
	u = uncommitted{l.proposed, l.tail, bigcopy.Append(nil, l.batch.Batch()), l.lastApplied}
	l.proposed, l.tail, l.lost = nil, nil, false
	l.batch.reset()
	return u
}

// divergence compares with tables that have the entries up to index.
func (u *uncommitted) divergence(log raft.Storage, index uint64) (*engine.Divergence, error) {
	d := new(engine.Divergence)
	var r reader
	for _, e := range u.entries {
		rows, _, err := r.next(e)
		if err == nil && rows != nil {
			err = writeRows(d, rows)
		}
		if err != nil {
			return nil, err
		}
	}
	if u.tail != nil {
		if err := writeRows(d, r.join(u.tail)); err != nil {
			return nil, err
		}
	}
	err := writeRows(d, u.batch)
	d.Committed()
	for f := (feed{index: u.lastApplied}); f.index < index && err == nil && d.Err() == nil; {
		_, err = f.next(log, index, d)
	}
	return d, errors.Join(err, d.Err())
}

// repaired says that the keyspace is as the entries up to index have left it.
func (c *core) repaired(index uint64) {
	c.lead.durable = c.lead.newest // nothing is left to wait for
	c.figures.repairs++
	c.setLastApplied(index)
	c.setHasKeyspace(true)
}

// repairWait is how long a repair waits for tables that make no progress.
const repairWait = 2 * time.Second

// Repair undoes the uncommitted turns after a Resign that was not clean. a has begun an entry. Durable then includes those turns, so no
// client may still wait for them. After an error the keyspace must be loaded again.
func (s *Store) Repair(a *engine.Applier) error {
	n := s.n
	tables, ok := n.tables.(interface {
		ReadAt(func(index uint64, scan engine.RowScanner) error) error
	})
	if !ok {
		return errors.ErrUnsupported
	}
	n.taker.more.Signal()
	n.mu.Lock()
	u := n.core.takeUncommitted()
	for applied, since := uint64(0), n.now(); n.core.applied < u.lastApplied && n.now()-since < int64(repairWait); n.changed.Wait() {
		if n.core.applied != applied {
			applied, since = n.core.applied, n.now()
		}
	}
	n.mu.Unlock()
	return tables.ReadAt(func(index uint64, scan engine.RowScanner) error {
		if index < u.lastApplied {
			return fmt.Errorf("the disk lacks %d committed entries", u.lastApplied-index)
		}
		d, err := u.divergence(n.log, index)
		if err != nil {
			return err
		}
		if err := a.Repair(d, scan); err != nil {
			return err
		}
		s.feed.index = index
		n.lock()
		defer n.unlock()
		n.core.repaired(index)
		return nil
	})
}
