package generate

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"text/template"

	"github.com/evald/evald/scripts"
)

func python(libs []Library) template.FuncMap {
	m := newPyModule(libs)
	return template.FuncMap{"signature": pySignature, "tuples": m.tuples, "reply": m.reply, "read": m.readAll,
		"list": pyList, "source": pySource, "class": pyClass, "method": pyName, "inClass": pyInClass(libs),
		"parameters": pyInputs, "inputTexts": pyInputTexts,
		"methodOf": func(lib Library, c Command, async bool) any {
			return struct {
				Library Library
				Command
				Async bool
			}{lib, c, async}
		}}
}

var pyToken = regexp.MustCompile(`"[^"]*"|\w+:?`)

// pyQualified changes annotations so that type checkers do not take a member of the class, such as list, for the built-in type.
func pyQualified(annotations string, members map[string]bool) string {
	return pyToken.ReplaceAllStringFunc(annotations, func(token string) string {
		if members[token] && among(token, "bool float int list str tuple") {
			return "builtins." + token
		}
		return token
	})
}

// pyInClass returns pyQualified for the methods of a library.
func pyInClass(libs []Library) func(Library, string) string {
	methods := map[string]map[string]bool{}
	for _, lib := range libs {
		methods[lib.Name] = map[string]bool{}
		for _, f := range lib.calls() {
			methods[lib.Name][f.Name] = true
		}
	}
	return func(lib Library, annotations string) string { return pyQualified(annotations, methods[lib.Name]) }
}

// pyModule has the classes of the libraries in one generated module. They share a namespace with those of replies.
type pyModule map[string]bool

func newPyModule(libs []Library) pyModule {
	m := pyModule{}
	for _, lib := range libs {
		m[pyClass(lib.Name)] = true
	}
	return m
}

func (m pyModule) naming() naming {
	return naming{
		library: func(name string) []string { return []string{pyClass(name), "Async" + pyClass(name)} },
		function: func(f scripts.Pattern) []string {
			names := []string{"_read_" + f.Name}
			if !f.Reply.Single() && len(f.Reply.Values) > 0 {
				names = append(names, m.tuple(f.Name))
			}
			if hasGroup(f.Reply.Values) {
				names = append(names, m.tuple(f.Name)+"Row")
			}
			return names
		},
		command: func(Command) []string { return nil },
		method:  pyName, input: pyArgument, output: pyName,
		failure: func(code string) string { return code + "Error" }, reserved: pyReserved + " " + pyErrors,
	}
}

const (
	pyKeywords = "and as assert async await break class continue def del elif else except finally for from global if " +
		"import in is lambda nonlocal not or pass raise return try while with yield False None True"
	// pyReserved are the capitalized names of Python and of the template.
	pyReserved = "Any Callable False Iterable Literal NamedTuple None Sequence True TypeError TypeVar ValueError " +
		"AsyncEvaldSender EvaldSender Exception RuntimeError UnknownOutcomeError"
	// pyErrors are the built-in exceptions that the class of an error code could hide.
	pyErrors = "ArithmeticError AssertionError AttributeError BrokenPipeError BufferError ChildProcessError " +
		"ConnectionAbortedError ConnectionError ConnectionRefusedError ConnectionResetError EnvironmentError FileExistsError " +
		"FileNotFoundError FloatingPointError ImportError IndentationError IndexError InterruptedError IsADirectoryError " +
		"KeyError LookupError MemoryError ModuleNotFoundError NameError NotADirectoryError NotImplementedError OverflowError " +
		"PermissionError ProcessLookupError RecursionError ReferenceError SyntaxError SystemError TabError TimeoutError " +
		"UnboundLocalError UnicodeDecodeError UnicodeEncodeError UnicodeError UnicodeTranslateError ZeroDivisionError"
)

func pyClass(name string) string { return className(pascal(name), pyReserved) }

// tuple returns the name of the class for a function's reply.
func (m pyModule) tuple(function string) string {
	name := pascal(identifier(function))
	if among(name, pyReserved) || m[name] {
		return name + "Reply"
	}
	return name
}

