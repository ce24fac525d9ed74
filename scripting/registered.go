package scripting

// What libraries register when they load, for the tools that generate clients and compare versions. Any goroutine may call this.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/trigger"
)

// Registered is what the top level of a library has registered.
type Registered struct {
	Library, Source string
	Err             error // why it does not load; the lists are then empty

	Functions []RegisteredFunction
	Commands  []RegisteredCommand // without the containers of subcommands
	Callbacks []trigger.Registration
}

// RegisteredFunction is a function with the names of its flags.
type RegisteredFunction struct {
	Name  string
	Flags []string
}

// RegisteredCommand is a command of module.command or redis.register_command.
type RegisteredCommand struct {
	RegisteredFunction // the name is in upper case, and NAME|SUB for a subcommand
	Summary            string
	Arity              int
	Keys               []command.KeySpec

	// These are nil for redis.register_command.
	Terms []Term
	// Lines are those of the library that have declared it: the calls from the top level down to module.command, and then the definition of
	// the callback.
	Lines []int
}

// The syntax of a module's command.
type (
	Term      = signature.Term
	TermValue = signature.Value
)

// FormatTerms returns terms in the notation of module.command.
func FormatTerms(terms []Term) string { return signature.Format(terms) }

// ReadRegistered loads libraries in a runtime of their own, and returns them by name. They may require each other and the bundle,
// which may be nil. Of two sources with one name, the later counts.
func ReadRegistered(sources []string, bundle func() Bundle) map[string]Registered {
	libs, all := isolatedRuntime().loader.loadEach(sources, bundle), map[string]Registered{}
	for name, lib := range libs.byName {
		r := Registered{Library: name, Source: lib.source, Err: lib.failed}
		if required, missing := libs.lacked(lib); missing {
			r.Err = fmt.Errorf("it requires the library %s, which is missing", required)
		} else if required != "" {
			r.Err = fmt.Errorf("it requires the library %s, which does not load", required)
		}
		for _, f := range lib.functions {
			r.Functions = append(r.Functions, RegisteredFunction{f.name, f.flagNames})
		}
		for _, cmd := range lib.commands {
			if cmd.spec.Sub == nil {
				r.Commands = append(r.Commands, cmd.registered())
			}
		}
		for _, cb := range lib.callbacks {
			registration := cb.Registration
			registration.Call = nil
			r.Callbacks = append(r.Callbacks, registration)
		}
		all[name] = r
	}
	return all
}

func (cmd *customCommand) registered() RegisteredCommand {
	r := RegisteredCommand{Summary: cmd.spec.Summary, Arity: cmd.spec.Arity, Keys: cmd.spec.Keys}
	r.Name = strings.ToUpper(cmd.name)
	for _, name := range FlagNames() {
		if cmd.flags&flagNames[name] != 0 {
			r.Flags = append(r.Flags, name)
		}
	}
	if cmd.signature == nil {
		return r
	}
	if cmd.spec.Flags&command.Blocking != 0 {
		r.Flags = append(r.Flags, "blocking")
	}
	if cmd.signature.NoRepeats {
		r.Flags = append(r.Flags, "no-repeats")
	}
	r.Terms, r.Lines = cmd.signature.Terms(), slices.Clone(cmd.declaredAt)
	if line := cmd.callback.LineIn(cmd.lib.proto); line > 0 {
		r.Lines = append(r.Lines, line)
	}
	return r
}
