package peer

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/evald/evald/internal/files"
)

// The names under which stores stand in a data directory. A copy that is called nextStore is whole, and will take the
// place of the present store whatever happens.
const (
	presentStore = "store"
	nextStore    = "store.next"
	formerStore  = "store.former"

	ballast = "ballast" // the file in a store that reserves disk space
)

// AdoptCopy puts the copy that FetchCopy has received in the place of the store in dir, which nobody has open. applied is
// the newest entry that the store has: an older copy is thrown away. The node's identity and its log stay.
func AdoptCopy(dir string, applied uint64) error {
	var copy copied
	text, err := os.ReadFile(filepath.Join(dir, incoming, origin))
	if err == nil {
		err = json.Unmarshal(text, &copy)
	}
	if err == nil && copy.Index > applied {
		err = errors.Join(os.Rename(filepath.Join(dir, incoming, presentStore), filepath.Join(dir, nextStore)), files.SyncDir(os.Open, dir))
	}
	if err == nil && copy.Index <= applied {
		err = os.RemoveAll(filepath.Join(dir, incoming))
	}
	if err != nil {
		return fmt.Errorf("install a snapshot: %w", err)
	}
	return FinishCopy(dir)
}

// FinishCopy ends, at every start, what a killed process has left of AdoptCopy.
func FinishCopy(dir string) error {
	for _, step := range adoption(dir) {
		if err := step(); err != nil {
			return fmt.Errorf("install a snapshot: %w", err)
		}
	}
	return nil
}

// adoption returns what remains to be done for a store named nextStore. All of it can be done again after any step.
func adoption(dir string) []func() error {
	at := func(name string) string { return filepath.Join(dir, name) }
	sync := func() error { return files.SyncDir(os.Open, dir) }
	remove := func(name string) func() error { return func() error { return os.RemoveAll(at(name)) } }
	if _, err := os.Stat(at(nextStore)); errors.Is(err, fs.ErrNotExist) {
		return []func() error{remove(formerStore)}
	}
	return []func() error{
		func() error {
			err := os.Rename(at(presentStore), at(formerStore))
			if errors.Is(err, fs.ErrNotExist) { // an earlier attempt got so far
				return nil
			}
			return err
		},
		sync,
		remove(incoming),
		func() error { // writing a new ballast would take longer than opening the store
			_ = os.Rename(filepath.Join(at(formerStore), ballast), filepath.Join(at(nextStore), ballast)) // the store makes a missing one
			return nil
		},
		func() error { return os.Rename(at(nextStore), at(presentStore)) },
		sync,
		remove(formerStore),
	}
}
