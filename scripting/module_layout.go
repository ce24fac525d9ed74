package scripting

// The check that a deployment cannot misread stored values. The fields of a type's version are known from its loaded
// library. When an edit removes or changes that declaration, a row keeps them. Only edits are checked, never a start.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/base/namedrow"
)

// layouts has the declared fields of one type, such as "count" and "label:string", by version. It is replaced, never modified.
type layouts map[int][]string

// layoutRows begins the row of a type's earlier layouts. The type's name follows, and the value is JSON.
const layoutRows = namedrow.Layout

// layoutSource is the engine.RowSource of layouts, by the type's name.
type layoutSource map[string]layouts

func (s layoutSource) Row(name []byte) ([]byte, bool) {
	known := s[string(name[1:])]
	value, _ := json.Marshal(known) // cannot fail for this type
	return value, len(known) > 0
}

func (s layoutSource) LoadRow(name, value []byte) error {
	var known layouts
	if err := json.Unmarshal(value, &known); err != nil {
		return fmt.Errorf("the layouts of type %s: %w", name[1:], err)
	}
	s[string(name[1:])] = known
	return nil
}

// SetRow skips a row that it cannot decode, so this node runs without the layouts in that row.
func (s layoutSource) SetRow(name, value []byte) { _ = s.LoadRow(name, value) }
func (s layoutSource) DropRow(name []byte)       { delete(s, string(name[1:])) }

func (t *dataType) layout() []string {
	list := make([]string, len(t.fields))
	for i, name := range t.fields {
		list[i] = name + [...]string{numberField: "", stringField: ":string", int64Field: ":int64"}[t.fieldTypes[i]]
	}
	return list
}

func hasPrefix(list, prefix []string) bool {
	return len(list) >= len(prefix) && slices.Equal(list[:len(prefix)], prefix)
}

// editedTypes returns the types of the libraries that the running edit has changed, before and after it.
func (l *libraries) editedTypes() (before, after map[string]*dataType) {
	before, after = map[string]*dataType{}, map[string]*dataType{}
	add := func(types map[string]*dataType, lib *library) {
		if lib != nil && lib.module != nil {
			for _, t := range lib.module.types {
				types[t.Name] = t
			}
		}
	}
	for name, old := range l.journal.libraries {
		add(before, old)
		add(after, l.byName[name])
	}
	return before, after
}

