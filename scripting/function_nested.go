package scripting

// FCALL from a module's wake callback. The function runs inside that run, so it has the permissions of the module's owner.

import (
	"github.com/evald/evald/engine/command"
	kinds "github.com/evald/evald/scripting/internal/callback"
)

// callFunction is FCALL for redis.call. Like a native command, it changes nothing if it fails.
//
// Other callbacks use only the libraries that their own requires, because changing those needs the permission for TRIGGER OWNER. A value
// can name any function. So that is allowed while no user can load a library without that permission.
func (r *Runtime) callFunction(c *command.Ctx, readOnly bool) error {
	u := &r.run
	if u.depth > 0 {
		return command.Error("ERR " + kinds.Refusal(kinds.FCALL, r.modules.api.Kind(), kinds.MayCallFunctions))
	}
	f, n, err := r.openCalled(c, readOnly)
	if err != nil {
		return err
	}
	if _, err := r.authorize(c, f, n); err != nil {
		return err
	}
	if refusal := r.libs.mayUse(u, f.lib); refusal != nil {
		if user := r.opt.UntrustedDeployer(c.Client); user != "" {
			return command.Error(refusal.Error() + ", because user '" + user + "' may load libraries without the permission for TRIGGER OWNER")
		}
		u.anyLibrary = true
	}
	if f.callback.IsNil() {
		r.state.Release() // as in modules.callNested
		err := r.loader.openLibrary(f.lib, u.native)
		r.state.Hold()
		if err != nil {
			return err
		}
	}
	save, wasReadOnly := r.savepoint(), u.script.ReadOnly
	u.script.ReadOnly = wasReadOnly || readOnly
	err = r.callNested(c, f, c.Args[3:3+n], c.Args[3+n:])
	u.script.ReadOnly = wasReadOnly
	if err != nil {
		r.rollbackTo(save)
	} else {
		r.opt.KS.Release(save.data)
	}
	return err
}
