// Package raftlog keeps the raft log of one replica in a write-ahead log: its entries and its hard state, which is the term,
// the vote and the commit index. It is the raft.Storage of the replica.
//
// The newest entries are in memory too. Of older ones the place is known, and they are read when a follower needs them.
//
// The log has no goroutine and no clock. Any goroutine may call its methods. Errors of the disk are returned, and after one
// the log takes nothing more.
package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/persistence/wal"
)

// Options say how a log is opened.
type Options struct {
	FS  vfs.FS
	Dir string // the log's own
	ID  uint64 // of the replica. Another replica's log is refused
	New bool   // the replica has no log yet. Else a log that is missing is refused

	Index, Term uint64            // of the newest entry that the tables have. A log without this entry begins anew behind it
	Members     *raftpb.ConfState // at that entry

	// Snapshot describes the copy of the tables that a follower can get when the log is too short for it.
	Snapshot func() (*raftpb.Snapshot, error)

	FileBytes   int64 // size of the log's files; default 64 MiB
	MemoryBytes int64 // of the entries that are kept in memory; default 32 MiB
	KeepBytes   int64 // how much log is kept for slow followers; default 1 GiB
}

func (o *Options) ensureDefaults() {
	if o.FileBytes == 0 {
		o.FileBytes = 64 << 20
	}
	if o.MemoryBytes == 0 {
		o.MemoryBytes = 32 << 20
	}
	if o.KeepBytes == 0 {
		o.KeepBytes = 1 << 30
	}
}

// Log is the log of one replica.
type Log struct {
	o       Options
	wal     *wal.Log
	writing sync.Mutex // held by whoever appends to wal, so that an old hard state cannot follow a newer one
	newest  uint64     // record at the last call of Seal. Guarded by writing
	sealed  uint64     // record that Seal has written last

	mu     sync.Mutex // guards the fields below
	before position   // of the entry before the first one
	places []wal.Place
	terms  []position // the first entry of each term
	recent []*raftpb.Entry
	bytes  int64 // of recent
	hard   hardState

	full atomic.Uint64 // newest record in files that are full
}

type position struct{ index, term uint64 }

type hardState struct{ term, vote, commit uint64 }

var _ raft.Storage = (*Log)(nil)

// Open opens the log of a replica, or makes it.
func Open(o Options) (*Log, error) {
	o.ensureDefaults()
	l := &Log{o: o}
	l.wal = wal.New(wal.Options{FS: o.FS, Dir: o.Dir, Seed: o.ID, FileSize: o.FileBytes, Full: l.full.Store})
	if err := l.open(); err != nil {
		_ = l.wal.Close()
		var damage wal.Damage
		if errors.As(err, &damage) {
			return nil, fmt.Errorf("the Raft log in %s is corrupt or belongs to another node: %w; start with --rejoin to get a "+
				"new identity and a snapshot from the cluster", o.Dir, err)
		}
		return nil, fmt.Errorf("open the Raft log in %s: %w", o.Dir, err)
	}
	return l, nil
}

func (l *Log) open() error {
	if l.o.New {
		if err := l.o.FS.MkdirAll(l.o.Dir, files.PrivateDir); err != nil {
			return err
		}
		if err := files.SyncDir(l.o.FS.OpenDir, l.o.FS.PathDir(l.o.Dir)); err != nil {
			return err
		}
		if err := l.wal.Create(1); err != nil {
			return err
		}
		return l.begin()
	}
	r := recovery{log: l}
	if err := l.wal.Recover(0, r.record); err != nil {
		return err
	}
	if err := r.check(); err != nil {
		return err
	}
	if err := l.wal.Open(); err != nil {
		return err
	}
	l.full.Store(l.wal.Closed())
	if err := l.reaches(); err != nil {
		return err
	}
	if term, err := l.Term(l.o.Index); err != nil || term != l.o.Term {
		return l.begin()
	}
	l.hard.commit = max(l.hard.commit, l.o.Index) // a commit index is not synced, so the tables may know a newer one
	return nil
}

// reaches returns an error if entries are missing between the tables and the log.
func (l *Log) reaches() error {
	if l.o.Index < l.before.index {
		return wal.Damage(fmt.Sprintf("the tables end at entry %d, and the log begins after entry %d", l.o.Index, l.before.index))
	}
	return nil
}

