package check

// The parameters of a command's callback and merge, compared with its syntax.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/internal/static"
	"github.com/evald/evald/scripting/lua/syntax"
)

// A recipient is a function that gets the arguments of a command.
type recipient struct {
	static.Command
	role      string // "the callback" or "merge"
	function  *syntax.Function
	arguments []string // their names, if the signature is known
}

// The names of the arguments that the syntax does not name. No parameter can have them.
const partsArgument, optionsArgument = "(parts)", "(options)"

func (h handleFinder) recipients() (list []recipient) {
	for _, c := range h.declared {
		names := argumentNames(c.Signature)
		if c.Callback != nil {
			list = append(list, recipient{c, "the callback", c.Callback, names})
		}
		if c.Merge != nil {
			list = append(list, recipient{c, "merge", c.Merge, append([]string{partsArgument}, names...)})
		}
	}
	return list
}

// argumentNames returns what a callback gets, in order. sig may be nil.
func argumentNames(sig *signature.Signature) (names []string) {
	if sig == nil {
		return nil
	}
	for _, p := range sig.Params[:sig.Positional] {
		if p.Type != signature.Count {
			names = append(names, p.Name)
		}
	}
	if sig.Options != nil {
		names = append(names, optionsArgument)
	}
	return names
}

// parameters reports invalid syntaxes, and functions that fit none of their commands. One that fits some may tell them apart.
func (h handleFinder) parameters() {
	said := map[int]bool{} // a loop declares several commands in one place
	for _, c := range h.declared {
		if c.Err != nil && !said[c.Place] {
			said[c.Place] = true
			h.report(c.Place, "command", "invalid syntax: "+c.Err.Error())
		}
	}
	recipients, fits := h.recipients(), map[*syntax.Function]bool{}
	for _, r := range recipients {
		if rule, _ := h.misfit(r); rule == "" {
			fits[r.function] = true
		}
	}
	for _, r := range recipients {
		if rule, text := h.misfit(r); !fits[r.function] && !said[r.Place] {
			said[r.Place] = true
			h.report(r.Place, rule, text, "arguments", "extra-arguments")
		}
	}
}

// misfit returns the finding for a recipient, if it has one.
func (h handleFinder) misfit(r recipient) (rule, text string) {
	if r.Signature == nil {
		return "", ""
	}
	params, passed := r.function.Params, len(r.arguments)
	order := ": it gets " + strings.Join(r.arguments, ", ")
	if passed == 0 {
		order = ""
	}
	if name, position := misplaced(params, r.arguments); name != "" {
		return "order", fmt.Sprintf("the parameter '%s' of %s receives %s%s", name, r.role, r.arguments[position], order)
	}
	if len(params) > passed && len(h.Assigned(params[passed])) == 0 {
		return "extra-arguments", fmt.Sprintf("the syntax has no argument for the parameter '%s' of %s%s", params[passed].Name, r.role, order)
	}
	if len(params) >= passed && r.Signature.Options != nil {
		if p := params[passed-1]; slices.Contains(signature.Names(r.Signature.Options), p.Name) {
			return "order", fmt.Sprintf("the parameter '%s' of %s receives all options, not the option of that name%s", p.Name, r.role, order)
		}
	}
	merged := r.MayMerge && (r.Merge == nil || r.Merge.Vararg || len(r.Merge.Params) > len(argumentNames(r.Signature)))
	if r.role != "merge" && !merged && !r.function.Vararg && len(params) < passed {
		return "extra-arguments", fmt.Sprintf("the callback has no parameter for %s%s", r.arguments[len(params)], order)
	}
	return "", ""
}

// misplaced returns a variable that has the name of another value than the one that it receives, with its position.
func misplaced(variables []*syntax.Variable, values []string) (name string, position int) {
	same := func(v *syntax.Variable, value string) bool { return strings.EqualFold(v.Name, value) }
	for i, v := range variables[:min(len(variables), len(values))] {
		if !same(v, values[i]) && slices.ContainsFunc(values, func(value string) bool { return same(v, value) }) {
			return v.Name, i
		}
	}
	return "", 0
}
