package changes

// This file follows a change at the top level of a library to the functions that it affects. Loading runs that code, which proves nothing.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/scripting/lua/syntax"
)

// A holder is a top-level variable, a top-level call, or the exports of a library. The zero value stands for those of the source itself.
type holder struct {
	variable *syntax.Variable
	call     syntax.Node
	library  string
}

// A use is a holder, or one field of the table in it.
type use struct {
	holder
	field string // as Go quotes it, or one of the following
}

const (
	whole     = ""
	someField = "."          // a reader of the whole table depends on it
	result    = "()"         // of a call of the function while the library loads
	callable  = " is called" // after one of the others: it is read by the first statement of each function that is stored there
)

// Libraries compares the versions of function libraries. The zero value is ready to use.
type Libraries struct {
	exports []use // that have other values
}

// Between is like the function Between, but returns only the pieces in functions. They include those that read a top-level variable or an
// export whose value has changed, so a library must follow those that it requires. changed reports whether anything is affected.
func (l *Libraries) Between(name string, sources [2]string) (pieces [2][]Piece, changed bool) {
	if sources[0] == sources[1] && (l.exports == nil || !strings.Contains(sources[0], "require")) {
		return pieces, false
	}
	all, required := [2][]Piece{split(sources[0]), split(sources[1])}, slices.Clip(l.exports)
	for side, own := range between(all[0], all[1]) {
		affected, set := follow(all[side], own, all[1-side], required)
		for i, p := range all[side] {
			if changed = changed || affected[i]; p.InFunction && affected[i] {
				pieces[side] = append(pieces[side], p)
			}
		}
		for _, u := range set {
			if u.holder == (holder{}) {
				l.exports = append(l.exports, use{holder{library: name}, u.field})
			}
		}
	}
	return pieces, changed
}

// follow marks the changed pieces of a source, and those that read what is given, or what any marked piece sets. A piece that has only
// moved sets nothing new.
func follow(all, changed, other []Piece, given []use) (affected []bool, set []use) {
	readers, moved := map[use][]int{}, map[string]bool{}
	for i, p := range all {
		for _, u := range p.reads {
			readers[u] = append(readers[u], i)
		}
	}
	for _, p := range other {
		moved[p.code] = true
	}
	affected, set = make([]bool, len(all)), given
	for _, p := range changed {
		if affected[p.index] = true; !moved[p.code] {
			set = append(set, p.sets...)
		}
	}
	followed := make([]bool, len(all))
	for n := 0; n < len(set); n++ {
		for _, i := range readers[set[n]] {
			if !followed[i] {
				affected[i], followed[i], set = true, true, append(set, all[i].sets...)
			}
		}
		delete(readers, set[n])
	}
	return affected, set
}

// argumentOf returns the only argument of a call of redis.export or redis.require, or nil.
func argumentOf(n syntax.Node, function string) syntax.Expr {
	if statement, ok := n.(*syntax.CallStat); ok {
		n = statement.Call
	}
	if call, ok := n.(*syntax.Call); ok && len(call.Args) == 1 && strings.HasSuffix(syntax.Path(call.Func), "."+function) {
		return call.Args[0]
	}
	return nil
}

// holderOf returns the holder that an expression names.
func (s *splitter) holderOf(n syntax.Node) (holder, bool) {
	name, isName := n.(*syntax.Name)
	if isName && name.Var.Constant() {
		n = name.Var.Value
	}
	if library, ok := argumentOf(n, "require").(*syntax.String); ok {
		return holder{library: library.Value}, true
	} else if !isName || name.Var == nil || name.Var.Owner != s.main {
		return holder{}, false
	}
	return s.holderIn(name.Var), true
}

func (s *splitter) holderIn(v *syntax.Variable) holder {
	if v == s.exported {
		return holder{}
	}
	return holder{variable: v}
}

