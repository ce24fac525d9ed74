package persistence

// Opening and closing a store, and the version of its format.

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/engine/storeformat"
	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/persistence/wal"
)

// Options say how a store is opened. Zero values mean the defaults.
type Options struct {
	Dir    string // the store lives in its subdirectory "store"
	FS     vfs.FS // default: the operating system's
	Policy Policy // default: Always

	Memory        int64         // bytes that the buffers may take together; default DefaultMemory
	MemTableSize  int64         // largest size of the write buffer; default 64 MiB, less on a small disk
	LogBytes      int64         // size of a WAL file; default 64 MiB, less on a small disk
	QueueBytes    int           // rows that may wait for a commit before Batch blocks; default 16 MiB
	LowDiskBytes  int64         // least reserve of free space; default: four WAL files, or 5% of the disk up to 1 GiB
	BallastBytes  int64         // size of the file that is removed when the disk is full; default one WAL file, negative: none
	SyncEvery     time.Duration // period of everysec's sync and of the disk check; default 1 s, negative: only when a test asks
	ReadOnly      bool          // for Check: nothing is written
	LargeBytes    int           // size of the values that are stored in pieces; default 256 KiB
	LoadBlockSize int           // bytes of rows handed from reader to loader at once; default 256 KiB

	WillLoad bool // Load comes next: Pebble compacts nothing before it has ended
	Tap      Tap  // if set, gets every commit of a Store

	// Log takes events worth knowing. Default: discarded.
	Log *slog.Logger
	// Fatal ends the process after an error that may have lost rows. It must not return. Default: prints the line, exits with 1.
	Fatal func(line string)
	// Abandon is called if the manifest still waits for disk space when the store closes. It returns true if it has durably marked the
	// directory as one that is never opened again. The manifest's write is then dropped, and is not fatal.
	Abandon func() bool
}

