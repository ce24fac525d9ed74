package pitr

// The keys of a restored directory, for `evald import`.

import (
	"context"
	"io"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/persistence"
)

// WriteRDB writes the keys of stopped stores as one RDB file, without their jobs. layoutsOf reads those of the modules in a store.
func WriteRDB(ctx context.Context, dirs []string, dst io.ReadWriteSeeker, codecs engine.ModuleCodecs,
	layoutsOf func(engine.RowScanner) (rdb.Layouts, error)) error {
	w := rdb.NewFileWriter(dst)
	w.Medium = attribute.Payload
	for _, dir := range dirs {
		err := persistence.ReadStopped(dir, func(scan engine.RowScanner) error {
			databases, err := countDatabases(scan)
			if err == nil {
				w.Layouts, err = layoutsOf(scan)
			}
			if err != nil {
				return err
			}
			return engine.RowsToRDB(w, func(from, to []byte, f func(key, value []byte) error) error {
				return scan(from, to, func(key, value []byte) error {
					if err := ctx.Err(); err != nil {
						return err
					}
					return f(key, value)
				})
			}, databases, codecs)
		})
		if err != nil {
			return err
		}
	}
	_, err := w.Close()
	return err
}

// CountRecords returns how many hidden records stopped stores have in the queues of a class. engine/rows.go has their layout.
func CountRecords(dirs []string, class byte) (count int, err error) {
	for _, dir := range dirs {
		err = persistence.ReadStopped(dir, func(scan engine.RowScanner) error {
			return scan([]byte{'k', engine.RecordsDB}, []byte{'k' + 1}, func(key, _ []byte) error {
				if len(key) > 4 && key[4] == class {
					count++
				}
				return nil
			})
		})
		if err != nil {
			return 0, err
		}
	}
	return count, nil
}

// countDatabases returns the parameter databases of the server that wrote the rows.
func countDatabases(scan engine.RowScanner) (int, error) {
	ks := engine.New(engine.Options{Random: func() uint64 { return 0 }})
	l := ks.NewLoader()
	l.AnyDatabases = true
	err := scan([]byte("!state"), []byte("!state\x00"), l.Load)
	return ks.Databases(), err
}
