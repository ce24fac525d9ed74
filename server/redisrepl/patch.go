package redisrepl

import "github.com/evald/evald/engine"

// PatchCapability is a capability of REPLCONF. Such a replica takes the values of Lua modules in evald's own format, even if
// their type has RDB callbacks, and their changes as
//
//	EVALD-PATCH key patch
const PatchCapability = "evald-patches"

const patchCommand = "EVALD-PATCH"

// patch encodes the change of a Lua module's value. It returns false if it has sent the whole value.
func (e *Encoder) patch(c *engine.Change) (ok bool) {
	if e.row, ok = c.AppendPatch(e.row[:0]); !ok {
		if !e.omits(c) {
			e.restore(c, c.DumpRaw())
		}
		return false
	}
	e.begin(patchCommand, 2).bytes(c.Key).bytes(e.row)
	if c.Header {
		e.expiry(c)
	}
	return true
}

// Patch returns the arguments for engine.DB.ApplyPatch, if a command of a Unit is a patch.
func Patch(args [][]byte) (key, patch []byte, ok bool) {
	if len(args) != 3 || string(args[0]) != patchCommand {
		return nil, nil, false
	}
	return args[1], args[2], true
}
