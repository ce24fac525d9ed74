package cli

// This file has how `evald dev` and `evald test --watch` hear of saved files.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/fsnotify/fsnotify"

	"github.com/evald/evald/scripting/project"
)

// settle is how long the folder must be quiet after a change: an editor saves a file in several steps.
const settle = 10 * time.Millisecond

// watchFolder calls changed once, and again after the settings or Lua files of a folder, or of one below it, have changed. It
// returns when ctx ends.
func watchFolder(ctx context.Context, dir string, changed func() error) error {
	w, err := fsnotify.NewWatcher()
	if err != nil {
		return fmt.Errorf("watch %s: %w", dir, err)
	}
	defer w.Close()
	if err := watchBelow(w, dir); err != nil {
		return err
	}
	if err := changed(); err != nil { // what changes from now on is in the queue
		return err
	}
	var quiet <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case err := <-w.Errors:
			return fmt.Errorf("watch %s: %w", dir, err)
		case e := <-w.Events:
			info, err := os.Stat(e.Name)
			if err == nil && info.IsDir() && e.Has(fsnotify.Create) {
				if err := watchBelow(w, e.Name); err != nil {
					return err
				}
				quiet = time.After(settle)
			}
			if (project.IsLua(e.Name) || filepath.Base(e.Name) == project.SettingsFile) && !e.Has(fsnotify.Chmod) {
				quiet = time.After(settle)
			}
		case <-quiet:
			quiet = nil
			if err := changed(); err != nil {
				return err
			}
		}
	}
}

// watchBelow watches a folder and those below it.
func watchBelow(w *fsnotify.Watcher, dir string) error {
	return filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil && (name != dir || errors.Is(err, fs.ErrPermission)):
			return nil // it has gone again, or cannot be read
		case err != nil:
			return fmt.Errorf("watch %s: %w", dir, err)
		case !d.IsDir():
			return nil
		case name != dir && project.Skips(d.Name()):
			return fs.SkipDir
		}
		// Reading the project reports a directory that this user cannot read, unless it is excluded.
		if err := w.Add(name); err != nil && !errors.Is(err, fs.ErrPermission) {
			return fmt.Errorf("watch %s: %w", name, err)
		}
		return nil
	})
}
