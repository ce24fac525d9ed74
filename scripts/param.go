package scripts

// This file has keys, arguments and the values of a reply, which a header describes in the same way:
// name (unit) text.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Param is one key, argument or value of a reply.
type Param struct {
	Name     string
	Unit     string // type of a key, unit of an argument or value, or the alternatives "a|b" or "1=a|0=b"
	Text     string
	Optional bool   // a key or argument may be left out, a value may be nil
	Default  string // of an optional argument, "" if it has none
	Repeated bool   // it takes the rest
	Group    string // rows in rows[].rank: the parameters of a group repeat together, and take the rest
	Template string // of a key that callers build from the arguments, such as hold:{<show>}:<seat>; see Pattern.BuildKeys
	Caller   bool   // the argument has the type (caller): it is the calling user's name, and Unit is "string"
}

// String returns the name as headers have it, without a default: ttl, [ttl], ttl..., [ttl...] or rows[].rank.
func (p Param) String() string {
	s := p.Name
	if p.Repeated {
		s += "..."
	}
	if p.Optional {
		s = "[" + s + "]"
	}
	if p.Group != "" {
		s = p.Group + "[]." + s
	}
	return s
}

// Usage returns the names of parameters as usage lines show them. A group is shown as Redis does it: field value
// [field value ...].
func Usage(params []Param) string {
	var words []string
	for i, p := range params {
		if p.Group == "" {
			words = append(words, p.String())
			continue
		}
		var row []string
		for _, p := range params[i:] {
			row = append(row, p.Name)
		}
		names := strings.Join(row, " ")
		if !p.Optional {
			words = append(words, names)
		}
		words = append(words, "["+names+" ...]")
		break
	}
	return strings.Join(words, " ")
}

// At returns the parameter that argument i of a call is, or element i of a reply, and its row if it repeats. ok is
// false if there are not so many.
func At(params []Param, i int) (p Param, row int, ok bool) {
	fixed := slices.IndexFunc(params, func(p Param) bool { return p.Repeated || p.Group != "" })
	if fixed < 0 {
		fixed = len(params)
	}
	if i < fixed {
		return params[i], 0, true
	}
	repeated := params[fixed:]
	if len(repeated) == 0 {
		return Param{}, 0, false
	}
	return repeated[(i-fixed)%len(repeated)], (i - fixed) / len(repeated), true
}

var (
	paramRE   = regexp.MustCompile(`^(\S+) +\(([^()]+)\)(?: +(.*))?$`)
	groupRE   = regexp.MustCompile(`^([A-Za-z]\w*)\[\]\.(.*)$`)
	nameForm  = regexp.MustCompile(`^(\[?)([A-Za-z]\w*)(\.\.\.)?(?:=([\w.:+-]+))?(\]?)$`)
	choiceRE  = regexp.MustCompile(`^[\w-]+(\|[\w-]+)+$`)
	outcomeRE = regexp.MustCompile(`^-?[0-9]+=\w+(\|-?[0-9]+=\w+)+$`)
)

func keyTypes() []string {
	return []string{"any", "channel", "hash", "json", "list", "set", "stream", "string", "zset"}
}

func argUnits() []string {
	return []string{"bool", "count", "int64", "integer", "ms", "number", "s", "string", "us"}
}

// appendParam reads "name (unit) text", and checks it against the parameters before it. The unit is one of units, or
// a choice.
func appendParam(params []Param, line string, units []string, choice func(unit string) bool) ([]Param, error) {
	p, err := parseParam(line)
	if err != nil {
		return nil, err
	}
	if unit := map[string]string{"boolean": "bool", "int": "integer", "float": "number"}[p.Unit]; slices.Contains(units, unit) {
		p.Unit = unit
	}
	if wire := map[string]string{"true": "1", "false": "0"}[p.Default]; p.Unit == "bool" && wire != "" {
		p.Default = wire
	}
	if !slices.Contains(units, p.Unit) && !choice(p.Unit) {
		return nil, fmt.Errorf("unknown unit (%s), want one of %v", p.Unit, units)
	}
	if p.Group != "" && p.Repeated {
		return nil, fmt.Errorf("a parameter of a group repeats already")
	}
	for _, before := range params {
		switch {
		case before.Name == p.Name && before.Group == p.Group:
			return nil, fmt.Errorf("duplicate name")
		case before.Repeated || before.Group != "" && before.Group != p.Group:
			return nil, fmt.Errorf("follows %s, which is variadic", before)
		}
	}
	return append(params, p), nil
}

func parseParam(line string) (Param, error) {
	wrong := fmt.Errorf("want name (unit) text, where name may be [name], [name=default], name..., [name...] or group[].name")
	m := paramRE.FindStringSubmatch(line)
	if m == nil {
		return Param{}, wrong
	}
	p, name := Param{Unit: m[2], Text: m[3]}, m[1]
	if g := groupRE.FindStringSubmatch(name); g != nil {
		p.Group, name = g[1], g[2]
	}
	n := nameForm.FindStringSubmatch(name)
	if n == nil || (n[1] == "[") != (n[5] == "]") || n[4] != "" && n[1] == "" {
		return Param{}, wrong
	}
	p.Name, p.Repeated, p.Default, p.Optional = n[2], n[3] != "", n[4], n[1] != ""
	return p, nil
}
