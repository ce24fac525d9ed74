package engine_test

import (
	"testing"

	"github.com/evald/evald/engine"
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
