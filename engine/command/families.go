package command

import "slices"

// Families returns the data commands, family by family, as NewTable takes them. Connection, server and
// scripting commands are declared in packages of their own.
func Families() [][]Spec {
	return [][]Spec{Strings(), Generic(), Hashes(), Lists(), Sets(), SortedSets(), Bitmaps(), HyperLogLogs(),
		Geo(), Streams()}
}

// Family joins the lists of a family's declarations. It gives each command the family's group, unless the
// command declares another.
func Family(group Group, lists ...[]Spec) []Spec {
	all := slices.Concat(lists...)
	setGroup(all, group)
	return all
}

func setGroup(specs []Spec, group Group) {
	for i := range specs {
		if specs[i].Group == "" {
			specs[i].Group = group
		}
		setGroup(specs[i].Sub, specs[i].Group)
	}
}
