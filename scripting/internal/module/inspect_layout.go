package module

// The names that MODULE INSPECT gives to the fields, tables and columns of a stored value.

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/table"
)

// Outline is the version of a type, with its fields under "" and each table under its name.
type Outline struct {
	Version int                 `json:"version"`
	Layout  map[string][]string `json:"layout"`
}

// Outline returns that of the declaration.
func (t *Type) Outline() Outline {
	o := Outline{t.Version, versionLayout{"": t.layout()}}
	for _, declared := range t.tables {
		o.Layout[declared.name] = declared.layout()
	}
	return o
}

// OutlineBundled describes a bundled type, whose library may never be loaded.
func (hs *API) OutlineBundled(name string, o Outline) {
	if hs.outlines == nil {
		hs.outlines = map[string]Outline{}
	}
	hs.outlines[name] = o
}

// storedLayouts has what the server knows about the type of one value.
type storedLayouts struct {
	declared int             // the version of the type's library, or -1
	versions []versionLayout // that of the value, which may be nil, and then the others from the newest on
}

func (hs *API) storedLayouts(t engine.ModuleType) storedLayouts {
	hs.Known()
	l, known := storedLayouts{declared: -1}, map[int]versionLayout{}
	if o, ok := hs.outlines[t.Name]; ok {
		l.declared, known[o.Version] = o.Version, o.Layout
	}
	if declared := hs.Layouts.types[t.Name]; declared != nil {
		l.declared = declared.Version
	}
	for version, layout := range hs.Layouts.versions {
		if version.Name == t.Name {
			known[version.Version] = layout
		}
	}
	l.versions = append(l.versions, known[t.Version])
	delete(known, t.Version)
	for _, version := range slices.Backward(slices.Sorted(maps.Keys(known))) {
		l.versions = append(l.versions, known[version])
	}
	return l
}

func (l storedLayouts) fields() []string { return l.versions[0][""] }

// tables returns the names of the tables of the value's version.
func (l storedLayouts) tables() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l.versions[0])), func(name string) bool { return name == "" })
}

func (l storedLayouts) describe(name string) string {
	if layout := l.versions[0][name]; len(layout) > tableColumnsAt {
		return strings.Join(layout[tableColumnsAt:], ", ") + "; " + layout[1]
	}
	return ""
}

// tableName returns the declared name of a table, or else # and its number.
func (l storedLayouts) tableName(id engine.MapID) string {
	for _, version := range l.versions {
		for name := range version {
			if name != "" && tableID(name) == id {
				return name
			}
		}
	}
	return "#" + strconv.Itoa(int(id-engine.FirstTable))
}

// table is the inverse of tableName, and also reports whether a version declares the name.
func (l storedLayouts) table(name string) (id engine.MapID, declared bool) {
	if digits, numbered := strings.CutPrefix(name, "#"); numbered {
		if n, err := strconv.ParseUint(digits, 10, 32); err == nil {
			return engine.FirstTable + engine.MapID(n), false
		}
	}
	return tableID(name), name != "" && slices.ContainsFunc(l.versions, func(v versionLayout) bool { return v[name] != nil })
}

// columns names the columns of a row. It takes them from the first version that has the row's types, key and indexes, or else its
// types and key. A column that no version has is # and its position.
func (l storedLayouts) columns(id engine.MapID, schema table.Schema) (names []string) {
	var best *tableType
	name := l.tableName(id)
	for _, version := range l.versions {
		t, sameIndexes := matchLayout(version[name], schema)
		if sameIndexes {
			best = t
			break
		}
		best = cmp.Or(best, t)
	}
	for i := range schema.Columns() {
		names = append(names, nameAt(cmp.Or(best, &tableType{}).columns, i))
	}
	return names
}

// matchLayout returns the names in the layout of a table, or nil if it contradicts the types or the key of a schema.
func matchLayout(layout []string, schema table.Schema) (t *tableType, sameIndexes bool) {
	if len(layout) <= tableColumnsAt {
		return nil, false
	}
	t = &tableType{}
	for i, column := range layout[tableColumnsAt:] {
		name, typ, _ := strings.Cut(column, ":")
		if i < schema.Columns() && typ != columnTypes()[schema.Type(i)] {
			return nil, false
		}
		t.columns = append(t.columns, name)
	}
	order := strings.Split(layout[1], ", index ")
	if order[0] != "key "+nameAt(t.columns, schema.Key()) {
		return nil, false
	}
	for _, index := range order[1:] {
		name, _, _ := strings.Cut(index, " ")
		t.indexes = append(t.indexes, name)
	}
	return t, strings.HasSuffix(t.describe(schema), " with "+layout[1])
}
