package persistence

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"regexp"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/internal/gcphase"
)

// Tables are the rows in Pebble, with the write buffer and the goroutines that flush and compact them. A Store adds a WAL. A Raft node
// has its Raft log instead, and uses OpenTables.
type Tables struct {
	opts        Options
	dir         string
	version     byte   // the store format at the opening; 0: its creation was not completed
	salt        uint64 // seeds the checksums of the WAL
	fs          vfs.FS // as given; Pebble writes through one that watches for a full disk
	lock        *pebble.Lock
	db          *pebble.DB
	pebble      *pebble.Options
	cache       *pebble.Cache
	compactions compactions
	health      interface{ Close() error }

	applier       applier // apply.go: from the log to Pebble
	pieces        pieces  // pieces.go: large values
	live          liveRows
	compactor     compactor
	disk          disk
	counters      counters
	pebbleMetrics atomic.Pointer[pebble.Metrics] // of the last survey: DB.Metrics can wait for a sync of the manifest

	opened   atomic.Bool // Open has succeeded: from here on corruption is fatal
	failed   atomic.Bool // Fatal was called: nothing is acknowledged any more
	quitting atomic.Bool // Close was called: no write waits for disk space any more
	outdated atomic.Bool // see SkipLastFlush
	copying  atomic.Bool // Pebble is making a checkpoint
	failing  func()      // wakes the goroutines that wait for the committer
	stop     chan struct{}
	done     sync.WaitGroup

	beforeFlush func() error // wal.Log.SyncRotation; nil in a replica and during a start
}

// MembersRow is the row in which a Raft node keeps the members of its cluster. Open, for a single server, deletes it.
const MembersRow = "!members"

// OpenTables opens the tables of a Raft node, in the subdirectory "store" of o.Dir. They may be new, a single server's, or a
// checkpoint. The WAL of such a store is flushed and then removed.
func OpenTables(o Options) (*Tables, error) {
	s, err := open(o, true)
	if err != nil {
		return nil, err
	}
	t := &s.Tables
	// A snapshot comes without a ballast, and the node writes before the first check of the disk.
	if t.opts.SyncEvery > 0 {
		t.checkDisk()
	}
	t.start(func(int) {})
	return t, nil
}

// FS returns the file system for the log of the replica. A write to a full disk releases the ballast, and then waits for space.
func (t *Tables) FS() vfs.FS { return patientFS{vfs.OnDiskFull(t.fs, t.diskFull), t} }

// Applied returns the index and the term of the newest entry that Apply was given. The index of new tables is 0. In those
// of a single server it is the number of its newest commit.
func (t *Tables) Applied() (index, term uint64) {
	t.applier.mu.Lock()
	defer t.applier.mu.Unlock()
	return t.applier.number, t.applier.term
}

// Apply gives the tables the rows of a committed entry, which may be none. Entries come in order. It blocks while Pebble is
// too far behind. The tables may keep the batch, so the caller must not change it.
func (t *Tables) Apply(index, term uint64, batch []byte) {
	if len(batch) > 0 && len(batch) < emptyBatch {
		t.must("apply an entry", pebble.ErrInvalidBatch)
	}
	t.gather(batch, index, term)
}

// Row returns a row as of the last flush, or nil if there is none.
func (t *Tables) Row(key []byte) ([]byte, error) { return t.readRow(t.db, key) }

func (t *Tables) readRow(from pebble.Reader, key []byte) ([]byte, error) {
	v, closer, err := from.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, t.openError(err)
	}
	defer closer.Close()
	v, err = t.whole(from, v)
	return append([]byte{}, v...), err
}

// Quit announces Close. A write of the log that waits for disk space then fails, so that its goroutine can end.
func (t *Tables) Quit() { t.quitting.Store(true) }

// SkipLastFlush makes Close leave the buffered rows to the log, as a crash would. It is for tables that are about to be replaced.
func (t *Tables) SkipLastFlush() { t.outdated.Store(true) }

// Close gives Pebble the rows of all entries, and closes the tables.
func (t *Tables) Close() error {
	t.Quit()
	t.finish()
	return t.close()
}

