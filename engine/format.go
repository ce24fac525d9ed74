package engine

// The store format. A cluster reaches a format with the first write that needs it, and only if all members read it.

import "errors"

const (
	// PagedFormat is the first store format with long strings.
	PagedFormat = 5
	// NewestFormat is the newest store format that this program reads.
	NewestFormat = 6
)

// formatRow holds the store format, u8.
const formatRow = "!format"

// ErrOldFormat refuses a write that some member of the cluster might not be able to apply.
var ErrOldFormat = errors.New("ERR this needs store format 6: upgrade every cluster node, and retry when all of them are up")

// RequireNewestFormat must succeed before a unit stores rows that NewestFormat introduced. The next commit raises the format.
func (ks *Keyspace) RequireNewestFormat() error {
	if ks.format < NewestFormat && ks.KeepFormat {
		return ErrOldFormat
	}
	ks.wantFormat = NewestFormat
	return nil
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
