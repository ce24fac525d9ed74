package scripts

// This file orders the keys and arguments of a call whose caller gives them by name.

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// BuildCall returns the keys and arguments of a call from values by name. A repeated parameter has several values. So has a
// member of a group, whose name is rows.member. A bool may be true or false. Keys are completed as by [Pattern.BuildKeys].
func (p Pattern) BuildCall(prefix string, values map[string][]string) (keys, args []string, err error) {
	var names []string
	for _, param := range slices.Concat(p.GivenKeys(), p.Args) {
		if slices.Contains(names, param.callName()) {
			return nil, nil, fmt.Errorf("%s has a key and an argument named %s: pass them by position", p.Name, param.callName())
		}
		names = append(names, param.callName())
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if !slices.Contains(names, name) {
			return nil, nil, fmt.Errorf("%s takes no %q; it takes [%s]", p.Name, name, strings.Join(names, " "))
		}
	}
	given, err := byPosition(p.GivenKeys(), values)
	if err == nil {
		args, err = byPosition(p.Args, values)
	}
	if err == nil {
		keys, err = p.BuildKeys(prefix, given, args)
	}
	return keys, args, err
}

func (p Param) callName() string {
	if p.Group != "" {
		return p.Group + "." + p.Name
	}
	return p.Name
}

// byPosition returns the values of params in their order. Defaults fill the gaps before the last value.
func byPosition(params []Param, values map[string][]string) (words []string, err error) {
	for i, p := range params {
		list := values[p.callName()]
		later := slices.ContainsFunc(params[i+1:], func(q Param) bool { return len(values[q.callName()]) > 0 })
		switch {
		case len(list) == 0 && p.Optional && !later:
			return words, nil
		case len(list) == 0 && (p.Default == "" || p.Group != ""):
			return nil, fmt.Errorf("%s is missing", p.callName())
		case p.Group != "":
			return appendRows(words, params[i:], values)
		case len(list) == 0:
			list = []string{p.Default}
		case len(list) > 1 && !p.Repeated:
			return nil, fmt.Errorf("%s takes one value, got %d", p.Name, len(list))
		}
		for _, value := range list {
			words = append(words, p.wire(value))
		}
	}
	return words, nil
}

func appendRows(words []string, group []Param, values map[string][]string) ([]string, error) {
	rows := len(values[group[0].callName()])
	for _, p := range group {
		if n := len(values[p.callName()]); n != rows {
			return nil, fmt.Errorf("%s has %d values, and %s has %d", group[0].callName(), rows, p.callName(), n)
		}
	}
	for row := range rows {
		for _, p := range group {
			words = append(words, p.wire(values[p.callName()][row]))
		}
	}
	return words, nil
}

func (p Param) wire(value string) string {
	if wire := map[string]string{"true": "1", "false": "0"}[value]; p.Unit == "bool" && wire != "" {
		return wire
	}
	return value
}