// start starts the goroutines of the tables, and calls tick once in a period.
func (t *Tables) start(tick func(n int)) {
	t.live.mu.Lock()
	t.survey()
	t.live.mu.Unlock()
	t.done.Go(t.applies)
	t.done.Go(t.compactLoop)
	t.done.Go(t.watchDisk)
	if t.opts.SyncEvery > 0 {
		t.done.Go(func() { t.ticks(tick) })
	}
}

// idleTicks is for how many periods the store must get less than 1/64 of a unit in each, to count as idle.
const idleTicks = 5

// surveyTicks is how many periods pass between two surveys that no flush has caused. Each makes Pebble copy its list of tables.
const surveyTicks = 8

func (t *Tables) ticks(tick func(n int)) {
	ticker := time.NewTicker(t.opts.SyncEvery)
	defer ticker.Stop()
	var buffered int64
	for n, quiet := 1, 0; ; n++ {
		select {
		case <-t.stop:
			return
		case <-ticker.C:
		}
		t.disk.settled.Store(true)
		t.disk.wake.send()
		tick(n)
		t.rest()
		written := t.disk.buffered.Load() - buffered
		if buffered, quiet = buffered+written, quiet+1; written >= t.disk.unit()/64 {
			quiet = 0
		}
		t.compactor.idle.Store(quiet >= idleTicks)
		t.compactor.trickle.Store(written > 0)
		if written > 0 {
			t.applier.unexamined.Store(true)
			t.compactor.examine.send()
		}
		if written > 0 && n%surveyTicks == 0 || quiet == idleTicks {
			t.compactor.wake.send()
		}
	}
}

// pause sleeps, and returns false at once if the store is closing.
func (t *Tables) pause(d time.Duration) bool {
	select {
	case <-t.stop:
		return false
	case <-time.After(d):
		return true
	}
}

func (t *Tables) stopping() bool {
	select {
	case <-t.stop:
		return true
	default:
		return false
	}
}

// finish flushes the write buffer and ends the goroutines. If the disk has no room for that, the next start finds the rows in the log.
func (t *Tables) finish() {
	close(t.stop)
	t.endApplying(!t.failed.Load() && !t.outdated.Load())
	t.done.Wait()
}

func (t *Tables) openPebble(readOnly bool) error {
	if err := t.openPebbleAs(readOnly); err != nil {
		return t.openError(err)
	}
	return nil
}

// openPebbleAs opens the database. Pebble panics when it cannot sync a directory; during a start, that becomes an ordinary error.
func (t *Tables) openPebbleAs(readOnly bool) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = panicked(p)
		}
	}()
	t.pebble = t.pebbleOptions(readOnly)
	t.pebble.EnsureDefaults()
	if t.db, err = pebble.Open(t.dir, t.pebble); err != nil {
		return err
	}
	levels, err := t.db.SSTables()
	if err == nil {
		b := existingBoundaries(levels[0])
		t.compactor.boundaries.Store(&b)
		t.compactor.bounds.Store(newSurvey(levels, math.MaxUint64, b, new(liveRows)).bounds)
		t.pebbleMetrics.Store(t.db.Metrics())
	}
	return err
}

// panicked returns what a panic was about.
func panicked(p any) error {
	if err, ok := p.(error); ok {
		return err
	}
	return fmt.Errorf("%v", p)
}

// makeDir makes the store's directory and makes its name durable.
func (t *Tables) makeDir() error {
	if _, err := t.fs.Stat(t.dir); err == nil {
		return nil
	}
	if err := t.fs.MkdirAll(t.dir, files.PrivateDir); err != nil {
		return fmt.Errorf("cannot write to directory %s: %w", t.opts.Dir, reason(err))
	}
	for dir := t.dir; ; {
		parent := t.fs.PathDir(dir)
		if parent == dir {
			return nil
		}
		if err := t.syncAncestor(parent); err != nil {
			return fmt.Errorf("cannot sync directory %s: %w", parent, reason(err))
		}
		if dir = parent; dir == "." || dir == "/" {
			return nil
		}
	}
}

