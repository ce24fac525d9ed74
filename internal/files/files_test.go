package files

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestReplace(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "f")
	stop := errors.New("enough")
	for _, step := range []struct {
		write string
		err   error
		want  string
	}{{"old", nil, "old"}, {"half", stop, "old"}, {"new", nil, "new"}} {
		err := Replace(path, func(f *os.File) error {
			_, err := f.WriteString(step.write)
			return errors.Join(err, step.err)
		})
		if !errors.Is(err, step.err) {
			t.Errorf("%s: %v", step.write, err)
		}
		if got, err := os.ReadFile(path); string(got) != step.want {
			t.Errorf("after %s: %q, %v", step.write, got, err)
		}
		if left, err := os.ReadDir(dir); len(left) != 1 {
			t.Errorf("after %s there are %v, %v", step.write, left, err)
		}
	}
}

// folder is a folder of a file system of the test's own.
type folder struct{ synced, closed int }

func (f *folder) Sync() error  { f.synced++; return nil }
func (f *folder) Close() error { f.closed++; return nil }

func TestSyncDir(t *testing.T) {
	f := &folder{}
	err := SyncDir(func(dir string) (*folder, error) {
		if dir != "here" {
			t.Errorf("opened %q", dir)
		}
		return f, nil
	}, "here")
	if err != nil || f.synced != 1 || f.closed != 1 {
		t.Errorf("%v, synced %d times, closed %d times", err, f.synced, f.closed)
	}
	missing := filepath.Join(t.TempDir(), "missing")
	if err := SyncDir(os.Open, missing); !errors.Is(err, os.ErrNotExist) {
		t.Error(err)
	}
}
