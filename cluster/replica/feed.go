package replica

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/persistence/rowbatch"
)

// feed gives a server's keyspace the committed entries that it lacks. They come from the log.
type feed struct {
	index  uint64 // the newest entry that the keyspace has
	reader reader
}

// ErrBehind is the error of Store.Follow when the log, whose size is limited, has dropped entries that the keyspace lacks. The tables
// have them, so the keyspace must be loaded again.
var ErrBehind = errors.New("the keyspace has fallen behind the Raft log")

// feedBytes is about how much one call of next gives. The loop serves no client meanwhile, and a backlog of small entries takes long
// per byte: see make partitions.
const feedBytes = 64 << 10

// next gives w the rows of entries up to index readable. rest reports that there are more.
func (f *feed) next(log raft.Storage, readable uint64, w engine.RowWriter) (rest bool, err error) {
	if f.index >= readable {
		return false, nil
	}
	entries, err := log.Entries(f.index+1, readable+1, feedBytes)
	if errors.Is(err, raft.ErrCompacted) {
		return false, ErrBehind
	}
	if err != nil {
		return false, fmt.Errorf("read log entry %d: %w", f.index+1, err)
	}
	if a, ok := w.(*engine.Applier); ok && f.reader.parts != nil {
		f.reader.yield = a.YieldPoint
		defer func() { f.reader.yield = nil }()
	}
	for _, e := range entries {
		rows, _, err := f.reader.next(e)
		if err == nil && rows != nil {
			err = writeRows(w, rows)
		}
		if err != nil {
			return false, err
		}
		f.index = e.GetIndex()
	}
	return f.index < readable, nil
}

// writeRows gives w the rows of a log entry. An unknown kind of row means that a newer release wrote the entry.
func writeRows(w engine.RowWriter, batch []byte) error {
	err := rowbatch.Apply(w, batch)
	if errors.Is(err, rowbatch.ErrUnknownKind) {
		return fmt.Errorf("%w: %w", err, errNewer)
	}
	return err
}
