package archive

// An archive in a directory whose file system is not mounted looks like an empty one. The data directory therefore remembers where it
// has seen its archive. Runs on the archiver's goroutine.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/evald/evald/internal/files"
)

const placeFile = "archive.place"

type place struct{ Path, Mount string }

// mountPoint returns that of the file system which has path, or would get it.
func mountPoint(path string) string {
	resolved, err := filepath.EvalSymlinks(path)
	if err != nil && path != filepath.Dir(path) {
		return mountPoint(filepath.Dir(path))
	}
	var own, above syscall.Stat_t
	for syscall.Stat(resolved, &own) == nil && resolved != filepath.Dir(resolved) {
		if syscall.Stat(filepath.Dir(resolved), &above) != nil || above.Dev != own.Dev {
			break
		}
		resolved = filepath.Dir(resolved)
	}
	return resolved
}

func (a *Archiver) placePath() string { return filepath.Join(cmp.Or(a.NodeDir, a.Dir), placeFile) }

func (a *Archiver) readPlace() (p place) {
	text, _ := os.ReadFile(a.placePath())
	_ = json.Unmarshal(text, &p) // without it, nothing is known
	return p
}

// notePlace remembers the archive if it exists. Followers do so too, because they may lead later.
func (a *Archiver) notePlace() {
	if a.Path == "" || a.placed {
		return
	}
	if _, err := os.Stat(filepath.Join(a.Path, streamsDir)); err != nil {
		return
	}
	now := place{a.Path, mountPoint(a.Path)}
	a.placed = a.readPlace() == now ||
		files.Replace(a.placePath(), func(f *os.File) error { return json.NewEncoder(f).Encode(now) }) == nil
}

// mayCreate says whether to begin an archive where there is none. One that was emptied under this process, on the same mount, is repaired.
func (a *Archiver) mayCreate() error {
	if known := a.readPlace(); a.Path != "" && known.Path == a.Path && !(a.placed && known.Mount == mountPoint(a.Path)) {
		return fmt.Errorf("the archive that this server has used is not in %s: mount its file system. To begin a new archive there, remove %s",
			a.Path, a.placePath())
	}
	a.placed = false
	return nil
}