// setBy returns what a top-level statement may change.
func (s *splitter) setBy(statement syntax.Node) (sets []use) {
	var variables []*syntax.Variable
	var targets []syntax.Expr
	switch n := statement.(type) {
	case *syntax.Declaration:
		variables = n.Vars
	case *syntax.Do:
		sets = s.setIn(n.Body)
	case *syntax.Loop:
		variables, sets = n.Vars, s.setIn(n.Body)
	case *syntax.If:
		for _, b := range n.Branches {
			sets = append(sets, s.setIn(b.Body)...)
		}
	case *syntax.Assignment:
		targets = n.Targets
	case *syntax.CallStat:
		if table := argumentOf(n, "export"); table == nil { // such as table.insert(list, x)
			targets = n.Call.Args[:min(1, len(n.Call.Args))]
		} else if _, named := table.(*syntax.Name); !named {
			sets = append(sets, use{holder{}, whole})
		}
	}
	for _, v := range variables {
		sets = append(sets, use{s.holderIn(v), whole})
	}
	for _, e := range targets {
		field := whole
		for index, ok := e.(*syntax.Index); ok; index, ok = e.(*syntax.Index) {
			e, field = index.X, fieldOf(index.Key)
		}
		if h, ok := s.holderOf(e); ok {
			sets = append(sets, use{h, field}, use{h, someField})
		}
	}
	return sets
}

func (s *splitter) setIn(block []syntax.Stat) (sets []use) {
	for _, statement := range block {
		if sets = append(sets, s.setBy(statement)...); isCall(statement) {
			sets = append(sets, use{holder{call: statement}, whole + callable})
		}
	}
	return sets
}

func isCall(statement syntax.Node) bool {
	_, ok := statement.(*syntax.CallStat)
	return ok && argumentOf(statement, "export") == nil
}

func fieldOf(key syntax.Expr) string {
	if s, ok := key.(*syntax.String); ok {
		return fmt.Sprintf("%q", s.Value)
	}
	return whole
}

// splitFields moves each named field of a declared or exported table out of the tree, into a piece of its own. A change of one then does
// not affect the readers of the others.
func (s *splitter) splitFields(statement syntax.Node, path string) {
	value, h := argumentOf(statement, "export"), holder{}
	if d, ok := statement.(*syntax.Declaration); ok && len(d.Values) == 1 {
		value, h, path = d.Values[0], s.holderIn(d.Vars[0]), path+"/"+d.Vars[0].Name
	}
	table, ok := value.(*syntax.Table)
	if !ok {
		return
	}
	table.Fields = slices.DeleteFunc(table.Fields, func(f syntax.Field) bool {
		field := fieldOf(f.Key)
		if field != whole {
			s.starts[f.Value] = Piece{Offset: statement.Pos(), code: path + "\x00" + field, sets: []use{{h, field}, {h, someField}}}
			s.add(f.Value)
		}
		return field != whole
	})
}

// linkCallbacks makes a top-level call, such as a registration, affect the functions that it contains or names. inner are the pieces within
// the top-level piece p, which begins at root.
func linkCallbacks(p *Piece, root syntax.Node, inner []Piece) {
	stored := p.sets
	switch root.(type) {
	case *syntax.Do, *syntax.Loop, *syntax.If: // their statements have done it
		return
	}
	if isCall(root) {
		stored = []use{{holder{call: root}, whole}}
		for _, u := range slices.Concat(stored, p.reads) {
			p.sets = append(p.sets, use{u.holder, u.field + callable})
		}
	}
	for i := range inner {
		for _, u := range stored {
			if inner[i].entry {
				inner[i].reads = append(inner[i].reads, use{u.holder, u.field + callable})
			}
		}
	}
}

// feedsCalls notes that the pieces of a top-level function decide its result.
func feedsCalls(function []Piece, v *syntax.Variable) {
	for i, p := range function {
		function[i].sets = append(slices.Clip(p.sets), use{holder{variable: v}, result})
	}
}

// readBy returns what a node reads by itself. previous is the node before it in a walk, and so the parent of a first child.
func (s *splitter) readBy(n, previous syntax.Node, loading bool) (reads []use) {
	h, ok := s.holderOf(n)
	if d, declared := previous.(*syntax.Declaration); !ok || declared && d.Vars[0].Constant() && argumentOf(n, "require") != nil {
		return nil // holderOf follows such a variable
	}
	part := someField
	if index, ok := previous.(*syntax.Index); ok && index.X == n && fieldOf(index.Key) != whole {
		part = fieldOf(index.Key)
	} else if call, ok := previous.(*syntax.Call); ok && call.Func == n && loading {
		reads = append(reads, use{h, result})
	}
	return append(reads, use{h, whole}, use{h, part})
}
