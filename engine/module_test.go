package engine_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/table"
)

var chunked = engine.ModuleType{Name: "chunked", Version: 1, PageSize: 512}

func (r *replicated) editModule(f func(m *engine.ModuleValue)) int {
	r.t.Helper()
	return r.turn(func(db *engine.DB) {
		m, err := db.ModuleForUpdate(longKey, chunked.Name)
		if err == nil && !m.Exists() {
			m.Create(chunked)
		}
		if err != nil {
			r.t.Fatal(err)
		}
		f(&m)
	})
}

func TestModuleChangesCostTheirSize(t *testing.T) {
	r := newReplicated(t)
	r.editModule(func(m *engine.ModuleValue) { m.Set(0, longValue[:4000]) })
	if n := r.stored.Len(); n != 3 {
		t.Errorf("%d rows, want the format, the state and one for a small value", n)
	}
	r.editModule(func(m *engine.ModuleValue) {
		for id := range uint32(1000) {
			m.Set(id, longValue[:1500])
		}
	})
	for name, change := range map[string]func(*engine.ModuleValue){
		"edit":   func(m *engine.ModuleValue) { m.Edit(1, 7, 8)[7]++ },
		"append": func(m *engine.ModuleValue) { m.Set(2, longValue[:1510]) },
		"delete": func(m *engine.ModuleValue) { m.Resize(3, 0) },
		"create": func(m *engine.ModuleValue) { m.Set(1<<31, longValue[:400]) },
		"zeros":  func(m *engine.ModuleValue) { m.Resize(4, 1<<20) },
	} {
		if n := r.editModule(change); n > 600 {
			t.Errorf("%s wrote %d bytes", name, n)
		}
	}
}

func TestChangeOfATableIsOneRow(t *testing.T) {
	r := newReplicated(t)
	schema := table.NewSchema([]table.Type{table.String, table.Integer}, 0, [][]byte{{1}, {1 + table.Descending}})
	set := func(m *engine.ModuleValue, key int, n uint64) {
		m.Map(engine.FirstTable).Set(fmt.Append(nil, key), table.Integer.Append(slices.Clip(schema), table.Cell{Bits: n}))
	}
	r.editModule(func(m *engine.ModuleValue) {
		for i := range 1000 {
			set(m, i, 1)
		}
	})
	if n := r.stored.Len(); n != 1004 {
		t.Errorf("%d rows, want the format, the state, the key, its type and one for each row of the table", n)
	}
	if n := r.editModule(func(m *engine.ModuleValue) { set(m, 7, 2) }); n > 80 {
		t.Errorf("a change wrote %d bytes", n)
	}
}
