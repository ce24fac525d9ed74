package module

// The layouts of values that move between servers. A value leaves with the layout in which it was written. The server that gets it applies
// the rule of deployments (layout.go): of two layouts of one version, one must be the beginning of the other.

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/engine/table"
	"github.com/evald/evald/internal/printable"
	"github.com/evald/evald/scripting/lua"
)

// A versionLayout is the layout of one version of a type: its fields under "", and each table under its name. As JSON it is the
// attribute.Layout of a value.
type versionLayout map[string][]string

// stranded is a further part of an attribute.Layout, without content. It says that no library of the sender can read that version either.
const stranded = "."

// reads reports whether commands can open values of a version. t may be nil.
func (t *Type) reads(version int) bool {
	return t != nil && (version == t.Version || version < t.Version && !t.upgrade.IsNil())
}

// Limits of what clients can make a server remember with RESTORE.
const (
	maxKnownLayouts = 4096
	maxLayoutBytes  = 256 << 10
)

// Declare tells the types of the loaded libraries. fixed has the names of those that no primary can replace.
func (s *Layouts) Declare(types map[string]*Type, fixed map[string]bool) {
	s.types, s.fixed, s.encoded, s.upkeep = types, fixed, nil, false
	for _, t := range types {
		s.upkeep = s.upkeep || t.Wakes() || !t.upgrade.IsNil()
	}
}

// Known implements engine.ModuleLayouts.
func (hs *API) Known() rdb.Layouts {
	s := hs.Layouts
	if s.encoded != nil {
		return s.encoded
	}
	s.versions, s.encoded = map[rdb.TypeVersion]versionLayout{}, rdb.Layouts{}
	add := func(name string, known layouts) {
		typeName, part, _ := strings.Cut(name, ".")
		for version, layout := range known {
			t := rdb.TypeVersion{Name: typeName, Version: version}
			if s.versions[t] == nil {
				s.versions[t] = versionLayout{}
			}
			if stored, ok := s.versions[t][part]; !ok || !hasPrefix(stored, layout) {
				s.versions[t][part] = layout
			}
		}
	}
	declared := declarations(s.types)
	for name := range s.rows {
		add(name, s.stored(name, declared))
	}
	for name, d := range declared {
		add(name, layouts{d.Version: d.layout})
	}
	for t, layout := range s.versions {
		if !s.types[t.Name].reads(t.Version) {
			layout = maps.Clone(layout)
			layout[stranded] = []string{}
		}
		s.encoded[t], _ = json.Marshal(layout) // cannot fail for this type
	}
	return s.encoded
}

// Check implements engine.ModuleLayouts.
func (hs *API) Check(m *engine.ModuleValue, encoded []byte) error {
	written := rdb.TypeVersion{Name: m.Type().Name, Version: m.Version()}
	t, known := hs.Layouts.types[written.Name], hs.Known()
	if t == nil && hs.BundledTypes[written.Name] || hs.ks.Replaying && !hs.Layouts.fixed[written.Name] { // its library follows the primary's
		return nil
	}
	if encoded != nil && !bytes.Equal(encoded, known[written]) {
		if err := hs.compareLayouts(m, written, encoded); err != nil {
			return command.Error("ERR " + printable.Escape(err.Error()))
		}
	}
	if t != nil {
		return t.checkRows(m)
	}
	return nil
}

// decodeLayout returns nil for a corrupt layout.
func decodeLayout(encoded []byte) (l versionLayout, wasStranded bool) {
	if len(encoded) > maxLayoutBytes || json.Unmarshal(encoded, &l) != nil || len(l) > 2+2*maxTables {
		return nil, false
	}
	_, wasStranded = l[stranded]
	delete(l, stranded)
	for part, layout := range l {
		if layout == nil || part != "" && len(layout) <= tableColumnsAt {
			return nil, false
		}
	}
	return l, wasStranded
}

