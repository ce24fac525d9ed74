package raftlog

import (
	"encoding/binary"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/persistence/wal"
)

// recovery takes the records of a log, in order, when it is opened.
type recovery struct {
	log   *Log
	begun bool // a record has said where the log begins
	state bool // a record of a hard state was there

	each func(*raftpb.Entry) error // if not nil, it is called for every entry
}

// Check reads the log of a replica that does not run, and calls each for every entry, also for those that were overwritten later. It
// changes nothing. Of o it needs FS, Dir, ID and Index.
func Check(o Options, each func(*raftpb.Entry) error) error {
	o.ensureDefaults()
	l := &Log{o: o, wal: wal.New(wal.Options{FS: o.FS, Dir: o.Dir, Seed: o.ID, FileSize: o.FileBytes})}
	r := recovery{log: l, each: each}
	if err := l.wal.Recover(0, r.record); err != nil {
		return err
	}
	if err := r.check(); err != nil {
		return err
	}
	return l.reaches()
}

func (r *recovery) record(rec wal.Record) error {
	l := r.log
	switch rec.Kind {
	case wal.Entry, wal.ConfChange, wal.ConfChangeV2:
		if !r.begun { // the oldest that is kept. The term of the one before it follows in a record of a hard state
			r.begun = true
			l.before = position{index: rec.Index - 1}
		}
		e := entryOf(rec)
		if r.each != nil {
			if err := r.each(e); err != nil {
				return err
			}
		}
		return l.add(e, rec.At)
	case wal.State, wal.Begin:
		if len(rec.Data) != 24 {
			return wal.Damage(fmt.Sprintf("record %d has a hard state of %d bytes", rec.At.Number, len(rec.Data)))
		}
		l.hard.term = binary.BigEndian.Uint64(rec.Data)
		l.hard.vote = binary.BigEndian.Uint64(rec.Data[8:])
		l.hard.commit = binary.BigEndian.Uint64(rec.Data[16:])
		at := position{rec.Index, rec.Term}
		switch {
		case rec.Kind == wal.Begin || !r.begun:
			l.reset(at)
		case at.index > l.last():
			return wal.Damage(fmt.Sprintf("the log begins after entry %d, but entry %d is its last", at.index, l.last()))
		case at.index >= l.before.index:
			l.drop(at.index)
			l.before = at
		}
		r.begun, r.state = true, true
		return nil
	}
	return wal.Damage(fmt.Sprintf("record %d has unknown kind %d", rec.At.Number, rec.Kind))
}

// check judges the whole.
func (r *recovery) check() error {
	l := r.log
	if !r.state {
		return wal.Damage("its hard state is missing")
	}
	if term := l.termOf(l.last()); term > l.hard.term { // its hard state was written behind the entry, and lost. It had no vote
		l.hard.term, l.hard.vote = term, 0
	}
	if l.hard.commit > l.last() {
		return wal.Damage(fmt.Sprintf("entry %d is committed, but entry %d is its last", l.hard.commit, l.last()))
	}
	return nil
}
