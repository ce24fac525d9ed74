package check

// This file finds the names that nothing uses, and suggests names for misspelt ones.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/evald/evald/scripting/lua/syntax"
)

// undefined returns what to say about a global that does not exist, and whether the source has such a variable or a similar one.
func (u *unit) undefined(place int, name string) (text string, misspelt bool) {
	if u.kind == Library && (name == "KEYS" || name == "ARGV") {
		return "there is no " + name + " in a library: a function gets keys and arguments as parameters, function(keys, args)", false
	}
	if u.declared == nil {
		u.declared = map[string]*syntax.Variable{}
		for _, v := range slices.Backward(u.tree.Variables) {
			u.declared[v.Name] = v
		}
		u.allNames = slices.Concat(keysOf(u.declared), keysOf(u.globals), []string{"redis", "KEYS", "ARGV"})
	}
	if v := u.declared[name]; v != nil {
		return fmt.Sprintf("'%s' is not visible here: %s declares it local to another block, or too late", name, u.cite(v.Pos(), place)), true
	}
	best := u.suggest(name, u.allNames)
	u.meant[best] = true
	return "undefined variable '" + name + "'" + didYouMean(best), best != ""
}

// maxSuggestions is how many findings of a source get a suggestion from a list that grows with the project. Each one reads that list.
const maxSuggestions = 100

// suggest is nearest for such a list.
func (u *unit) suggest(name string, names []string) string {
	if u.suggestions++; u.suggestions > maxSuggestions {
		return ""
	}
	return nearest(name, names)
}

func (u *unit) line(place int) int {
	line, _ := slices.BinarySearch(u.lines, place+1)
	return line
}

// unused finds local variables and functions that nothing reads. A name that begins with _ says that it is not used.
func (u *unit) unused() {
	syntax.Walk(u.tree.Main, func(n syntax.Node) bool {
		d, ok := n.(*syntax.Declaration)
		if !ok {
			return !u.full()
		}
		for i, v := range d.Vars {
			if len(v.Reads) > 0 || strings.HasPrefix(v.Name, "_") || u.meant[v.Name] {
				continue
			}
			if v.Value == nil && len(d.Values) > 0 && slices.ContainsFunc(d.Vars[max(0, min(i, len(d.Values)-1)):], isRead) {
				continue // one of several results, of which others are used
			}
			text := "'%s' is never used: remove it"
			if d.Function {
				text = "the function '%s' is never used: remove it"
			} else if len(v.Writes) > 0 {
				text = "the value of '%s' is never used: remove it"
			}
			u.report(v.Pos(), "unused", fmt.Sprintf(text, v.Name))
		}
		return true
	})
}

func isRead(v *syntax.Variable) bool { return len(v.Reads) > 0 }

func keysOf[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// similar returns ": did you mean ...?" if one of the names is nearly that one.
func similar(name string, names []string) string { return didYouMean(nearest(name, names)) }

func didYouMean(name string) string {
	if name == "" {
		return ""
	}
	return ": did you mean " + name + "?"
}

// nearest returns which of the names is nearly that one, "" if none is. Of equally near ones it is the first in the alphabet.
func nearest(name string, names []string) string {
	best, distance := "", min(2, (len(name)+1)/3)+1
	for _, n := range names {
		if n == name || len(n) > len(name)+2 || len(name) > len(n)+2 {
			continue
		}
		if d := editDistance(strings.ToLower(name), strings.ToLower(n)); d < distance || d == distance && n < best {
			best, distance = n, d
		}
	}
	return best
}

// editDistance counts the letters to add, drop, change or swap with the next one to make b of a.
func editDistance(a, b string) int {
	last, row, next := make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		next[0] = i + 1
		for j := range len(b) {
			change := row[j]
			if a[i] != b[j] {
				change++
			}
			next[j+1] = min(row[j+1]+1, next[j]+1, change)
			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				next[j+1] = min(next[j+1], last[j-1]+1)
			}
		}
		last, row, next = row, next, last
	}
	return row[len(b)]
}
