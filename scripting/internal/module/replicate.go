package module

// The commands that a module names for replicas which cannot take its changes as patches.

import (
	"bytes"
	"strconv"

	"github.com/evald/evald/engine/double"
	"github.com/evald/evald/scripting/lua"
)

// replicate is module.replicate(command, ...).
func (hs *API) replicate(c *lua.Call) int {
	if hs.run.Frames.Command(c).Cmd.ReadOnly {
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
	if hs.run.Frames.Named == nil {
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
	*hs.run.Frames.Named = append(*hs.run.Frames.Named, args)
	return 0
}