// begin lets the log begin anew behind the newest entry of the tables.
func (l *Log) begin() error {
	l.reset(position{l.o.Index, l.o.Term})
	l.hard.commit = l.o.Index
	if l.hard.term < l.o.Term {
		l.hard.term, l.hard.vote = l.o.Term, 0
	}
	r := stateRecord(wal.Begin, l.before, l.hard)
	if _, err := l.wal.Append(r); err != nil {
		return err
	}
	return l.wal.Sync()
}

// stateRecord returns the record of a hard state. It also says where the log begins.
func stateRecord(kind wal.Kind, before position, h hardState) wal.Record {
	data := binary.BigEndian.AppendUint64(make([]byte, 0, 24), h.term)
	data = binary.BigEndian.AppendUint64(data, h.vote)
	data = binary.BigEndian.AppendUint64(data, h.commit)
	return wal.Record{Kind: kind, Index: before.index, Term: before.term, Data: data}
}

func kindOf(t raftpb.EntryType) wal.Kind { return wal.Entry + wal.Kind(t) }

// Append writes what MsgStorageAppend messages hold, in order and at once. If sync is true, their responses must wait
// until Sync has returned. Else only the commit index has changed. A snapshot means that the tables have become a copy of
// another replica's: the log begins anew behind it.
func (l *Log) Append(ms ...*raftpb.Message) (sync bool, err error) {
	l.writing.Lock()
	defer l.writing.Unlock()
	hard, before := l.hard, l.before // only who holds writing changes them
	var records []wal.Record
	var entries []*raftpb.Entry // in records; nil for one that is none
	for _, m := range ms {
		if m.Term != nil {
			next := hardState{m.GetTerm(), m.GetVote(), max(hard.commit, m.GetCommit())}
			sync = sync || next.term != hard.term || next.vote != hard.vote
			hard = next
		}
		if s := m.GetSnapshot().GetMetadata(); s != nil {
			before = position{s.GetIndex(), s.GetTerm()}
			records, entries, sync = append(records, stateRecord(wal.Begin, before, hard)), append(entries, nil), true
		}
		for _, e := range m.GetEntries() {
			records = append(records, wal.Record{Kind: kindOf(e.GetType()), Index: e.GetIndex(), Term: e.GetTerm(), Data: e.GetData()})
			entries, sync = append(entries, e), true
		}
	}
	if hard != l.hard { // behind the entries, because it may commit them
		records, entries = append(records, stateRecord(wal.State, before, hard)), append(entries, nil)
	}
	if len(records) == 0 {
		return false, nil
	}
	if _, err := l.wal.Append(records...); err != nil {
		return false, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, e := range entries {
		if e != nil {
			err = errors.Join(err, l.add(e, records[i].At))
		} else if records[i].Kind == wal.Begin {
			l.reset(position{records[i].Index, records[i].Term})
		}
	}
	l.hard = hard
	return sync, err
}

// reset drops all entries. The log goes on behind the one at before.
func (l *Log) reset(before position) {
	l.before = before
	l.places, l.terms, l.recent, l.bytes = nil, nil, nil, 0
}

// add takes the place of an entry into the index, and the entry into memory. Entries of the same index and behind it go.
func (l *Log) add(e *raftpb.Entry, at wal.Place) error {
	index := e.GetIndex()
	if index <= l.before.index || index > l.last()+1 {
		return wal.Damage(fmt.Sprintf("entry %d follows entry %d", index, l.last()))
	}
	if index <= l.last() {
		l.truncate(index)
	}
	l.places = append(l.places, at)
	if len(l.terms) == 0 || l.terms[len(l.terms)-1].term != e.GetTerm() {
		l.terms = append(l.terms, position{index, e.GetTerm()})
	}
	l.recent = append(l.recent, e)
	l.bytes += memory(e)
	for l.bytes > l.o.MemoryBytes && len(l.recent) > 1 {
		l.forget(1)
	}
	return nil
}

// memory is about how much memory an entry takes.
func memory(e *raftpb.Entry) int64 { return int64(len(e.GetData())) + 150 }

// forget drops the oldest entries in memory.
func (l *Log) forget(n int) {
	for _, e := range l.recent[:n] {
		l.bytes -= memory(e)
	}
	clear(l.recent[:n])
	l.recent = l.recent[n:]
}

// truncate drops the entries from index on.
func (l *Log) truncate(index uint64) {
	for len(l.recent) > 0 && l.recent[len(l.recent)-1].GetIndex() >= index {
		l.bytes -= memory(l.recent[len(l.recent)-1])
		l.recent = l.recent[:len(l.recent)-1]
	}
	for len(l.terms) > 0 && l.terms[len(l.terms)-1].index >= index {
		l.terms = l.terms[:len(l.terms)-1]
	}
	l.places = l.places[:index-l.before.index-1]
}

func (l *Log) last() uint64 { return l.before.index + uint64(len(l.places)) }

// Sync returns when all that was appended before is on disk.
func (l *Log) Sync() error { return l.wal.Sync() }

// Seal is called now and then. If nothing was appended since the last call, it writes a record that says so. Without that, damage to the
// newest entries would look like the end that a crash leaves, and this replica would forget what it has confirmed.
func (l *Log) Seal() error {
	l.writing.Lock()
	defer l.writing.Unlock()
	newest := l.wal.Newest()
	if quiet := newest == l.newest; !quiet || newest == l.sealed && !l.wal.Wasteful() {
		l.newest = newest
		return nil
	}
	if err := l.wal.Sync(); err != nil { // a record says up to which one before it all are on disk
		return err
	}
	l.mu.Lock()
	before, hard := l.before, l.hard
	l.mu.Unlock()
	var err error
	if l.sealed, err = l.wal.Append(stateRecord(wal.State, before, hard)); err != nil {
		return err
	}
	return l.wal.Sync()
}

// Wasteful reports whether released files stay until the next Seal.
func (l *Log) Wasteful() bool { return l.wal.Wasteful() }

// Full returns the newest entry in files that are full. When the tables have it on disk, Release can make room.
func (l *Log) Full() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	full := l.full.Load()
	n := sort.Search(len(l.places), func(i int) bool { return l.places[i].Number > full })
	return l.before.index + uint64(n)
}

