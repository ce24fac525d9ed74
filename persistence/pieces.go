package persistence

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/evald/evald/engine/rowpatch"
	"github.com/evald/evald/internal/bigcopy"
)

// Large values are stored in pieces. Pebble keeps a row in one block, and a compaction holds a block of every input table in memory,
// so large rows would make it take gigabytes. The row of a large value holds a reference instead, and the pieces are rows after all others:
//
//	'~' number u64             the key of the row
//	'~' number u64, piece u32  a part of the value
//
// Pebble gets the pieces and their references in one flush. In a store of format 4 to 6, a crash may have left pieces without a
// reference, which the next start removes.
//
// A reference is the mark, the number u64 and the size u64, and may be followed by edits of the value (patch.go).
// The mark is random, so that no value of a client can look like one.

const pieceRow = '~'

// markRow has the mark of the store. Pebble has it before the first piece.
var markRow = []byte("!mark")

// pieces tracks the values that are stored in pieces. After the start, other goroutines than the applier use only mark.
type pieces struct {
	mark []byte
	of   map[string]uint64 // number by the key of the row
	last uint64            // number
}

func pieceKey(number uint64) []byte { return binary.BigEndian.AppendUint64([]byte{pieceRow}, number) }

func (p *pieces) isReference(value []byte) bool {
	return len(value) >= len(p.mark)+16 && p.mark != nil && value[len(p.mark)] != operandFlag && bytes.HasPrefix(value, p.mark)
}

// number returns the number in a reference.
func (p *pieces) number(reference []byte) uint64 {
	return binary.BigEndian.Uint64(reference[len(p.mark):])
}

// openPieces makes a mark if there is none, finds the values in pieces, and removes pieces that a crash has left.
func (t *Tables) openPieces() error {
	p := &t.pieces
	p.of = map[string]uint64{}
	if p.mark == nil {
		p.mark = newSalt()
		if err := errors.Join(t.db.Set(markRow, p.mark, pebble.NoSync), t.db.Flush()); err != nil {
			return t.openError(err)
		}
	}
	it, err := t.db.NewIter(&pebble.IterOptions{LowerBound: []byte{pieceRow}})
	if err != nil {
		return t.openError(err)
	}
	defer it.Close()
	for ok := it.First(); ok; ok = it.SeekGE(pieceKey(p.last + 1)) {
		if key := it.Key(); len(key) != len(pieceKey(0)) || key[0] != pieceRow {
			return t.damaged(fmt.Errorf("unexpected row %q", key))
		}
		p.last = binary.BigEndian.Uint64(it.Key()[1:])
		if err := t.findPieces(it.Value()); err != nil {
			return t.openError(err)
		}
	}
	if err := it.Error(); err != nil {
		return t.openError(err)
	}
	return nil
}

// findPieces records the pieces with the number last if the row with this key refers to them, and otherwise deletes them.
func (t *Tables) findPieces(key []byte) error {
	p := &t.pieces
	value, closer, err := t.db.Get(key)
	if err == nil {
		defer closer.Close()
	} else if !errors.Is(err, pebble.ErrNotFound) {
		return err
	}
	if p.isReference(value) && p.number(value) == p.last {
		p.of[string(key)] = p.last
		return nil
	}
	return t.db.DeleteRange(pieceKey(p.last), pieceKey(p.last+1), pebble.NoSync)
}

// reference returns what takes the place of a value in pieces.
func (p *pieces) reference(number uint64, size int) []byte {
	return binary.BigEndian.AppendUint64(append(bytes.Clone(p.mark), u64(number)...), uint64(size))
}

// eachPiece calls f for the rows that hold a value in pieces.
func (t *Tables) eachPiece(number uint64, key, value []byte, f func(key, value []byte)) {
	size := max(t.opts.LargeBytes/4, 1)
	f(pieceKey(number), key)
	for i := uint32(0); len(value) > 0; i++ {
		n := min(size, len(value))
		f(binary.BigEndian.AppendUint32(pieceKey(number), i), value[:n])
		value = value[n:]
	}
}

// whole returns the value of a row. It reads the pieces if value is a reference.
func (t *Tables) whole(rows pebble.Reader, value []byte) ([]byte, error) {
	p := &t.pieces
	if !p.isReference(value) {
		return value, nil
	}
	number, size := p.number(value), binary.BigEndian.Uint64(value[len(p.mark)+8:])
	it, err := rows.NewIter(&pebble.IterOptions{LowerBound: append(pieceKey(number), 0), UpperBound: pieceKey(number + 1)})
	if err != nil {
		return nil, t.openError(err)
	}
	defer it.Close()
	all := bigcopy.Uncleared(int(min(size, 1<<30)))[:0]
	for ok := it.First(); ok; ok = it.Next() {
		all = bigcopy.Append(all, it.Value())
	}
	if err := it.Error(); err != nil {
		return nil, t.openError(err)
	}
	if uint64(len(all)) != size {
		return nil, t.damaged(fmt.Errorf("a value of %d bytes is truncated to %d", size, len(all)))
	}
	if all, err = rowpatch.Apply(all, value[len(p.mark)+16:]); err != nil {
		return nil, t.damaged(err)
	}
	return all, nil
}