// compareLayouts is Check for a layout that differs from the known one.
func (hs *API) compareLayouts(m *engine.ModuleValue, written rdb.TypeVersion, encoded []byte) error {
	theirs, wasStranded := decodeLayout(encoded)
	if len(theirs) == 0 {
		return fmt.Errorf("bad data format for %s: its layout is corrupt", written.Name)
	}
	t, ours := hs.Layouts.types[written.Name], hs.Layouts.versions[written]
	for _, part := range slices.Sorted(maps.Keys(theirs)) {
		switch a, b := theirs[part], ours[part]; {
		case hasPrefix(a, b), hasPrefix(b, a), part != "" && m.Map(tableID(part)).Len() == 0:
		case part == "":
			return fmt.Errorf("the value would be misread: it has the fields {%s}, but version %d of type %s has {%s} here. %s",
				strings.Join(a, ", "), written.Version, written.Name, strings.Join(b, ", "), layoutAdvice)
		default:
			return fmt.Errorf("the value would be misread: its table %s has %s, but in version %d of type %s that has %s here. %s",
				part, describeTable(a), written.Version, written.Name, describeTable(b), layoutAdvice)
		}
	}
	switch {
	case t != nil && !t.reads(written.Version) && !wasStranded:
		return fmt.Errorf("the value would be unreadable: it has version %d of type %s, and the library here has version %d and cannot "+
			"convert it. Deploy the library that has written it, or a later one with upgrade", written.Version, written.Name, t.Version)
	case ours != nil || hs.ks.Replaying:
	case (t == nil || written.Version > t.Version) && hs.env.Split != nil && hs.env.Split(): // shard 0 would not know it at a deployment
		return fmt.Errorf("the value has version %d of type %s, which no library declares here: deploy that library first",
			written.Version, written.Name)
	case len(hs.Layouts.versions) >= maxKnownLayouts:
		return fmt.Errorf("this server cannot remember the layouts of more than %d versions of types", maxKnownLayouts)
	}
	return nil
}

const layoutAdvice = "Deploy the library that has written it, or raise the type's version and convert it in upgrade"

// Remember implements engine.ModuleLayouts.
func (hs *API) Remember(written rdb.TypeVersion, encoded []byte) {
	s, t := hs.Layouts, hs.Layouts.types[written.Name]
	if bytes.Equal(encoded, hs.Known()[written]) || t == nil && hs.BundledTypes[written.Name] {
		return
	}
	theirs, _ := decodeLayout(encoded)
	ours := s.versions[written]
	for _, part := range slices.Sorted(maps.Keys(theirs)) {
		a, b := theirs[part], ours[part]
		extends := hasPrefix(a, b) && (b == nil || len(a) > len(b))
		replaces := hs.ks.Replaying && !hasPrefix(b, a) && (t == nil || t.Version != written.Version)
		if !extends && !replaces {
			continue
		}
		name, known := strings.TrimSuffix(written.Name+"."+part, "."), layouts{}
		maps.Copy(known, s.rows[name])
		known[written.Version] = a
		hs.keepLayouts(name, known)
	}
}

// checkRows returns an error reply if the rows of a value contradict the declared tables. Rows name their types and indexes, so this also
// covers a value that has come without its layout. upgrade may change all but the type of a key.
func (t *Type) checkRows(m *engine.ModuleValue) error {
	for _, declared := range t.tables {
		ours, theirs := declared.schema, m.Map(declared.id).Schema()
		if theirs == nil || bytes.HasPrefix(theirs, ours) || m.Version() > t.Version {
			continue
		}
		_, converting := m.Conversion()
		switch {
		case (m.Version() < t.Version || converting) && theirs.Type(theirs.Key()) == ours.Type(ours.Key()):
		case !sameOrder(ours, theirs):
			return command.Error(fmt.Sprintf("ERR the value would be misread: its table %s has %s, but type %s declares %s. %s",
				declared.name, declared.describe(theirs), t.Name, declared.describe(ours), layoutAdvice))
		}
	}
	return nil
}

// sameOrder reports whether two schemas differ only by columns at the end.
func sameOrder(a, b table.Schema) bool {
	for i := range min(a.Columns(), b.Columns()) {
		if a.Type(i) != b.Type(i) {
			return false
		}
	}
	return bytes.Equal(a[2+a.Columns():a.Len()], b[2+b.Columns():b.Len()])
}

// describe words a schema, with the names that the declaration has in the same places.
func (t *tableType) describe(schema table.Schema) string {
	other := tableType{schema: schema}
	for i := range schema.Columns() {
		other.columns = append(other.columns, nameAt(t.columns, i))
	}
	for i := range table.MaxIndexes {
		if parts, found := schema.Parts(i); found && (i > 0 || len(parts) > 0 || len(t.indexes) > 0) {
			other.indexes = append(other.indexes, nameAt(t.indexes, i))
		}
	}
	return describeTable(other.layout())
}

func nameAt(names []string, i int) string {
	if i < len(names) {
		return names[i]
	}
	return fmt.Sprint("#", i+1)
}

// requireRows raises an error unless the rows of an opened value fit its type. A value may have been restored before its type was declared.
func (hs *API) requireRows(c *lua.Call, h *valueHandle) {
	if err := h.typ.checkRows(&h.m); err != nil {
		hs.host.Throw(c, err.Error())
	}
}
