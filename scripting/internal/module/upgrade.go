package module

// Converting one value to its type's version. That has two stages: the callback upgrade, and then the rows of tables, which get their
// declared indexes. A large value goes through each in steps. It has its new version from the first step on, so that older code refuses
// it, and a reserved.Conversion until the last. In the second stage calls can use it, because the engine keeps the indexes that both
// schemas have complete.

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/reserved"
	"github.com/evald/evald/engine/table"
	"github.com/evald/evald/scripting/internal/callback"
	"github.com/evald/evald/scripting/lua"
)

const (
	maxCursor = 64 << 10 // bytes

	// A step of the second stage ends after this much work. Looking at a row counts 1, and rewriting it rewriteWork and its bytes.
	stepWork    = 2048
	rewriteWork = 12
)

// upgraded reports whether a value is past the first stage.
func (t *Type) upgraded(m *engine.ModuleValue) bool {
	state, _ := m.Conversion()
	return m.Version() == t.Version && !state.Resumes
}

// needsOlderCode reports whether the upgrade callback of another declaration has left a value unfinished. Only that code knows the cursor.
// A deployment cannot see the values of other shards, and RESTORE can bring such a value too.
func (t *Type) needsOlderCode(m *engine.ModuleValue) bool {
	state, _ := m.Conversion()
	return state.Resumes && (m.Version() < t.Version || m.Version() == t.Version && t.upgrade.IsNil())
}

// unconvertible returns the error reply for a value that the type's code cannot bring to its version, or "".
func (t *Type) unconvertible(m *engine.ModuleValue) string {
	switch {
	case t.upgraded(m):
	case t.needsOlderCode(m):
		return fmt.Sprintf("ERR the upgrade of the value to version %d of type %s is unfinished: deploy that version again", m.Version(), t.Name)
	case m.Version() > t.Version || t.upgrade.IsNil():
		return fmt.Sprintf("ERR the value has version %d of type %s, which the library cannot convert to its version %d",
			m.Version(), t.Name, t.Version)
	}
	return ""
}

func (hs *API) requireConvertible(c *lua.Call, h *valueHandle) {
	if reply := h.typ.unconvertible(&h.m); reply != "" {
		hs.host.Throw(c, reply)
	}
}

// convert converts a writable value. With oneStep it may leave the rest for later calls. A failure stops the run, so that the module cannot
// catch it and keep a half-converted value.
func (hs *API) convert(c *lua.Call, h *valueHandle, oneStep bool) {
	firstTouch, changed := hs.ks.UnitTouches(), false
	var next *reserved.Conversion
	if h.typ.upgraded(&h.m) {
		next = hs.conformRows(c, h, oneStep, false)
	} else {
		state, _ := h.m.Conversion()
		if next = hs.runUpgrade(c, h, oneStep); next == nil {
			changed = h.key != nil && hs.replicatesCommands() && (state.Resumes || hs.ks.ContentsChanged(h.m.Ref()))
			hs.checkColumns(c, h)
			next = hs.conformRows(c, h, oneStep, true)
		}
		hs.mutable(c, h).SetVersion(h.typ.Version)
	}
	if old, converting := hs.live(c, h).Conversion(); next == nil || !converting || next.Resumes || old.Resumes {
		hs.mutable(c, h).SetConversion(next)
	}
	if !changed && h.frame.upkeep { // a Redis replica has no layout to change, and gets new contents only when they are complete
		hs.sendNothing(h, firstTouch)
	}
}

// runUpgrade calls upgrade until it has finished, or only once. It returns nil if it has finished.
func (hs *API) runUpgrade(c *lua.Call, h *valueHandle, once bool) *reserved.Conversion {
	f, t := h.frame, h.typ
	state, _ := h.m.Conversion()
	if state.Cursor = bytes.Clone(state.Cursor); !state.Resumes {
		state = reserved.Conversion{Resumes: true, From: h.m.Version()}
	}
	hs.host.Use(t.library) // the type may be that of another library
	for {
		cursor, outer := decodeCursor(c, state.Cursor), f.kind
		f.kind, f.resume, f.left = callback.Upgrade, nil, 0
		n := c.CallMulti(hs.state.Global("pcall"), t.upgrade, h.self, lua.Int(state.From), cursor)
		f.kind = outer
		if !c.Pushed(-n).Truthy() {
			hs.host.Abort(command.Error(hs.host.ThrownText(c.Pushed(1 - n))))
		}
		c.Pop(n)
		hs.state.CloseViews()
		if state.Cursor = f.resume; state.Cursor == nil {
			delete(t.conversion.left, h.m.Ref())
			return nil
		} else if once {
			setIn(&t.conversion.left, h.m.Ref(), f.left)
			return &state
		}
	}
}