func (o *Options) ensureDefaults() {
	if o.FS == nil || o.FS == vfs.Default {
		o.FS = privateFS{vfs.Default}
	}
	if o.Memory == 0 {
		o.Memory = DefaultMemory
	}
	if o.QueueBytes == 0 {
		o.QueueBytes = maxQueue
	}
	if o.SyncEvery == 0 {
		o.SyncEvery = time.Second
	}
	if o.LargeBytes == 0 {
		o.LargeBytes = 256 << 10
	}
	if o.LoadBlockSize == 0 {
		o.LoadBlockSize = 256 << 10
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Fatal == nil {
		o.Fatal = func(line string) {
			fmt.Fprintln(os.Stderr, line)
			os.Exit(1)
		}
	}
}

// rowVersion is the store format. A store with a higher one was written by a newer program. Formats 1 and 2 had another WAL
// (oldlog.go), 4 added large values in pieces (pieces.go), and 5 pages of long strings (engine/longstring.go). Package storeformat and
// docs/operate/upgrade.md describe the later ones.
const rowVersion = storeformat.Current

// replicaVersion is the version to which opening raises the tables of a replica, whose snapshots older members must be
// able to read. A replicated write of formatRow raises it further.
const replicaVersion = 4

// Rows of the store itself; the engine ignores rows that begin with '!' and are not its own.
var (
	formatRow = []byte(storeformat.Row)
	commitRow = []byte("!commit") // number of the newest commit among the rows, u64; in a replica: index of its newest entry
	termRow   = []byte("!term")   // term of that entry, u64; in a replica only
	saltRow   = []byte("!wal")    // a secret that seeds the checksums of the WAL and the hash keys of the keyspace, u64
)

// Store is an open store.
type Store struct {
	Tables
	queue              // commit.go: from the loop to the log
	wal       storeLog // wal.go: the log
	policy    atomic.Int32
	replica   bool // the tables are a replica's: they have no log
	unflushed replayed
}

// Open opens the store under o.Dir, which it makes if there is none, and starts its committer.
func Open(o Options) (*Store, error) {
	s, err := open(o, false)
	if err == nil && !o.ReadOnly {
		s.start()
	}
	return s, err
}

// open opens a store, but starts no goroutine.
func open(o Options, replica bool) (*Store, error) {
	o.ensureDefaults()
	s := &Store{replica: replica}
	s.opts, s.fs, s.dir, s.stop = o, o.FS, o.FS.PathJoin(o.Dir, "store"), make(chan struct{})
	s.applier.reset()
	s.applier.change.L = &s.applier.mu
	s.disk.wake, s.compactor.wake, s.compactor.examine = make(signal, 1), make(signal, 1), make(signal, 1)
	s.compactor.boundaries.Store(new(boundaries))
	s.failing = s.wake
	s.policy.Store(int32(o.Policy))
	if err := s.open(); err != nil {
		s.close()
		return nil, err
	}
	s.opened.Store(true)
	return s, nil
}

func (s *Store) open() error {
	exists, err := s.lockDir()
	if err != nil {
		return err
	}
	s.disk.size(&s.Tables)
	s.applier.capacity, s.applier.maxLog = int(min(s.opts.MemTableSize, s.opts.Memory/2)), 2*s.opts.LogBytes
	s.applier.limit = s.applier.capacity
	s.applier.most.Store(int64(s.applier.limit))
	s.applier.maxBacklog = min(maxBacklog, max(2*s.opts.QueueBytes, int(s.opts.MemTableSize)))
	s.live.known = !exists
	if s.opts.ReadOnly {
		return s.openPebble(true)
	}
	var found logContents
	if exists {
		if found, err = s.inspect(); err != nil {
			return err
		}
	}
	if err := s.openPebble(false); err != nil {
		return err
	}
	if err := s.checkFormat(); err != nil {
		return err
	}
	if err := s.openTap(found); err != nil {
		return err
	}
	if err := s.recoverLog(found); err != nil || s.replica || s.version == rowVersion {
		return err
	}
	return s.setVersion()
}

// lockDir creates the store's directory if needed, checks that it holds nothing else, and locks it. exists reports whether it has a
// store.
func (s *Store) lockDir() (exists bool, err error) {
	if s.opts.ReadOnly {
		if _, err := s.fs.Stat(s.dir); err != nil {
			return false, fmt.Errorf("%w in %s: %w", errNoStore, s.opts.Dir, reason(err))
		}
	} else if err := s.makeDir(); err != nil {
		return false, err
	}
	if _, err := s.recognize(); err != nil { // before a file is made in what is not a store
		return false, err
	}
	_, onDisk := s.fs.(privateFS)
	if onDisk {
		makeLock(s.dir)
	}
	lock, err := pebble.LockDirectory(s.dir, s.fs)
	if err != nil {
		return false, s.lockError(err)
	}
	s.lock = lock
	if onDisk && !s.opts.ReadOnly {
		files.RestrictDir(s.dir, nil) // cp, an older release or a volume's fsGroup may have left it readable
	}
	return s.recognize()
}

// makeLock creates the lock file in dir, owned by the owner of dir: after root has checked a backup, the server's user must still be
// able to lock it. An existing file keeps its owner, because it may be a link to one of root's files.
func makeLock(dir string) {
	f, err := os.OpenFile(filepath.Join(dir, "LOCK"), os.O_CREATE|os.O_EXCL|os.O_WRONLY, files.PrivateFile)
	if err != nil {
		return // pebble.LockDirectory tells the reason, if it is one
	}
	defer f.Close()
	if info, err := os.Stat(dir); err == nil {
		owner := info.Sys().(*syscall.Stat_t)
		_ = f.Chown(int(owner.Uid), int(owner.Gid)) // other users than root may not, and need not
	}
}

// inspect checks the store read-only, and returns what its WAL has. It must come first, because a writable Pebble deletes every table
// that a corrupt manifest omits. On a nearly full disk, it then makes room for the start.
func (s *Store) inspect() (found logContents, err error) {
	if err := s.openPebble(true); err != nil {
		return found, err
	}
	if err = s.checkFormat(); err == nil {
		found, err = s.readLog()
	}
	var tables map[string]bool
	if err == nil && s.lacksReserve() {
		tables, err = s.tableFiles()
	}
	closed := errors.Join(s.db.Close(), s.health.Close())
	s.cache.Unref()
	s.db, s.health, s.cache = nil, nil, nil
	if err == nil && closed != nil {
		err = s.openError(closed)
	}
	if err == nil && tables != nil {
		err = s.removeLeftovers(tables)
	}
	return found, err
}

// checkFormat reads the version row before any other row is looked at, and finishes a new store, which has none.
func (s *Store) checkFormat() error {
	v, closer, err := s.db.Get(formatRow)
	if errors.Is(err, pebble.ErrNotFound) {
		return s.finishNew()
	}
	if err != nil {
		return s.openError(err)
	}
	defer closer.Close()
	switch {
	case len(v) != 1 || v[0] == 0:
		return fmt.Errorf("the store in %s is corrupt: bad version row %q", s.opts.Dir, v)
	case v[0] > rowVersion:
		return fmt.Errorf("the store in %s %w: its rows have version %d, this program reads up to %d",
			s.opts.Dir, errNewer, v[0], rowVersion)
	}
	s.version = v[0]
	return nil
}

// finishNew creates the WAL of a new store, and then the version row, whose presence marks the store as complete.
func (s *Store) finishNew() error {
	it, err := s.db.NewIter(nil)
	if err != nil {
		return s.openError(err)
	}
	used := it.First()
	if err := errors.Join(it.Error(), it.Close()); err != nil {
		return s.openError(err)
	}
	_, written, err := wal.Files(s.fs, s.dir)
	if err != nil {
		return fmt.Errorf("cannot read directory %s: %w", s.dir, reason(err))
	}
	if used || written {
		return fmt.Errorf("the store in %s is corrupt: its version row is missing", s.opts.Dir)
	}
	if s.pebble.ReadOnly {
		return nil
	}
	salt := newSalt()
	s.salt = binary.BigEndian.Uint64(salt)
	if err := s.createLog(1); err != nil {
		return err
	}
	if err := s.db.Set(saltRow, salt, pebble.NoSync); err != nil {
		return s.openError(err)
	}
	return s.setVersion()
}

// setVersion writes the version row, and returns when it is on disk.
func (s *Store) setVersion() error {
	s.version = rowVersion
	if s.replica {
		s.version = replicaVersion
	}
	if err := errors.Join(s.db.Set(formatRow, []byte{s.version}, pebble.NoSync), s.db.Flush()); err != nil {
		return s.openError(err)
	}
	return nil
}

// Close makes all submitted rows durable and closes the store. The event loop must have stopped submitting.
func (s *Store) Close() error {
	if s.opened.Load() && !s.opts.ReadOnly {
		s.Quit()
		s.finish()
	}
	return s.close()
}

func (s *Store) close() error {
	return errors.Join(s.unflushed.drop(), s.wal.close(), s.Tables.close())
}
