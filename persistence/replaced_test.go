package persistence

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/tests/testutil/crashfs"
	"github.com/evald/evald/tests/testutil/enginetest"
)

// Files of a store that were deleted, emptied, or taken from another store by hand.

// storeOf makes a store of so many turns and returns the disk as a power failure leaves it, and the state.
func storeOf(t *testing.T, seed uint64, turns int) (*crashfs.FS, [32]byte) {
	fs := crashfs.New()
	o := testOptions(t, fs)
	s, ks := mustOpen(t, o), enginetest.New(1)
	w := enginetest.NewWorkload(ks, seed)
	for i := range turns {
		w.Turn()
		commitTurn(s, ks)
		if i == 100 {
			s.applyThrough(s.wal.Newest())
			if err := s.settle(); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := s.Sync(); err != nil {
		t.Fatal(err)
	}
	clone := fs.CrashClone(vfs.CrashCloneCfg{})
	mustClose(t, s)
	return clone, ks.Digest()
}

// TestFilesReplacedByHand: whatever file is missing, empty or another store's, a start finds it or has lost nothing. In a small store
// everything is in the log, and the tables know of no commit.
func TestFilesReplacedByHand(t *testing.T) {
	for _, turns := range []int{10, 200} {
		intact, want := storeOf(t, 1, turns)
		other, _ := storeOf(t, 2, turns)
		names, err := intact.List("d/store")
		if err != nil {
			t.Fatal(err)
		}
		for _, set := range sets(names) {
			for _, how := range []string{"deleted", "emptied", "another store's"} {
				fs := intact.CrashClone(vfs.CrashCloneCfg{})
				what := fmt.Sprintf("%d turns, %s %s", turns, strings.Join(set, " and "), how)
				for _, name := range set {
					path := "d/store/" + name
					switch how {
					case "deleted":
						err = fs.Remove(path)
					case "emptied":
						overwrite(t, fs, path, nil)
					default:
						if _, err := other.Stat(path); err == nil {
							overwrite(t, fs, path, contents(t, other, path))
						}
					}
					if err != nil {
						t.Fatal(err)
					}
				}
				o := testOptions(t, fs)
				report, checked := Check(o, enginetest.New(1))
				digest, err := reopen(o)
				if err == nil && digest != want {
					t.Errorf("%s: opened without a word, with another state", what)
				}
				if err != nil && checked == nil && len(report.Faults) == 0 {
					t.Errorf("%s: the check says that the store is intact, the start says %v", what, err)
				}
			}
		}
	}
}

// sets makes a set of each name.
func sets(names []string) (list [][]string) {
	for _, name := range names {
		list = append(list, []string{name})
	}
	return list
}
