package replica

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/engine/storeformat"
)

// A batch is read by Pebble as it was written, also if it took several entries.
func TestEntries(t *testing.T) {
	for _, size := range []int{0, 10, maxEntry - 100, maxEntry, 2*maxEntry - 50, 3 * maxEntry} {
		var b batch
		b.reset()
		b.Set([]byte("a"), bytes.Repeat([]byte("x"), size))
		b.Delete([]byte("b"))
		b.DeleteRange([]byte("c"), []byte("d"))
		b.turn = 7
		var r reader
		var rows []byte
		list := entries(&b, 5)
		for i, e := range list {
			if rows != nil {
				t.Fatalf("size %d: entry %d of %d completes the batch", size, i, len(list))
			}
			var part bool
			var err error
			if rows, part, err = r.next(e); err != nil || part != (i < len(list)-1) {
				t.Fatalf("size %d: entry %d of %d: part %v, error %v", size, i+1, len(list), part, err)
			}
			if len(e.GetData()) > maxEntry+entryHead {
				t.Errorf("size %d: an entry has %d bytes", size, len(e.GetData()))
			}
			if turn, ok := ownTurn(e, 5); !ok || (turn == 7) != (i == len(list)-1) {
				t.Errorf("size %d: entry %d of %d ends turn %d: %v", size, i+1, len(list), turn, ok)
			}
		}
		checkRows(t, rows, size)
	}
}

// entries returns the entries that carry a batch.
func entries(b *batch, origin uint64) (list []*raftpb.Entry) {
	for at, more := 0, true; more; {
		_, _ = b.entry(origin, at) // the library may refuse an entry. Then it is made again
		data, next := b.entry(origin, at)
		list = append(list, &raftpb.Entry{Data: slices.Clone(data)})
		at, more = next, next != 0
	}
	return list
}

func checkRows(t *testing.T, rows []byte, size int) {
	t.Helper()
	var p pebble.Batch
	if err := p.SetRepr(rows); err != nil {
		t.Fatal(err)
	}
	if p.Count() != 3 {
		t.Errorf("size %d: %d rows, want 3", size, p.Count())
	}
	want := []struct {
		kind       pebble.InternalKeyKind
		key, value string
	}{{pebble.InternalKeyKindSet, "a", ""}, {pebble.InternalKeyKindDelete, "b", ""}, {pebble.InternalKeyKindRangeDelete, "c", "d"}}
	reader := p.Reader()
	for i, w := range want {
		kind, key, value, ok, err := reader.Next()
		if !ok || err != nil || kind != w.kind || string(key) != w.key || i > 0 && string(value) != w.value ||
			i == 0 && (len(value) != size || len(bytes.Trim(value, "x")) > 0) {
			t.Errorf("size %d: row %d is %v %q with %d bytes: %v %v", size, i, kind, key, len(value), ok, err)
		}
	}
}

// The rest of a batch never comes if its leader has lost the lead.
func TestEntriesEndWithTerm(t *testing.T) {
	var b batch
	b.reset()
	b.Set([]byte("a"), make([]byte, 2*maxEntry))
	list := entries(&b, 5)
	for _, e := range list {
		e.Term = new(uint64(2))
	}
	var r reader
	if _, part, _ := r.next(list[0]); !part {
		t.Fatal("the first entry is no part")
	}
	b.reset()
	b.Set([]byte("b"), nil)
	next := entries(&b, 6)[0]
	next.Term = new(uint64(3))
	rows, part, err := r.next(next)
	if err != nil || part || !bytes.Equal(rows, next.GetData()[entryHead:]) {
		t.Errorf("the next leader's batch has %d bytes, part %v, error %v", len(rows), part, err)
	}
}

func TestEntryOfNewerVersion(t *testing.T) {
	var b batch
	for name, change := range map[string]func(data []byte){
		"version": func(data []byte) { data[0]++ },
		"format":  func(data []byte) { data[0] = storeformat.Current + 1 },
		"kind":    func(data []byte) { data[1] = 77 },
	} {
		b.reset()
		e := entries(&b, 5)[0]
		change(e.Data)
		if _, _, err := new(reader).next(e); !errors.Is(err, errNewer) {
			t.Errorf("%s: the error is %v", name, err)
		}
	}
	if _, _, err := new(reader).next(&raftpb.Entry{}); err != nil {
		t.Errorf("an empty entry: %v", err)
	}
}

// Releases up to 0.3.0 stop at an entry whose version is not 1.
func TestEntryThatRaisesTheFormat(t *testing.T) {
	var b batch
	for _, step := range []struct{ format, version byte }{{8, 8}, {7, 1}} {
		b.reset()
		b.Set([]byte("a"), make([]byte, maxEntry))
		b.Set([]byte(storeformat.Row), []byte{step.format})
		for _, e := range entries(&b, 5) {
			if _, _, err := new(reader).next(e); err != nil || e.Data[0] != step.version {
				t.Errorf("format %d: version %d, error %v, want version %d", step.format, e.Data[0], err, step.version)
			}
		}
	}
}
