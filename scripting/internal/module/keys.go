package module

// Which keys a module's code may open. command.Check has allowed those that a command's syntax declares. Any other key is
// checked when it is opened, and again before its first change, as if redis.call had named it.

import (
	"bytes"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/lua"
)

// frameKey is a key that a frame may read.
type frameKey struct {
	name       []byte
	text       lua.Value // the name as the callback gets it, if it is declared
	db         *engine.DB
	param      int // its index in the signature, if it is declared
	writable   bool
	undeclared bool // it may become writable
	value      *valueHandle
}

type keyInDB struct {
	db   *engine.DB
	name string
}

// openedKeyBytes is what an undeclared key and its handle take besides the name.
const openedKeyBytes = 400

// keyClient is a command.Client with key permissions and client tracking.
type keyClient interface {
	// MayUseKey reports whether one selector of the user allows both the call and this use of the key. A nil spec is any call.
	MayUseKey(x *command.Ctx, spec *command.Spec, args [][]byte, key []byte, use command.KeyUse) bool
	// RefuseKey logs and returns the refusal of a key.
	RefuseKey(x *command.Ctx, key []byte) error
	// TrackRead notes a read for client tracking.
	TrackRead(x *command.Ctx)
}

// valueAccess are the calls that stand for opening and changing an undeclared key. They are in no command table.
type valueAccess struct{ read, write command.Spec }

func newValueAccess() *valueAccess {
	return &valueAccess{
		read:  command.Spec{Name: "open-value", Arity: 2, Flags: command.ReadOnly, Keys: command.FirstArg(command.RO | command.Access)},
		write: command.Spec{Name: "change-value", Arity: 2, Flags: command.Grows, Keys: command.FirstArg(command.RW | command.Update)},
	}
}

// key returns the key that argument i names, or raises an error. Of a key that was declared twice, it prefers a writable use.
func (hs *API) key(c *lua.Call, f *Frame, i int) *frameKey {
	if len(f.keys) == 1 && lua.Same(f.keys[0].text, c.Arg(i)) {
		return &f.keys[0]
	}
	return hs.findKey(c, f, i)
}

func (hs *API) findKey(c *lua.Call, f *Frame, i int) (found *frameKey) {
	name := c.CheckBytes(i)
	db := hs.run.Ctx.DB
	if len(f.keys) <= maxKeptHandles {
		c.Steps(len(f.keys) / 4)
		for j := range f.keys {
			if k := &f.keys[j]; bytes.Equal(k.name, name) && (found == nil || k.writable) {
				found = k
			}
		}
	} else if f.undeclared == nil { // a scan for each of many keys would take quadratic time
		f.undeclared = make(map[keyInDB]*frameKey, len(f.keys))
		for j := range f.keys {
			k := &f.keys[j]
			if at := (keyInDB{db, string(k.name)}); k.writable || f.undeclared[at] == nil {
				f.undeclared[at] = k
			}
		}
		c.Steps(4 * len(f.keys))
	}
	if found != nil {
		return found
	}
	if found = f.undeclared[keyInDB{db, string(name)}]; found != nil {
		return found
	}
	c.Charge(openedKeyBytes + 2*len(name))
	c.Steps(8)
	found = &frameKey{name: bytes.Clone(name), db: db, undeclared: true}
	if refusal := hs.admit(c, f, found, &hs.access.read, true); refusal != "" {
		hs.host.Throw(c, refusal)
	}
	if f.undeclared == nil {
		f.undeclared = map[keyInDB]*frameKey{}
	}
	f.undeclared[keyInDB{db, string(name)}] = found
	return found
}

// makeWritable returns why a key may not be changed, or "". With log, ACL LOG gets a refusal.
func (hs *API) makeWritable(c *lua.Call, f *Frame, k *frameKey, log bool) (refusal string) {
	switch {
	case k.writable:
	case !k.undeclared:
		return textReadOnlyKey
	default:
		refusal = hs.admit(c, f, k, &hs.access.write, log)
		k.writable = refusal == ""
	}
	return refusal
}

// admit returns the error with which redis.call would refuse this access, or "".
func (hs *API) admit(c *lua.Call, f *Frame, k *frameKey, access *command.Spec, log bool) string {
	if !hs.host.Taping() {
		return hs.checkAccess(f, k, access, log)
	}
	hs.state.Hold()
	defer hs.state.Release()
	return hs.host.Tape(c, access.Name+" "+hs.host.KeyOnTape(k.name), func() lua.Value {
		return c.NewText(hs.checkAccess(f, k, access, log))
	}).Str()
}

func (hs *API) checkAccess(f *Frame, k *frameKey, access *command.Spec, log bool) string {
	x := *hs.run.Ctx
	x.Spec, x.Args, x.DB = access, [][]byte{[]byte(access.Name), k.name}, k.db
	client, known := x.Client.(keyClient)
	if !hs.mayUse(f, k.name, access.Keys[0].Use) {
		if known && log {
			return client.RefuseKey(&x, k.name).Error()
		}
		return "NOPERM No permissions to access a key"
	}
	if err := command.CheckPermitted(&x); err != nil && !x.KS.Replaying { // else a primary has accepted it
		return err.Error()
	}
	if known {
		client.TrackRead(&x)
	}
	hs.host.Explain(access, x.Args)
	return ""
}

func (hs *API) mayUse(f *Frame, key []byte, use command.KeyUse) bool {
	x, spec := hs.run.Ctx, f.spec
	caller, _ := hs.host.Caller()
	if x.Owner() != "" && spec == caller.Spec { // the owner needs no permission for the caller's command
		spec = nil
	}
	if client, ok := x.Client.(keyClient); ok {
		return client.MayUseKey(x, spec, f.argv, key, use)
	}
	return x.Client.ReadsAllKeys(caller)
}