// pyName avoids Python's keywords.
func pyName(name string) string {
	if among(name, pyKeywords) {
		return name + "_"
	}
	return identifier(name)
}

func pyArgument(name string) string {
	if name == "self" {
		return "self_"
	}
	return pyName(name)
}

func pyType(p scripts.Param) string {
	if list := words(p.Unit); list != nil {
		return `Literal["` + strings.Join(list, `", "`) + `"]`
	}
	switch p.Unit {
	case "bool":
		return "bool"
	case "ms", "us", "s", "count", "integer", "int64":
		return "int"
	case "number":
		return "float"
	}
	return "str"
}

// pyUnit returns the microseconds in the unit of a duration, and "0" for other types.
func pyUnit(p scripts.Param) string {
	return cmp.Or(map[string]string{"us": "1", "ms": "1000", "s": "1_000_000"}[p.Unit], "0")
}

func pyInput(p scripts.Param) string {
	if pyUnit(p) != "0" {
		return "float | timedelta"
	}
	return pyType(p)
}

// pyGiven returns the expression that rounds or checks a parameter's value, as its type requires. It keeps None.
func pyGiven(p scripts.Param, value string) string {
	if unit := pyUnit(p); unit != "0" {
		return "_duration(" + value + ", " + unit + ")"
	}
	if p.Unit == "int64" {
		return "_int64(" + value + ")"
	}
	return value
}

// pyRest returns the expression for what repeats to the end of a call.
func pyRest(rest []scripts.Param) string {
	if rest[0].Group == "" {
		return "*(_text(" + pyGiven(rest[0], "v") + ") for v in _each(" + pyArgument(rest[0].Name) + "))"
	}
	var row []string
	for i, p := range rest {
		row = append(row, pyGiven(p, fmt.Sprintf("row[%d]", i)))
	}
	return fmt.Sprintf("*(_text(v) for row in _rows(%s, %d) for v in [%s])", pyArgument(rest[0].Group), len(rest), strings.Join(row, ", "))
}

// pySignature returns the keyword arguments of a call. Those without a default come first in any order of Python's
// keywords, so their order is that of the function.
func pySignature(p scripts.Pattern) string {
	var b strings.Builder
	for _, list := range [][]scripts.Param{p.GivenKeys(), p.Args} {
		for _, q := range list {
			kind := pyInput(q)
			if q.Repeated {
				kind = "Sequence[" + kind + "]"
			}
			switch {
			case q.Group != "":
			case q.Optional && q.Repeated:
				fmt.Fprintf(&b, ", %s: %s = ()", pyArgument(q.Name), kind)
			case q.Optional:
				fmt.Fprintf(&b, ", %s: %s | None = None", pyArgument(q.Name), kind)
			default:
				fmt.Fprintf(&b, ", %s: %s", pyArgument(q.Name), kind)
			}
		}
		if group := split(list).rest; len(group) > 0 && group[0].Group != "" {
			var kinds []string
			for _, q := range group {
				kinds = append(kinds, pyInput(q))
			}
			fmt.Fprintf(&b, ", %s: Iterable[tuple[%s]]", pyArgument(group[0].Group), strings.Join(kinds, ", "))
			if group[0].Optional {
				b.WriteString(" = ()")
			}
		}
	}
	return b.String()
}

func pyValue(p scripts.Param) string {
	if p.Optional {
		return pyType(p) + " | None"
	}
	return pyType(p)
}

