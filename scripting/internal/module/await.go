package module

// Opening a value that is not ready, because its deadline has passed or it has an older layout.
//
// wake and the conversion of a large value run in units of their own, so they have their own permissions and limits, and happen once
// whatever becomes of the call that needs them. That call raises engine.Conflict, and the server retries it when the value is ready.
// A call that cannot be retried converts the value itself, and sees it without the effects of wake.

import (
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/lua"
)

// largeValue is the size in bytes above which a value is converted in steps. A call converts a smaller one in about a millisecond.
const largeValue = 64 << 10

// await raises engine.Conflict if the run can wait until the server has met a need of the value.
func (hs *API) await(m *engine.ModuleValue, need engine.Need) {
	if a := (engine.Await{Value: m.Ref(), Need: need}); a.Value != (engine.ModuleRef{}) && hs.host.MayAwait(a) && hs.ks.OutlastsRollback(a) {
		panic(engine.Conflict{Await: a})
	}
}

// bringUpToDate makes an opened value ready for the module's code, apart from indexes that a conversion has yet to fill.
func (hs *API) bringUpToDate(c *lua.Call, h *valueHandle) {
	if at := h.m.Deadline(); at != 0 && at < hs.ks.Now() {
		hs.await(&h.m, engine.NeedsWake)
	}
	if !h.typ.upgraded(&h.m) {
		hs.finishConversion(c, h, engine.NeedsUpgrade)
	}
}

// finishConversion waits for the conversion of a large value, or else converts all of it: in place if it may be written, else in a copy.
func (hs *API) finishConversion(c *lua.Call, h *valueHandle, need engine.Need) {
	if _, converting := h.m.Conversion(); converting || h.m.Size() > largeValue {
		if failure := h.typ.conversion.failures[h.m.Ref()]; failure != "" {
			hs.host.Abort(command.Error(failure))
		}
		hs.await(&h.m, need)
	}
	hs.requireConvertible(c, h)
	writable := h.writable
	if !writable && h.key != nil && hs.makeWritable(c, h.frame, h.opened, false) == "" {
		h.writable, writable = true, true
	}
	if !writable {
		hs.state.CloseViews()
		h.m, h.key, h.writable = *hs.live(c, h).Clone(), nil, true
		size := valueBytes(&h.m)
		c.Charge(size)
		c.Steps(size / bytesPerStep)
	}
	hs.convert(c, h, false)
	h.writable = writable
}

// AwaitKeys precedes the point after which a run cannot be retried. It waits for all that the values of the call's keys may need.
func (hs *API) AwaitKeys(call *command.Ctx) {
	if !hs.Layouts.upkeep {
		return
	}
	var room [8]command.KeyRef
	keys, _ := call.Spec.KeyRefs(room[:0], call.Args)
	for _, k := range keys {
		m := call.DB.AnyModule(call.Args[k.Arg])
		if !m.Exists() {
			continue
		}
		if at := m.Deadline(); at != 0 && at < hs.ks.Now() {
			hs.await(&m, engine.NeedsWake)
		}
		if hs.WillConvert(&m, engine.NeedsIndexes) {
			hs.await(&m, engine.NeedsIndexes)
		}
	}
}

// WillConvert reports whether a large value has that need, and ConvertValue can meet it.
func (hs *API) WillConvert(m *engine.ModuleValue, need engine.Need) bool {
	t := hs.Layouts.types[string(m.TypeName())]
	if t == nil || t.unconvertible(m) != "" && !t.needsOlderCode(m) || t.conversion.failures[m.Ref()] != "" {
		return false
	}
	_, converting := m.Conversion()
	return !t.upgraded(m) && (converting || m.Size() > largeValue) || converting && need == engine.NeedsIndexes
}
