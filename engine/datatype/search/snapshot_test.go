package search

import (
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
)

// link lets the builders of graphs work for a while.
func (m *model) link(w *world) {
	for _, ix := range w.cat.indexes {
		for _, dict := range ix.stores {
			for n := m.IntN(200); n > 0 && dict.vectors != nil && dict.vectors.Graph() != nil && dict.vectors.Graph().Work(); n-- {
			}
		}
	}
}

// attempt runs a unit, and rolls it back if it must wait.
func (w *world) attempt(unit func()) (done bool) {
	defer func() {
		if p := recover(); p != nil {
			if _, ok := p.(engine.Conflict); !ok {
				panic(p)
			}
			w.ks.Rollback()
		}
	}()
	w.ks.Begin(true)
	unit()
	if w.ks.InUnit() {
		w.ks.End()
	}
	return true
}

// preempted runs a query twice: alone, and with writes, rollbacks, expiry and other queries at its yield points. The replies must be equal.
func (m *model) preempted(w *world) {
	c := m.clause(2)
	request := strings.Split([]string{
		"FT.SEARCH;?;" + c.text + ";WITHSCORES",
		"FT.SEARCH;?;" + c.text + ";SORTBY;" + m.pick("n w t") + ";" + m.pick("ASC DESC") + ";LIMIT;0;3",
		"FT.SEARCH;?;" + c.text + "=>[KNN 3 @v $v EF_RUNTIME 99 HYBRID_POLICY " + m.pick("BATCHES ADHOC_BF") + "]",
		"FT.AGGREGATE;?;" + c.text + ";ADDSCORES;LOAD;3;__key;t;w;SORTBY;1;@__key",
		"FT.AGGREGATE;?;" + c.text + ";LOAD;*;SORTBY;1;@__key;WITHCURSOR;COUNT;9999",
		"FT.SEARCH;?;" + c.text + ";HIGHLIGHT;RETURN;1;w",
	}[m.IntN(6)], ";")
	request[1] = m.pick("hash json")
	request = append(request, "DIALECT", "2", "PARAMS", "4", "v", blob(1, 2), "s", "POLYGON((0 0,0 9,9 0,0 0))")

	mode, hook, eagerness := w.mode, w.ks.OnRest, w.cat.eagerness
	defer func() { w.mode, w.ks.OnRest, w.cat.eagerness = mode, hook, eagerness }()
	var want, got string
	w.mode, w.ks.OnRest = command.InScript, nil
	if !w.attempt(func() { want = flat(w.call(request...)) }) {
		return
	}
	ix := w.cat.find(request[1])
	budget, outer := 12>>m.depth, len(ix.snapshots)
	var others func()
	others = func() {
		if budget == 0 || len(ix.snapshots) == outer || m.IntN(2+m.keys/10) > 0 { // a write before the snapshot may change the reply
			return
		}
		budget--
		unit, _ := w.ks.Suspend(true)
		w.mode, w.ks.OnRest = command.InScript, nil
		m.depth++
		m.interleave(w)
		m.depth--
		w.mode, w.ks.OnRest = command.FromClient, others
		w.ks.Resume(unit)
	}
	w.mode, w.ks.OnRest, w.cat.eagerness = command.FromClient, others, checkEffort
	if w.attempt(func() { w.ks.TrackReads(); got = flat(w.call(request...)) }) && got != want {
		w.Fatalf("%q at depth %d\n got %.900q\nwant %.900q", request, m.depth, got, want)
	}
	m.commit() // as the server does after a unit that was preempted
}

func (m *model) interleave(w *world) {
	for range 1 + m.keys/10 {
		if w.attempt(func() {
			if m.write(w); m.IntN(5) == 0 {
				w.ks.Rollback()
			}
		}) {
			m.overtaken++
		}
	}
	switch m.IntN(6) {
	case 0:
		w.ks.SetClock(w.ks.NowMicros() + m.Int64N(9000))
		w.attempt(func() { w.ks.ExpireDue(9) })
	case 1:
		m.link(w)
	case 2:
		w.attempt(func() { m.compare(w) })
	default:
		if m.depth < 3 {
			m.preempted(w)
		}
	}
}

func TestIndexIsDroppedWhileAQueryIsParsed(t *testing.T) {
	w := sample(t)
	w.ks.OnRest = func() {
		w.ks.OnRest = nil
		unit, _ := w.ks.Suspend(true)
		w.play("FT.DROPINDEX h\nDEL h:2")
		w.ks.Resume(unit)
	}
	w.cat.eagerness = checkEffort
	w.ks.Begin(true)
	w.ks.TrackReads()
	if !w.conflicts("FT.SEARCH h blue") {
		t.Error("the query has used the dropped index")
	}
}

// Which units wait for a query that reads a snapshot.
func TestWritersPassASnapshot(t *testing.T) {
	w := newWorld(t)
	// A writer also waits for the key that the query has open. Indexing each key as it is written fixes which one that is.
	w.play(buildIndex)
	w.populate(300)
	w.call("HSET", "k:huge", "w", "red", "pad", strings.Repeat("x", maxCopy))
	w.play("FT.SEARCH i none") // the index catches up
	waits := []string{"HSET k:huge n 1", "FLUSHALL", "SWAPDB 0 1", "FT.DROPINDEX i"}
	w.ks.OnRest = func() {
		unit, _ := w.ks.Suspend(true)
		w.ks.OnRest = nil
		for _, line := range append([]string{"DEL k:1", "HSET k:2 w blue", "HSET k:new w red", "FT.SEARCH i red LIMIT 0 0 -> [300]"}, waits...) {
			if w.conflicts(line) != slices.Contains(waits, line) {
				t.Errorf("%s: waits is not %t", line, slices.Contains(waits, line))
			}
		}
		w.ks.Resume(unit)
	}
	w.mode = command.FromClient
	w.ks.Begin(true)
	w.ks.TrackReads()
	w.play("FT.AGGREGATE i red LOAD 1 w FILTER 'startswith(@w,\"red\")' GROUPBY 0 REDUCE COUNT 0 AS n -> [1 [n 301]]")
	w.ks.End()
	if w.ks.OnRest != nil {
		t.Error("the query was not preempted")
	}
}
