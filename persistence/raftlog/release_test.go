package raftlog

import (
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// watchedRemovals calls during in each Remove.
type watchedRemovals struct {
	vfs.FS
	during func()
}

func (fs *watchedRemovals) Remove(name string) error {
	fs.during()
	return fs.FS.Remove(name)
}

func TestAppendsContinueWhileFilesAreRemoved(t *testing.T) {
	fs, m := &watchedRemovals{FS: vfs.NewMem(), during: func() {}}, model{hard: hardState{term: 1}}
	o := testOptions(fs)
	o.New = true
	l := mustOpen(t, o)
	write := func() {
		m.entries, m.terms = append(m.entries, strings.Repeat("x", 3000)), append(m.terms, 1)
		if _, err := l.Append(storageAppend(&m.hard, entry(m.last(), 1, m.entries[m.last()-1]))); err != nil {
			t.Fatal(err)
		}
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
	}
	for range 40 {
		write()
	}
	removed := 0
	fs.during = func() {
		if !l.writing.TryLock() {
			t.Fatal("an append would wait for the removal of a file")
		}
		l.writing.Unlock()
		removed++
		write()
	}
	for _, index := range []uint64{10, 20, 30, 40, 40, 40} {
		if err := l.Release(index, index); err != nil {
			t.Fatal(err)
		}
		write()
	}
	if err := l.Close(); err != nil || removed < 5 {
		t.Fatalf("%d files were removed; Close: %v", removed, err)
	}
	o.FS, o.New, o.Index, o.Term = fs.FS, false, 40, 1
	l = mustOpen(t, o)
	defer l.Close()
	if err := m.difference(l); err != nil {
		t.Error(err)
	}
}
