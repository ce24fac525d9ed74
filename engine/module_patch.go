package engine

// A patch is the net change of a large module value, for a replica that has exactly the old bytes. It has the type's name and
// version, and then operations. Numbers are uvarints, and strings follow their length.
//
//	'r' buffer length      'w' buffer offset bytes
//	's' map key value      'd' map key      't' count term...

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"slices"
)

// bufferEdit is a changed range of a buffer, whose length may have changed too.
type bufferEdit struct {
	id       uint32
	from, to int
}

// patchGap is the distance up to which one write is shorter than two.
const patchGap = 8

// Scripted reports whether the value is a module's, and only Lua code interprets its bytes.
func (c *Change) Scripted() bool {
	if c.Type() != TypeModule {
		return false
	}
	m := c.db.moduleAt(c.Key, c.e)
	codec, found := c.db.ks.Codecs[string(m.header().name())]
	return !found || codec.Scripted
}

// DumpRaw is Dump in evald's own format, which keeps the bytes of a module's value as they are.
func (c *Change) DumpRaw() []byte {
	ks := c.db.ks
	defer func(codecs ModuleCodecs) { ks.Codecs = codecs }(ks.Codecs)
	ks.Codecs = nil
	return c.Dump(true)
}

// AppendPatch appends the patch of a module's value. It returns false if the value is new, was replaced or is inline.
func (c *Change) AppendPatch(b []byte) ([]byte, bool) {
	if !c.patchable {
		return b, false
	}
	m := c.db.moduleAt(c.Key, c.e)
	b = binary.AppendUvarint(appendField(b, m.header().name()), uint64(m.Version()))
	var edits []bufferEdit
	var entries [][]byte
	for _, t := range c.moduleTouches {
		ks := c.db.ks
		if t.kind == touchElement {
			entries = append(entries, ks.span(t.name))
			continue
		}
		ks.touchedRanges(t, func(from, to int) { edits = append(edits, bufferEdit{ks.touchedBuffer(t), from, to}) })
	}
	return m.appendEntries(m.appendEdits(b, edits), entries), true
}

func appendOperation(b []byte, kind byte, n MapID) []byte {
	return binary.AppendUvarint(append(b, kind), uint64(n))
}

func (m *ModuleValue) appendEdits(b []byte, edits []bufferEdit) []byte {
	slices.SortFunc(edits, func(x, y bufferEdit) int { return cmp.Or(cmp.Compare(x.id, y.id), x.from-y.from) })
	for i := 0; i < len(edits); i++ {
		e, buffer := edits[i], m.Buffer(edits[i].id)
		if i == 0 || edits[i-1].id != e.id {
			b = binary.AppendUvarint(appendOperation(b, 'r', MapID(e.id)), uint64(len(buffer)))
		}
		for ; i+1 < len(edits) && edits[i+1].id == e.id && edits[i+1].from <= e.to+patchGap; i++ {
			e.to = max(e.to, edits[i+1].to)
		}
		if e.to = min(e.to, len(buffer)); e.from < e.to {
			b = appendField(binary.AppendUvarint(appendOperation(b, 'w', MapID(e.id)), uint64(e.from)), buffer[e.from:e.to])
		}
	}
	return b
}

func (m *ModuleValue) appendEntries(b []byte, subs [][]byte) []byte {
	slices.SortFunc(subs, bytes.Compare)
	terms := false
	for _, sub := range slices.CompactFunc(subs, bytes.Equal) {
		if !isEntrySub(sub) { // the header
			continue
		}
		id, key := splitEntrySub(sub)
		switch value, found := m.Map(id).Get(key); {
		case id == termsMap:
			terms = true
		case found:
			b = appendField(appendField(appendOperation(b, 's', id), key), value)
		default:
			b = appendField(appendOperation(b, 'd', id), key)
		}
	}
	if terms {
		b = appendOperation(b, 't', MapID(m.Map(termsMap).Len()))
		m.Terms(func(term []byte) bool {
			b = appendField(b, term)
			return true
		})
	}
	return b
}

var errPatch = errors.New("the patch is corrupt, or does not fit the value")

// patchReader returns zero values once it has failed.
type patchReader struct {
	rest   []byte
	failed bool
}

func (r *patchReader) number(most uint64) int {
	n, size := binary.Uvarint(r.rest)
	if r.failed = r.failed || size <= 0 || n > most; r.failed {
		return 0
	}
	r.rest = r.rest[size:]
	return int(n)
}

func (r *patchReader) field(most uint64) (b []byte) {
	n := r.number(most)
	if r.failed = r.failed || n > len(r.rest); !r.failed {
		b, r.rest = r.rest[:n], r.rest[n:]
	}
	return b
}

// ApplyPatch changes the value of key by the result of AppendPatch. After an error the caller must roll back.
func (db *DB) ApplyPatch(key, patch []byte) error {
	r := patchReader{rest: patch}
	name, version := string(r.field(MaxModuleTypeName)), r.number(MaxModuleVersion)
	m, err := db.ModuleForUpdate(key, name)
	if codec, found := db.ks.Codecs[name]; r.failed || err != nil || !m.Exists() || found && !codec.Scripted {
		return errPatch
	}
	if version != m.Version() {
		m.SetVersion(version)
	}
	for len(r.rest) > 0 && err == nil {
		err = m.applyOperation(&r)
	}
	return err
}

func (m *ModuleValue) applyOperation(r *patchReader) error {
	kind, most := r.number('z'), uint64(math.MaxUint32)
	if kind == 's' || kind == 'd' {
		most = uint64(LastTable)
	}
	id := MapID(r.number(most))
	switch kind {
	case 'r':
		if n := r.number(MaxModuleBuffer); !r.failed {
			m.Resize(uint32(id), n)
			return nil
		}
	case 'w':
		if at, b := r.number(MaxModuleBuffer), r.field(MaxModuleBuffer); !r.failed && at+len(b) <= len(m.Buffer(uint32(id))) {
			m.Write(uint32(id), at, b)
			return nil
		}
	case 's':
		if key, value := r.field(MaxMapKey), r.field(MaxMapValue); !r.failed && id != termsMap && id.Accepts(key, value) {
			if err := m.v.db.ks.RequireFormat(id.Format(key)); err != nil {
				return err
			}
			m.Map(id).Set(key, value)
			return nil
		}
	case 'd':
		if key := r.field(MaxMapKey); !r.failed && id != termsMap {
			m.Map(id).Delete(key)
			return nil
		}
	case 't':
		var terms [][]byte
		for ; id > 0 && !r.failed; id-- {
			terms = append(terms, r.field(MaxShortMapKey))
		}
		if !r.failed {
			m.SetTerms(terms)
			return nil
		}
	}
	return errPatch
}
