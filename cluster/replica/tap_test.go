package replica

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/persistence"
	"github.com/evald/evald/persistence/raftlog"
	"github.com/evald/evald/tests/testutil/testseed"
)

type tapped struct {
	at   persistence.Position
	rows []byte
}

// recordingTap has what Begin was told, and then the commits.
type recordingTap []tapped

func (r *recordingTap) Begin(at persistence.Position, _ uint64) { *r = append(*r, tapped{at: at}) }

func (r *recordingTap) Add(number uint64, rows []byte) {
	at := persistence.Position{Number: number, Time: max((*r)[len(*r)-1].at.Time, persistence.CommitTime(rows))}
	*r = append(*r, tapped{at, slices.Clone(rows)})
}

func (*recordingTap) Needed() uint64 { return 0 }

// randomLog fills a log with empty entries and batches of one to several parts, and returns the commits as a tap would get them.
func randomLog(t *testing.T, r *rand.Rand, o raftlog.Options) (*raftlog.Log, recordingTap) {
	log, err := raftlog.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { log.Close() })
	commits, index := recordingTap{{at: persistence.Position{Number: o.Index}}}, o.Index
	add := func(data []byte) {
		index++
		entry := &raftpb.Entry{Index: new(index), Term: &o.Term, Data: slices.Clone(data)}
		if _, err := log.Append(&raftpb.Message{Term: &o.Term, Commit: new(index), Entries: []*raftpb.Entry{entry}}); err != nil {
			t.Fatal(err)
		}
	}
	for now := range uint64(r.IntN(200)) {
		if r.IntN(4) == 0 {
			add(nil)
			commits.Add(index, nil)
			continue
		}
		b := batch{size: 100}
		b.reset()
		b.Set([]byte("k"), make([]byte, r.IntN(300)))
		b.Set([]byte("!state"), binary.BigEndian.AppendUint64(nil, now+1))
		rows := slices.Clone(b.Batch())
		for at, more := 0, true; more; more = at != 0 {
			var data []byte
			data, at = b.entry(1, at)
			add(data)
		}
		commits.Add(index, rows)
	}
	return log, commits
}

func TestTapBeginsInTheLog(t *testing.T) {
	const fileBytes = 10 << 10
	for seed := range testseed.Range(uint64(200)) {
		r := rand.New(rand.NewPCG(seed, 0))
		log, all := randomLog(t, r, raftlog.Options{FS: vfs.NewMem(), Dir: "log", ID: 1, New: true, FileBytes: fileBytes, Index: 1,
			Term: 1, Members: twoMembers.conf()})
		all = all[:len(all)-r.IntN(min(len(all), 5))] // the tables lack the others
		tables := all[len(all)-1].at
		var got recordingTap
		if err := rewindTap(&got, tapStart{at: tables}, log); err != nil || len(got) == 0 || len(got) > len(all) {
			t.Fatalf("seed %d: %d of %d commits, %v", seed, len(got), len(all), err)
		}
		left, want := all[:len(all)-len(got)], all[len(all)-len(got):]
		if want[0].rows = nil; !slices.EqualFunc(got, want, func(a, b tapped) bool { return a.at == b.at && bytes.Equal(a.rows, b.rows) }) {
			t.Fatalf("seed %d: from %v the tap has other commits than those from %v to %v", seed, got[0].at, want[0].at, tables)
		}
		left = slices.DeleteFunc(left, func(c tapped) bool { return c.rows == nil })
		if len(left) > 1 || len(all) > 20 && len(got) < 5 {
			t.Fatalf("seed %d: the tap has %d commits, and lacks %d of the log", seed, len(got)-1, len(left))
		}
	}
}
