package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/persistence/wal"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

// model is what was appended to a log, from entry 1 on. It is kept beside the log, which has dropped the oldest.
type model struct {
	entries []string
	terms   []uint64
	hard    hardState
}

func (m *model) last() uint64 { return uint64(len(m.entries)) }

func (m *model) term(index uint64) uint64 {
	if index == 0 {
		return 0
	}
	return m.terms[index-1]
}

func (m *model) clone() model {
	return model{append([]string(nil), m.entries...), append([]uint64(nil), m.terms...), m.hard}
}

// difference says in what a log is not like the model.
func (m *model) difference(l *Log) error {
	first, _ := l.FirstIndex()
	last, _ := l.LastIndex()
	if last != m.last() || first > last+1 {
		return fmt.Errorf("the log has the entries %d to %d, and %d were appended", first, last, m.last())
	}
	if l.hard.term != m.hard.term || l.hard.vote != m.hard.vote {
		return fmt.Errorf("the hard state is %+v, not %+v", l.hard, m.hard)
	}
	if term, err := l.Term(first - 1); err != nil || term != m.term(first-1) {
		return fmt.Errorf("entry %d has term %d (%v), not %d", first-1, term, err, m.term(first-1))
	}
	list, err := l.Entries(first, last+1, 1<<40)
	if err != nil || uint64(len(list)) != last+1-first {
		return fmt.Errorf("%d entries from %d to %d: %w", len(list), first, last, err)
	}
	for i, e := range list {
		index := first + uint64(i)
		term, err := l.Term(index)
		same := e.GetIndex() == index && e.GetTerm() == m.term(index) && string(e.GetData()) == m.entries[index-1]
		if !same || term != m.term(index) || err != nil {
			return fmt.Errorf("entry %d is not what was appended: %v", index, e)
		}
	}
	return nil
}

func storageAppend(h *hardState, entries ...*raftpb.Entry) *raftpb.Message {
	m := &raftpb.Message{Type: raftpb.MsgStorageAppend.Enum(), Entries: entries}
	if h != nil {
		m.Term, m.Vote, m.Commit = new(h.term), new(h.vote), new(h.commit)
	}
	return m
}

func entry(index, term uint64, data string) *raftpb.Entry {
	return &raftpb.Entry{Index: new(index), Term: new(term), Data: []byte(data)}
}

func testOptions(fs vfs.FS) Options {
	return Options{FS: fs, Dir: "log", ID: 7, FileBytes: 8 << 10, MemoryBytes: 4 << 10, KeepBytes: 30 << 10}
}

