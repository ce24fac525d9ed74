package trigger

// What a callback is told.

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/datatype/jsondoc"
)

// An Event is the argument of a callback. It is valid during the call.
type Event struct {
	Key      []byte
	DB       int      // timer: the database in which it was set
	Change   Change   // trigger
	Old, New Value    // trigger
	Args     [][]byte // of a timer; for a consumer, fields and values in turn
	ID       []byte   // consumer
	Due      int64    // timer, cron; unix ms
	Missed   int64    // cron
	Attempt  int      // from 1

	Owner  command.Client // whose permissions apply
	DryRun bool
	Urgent bool // an eviction has caused it, and writers wait for the memory

	CPUTime int64 // ns that the callback has taken; the call sets it
	Private bool  // the callback's error may quote any data of its owner; the call sets it
}

// A Value is the old or new value of a trigger's key. Its methods are those of engine.Version. The zero Value is absent.
type Value struct {
	live  *engine.Version
	saved *savedValue // from a dead letter
}

// savedValue is a Value as a dead letter stores it.
type savedValue struct {
	Type      engine.Type `json:"type"`
	TypeName  string      `json:"type_name"`
	Text      []byte      `json:"text,omitempty"` // of a string or a JSON document
	Items     [][2][]byte `json:"items,omitempty"`
	Truncated bool        `json:"truncated,omitempty"`
}

// maxSaved is how many bytes of a value a dead letter keeps.
const maxSaved = 64 << 10

func itoa(n int64) string { return strconv.FormatInt(n, 10) }

// Type returns the type, TypeNone if the key is absent.
func (v Value) Type() engine.Type {
	switch {
	case v.live != nil:
		return v.live.Type()
	case v.saved != nil:
		return v.saved.Type
	}
	return engine.TypeNone
}

// TypeName returns what TYPE would reply.
func (v Value) TypeName() string {
	switch {
	case v.live != nil:
		return v.live.TypeName()
	case v.saved != nil:
		return v.saved.TypeName
	}
	return "none"
}

// Truncated reports whether a dead letter has only a part of the value.
func (v Value) Truncated() bool { return v.saved != nil && v.saved.Truncated }

// IsJSON reports whether the value is a JSON document.
func (v Value) IsJSON() bool {
	return v.Type() == engine.TypeModule && v.TypeName() == jsondoc.TypeName
}

// JSON returns a document that is not truncated.
func (v Value) JSON() jsondoc.Value {
	if v.live != nil {
		return jsondoc.Root(v.live.Module())
	}
	doc, _ := jsondoc.Parse(v.saved.Text)
	return doc
}

// Text returns a string.
func (v Value) Text() []byte {
	if v.live != nil {
		return v.live.Text()
	}
	return v.saved.Text
}

// Get looks up a field or member.
func (v Value) Get(name []byte) ([]byte, bool) {
	if v.live != nil {
		return v.live.Get(name)
	}
	if v.Type().Keyed() {
		for _, item := range v.saved.Items {
			if bytes.Equal(item[0], name) {
				return item[1], true
			}
		}
	}
	return nil, false
}

// Each iterates over a collection, or over the buffers of a module value, which are named by their numbers.
func (v Value) Each(f func(name, val []byte) bool) {
	switch {
	case v.saved != nil:
		for _, item := range v.saved.Items {
			if !f(item[0], item[1]) {
				return
			}
		}
	case v.Type() == engine.TypeModule:
		v.live.Module().Buffers()(func(id uint32, b []byte) bool { return f([]byte(itoa(int64(id))), b) })
	case v.Type() != engine.TypeNone:
		v.live.Each(f)
	}
}

func (v Value) save() *savedValue {
	s := &savedValue{Type: v.Type(), TypeName: v.TypeName()}
	switch {
	case s.Type == engine.TypeNone:
		return nil
	case s.Type == engine.TypeString:
		s.Text = v.Text()
	case v.IsJSON():
		s.Text = v.JSON().Excerpt(maxSaved + 1)
	default:
		size := 0
		for name, val := range v.Each {
			size += len(name) + len(val) + 1
			if size > maxSaved {
				s.Truncated = true
				break
			}
			s.Items = append(s.Items, [2][]byte{bytes.Clone(name), bytes.Clone(val)})
		}
		return s
	}
	s.Text, s.Truncated = bytes.Clone(s.Text[:min(len(s.Text), maxSaved)]), len(s.Text) > maxSaved
	return s
}

// Changed returns the sorted fields, members or top-level JSON names that differ between Old and New. It reports the
// bytes that it compares to work, which may panic.
func (e *Event) Changed(work func(bytes int)) (names []string) {
	compare := func(name []byte) {
		old, had := e.Old.Get(name)
		now, has := e.New.Get(name)
		work(len(name) + len(old))
		if had != has || had && (e.Old.Type() != e.New.Type() || !bytes.Equal(old, now)) {
			names = append(names, string(name))
		}
	}
	if e.Old.live != nil && e.Old.Type().Keyed() && e.Old.live.SameObject(e.New.live) {
		for name := range e.Old.live.Touched {
			compare([]byte(name))
		}
		slices.Sort(names)
		return names
	}
	for _, v := range []Value{e.Old, e.New} {
		if v.Type().Keyed() {
			for name := range v.Each {
				compare(name)
			}
		}
	}
	diff := jsondoc.Diff{Work: work}
	if e.Old.IsJSON() {
		diff.Old = e.Old.JSON()
	}
	if e.New.IsJSON() {
		diff.New = e.New.JSON()
	}
	if e.Old.live != nil && e.New.live != nil {
		diff.Notes, diff.Noted = e.Old.live.Notes(e.New.live)
	}
	names = diff.AppendChanged(names)
	slices.Sort(names)
	return slices.Compact(names)
}
