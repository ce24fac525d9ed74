package replica

// This file turns the directory of a stopped node into a standalone store, for a cluster that has lost its majority.

import (
	"errors"
	"path/filepath"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/persistence"
	"github.com/evald/evald/persistence/raftlog"
)

// Recovery describes the state that Recover has produced.
type Recovery struct {
	Term, Index uint64 // of the newest entry in the result
	Replayed    uint64 // entries taken from the Raft log
	Unconfirmed uint64 // those among them that the node did not know to be committed
	Committed   int64  // server time of the newest replayed write that it knew to be committed, in unix us; or 0
}

// Recover applies the Raft log in dir to the tables in dir, and writes the result to the new data directory out. It modifies
// dir, which must therefore be a scratch copy. id is the node's; with 0 the log is not read.
//
// Entries beyond the commit index are applied too. The index is not synced and reaches followers late, so these entries
// may hold acknowledged writes.
func Recover(dir string, id uint64, out string) (r Recovery, err error) {
	t, err := persistence.OpenTables(persistence.Options{Dir: dir, BallastBytes: -1})
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, t.Close()) }()
	if (directoryTables{Tables: t}).Members() == nil {
		return r, errors.New("this node never received the cluster's data: use another node or a backup")
	}
	r.Index, r.Term = t.Applied()
	if id != 0 {
		o := raftlog.Options{FS: t.FS(), Dir: filepath.Join(dir, "log"), ID: id, Index: r.Index, Term: r.Term}
		if err := r.replay(o, t); err != nil {
			return r, err
		}
	}
	return r, t.Checkpoint(out)
}

// replay applies the entries behind r.Index. A batch whose last part is missing is dropped whole.
func (r *Recovery) replay(o raftlog.Options, t *persistence.Tables) (err error) {
	log, err := raftlog.Open(o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	hard, _, _ := log.InitialState() // neither call can fail
	last, _ := log.LastIndex()
	err = eachBatch(log, r.Index+1, last, func(e *raftpb.Entry, rows []byte) {
		r.Index, r.Term = e.GetIndex(), e.GetTerm()
		if r.Index <= hard.GetCommit() {
			r.Committed = max(r.Committed, persistence.CommitTime(rows))
		}
		t.Apply(r.Index, r.Term, rows)
	})
	if err != nil {
		return err
	}
	r.Replayed, r.Unconfirmed = r.Index-o.Index, r.Index-min(r.Index, hard.GetCommit())
	return nil
}