func mustOpen(t *testing.T, o Options) *Log {
	t.Helper()
	l, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// run plays a replica: it appends, overwrites uncommitted entries, votes, syncs and releases, and crashes.
type run struct {
	rng     *rand.Rand
	fs      *vfs.MemFS
	log     *Log
	now     model
	written hardState // of the newest append
	states  []model   // after each record since then, the synced one first
	applied uint64    // that the tables have on disk
	first   uint64    // entry of the log
}

func (r *run) step() error {
	m := &r.now
	switch n := r.rng.IntN(20); {
	case n < 12:
		var msgs []*raftpb.Message
		for range 1 + r.rng.IntN(3) {
			msgs = append(msgs, r.message())
		}
		if _, err := r.log.Append(msgs...); err != nil {
			return err
		}
		r.states, r.written = append(r.states, m.clone()), m.hard
	case n < 17:
		if err := r.log.Sync(); err != nil {
			return err
		}
		r.states = []model{m.clone()}
		r.applied = m.hard.commit
	default:
		if full := r.log.Full(); full > 0 {
			return r.release(min(full, r.applied), r.applied-min(r.applied, uint64(r.rng.IntN(100))))
		}
	}
	return nil
}

// release releases, and looks whether too much or nothing at all was dropped.
func (r *run) release(tables, followers uint64) error {
	if err := r.log.Release(tables, followers); err != nil {
		return err
	}
	first, _ := r.log.FirstIndex()
	if first > r.first && first > tables+1 || first <= min(tables, followers) {
		return fmt.Errorf("the log begins at entry %d, the tables end at %d, followers at %d", first, tables, followers)
	}
	r.first = first
	return nil
}

// message makes a storage append as raft would, and does to the model what it says.
func (r *run) message() *raftpb.Message {
	m := &r.now
	var h *hardState
	if r.rng.IntN(4) == 0 { // an election
		m.hard.term++
		m.hard.vote = r.rng.Uint64N(3)
		h = &m.hard
		if r.rng.IntN(2) == 0 { // whose winner lacks some entries
			keep := m.hard.commit + r.rng.Uint64N(m.last()-m.hard.commit+1)
			m.entries, m.terms = m.entries[:keep], m.terms[:keep]
		}
		r.append()
		return storageAppend(&hardState{h.term, h.vote, h.commit}, entry(m.last(), m.hard.term, m.entries[len(m.entries)-1]))
	}
	var list []*raftpb.Entry
	for range r.rng.IntN(5) {
		r.append()
		list = append(list, entry(m.last(), m.hard.term, m.entries[len(m.entries)-1]))
	}
	if r.rng.IntN(2) == 0 {
		m.hard.commit += r.rng.Uint64N(m.last() - m.hard.commit + 1)
		h = &hardState{m.hard.term, m.hard.vote, m.hard.commit}
	}
	return storageAppend(h, list...)
}

// append adds an entry to the model. The hard state follows later, and may be lost without it.
func (r *run) append() {
	m := &r.now
	m.entries = append(m.entries, strings.Repeat(string(rune('a'+r.rng.IntN(26))), r.rng.IntN(600)))
	m.terms = append(m.terms, m.hard.term)
	state := m.clone()
	if state.hard = r.written; r.written.term < m.hard.term {
		state.hard = hardState{term: m.hard.term}
	}
	r.states = append(r.states, state)
}

// crash goes on with the disk as a power failure leaves it. The log must be as it was after some append, and not before the
// newest sync.
func (r *run) crash(percent int) error {
	if r.rng.IntN(3) > 0 { // else only the process was killed, and the disk may still lose what was not synced
		r.fs = r.fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: r.rng})
	}
	if err := r.log.Close(); err != nil {
		return err
	}
	o := testOptions(r.fs)
	o.Index = r.applied
	o.Term = r.now.term(r.applied)
	var err error
	if r.log, err = Open(o); err != nil {
		return err
	}
	var first error
	for i := len(r.states) - 1; i >= 0; i-- {
		m := r.states[i]
		if err = m.difference(r.log); err == nil {
			m.hard.commit = r.log.hard.commit
			r.first, _ = r.log.FirstIndex()
			r.now, r.states = m, []model{m.clone()}
			return nil
		}
		if first == nil {
			first = err
		}
	}
	return fmt.Errorf("the log is as it never was since the sync: %w, or %w", err, first)
}

func play(seed uint64, steps int) error {
	r := run{rng: rand.New(rand.NewPCG(seed, 3)), fs: vfs.NewCrashableMem(), first: 1}
	o := testOptions(r.fs)
	o.New = true
	var err error
	if r.log, err = Open(o); err != nil {
		return err
	}
	r.states = []model{r.now.clone()}
	for range 4 {
		percent := []int{0, 10, 50, 90, 100}[r.rng.IntN(5)]
		for i := range steps {
			if err := r.step(); err != nil {
				return fmt.Errorf("seed %d, step %d: %w", seed, i, err)
			}
			if i%10 > 0 {
				continue
			}
			if err := r.now.difference(r.log); err != nil {
				return fmt.Errorf("seed %d, step %d: %w", seed, i, err)
			}
		}
		if err := r.crash(percent); err != nil {
			return fmt.Errorf("seed %d, %d%% kept: %w", seed, percent, err)
		}
	}
	return r.log.Close()
}

