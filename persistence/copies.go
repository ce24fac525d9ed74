package persistence

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/persistence/wal"
)

// Checkpoints. A checkpoint is a complete data directory, made of hard links where the file system allows it. Commits continue while
// it is made; only flushes wait.

const partSuffix = ".part" // of a copy that is being made

// SaveCopy is Tables.SaveCopy with every submitted turn.
func (s *Store) SaveCopy(dir string, keep int) error {
	if err := s.settle(); err != nil {
		return err
	}
	return s.Tables.SaveCopy(dir, keep)
}

// Checkpoint is Tables.Checkpoint with every submitted turn, unless CheckBackup refuses.
func (s *Store) Checkpoint(dir string) error {
	if err := s.settle(); err != nil {
		return fmt.Errorf("checkpoint: %w", err)
	}
	if err := s.CheckBackup(dir); err != nil {
		return err
	}
	return s.Tables.Checkpoint(dir)
}

// CheckBackup refuses a checkpoint in dir that could keep the store's disk full. Its hard links would keep today's tables there when
// their data is deleted, and deleting the data must always be enough for writes to resume.
func (t *Tables) CheckBackup(dir string) error {
	if err := t.roomForBackup(); err != nil && t.device(dir) == t.device(t.dir) {
		return fmt.Errorf("%w; write it to another file system", err)
	}
	return nil
}

func (t *Tables) roomForBackup() error {
	if free, needed := t.measureDisk().free, t.resumeAt()+2*t.opts.LogBytes; free < needed {
		return fmt.Errorf("the disk is nearly full: %d MB are free, and a checkpoint needs %d MB", free>>20, needed>>20+1)
	}
	return nil
}

// device identifies the file system of a path, or of its nearest ancestor that exists.
func (t *Tables) device(path string) vfs.DeviceID {
	for {
		if info, err := t.fs.Stat(path); err == nil {
			return info.DeviceID()
		}
		if path == t.fs.PathDir(path) {
			return vfs.DeviceID{}
		}
		path = t.fs.PathDir(path)
	}
}

// settle returns when every submitted turn has been flushed.
func (s *Store) settle() error {
	if err := s.Sync(); err != nil {
		return err
	}
	return s.applyThrough(s.wal.Newest())
}

// SaveCopy makes a checkpoint in dir, named by the time, and then removes the oldest ones there until keep are left; 0 keeps all. The
// checkpoint gets its name once it is complete and synced, and a failure leaves nothing behind. Any goroutine may call it, but only
// one at a time.
func (t *Tables) SaveCopy(dir string, keep int) error {
	if t.disk.refuse.Load() {
		return errors.New("the disk is nearly full")
	}
	if err := t.roomForBackup(); err != nil {
		return err
	}
	if err := t.fs.MkdirAll(dir, files.PrivateDir); err != nil {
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

// Checkpoint makes dir a checkpoint with every entry applied so far. It is the store of a single server, so it has a WAL. A failure
// does not affect the tables. Any goroutine may call it.
func (t *Tables) Checkpoint(dir string) error {
	to := t.fs.PathJoin(dir, "store")
	if _, err := t.fs.Stat(to); err == nil {
		return fmt.Errorf("checkpoint: %s already exists", to)
	}
	newest, _ := t.Applied()
	if err := t.applyThrough(newest); err != nil {
		return fmt.Errorf("checkpoint: %w", err)
	}
	if err := t.fs.MkdirAll(dir, files.PrivateDir); err != nil {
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
	t.copying.Store(true)
	defer t.copying.Store(false)
	if err := t.db.Checkpoint(to); err != nil {
		return err
	}
	return t.writeLog(to, newest)
}

// writeLog creates the checkpoint's WAL, without which it would count as incomplete. Its only record is an empty commit whose number
// says how many commits the tables must have, so a manifest that has lost some is detected.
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
	rows, err := t.appliedSnapshot()
	if err != nil {
		return err
	}
	return t.readSnapshot(rows, read)
}

// ReadAt is ReadApplied, but it also gives the index of the newest entry that the snapshot has.
func (t *Tables) ReadAt(read func(index uint64, scan engine.RowScanner) error) error {
	rows, err := t.appliedSnapshot()
	if err != nil {
		return err
	}
	defer rows.Close()
	index, err := t.readNumber(rows, commitRow)
	if err != nil {
		return err
	}
	s := t.newSeeker(rows)
	defer s.close()
	return read(index, s.scan)
}

// appliedSnapshot flushes the write buffer, and returns a snapshot.
func (t *Tables) appliedSnapshot() (pebble.Reader, error) {
	newest, _ := t.Applied()
	if err := t.applyThrough(newest); err != nil {
		return nil, err
	}
	t.applier.applying.Lock()
	defer t.applier.applying.Unlock()
	return t.snapshot(), nil
}

// snapshot returns the rows as they are now. It holds on to the present tables. Pebble's plain snapshot would instead make compactions
// copy old rows into the bottom level, where the compactor expects no garbage.
func (t *Tables) snapshot() pebble.Reader {
	return t.db.NewEventuallyFileOnlySnapshot([]pebble.KeyRange{{Start: []byte{0}, End: []byte{0xff}}})
}

// readSnapshot calls read with a scanner of rows, and closes them.
func (t *Tables) readSnapshot(rows pebble.Reader, read func(engine.RowScanner) error) error {
	defer rows.Close()
	s := t.newSeeker(rows)
	defer s.close()
	return read(s.scan)
}
