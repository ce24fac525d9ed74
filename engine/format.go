package engine

// The store format. Every write may use storeformat.Minimum, and may use a newer format once the store can have it, and every other
// shard too. A Raft group raises the format as soon as all members read a newer one, so that it needs no member's answer later.

import (
	"errors"
	"strconv"

	"github.com/evald/evald/engine/storeformat"
)

// formatRow holds the store format, u8.
const formatRow = storeformat.Row

// RequireFormat must succeed before a unit stores rows of a format above storeformat.Minimum. The next commit raises the format.
func (ks *Keyspace) RequireFormat(format byte) error {
	if format > ks.UsableFormat() {
		return errors.New("ERR this needs store format " + strconv.Itoa(int(format)) +
			": upgrade every cluster node, and retry when all of them are up")
	}
	ks.wantFormat = max(ks.wantFormat, format)
	return nil
}

// RaiseFormat makes the current turn raise the store to the newest format that all members read, unless it has that format.
func (ks *Keyspace) RaiseFormat() {
	if format := ks.localFormat(); format > ks.format {
		ks.wantFormat, ks.turn.timed = max(ks.wantFormat, format), true
	}
}

// Format returns the store format as of the newest turn that was encoded, loaded or applied.
func (ks *Keyspace) Format() byte { return ks.format }

// UsableFormat returns the newest format for which RequireFormat succeeds.
func (ks *Keyspace) UsableFormat() byte {
	if ks.ShardsFormat != 0 {
		return min(ks.localFormat(), ks.ShardsFormat)
	}
	return ks.localFormat()
}

// localFormat returns the newest format that the store has or may have.
func (ks *Keyspace) localFormat() byte {
	if ks.MaxFormat != 0 {
		return max(ks.format, ks.MaxFormat)
	}
	return storeformat.Current
}

// encodeFormat raises the format to what the turn's rows need. No writer asks for storeformat.Minimum, so the first turn on an older
// store raises it, in the same commit as its rows. An older release then refuses the store instead of misreading them.
func (ks *Keyspace) encodeFormat(w RowWriter) {
	if format := max(ks.wantFormat, storeformat.Minimum); format > ks.format {
		ks.format = format
		w.Set([]byte(formatRow), []byte{format})
	}
}

// applyFormat takes the value of formatRow, which the store validates.
func (ks *Keyspace) applyFormat(value []byte) {
	if len(value) == 1 {
		ks.format = value[0]
	}
}
