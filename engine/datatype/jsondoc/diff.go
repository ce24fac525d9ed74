package jsondoc

// Finding the top-level members that differ between two versions of a document. Writes to a large document note their
// paths, so that only the values at these paths need to be compared.

import (
	"bytes"
	"slices"
)

// segment is a step of a literal path.
type segment struct {
	name []byte
	pos  int // of an element; -1 for a member
}

// writtenPaths are the places that one command has changed. Its methods do nothing on nil.
type writtenPaths struct {
	here    []segment
	list    [][]segment
	bytes   int
	tooMany bool
}

func (w *writtenPaths) enter(name Value, pos int) {
	if w == nil {
		return
	}
	if name.Exists() {
		pos = -1
	}
	w.here = append(w.here, segment{bytes.Clone(name.b), pos})
}

func (w *writtenPaths) leave() {
	if w != nil {
		w.here = w.here[:len(w.here)-1]
	}
}

// add notes that the current value changes.
func (w *writtenPaths) add() {
	const segmentBytes = 32
	switch {
	case w == nil || w.tooMany:
	case len(w.list) == maxEffects:
		w.list, w.bytes, w.tooMany = nil, 0, true
	default:
		w.list = append(w.list, slices.Clone(w.here))
		for _, s := range w.here {
			w.bytes += segmentBytes + len(s.name)
		}
	}
}

// A Diff compares two documents, either of which may be Missing.
type Diff struct {
	Old, New Value
	Notes    []any // from engine.Version.Notes
	Noted    bool
	// Work is told of the bytes that are compared. It may panic.
	Work func(bytes int)
}

// AppendChanged appends the names of the top-level members that differ, in any order.
func (d *Diff) AppendChanged(names []string) []string {
	if paths, ok := d.paths(); ok {
		return d.appendChangedAt(names, paths)
	}
	var old map[string]Value
	if d.Old.Kind() == Object {
		old = map[string]Value{}
		for name, member := range d.Old.Children() {
			d.Work(len(name))
			old[string(name)] = member
		}
	}
	if d.New.Kind() == Object {
		for name, member := range d.New.Children() {
			if !d.same(old[string(name)], member) {
				names = append(names, string(name))
			}
			delete(old, string(name))
		}
	}
	for name := range old {
		names = append(names, name)
	}
	return names
}

// paths returns the written paths, if they cover every change and each lies within a member.
func (d *Diff) paths() (paths [][]segment, ok bool) {
	if !d.Noted || d.Old.Kind() != Object || d.New.Kind() != Object || len(d.Old.m.Buffer(counterBuffer)) == 0 {
		return nil, false
	}
	for _, note := range d.Notes {
		w, _ := note.(*writtenPaths)
		if w == nil || w.tooMany {
			return nil, false
		}
		paths = append(paths, w.list...)
	}
	return paths, !slices.ContainsFunc(paths, func(p []segment) bool { return len(p) == 0 || p[0].pos >= 0 })
}

// appendChangedAt relies on this: a write that moves other entries has noted the path of their container.
func (d *Diff) appendChangedAt(names []string, paths [][]segment) []string {
	compare := func(a, b segment) int {
		if a.pos != b.pos {
			return a.pos - b.pos
		}
		return bytes.Compare(a.name, b.name)
	}
	slices.SortFunc(paths, func(a, b []segment) int {
		d.Work(0)
		return slices.CompareFunc(a, b, compare)
	})
	var covered []segment // paths that begin with it need no comparison
	for _, path := range paths {
		if covered != nil && slices.CompareFunc(covered, path[:min(len(path), len(covered))], compare) == 0 {
			continue
		}
		covered = path
		if !d.same(d.Old.at(path), d.New.at(path)) {
			names, covered = append(names, string(path[0].name)), path[:1]
		}
	}
	return names
}

// at returns the value at a path, or Missing.
func (v Value) at(path []segment) Value {
	for _, s := range path {
		switch {
		case s.pos < 0:
			v, _ = v.member(s.name)
		case v.Kind() == Array:
			_, v = v.entry(s.pos)
		default:
			return Value{}
		}
	}
	return v
}

// same reports whether two values have the same JSON text. It stops at the first difference.
func (d *Diff) same(a, b Value) bool {
	if a.Kind() != b.Kind() || a.Len() != b.Len() {
		d.Work(0)
		return false
	}
	if !a.isContainer() {
		d.Work(len(a.Bytes()))
		return bytes.Equal(a.Bytes(), b.Bytes())
	}
	d.Work(0)
	x, y := a.entries(0), b.entries(0)
	for x.next() && y.next() {
		if !bytes.Equal(x.name.b, y.name.b) || !d.same(x.value, y.value) {
			return false
		}
	}
	return true
}
