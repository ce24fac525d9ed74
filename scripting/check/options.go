package check

// Misspelt names of a command's options.

import (
	"slices"

	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua/syntax"
)

// namedOptions follows each command's options into the functions that get them, and reports the names that no such command has.
// A function may serve several commands, and read an option only for those that have it.
func (h handleFinder) namedOptions() {
	given := map[*syntax.Variable][]string{} // nil: not all names are known
	for _, r := range h.recipients() {
		for i, p := range r.function.Params {
			known, seen := given[p]
			given[p] = nil
			if sig := r.Signature; sig != nil && sig.Options != nil && i == len(r.arguments)-1 && (known != nil || !seen) {
				given[p] = union(known, signature.Names(sig.Options))
			}
		}
	}
	for p := range given {
		if len(h.Assigned(p)) > 0 { // other code calls the callback too
			given[p] = nil
		}
	}
	syntax.Walk(h.tree.Main, func(n syntax.Node) bool {
		if index, ok := n.(*syntax.Index); ok && text(index.Key) != "" {
			if name, names := text(index.Key), h.optionsIn(index.X, given); names != nil && !slices.Contains(names, name) {
				h.report(index.Pos(), "undefined", "the command has no option '"+name+"'"+similar(name, names))
			}
		}
		return true
	})
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// optionsIn returns the names that e may have, or nil unless it always is a command's options. It adds its findings to given.
func (h handleFinder) optionsIn(e syntax.Expr, given map[*syntax.Variable][]string) (names []string) {
	name, ok := syntax.Follow(e).(*syntax.Name)
	if !ok || !name.Var.Constant() {
		return nil
	}
	if names, ok = given[name.Var]; ok {
		return names
	}
	given[name.Var] = nil // ends a recursion
	for _, argument := range h.Assigned(name.Var) {
		more := h.optionsIn(argument, given)
		if more == nil {
			return nil
		}
		names = union(names, more)
	}
	given[name.Var] = names
	return names
}
