package module

// The check that a deployment cannot misread stored values. The fields and tables of a type's version are known from its loaded
// library. When an edit removes or changes that declaration, a row keeps them. Only edits are checked, never a start.

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/namedrow"
	"github.com/evald/evald/engine/rdb"
)

// layouts has the declared fields of one type, such as "count" and "label:string", by version. It is replaced, never modified.
type layouts map[int][]string

// Layouts is the engine.RowSource of layouts. A row's value is JSON.
type Layouts struct {
	rows map[string]layouts // by the type's name. Those of a table are under "type.table"

	// See layout_moved.go.
	types    map[string]*Type
	fixed    map[string]bool
	upkeep   bool                              // a type has wake or upgrade
	versions map[rdb.TypeVersion]versionLayout // derived from rows and types
	encoded  rdb.Layouts                       // the same; nil: both are out of date
}

// Row returns the row of a type.
func (s *Layouts) Row(name []byte) ([]byte, bool) {
	known := s.rows[string(name[1:])]
	value, _ := json.Marshal(known) // cannot fail for this type
	return value, len(known) > 0
}

func (s *Layouts) set(name string, known layouts) {
	s.rows[name], s.encoded = known, nil
	if len(known) == 0 {
		delete(s.rows, name)
	}
}

// LoadRow decodes a stored row.
func (s *Layouts) LoadRow(name, value []byte) error {
	var known layouts
	if err := json.Unmarshal(value, &known); err != nil {
		return fmt.Errorf("the layouts of type %s: %w", name[1:], err)
	}
	s.set(string(name[1:]), known)
	return nil
}

// SetRow skips a row that it cannot decode, so this node runs without the layouts in that row.
func (s *Layouts) SetRow(name, value []byte) { _ = s.LoadRow(name, value) }

// DropRow forgets a type.
func (s *Layouts) DropRow(name []byte) { s.set(string(name[1:]), nil) }

// stored returns the layouts that values can have under a name in Layouts, while these declarations are loaded. A version that omits a
// table keeps the rows that an earlier one has written.
func (s *Layouts) stored(name string, declared map[string]declaration) layouts {
	known := layouts{}
	maps.Copy(known, s.rows[name])
	if d, ok := declared[name]; ok && (known[d.Version] == nil || !hasPrefix(known[d.Version], d.layout)) {
		known[d.Version] = d.layout
	}
	typeName, _, isTable := strings.Cut(name, ".")
	if !isTable {
		return known
	}
	var earlier []string
	for _, version := range slices.Sorted(maps.Keys(s.stored(typeName, declared))) {
		if known[version] == nil && earlier != nil {
			known[version] = earlier
		}
		earlier = known[version]
	}
	return known
}

func (t *Type) layout() []string {
	list := make([]string, len(t.fields))
	for i, name := range t.fields {
		list[i] = name + [...]string{numberField: "", stringField: ":string", int64Field: ":int64"}[t.fieldTypes[i]]
	}
	return list
}

// A declaration is the layout of a type's fields, or of one of its tables.
type declaration struct {
	*Type
	table  *tableType
	layout []string
}

// declarations returns those of the types, by their names in Layouts.
func declarations(types map[string]*Type) map[string]declaration {
	all := map[string]declaration{}
	for name, t := range types {
		all[name] = declaration{t, nil, t.layout()}
		for _, table := range t.tables {
			all[name+"."+table.name] = declaration{t, table, table.layout()}
		}
	}
	return all
}

func hasPrefix(list, prefix []string) bool {
	return len(list) >= len(prefix) && slices.Equal(list[:len(prefix)], prefix)
}

// An Edit is the change of one library. A side without a module has no types.
type Edit struct {
	Library       string
	Before, After []*Type
	Deleted       bool
}

// CheckLayouts refuses the running edit if it would misread values. Otherwise it stores the layouts that the edit removes.
func (hs *API) CheckLayouts(edits []Edit) error {
	before, after := map[string]*Type{}, map[string]*Type{}
	for _, e := range edits {
		for _, t := range e.Before {
			before[t.Name] = t
		}
		for _, t := range e.After {
			after[t.Name] = t
		}
	}
	dropped, err := hs.checkDroppedTypes(edits, before, after)
	if err != nil {
		return err
	}
	old, declared := declarations(before), declarations(after)
	names := slices.AppendSeq(slices.Collect(maps.Keys(old)), maps.Keys(declared))
	slices.Sort(names)
	names, next := slices.Compact(names), map[string]layouts{}
	for _, name := range names {
		known := hs.Layouts.stored(name, old)
		if d, ok := declared[name]; ok {
			if err := hs.checkDeclaration(d, before[d.Name], known); err != nil && !hs.ks.Replaying { // else a primary has accepted it
				return err
			}
			if stored := known[d.Version]; len(stored) <= len(d.layout) || !hasPrefix(stored, d.layout) {
				delete(known, d.Version) // the declaration covers it, or no value has it
			}
		}
		next[name] = known
	}
	for _, name := range names {
		hs.keepLayouts(name, next[name])
		if t, old := after[name], before[name]; t != nil && (old == nil || t.Version < max(old.Version, old.unreadable)) {
			hs.warnOfNewerValues(t, next[name].newest())
		}
	}
	for _, name := range dropped {
		hs.host.Warn(fmt.Sprintf("Type %s is no longer declared, so no command can read its stored values until a library declares it again",
			name))
	}
	return nil
}

