package server

import (
	"syscall"
	"testing"
)

// slowSync is a store whose Sync returns what the test sends.
type slowSync struct {
	*memoryStore
	results chan error
}

func (s slowSync) Sync() error { return <-s.results }

func TestSyncRunsInTheBackground(t *testing.T) {
	store := slowSync{newMemoryStore(), make(chan error)}
	store.auto = true
	s := startServer(t, func(o *Options) {
		o.OpenStore = func(string, string) (Store, error) { return store, nil }
		o.Config["appendfsync"] = "everysec"
	})
	defer close(store.results)
	w := newWire(t, s.Dial())
	synced := func() (ok bool) {
		s.Do(func() { ok = s.slowDisk.synced(s.commits.newest) })
		return ok
	}
	for range 2 { // the second write needs a sync of its own
		w.until("OK", "SET k v")
		for _, result := range []error{syscall.ENOSPC, nil} {
			if synced() {
				t.Fatal("the turn counts as synced before a sync has succeeded")
			}
			if got := w.do("GET k"); got != `"v"` {
				t.Fatalf("GET during a sync = %s, want v", got)
			}
			store.results <- result
			s.slowDisk.syncer.done.Wait()
		}
		if !synced() {
			t.Fatal("the turn does not count as synced after a sync")
		}
	}
}
