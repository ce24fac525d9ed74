package generate

// This file has how each language spells the inputs of a command.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripts"
)

// unitOf returns the parameter of a header that has the same type as a value. That of an enumeration is a string.
func unitOf(v scripting.TermValue) scripts.Param {
	switch v.Type {
	case "integer", "int64":
		return scripts.Param{Unit: v.Type}
	case "number", "double":
		return scripts.Param{Unit: "number"}
	}
	return scripts.Param{Unit: "string"}
}

// byKind returns one of three formats, for a flag, a list or a value, with an expression in it.
func byKind(in *input, expression, flag, list, value string) string {
	switch {
	case in.values == nil:
		value = flag
	case in.list:
		value = list
	}
	return fmt.Sprintf(value, expression)
}

func goDialect() dialect {
	name := func(in *input) string { return goName(in.name) }
	field := func(in *input) string { return "a." + name(in) }
	return dialect{call: "w.%s(%s)", begin: "if %s {", otherwise: "} else {", end: "}", or: " || ", yes: "true", no: "false",
		name: name, field: field,
		given: func(in *input) string { return byKind(in, field(in), "%s", "len(%s) > 0", "%s != nil") },
		loop: func(in *input) string {
			return fmt.Sprintf("for _, v := range each(w, %s, %s) {", quoted(name(in)), field(in))
		},
		element: func(in *input, column int) string {
			if len(in.values) == 1 {
				return "v"
			}
			return "v." + goName(in.columns()[column])
		},
	}
}

// goRow returns the type of an element of a list of rows.
func goRow(c Command, in *input) string { return goName(c.Name) + "Args" + goName(in.name) + "Row" }

// goInputNames returns the types that goInputs declares.
func goInputNames(c Command) (names []string) {
	for _, in := range c.layout().inputs {
		if len(in.values) > 1 {
			names = append(names, goRow(c, in))
		}
	}
	return append(names, goName(c.Name)+"Args")
}

// goInputs returns the type of a command's inputs, and those of its rows.
func goInputs(c Command) string {
	var own, rows strings.Builder
	name := goName(c.Name) + "Args"
	for _, in := range c.layout().inputs {
		kind := "bool"
		if len(in.values) == 1 {
			kind = goType(unitOf(in.values[0]))
		} else if len(in.values) > 1 {
			kind = goRow(c, in)
			fmt.Fprintf(&rows, "\n// %s is one of %s's %s.\ntype %[1]s struct {\n", kind, name, goName(in.name))
			for i, column := range in.columns() {
				fmt.Fprintf(&rows, "%s %s\n", goName(column), goType(unitOf(in.values[i])))
			}
			rows.WriteString("}\n")
		}
		if in.list {
			kind = "[]" + kind
		} else if in.optional && in.values != nil {
			kind = "*" + kind
		}
		if in.text != "" {
			kind += " // " + in.text
		}
		fmt.Fprintf(&own, "%s %s\n", goName(in.name), kind)
	}
	if own.Len() == 0 {
		return ""
	}
	return fmt.Sprintf("// %s are the arguments of %s.\ntype %[1]s struct {\n%[3]s}\n%s", name, goName(c.Name), own.String(), rows.String())
}

func tsInputName(in *input) string { return tsField(in.name, in.optional) }

func tsDialect() dialect {
	field := func(in *input) string { return "o." + tsInputName(in) }
	return dialect{indent: "    ", step: "  ", call: "w.%s(%s);", begin: "if (%s) {", otherwise: "} else {", end: "}", or: " || ",
		yes: "true", no: "false", name: tsInputName, field: field,
		given: func(in *input) string { return byKind(in, field(in), "%s", "%s?.length", "%s != null") },
		loop: func(in *input) string {
			return fmt.Sprintf("for (const v of w.each(%s, %s)) {", quoted(tsInputName(in)), field(in))
		},
		element: func(in *input, column int) string {
			if len(in.values) == 1 {
				return "v"
			}
			return "v." + camel(in.columns()[column])
		},
	}
}

func tsValueType(v scripting.TermValue) string {
	if v.Words != nil {
		return joinQuoted(v.Words, " | ")
	}
	return tsArgument(unitOf(v))
}

// tsInputs returns the parameter of a command's method. A call may leave it out if all its members are optional.
func tsInputs(c Command) string {
	var b strings.Builder
	inputs := c.layout().inputs
	for _, in := range inputs {
		kind, mark := "boolean", ""
		if len(in.values) == 1 {
			kind = tsValueType(in.values[0])
		} else if len(in.values) > 1 {
			var members []string
			for i, column := range in.columns() {
				members = append(members, camel(column)+": "+tsValueType(in.values[i]))
			}
			kind = "{ " + strings.Join(members, "; ") + " }"
		}
		if in.list {
			kind = "readonly " + array(kind)
		}
		if in.optional {
			mark = "?"
		}
		if in.text != "" {
			fmt.Fprintf(&b, "    /** %s */\n", in.text)
		}
		fmt.Fprintf(&b, "    %s%s: %s;\n", tsInputName(in), mark, kind)
	}
	switch {
	case len(inputs) == 0:
		return ""
	case slices.ContainsFunc(inputs, func(in *input) bool { return !in.optional }):
		return "o: {\n" + b.String() + "  }"
	}
	return "o: {\n" + b.String() + "  } = {}"
}

// pyDialect uses only variables that begin with _, as no input does.
func pyDialect() dialect {
	name := func(in *input) string { return pyArgument(in.name) }
	return dialect{indent: "        ", step: "    ", call: "_w.%s(%s)", begin: "if %s:", otherwise: "else:", or: " or ",
		yes: "True", no: "False", name: name, field: name,
		given: func(in *input) string { return byKind(in, name(in), "%s", "_w.has(%s)", "%s is not None") },
		loop: func(in *input) string {
			return fmt.Sprintf("for _v in _w.each(%s, %s, %d):", quoted(name(in)), name(in), len(in.values))
		},
		element: func(in *input, column int) string {
			if len(in.values) == 1 {
				return "_v"
			}
			return fmt.Sprintf("_v[%d]", column)
		},
	}
}

// pyInputs returns the keyword arguments of a command's method.
func pyInputs(c Command) string {
	var b strings.Builder
	for _, in := range c.layout().inputs {
		var kinds []string
		for _, v := range in.values {
			if v.Words != nil {
				kinds = append(kinds, "Literal["+quotedList(v.Words)+"]")
			} else {
				kinds = append(kinds, pyType(unitOf(v)))
			}
		}
		kind := strings.Join(kinds, ", ")
		if len(kinds) > 1 {
			kind = "tuple[" + kind + "]"
		}
		if in.list {
			kind = "Sequence[" + kind + "]"
		}
		if in.optional {
			kind = byKind(in, kind, "%sbool = False", "%s = ()", "%s | None = None")
		}
		fmt.Fprintf(&b, ", %s: %s", pyArgument(in.name), kind)
	}
	if b.Len() == 0 {
		return ""
	}
	return ", *" + b.String()
}

// pyInputTexts returns what a header says about the inputs, as paragraphs of a docstring.
func pyInputTexts(c Command) (text string) {
	for _, in := range c.layout().inputs {
		if in.text != "" {
			text += "\n\n        " + pyArgument(in.name) + ": " + in.text + "."
		}
	}
	return text
}
