package breaking

// This file compares the commands that libraries add. The syntax of module.command describes a command's arguments, and a header may
// describe its reply. Of redis.register_command, only the arity and the places of the keys are known.

import (
	"fmt"
	"slices"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripts"
)

// addedCommand is what the callers of a command can rely on.
type addedCommand struct {
	scripting.RegisteredCommand
	header *scripts.Header // nil if it has none
}

func compareCommands(old, now *addedCommand) []string {
	changes := compareFlags(old.Flags, now.Flags, "calls from read-only scripts")
	if gained(old.Flags, now.Flags, "blocking") && !slices.Contains(now.Flags, "no-writes") {
		changes = append(changes, "the flag blocking was added, so calls with a call id would fail")
	}
	if gained(old.Flags, now.Flags, "no-repeats") {
		changes = append(changes, "the flag no-repeats was added, so calls that repeat an option would fail")
	}
	switch {
	case old.Terms != nil && now.Terms != nil:
		if !extends(now.Terms, old.Terms) {
			changes = append(changes, fmt.Sprintf("the arguments changed from %q to %q", scripting.FormatTerms(old.Terms),
				scripting.FormatTerms(now.Terms)))
		}
	case old.Arity != -1 && (least(now.Arity) > least(old.Arity) || now.Arity > 0 && now.Arity != old.Arity): // -1 promises nothing
		changes = append(changes, fmt.Sprintf("the arity changed from %d to %d", old.Arity, now.Arity))
	case old.Terms == nil && now.Terms == nil && len(old.Keys) > 0 && !slices.EqualFunc(old.Keys, now.Keys, samePlaces):
		changes = append(changes, "other arguments are now its keys")
	}
	return append(changes, compareHeaders(onlyReply(old.header), onlyReply(now.header))...)
}

// least returns the number of words that a call with that arity needs.
func least(arity int) int { return max(arity, -arity) }

func samePlaces(a, b command.KeySpec) bool {
	a.Use = b.Use
	return a == b
}

// onlyReply returns a header without its keys and arguments, which only document a command.
func onlyReply(h *scripts.Header) *scripts.Header {
	if h == nil {
		return nil
	}
	return &scripts.Header{Pattern: scripts.Pattern{Reply: h.Reply}, Problems: h.Problems}
}

// extends reports whether now is old with more optional terms. Only one that starts with a keyword may come before an old term.
// Adjacent options may change places, as they may in a call.
func extends(now, old []scripting.Term) bool {
	old = slices.Clone(old)
	for _, term := range now {
		next := 0 // how many old terms may come next
		for next < len(old) && isOption(old[next]) {
			next++
		}
		next = min(max(next, 1), len(old))
		switch i := slices.IndexFunc(old[:next], func(t scripting.Term) bool { return t.String() == term.String() }); {
		case i >= 0:
			old = slices.Delete(old, i, i+1)
		case !term.Optional, len(old) > 0 && !isOption(term):
			return false
		}
	}
	return len(old) == 0
}

func isOption(t scripting.Term) bool { return t.Optional && t.Starts != nil }
