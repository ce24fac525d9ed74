package engine

import (
	"bytes"
	"slices"
)

// Abort ends the running unit after a panic inside it. The unit must have begun with undo. Abort undoes it
// and then checks every key that it touched. If Abort returns an error or panics itself, the keyspace can
// no longer be trusted. saw is the newest turn that the unit read from and that is not yet durable.
func (ks *Keyspace) Abort() (saw uint64, err error) {
	u := &ks.unit
	c := &checker{ks: ks, owners: map[uint32]string{}, limit: quickCheck}
	touches, arena, undo := ks.turn.touches.Slice(u.first), slices.Clone(ks.turn.arena), ks.undo
	ks.walks.depth, ks.NoTouch, ks.Meanwhile = 0, false, nil // a call in progress may have left these set
	saw = u.saw
	ks.mend(touches)
	ks.Rollback()
	for _, t := range ks.turn.touches.Slice(u.first) {
		if t.kind == touchNamed { // its change stands: see TouchRow
			ks.wroteRow(ks.span(t.name))
		}
	}
	ks.objects.recount()
	c.touched(touches, arena, undo)
	if len(c.faults) > 0 {
		return saw, c.faults[0]
	}
	return saw, nil
}

// mend repairs the objects that the touches name, as far as undo needs it: the panic may have cut off a change.
func (ks *Keyspace) mend(touches []touch) {
	done := map[uint32]bool{}
	for i := range touches {
		t := &touches[i]
		if t.kind != touchElement || done[t.obj] {
			continue
		}
		done[t.obj] = true
		if o, ok := ks.objects.at(t.obj).v.(interface{ mend() }); ok {
			o.mend()
		}
	}
}

// quickCheck is the largest number of elements with which a value is checked as a whole after a panic. In
// larger values only the touched elements are checked.
const quickCheck = 1000

// touched checks the keys and elements that an undone unit had touched. arena and undo are the buffers that
// the touches point into, copied before the undo.
func (c *checker) touched(touches []touch, arena, undo []byte) {
	type name struct {
		place uint64 // id of the database or of the object
		text  string
	}
	seen := map[name]bool{}
	for i := range touches {
		t := &touches[i]
		text := arena[t.name.from:t.name.to]
		switch t.kind {
		case touchEntry, touchModified, touchAside:
			n := name{uint64(t.db), string(text)}
			if db := c.ks.byID[t.db]; !seen[n] {
				seen[n] = true
				if e := db.dict.Find(text); e != nil {
					c.entry(db, e)
				}
			}
		case touchElement: // the first touch of an element has its value from before the unit
			n := name{t.id<<8 | 0xff, string(text)}
			if o := c.ks.objects.at(t.obj); !seen[n] && o.v != nil && o.id == t.id {
				seen[n] = true
				if v, ok := o.v.element(nil, text); ok != t.had || ok && !bytes.Equal(v, undo[t.prev.from:t.prev.to]) {
					c.fault("an element of object %d is not what it was", t.id)
				}
			}
		}
	}
}

// recount computes the memory of all objects anew. A change that was cut off has not counted its own.
func (t *objectTable) recount() {
	t.used = 0
	for i := range t.slots.Len() {
		if o := t.slots.At(i); o.v != nil {
			t.used += o.memory()
		}
	}
}
