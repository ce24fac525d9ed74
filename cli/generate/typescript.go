package generate

import (
	"fmt"
	"strings"
	"text/template"

	"github.com/evald/evald/scripts"
)

func typescript() template.FuncMap {
	return template.FuncMap{
		"input": tsInput, "reply": tsReply, "read": tsRead, "list": tsList, "row": tsRow, "source": tsSource,
		"class": tsClass, "method": tsMethod, "parameter": tsInputs,
	}
}

func tsNaming() naming {
	return naming{
		library:  func(name string) []string { return []string{tsClass(name)} },
		function: func(scripts.Pattern) []string { return nil },
		command:  func(Command) []string { return nil },
		method:   tsMethod, input: camel, output: camel,
		failure:  func(code string) string { return code + "Error" },
		reserved: "AggregateError EvalError RangeError ReferenceError SyntaxError TypeError UnknownOutcomeError",
	}
}

// tsClass avoids the names that the template uses.
func tsClass(name string) string {
	return className(pascal(name),
		"Array Call Infinity JSON Number Object Promise Reader Record String TypeError UnknownOutcomeError Value")
}

func tsMethod(name string) string {
	name = identifier(name)
	if among(camel(name), "call constructor") {
		return camel(name) + "_"
	}
	return camel(name)
}

// tsField returns the member for a parameter or a group. One that may be left out avoids the names that every object inherits.
func tsField(name string, optional bool) string {
	name = camel(name)
	if optional && among(name, "constructor hasOwnProperty isPrototypeOf propertyIsEnumerable toLocaleString toString valueOf") {
		return name + "_"
	}
	return name
}

// tsType returns the type of one value.
func tsType(p scripts.Param) string {
	if list := words(p.Unit); list != nil {
		return "'" + strings.Join(list, "' | '") + "'"
	}
	switch p.Unit {
	case "bool":
		return "boolean"
	case "ms", "us", "s", "count", "integer", "number":
		return "number"
	case "int64":
		return "bigint"
	}
	return "string" // of arguments, and the names of keys
}

// tsArgument returns the type of one key or argument.
func tsArgument(p scripts.Param) string {
	if p.Unit == "int64" {
		return "bigint | number"
	}
	return tsType(p)
}

// tsEncoder returns the function that gives the text of a key or argument.
func tsEncoder(p scripts.Param) string {
	switch p.Unit {
	case "ms", "us", "s":
		return "durationText"
	case "number":
		return "floatText"
	case "int64":
		return "int64Text"
	}
	return "text"
}

// tsInput returns the members of the object that a call takes.
func tsInput(p scripts.Pattern) string {
	var b strings.Builder
	member := func(indent string, q scripts.Param, kind string, optional bool) {
		mark := ""
		if optional {
			mark = "?"
		}
		fmt.Fprintf(&b, "%s/** %s */\n%s%s%s: %s;\n", indent, comment(q), indent, tsField(q.Name, optional), mark, kind)
	}
	for _, list := range [][]scripts.Param{p.GivenKeys(), p.Args} {
		for _, q := range list {
			kind := tsArgument(q)
			if q.Repeated {
				kind = "readonly " + array(kind)
			}
			if q.Group == "" {
				member("    ", q, kind, q.Optional)
			}
		}
		if group := split(list).rest; len(group) > 0 && group[0].Group != "" {
			mark := ""
			if group[0].Optional {
				mark = "?"
			}
			fmt.Fprintf(&b, "    %s%s: readonly {\n", tsField(group[0].Group, group[0].Optional), mark)
			for _, q := range group {
				member("      ", q, tsArgument(q), false)
			}
			b.WriteString("    }[];\n")
		}
	}
	return b.String()
}

func array(kind string) string {
	if strings.Contains(kind, " ") {
		return "(" + kind + ")[]"
	}
	return kind + "[]"
}

