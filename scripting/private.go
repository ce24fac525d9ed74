package scripting

// Which errors the caller may see of code that has its owner's permissions: a function with the flag run-as-owner, or a trigger.
// It belongs to the command loop.
//
// The code words its own errors for the caller. The error of a command, of a bundled function or of the VM may quote anything that
// the owner has read, so the run records each one when it arises. Lua can copy such an error into another table or a longer message,
// and nothing marks the copy. So an error is private if it contains a recorded one.

import (
	"slices"
	"strings"

	"github.com/evald/evald/engine/command/disclose"
	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/lua"
)

// These limits bound the memory of a record, and the time to search an error for it.
const (
	maxPrivateErrors = 64
	maxPrivateBytes  = 256 // of each error
)

// privateErrors are the errors of one run that its code has not worded.
type privateErrors struct {
	texts []string // the beginning of each, on one line
	full  bool     // there were too many, so every error is private
}

func (p *privateErrors) add(text string) {
	text = oneLine(text[:min(len(text), maxPrivateBytes)])
	switch {
	case text == "" || slices.Contains(p.texts, text):
	case len(p.texts) == maxPrivateErrors:
		p.full = true
	default:
		p.texts = append(p.texts, text)
	}
}

// quotedBy reports whether an error message contains a private one.
func (p *privateErrors) quotedBy(message string) bool {
	if len(p.texts) == 0 {
		return false
	}
	message = oneLine(message)
	return p.full || len(message) > len(luaarg.Cut(message)) ||
		slices.ContainsFunc(p.texts, func(text string) bool { return strings.Contains(message, text) })
}

func (p *privateErrors) reset() {
	if len(p.texts) > 0 {
		clear(p.texts)
		p.texts, p.full = p.texts[:0], false
	}
}

// notePrivate records an error that the running code has not worded.
func (vm *interpreter) notePrivate(text string) {
	if vm.run.owned != nil {
		vm.run.private.add(text)
	}
}

// noteThrown sees every error that is raised. The error tables of the server were recorded when they were made. Package scripts marks
// those of the bundled functions with a field.
func (vm *interpreter) noteThrown(v lua.Value, deliberate bool) {
	switch t := v.Table(); {
	case vm.run.owned == nil:
	case t == nil && !deliberate:
		vm.notePrivate(luaarg.PlainText(v))
	case t != nil && !t.GetStr("bundled").IsNil():
		vm.notePrivate(vm.thrownText(v))
	}
}

// isPrivate reports whether the error that ends the run may quote the owner's data. message is its text.
func (vm *interpreter) isPrivate(e *lua.Error, message string) bool {
	u := &vm.run
	if t := e.Value.Table(); t != nil { // the code may have changed the text of a caught error
		return !t.Get(vm.values.ignore).IsNil() || !t.GetStr("bundled").IsNil() || u.private.quotedBy(message)
	}
	// A function words its errors as tables. A trigger may also use error('text').
	return e.Stop == nil && u.callback == nil || u.private.quotedBy(message)
}

// hidesError reports whether the caller of a function must not see the text of the error that ends the run.
func (vm *interpreter) hidesError(e *lua.Error, message string) bool {
	u := &vm.run
	return u.script.Owner != "" && vm.isPrivate(e, message) && !vm.seesOwner(u.caller, u.script.Owner)
}

// shownError returns what the caller of a function may see of an error in its reply. t is the error's table.
func (vm *interpreter) shownError(t *lua.Table, text string) string {
	if vm.run.script.Owner == "" {
		return text
	}
	vm.state.Work(len(text) * len(vm.run.private.texts) / stepBytes)
	if vm.hidesError(&lua.Error{Value: lua.TableValue(t)}, text) {
		return disclose.Error(text)
	}
	return text
}
