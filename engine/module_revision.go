package engine

// Whether a module value has changed, for callers that keep what they have derived from it.

import "bytes"

// A Revision stands for the contents of a module value at one time, in one keyspace. The zero Revision stands for none.
type Revision struct {
	number uint64 // of a large value
	inline []byte // a copy of a small one
}

// Size returns how many bytes the revision holds.
func (r Revision) Size() int { return len(r.inline) }

// Revision returns that of the present contents. It is zero for a value that is in no keyspace.
func (m *ModuleValue) Revision() Revision {
	switch {
	case m.v.db == nil:
		return Revision{}
	case m.o == nil:
		return Revision{inline: bytes.Clone(m.v.inline())}
	case m.o.revision == 0:
		m.v.db.ks.objects.revisions++
		m.o.revision = m.v.db.ks.objects.revisions
	}
	return Revision{number: m.o.revision}
}

// Is reports whether the value has the contents of r. It may return false if they were changed and then restored.
func (m *ModuleValue) Is(r Revision) bool {
	if m.o == nil {
		return bytes.Equal(m.v.inline(), r.inline)
	}
	return r.number != 0 && r.number == m.o.revision && m.v.db != nil
}
