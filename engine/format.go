package engine

// The store format. A Raft group raises it as soon as all members read a newer one, so that it needs no member's answer later. A write
// may use a format once the store can have it, and every other shard too.

import (
	"errors"
	"strconv"

	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/base/storeformat"
)

const (
	// PagedFormat is the first store format with long strings.
	PagedFormat = 5
	// NewestFormat is the store format of 0.2.0, which introduced modules, triggers and shards.
	NewestFormat = 6
	// ChunkedFormat is the first store format with collections in chunks, and with maps and terms in module values.
	ChunkedFormat = 7
	// LatestFormat is the store format of 0.3.0. Later releases read newer ones.
	//
	// Deprecated: use ChunkedFormat.
	LatestFormat = 7
)

// formatRow holds the store format, u8.
const formatRow = storeformat.Row

// ErrOldFormat refuses a write that some member of the cluster might not be able to apply.
var ErrOldFormat = errors.New("ERR this needs store format 6: upgrade every cluster node, and retry when all of them are up")

// RequireNewestFormat is RequireFormat for NewestFormat.
func (ks *Keyspace) RequireNewestFormat() error { return ks.RequireFormat(NewestFormat) }

// RequireFormat must succeed before a unit stores rows that the format introduced. The next commit raises the format.
func (ks *Keyspace) RequireFormat(format byte) error {
	return ks.requireFormat(format, ks.UsableFormat())
}

// RequireLocalFormat is RequireFormat for rows that another shard has stored already, so it ignores ShardsFormat.
func (ks *Keyspace) RequireLocalFormat(format byte) error {
	return ks.requireFormat(format, ks.localFormat())
}

func (ks *Keyspace) requireFormat(format, usable byte) error {
	switch {
	case format <= usable:
		ks.wantFormat = max(ks.wantFormat, format)
		return nil
	case format <= NewestFormat:
		return ErrOldFormat
	}
	return formatError(format)
}

// RaiseFormat makes the current turn raise the store to the newest format that all members read, unless it has that format.
func (ks *Keyspace) RaiseFormat() {
	if format := ks.localFormat(); format > ks.format {
		ks.wantFormat, ks.turn.timed = max(ks.wantFormat, format), true
	}
}

// Format returns the store format as of the newest turn that was encoded, loaded or applied.
func (ks *Keyspace) Format() byte { return ks.format }

// A formatError is ErrOldFormat for a later format.
type formatError byte

func (e formatError) Error() string {
	return "ERR this needs store format " + strconv.Itoa(int(e)) + ": upgrade every cluster node, and retry when all of them are up"
}

// UsableFormat returns the newest format for which RequireFormat succeeds.
func (ks *Keyspace) UsableFormat() byte {
	if ks.ShardsFormat != 0 {
		return min(ks.localFormat(), ks.ShardsFormat)
	}
	return ks.localFormat()
}

// localFormat returns the newest format that the store has or may have.
func (ks *Keyspace) localFormat() byte {
	switch {
	case ks.KeepFormat:
		return ks.format
	case ks.KeepOlderFormat:
		return max(ks.format, NewestFormat)
	case ks.MaxFormat != 0:
		return max(ks.format, ks.MaxFormat)
	}
	return storeformat.Current
}

// RequireFormatOf must succeed before DB.Restore stores a module's value.
func (ks *Keyspace) RequireFormatOf(v *rdb.Value) error {
	return ks.RequireFormat(v.Loaded.(*ModuleValue).Format())
}

// Paged reports whether the store has reached PagedFormat.
func (ks *Keyspace) Paged() bool { return ks.format >= PagedFormat }

// encodeFormat raises the format to what the rows encoded so far need.
func (ks *Keyspace) encodeFormat(w RowWriter) {
	if len(ks.rowBuf.written) > 0 {
		ks.wantFormat = max(ks.wantFormat, PagedFormat)
	}
	if ks.wantFormat > ks.format {
		ks.format = ks.wantFormat
		w.Set([]byte(formatRow), []byte{ks.format})
	}
}

// applyFormat takes the value of formatRow, which the store validates.
func (ks *Keyspace) applyFormat(value []byte) {
	if len(value) == 1 {
		ks.format = value[0]
	}
}