// Release drops entries that nobody needs: the tables have them on disk up to the index tables, and so have all live
// followers up to the index followers. A slow follower is waited for while the log is not larger than KeepBytes.
func (l *Log) Release(tables, followers uint64) error {
	first, err := l.trim(tables, followers)
	if err != nil {
		return err
	}
	// Without a lock: removing a file takes tens of milliseconds, and all followers do it at the same time. Even if first is 0, earlier
	// releases may count by now.
	return l.wal.Release(first)
}

// trim drops the entries for Release. It returns the oldest record that is still needed, or 0 if it has dropped none.
func (l *Log) trim(tables, followers uint64) (uint64, error) {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.mu.Lock()
	old, last := l.before.index, l.last()
	tables = min(tables, last)
	if tables > old {
		enough := sort.Search(int(tables-old), func(i int) bool { return l.wal.Since(l.places[i]) <= l.o.KeepBytes })
		followers = max(followers, old+uint64(enough))
	}
	index := min(tables, followers)
	if index <= old {
		l.mu.Unlock()
		return 0, nil
	}
	l.drop(index)
	l.hard.commit = max(l.hard.commit, index) // the tables may have been given more than Append was told of
	before, hard := l.before, l.hard
	var first uint64
	if len(l.places) > 0 {
		first = l.places[0].Number
	}
	l.mu.Unlock()
	// The newest hard state may be among what is released. So it is written again.
	number, err := l.wal.Append(stateRecord(wal.State, before, hard))
	if first == 0 {
		first = number
	}
	return first, err
}

// drop drops the entries up to index.
func (l *Log) drop(index uint64) {
	term := l.termOf(index)
	if n := int(index - (l.last() - uint64(len(l.recent)))); n > 0 {
		l.forget(n)
	}
	for len(l.terms) > 1 && l.terms[1].index <= index+1 {
		l.terms = l.terms[1:]
	}
	l.places = l.places[index-l.before.index:]
	l.before = position{index, term}
}

// Bytes returns how many bytes of the log's files are in use.
func (l *Log) Bytes() int64 { return l.wal.Bytes() }

// Close closes the log's files.
func (l *Log) Close() error { return l.wal.Close() }
