package generate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/template"

	"github.com/evald/evald/scripts"
)

func golang() template.FuncMap {
	return template.FuncMap{"types": goTypes, "reply": goReply, "read": goRead, "name": goName, "class": goClass,
		"key": goKey, "withPrefix": goWithPrefix, "inputTypes": goInputs,
		"to": func(list string, f scripts.Pattern, params []scripts.Param) any {
			return struct {
				To       string
				Function scripts.Pattern
				Params   []scripts.Param
			}{list, f, params}
		}}
}

// goWithPrefix names the method that sets the prefix. It gives way to a function with_prefix.
func goWithPrefix(lib Library) string {
	if slices.ContainsFunc(lib.Functions, func(f scripts.Pattern) bool { return goName(f.Name) == "WithPrefix" }) {
		return "WithPrefix_"
	}
	return "WithPrefix"
}

func goNaming() naming {
	return naming{
		library: func(name string) []string { return []string{goClass(name), "New" + goClass(name)} },
		function: func(f scripts.Pattern) (names []string) {
			for line := range strings.Lines(goTypes(f)) {
				if strings.HasPrefix(line, "type ") {
					names = append(names, strings.Fields(line)[1])
				}
			}
			return names
		},
		command: goInputNames, method: goName, input: goName, output: goName, joinsGroups: true,
		failure: func(code string) string { return "Err" + code }, reserved: goReserved,
	}
}

// goReserved are the names that the template exports.
const goReserved = "ErrUnknownOutcome UnknownOutcomeError WithCallID"

func goClass(name string) string { return className(goCase(name), goReserved) }

func goName(name string) string { return goCase(identifier(name)) }

// goCase writes a name as Go does: max_until as MaxUntil, id as ID.
func goCase(name string) string {
	s := pascal(name)
	for _, initialism := range []string{"Id", "Ttl", "Sid"} {
		if rest, ok := strings.CutSuffix(s, initialism); ok {
			s = rest + strings.ToUpper(initialism)
		}
	}
	return s
}

func goType(p scripts.Param) string {
	switch p.Unit {
	case "bool":
		return "bool"
	case "ms", "us", "s":
		return "time.Duration"
	case "count", "integer", "int64":
		return "int64"
	case "number":
		return "float64"
	}
	return "string"
}

// goMember returns the line of a struct for a parameter. What may be absent is a pointer.
func goMember(p scripts.Param, reply bool) string {
	kind := goType(p)
	if p.Optional && (reply || !p.Repeated && p.Group == "") { // of repeated arguments it says that there may be none
		kind = "*" + kind
	}
	if p.Repeated {
		kind = "[]" + kind
	}
	text := cmp.Or(p.Text, p.Name)
	if list := words(p.Unit); list != nil {
		text = strings.Join(list, ", ") + ": " + text
	}
	if p.Default != "" {
		text += "; default " + p.Default
	}
	return fmt.Sprintf("%s %s // %s\n", goName(p.Name), kind, text)
}

// goStruct returns the type with these members, and that of its rows if they have a group.
func goStruct(name string, lists ...[]scripts.Param) string {
	var rows, own strings.Builder
	reply := strings.HasSuffix(name, "Reply")
	params, seen := slices.Concat(lists...), map[string]bool{}
	for _, p := range params {
		if p.Group == "" {
			own.WriteString(goMember(p, reply))
		}
		if p.Group == "" || seen[p.Group] {
			continue
		}
		seen[p.Group] = true
		var row strings.Builder
		for _, q := range params {
			if q.Group == p.Group {
				row.WriteString(goMember(q, reply))
			}
		}
		group, kind := goName(p.Group), name+"Row"
		if rows.Len() > 0 { // the keys have a group too
			kind = name + group + "Row"
		}
		fmt.Fprintf(&own, "%s []%s\n", group, kind)
		fmt.Fprintf(&rows, "\n// %s is one of %s's %s.\ntype %s struct {\n%s}\n", kind, name, group, kind, row.String())
	}
	return fmt.Sprintf("type %s struct {\n%s}\n%s", name, own.String(), rows.String())
}

// goTypes returns the types of a call's arguments and reply.
func goTypes(p scripts.Pattern) string {
	var b strings.Builder
	name := goName(p.Name)
	if takesInput(p) {
		fmt.Fprintf(&b, "// %sArgs are the keys and arguments of %s.\n%s\n", name, name, goStruct(name+"Args", p.GivenKeys(), p.Args))
	}
	if !p.Reply.Single() && len(p.Reply.Values) > 0 {
		fmt.Fprintf(&b, "// %sReply is the reply of %s.\n%s\n", name, name, goStruct(name+"Reply", p.Reply.Values))
	}
	return b.String()
}

// goSingle returns the type of a reply that is one value.
func goSingle(r scripts.Reply) string {
	if r.Values[0].Optional {
		return "*" + goType(r.Values[0])
	}
	return goType(r.Values[0])
}

func goReply(p scripts.Pattern) string {
	if p.Reply.Single() {
		return goSingle(p.Reply)
	}
	return "*" + goName(p.Name) + "Reply"
}

// goRead returns the expression that reads a value from r.
func goRead(p scripts.Param) string {
	read := map[string]string{"bool": "r.bool()", "ms": "r.time(time.Millisecond)", "us": "r.time(time.Microsecond)", "s": "r.time(time.Second)",
		"count": "r.int()", "integer": "r.int()", "int64": "r.int()", "number": "r.float()"}[p.Unit]
	if read == "" {
		read = "r.text()"
	}
	if outcomes(p.Unit) {
		read = fmt.Sprintf("r.word(%q)", p.Unit)
	}
	if p.Optional {
		return "orNil(r, func() " + goType(p) + " { return " + read + " })"
	}
	return read
}
