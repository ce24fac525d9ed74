package search

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/testseed"
)

func (w *world) openCursor(options ...string) string {
	w.Helper()
	v := w.call(append([]string{"FT.AGGREGATE", "i", "*", "LOAD", "*", "SORTBY", "1", "@n", "WITHCURSOR", "COUNT", "2"}, options...)...)
	if v.Kind == '-' {
		w.Fatal(v.Text)
	}
	return v.Elems[1].Text
}

func cursorWorld(t *testing.T, n int) *world {
	w := newWorld(t)
	w.populate(n)
	w.play(buildIndex)
	return w
}

func TestCursorPages(t *testing.T) {
	w := cursorWorld(t, 7)
	id := w.openCursor()
	w.play("DEL k:2\nHSET k:3 w changed\nFT.ALTER i SCHEMA ADD x TAG\nFT.ALIASADD alias i\nFT.CREATE other SCHEMA x TAG")
	w.play(fmt.Sprintf(`FT.CURSOR READ other %[1]s -> !Cursor not found
		FT.CURSOR READ i %[1]s COUNT 0 -> !COUNT
		FT.CURSOR READ alias %[1]s -> [[7 [n 2 t all,t0 w red shoes size2] [n 3 t all,t0 w red shoes size3]] %[1]s]
		FT.INFO other -> ~global_idle 1 global_total 1 index_capacity 128 index_total 0
		FT.INFO i -> ~index_total 1
		FT.CURSOR READ i %[1]s COUNT 1 -> [[7 [n 4 t all,t0 w red shoes size4]] %[1]s]
		FT.CURSOR READ i %[1]s -> [[7 [n 5 t all,t0 w red shoes size5]] %[1]s]`, id))
	w.resp3 = true
	w.play(fmt.Sprintf(`FT.CURSOR READ i %[1]s -> ~results [{extra_attributes {n 6 t all,t0 w red shoes size6} values []}]} 0]
		FT.CURSOR READ i %[1]s -> !Cursor not found`, id))
}

func TestCursorEnds(t *testing.T) {
	for name, end := range map[string]func(w *world, id string){
		"DEL":   func(w *world, id string) { w.play("FT.CURSOR DEL i " + id + " -> OK") },
		"read":  func(w *world, id string) { w.play("FT.CURSOR READ i " + id + " COUNT 98 -> ~] 0]") },
		"drop":  func(w *world, _ string) { w.play("FT.DROPINDEX i\n" + buildIndex) },
		"Raft":  func(w *world, _ string) { w.cat.DropRow([]byte(indexRow + "i")); w.play(buildIndex) },
		"move":  func(w *world, _ string) { w.cat.InvalidateSlots(func(int) bool { return true }) },
		"sweep": func(w *world, _ string) { w.cat.ExpireCursors(w.nanos + 301e9) },
		"idle": func(w *world, id string) {
			for range 3 {
				w.nanos += 299e9
				w.play("FT.CURSOR READ i " + id)
			}
			w.nanos += 300e9
			w.play("FT.CURSOR READ i " + id + " -> !Cursor not found")
		},
	} {
		w := cursorWorld(t, 100)
		before := w.ks.UsedMemory()
		id := w.openCursor("MAXIDLE", "999999999")
		if held := w.ks.UsedMemory() - before; held < 98*100 {
			t.Errorf("%s: 98 results count as %d bytes", name, held)
		}
		end(w, id)
		if w.cat.cursors.bytes != 0 {
			t.Errorf("%s: %d bytes are left", name, w.cat.cursors.bytes)
		}
		w.play("FT.CURSOR READ i " + id + " -> !Cursor not found")
	}
}

func TestCursorLimits(t *testing.T) {
	w := cursorWorld(t, 100)
	const open = "FT.AGGREGATE i * LOAD * WITHCURSOR COUNT 1"
	w.mode = command.FromClient
	w.play("FT.CONFIG SET INDEX_CURSOR_LIMIT 1")
	w.openCursor("MAXIDLE", "1000")
	w.play(open + " -> !INDEX_CURSOR_LIMIT\n" + open + "00 -> ~] 0]")
	w.nanos += 1e9
	w.play(open + "\nFT.CONFIG SET INDEX_CURSOR_LIMIT 9")
	w.play(fmt.Sprint("FT.CONFIG SET CURSOR_MAX_MEMORY ", 2*w.cat.cursors.bytes, "\n", open, "\n", open, " -> !CURSOR_MAX_MEMORY"))
	w.env.Fits = func(_, _ int64) bool { return false }
	w.play("FT.CONFIG SET CURSOR_MAX_MEMORY 1000000\n" + open + " -> !OOM")
}

// Units that are rolled back, as for a retry, and commands that end at a yield point neither skip nor repeat a result.
func TestCursorUnderRollbacks(t *testing.T) {
	const n = 60
	for seed := range testseed.Range(uint64(30)) {
		w, random := cursorWorld(t, n), rand.New(rand.NewPCG(seed, 7))
		id, got := w.openCursor(), []string{"0", "1"}
		read := func() reply.Value { return w.call("FT.CURSOR", "READ", "i", id, "COUNT", fmt.Sprint(1+random.IntN(9))) }
		for next := id; next != "0"; {
			w.ks.Begin(true)
			w.mode = command.InScript
			switch v := read(); random.IntN(4) {
			case 0:
				w.call("FT.CURSOR", "DEL", "i", id)
				w.ks.Rollback()
			case 1:
				read()
				w.openCursor()
				w.ks.Rollback()
			default:
				w.ks.End()
				for _, r := range v.Elems[0].Elems[1:] {
					got = append(got, r.Elems[1].Text)
				}
				next = v.Elems[1].Text
			}
		}
		var want []string
		for i := range n {
			want = append(want, fmt.Sprint(i))
		}
		if !slices.Equal(got, want) || w.cat.cursors.bytes != 0 {
			t.Fatalf("seed %d: read %v, and %d bytes are left", seed, got, w.cat.cursors.bytes)
		}
	}
	w := cursorWorld(t, 5000)
	id := w.openCursor()
	w.mode, w.ks.OnRest = command.FromClient, func() { panic(engine.Conflict{}) }
	if !w.conflicts("FT.CURSOR READ i " + id + " COUNT 5000") {
		t.Fatal("the reply has no yield point")
	}
	w.ks.OnRest = nil
	w.play("FT.CURSOR READ i " + id + " COUNT 1 -> ~[[5000 [n 2 ")
}
