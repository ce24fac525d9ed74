package persistence

import (
	"context"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/evald/evald/engine"
)

// Check reads a whole store and tells what is damaged.

// A Report is the result of a check.
type Report struct {
	Tables int      // tables whose every block was read
	Rows   int      // rows decoded
	Keys   int      // keys among them
	Commit uint64   // the newest commit in the tables. In a replica it is a log entry
	Faults []string // one line each; none: the store is intact
}

// maxFaults is where a check of a badly damaged store stops to list.
const maxFaults = 1000

// Check opens the store of o.Dir without changing it, verifies the checksum of every block of every table, the order of the tables'
// keys, and decodes every row into ks, an empty keyspace. An error means that the store cannot be opened at all.
func Check(o Options, ks *engine.Keyspace) (Report, error) {
	o.ReadOnly = true
	s, err := Open(o)
	if err != nil {
		return Report{}, err
	}
	defer s.Close()
	var r Report
	fault := func(format string, args ...any) {
		if len(r.Faults) < maxFaults {
			r.Faults = append(r.Faults, newlineInError.ReplaceAllString(fmt.Sprintf(format, args...), "; "))
		}
	}
	if err := s.checkFormat(); errors.Is(err, errNewer) {
		return r, err
	} else if err != nil {
		fault("%v", err)
	}
	if r.Commit, err = s.readNumber(s.db, commitRow); err != nil {
		fault("%v", err)
	}
	s.pieces.mark, _ = s.Row(markRow) // CheckLevels merges patches; checkRows reports an error
	levels, err := s.db.SSTables()
	if err != nil {
		return r, s.openError(err)
	}
	for _, tables := range levels {
		for _, t := range tables {
			r.Tables++
			if err := s.checkTable(t.FileNum); err != nil {
				fault("table %s: %v", t.FileNum, err)
			}
		}
	}
	if err := s.db.CheckLevels(nil); err != nil {
		fault("order of the tables: %v", err)
	}
	if err := s.checkRows(&r, ks, fault); err != nil {
		fault("reading the rows ended after %d: %v", r.Rows, err)
	}
	return r, nil
}

// HasData reports whether there is anything that clients have stored in o.Dir: a key, a function, a user. It changes nothing.
func HasData(o Options) (bool, error) {
	_, hasData, err := Peek(o, "")
	return hasData, err
}

// Peek is HasData, and also returns the value of one row, or nil.
func Peek(o Options, row string) (value []byte, hasData bool, err error) {
	o.ReadOnly = true
	s, err := Open(o)
	if errors.Is(err, errNoStore) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	defer s.Close()
	if err := s.checkFormat(); err != nil {
		return nil, false, err
	}
	b := s.db.NewIndexedBatch()
	defer b.Close()
	if err := s.overlay(b); err != nil {
		return nil, false, err
	}
	it, err := b.NewIter(nil)
	if err != nil {
		return nil, false, err
	}
	defer it.Close()
	if row != "" && it.SeekGE([]byte(row)) && string(it.Key()) == row {
		value = append(value, it.Value()...)
	}
	return value, it.SeekGE([]byte{'!' + 1}), it.Error() // behind the state of the store and the keyspace
}

// checkTable verifies the checksum of every block of one table.
func (s *Store) checkTable(n pebble.TableNum) error {
	f, err := s.fs.Open(s.fs.PathJoin(s.dir, fmt.Sprintf("%s.sst", n)))
	if err != nil {
		return reason(err)
	}
	readable, err := sstable.NewSimpleReadable(f)
	if err != nil {
		f.Close()
		return err
	}
	r, err := sstable.NewReader(context.Background(), readable, s.pebble.MakeReaderOptions())
	if err != nil {
		readable.Close()
		return err
	}
	defer r.Close()
	return r.ValidateBlockChecksums()
}

func (s *Store) checkRows(r *Report, ks *engine.Keyspace, fault func(string, ...any)) error {
	b := s.db.NewIndexedBatch()
	defer b.Close()
	if err := s.overlay(b); err != nil {
		fault("%v", err)
	}
	it, err := b.NewIter(&pebble.IterOptions{UpperBound: []byte{pieceRow}})
	if err != nil {
		return err
	}
	defer it.Close()
	loader := ks.NewLoader()
	loader.AnyDatabases = true
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		if value, err = s.whole(b, value); err != nil {
			fault("%v", err)
			continue
		}
		if err := loader.Load(it.Key(), value); err != nil {
			fault("%v", err)
		}
		r.Rows, r.Keys = loader.Rows, loader.Keys
	}
	if err := it.Error(); err != nil {
		return err
	}
	if len(r.Faults) == 0 {
		if err := loader.Finish(); err != nil {
			fault("%v", err)
		}
	}
	return nil
}

// overlay puts what only the log has on top of the tables.
func (s *Store) overlay(b *pebble.Batch) error {
	found, err := s.readLog()
	if err != nil {
		return err
	}
	w := &writeBuffer{pool: &pagePool{}}
	if err := s.eachCommit(found, s.baseIn(w), func(batch []byte, _ uint64) error { return w.add(batch, false) }); err != nil {
		return err
	}
	return w.copyTo(b, &s.pieces)
}

// copyTo writes the effect of the buffer to a batch.
func (w *writeBuffer) copyTo(b *pebble.Batch, p *pieces) (err error) {
	for _, r := range w.ranges {
		err = errors.Join(err, b.DeleteRange(r.from, r.to, nil))
	}
	rows, _ := w.sorted(nil, nil)
	w.eachLive(rows, newCoverage(w.ranges), func(r record) {
		if value, set := w.value(r); r.isEdit() {
			err = errors.Join(err, b.Merge(r.key(), p.appendOperand(nil, value), nil))
		} else if set {
			err = errors.Join(err, b.Set(r.key(), value, nil))
		} else {
			err = errors.Join(err, b.Delete(r.key(), nil))
		}
	})
	return err
}
