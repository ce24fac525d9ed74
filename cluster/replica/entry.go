package replica

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/engine/storeformat"
	"github.com/evald/evald/internal/bigcopy"
	"github.com/evald/evald/persistence/rowbatch"
)

// This file defines the log entries that carry rows. An entry is a head, and then a batch of rows in Pebble's format:
//
//	version  u8
//	kind     u8   rows, or a part of a batch that goes on in the next entry
//	origin   u64  the node that proposed it
//	turn     u64  the last turn whose rows are in the batch, as its server counts
//	clock    u64  wall clock of the node that proposed it, in unix us
//
// Numbers are little-endian, as in Pebble's batch. A batch longer than maxEntry is cut into parts. They are applied together
// when the last one is committed, so a unit of a client is never half there.
//
// An entry that raises the store to format 8 or later has that format as its version. An older release checks the store's format only
// when it opens it, but every release stops at an entry of an unknown version. So no node applies rows that are too new for it, even if
// it was downgraded after it had reported its format.

const entryVersion = 1

// firstRaising is the first store format that is also the version of the entry that raises the store to it.
const firstRaising = 8

func knownVersion(v byte) bool {
	return v == entryVersion || v >= firstRaising && v <= storeformat.Current
}

const (
	kindRows = 1
	kindPart = 2
)

const (
	entryHead = 1 + 1 + 8 + 8 + 8
	batchHead = 8 + 4 // sequence number, which Pebble sets, and count
)

// errNewer is wrapped by the error about an entry that this program cannot read.
var errNewer = errors.New("it was written by a newer version of evald; upgrade this node")

// batch gathers the rows of turns. It is the data of the entry that will carry them.
type batch struct {
	*rowbatch.Builder
	version byte   // of its entries
	turn    uint64 // the newest whose rows are in it
	clock   uint64
	size    int // bytes of rows in an entry, 0: maxEntry
}

func (b *batch) reset() {
	if b.Builder == nil || b.Cap() > 2*maxEntry {
		b.Builder = rowbatch.NewBuilder(entryHead)
	}
	b.Reset()
	b.version = entryVersion
}

// Set also notes a change of the store format.
func (b *batch) Set(key, value []byte) {
	if string(key) == storeformat.Row && value[0] >= firstRaising {
		b.version = value[0]
	}
	b.Builder.Set(key, value)
}

// parts reports whether the batch takes several entries.
func (b *batch) parts() bool { return b.Len() > cmp.Or(b.size, maxEntry) }

// entry returns the data of the entry that carries the rows from offset at on, and the offset of the next one, or 0 if this is
// the last. The first offset is 0. The data is valid until the next call of a method. What stood before at may be overwritten.
func (b *batch) entry(origin uint64, at int) (data []byte, next int) {
	end, kind := b.Len(), byte(kindRows)
	if size := cmp.Or(b.size, maxEntry); end-at > size {
		end, next, kind = at+size, at+size, kindPart
	}
	data = b.WithMargin()[at : entryHead+end]
	b.putHead(data, kind, origin)
	return data, next
}

func (b *batch) putHead(dst []byte, kind byte, origin uint64) {
	dst[0], dst[1] = b.version, kind
	binary.LittleEndian.PutUint64(dst[2:], origin)
	binary.LittleEndian.PutUint64(dst[10:], b.turn)
	binary.LittleEndian.PutUint64(dst[18:], b.clock)
}

// ownTurn reports whether node origin has proposed e, and returns the turn whose last rows are in it, 0 if the rest follows.
func ownTurn(e *raftpb.Entry, origin uint64) (turn uint64, own bool) {
	d := e.GetData()
	if e.GetType() != raftpb.EntryNormal || len(d) < entryHead || binary.LittleEndian.Uint64(d[2:]) != origin {
		return 0, false
	}
	if d[1] == kindPart {
		return 0, true
	}
	return binary.LittleEndian.Uint64(d[10:]), true
}

// carriesRows reports whether e has rows, or a part of them.
func carriesRows(e *raftpb.Entry) bool {
	return e.GetType() == raftpb.EntryNormal && len(e.GetData()) >= entryHead
}

// rowCount returns how many rows an entry has, 0 if they are not all in it.
func rowCount(e *raftpb.Entry) int {
	d := e.GetData()
	if e.GetType() != raftpb.EntryNormal || len(d) < entryHead+batchHead || d[1] != kindRows {
		return 0
	}
	return int(binary.LittleEndian.Uint32(d[entryHead+8:]))
}

// joinStep is how many bytes a reader copies at once.
const joinStep = 128 << 10

// reader takes committed entries in order, and puts parts together.
type reader struct {
	parts [][]byte
	term  uint64 // of the parts

	yield func(bytes int) // if set, it is called while parts are joined
}

// next returns the rows that e completes, as a batch of Pebble's; nil if it carries none. If part is true, more entries must
// follow before the rows may be applied.
func (r *reader) next(e *raftpb.Entry) (rows []byte, part bool, err error) {
	if r.term != e.GetTerm() {
		r.parts = nil // their leader has lost the lead before it could propose the rest, so nobody will ever apply them
	}
	d := e.GetData()
	if e.GetType() != raftpb.EntryNormal || len(d) == 0 {
		return nil, false, nil
	}
	if !knownVersion(d[0]) {
		return nil, false, fmt.Errorf("log entry %d has format %d, which this program does not read: %w", e.GetIndex(), d[0], errNewer)
	}
	if len(d) < entryHead || d[1] != kindRows && d[1] != kindPart {
		return nil, false, fmt.Errorf("log entry %d is of an unknown kind: %w", e.GetIndex(), errNewer)
	}
	if d[1] == kindPart {
		r.parts, r.term = append(r.parts, d[entryHead:]), e.GetTerm()
		return nil, true, nil
	}
	if r.parts == nil {
		return d[entryHead:], false, nil
	}
	return r.join(d[entryHead:]), false, nil
}

// join returns a copy of the parts followed by last, and forgets the parts.
func (r *reader) join(last []byte) []byte {
	size := len(last)
	for _, part := range r.parts {
		size += len(part)
	}
	rows := bigcopy.Uncleared(size)[:0]
	for _, part := range append(r.parts, last) {
		for piece := range slices.Chunk(part, joinStep) {
			rows = bigcopy.Append(rows, piece) // a loop of plain appends has no preemption point
			if r.yield != nil {
				r.yield(len(piece))
			}
		}
	}
	r.parts = nil
	return rows
}
