package scripting

// The commands that a module names for replicas which cannot take its changes as patches.

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine/double"
	"github.com/evald/evald/scripting/lua"
)

// callReplicated is call. If a replica needs them, it also notes the commands that stand for the call's changes.
func (ms *modules) callReplicated(c *command.Ctx, cmd *customCommand) error {
	if cmd.flags&flagNoWrites != 0 || ms.opt.ReplicatesCommands == nil || !ms.opt.ReplicatesCommands() {
		return ms.call(c, cmd)
	}
	var named [][][]byte
	var verbatim [][]byte
	if cmd.spec.Replication == command.Verbatim {
		name, _, _ := strings.Cut(cmd.name, "|") // it may be renamed here
		verbatim = [][]byte{[]byte(name)}
		for _, arg := range c.Args[1:] {
			verbatim = append(verbatim, bytes.Clone(arg))
		}
	}
	defer func(outer *[][][]byte) { ms.run.named = outer }(ms.run.named)
	ms.run.named = &named
	db, first := c.DB, c.KS.UnitTouches()
	err := ms.call(c, cmd)
	if named == nil && verbatim != nil {
		named = [][][]byte{verbatim}
	}
	if err == nil && named != nil {
		db.NoteEffects(named, first)
	}
	return err
}

// replicate is module.replicate(command, ...).
func (ms *modules) replicate(c *lua.Call) int {
	if ms.run.commandFrame(c).cmd.flags&flagNoWrites != 0 {
		c.Errorf("module.replicate needs a command that may write")
	}
	c.CheckString(1)
	size := 0
	for i := 1; i <= c.N(); i++ {
		if v := c.Arg(i); v.IsString() {
			size += len(v.Bytes())
		} else if !v.IsNumber() && !v.IsInt64() {
			c.TypeError(i, "string or number")
		}
	}
	if ms.run.named == nil {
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
	*ms.run.named = append(*ms.run.named, args)
	return 0
}
