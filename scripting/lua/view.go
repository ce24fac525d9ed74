package lua

// Views: direct access to the bytes behind a handle, for the interpreter and for machine code.
//
// # Invariants
//
//  1. A view is opened at its first use, and closed before the host moves or resizes its bytes. The VM closes all views before a native,
//     unless that is marked with KeepsViews, before OnSlice, and when Lua returns to Go.
//  2. A write to a Journaled view is in the journal. Closing the views first passes these writes to the host, which so gets them before it
//     changes anything else, sets a savepoint, rolls back, checks a limit or ends the run.
//  3. Whether a view happens to be open changes nothing that a script can observe.

import (
	"slices"
	"unsafe"

	"github.com/evald/evald/internal/journal"
	"github.com/evald/evald/scripting/internal/jit"
)

// Storage is a host object whose elements or fields lie in bytes. Only CheckLimits may raise an error.
type Storage interface {
	// Element returns the type of the elements, which never changes.
	Element() jit.Element
	// View describes the elements, unless there are none that can be reached now.
	View(v *jit.View)
	// AllowWrites lets later views be changed, and reports whether it could. It may move the bytes of any view.
	AllowWrites() bool
	// Record takes note of those writes that were made to the view's Buffer.
	Record(writes []journal.Word)
	// CheckLimits is called once for every journal.Capacity writes. It may stop or suspend the run.
	CheckLimits()
}

// viewState is the part of a State that belongs to views.
type viewState struct {
	views    []*userdata // those whose view is open
	recorded int         // words of the journal that the host has
	journal  journal.Journal
}

// maxViews bounds the work of closing the views, and the garbage that they keep alive.
const maxViews = 32

// KeepsViews marks the natives in a table as ones that call CloseViews themselves before they move bytes or change the host's data.
func KeepsViews(natives *Table) {
	nodes := natives.nodes()
	for i := range nodes {
		if f := nodes[i].val; f.n == tagNative {
			f.native().keepsViews = true
		}
	}
}

// OpenView opens the view of a handle that is about to be used.
func (s *State) OpenView(handle Value) { s.openView(handle.userdata()) }

func (s *State) openView(u *userdata) *jit.View {
	if u.view.Len == 0 {
		s.listView(u)
	}
	return &u.view
}

func (s *State) listView(u *userdata) {
	if u.storage == nil {
		return
	}
	if len(s.views) == maxViews {
		s.closeListedViews()
	}
	if u.storage.View(&u.view); u.view.Len > 0 {
		s.views = append(s.views, u)
	}
}

// CloseViews closes all views, and passes the journal to the host.
func (s *State) CloseViews() { s.closeViews() }

func (s *State) closeViews() {
	if len(s.views) > 0 {
		s.closeListedViews()
	}
}

//go:noinline
func (s *State) closeListedViews() {
	if s.recorded < s.journal.N {
		s.recordWrites()
	}
	for i, u := range s.views {
		u.view.Base, u.view.Len, u.view.Access, s.views[i] = nil, 0, jit.ReadOnly, nil
	}
	s.views = s.views[:0]
}

// recordWrites gives the new words to one view of each buffer. If the host panics, the end of the run repeats that.
// The size of the host's records depends on their order, so that must not depend on which view was opened first.
func (s *State) recordWrites() {
	if len(s.views) > 1 {
		slices.SortFunc(s.views, func(a, b *userdata) int { return int(a.view.ID) - int(b.view.ID) })
	}
	for i, u := range s.views {
		shares := func(other *userdata) bool {
			return other.view.Access == jit.Journaled && other.view.Buffer == u.view.Buffer
		}
		if u.view.Access == jit.Journaled && !slices.ContainsFunc(s.views[:i], shares) {
			u.storage.Record(s.journal.Words[s.recorded:s.journal.N])
		}
	}
	s.recorded = s.journal.N
}

// endViews ends a run's use of views. A suspended run keeps its count of writes, so that it does get to a check of its limits.
func (s *State) endViews() {
	if s.closeViews(); s.suspended == 0 {
		s.recorded, s.journal.N = 0, 0
	}
}

// allowWrites asks the host to make an open view writable, and reports whether it has. It raises no error.
func (s *State) allowWrites(u *userdata) bool {
	if s.recorded < s.journal.N {
		s.recordWrites()
	}
	if !u.storage.AllowWrites() {
		return false
	}
	for _, other := range s.views {
		other.storage.View(&other.view)
	}
	return u.view.Access != jit.ReadOnly
}

// load reads a number at an index of a view, which counts bytes or elements from 0.
func (s *State) load(u *userdata, e jit.Element, index int) (Value, bool) {
	v := s.openView(u)
	if !v.Has(e, index) {
		return Nil, false
	}
	return Number(e.Load(unsafe.Add(v.Base, index*v.Stride))), true
}

// store is load for a write. It leaves anything unusual to the host's natives, and can stop or suspend the run.
func (s *State) store(u *userdata, e jit.Element, index int, x Value) bool {
	v := s.openView(u)
	if !x.IsNumber() || !e.Holds(x.Number()) || !v.Has(e, index) || v.Access == jit.ReadOnly && !s.allowWrites(u) {
		return false
	}
	p := unsafe.Add(v.Base, index*v.Stride)
	if v.Access == jit.Journaled {
		if s.journal.N == journal.Capacity {
			s.closeViews()
			s.recorded, s.journal.N = 0, 0
			u.storage.CheckLimits()
			return s.store(u, e, index, x)
		}
		s.journal.Add(p, e.Size())
	}
	e.Store(p, x.Number())
	return true
}

// arrayIndex returns the index from 0 if handle[key] may be an element of an array.
func arrayIndex(handle, key Value) (int, bool) {
	f := key.Number() // other types read as NaN
	return int(f) - 1, handle.n == tagUserdata && handle.userdata().view.Element < jit.Bytes && float64(int(f)) == f
}

// element is handle[key] for an array.
func (s *State) element(handle, key Value) (Value, bool) {
	if i, ok := arrayIndex(handle, key); ok {
		return s.load(handle.userdata(), handle.userdata().view.Element, i)
	}
	return Nil, false
}

// setElement is handle[key] = x for an array.
func (s *State) setElement(handle, key, x Value) bool {
	i, ok := arrayIndex(handle, key)
	return ok && s.store(handle.userdata(), handle.userdata().view.Element, i, x)
}
