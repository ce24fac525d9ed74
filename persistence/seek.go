package persistence

import (
	"bytes"

	"github.com/cockroachdb/pebble/v2"
)

// A seeker scans many small ranges. The tables have large blocks and hardly any cache, so an iterator for each range would decompress the
// same blocks again and again. An iterator also walks over all tombstones up to the next live row, and repeats that after a step back.
//
// So a seeker keeps one cursor for each kind of row. If the ranges of each kind ascend, it passes each tombstone once, even if the kinds
// alternate. Bounds for each range would not replace that order: with them, Pebble can read two blocks again for every lookup.
type seeker struct {
	t       *Tables
	rows    pebble.Reader
	cursors map[byte]*cursor // by their upper bound
}

// A cursor is an iterator that seeks only if it has to.
type cursor struct {
	*pebble.Iterator

	// If known, there is no row from gap on before the iterator's position.
	gap   []byte
	known bool
}

// newSeeker returns a seeker of rows, which the caller must close.
func (t *Tables) newSeeker(rows pebble.Reader) *seeker {
	return &seeker{t: t, rows: rows, cursors: map[byte]*cursor{}}
}

func (s *seeker) close() {
	for _, c := range s.cursors {
		_ = c.Close() // scan has returned its errors
	}
}

// cursorFor returns the cursor for a range that ends at to. The kind of a row is its first byte.
func (s *seeker) cursorFor(to []byte) (*cursor, error) {
	end := byte(pieceRow)
	if to[0] < end {
		end = to[0] + 1
	}
	if s.cursors[end] == nil {
		it, err := s.rows.NewIter(&pebble.IterOptions{UpperBound: []byte{end}})
		if err != nil {
			return nil, s.t.openError(err)
		}
		s.cursors[end] = &cursor{Iterator: it}
	}
	return s.cursors[end], nil
}

// scan is an engine.RowScanner. A range without to ends with the last row.
func (s *seeker) scan(from, to []byte, f func(key, value []byte) error) error {
	if len(to) == 0 {
		to = []byte{pieceRow}
	}
	c, err := s.cursorFor(to)
	if err != nil {
		return err
	}
	if !c.known || bytes.Compare(from, c.gap) < 0 || c.Valid() && bytes.Compare(c.Key(), from) < 0 {
		c.SeekGE(from)
	}
	for c.known = false; c.Valid() && bytes.Compare(c.Key(), to) < 0; c.Next() {
		stored, err := c.ValueAndErr()
		if err != nil {
			return s.t.openError(err)
		}
		value, err := s.t.whole(s.rows, stored)
		if err == nil {
			err = f(c.Key(), value)
		}
		if err != nil {
			return err
		}
	}
	if err := c.Error(); err != nil {
		return s.t.openError(err)
	}
	c.gap, c.known = append(c.gap[:0], to...), true
	return nil
}