func TestCrashesKeepWhatWasSynced(t *testing.T) {
	testtier.Slow(t)
	for seed := range testseed.Range(uint64(100)) {
		if err := play(seed, 100); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAnotherLogIsRefused(t *testing.T) {
	fs := vfs.NewMem()
	o := testOptions(fs)
	if _, err := Open(o); err == nil {
		t.Error("a log that does not exist was opened")
	}
	o.New = true
	if err := mustOpen(t, o).Close(); err != nil {
		t.Fatal(err)
	}
	o.New = false
	if err := mustOpen(t, o).Close(); err != nil {
		t.Fatal(err)
	}
	o.ID++
	if _, err := Open(o); err == nil || !strings.Contains(err.Error(), "--rejoin") {
		t.Errorf("another replica's log: %v", err)
	}
}

// TestCopiedTables: a log that lacks the newest entry of the tables goes on behind it, and keeps the term and the vote.
func TestCopiedTables(t *testing.T) {
	o := testOptions(vfs.NewMem())
	o.New = true
	l := mustOpen(t, o)
	if _, err := l.Append(storageAppend(&hardState{5, 2, 1}, entry(1, 4, "a"), entry(2, 5, "b"))); err != nil {
		t.Fatal(err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	o.New, o.Index, o.Term = false, 2, 4 // another entry 2 than the log has
	l = mustOpen(t, o)
	defer l.Close()
	first, _ := l.FirstIndex()
	last, _ := l.LastIndex()
	if term, _ := l.Term(2); first != 3 || last != 2 || term != 4 || l.hard != (hardState{5, 2, 2}) {
		t.Errorf("the log has the entries %d to %d behind one of term %d, and %+v", first, last, term, l.hard)
	}
	if _, err := l.Entries(2, 3, 100); !errors.Is(err, raft.ErrCompacted) {
		t.Errorf("an entry that only the tables have: %v", err)
	}
}

// TestEntryWithoutItsHardState: the first entry of a term is on disk, and the term that was written behind it is lost.
func TestEntryWithoutItsHardState(t *testing.T) {
	fs := vfs.NewMem()
	o := testOptions(fs)
	o.New = true
	l := mustOpen(t, o)
	if _, err := l.Append(storageAppend(&hardState{2, 1, 0}, entry(1, 2, "a"))); err != nil {
		t.Fatal(err)
	}
	if _, err := l.Append(storageAppend(&hardState{5, 3, 0}, entry(2, 5, "b"))); err != nil {
		t.Fatal(err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	f, err := fs.OpenReadWrite("log/wal.0", vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	data := make([]byte, 4<<10)
	if _, err := f.ReadAt(data, 0); err != nil {
		t.Fatal(err)
	}
	last := bytes.LastIndex(data, data[wal.HeadSize:wal.HeadSize+4]) // where the last record begins
	if _, err := f.WriteAt(make([]byte, 4), int64(last)); err != nil {
		t.Fatal(err)
	}
	o.New = false
	l = mustOpen(t, o)
	defer l.Close()
	if last, _ := l.LastIndex(); last != 2 || l.hard != (hardState{term: 5}) {
		t.Errorf("the last entry is %d, the hard state %+v", last, l.hard)
	}
}

// TestSlowFollower: the log is kept for it, but not without end. Entries that are not in memory are read while others are written.
func TestSlowFollower(t *testing.T) {
	o := testOptions(vfs.NewMem())
	o.New = true
	l := mustOpen(t, o)
	defer l.Close()
	data := func(index uint64) string { return strings.Repeat(fmt.Sprint(index, " "), 20) }
	stop, ended := make(chan struct{}), make(chan error, 1)
	var read atomic.Int64
	go func() {
		for next := uint64(1); ; {
			select {
			case <-stop:
				ended <- nil
				return
			default:
			}
			last, _ := l.LastIndex()
			if next > last {
				continue
			}
			list, err := l.Entries(next, last+1, 2000)
			if errors.Is(err, raft.ErrCompacted) {
				next, _ = l.FirstIndex()
				continue
			}
			if err != nil || len(list) == 0 {
				ended <- fmt.Errorf("entries from %d: %d, %w", next, len(list), err)
				return
			}
			for _, e := range list {
				if e.GetIndex() != next || string(e.GetData()) != data(next) {
					ended <- fmt.Errorf("entry %d is %v", next, e)
					return
				}
				next++
				read.Add(1)
			}
		}
	}()
	for i := uint64(1); i <= 5000 || read.Load() < 1000; i++ {
		if _, err := l.Append(storageAppend(nil, entry(i, 1, data(i)))); err != nil {
			t.Fatal(err)
		}
		if i%10 > 0 {
			continue
		}
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
		if err := l.Release(l.Full(), 5); err != nil {
			t.Fatal(err)
		}
		first, _ := l.FirstIndex()
		size := int64(i-first) * int64(len(data(i))+60)
		if size > o.KeepBytes+2*o.FileBytes || i > 1000 && size < o.KeepBytes-2*o.FileBytes {
			t.Fatalf("%d bytes are kept after entry %d", size, i)
		}
		select {
		case err := <-ended:
			t.Fatal(err)
		default:
		}
	}
	close(stop)
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// TestCheck reads logs without opening them: a whole one, one that begins behind the tables, and one with a damaged entry.
func TestCheck(t *testing.T) {
	o := testOptions(vfs.NewMem())
	o.New, o.Index = true, 10
	l := mustOpen(t, o)
	for i := range uint64(5) {
		if _, err := l.Append(storageAppend(&hardState{1, 1, 10 + i}, entry(11+i, 1, fmt.Sprint("value", i)))); err != nil {
			t.Fatal(err)
		}
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	check := func(index uint64) (values string, err error) {
		o.Index = index
		err = Check(o, func(e *raftpb.Entry) error {
			values += string(e.GetData()) + " "
			return nil
		})
		return values, err
	}
	if got, err := check(12); got != "value0 value1 value2 value3 value4 " || err != nil {
		t.Errorf("the log has %q: %v", got, err)
	}
	if _, err := check(9); err == nil || !strings.Contains(err.Error(), "the tables end at entry 9") {
		t.Errorf("entries are missing, and the check says %v", err)
	}
	damage(t, o.FS, "value2")
	if _, err := check(12); err == nil {
		t.Error("a damaged entry was not found")
	}
}

// TestSeal damages the newest entry. In a log that was not sealed this looks like the end that a crash leaves.
func TestSeal(t *testing.T) {
	for _, seals := range []int{0, 1, 2, 9} {
		o := testOptions(vfs.NewMem())
		o.New = true
		l := mustOpen(t, o)
		if _, err := l.Append(storageAppend(&hardState{1, 1, 0}, entry(1, 1, "first"), entry(2, 1, "newest"))); err != nil {
			t.Fatal(err)
		}
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
		for range seals {
			if err := l.Seal(); err != nil {
				t.Fatal(err)
			}
		}
		if records := l.wal.Newest(); seals == 9 && records > 6 {
			t.Errorf("the log has %d records: a log that rests is sealed again and again", records)
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		damage(t, o.FS, "newest")
		o.New = false
		if l, err := Open(o); (err != nil) != (seals >= 2) {
			t.Errorf("after %d calls of Seal the damaged log opens with %v", seals, err)
		} else if err == nil {
			_ = l.Close()
		}
	}
}

// damage changes a byte of an entry in the log's first file.
func damage(t *testing.T, fs vfs.FS, data string) {
	t.Helper()
	f, err := fs.OpenReadWrite("log/wal.0", vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	file := make([]byte, 4<<10)
	if _, err := f.ReadAt(file, 0); err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte("x"), int64(bytes.Index(file, []byte(data)))); err != nil {
		t.Fatal(err)
	}
}