// syncAncestor syncs a directory above one of ours, in case we have created an entry in it. A directory that this user
// cannot read (mode 0711, say) cannot be synced, and was not created by evald. Nor was one on a read-only file system.
func (t *Tables) syncAncestor(dir string) error {
	err := files.SyncDir(t.fs.OpenDir, dir)
	if dir != t.fs.PathDir(t.dir) &&
		(errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.EINVAL)) {
		return nil
	}
	return err
}

// reason strips the path from a system error, for messages that name it already.
func reason(err error) error {
	var p *fs.PathError
	if errors.As(err, &p) {
		return p.Err
	}
	return err
}

// ErrInUse says that the directory has a server already.
var ErrInUse = errors.New("in use by another process")

func (t *Tables) lockError(err error) error {
	var p *fs.PathError
	if errors.As(err, &p) {
		return fmt.Errorf("cannot write to directory %s: %w", t.opts.Dir, p.Err)
	}
	if errors.Is(err, syscall.EAGAIN) || errors.Is(err, syscall.EACCES) || err.Error() == "lock held by current process" {
		return fmt.Errorf("directory %s is %w", t.opts.Dir, ErrInUse)
	}
	return fmt.Errorf("cannot lock directory %s: %w", t.opts.Dir, err)
}

// newStoreFiles matches what a crash can leave while a store is being created, before it has a manifest.
var newStoreFiles = regexp.MustCompile(`^(LOCK|ballast|marker\..*|MANIFEST-\d+|OPTIONS-\d+|temporary\..*|\d+\.dbtmp)$`)

// recognize reports whether the directory has a store. It refuses one that holds other files, before anything in it is changed.
func (t *Tables) recognize() (exists bool, err error) {
	desc, err := pebble.Peek(t.dir, t.fs)
	if err != nil {
		return false, t.openError(err)
	}
	if desc.Exists {
		return true, nil
	}
	names, err := t.fs.List(t.dir)
	if err != nil {
		return false, fmt.Errorf("cannot read directory %s: %w", t.dir, reason(err))
	}
	for _, name := range names {
		if !newStoreFiles.MatchString(name) {
			return false, fmt.Errorf("%s is not a store, or an incomplete copy of one: it holds %s but no manifest", t.dir, name)
		}
	}
	if t.opts.ReadOnly {
		return false, fmt.Errorf("%w in %s", errNoStore, t.opts.Dir)
	}
	return false, nil
}

var errNoStore = errors.New("no store")

var errNewer = errors.New("was written by a newer version of evald")

var (
	unknownFormat  = regexp.MustCompile(`unknown format major version (\d+)`)
	otherComparer  = regexp.MustCompile(`comparer name from file "([^"]*)"`)
	incompleteCopy = regexp.MustCompile(`could not open manifest|unknown to the objstorage provider|object size mismatch|not pristine`)
	newlineInError = regexp.MustCompile(`\s*\n\s*`)
)

// openError says in one line why Pebble does not open the store.
func (t *Tables) openError(err error) error {
	text := newlineInError.ReplaceAllString(err.Error(), "; ")
	switch {
	case unknownFormat.MatchString(text):
		return fmt.Errorf("the store in %s %w", t.opts.Dir, errNewer)
	case otherComparer.MatchString(text):
		return fmt.Errorf("%s holds the database of another program", t.dir)
	case errors.Is(err, syscall.ENOSPC):
		return fmt.Errorf("cannot open the store in %s: the disk is full; free at least %d MB and start again",
			t.opts.Dir, t.neededToOpen()>>20+1)
	case incompleteCopy.MatchString(text):
		return fmt.Errorf("the store in %s is corrupt, or an incomplete copy of one: %s", t.opts.Dir, text)
	case pebble.IsCorruptionError(err):
		return fmt.Errorf("the store in %s is corrupt: %s; restore a backup, or see what is intact with evald check", t.opts.Dir, text)
	}
	return fmt.Errorf("cannot open the store in %s: %s", t.opts.Dir, text)
}

