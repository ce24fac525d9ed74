package static

// This file reads the arguments of module.command and module.type.

import (
	"slices"
	"strings"

	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua/syntax"
)

// Command is one command that a call of module.command declares.
type Command struct {
	Place           int                  // of its syntax, or of the call of the helper function that declares it
	Signature       *signature.Signature // nil: unknown or invalid
	Err             error                // of an invalid syntax
	Callback, Merge *syntax.Function     // nil: unknown or none
	MayMerge        bool
}

// Type is one type that a call of module.type declares.
type Type struct {
	Call      *syntax.Call
	Name      string // "": unknown
	Fields    []Column
	Tables    []*Table
	Complete  bool                        // it has no other fields or tables
	Callbacks map[string]*syntax.Function // the known ones among upgrade, wake, load, save and copy
}

// Column is a column of a table, or a field of a type.
type Column struct{ Name, Type string }

// Table is a table of a type.
type Table struct {
	Name     string
	Columns  []Column // nil: unknown
	Key      int      // the position of that column
	Indexes  []*Index
	Complete bool // it has no other indexes
}

// Index is an index of a table.
type Index struct {
	Name  string
	Order []Column // ends with the key; nil: unknown
}

// Names returns the names of columns.
func Names(columns []Column) (names []string) {
	for _, c := range columns {
		names = append(names, c.Name)
	}
	return names
}

// Values returns the columns other than the key.
func (t *Table) Values() []Column { return slices.Delete(slices.Clone(t.Columns), t.Key, t.Key+1) }

// declared reads each call of the function module.name.
func declared[T any](s *Source, name string, read func(*scope, *syntax.Call) T) (list []T) {
	syntax.Walk(s.tree.Main, func(n syntax.Node) bool {
		if call, ok := n.(*syntax.Call); ok && len(call.Args) == 1 && ModuleField(call.Func) == name {
			list = append(list, instances(s, call, func(sc *scope) T { return read(sc, call) })...)
		}
		return true
	})
	return list
}

// Commands returns the declared commands.
func (s *Source) Commands() []Command { return declared(s, "command", (*scope).command) }

// Types returns the declared types.
func (s *Source) Types() []*Type { return declared(s, "type", (*scope).moduleType) }

func (sc *scope) command(call *syntax.Call) Command {
	d := call.Args[0]
	merge := sc.field(d, "merge")
	c := Command{Place: sc.site.Pos(), Callback: sc.function(sc.field(d, "callback")), Merge: sc.function(merge), MayMerge: !isNil(merge)}
	if t, ok := syntax.Follow(d).(*syntax.Table); ok && sc.site == call {
		if i := slices.IndexFunc(t.Fields, func(f syntax.Field) bool { return literal(f.Key) == "syntax" }); i >= 0 {
			c.Place = t.Fields[i].Value.Pos()
		}
	}
	text := sc.text(sc.field(d, "syntax"))
	if groups, known := sc.texts(sc.field(d, "options")); known && text != "" {
		sc.steps -= len(text) + len(strings.Join(groups, ""))
		if c.Signature, c.Err = signature.Parse(text, groups...); c.Err != nil {
			c.Signature = nil
		}
	}
	return c
}

func (sc *scope) moduleType(call *syntax.Call) *Type {
	d := call.Args[0]
	t := &Type{Call: call, Name: sc.text(sc.field(d, "name")), Callbacks: map[string]*syntax.Function{}}
	t.Fields, t.Complete = sc.columns(sc.field(d, "fields"))
	listed := sc.named(sc.field(d, "tables"), func(name string, d syntax.Expr) { t.Tables = append(t.Tables, sc.table(name, d)) })
	t.Complete = t.Complete && listed
	for i, name := range []string{"upgrade", "wake", "load", "save", "copy"} {
		owner := d
		if i >= 2 {
			owner = sc.field(d, "rdb")
		}
		if f := sc.function(sc.field(owner, name)); f != nil {
			t.Callbacks[name] = f
		}
	}
	return t
}

// named calls use for the fields of a table, and reports whether it has found all.
func (sc *scope) named(table syntax.Expr, use func(name string, value syntax.Expr)) bool {
	entries, complete := sc.entries(table)
	for _, entry := range entries {
		if name := sc.text(entry.Key); name != "" {
			use(name, entry.Value)
		} else {
			complete = false
		}
	}
	return complete
}

func (sc *scope) columns(list syntax.Expr) (columns []Column, known bool) {
	texts, known := sc.texts(list)
	for _, text := range texts {
		name, typ, typed := strings.Cut(text, ":")
		if !typed {
			typ = "number"
		}
		columns = append(columns, Column{name, typ})
	}
	return columns, known
}

func (sc *scope) table(name string, d syntax.Expr) *Table {
	t := &Table{Name: name}
	columns, _ := sc.columns(sc.field(d, "columns"))
	if key := slices.Index(Names(columns), sc.text(sc.field(d, "key"))); key >= 0 {
		t.Columns, t.Key = columns, key
	}
	t.Complete = sc.named(sc.field(d, "indexes"), func(name string, parts syntax.Expr) {
		texts, _ := sc.texts(parts)
		t.Indexes = append(t.Indexes, &Index{name, t.order(texts)})
	})
	return t
}

// order returns the columns by which an index with these parts sorts, or nil if one is unknown.
func (t *Table) order(parts []string) (order []Column) {
	names := Names(t.Columns)
	for _, part := range parts {
		i := slices.Index(names, strings.TrimPrefix(part, "-"))
		if i < 0 {
			return nil
		}
		order = append(order, t.Columns[i])
	}
	if len(parts) > 0 && parts[len(parts)-1] != names[t.Key] { // a descending key is a part like any other
		order = append(order, t.Columns[t.Key])
	}
	return order
}
