package persistence

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/base/files"
	"github.com/evald/evald/persistence/wal"
)

// Copies of the store. A copy is a data directory of its own. It is made beside the loop and the committer, of hard links
// where the file system has them. Only the applier waits while files are linked.

const partSuffix = ".part" // of a copy that is being made

// SaveCopy makes a copy in dir with every turn handed over so far. See Tables.SaveCopy.
func (s *Store) SaveCopy(dir string, keep int) error {
	if err := s.settle(); err != nil {
		return err
	}
	return s.Tables.SaveCopy(dir, keep)
}

// Checkpoint makes dir a copy of the store, with every turn handed over so far. See Tables.Checkpoint.
func (s *Store) Checkpoint(dir string) error {
	if err := s.settle(); err != nil {
		return fmt.Errorf("checkpoint: %w", err)
	}
	return s.Tables.Checkpoint(dir)
}

// settle returns when Pebble has every turn handed over so far.
func (s *Store) settle() error {
	if err := s.Sync(); err != nil {
		return err
	}
	return s.applyThrough(s.wal.Newest())
}

// SaveCopy makes a copy in dir, under the time as its name, and then removes the oldest copies there until keep are left.
// A keep of 0 removes none. The copy gets its name when it is whole and on disk. If SaveCopy fails, it leaves nothing.
// Any goroutine may call it, but only one at a time.
func (t *Tables) SaveCopy(dir string, keep int) error {
	if t.disk.refuse.Load() {
		return errors.New("the disk is nearly full")
	}
	// A checkpoint keeps today's tables on the disk when their data is deleted. Writes must be able to resume even then.
	if free, needed := t.measureDisk().free, t.resumeAt()+2*t.opts.LogBytes; free < needed {
		return fmt.Errorf("the disk is nearly full: %d MB are free, and a checkpoint needs %d MB", free>>20, needed>>20+1)
	}
	if err := t.fs.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if err := t.removeParts(dir); err != nil {
		return err
	}
	others, err := t.fs.List(dir)
	if err != nil {
		return err
	}
	name := t.fs.PathJoin(dir, files.TimedName(time.Now(), others))
	part := name + partSuffix
	err = t.Checkpoint(part)
	if err == nil {
		err = files.SyncDir(t.fs.OpenDir, part)
	}
	if err == nil {
		err = t.fs.Rename(part, name)
	}
	if err == nil {
		err = errors.Join(files.SyncDir(t.fs.OpenDir, dir), t.syncAncestor(t.fs.PathDir(dir)))
	}
	if err != nil {
		return errors.Join(err, t.fs.RemoveAll(part))
	}
	return t.pruneCopies(dir, keep)
}

// removeParts removes unfinished copies, which a crash has left in dir.
func (t *Tables) removeParts(dir string) error {
	names, err := t.fs.List(dir)
	for _, name := range names {
		if whole, isPart := strings.CutSuffix(name, partSuffix); isPart && files.IsTimed(whole) {
			_ = t.fs.RemoveAll(t.fs.PathJoin(dir, name)) // one that cannot be removed does no harm but takes space
		}
	}
	return err
}

// pruneCopies removes the oldest copies in dir until keep are left, or none if keep is 0.
func (t *Tables) pruneCopies(dir string, keep int) error {
	names, err := t.fs.List(dir)
	if err != nil || keep == 0 {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		info, err := t.fs.Stat(t.fs.PathJoin(dir, name))
		return err != nil || !info.IsDir() || !files.IsTimed(name)
	})
	slices.Sort(names)
	for ; len(names) > keep; names = names[1:] {
		if err := t.fs.RemoveAll(t.fs.PathJoin(dir, names[0])); err != nil {
			return err
		}
	}
	return nil
}

// Checkpoint makes dir a copy of the tables, with every entry applied so far. The copy is the store of a single server: it
// has a log. A copy that fails does no harm to the tables. Any goroutine may call it.
func (t *Tables) Checkpoint(dir string) error {
	to := t.fs.PathJoin(dir, "store")
	if _, err := t.fs.Stat(to); err == nil {
		return fmt.Errorf("checkpoint: %s already exists", to)
	}
	newest, _ := t.Applied()
	if err := t.applyThrough(newest); err != nil {
		return fmt.Errorf("checkpoint: %w", err)
	}
	if err := t.fs.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("checkpoint: %w", err)
	}
	t.applier.applying.Lock()
	defer t.applier.applying.Unlock()
	if err := t.copyTo(to, newest); err != nil {
		return fmt.Errorf("checkpoint: %w", errors.Join(reason(err), t.fs.RemoveAll(to)))
	}
	return nil
}

// copyTo makes the copy. Pebble panics when it cannot sync a directory. It holds no lock then.
func (t *Tables) copyTo(to string, newest uint64) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = panicked(p)
		}
	}()
	if err := t.db.Checkpoint(to); err != nil {
		return err
	}
	return t.writeLog(to, newest)
}

// writeLog makes the copy's log. Without one the copy would count as incomplete. The log has an empty commit, which says
// that those before it are in the tables. So a copy whose manifest has lost some of them is refused.
func (t *Tables) writeLog(to string, newest uint64) error {
	empty := t.db.NewBatch()
	defer empty.Close()
	log := wal.New(wal.Options{FS: t.fs, Dir: to, Seed: t.salt})
	err := log.Create(newest + 1)
	if err == nil {
		_, err = log.Append(wal.Record{Kind: wal.Commit, Data: empty.Repr()})
	}
	if err == nil {
		err = log.Sync()
	}
	return errors.Join(err, log.Close())
}

// ReadRows calls read with a snapshot of the rows that has every turn handed over so far. Commits continue meanwhile. Any
// goroutine may call it.
func (s *Store) ReadRows(read func(engine.RowScanner) error) error {
	if err := s.settle(); err != nil {
		return err
	}
	return s.ReadApplied(read)
}

// ReadApplied calls read with a snapshot of the rows that the tables have been given. Any goroutine may call it.
func (t *Tables) ReadApplied(read func(engine.RowScanner) error) error {
	newest, _ := t.Applied()
	if err := t.applyThrough(newest); err != nil {
		return err
	}
	t.applier.applying.Lock()
	rows := t.snapshot()
	t.applier.applying.Unlock()
	return t.readSnapshot(rows, read)
}

// snapshot returns the rows as they are now. It holds on to the present tables. Pebble's plain snapshot would instead make compactions
// copy old rows into the bottom level, where the compactor expects no garbage.
func (t *Tables) snapshot() pebble.Reader {
	return t.db.NewEventuallyFileOnlySnapshot([]pebble.KeyRange{{Start: []byte{0}, End: []byte{0xff}}})
}

// readSnapshot calls read with a scanner of rows, and closes them.
func (t *Tables) readSnapshot(rows pebble.Reader, read func(engine.RowScanner) error) error {
	defer rows.Close()
	l := load{t: t, rows: rows}
	return read(func(from, to []byte, f func(key, value []byte) error) error {
		var failed error // of f: eachRow would report it as corruption
		err := l.eachRow(engine.Section{From: from, To: to}, func(key, value []byte) error {
			if failed = f(key, value); failed != nil {
				return errQuit
			}
			return nil
		})
		return cmp.Or(failed, err)
	})
}
