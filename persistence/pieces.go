package persistence

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// Large values lie in pieces. Pebble keeps a row in one block, and whoever merges tables holds a block of each in memory, and builds
// the next one. So the row of a large value has a reference in its place, and the pieces are rows of their own, behind all others:
//
//	'~' number u64             the key of the row
//	'~' number u64, piece u32  a part of the value
//
// Pebble gets the pieces first, and then the references together with the other rows of the commits, all at once. So a crash may leave
// pieces without a reference, which the next start removes, but never a reference without its pieces.
//
// A reference is the mark, the number u64 and the size u64. The mark is random, so that no value of a client can look like one.

const pieceRow = '~'

// markRow has the mark of the store. Pebble has it before the first piece.
var markRow = []byte("!mark")

// pieces are the values that lie in pieces. After the start only the applier uses more than the mark.
type pieces struct {
	mark []byte
	of   map[string]uint64 // number by the key of the row
	last uint64            // number
	part *pebble.Batch     // pieces on their way to Pebble
}

const partBytes = 512 << 10 // of pieces that Pebble is given at once

func pieceKey(number uint64) []byte { return binary.BigEndian.AppendUint64([]byte{pieceRow}, number) }

func (p *pieces) isReference(value []byte) bool {
	return len(value) == len(p.mark)+16 && p.mark != nil && bytes.HasPrefix(value, p.mark)
}

// number returns the number in a reference.
func (p *pieces) number(reference []byte) uint64 {
	return binary.BigEndian.Uint64(reference[len(p.mark):])
}

// openPieces makes a mark if there is none, finds the values in pieces, and removes pieces that a crash has left.
func (t *Tables) openPieces() error {
	p := &t.pieces
	p.of, p.part = map[string]uint64{}, t.newBatch(2*partBytes)
	if p.mark == nil {
		p.mark = newSalt()
		if err := t.db.Set(markRow, p.mark, pebble.NoSync); err != nil {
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

// findPieces looks whether the row with a key refers to the last pieces.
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

// cut gives Pebble the pieces of a value, and returns a reference to them.
func (t *Tables) cut(key, value []byte) []byte {
	p := &t.pieces
	p.last++
	b := p.part
	t.must("write a chunk", b.Set(pieceKey(p.last), key, nil))
	size := max(t.opts.LargeBytes/4, 1)
	for i, rest := uint32(0), value; len(rest) > 0; i++ {
		n := min(size, len(rest))
		t.must("write a chunk", b.Set(binary.BigEndian.AppendUint32(pieceKey(p.last), i), rest[:n], nil))
		if rest = rest[n:]; len(rest) == 0 || b.Len() >= partBytes {
			t.must("write chunks", b.Commit(pebble.NoSync))
			b.Reset()
		}
	}
	reference := append(bytes.Clone(p.mark), u64(p.last)...)
	return binary.BigEndian.AppendUint64(reference, uint64(len(value)))
}

// cutLarge returns a batch with references in the place of b's large values.
func (t *Tables) cutLarge(b *pebble.Batch) *pebble.Batch {
	out := t.db.NewBatch()
	t.eachRow(b, func(r orderedRow) {
		if t.isLarge(r) {
			r.value = t.cut(r.key, r.value)
		}
		t.write(out, r)
	})
	return out
}

// dropReplaced adds to b the removal of the pieces to which nothing refers when Pebble has its rows, and notes the new references.
func (t *Tables) dropReplaced(b *pebble.Batch) {
	p := &t.pieces
	var old []uint64
	t.eachRow(b, func(r orderedRow) {
		if r.kind == pebble.InternalKeyKindRangeDelete {
			for key, number := range p.of {
				if k := []byte(key); bytes.Compare(k, r.key) >= 0 && bytes.Compare(k, r.value) < 0 {
					old = append(old, number)
					delete(p.of, key)
				}
			}
			return
		}
		if number, ok := p.of[string(r.key)]; ok {
			old = append(old, number)
			delete(p.of, string(r.key))
		}
		if r.kind == pebble.InternalKeyKindSet && p.isReference(r.value) {
			p.of[string(r.key)] = p.number(r.value)
		}
	})
	for _, number := range old {
		t.must("remove chunks", b.DeleteRange(pieceKey(number), pieceKey(number+1), nil))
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
	all := make([]byte, 0, min(size, 1<<30))
	for ok := it.First(); ok; ok = it.Next() {
		all = append(all, it.Value()...)
	}
	if err := it.Error(); err != nil {
		return nil, t.openError(err)
	}
	if uint64(len(all)) != size {
		return nil, t.damaged(fmt.Errorf("a value of %d bytes is truncated to %d", size, len(all)))
	}
	return all, nil
}