// checkDroppedTypes returns the types with values that replaced libraries no longer declare. It refuses one that a new type
// replaces. The others must pass, or a deployment that has added a type could not be rolled back.
func (hs *API) checkDroppedTypes(edits []Edit, before, after map[string]*Type) (dropped []string, err error) {
	for _, e := range edits {
		for _, t := range e.Before {
			if e.Deleted || after[t.Name] != nil || hs.BundledTypes[t.Name] || !hs.mayHaveValues(t, 0, math.MaxInt) {
				continue
			}
			dropped = append(dropped, t.Name)
			if hs.ks.Replaying {
				continue
			}
			if i := slices.IndexFunc(e.After, func(t *Type) bool { return before[t.Name] == nil }); i >= 0 {
				return nil, command.Error(fmt.Sprintf("ERR Type %s would replace type %s and strand its stored values. "+
					"Keep the name, or declare both types. To give up the values, run FUNCTION DELETE %s first",
					e.After[i].Name, t.Name, e.Library))
			}
		}
	}
	return dropped, nil
}

func (l layouts) newest() (version int) {
	for v := range l {
		version = max(version, v)
	}
	return version
}

// mayHaveValues cannot see the values of other shards, so it assumes that they have some.
func (hs *API) mayHaveValues(t *Type, first, last int) bool {
	return hs.env.Split != nil && hs.env.Split() || hs.ks.HasModuleValue(t.Name, first, last)
}

// checkDeclaration compares a declaration with its earlier layouts. old is the type that it replaces, or nil.
func (hs *API) checkDeclaration(d declaration, old *Type, known layouts) error {
	if d.table == nil {
		return hs.checkLayout(d.Type, old, known)
	}
	if err := hs.ks.RequireFormat(d.table.id.Format(nil)); err != nil {
		return err
	}
	refuse := func(format string, args ...any) error {
		return command.Error(fmt.Sprintf("ERR Table %s of type %s would ", d.table.name, d.Name) + fmt.Sprintf(format, args...))
	}
	for _, version := range slices.Sorted(maps.Keys(known)) {
		switch stored := known[version]; {
		case len(stored) < tableColumnsAt, hasPrefix(stored, d.layout), hasPrefix(d.layout, stored):
		case version != d.Version && stored[0] == d.layout[0], !hs.mayHaveValues(d.Type, version, version):
		case stored[0] != d.layout[0]:
			return refuse("misread its stored rows: version %d has %s. Declare a table of another name too, and move the rows in upgrade",
				version, stored[0])
		default:
			return refuse("misread its stored rows: version %d has %s, not %s. "+
				"Add new columns at the end, or raise the version and give the type an upgrade callback",
				version, describeTable(stored), describeTable(d.layout))
		}
	}
	if old == nil || old.table([]byte(d.table.name)) >= 0 {
		return nil
	}
	for _, gone := range old.tables {
		if d.Type.table([]byte(gone.name)) < 0 && hs.mayHaveValues(old, 0, math.MaxInt) {
			return refuse("replace table %s and strand its stored rows. Keep the name, or declare both tables", gone.name)
		}
	}
	return nil
}

func (hs *API) checkLayout(t, old *Type, known layouts) error {
	if stored, fields := known[t.Version], t.layout(); !hasPrefix(stored, fields) && !hasPrefix(fields, stored) &&
		hs.mayHaveValues(t, t.Version, t.Version) {
		return command.Error(fmt.Sprintf("ERR Type %s would misread its stored values: version %d has the fields {%s}, not {%s}. "+
			"Add new fields at the end, or raise the version and convert the values in upgrade",
			t.Name, t.Version, strings.Join(stored, ", "), strings.Join(fields, ", ")))
	}
	if err := hs.checkUnfinished(t); err != nil {
		return err
	}
	unchanged := old != nil && old.Version == t.Version && old.upgrade.IsNil()
	if !t.upgrade.IsNil() || unchanged || len(known) == 0 {
		return nil
	}
	oldest := slices.Min(slices.Collect(maps.Keys(known)))
	if old != nil && old.Version < t.Version || oldest < t.Version && hs.mayHaveValues(t, 0, t.Version-1) {
		return command.Error(fmt.Sprintf("ERR Type %s has version %d but no upgrade callback, so it could not read values of version %d",
			t.Name, t.Version, oldest))
	}
	return nil
}

// checkUnfinished refuses a declaration that could not finish the upgrade of a value.
func (hs *API) checkUnfinished(t *Type) error {
	for m := range hs.ks.Converting {
		state, _ := m.Conversion()
		if state.Resumes && string(m.TypeName()) == t.Name && (t.Version > m.Version() || t.Version == m.Version() && t.upgrade.IsNil()) {
			return command.Error(fmt.Sprintf("ERR Type %s has a value whose upgrade to version %d is unfinished. "+
				"Keep that version and its upgrade callback until INFO modules shows that the conversion is done", t.Name, m.Version()))
		}
	}
	return nil
}

// keepLayouts stores the layouts of a type as part of the running unit.
func (hs *API) keepLayouts(name string, known layouts) {
	old := hs.Layouts.rows[name]
	if maps.EqualFunc(old, known, slices.Equal) {
		return
	}
	hs.ks.TouchRow(append([]byte{namedrow.Layout}, name...), func() { hs.Layouts.set(name, old) })
	hs.Layouts.set(name, known)
}

func (hs *API) warnOfNewerValues(t *Type, newest int) {
	if newest <= t.Version || !hs.mayHaveValues(t, t.Version+1, newest) {
		return
	}
	t.unreadable = newest
	hs.host.Warn(fmt.Sprintf("Type %s is back at version %d, and cannot read values of version %d until the newer library is deployed again",
		t.Name, t.Version, newest))
}
