package rowbatch

import (
	"encoding/binary"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"

	"github.com/evald/evald/engine/rowblock"
	"github.com/evald/evald/internal/bigcopy"
)

// A Builder encodes a batch. It is an engine.PatchWriter.
type Builder struct {
	data  []byte // the margin, and the batch
	start int
	count uint32
}

// NewBuilder returns an empty Builder whose batch lies behind a margin of so many bytes, see WithMargin.
func NewBuilder(margin int) *Builder {
	return &Builder{data: make([]byte, margin+batchrepr.HeaderLen), start: margin}
}

// Reset removes the rows, and keeps their memory.
func (b *Builder) Reset() {
	b.data, b.count = b.data[:b.start+batchrepr.HeaderLen], 0
	clear(b.data)
}

// Set adds a row.
func (b *Builder) Set(key, value []byte) { b.add(Set, key, value) }

// Patch adds a patch.
func (b *Builder) Patch(key, patch []byte) { b.add(Patch, key, patch) }

// Delete adds the deletion of a row.
func (b *Builder) Delete(key []byte) { b.add(Delete, key, nil) }

// DeleteRange adds the deletion of the rows from <= key < to.
func (b *Builder) DeleteRange(from, to []byte) { b.add(DeleteRange, from, to) }

func (b *Builder) add(kind pebble.InternalKeyKind, key, value []byte) {
	data := append(bigcopy.Grow(b.data, 1+2*binary.MaxVarintLen64+len(key)+len(value)), byte(kind))
	if data = append(binary.AppendUvarint(data, uint64(len(key))), key...); kind != Delete {
		data = bigcopy.Append(binary.AppendUvarint(data, uint64(len(value))), value)
	}
	b.data = data
	b.count++
}

// WriteBlock adds rows that were encoded in advance. The block's memory usually becomes that of the batch.
func (b *Builder) WriteBlock(block rowblock.Block) {
	b.data, b.count = block.AppendTo(b.data), b.count+uint32(block.Count)
}

// Count returns the number of rows.
func (b *Builder) Count() int { return int(b.count) }

// Empty reports whether there is no row.
func (b *Builder) Empty() bool { return b.count == 0 }

// Len returns the size of the batch in bytes.
func (b *Builder) Len() int { return len(b.data) - b.start }

// Cap returns how much memory the Builder holds.
func (b *Builder) Cap() int { return cap(b.data) }

// Batch returns the batch. It is valid until the next change.
func (b *Builder) Batch() []byte { return b.WithMargin()[b.start:] }

// WithMargin returns the batch behind its margin, which the caller may fill to frame the batch without a copy.
func (b *Builder) WithMargin() []byte {
	batchrepr.SetCount(b.data[b.start:], b.count)
	return b.data
}
