package module

// A value's deadline, and the call of its type's wake callback.

import (
	"math"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/reserved"
	"github.com/evald/evald/scripting/internal/callback"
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

// quietWake is the size in bytes from which a value is not sent to a Redis replica if wake has changed only its deadline.
const quietWake = 4 << 10

// Wake removes the deadline of a value, and runs the callback. If memory is full, it fails rather than let the data grow. The host has
// begun a run, which it rolls back after a failure.
func (hs *API) Wake(t *Type, db *engine.DB, key []byte, full bool) *lua.Error {
	return hs.callWithKey(callback.Wake, db, key, func(c *lua.Call, f *Frame) {
		h, err := hs.lookUp(c, f, t)
		if err != nil || !h.m.Exists() { // the key has expired
			return
		}
		own, size, others := h.m, h.m.Size(), int64(0)
		if full {
			others = hs.ks.UsedMemory() - int64(size)
		}
		hs.requireRows(c, h)
		if !t.upgraded(&h.m) {
			hs.finishConversion(c, h, engine.NeedsUpgrade)
		}
		if at := hs.live(c, h).Deadline(); at == 0 || at > hs.ks.Now() { // upgrade has changed it
			return
		}
		f.firstTouch = hs.ks.UnitTouches()
		_ = h.m.Refresh(t.Name) // so that the next change has a touch of the key
		hs.mutable(c, h).SetDeadline(0)
		c.Call1(t.wake, h.self, lua.Int(int(hs.ks.Now())), c.Arg(1))
		hs.state.CloseViews()
		exists := h.m.Refresh(t.Name) == nil && h.m.Exists()
		// Moving an entry to another map can cost some bytes of structure. It adds no data, and a queue may need it to drain.
		// A deleted value still counts until the unit ends.
		if full && (exists && h.m.Size() > size && f.grown > 0 ||
			(*hs.run.Calls > 0 || f.opened > 1) && hs.ks.UsedMemory()-int64(own.Size()) > others) {
			hs.host.Throw(c, "OOM wake must not add data while used memory exceeds maxmemory")
		}
		if exists && f.effects == nil && h.m.Size() >= quietWake && hs.replicatesCommands() && !hs.ks.ContentsChanged(h.m.Ref()) {
			hs.sendNothing(h, f.firstTouch)
		}
	})
}

// callWithKey calls body with a key as its argument, in a frame that may write that key.
func (hs *API) callWithKey(kind callback.Kind, db *engine.DB, key []byte, body func(*lua.Call, *Frame)) *lua.Error {
	f := hs.run.Frames.Push()
	f.inScript, f.upkeep, f.kind, f.keys = true, true, kind, append(f.keys, frameKey{name: key, db: db, writable: true})
	hs.state.Hold()
	native := hs.state.NewNative(kind.String(), func(c *lua.Call) int { body(c, f); return 0 })
	name := hs.state.NewString(key)
	hs.state.Lift()
	return hs.state.CallFunction(native, func(*lua.Call) { hs.CheckUnit(f) }, name)
}
