package engine

// This file moves the times inside a DUMP payload, for a replay that starts later than its recording did.

import (
	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/rdb"
)

// ShiftTimes is rdb.Writer.Shift, and also moves the deadline of a module's value in evald's own format. unshifted reports a value
// whose behaviour may depend on times that remain: a module keeps its own in bytes that only it can interpret.
func ShiftTimes(w *rdb.Writer, payload []byte, ms int64) (_ []byte, unshifted bool, err error) {
	attributes := rdb.AttributesOf(payload)
	if _, own := attributes.Get(attribute.ModuleParts); !own && !OnlyEvaldReads(payload) {
		return w.Shift(payload, ms)
	}
	v, err := ModuleCodecs(nil).Load(payload)
	if err != nil {
		return nil, false, err
	}
	m := v.Loaded.(*ModuleValue)
	if m.Deadline() == 0 {
		return payload, false, nil
	}
	m.SetDeadline(max(1, min(m.Deadline()+ms, 1<<53)))
	if OnlyEvaldReads(payload) {
		dumpRaw(m, w, noYield)
		return w.AddAttributes(attributes), true, nil
	}
	var shifted rdb.Attributes
	for id, value := range attributes.All() {
		if id == attribute.ModuleParts {
			value = dumpRaw(m, w, noYield)
		}
		shifted = shifted.With(id, value)
	}
	return w.WithAttributes(payload, shifted), true, nil
}
