package lua

// Views: direct access to the bytes behind a handle, for the interpreter and for compiled loops.
//
// A view is opened at its first use. The host can move or resize its bytes whenever it runs, so all views are closed before Lua
// continues after a native, a slice or a write that has moved them.

import (
	"unsafe"

	"github.com/evald/evald/scripting/internal/jit"
)

// viewer is a Memory or Sequence whose elements lie in bytes.
type viewer interface {
	// View sets v to the elements; none if they cannot be reached now. written is the one that Poke or SetElement has just changed,
	// counted from 0, or -1. It must not raise an error.
	View(v *jit.View, written int)
}

// viewState is the part of a State that belongs to views.
type viewState struct {
	views    []*userdata // those whose view is open
	closings uint64      // counts the calls of closeViews; see Fields
}

func (s *State) openView(u *userdata) *jit.View {
	if u.view.Len == 0 && u.viewer != nil {
		if u.viewer.View(&u.view, -1); u.view.Len > 0 {
			s.views = append(s.views, u)
		}
	}
	return &u.view
}

func (s *State) closeViews() {
	s.closings++
	if len(s.views) > 0 {
		s.closeListedViews()
	}
}

//go:noinline
func (s *State) closeListedViews() {
	for i, u := range s.views {
		u.view, s.views[i] = jit.View{Element: u.view.Element}, nil
	}
	s.views = s.views[:0]
}

// wrote follows a write through the host, which may then allow direct writes near that element.
func (s *State) wrote(u *userdata, element int) {
	if base := u.view.Base; u.view.Len > 0 {
		if u.viewer.View(&u.view, element); u.view.Base == base {
			return
		}
	}
	s.closeViews()
}

// peek is buffer:u8(at) and its relatives.
func (s *State) peek(u *userdata, e jit.Element, at int) (Value, bool) {
	b := unsafe.Slice((*byte)(u.view.Base), u.view.Len)
	if len(b) == 0 { // opening the view would not pay for a single access
		b = u.memory.Peek()
	}
	if at > len(b)-e.Size() {
		return Nil, false
	}
	return Number(e.Load(unsafe.Pointer(&b[at]))), true
}

// poke is buffer:set_u8(at, x) and its relatives.
func (s *State) poke(u *userdata, e jit.Element, at int, x float64) bool {
	if !e.Holds(x) {
		return false
	}
	if v := s.openView(u); at >= v.First && at+e.Size() <= v.First+v.Writable {
		e.Store(unsafe.Add(v.Base, at), x)
		return true
	}
	b := u.memory.Poke(at, e.Size())
	if len(b) < e.Size() {
		return false
	}
	e.Store(unsafe.Pointer(&b[0]), x)
	s.wrote(u, at)
	return true
}

// arrayAccess returns the handle and the index if v[key] is an element of a Sequence, and otherwise nil.
func arrayAccess(v, key Value) (*userdata, int) {
	if f := key.Number(); v.n == tagUserdata && v.userdata().sequence != nil && float64(int(f)) == f { // other types read as NaN
		return v.userdata(), int(f)
	}
	return nil, 0
}

// element is array[i].
func (s *State) element(u *userdata, i int) (Value, bool) {
	if v := s.openView(u); uint(i-1) < uint(v.Len) {
		return Number(v.Element.Load(unsafe.Add(v.Base, (i-1)*v.Stride))), true
	}
	return u.sequence.Element(i)
}

// setElement is array[i] = x.
func (s *State) setElement(u *userdata, i int, x Value) bool {
	if v := s.openView(u); uint(i-1-v.First) < uint(v.Writable) && x.IsNumber() && v.Element.Holds(x.Number()) {
		v.Element.Store(unsafe.Add(v.Base, (i-1)*v.Stride), x.Number())
		return true
	}
	ok := u.sequence.SetElement(i, x)
	if ok {
		s.wrote(u, i-1)
	}
	return ok
}
