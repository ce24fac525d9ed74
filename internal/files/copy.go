package files

import (
	"errors"
	"io"
	"os"
	"path/filepath"
)

// CopyTree copies the directory from to the new directory to, following symbolic links. Only its owner can read the copy.
// Contents and names are on disk when it returns.
func CopyTree(from, to string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(to, PrivateDir); err != nil {
		return err
	}
	for _, e := range entries {
		copyEntry := copyFile
		if e.IsDir() {
			copyEntry = CopyTree
		}
		if err := copyEntry(filepath.Join(from, e.Name()), filepath.Join(to, e.Name())); err != nil {
			return err
		}
	}
	return SyncDir(os.Open, to)
}

func copyFile(from, to string) (err error) {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, PrivateFile)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	if _, err := io.Copy(out, in); err != nil {
		return err
	}
	return out.Sync()
}
