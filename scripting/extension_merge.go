package scripting

// Exact replies: module.forward, and the commands without keys whose replies from all shards a callback merges.

import (
	"strconv"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/scripting/internal/module"
	"github.com/evald/evald/scripting/lua"
)

// forward is module.forward(command, ...).
func (ms *modules) forward(c *lua.Call) int {
	s := &ms.run.sink
	proto := s.proto
	s.proto = ms.api.CommandFrame(c, "module.forward").Proto
	v := ms.host.invoke(c, moduleForm)
	if s.proto = proto; s.failed {
		c.Throw(v)
	}
	return c.Return1(v)
}

// mergeClient is a command.Client of a shard.
type mergeClient interface {
	// Merging says which step of an OnAllShards command is running. If another shard asks for this shard's part, proto is
	// the RESP version of the original caller, else 0. parts are the RESP3 replies of all shards, once they have arrived.
	Merging() (proto int, parts []reply.Value)
}

const errMergeInScript command.Error = "ERR this command reads all shards, so it is not allowed in transactions and scripts"

// prepareMerge chooses the steps that a call of a command with a merge callback runs.
func (ms *modules) prepareMerge(f *module.Frame, c *command.Ctx) error {
	proto := 0
	if client, ok := c.Client.(mergeClient); ok && c.Mode == command.FromClient {
		proto, f.Parts = client.Merging()
	}
	switch split := ms.opt.Env.Split; {
	case proto != 0:
		f.Scattered, f.Proto = true, proto
	case f.Parts != nil:
		ms.run.tape = nil // a recording cannot hold the parts
	case split != nil && split():
		return errMergeInScript
	}
	return nil
}

// callMerged runs both callbacks. Without other shards the only part is converted in the same way, so that merge sees no difference.
func (ms *modules) callMerged(c *lua.Call, f *module.Frame) int {
	s, part := &ms.run.sink, lua.Nil
	if f.Parts == nil {
		if n := c.CallCallback(f.Cmd.Callback, f.Args...); n > 0 {
			part = c.Pushed(-n)
		}
		if t := part.Table(); t != nil && t.Get(ms.values.err).IsString() {
			return c.Return1(part)
		}
	}
	proto := s.proto
	s.reset(ms.interpreter, 3)
	s.form = moduleForm
	if f.Parts == nil {
		s.Array(1)
		ms.host.reply(s, part, 1)
	} else {
		ms.state.Hold()
		s.value(reply.Value{Kind: '*', Elems: f.Parts})
		ms.state.Release()
	}
	if s.full {
		ms.state.Stop(lua.ErrMemory)
	}
	args := append([]lua.Value{s.result}, f.Args...)
	s.reset(ms.interpreter, proto)
	return c.CallMulti(f.Cmd.Merge, args...)
}

// value adds a RESP3 reply of another shard.
func (s *sink) value(v reply.Value) {
	switch n := len(v.Elems); v.Kind {
	case '*':
		s.Array(n)
	case '%':
		s.Map(n / 2)
	case '~':
		s.Set(n)
	case '+':
		s.Status(v.Text)
	case '-':
		s.Error(v.Text)
	case ':':
		i, _ := strconv.ParseInt(v.Text, 10, 64)
		s.Int(i)
	case ',':
		f, _ := strconv.ParseFloat(v.Text, 64)
		s.Double(f)
	case '#':
		s.Bool(v.Text == "t")
	case '(':
		s.BigNumber(v.Text)
	case '=':
		s.Verbatim(v.Text[:3], v.Text[4:])
	case '$':
		s.BulkString(v.Text)
	default:
		s.Nil()
	}
	for _, e := range v.Elems {
		if s.room(0) {
			s.value(e)
		}
	}
}
