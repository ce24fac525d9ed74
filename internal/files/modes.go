package files

// This file keeps users' data from the other users of the machine.

import (
	"io/fs"
	"os"
	"path/filepath"
)

// The modes of everything that holds users' data. They are given at creation, because a server that is embedded in another program
// cannot choose the umask. TestFileModes in tests/testutil/lint refuses other modes.
const (
	PrivateFile fs.FileMode = 0o600
	PrivateDir  fs.FileMode = 0o700
)

// Restrict takes all access to a regular file from the group and from others. It does not follow a symbolic link.
//
// It reports no error, because a server must also start on a file system without modes, and on a volume that belongs to another user.
func Restrict(path string) {
	if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() {
		restrict(path, info.Mode())
	}
}

// RestrictDir restricts the files in dir whose names are ours, or all files if ours is nil. It restricts dir too, unless that holds
// anything else: then it may be a mount point, or shared with another program.
func RestrictDir(dir string, ours func(name string) bool) {
	entries, err := os.ReadDir(dir)
	exclusive := err == nil
	for _, e := range entries {
		if e.Type().IsRegular() && (ours == nil || ours(e.Name())) {
			Restrict(filepath.Join(dir, e.Name()))
		} else {
			exclusive = false
		}
	}
	if info, err := os.Stat(dir); err == nil && exclusive {
		restrict(dir, info.Mode())
	}
}

// restrict keeps the set-group-ID bit, by which a Kubernetes volume passes on its group.
func restrict(path string, mode fs.FileMode) {
	const groupAndOthers = 0o077
	if mode&groupAndOthers != 0 {
		_ = os.Chmod(path, mode&^groupAndOthers)
	}
}
