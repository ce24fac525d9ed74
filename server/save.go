package server

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/rdbfile"
)

// SAVE and BGSAVE make a checkpoint of the store and, with Options.RDBFile, an RDB file. BGSAVE begins at the end of the
// turn, on a goroutine that uses only the store; the loop learns the result from saving.done. Without a store there is no
// snapshot to read from, so the loop writes the RDB file itself.

// saving is the state of saves. The loop owns it.
type saving struct {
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
func (s *Server) save(x *command.Ctx) error {
	if err := s.saving.refusal(s.opts.NoSave); err != nil {
		return err
	}
	if err := s.saveInCommand(); err != nil {
		return command.Error("ERR " + err.Error())
	}
	x.Reply.Status("OK")
	return nil
}

// refusal returns why no save can begin, or nil.
func (sv *saving) refusal(noSave string) error {
	switch {
	case noSave != "":
		return command.Error("ERR cannot save: " + noSave)
	case sv.done != nil || sv.asked:
		return errSaveInProgress
	}
	return nil
}

// saveInCommand saves and waits for the result. It raises engine.Conflict if it must wait for a preempted script.
func (s *Server) saveInCommand() error {
	if s.store == nil && s.ks.Apart() {
		panic(engine.Conflict{})
	}
	s.endSave()
	s.commitUnit()
	s.beginSave()
	return s.saveDone(<-s.saving.done)
}

// bgsave has a copy made beside the loop. BGSAVE [SCHEDULE]
func (s *Server) bgsave(x *command.Ctx) error {
	if len(x.Args) > 2 || len(x.Args) == 2 && !x.Is(1, "schedule") {
		return command.ErrSyntax
	}
	if err := s.saving.refusal(s.opts.NoSave); err != nil {
		return err
	}
	s.saving.asked = true
	x.Reply.Status("Background saving started")
	return nil
}

// commitUnit hands over what has been done so far, so that a copy has it. The command that calls it must not be part of a
// transaction.
func (s *Server) commitUnit() {
	s.ks.End()
	s.commit()
	s.ks.Begin(true)
}

// saveRetry is how many seconds a save point waits after a save that has failed.
const saveRetry = 5

// scheduleSave asks for a save if one of the save points is due: so many changes, and so many seconds since the last one.
func (s *Server) scheduleSave() {
	sv := &s.saving
	if s.config.Save == "" || s.store == nil || sv.done != nil || sv.asked {
		return
	}
	now, changes := s.clock.Millis/1000, s.ks.Stats().Dirty-s.saving.savedDirty
	if sv.failed && now < sv.tried+saveRetry {
		return
	}
	for seconds, least := range config.SavePoints(s.config.Save) {
		if changes >= uint64(least) && now-s.saving.lastSave > int64(seconds) {
			s.opts.Log.Info("A save point is reached", "changes", changes, "seconds", now-s.saving.lastSave)
			sv.asked = true
			return
		}
	}
}

// cronSave begins the save that was asked for, and takes the result of one that has ended. It runs when the store has the
// turn.
func (s *Server) cronSave() {
	if s.saving.asked && (s.store != nil || !s.ks.Apart()) {
		s.saving.asked = false
		s.beginSave()
	}
	if s.saving.done == nil {
		return
	}
	select {
	case err := <-s.saving.done:
		s.saving.last = time.Since(s.saving.began)
		_ = s.saveDone(err) // logged, and seen in INFO
	default:
	}
}

func (s *Server) beginSave() {
	sv := &s.saving
	sv.done, sv.began, sv.tried, sv.dirty = make(chan error, 1), time.Now(), s.clock.Millis/1000, s.ks.Stats().Dirty
	writeRDB := s.rdbWriter()
	if s.store == nil {
		sv.done <- writeRDB()
		return
	}
	store, dir, keep, done := s.store, filepath.Join(s.config.Dir, saveFolder), s.config.BackupKeep, sv.done
	go func() {
		err := store.SaveCopy(dir, keep)
		if err == nil {
			err = writeRDB()
		}
		done <- err
		s.Wake()
	}()
}

// rowStore is a Store whose rows can be read while it takes commits.
type rowStore interface {
	ReadRows(read func(engine.RowScanner) error) error
}

// rdbWriter returns the function that writes dbfilename, if the server keeps that file. With a store, any goroutine may
// call it.
func (s *Server) rdbWriter() func() error {
	renamed := s.config.DBFilename != s.config.Find("dbfilename").Start // by CONFIG SET
	store, readable := s.store.(rowStore)
	if !s.opts.RDBFile && !(renamed && readable) {
		return func() error { return nil }
	}
	keys, databases := s.ks.WriteRDB, s.ks.Databases()
	if s.store != nil {
		keys = func(w *rdb.FileWriter) error {
			if !readable {
				return errors.ErrUnsupported
			}
			return store.ReadRows(func(scan engine.RowScanner) error { return engine.RowsToRDB(w, scan, databases) })
		}
	}
	path, libraries := filepath.Join(s.config.Dir, s.config.DBFilename), s.scripts.DumpLibraries()
	return func() error { return rdbfile.Write(path, RedisVersion, libraries, keys) }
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
	s.env.Loading, s.progress.start = true, s.clock.Micros
	libraries, err := rdbfile.Load(f, s.ks, s.pollWhileLoading)
	if err == errStopped {
		return err
	}
	if err == nil {
		s.ks.Begin(false)
		err = s.scripts.LoadLibraries(libraries)
		s.ks.End()
	}
	if err != nil {
		return fmt.Errorf("cannot load %s: %w. Replace the file or move it away", path, err)
	}
	s.env.Loading, s.saving.savedDirty = false, s.ks.Stats().Dirty
	s.opts.Log.Info("Loaded the RDB file", "file", path)
	return nil
}

// saveDone notes a save's end and returns err.
func (s *Server) saveDone(err error) error {
	sv := &s.saving
	sv.done, sv.failed = nil, err != nil
	if err != nil {
		s.opts.Log.Warn("save failed", "error", err)
		return err
	}
	sv.finished++
	s.saving.lastSave, s.saving.savedDirty = s.clock.Millis/1000, sv.dirty
	return nil
}

// endSave waits for the save under way: it uses the store.
func (s *Server) endSave() {
	if s.saving.done != nil {
		_ = s.saveDone(<-s.saving.done)
	}
}

func (sv *saving) lastsave(x *command.Ctx) error {
	x.Reply.Int(sv.lastSave)
	return nil
}
