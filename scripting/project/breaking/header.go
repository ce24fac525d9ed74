package breaking

// This file compares two headers of a function. Callers pass and read values by position, and only a name tells what a position
// means. So a new name counts as a different value.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/scripts"
)

func compareHeaders(old, now *scripts.Header) []string {
	switch {
	case old == nil || len(old.Problems) > 0 || len(old.Keys)+len(old.Args)+len(old.Reply.Values) == 0:
		return nil // it promised nothing
	case now == nil:
		return []string{"the header was removed, so its keys, arguments and reply cannot be compared"}
	case len(now.Problems) > 0:
		return []string{"the header is no longer valid: line " + now.Problems[0].Error()}
	}
	return slices.Concat(compareInputs("key", old.Keys, now.Keys), compareInputs("argument", old.Args, now.Args),
		compareReplies(old.Reply, now.Reply))
}

// compareLists reports the parameters that were removed, moved or replaced. It asks compare about those that kept their place.
func compareLists(kind string, old, now []scripts.Param, compare func(old, now scripts.Param) []string) (changes []string) {
	for i, p := range old {
		var found []string
		switch at := position(now, p); {
		case at == i:
			found = compare(p, now[i])
		case at >= 0:
			found = []string{fmt.Sprintf("moved from position %d to %d", i+1, at+1)}
		case i < len(now) && position(old, now[i]) < 0:
			found = []string{"was renamed or replaced by " + name(now[i])}
		default:
			found = []string{"was removed"}
		}
		for _, text := range found {
			changes = append(changes, kind+" "+name(p)+" "+text)
		}
	}
	for _, p := range added(old, now) {
		if p.Group != "" && len(old) > 0 && old[len(old)-1].Group == p.Group {
			changes = append(changes, kind+" "+name(p)+" is new, and changes the length of each row")
		}
	}
	return changes
}

func position(list []scripts.Param, p scripts.Param) int {
	return slices.IndexFunc(list, func(other scripts.Param) bool { return name(other) == name(p) })
}

// added returns the new parameters, except those that replace an old one.
func added(old, now []scripts.Param) (list []scripts.Param) {
	for i, p := range now {
		if position(old, p) < 0 && (i >= len(old) || position(now, old[i]) >= 0) {
			list = append(list, p)
		}
	}
	return list
}

func name(p scripts.Param) string {
	if p.Group != "" {
		return p.Group + "[]." + p.Name
	}
	return p.Name
}

func compareInputs(kind string, old, now []scripts.Param) []string {
	changes := compareLists(kind, old, now, compareInput)
	for _, p := range added(old, now) {
		inOldRow := p.Group != "" && len(old) > 0 && old[len(old)-1].Group == p.Group // compareLists has reported it
		if !p.Optional && !inOldRow {
			changes = append(changes, kind+" "+name(p)+" is new and required")
		}
	}
	return changes
}

func compareInput(old, now scripts.Param) (changes []string) {
	if !includes(now.Unit, old.Unit) {
		changes = append(changes, typeChange(old, now))
	}
	switch {
	case old.Optional && !now.Optional:
		changes = append(changes, "is now required")
	case old.Default != "" && now.Default == "":
		changes = append(changes, "lost its default, "+old.Default)
	case old.Default != "" && now.Default != old.Default:
		changes = append(changes, "changed its default from "+old.Default+" to "+now.Default)
	}
	if old.Template != "" && now.Template == "" {
		changes = append(changes, "lost its template, "+old.Template)
	} else if old.Template != "" && now.Template != old.Template {
		changes = append(changes, "changed its template from "+old.Template+" to "+now.Template)
	}
	if now.Caller && !old.Caller {
		changes = append(changes, "must now be the caller's user name")
	}
	if old.Repeated && !now.Repeated {
		changes = append(changes, "no longer takes several values")
	}
	return changes
}

func compareReplies(old, now scripts.Reply) (changes []string) {
	if len(old.Values) == 0 {
		return nil
	}
	// In a reply of one value, "@reply nil" and "[name]" mean the same.
	wasNil := old.Nil != "" || old.Single() && old.Values[0].Optional
	if now.Nil != "" && !wasNil {
		changes = append(changes, "the reply can now be nil")
	}
	switch {
	case len(now.Values) == 0:
	case old.Single() && !now.Single():
		changes = append(changes, "the reply changed from one value to an array")
	case !old.Single() && now.Single():
		changes = append(changes, "the reply changed from an array to one value")
	}
	return append(changes, compareLists("reply value", old.Values, now.Values, func(before, after scripts.Param) (found []string) {
		// Generated clients pass an unknown word on, but fail on an unknown number.
		if !includes(before.Unit, after.Unit) && (!isWords(before.Unit) || !isWords(after.Unit)) {
			found = append(found, typeChange(before, after))
		}
		if after.Optional && !before.Optional && (!old.Single() || !wasNil) {
			found = append(found, "can now be nil")
		}
		if before.Repeated && !after.Repeated {
			found = append(found, "no longer repeats")
		} else if after.Repeated && !before.Repeated && !old.Single() {
			found = append(found, "now repeats")
		}
		return found
	})...)
}

func typeChange(old, now scripts.Param) string {
	return fmt.Sprintf("changed its type from (%s) to (%s)", old.Unit, now.Unit)
}

// includes reports whether every value of the type narrow is also one of wide, with the same meaning.
func includes(wide, narrow string) bool {
	switch wide {
	case narrow, "any":
		return true
	case "integer":
		return narrow == "count"
	case "number", "int64":
		return narrow == "count" || narrow == "integer"
	case "string":
		return isWords(narrow)
	}
	choices := strings.Split(wide, "|")
	return strings.Contains(narrow, "|") &&
		!slices.ContainsFunc(strings.Split(narrow, "|"), func(c string) bool { return !slices.Contains(choices, c) })
}

// isWords reports whether a type is an enumeration such as asc|desc.
func isWords(unit string) bool { return strings.Contains(unit, "|") && !strings.Contains(unit, "=") }
