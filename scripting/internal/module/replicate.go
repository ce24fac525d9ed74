package module

// The commands that a module names for replicas which cannot take its changes as patches.

import (
	"bytes"
	"strconv"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/double"
	"github.com/evald/evald/scripting/lua"
)

// effects are the commands that a function, trigger, job or wake has named for its changes of the values that it has opened.
type effects struct {
	db       *engine.DB // nil if it has named them in several databases
	commands [][][]byte
}

// replicate is module.replicate([command, ...]).
func (hs *API) replicate(c *lua.Call) int {
	f := hs.keyFrame(c, "module.replicate")
	if f.Cmd.ReadOnly {
		c.Errorf("module.replicate needs a command that may write")
	}
	if c.N() > 0 {
		c.CheckString(1)
	}
	size := 0
	for i := 1; i <= c.N(); i++ {
		if v := c.Arg(i); v.IsString() {
			size += len(v.Bytes())
		} else if !v.IsNumber() && !v.IsInt64() {
			c.TypeError(i, "string or number")
		}
	}
	named := hs.run.Frames.Named
	if f.inScript {
		named = hs.namedByScript(f)
	}
	switch {
	case named == nil:
		return 0
	case c.N() == 0:
		if *named == nil { // which means that none were named
			*named = [][][]byte{}
		}
		return 0
	}
	c.Charge(size + 48*c.N())
	args := make([][]byte, c.N())
	for i := range args {
		switch v := c.Arg(i + 1); {
		case v.IsNumber():
			args[i] = double.Append(nil, v.Number())
		case v.IsInt64():
			args[i] = strconv.AppendInt(nil, v.Int64(), 10)
		default:
			args[i] = bytes.Clone(v.Bytes())
		}
	}
	*named = append(*named, args)
	return 0
}

func (hs *API) replicatesCommands() bool {
	return hs.ReplicatesCommands != nil && hs.ReplicatesCommands()
}

// namedByScript returns the list of the frame's commands, or nil if no replica needs it.
func (hs *API) namedByScript(f *Frame) *[][][]byte {
	switch db := hs.run.Ctx.DB; {
	case !hs.replicatesCommands():
		return nil
	case f.effects == nil:
		f.effects = &effects{db: db}
	case f.effects.db != db:
		f.effects.db = nil
	}
	return &f.effects.commands
}

// NoteEffects precedes the end of a run that has succeeded. It passes on the commands that its outermost code has named, unless that is a
// module's command.
func (u *Frames) NoteEffects() {
	if f := u.Top; f != nil && f.effects != nil && f.effects.db != nil {
		f.effects.db.NoteEffects(f.effects.commands, f.firstTouch, f.hasOpened)
	}
}

// hasOpened reports whether the frame has opened a key for writing.
func (f *Frame) hasOpened(db *engine.DB, key []byte) bool {
	k := f.undeclared[keyInDB{db, string(key)}]
	if len(f.keys) == 1 && f.keys[0].db == db && bytes.Equal(f.keys[0].name, key) { // that of wake
		k = &f.keys[0]
	}
	return k != nil && k.writable && k.value != nil && k.value.key != nil
}

// sendNothing says that a replica needs none of the unit's changes of a value, from a touch on.
func (hs *API) sendNothing(h *valueHandle, firstTouch int) {
	if h.key != nil && hs.replicatesCommands() {
		own := h.opened.db
		own.NoteEffects(nil, firstTouch, func(db *engine.DB, key []byte) bool { return db == own && bytes.Equal(key, h.key) })
	}
}
