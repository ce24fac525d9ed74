package app

import "testing"

func TestPasswordEdited(t *testing.T) {
	dir, last := t.TempDir()+"/new", int64(0)
	for i, start := range []struct {
		password string
		isEdit   bool
	}{{"A", false}, {"A", false}, {"B", true}, {"B", false}, {"", false}, {"B", false}, {"A", true}} {
		edited, err := passwordEdited(dir, start.password, false)
		if err != nil || edited.IsZero() || (edited.UnixMicro() != last) != start.isEdit {
			t.Errorf("start %d with %q: edited %v, %v; want an edit: %v", i, start.password, edited, err, start.isEdit)
		}
		last = edited.UnixMicro()
	}
	if edited, err := passwordEdited(t.TempDir(), "A", true); err != nil || edited.UnixMicro() == 0 {
		t.Errorf("a node with a restored store: edited %v, %v; want now", edited, err)
	}
}
