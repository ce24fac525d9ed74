package engine_test

import (
	"bytes"
	"fmt"
	"maps"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/tests/testutil/enginetest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

// A revisionWatcher remembers the last revision and contents of each module value of a workload.
type revisionWatcher struct {
	ks        *engine.Keyspace
	revisions map[string]engine.Revision
	contents  map[string]string
	kept      int
}

// stale returns the name of a value that has changed, but still matches its revision.
func (w *revisionWatcher) stale() string {
	w.ks.Begin(false)
	defer w.ks.End()
	for i := range enginetest.Databases * 12 {
		m, err := w.ks.DB(i/12).Module(fmt.Append(nil, "key:", i%12), "workload")
		if err != nil || !m.Exists() {
			continue
		}
		name, contents := fmt.Sprint(i/12, " ", string(m.Key())), fmt.Sprint(m.Version(), maps.Collect(m.Buffers()))
		for id, x := range m.Maps() {
			x.Walk(0, false, func(k, v []byte) bool { contents += fmt.Sprint(id, k, v); return true })
		}
		if m.Is(w.revisions[name]) {
			if w.kept++; contents != w.contents[name] {
				return name
			}
		}
		w.revisions[name], w.contents[name] = m.Revision(), contents
	}
	return ""
}

func TestRevisionEndsWithEveryChange(t *testing.T) {
	testtier.Slow(t)
	for seed := range testseed.Range(uint64(12)) {
		leader, follower := enginetest.New(seed), enginetest.New(seed+1)
		work, applier := enginetest.NewWorkload(leader, seed), follower.NewApplier()
		watchers := map[string]*revisionWatcher{}
		for role, ks := range map[string]*engine.Keyspace{"leader": leader, "follower": follower} {
			watchers[role] = &revisionWatcher{ks: ks, revisions: map[string]engine.Revision{}, contents: map[string]string{}}
		}
		check := func(role string) {
			if name := watchers[role].stale(); name != "" {
				t.Fatalf("seed %d: %s has changed on the %s, and kept its revision", seed, name, role)
			}
		}
		for range 600 {
			var e entry
			work.Turn()
			check("leader")
			leader.EncodeTurn(&e)
			if err := e.apply(applier); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			check("follower")
		}
		for role, w := range watchers {
			if w.kept == 0 {
				t.Errorf("seed %d: no revision has lasted on the %s", seed, role)
			}
		}
	}
}

func TestRevisionEndsWithAPatch(t *testing.T) {
	leader, follower := enginetest.New(1), enginetest.New(2)
	applier := follower.NewApplier()
	w := &revisionWatcher{ks: follower, revisions: map[string]engine.Revision{}, contents: map[string]string{}}
	for turn := range 4 {
		leader.BeginTurn(int64(1 + turn))
		leader.Begin(false)
		m, _ := leader.DB(0).ModuleForUpdate([]byte("key:0"), "workload")
		if !m.Exists() {
			m.Create(engine.ModuleType{Name: "workload", PageSize: 4096})
			m.Resize(1, 100_000)
			m.Write(1, 0, bytes.Repeat([]byte("x"), 100_000))
		}
		m.Write(1, 5000, []byte{byte(turn)})
		leader.End()
		var e entry
		leader.EncodeTurn(&e)
		if err := e.apply(applier); err != nil || w.stale() != "" {
			t.Fatalf("turn %d: the follower's value kept its revision, or %v", turn, err)
		}
	}
}