// tsReply returns the type of a reply.
func tsReply(r scripts.Reply) string {
	null := ""
	if r.Nil != "" {
		null = " | null"
	}
	value := func(p scripts.Param) string {
		if p.Optional {
			return tsType(p) + " | null"
		}
		return tsType(p)
	}
	if r.Single() {
		return value(r.Values[0]) + null
	}
	var b strings.Builder
	b.WriteString("{\n")
	for i, p := range r.Values {
		indent, kind := "    ", value(p)
		switch {
		case p.Repeated:
			kind = array(kind)
		case p.Group != "" && r.Values[max(0, i-1)].Group == "", p.Group != "" && i == 0:
			fmt.Fprintf(&b, "    %s: {\n", camel(p.Group))
			fallthrough
		case p.Group != "":
			indent = "      "
		}
		fmt.Fprintf(&b, "%s/** %s */\n%s%s: %s;\n", indent, comment(p), indent, camel(p.Name), kind)
	}
	if r.Values[len(r.Values)-1].Group != "" {
		b.WriteString("    }[];\n")
	}
	return b.String() + "  }" + null
}

// tsRead returns the expression that reads a value from r.
func tsRead(p scripts.Param) string {
	read := ""
	switch list := words(p.Unit); {
	case outcomes(p.Unit):
		read = "r.word({ '" + strings.NewReplacer("=", "': '", "|", "', '").Replace(p.Unit) + "' } as const)"
	case list != nil:
		read = "r.text() as " + tsType(p)
	case p.Unit == "bool":
		read = "r.bool()"
	case p.Unit == "string":
		read = "r.text()"
	case p.Unit == "number":
		read = "r.number()"
	case p.Unit == "int64":
		read = "r.int64()"
	default:
		read = "r.integer()"
	}
	if p.Optional {
		return "r.nil() ? null : " + read
	}
	return read
}

// tsList returns the expression for the keys or the arguments of a call.
func tsList(f scripts.Pattern, params []scripts.Param) string {
	var words, options []string
	p := split(params)
	for _, q := range p.plain {
		if q.Template != "" {
			words = append(words, tsKey(f, q))
		} else {
			words = append(words, tsEncoder(q)+"(o."+camel(q.Name)+")")
		}
	}
	for _, q := range p.optional {
		name := tsField(q.Name, true)
		value := "o." + name
		if encoder := tsEncoder(q); encoder != "text" {
			value += " == null ? undefined : " + encoder + "(" + value + ")"
		}
		option := "['" + name + "', " + value
		if q.Default != "" {
			option += ", '" + q.Default + "'"
		}
		options = append(options, option+"]")
	}
	if len(options) > 0 {
		words = append(words, "...upTo(["+strings.Join(options, ", ")+"])")
	}
	if len(p.rest) > 0 {
		words = append(words, tsRest(p.rest))
	}
	return "[" + strings.Join(words, ", ") + "]"
}

// tsRest returns the expression for what repeats to the end of a call.
func tsRest(rest []scripts.Param) string {
	first := rest[0]
	name, each := tsField(first.Name, first.Optional), "map("+tsEncoder(first)+")"
	if first.Group != "" {
		var row []string
		for _, q := range rest {
			row = append(row, tsEncoder(q)+"(row."+camel(q.Name)+")")
		}
		name, each = tsField(first.Group, first.Optional), "flatMap((row) => ["+strings.Join(row, ", ")+"])"
	}
	if first.Optional {
		return "...(o." + name + " ?? [])." + each
	}
	return "...o." + name + "." + each
}

// tsRow returns the members of the object for one row of a reply.
func tsRow(group []scripts.Param) string {
	var row []string
	for _, p := range group {
		row = append(row, camel(p.Name)+": "+tsRead(p))
	}
	return strings.Join(row, ", ")
}

// tsSource writes a library's source as a template literal.
func tsSource(s string) string {
	return "`" + strings.NewReplacer("\\", "\\\\", "`", "\\`", "${", "\\${").Replace(s) + "`"
}
