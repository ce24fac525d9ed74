package persistence

import (
	"bytes"

	"github.com/cockroachdb/pebble/v2"
)

// A seeker scans many small ranges with one iterator. The tables have large blocks and hardly any cache, so an iterator for each range
// would decompress the same blocks again and again. Ranges in ascending order read each block once.
type seeker struct {
	t    *Tables
	rows pebble.Reader
	it   *pebble.Iterator

	// If known, there is no row from gap on before the iterator's position.
	gap   []byte
	known bool
}

// scan is an engine.RowScanner. f must not call it.
func (s *seeker) scan(from, to []byte, f func(key, value []byte) error) error {
	if !s.known || bytes.Compare(from, s.gap) < 0 || s.it.Valid() && bytes.Compare(s.it.Key(), from) < 0 {
		s.it.SeekGE(from)
	}
	for s.known = false; s.it.Valid() && bytes.Compare(s.it.Key(), to) < 0; s.it.Next() {
		stored, err := s.it.ValueAndErr()
		if err != nil {
			return s.t.openError(err)
		}
		value, err := s.t.whole(s.rows, stored)
		if err == nil {
			err = f(s.it.Key(), value)
		}
		if err != nil {
			return err
		}
	}
	if err := s.it.Error(); err != nil {
		return s.t.openError(err)
	}
	s.gap, s.known = append(s.gap[:0], to...), true
	return nil
}