// tuples returns the classes of a reply that is no single value: one for its rows, if it has some, and its own.
func (m pyModule) tuples(p scripts.Pattern) string {
	if p.Reply.Single() {
		return ""
	}
	var rows, own strings.Builder
	fields := map[string]bool{}
	for _, v := range p.Reply.Values {
		fields[v.Name], fields[v.Group] = true, true
	}
	for _, v := range p.Reply.Values {
		to, kind := &own, pyValue(v)
		switch {
		case v.Group != "" && rows.Len() == 0:
			fmt.Fprintf(&rows, "class %sRow(NamedTuple):\n", m.tuple(p.Name))
			fmt.Fprintf(&own, "    %s: %s[%sRow]\n", pyName(v.Group), pyQualified("list", fields), m.tuple(p.Name))
			fallthrough
		case v.Group != "":
			to = &rows
		case v.Repeated:
			kind = "list[" + kind + "]"
		}
		kind = pyQualified(kind, fields)
		if v.Name == "count" || v.Name == "index" { // so are methods of tuples called
			kind += "  # type: ignore[assignment]"
		}
		fmt.Fprintf(to, "    %s: %s\n    \"\"\"%s\"\"\"\n", pyName(v.Name), kind, comment(v))
	}
	if rows.Len() > 0 {
		rows.WriteString("\n\n")
	}
	return fmt.Sprintf("%sclass %s(NamedTuple):\n%s\n\n", rows.String(), m.tuple(p.Name), own.String())
}

func (m pyModule) reply(p scripts.Pattern) string {
	kind := m.tuple(p.Name)
	if p.Reply.Single() {
		kind = pyValue(p.Reply.Values[0])
	}
	if p.Reply.Nil != "" {
		kind += " | None"
	}
	return kind
}

// pyList returns the expression for the keys or the arguments of a call.
func pyList(f scripts.Pattern, params []scripts.Param) string {
	var words, options []string
	p := split(params)
	for _, q := range p.plain {
		if q.Template != "" {
			words = append(words, pyKey(f, q))
		} else {
			words = append(words, "_text("+pyGiven(q, pyArgument(q.Name))+")")
		}
	}
	for _, q := range p.optional {
		fallback := "None"
		if q.Default != "" {
			fallback = `"` + q.Default + `"`
		}
		options = append(options, `("`+q.Name+`", `+pyGiven(q, pyArgument(q.Name))+", "+fallback+")")
	}
	if len(options) > 0 {
		words = append(words, "*_up_to("+strings.Join(options, ", ")+")")
	}
	if len(p.rest) > 0 {
		words = append(words, pyRest(p.rest))
	}
	return "[" + strings.Join(words, ", ") + "]"
}

// readAll returns the expression that reads a reply from r.
func (m pyModule) readAll(p scripts.Pattern) string {
	if p.Reply.Single() {
		return pyRead(p.Reply.Values[0])
	}
	rest := split(p.Reply.Values).rest
	var values, row []string
	for _, v := range p.Reply.Values[:len(p.Reply.Values)-len(rest)] {
		values = append(values, pyRead(v))
	}
	for _, v := range rest {
		row = append(row, pyRead(v))
	}
	if len(rest) > 0 && rest[0].Group != "" {
		values = append(values, "r.all(lambda r: "+m.tuple(p.Name)+"Row("+strings.Join(row, ", ")+"))")
	} else if len(rest) > 0 {
		values = append(values, "r.all(lambda r: "+row[0]+")")
	}
	return m.tuple(p.Name) + "(" + strings.Join(values, ", ") + ")"
}

func pyRead(p scripts.Param) string {
	read := ""
	switch {
	case outcomes(p.Unit):
		var pairs []string
		for c := range strings.SplitSeq(p.Unit, "|") {
			sent, word, _ := strings.Cut(c, "=")
			pairs = append(pairs, fmt.Sprintf("%q: %q", sent, word))
		}
		read = "r.word({" + strings.Join(pairs, ", ") + "})"
	case words(p.Unit) != nil:
		read = "r.choice()"
	case p.Unit == "bool":
		read = "r.boolean()"
	case p.Unit == "number":
		read = "r.number()"
	case pyType(p) == "int":
		read = "r.integer()"
	default:
		read = "r.text()"
	}
	if p.Optional {
		return "None if r.nil() else " + read
	}
	return read
}

// pySource writes a library's source as a string literal of several lines.
func pySource(s string) string {
	return `"""` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\r", `\r`, "\x00", `\x00`).Replace(s) + `"""`
}