// resume is module.resume(cursor[, left]).
func (hs *API) resume(c *lua.Call) int {
	hs.Require(c, "module.resume")
	if c.Has(2) {
		hs.run.Frames.Top.left = checkInteger(c, 2, 0, math.MaxInt32)
	}
	switch f, v := hs.run.Frames.Top, c.Arg(1); {
	case v.IsNumber():
		f.resume = binary.BigEndian.AppendUint64([]byte{'n'}, math.Float64bits(v.Number()))
	case v.IsString() && len(v.Bytes()) <= maxCursor:
		f.resume = append([]byte{'s'}, v.Bytes()...)
	default:
		c.ArgError(1, "a cursor must be a number, or a string of up to 64 KB")
	}
	return 0
}

func decodeCursor(c *lua.Call, b []byte) lua.Value {
	switch {
	case len(b) == 9 && b[0] == 'n':
		return lua.Number(math.Float64frombits(binary.BigEndian.Uint64(b[1:])))
	case len(b) > 0:
		return c.NewString(b[1:])
	}
	return lua.Nil
}

// checkColumns stops the run if upgrade has left rows that the declaration would misread.
func (hs *API) checkColumns(c *lua.Call, h *valueHandle) {
	for _, t := range h.typ.tables {
		wrong := len(t.columns)
		for s := range hs.live(c, h).Map(t.id).Schemas {
			wrong = min(wrong, t.misreadColumn(s))
		}
		hs.refuseColumn(t, wrong)
	}
}

// misreadColumn returns the first column that has another type or place in rows of that schema, or the number of columns.
func (t *tableType) misreadColumn(s table.Schema) int {
	for column := range min(len(t.columns), s.Columns()) {
		if s.Type(column) != t.schema.Type(column) || s.Key() != t.schema.Key() {
			return column
		}
	}
	return len(t.columns)
}

func (hs *API) refuseColumn(t *tableType, column int) {
	if column < len(t.columns) {
		hs.host.Abort(command.Error(fmt.Sprintf("ERR upgrade has left a row of table %s whose column %s has another type or place",
			t.name, t.columns[column])))
	}
}

// stale reports whether rows of a schema must be rewritten. Columns beyond the declared ones count only with trim, right after upgrade.
// At any other time they belong to a library that was rolled back.
func (t *tableType) stale(s table.Schema, trim bool) bool {
	return !sameOrder(t.schema, s) || s.Key() != t.schema.Key() || trim && s.Columns() > len(t.columns)
}

// staleRows returns how many rows are stale, and whether any of them has columns beyond the declared ones.
func (t *tableType) staleRows(m *engine.ModuleValue, trim bool) (n int, wider bool) {
	for s, rows := range m.Map(t.id).Schemas {
		if t.stale(s, trim) {
			n, wider = n+rows, wider || s.Columns() > len(t.columns)
		}
	}
	return n, wider
}

// conformRows gives stale rows the declared schema. With oneStep it returns the state of the conversion if some are left. first says that
// it follows upgrade: the columns that this version has dropped go at once, before a later one can declare others in their place.
func (hs *API) conformRows(c *lua.Call, h *valueHandle, oneStep, first bool) *reserved.Conversion {
	p, ref := &h.typ.conversion, h.m.Ref()
	var unfinished *reserved.Conversion
	for _, t := range h.typ.tables {
		left, wider := t.staleRows(hs.live(c, h), first)
		if left > 0 && oneStep && (first && !wider || !first && unfinished != nil) {
			unfinished = &reserved.Conversion{}
			continue
		}
		cursor, limit := uint64(0), math.MaxInt
		if oneStep && !first {
			cursor, limit = p.cursors[ref], stepWork
		}
		for work := 0; left > 0 && work < limit; {
			rewritten := 0
			cursor = hs.conformSome(c, &tableHandle{mapHandle: mapHandle{h, t.id}, typ: t}, cursor, first, &rewritten, &work)
			left -= rewritten
		}
		if left > 0 {
			unfinished = &reserved.Conversion{}
			setIn(&p.cursors, ref, cursor)
		}
	}
	if unfinished == nil {
		delete(p.cursors, ref)
	}
	return unfinished
}

// conformSome rewrites the stale rows of one step of a scan, and returns the next cursor.
func (hs *API) conformSome(c *lua.Call, x *tableHandle, cursor uint64, trim bool, rewritten, work *int) uint64 {
	t, keys := x.typ, [][]byte(nil)
	c.Steps(1)
	rows := hs.liveMap(c, &x.mapHandle)
	*work++
	cursor = rows.Scan(cursor, func(key []byte) {
		*work++
		if row, _ := rows.Get(key); t.stale(row, trim) {
			keys = append(keys, bytes.Clone(key))
		}
	})
	for _, key := range keys {
		stored, _ := hs.liveMap(c, &x.mapHandle).Get(key)
		hs.refuseColumn(t, t.misreadColumn(stored))
		r, row := table.Read(key, stored), append(hs.scratch.row[:0], t.schema...)
		for column := range t.columns {
			if typ, cell := t.cell(&r, column); column != t.schema.Key() {
				row = typ.Append(row, cell)
			}
		}
		hs.scratch.row = keptScratch(row)
		*rewritten, *work = *rewritten+1, *work+rewriteWork+len(row)/bytesPerStep
		hs.setRow(c, &x.mapHandle, key, row)
		c.Steps(8)
	}
	return cursor
}
