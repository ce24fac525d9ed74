package server

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/internal/compressed"
	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/rdbfile"
)

// SAVE and BGSAVE make a checkpoint of the store and, with Options.RDBFile, an RDB file. BGSAVE works in the
// background, on a goroutine that uses only the store; the loop learns the result from saving.done. Without a store there is no
// snapshot to read from, so the loop writes the RDB file itself.

// saving is the state of saves. The loop owns it.
type saving struct {
	config    *config.Table
	clock     *clock.Clock
	log       *slog.Logger
	ks        *engine.Keyspace
	env       *command.Env
	sockets   *sockets
	freezer   *freezer
	rdbFile   bool          // Options.RDBFile
	noSave    string        // Options.NoSave
	libraries func() []byte // returns the payload of FUNCTION DUMP
	slowDisk  *slowDisk
	waits     *waits

	store    Store         // nil: nothing is durable
	asked    bool          // BGSAVE was called in this turn
	done     chan error    // nil: none is under way
	began    time.Time     // of the one under way
	tried    int64         // when the last one began, unix seconds
	dirty    uint64        // changes counted when it began
	failed   bool          // the last one
	last     time.Duration // of BGSAVE
	finished int           // since start or CONFIG RESETSTAT

	lastSave   int64  // unix seconds of the last success
	savedDirty uint64 // changes counted by then
}

// saveFolder is where copies are made, in the data directory.
const saveFolder = "backup"

const errSaveInProgress command.Error = "ERR Background save already in progress"

// save makes a copy and replies when it is there. SAVE
func (sv *saving) save(x *command.Ctx) error {
	if err := sv.refusal(); err != nil {
		return err
	}
	if err := sv.saveInCommand(); err != nil {
		return command.Error("ERR " + err.Error())
	}
	x.Reply.Status("OK")
	return nil
}

// refusal returns why no save can begin, or nil.
func (sv *saving) refusal() error {
	switch {
	case sv.noSave != "":
		return command.Error("ERR cannot save: " + sv.noSave)
	case sv.done != nil || sv.asked:
		return errSaveInProgress
	}
	return nil
}

// saveInCommand saves and waits for the result.
func (sv *saving) saveInCommand() error {
	sv.beginInCommand()
	return sv.finish(<-sv.done)
}

// beginInCommand is saving.begin inside a command. It raises engine.Conflict if it must wait for a preempted script. The channel is
// closed when later writes can no longer reach the result.
func (sv *saving) beginInCommand() <-chan struct{} {
	if sv.store == nil && sv.ks.HasSuspended() {
		panic(engine.Conflict{})
	}
	sv.wait()
	sv.ks.End()
	thaw := sv.freezer.freeze()
	sv.ks.Begin(true)
	pinned := make(chan struct{})
	sv.begin(sync.OnceFunc(func() {
		thaw()
		close(pinned)
	}))
	return pinned
}

// bgsave has a copy made beside the loop. BGSAVE [SCHEDULE]
//
// On a single server it replies once the snapshot exists, as Redis does after its fork. Writes wait until then, and reads do not.
func (sv *saving) bgsave(x *command.Ctx) error {
	if len(x.Args) > 2 || len(x.Args) == 2 && !x.Is(1, "schedule") {
		return command.ErrSyntax
	}
	sv.slowDisk.beforeFreeze()
	if err := sv.refusal(); err != nil {
		return err
	}
	const started = "Background saving started"
	switch _, local := sv.store.(rowStore); {
	case x.Mode == command.FromClient && local:
		pinned := sv.beginInCommand()
		return sv.waits.later(x, func(done func([]byte, error)) {
			go func() {
				<-pinned
				done([]byte("+"+started+"\r\n"), nil)
			}()
		})
	case x.Mode == command.FromClient && sv.store == nil && sv.rdbFile:
		sv.beginInCommand()
	default:
		sv.asked = true
	}
	x.Reply.Status(started)
	return nil
}

// complete reports whether the keyspace has all its data, so that a save may replace an older one.
func (sv *saving) complete() bool { return !sv.env.Loading && sv.ks.Link().Stage != engine.LinkLoading }

// saveRetry is how many seconds a save point waits after a save that has failed.
const saveRetry = 5

// schedule asks for a save if one of the save points is due: so many changes, and so many seconds since the last one.
func (sv *saving) schedule() {
	if sv.config.Save == "" || sv.store == nil || sv.done != nil || sv.asked || !sv.complete() {
		return
	}
	now, changes := sv.clock.Millis/1000, sv.ks.Stats().Dirty-sv.savedDirty
	if sv.failed && now < sv.tried+saveRetry {
		return
	}
	for seconds, least := range config.SavePoints(sv.config.Save) {
		if changes >= uint64(least) && now-sv.lastSave > int64(seconds) {
			sv.log.Info("Save point reached", "changes", changes, "seconds", now-sv.lastSave)
			sv.asked = true
			return
		}
	}
}

