package types

// This file describes the types that a project's modules declare, with their fields, tables, columns and indexes.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/scripting/internal/static"
	"github.com/evald/evald/scripting/lua/syntax"
)

// declaredTypes returns the types whose names are known, and whether there are no others.
func declaredTypes(libraries []Library) (list []*static.Type, all bool) {
	all, seen := true, map[string]bool{}
	for _, lib := range libraries {
		tree, err := syntax.Parse(lib.Source, "@"+lib.Name)
		if err != nil {
			continue
		}
		function := func(e syntax.Expr) *syntax.Function {
			f, _ := syntax.Follow(e).(*syntax.Function)
			return f
		}
		for _, t := range static.Analyse(tree, function).Types() {
			if !isWord(t.Name) {
				all = false
			} else if !seen[t.Name] {
				list, seen[t.Name] = append(list, t), true
			}
		}
	}
	return list, all
}

// isWord reports whether s can be a part of a class's name.
func isWord(s string) bool { return s != "" && isName("_"+strings.ReplaceAll(s, "-", "_")) }

// typedDeclaration makes module.type{name = 'ring'} return the class type.ring. The language server selects no overload by the field of a
// table, but it can make a class's name from the table's strings, and name is the only field that is a string. module.check passes a
// value's class on. Only a function can be generic, so these two replace the fields of redis.Module.
const typedDeclaration = `
---@class redis.Module
local module = {}

---Declares a data type. Run ` + "`evald types`" + ` after you change one.
---@generic T
---@param description redis.TypeDescription|{[string]: type.` + "`T`" + `}
---@return T
function module.type(description) end

---Returns the value, or raises the error if it is nil or false.
---@generic T
---@param value? T
---@param message string
---@return T
function module.check(value, message) end
`

// describeTypes returns the stubs of the module API, adapted to the types of the libraries, and the stubs of those.
func describeTypes(libraries []Library) (api, described string) {
	api, described = text("module.lua"), "---@meta\n-- The types that modules declare.\n"
	list, all := declaredTypes(libraries)
	if len(list) == 0 {
		return api, described
	}
	var b strings.Builder
	var values []string
	for _, t := range list {
		describeType(&b, t)
		values = append(values, "value."+t.Name)
	}
	api = strings.Join(slices.DeleteFunc(strings.SplitAfter(api, "\n"), func(line string) bool {
		return strings.HasPrefix(line, "---@field type fun(description: ") || strings.HasPrefix(line, "---@field check fun(value: ")
	}), "")
	if all { // a callback's parameter cannot depend on the name, so it is a value of any of the types
		api = strings.Replace(api, "---@alias redis.DeclaredValue redis.Value", "---@alias redis.DeclaredValue "+strings.Join(values, "|"), 1)
	}
	return api, described + typedDeclaration + b.String()
}

// A class writes the description of a subclass.
type class struct {
	*strings.Builder
	name string
}

func newClass(b *strings.Builder, name, parent string) class {
	fmt.Fprintf(b, "\n---@class %s: %s\n", name, parent)
	return class{b, name}
}

func (c class) field(name, typ string) {
	if isName(name) {
		fmt.Fprintf(c, "---@field public %s %s\n", name, typ) // without the scope, a field named private would be read as one
	} else if isWord(name) {
		fmt.Fprintf(c, "---@field ['%s'] %s\n", name, typ)
	}
}

func (c class) method(name, parameters, results string) {
	fmt.Fprintf(c, "---@field %s fun(self: %s%s): %s\n", name, c.name, parameters, results)
}

func describeType(b *strings.Builder, t *static.Type) {
	value := "value." + t.Name
	c := newClass(b, "type."+t.Name, "redis.Type")
	_, methods, _ := strings.Cut(text("module.lua"), "---@class redis.Type\n")
	methods, _, _ = strings.Cut(methods, "\n\n")
	c.WriteString(strings.ReplaceAll(methods, "redis.Value", value) + "\n")

	tables := slices.DeleteFunc(slices.Clone(t.Tables), func(t *static.Table) bool { return !isWord(t.Name) })
	c = newClass(b, value, "redis.Value")
	for _, f := range t.Fields {
		c.field(f.Name, luaType(f, true))
	}
	for _, table := range tables {
		c.field(table.Name, value+"."+table.Name)
	}
	for _, table := range tables {
		describeTable(b, value+"."+table.Name, table)
	}
}

func describeTable(b *strings.Builder, name string, t *static.Table) {
	c := newClass(b, name, "redis.Table")
	if t.Columns == nil {
		return
	}
	key := t.Columns[t.Key : t.Key+1]
	keys := luaType(key[0], false) + "[]"
	c.method("set", columnParameters(t.Columns, ""), "boolean whether the key is new")
	c.method("get", columnParameters(key, ""), columnResults(t.Values()))
	c.method("delete", columnParameters(key, ""), "boolean whether the row existed")
	c.method("keys", "", keys)
	c.method("scan", ", cursor: integer, count?: integer", "integer, "+keys+" the next cursor or 0, and keys")
	indexes := slices.DeleteFunc(slices.Clone(t.Indexes), func(x *static.Index) bool { return !isWord(x.Name) })
	for _, x := range indexes {
		c.field(x.Name, name+"."+x.Name)
	}
	names := slices.DeleteFunc(static.Names(t.Columns), func(name string) bool { return !isWord(name) })
	for _, x := range indexes {
		c = newClass(b, name+"."+x.Name, "redis.Index")
		c.method("rank", columnParameters(key, ""), "integer? the rank of a row, from 1")
		c.method("at", ", rank: integer", columnResults(t.Columns))
		c.method("slice", ", first: integer, last: integer, reverse?: boolean, ...: '"+strings.Join(names, "'|'")+"'", "redis.Slice")
		if x.Order != nil {
			c.method("first", columnParameters(x.Order, "?"), "integer the rank of the first row that does not sort before these values")
			c.method("last", columnParameters(x.Order, "?"), "integer the rank of the last row that does not sort after them")
		}
	}
}

// luaType returns the type of a column that is read, or else also written.
func luaType(c static.Column, written bool) string {
	switch c.Type {
	case "string", "number":
		return c.Type
	case "integer":
		return map[bool]string{false: "integer", true: "number|redis.Int64"}[written]
	case "int64":
		return map[bool]string{false: "redis.Int64", true: "redis.Int64|number"}[written]
	case "numbers":
		return "number[]"
	}
	return "any"
}

func columnName(c static.Column) string {
	if !isWord(c.Name) {
		return "_"
	}
	return strings.ReplaceAll(c.Name, "-", "_")
}

func columnParameters(columns []static.Column, mark string) (text string) {
	for _, c := range columns {
		text += ", " + columnName(c) + mark + ": " + luaType(c, true)
	}
	return text
}

// columnResults describes a row that may be missing. Only its first column is optional, so that one test covers all.
func columnResults(columns []static.Column) string {
	if len(columns) == 0 {
		return "true?"
	}
	var list []string
	for _, c := range columns {
		list = append(list, columnName(c)+": "+luaType(c, false))
	}
	list[0] += "?"
	return "(" + strings.Join(list, ", ") + ")"
}
