package module

// The declaration of a type's tables. See docs/build/module-tables.md.

import (
	"hash/crc32"
	"slices"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/table"
	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

// tableType is a declared table. It refers to no Lua value, so a reused handle keeps no library alive.
type tableType struct {
	name    string
	id      engine.MapID // a hash of the name, because a Lua table has no order
	columns []string
	indexes []string // sorted
	schema  table.Schema
	orders  []table.Index // by number; a table without indexes has that of its key
}

const maxTables = 64

func tableID(name string) engine.MapID {
	return engine.FirstTable + engine.MapID(crc32.ChecksumIEEE([]byte(name)))
}

// columnTypes has the names of the types.
func columnTypes() []string {
	return []string{table.String: "string", table.Number: "number", table.Integer: "integer", table.Int64: "int64", table.Numbers: "numbers"}
}

// sortedNames returns the keys of a Lua table, which may be nil.
func sortedNames(d luaarg.Declaration, t *lua.Table, what string) (names []string) {
	if t != nil {
		luaarg.Each(t, func(k, _ lua.Value) {
			d.Require(k.IsString() && signature.IsName(k.Str()), what+nameRule)
			names = append(names, strings.Clone(k.Str()))
		})
	}
	slices.Sort(names)
	return names
}

// stringList returns the elements of a list that must have from 1 to most strings.
func stringList(d luaarg.Declaration, v lua.Value, most int, problem string) (list []string) {
	d.Require(v.IsTable(), problem)
	luaarg.Each(v.Table(), func(_, _ lua.Value) {
		element := v.Table().GetInt(len(list) + 1)
		d.Require(element.IsString() && len(list) < most, problem)
		list = append(list, strings.Clone(element.Str()))
	})
	d.Require(len(list) > 0, problem)
	return list
}

// declareTables reads the tables of module.type, after its fields.
func (hs *API) declareTables(t *Type, d luaarg.Declaration) {
	all := d.Get("tables", lua.KindTable).Table()
	for _, name := range sortedNames(d, all, "the name of a table") {
		d.Require(len(t.tables) < maxTables, "a type has at most 64 tables")
		d.Require(!slices.Contains(t.fields, name) && hs.value.methods.GetStr(name).IsNil(),
			name+" is a field or a method, and cannot be a table")
		declared := hs.declareTable(name, luaarg.Declare(d.Call, true, "module.type: table "+name, all.GetStr(name), "columns", "key", "indexes"))
		for _, other := range t.tables {
			d.Require(other.id != declared.id, "the names of the tables "+other.name+" and "+name+" have the same hash: change one")
		}
		t.tables = append(t.tables, declared)
	}
}

func (hs *API) declareTable(name string, d luaarg.Declaration) *tableType {
	t := &tableType{name: name, id: tableID(name)}
	var types []table.Type
	for _, column := range stringList(d, d.Table.GetStr("columns"), table.MaxColumns, "columns must be a list of 1 to 64 strings") {
		name, typeName, _ := strings.Cut(column, ":")
		d.Require(signature.IsName(name) && !slices.Contains(t.columns, name), "each column needs a name of its own, as in 'score:number'")
		i := slices.Index(columnTypes(), typeName)
		d.Require(i >= 0, "column "+name+" must have one of the types "+strings.Join(columnTypes(), ", "))
		t.columns, types = append(t.columns, name), append(types, table.Type(i))
	}
	key := slices.Index(t.columns, d.Text("key"))
	d.Require(key >= 0 && types[key] != table.Numbers, "key must name a column that is no list")
	declared := d.Get("indexes", lua.KindTable).Table()
	t.indexes = sortedNames(d, declared, "the name of an index")
	d.Require(len(t.indexes) <= table.MaxIndexes, "a table has at most 8 indexes")
	var indexes [][]byte
	for _, index := range t.indexes {
		d.Require(hs.table.methods.GetStr(index).IsNil(), index+" is a method, and cannot be an index")
		indexes = append(indexes, t.declareParts(d, index, declared.GetStr(index)))
	}
	t.schema = table.NewSchema(types, key, indexes)
	for x, found := t.schema.Index(0); found; x, found = t.schema.Index(x.Number + 1) {
		t.orders = append(t.orders, x)
	}
	return t
}

func (t *tableType) declareParts(d luaarg.Declaration, index string, list lua.Value) (parts []byte) {
	var seen []string
	for _, part := range stringList(d, list, table.MaxParts, "index "+index+" must be a list of 1 to 8 columns") {
		name, descending := strings.CutPrefix(part, "-")
		column := slices.Index(t.columns, name)
		d.Require(column >= 0, "index "+index+" names "+name+", which is no column")
		d.Require(!slices.Contains(seen, name), "index "+index+" names "+name+" twice")
		d.Require(!slices.Contains(seen, d.Text("key")), "index "+index+" cannot sort by a column after the key, which is unique")
		if seen = append(seen, name); descending {
			column += table.Descending
		}
		parts = append(parts, byte(column))
	}
	return parts
}

// tableColumnsAt is where the columns begin in the layout of a table. Before them are the type of its key, and its key and indexes.
const tableColumnsAt = 2

func describeTable(layout []string) string {
	return "the columns {" + strings.Join(layout[tableColumnsAt:], ", ") + "} with " + layout[1]
}

// layout describes the table for the check of deployments. Only a column at the end extends it.
func (t *tableType) layout() []string {
	order := "key " + t.columns[t.schema.Key()]
	for i, index := range t.indexes {
		parts, _ := t.schema.Parts(i)
		order += ", index " + index + " by"
		for _, part := range parts {
			if order += " "; part >= table.Descending {
				order += "-"
			}
			order += t.columns[part&^table.Descending]
		}
		if len(parts) == 0 {
			order += " the key"
		}
	}
	list := []string{"a key of type " + columnTypes()[t.schema.Type(t.schema.Key())], order}
	for i, name := range t.columns {
		list = append(list, name+":"+columnTypes()[t.schema.Type(i)])
	}
	return list
}

// table returns the position of the table with that name, or -1.
func (t *Type) table(name []byte) int {
	for i, declared := range t.tables {
		if declared.name == string(name) {
			return i
		}
	}
	return -1
}
