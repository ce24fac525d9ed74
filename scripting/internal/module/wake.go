package module

// A value's deadline, and the call of its type's wake callback.

import (
	"math"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/reserved"
	"github.com/evald/evald/scripting/lua"
)

// wakeAt is value:wake_at(ms).
func (hs *API) wakeAt(c *lua.Call) int {
	h, at := checkValue(c), 0.0
	if c.Has(2) {
		if at = max(math.Ceil(c.CheckNumber(2)), 1); !(at <= reserved.MaxDeadline) {
			c.ArgError(2, "a deadline must be a Unix time in milliseconds, up to 2^53")
		}
		if !h.typ.Wakes() {
			c.Errorf("type %s has no wake callback", h.typ.Name)
		}
	}
	hs.mutable(c, h).SetDeadline(int64(at))
	hs.wrote(c, fieldBytes)
	return 0
}

// deadline is value:deadline().
func (hs *API) deadline(c *lua.Call) int {
	if at := hs.live(c, checkValue(c)).Deadline(); at != 0 {
		return c.Return1(lua.Int(int(at)))
	}
	return c.Return1(lua.Nil)
}

// Wakes reports whether the type has a wake callback.
func (t *Type) Wakes() bool { return !t.wake.IsNil() }

// Wake removes the deadline of a value, and runs the callback. If memory is full, it fails rather than let the value grow. The host has
// begun a run, which it rolls back after a failure.
func (hs *API) Wake(t *Type, db *engine.DB, key []byte, full bool) *lua.Error {
	return hs.callWithKey("wake", db, key, func(c *lua.Call) int {
		h, err := hs.lookUp(c, t)
		if err != nil || !h.m.Exists() { // the key has expired
			return 0
		}
		size := h.m.Size()
		hs.upgrade(c, h)
		if at := hs.live(c, h).Deadline(); at != 0 && at <= hs.ks.Now() { // else upgrade has changed it
			hs.mutable(c, h).SetDeadline(0)
			c.Call1(t.wake, h.self, lua.Int(int(hs.ks.Now())), c.Arg(1))
		}
		// Moving an entry to another map can cost some bytes of structure. It adds no data, and a queue may need it to drain.
		if full && h.m.Exists() && h.m.Size() > size && h.frame.grown > 0 {
			hs.host.Throw(c, "OOM wake must not grow its value while used memory exceeds maxmemory")
		}
		return 0
	})
}