// checkLayouts refuses the running edit if it would misread values. Otherwise it stores the layouts that the edit removes.
func (ms *modules) checkLayouts() error {
	before, after := ms.libs.editedTypes()
	dropped, err := ms.checkDroppedTypes(before, after)
	if err != nil {
		return err
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(names)
	names, next := slices.Compact(names), layoutSource{}
	for _, name := range names {
		known := layouts{}
		maps.Copy(known, ms.layouts[name])
		if old := before[name]; old != nil && (known[old.Version] == nil || !hasPrefix(known[old.Version], old.layout())) {
			known[old.Version] = old.layout()
		}
		if t := after[name]; t != nil {
			if err := ms.checkLayout(t, before[name], known); err != nil && !ms.opt.KS.Replaying { // else a primary has accepted it
				return err
			}
			if fields := known[t.Version]; len(fields) <= len(t.fields) || !hasPrefix(fields, t.layout()) {
				delete(known, t.Version) // the declaration covers it, or no value has it
			}
		}
		next[name] = known
	}
	for _, name := range names {
		ms.keepLayouts(name, next[name])
		if t, old := after[name], before[name]; t != nil && (old == nil || t.Version < old.Version) {
			ms.warnOfNewerValues(t, next[name].newest())
		}
	}
	for _, name := range dropped {
		ms.warn(fmt.Sprintf("Type %s is no longer declared, so no command can read its stored values until a library declares it again", name))
	}
	return nil
}

// checkDroppedTypes returns the types with values that replaced libraries no longer declare. It refuses one that a new type
// replaces. The others must pass, or a deployment that has added a type could not be rolled back.
func (ms *modules) checkDroppedTypes(before, after map[string]*dataType) (dropped []string, err error) {
	for _, name := range slices.Sorted(maps.Keys(ms.libs.journal.libraries)) {
		old, lib := ms.libs.journal.libraries[name], ms.libs.byName[name]
		if old == nil || old.module == nil || lib == nil {
			continue
		}
		for _, t := range old.module.types {
			if after[t.Name] != nil || ms.bundledTypes[t.Name] || !ms.mayHaveValues(t, 0, math.MaxInt) {
				continue
			}
			dropped = append(dropped, t.Name)
			if lib.module == nil || ms.opt.KS.Replaying {
				continue
			}
			if i := slices.IndexFunc(lib.module.types, func(t *dataType) bool { return before[t.Name] == nil }); i >= 0 {
				return nil, command.Error(fmt.Sprintf("ERR Type %s would replace type %s and strand its stored values. "+
					"Keep the name, or declare both types. To give up the values, run FUNCTION DELETE %s first",
					lib.module.types[i].Name, t.Name, name))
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
func (ms *modules) mayHaveValues(t *dataType, first, last int) bool {
	return ms.opt.Env.Split != nil && ms.opt.Env.Split() || ms.opt.KS.HasModuleValue(t.Name, first, last)
}

// checkLayout compares a declaration with the earlier layouts. old is the one that it replaces, or nil.
func (ms *modules) checkLayout(t, old *dataType, known layouts) error {
	if stored, fields := known[t.Version], t.layout(); !hasPrefix(stored, fields) && !hasPrefix(fields, stored) &&
		ms.mayHaveValues(t, t.Version, t.Version) {
		return command.Error(fmt.Sprintf("ERR Type %s would misread its stored values: version %d has the fields {%s}, not {%s}. "+
			"Add new fields at the end, or raise the version and convert the values in upgrade",
			t.Name, t.Version, strings.Join(stored, ", "), strings.Join(fields, ", ")))
	}
	unchanged := old != nil && old.Version == t.Version && old.upgrade.IsNil()
	if !t.upgrade.IsNil() || unchanged || len(known) == 0 {
		return nil
	}
	oldest := slices.Min(slices.Collect(maps.Keys(known)))
	if old != nil && old.Version < t.Version || oldest < t.Version && ms.mayHaveValues(t, 0, t.Version-1) {
		return command.Error(fmt.Sprintf("ERR Type %s has version %d but no upgrade callback, so it could not read values of version %d",
			t.Name, t.Version, oldest))
	}
	return nil
}

// keepLayouts stores nothing while the cluster has a node that cannot read the row.
func (ms *modules) keepLayouts(name string, known layouts) {
	old := ms.layouts[name]
	if maps.EqualFunc(old, known, slices.Equal) || ms.opt.KS.RequireFormat(engine.ChunkedFormat) != nil {
		return
	}
	ms.opt.KS.TouchRow(append([]byte{layoutRows}, name...), func() { ms.layouts[name] = old })
	ms.layouts[name] = known
}

func (ms *modules) warnOfNewerValues(t *dataType, newest int) {
	if newest <= t.Version || !ms.mayHaveValues(t, t.Version+1, newest) {
		return
	}
	t.unreadable = newest
	ms.warn(fmt.Sprintf("Type %s is back at version %d, and cannot read values of version %d until the newer library is deployed again",
		t.Name, t.Version, newest))
}

func (ms *modules) warn(text string) {
	if ms.opt.Log != nil {
		ms.opt.Log(len(logLevels)-1, text)
	}
}

// TypeInfo describes a type that a loaded library declares.
type TypeInfo struct {
	Name, Library string
	Version       int
	// Unreadable is a higher version of which values may have been stored when this node deployed the library, or 0.
	Unreadable int

	// The conversion of older values, which only the leader does.
	Conversion        string // "none", "running", "done" or "failed"
	Scanned           int    // values of the type
	Converted, Failed int
	LastError         string
}

// Types returns the types of the loaded libraries.
func (r *Runtime) Types() (list []TypeInfo) {
	for _, lib := range r.modules.published {
		for _, t := range lib.module.types {
			p := &t.conversion
			list = append(list, TypeInfo{t.Name, lib.name, t.Version, t.unreadable, t.conversionState(), p.scanned, p.converted, p.failed,
				p.lastError})
		}
	}
	slices.SortFunc(list, func(a, b TypeInfo) int { return cmp.Compare(a.Name, b.Name) })
	return list
}
