package replica

import (
	"errors"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

func TestFeedBehindTheLog(t *testing.T) {
	log := raft.NewMemoryStorage()
	for i := range uint64(5) {
		if err := log.Append([]*raftpb.Entry{{Index: new(i + 1), Term: new(uint64(1))}}); err != nil {
			t.Fatal(err)
		}
	}
	if err := log.Compact(3); err != nil {
		t.Fatal(err)
	}
	for index, want := range map[uint64]error{2: ErrBehind, 3: nil} {
		f := feed{index: index}
		if _, err := f.next(log, 5, nil); !errors.Is(err, want) {
			t.Errorf("a keyspace at entry %d, in a log that begins at 4: %v, want %v", index, err, want)
		}
	}
}
