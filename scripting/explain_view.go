package scripting

// What SCRIPT EXPLAIN shows of triggers, which have their owner's permissions and not the caller's.

import (
	"slices"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/command/disclose"
)

// viewer is the caller of a dry run while its triggers fire, unless it may read all keys.
type viewer struct {
	call    *command.Ctx // nil: everything is shown
	tainted bool         // a trigger may know data that the caller may not read, and any later argument may contain it
}

// observe notes a command that a trigger is about to run, and reports whether the caller may see its arguments.
func (v *viewer) observe(spec *command.Spec, args [][]byte) bool {
	if v.call == nil {
		return true
	}
	refs, _ := spec.KeyRefs(nil, args)
	refs = slices.DeleteFunc(refs, func(ref command.KeyRef) bool { return ref.Use&command.NotKey != 0 })
	visible := len(refs) > 0 || disclose.Permitted(v.call, spec, args...)
	if len(refs) == 0 && (!visible || spec.Flags&command.ReadOnly != 0) { // such as KEYS or FT.SEARCH
		v.tainted = true
	}
	for _, ref := range refs {
		if ref.Use&command.Incomplete != 0 || spec.Name == "sort" || spec.Name == "sort_ro" { // BY and GET read other keys
			v.tainted = true
		}
		if !disclose.Key(v.call, args[ref.Arg]) {
			visible = false
			v.tainted = v.tainted || ref.Use&(command.RO|command.Access) != 0
		}
	}
	return visible && !v.tainted
}

// recordFiring adds the call of a trigger to the effects. args are "trigger", its name and the key.
func (r *Runtime) recordFiring(cb *callback, args [][]byte) {
	v, e := &r.viewer, newEffect(args)
	v.tainted = v.call != nil && (v.tainted || !disclose.Key(v.call, args[2]))
	if v.tainted {
		e.args[2] = []byte(disclose.Redacted)
	}
	v.tainted = v.tainted || v.call != nil && cb.lib.keeps // its variables may hold data of earlier calls
	r.run.effects = append(r.run.effects, e)
}