// poll begins the save that was asked for, and takes the result of one that has ended. It runs when the store has the
// turn.
func (sv *saving) poll() {
	if sv.asked && (sv.store != nil || !sv.ks.HasSuspended()) && !sv.freezer.holdsTurn() {
		sv.asked = false
		sv.begin(func() {})
	}
	if sv.done == nil {
		return
	}
	select {
	case err := <-sv.done:
		sv.last = time.Since(sv.began)
		_ = sv.finish(err) // logged, and seen in INFO
	default:
	}
}

// begin starts a save. It calls pin, once or twice, when later writes can no longer reach the result.
func (sv *saving) begin(pin func()) {
	sv.done, sv.began, sv.tried, sv.dirty = make(chan error, 1), time.Now(), sv.clock.Millis/1000, sv.ks.Stats().Dirty
	writeRDB := sv.rdbWriter(pin)
	if sv.store == nil {
		sv.done <- writeRDB()
		pin()
		return
	}
	store, dir, keep, done := sv.store, filepath.Join(sv.config.Dir, saveFolder), sv.config.BackupKeep, sv.done
	go func() {
		err := store.SaveCopy(dir, keep)
		if err == nil {
			err = writeRDB()
		}
		pin()
		done <- err
		sv.sockets.wake()
	}()
}

// rowStore is a Store whose rows can be read while it takes commits.
type rowStore interface {
	ReadRows(read func(engine.RowScanner) error) error
}

// rdbWriter returns the function that writes dbfilename, if the server keeps that file. With a store, any goroutine may
// call it, and it calls pinned once it has its snapshot.
func (sv *saving) rdbWriter(pinned func()) func() error {
	renamed := sv.config.DBFilename != sv.config.Find("dbfilename").Start // by CONFIG SET
	store, readable := sv.store.(rowStore)
	if !sv.rdbFile && !(renamed && readable) {
		return func() error { return nil }
	}
	keys, databases, codecs, layouts := sv.ks.WriteRDB, sv.ks.Databases(), sv.ks.Codecs, sv.ks.Layouts.Known()
	if sv.store != nil {
		keys = func(w *rdb.FileWriter) error {
			if !readable {
				return errors.ErrUnsupported
			}
			return store.ReadRows(func(scan engine.RowScanner) error {
				pinned()
				w.Layouts = layouts
				return engine.RowsToRDB(w, scan, databases, codecs)
			})
		}
	}
	path, libraries := filepath.Join(sv.config.Dir, sv.config.DBFilename), sv.libraries()
	return func() error { return rdbfile.Write(path, RedisVersion, libraries, keys) }
}

// restrictSaves keeps other users from reading what earlier saves have written. It leaves the operator's own files in saveFolder alone.
func (s *Server) restrictSaves() {
	if s.opts.RDBFile {
		files.Restrict(filepath.Join(s.config.Dir, s.config.DBFilename))
	}
	if s.store == nil {
		return
	}
	dir := filepath.Join(s.config.Dir, saveFolder)
	entries, _ := os.ReadDir(dir) // a save reports what is wrong with it
	for _, e := range entries {
		if e.IsDir() && files.IsTimed(e.Name()) {
			files.RestrictDir(filepath.Join(dir, e.Name(), "store"), nil)
		}
	}
}

// loadRDB fills a server without a store from dbfilename, if that exists.
func (s *Server) loadRDB() error {
	path := filepath.Join(s.config.Dir, s.config.DBFilename)
	if info, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) || err == nil && (info.Size() == 0 || info.IsDir()) {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("load the RDB file: %w", err)
	}
	defer f.Close()
	if err := compressed.CheckFile(f); err != nil { // a save would replace it with a plain file of the same name
		return fmt.Errorf("cannot load %s: %w", path, err)
	}
	s.env.Loading, s.progress.start = true, s.clock.Micros
	file := rdb.NewFileReader(f)
	s.progress.expired, err = rdbfile.Load(file, s.ks, func(libraries []string, rows []rdb.Row) error {
		s.ks.Begin(false)
		defer s.ks.End()
		return s.scripts.LoadLibraries(libraries, rows...)
	}, s.pollWhileLoading)
	if err == errStopped {
		return err
	}
	if err != nil {
		return fmt.Errorf("cannot load %s: %w. Replace the file or move it away", path, err)
	}
	s.env.Loading, s.saving.savedDirty = false, s.ks.Stats().Dirty
	s.progress.countKeys(s.ks)
	for _, text := range file.Skipped().Warnings() {
		s.opts.Log.Warn("Loading the RDB file has left out data", "what", text)
	}
	s.opts.Log.Info("Loaded the RDB file", "file", path)
	return nil
}

// finish notes a save's end and returns err.
func (sv *saving) finish(err error) error {
	sv.done, sv.failed = nil, err != nil
	if err != nil {
		sv.log.Warn("save failed", "error", err)
		return err
	}
	sv.finished++
	sv.lastSave, sv.savedDirty = sv.clock.Millis/1000, sv.dirty
	return nil
}

// wait waits for the save under way: it uses the store.
func (sv *saving) wait() {
	if sv.done != nil {
		_ = sv.finish(<-sv.done)
	}
}

func (sv *saving) lastsave(x *command.Ctx) error {
	x.Reply.Int(sv.lastSave)
	return nil
}