// neededToOpen returns the free space that a start needs: for a new manifest and, in a store of an old format, a flush of the WAL.
func (t *Tables) neededToOpen() int64 { return 2<<20 + max(t.manifestBytes(), t.applier.needed.Load()) }

// pebbleFormat is the format of Pebble's files. It is part of the store format, because nodes exchange these files as snapshots, and an
// older release must be able to read them. TestPebbleFormat keeps a new version of Pebble from changing it.
const pebbleFormat = pebble.FormatValueSeparation

// comparer orders rows bytewise. Pebble stores its name, so it refuses another program's database before writing to it, and vice
// versa.
var comparer = func() *pebble.Comparer {
	c := *pebble.DefaultComparer
	c.Name = "evald.rows"
	return &c
}()

// MaxFiles returns how many files a store keeps open at most: a quarter of the process's limit, and no more than 1000.
func MaxFiles() int {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return 1000
	}
	return int(min(uint64(limit.Cur)/4, 1000))
}

func (t *Tables) pebbleOptions(readOnly bool) *pebble.Options {
	watched, health := vfs.WithDiskHealthChecks(failStop{manifestFS{t.FS(), t}, t}, 5*time.Second, nil, func(info vfs.DiskSlowInfo) {
		t.counters.slowDisk.Add(1)
		t.opts.Log.Warn("disk is slow", "waits", info.String())
	})
	t.health = health
	t.cache = pebble.NewCache(t.opts.Memory / 20) // only a start and compactions read blocks, each once
	const never = 1 << 30
	o := &pebble.Options{
		FS: watched, Lock: t.lock, Comparer: comparer, Merger: t.pieces.merger(), Cache: t.cache, ReadOnly: readOnly,
		FormatMajorVersion: pebbleFormat,
		Logger:             logger{t},
		EventListener:      t.listener(),

		DisableWAL:                 true, // wal.go
		MemTableSize:               memTableBytes,
		TargetFileSizes:            [7]int64{t.tableBytes(), t.tableBytes()}, // level 0, and the level that it is compacted into
		MaxOpenFiles:               MaxFiles(),
		MaxManifestFileSize:        max(t.disk.unit()/16, 64<<10),
		BytesPerSync:               512 << 10,
		CompactionConcurrencyRange: func() (int, int) { return 1, 2 },

		// The compactor chooses the compactions. With these limits Pebble only drops tables that a range delete covers, and
		// tombstones in the bottom level. It also compacts level 0 straight into that level.
		L0CompactionThreshold: never, L0CompactionFileThreshold: never, L0StopWritesThreshold: never, LBaseMaxBytes: 1 << 50,
	}
	o.Experimental.TombstoneDenseCompactionThreshold, o.Experimental.ReadSamplingMultiplier = -1, -1
	o.Experimental.SpanPolicyFunc = t.spanPolicy
	// Rows are never looked up, and large blocks take less CPU time per row. But Pebble makes ten blocks of garbage for each table.
	o.Levels[0].BlockSize = 16 << 10
	o.Experimental.DisableIngestAsFlushable = func() bool { return true } // that needs Pebble's WAL
	if !readOnly {                                                        // it serves one database
		t.compactions.resting, t.compactions.hurry, t.compactions.urgency = t.opts.WillLoad, t.stop, t.urgency
		t.compactions.marking = gcphase.Marking
		o.Experimental.CompactionScheduler = &t.compactions
	}
	o.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionFastest })
	return o
}

func (t *Tables) close() error {
	var errs []error
	if t.db != nil {
		// On a full disk Pebble fails to end the empty file of its own log, which is unused.
		if err := t.db.Close(); !errors.Is(err, syscall.ENOSPC) {
			errs = append(errs, err)
		}
		t.db = nil
	}
	if t.cache != nil {
		t.cache.Unref()
		t.cache = nil
	}
	if t.health != nil {
		errs = append(errs, t.health.Close())
		t.health = nil
	}
	if t.lock != nil {
		errs = append(errs, t.lock.Close())
		t.lock = nil
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("close the store: %w", err)
	}
	return nil
}
