package types

// This file writes the annotations for one folder of functions.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/lua/syntax"
)

// Files returns the annotation files by their names. They describe the API with every command of the table, what the
// libraries export, and the types of their modules. A library whose source is no Lua is left out.
func Files(commands *command.Table, libraries []Library) map[string]string {
	out := map[string]string{"commands.lua": describeCommands(commands)}
	for _, name := range []string{"redis.lua", "evald.lua", "json.lua", "int64.lua", "extras.lua", "libraries.lua", "triggers.lua",
		"tests.lua"} {
		out[name] = text(name)
	}
	out["module.lua"], out["types.lua"] = describeTypes(libraries)
	var overloads, exports strings.Builder
	for _, lib := range libraries {
		if described := describeExports(lib); described != "" {
			fmt.Fprintf(&overloads, "---@overload fun(library: '%s'): library.%s\n", lib.Name, lib.Name)
			exports.WriteString(described)
		}
	}
	out["exports.lua"] = "---@meta\n-- What libraries export.\n" + exports.String()
	const require = "function redis.require("
	out["evald.lua"] = strings.Replace(out["evald.lua"], require, overloads.String()+require, 1)
	return out
}

// describeCommands lists the names that redis.call takes, for completion.
func describeCommands(t *command.Table) string {
	var lines []string
	for _, s := range t.All() {
		if s.Parent() == nil && callable(s) {
			name := strings.ToUpper(s.Name)
			lines = append(lines, fmt.Sprintf("---| '%s' # `%s` %s", name, strings.TrimSpace(name+" "+s.Syntax), s.Summary))
		}
	}
	slices.Sort(lines)
	return "---@meta\n-- The commands that scripts can call.\n\n---@alias redis.Command\n---| string\n" + strings.Join(lines, "\n") + "\n"
}

// callable reports whether scripts can call a command, or one of its subcommands.
func callable(s *command.Spec) bool {
	for i := range s.Sub {
		if callable(&s.Sub[i]) {
			return true
		}
	}
	return len(s.Sub) == 0 && s.Flags&command.NoScript == 0
}

// describeExports describes the table that a library exports, "" if it exports nothing that can be told.
func describeExports(lib Library) string {
	tree, err := syntax.Parse(lib.Source, "@"+lib.Name)
	if err != nil {
		return ""
	}
	table := exported(tree)
	if table == nil {
		return ""
	}
	variable := lib.Name
	if !isIdentifier(variable) {
		variable = "library"
	}
	var b strings.Builder // the block ends the variable's scope: Lua allows 200 at a time
	fmt.Fprintf(&b, "\ndo\n---@class library.%s\nlocal %s = {}\n", lib.Name, variable)
	for _, f := range members(tree, table) {
		value := syntax.Follow(f.value)
		comment := commentAbove(lib.Source, f.place)
		if comment == "" {
			comment = commentAbove(lib.Source, value.Pos())
		}
		switch fn, isFunction := value.(*syntax.Function); {
		case !isIdentifier(f.name):
			fmt.Fprintf(&b, "\n%s%s['%s'] = %s\n", comment, variable, f.name, constant(value))
		case isFunction:
			fmt.Fprintf(&b, "\n%sfunction %s.%s(%s) end\n", comment, variable, f.name, parameters(fn))
		default:
			fmt.Fprintf(&b, "\n%s%s.%s = %s\n", comment, variable, f.name, constant(value))
		}
	}
	return b.String() + "end\n"
}

// isIdentifier reports whether s can name a variable, or be written behind a dot.
func isIdentifier(s string) bool {
	_, err := syntax.Parse("local "+s, "@")
	return isName(s) && err == nil
}

// isName reports whether s is an identifier or a keyword.
func isName(s string) bool {
	for i, c := range []byte(s) {
		if c != '_' && (c|0x20 < 'a' || c|0x20 > 'z') && (i == 0 || c < '0' || c > '9') {
			return false
		}
	}
	return s != ""
}

func parameters(f *syntax.Function) string {
	var names []string
	for _, p := range f.Params {
		names = append(names, p.Name)
	}
	if f.Vararg {
		names = append(names, "...")
	}
	return strings.Join(names, ", ")
}

// constant returns a value of the same type.
func constant(e syntax.Expr) string {
	switch e := e.(type) {
	case *syntax.Function:
		return "function(" + parameters(e) + ") end"
	case *syntax.String:
		return "''"
	case *syntax.Number:
		return "0"
	case *syntax.Table:
		return "{}"
	}
	return "nil"
}

// commentAbove returns the comment lines right above the line of a place, as an editor shows them.
func commentAbove(source string, place int) string {
	lineStart := func(at int) int { return strings.LastIndexByte(source[:at], '\n') + 1 }
	end := lineStart(place)
	start := end
	for start > 0 && strings.HasPrefix(strings.TrimSpace(source[lineStart(start-1):start]), "--") {
		start = lineStart(start - 1)
	}
	var b strings.Builder
	for line := range strings.Lines(source[start:end]) {
		b.WriteString("---" + strings.TrimPrefix(strings.TrimLeft(strings.TrimSpace(line), "-"), " ") + "\n")
	}
	return b.String()
}
