package module

// One call of a module's command, from a client or from a script.

import (
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

// Frame is the state of one call of a module's command or RDB callback, or of a function that opens values.
// Frames and their handles are reused.
type Frame struct {
	outer, inner *Frame
	Cmd          *Command      // noCommand in an RDB callback and with inScript
	inScript     bool          // it belongs to a function, trigger or job
	Scattered    bool          // every shard runs this call, and the replies are merged
	Parts        []reply.Value // those replies, if only their merge remains
	spec         *command.Spec // with argv, the call whose permissions apply; nil in a trigger or job
	argv         [][]byte
	Proto        int
	Args         []lua.Value
	options      *optionsHandle
	keys         []frameKey // those that the syntax declares
	undeclared   map[keyInDB]*frameKey
	values       []*valueHandle // the first opened are in use
	opened       int
	unsettled    int            // bytes written since the limits were checked
	grown        int64          // net bytes added by resizing, with those of the calling commands and of finished inner ones
	budget       command.Budget // of module.charge; zero until its first call
	sliced       []byte         // the cells of small slices
	blocking
}

// Command is what a frame knows about the command that it runs.
type Command struct {
	Signature                          *signature.Signature
	Callback, Merge                    lua.Value
	ReadOnly, AllowOOM, Blocking, FIFO bool

	matched signature.Matched // of its latest call
}

// noCommand never changes.
var noCommand Command

// Frames is the stack of a run's frames. Preemption saves and restores it with the run.
type Frames struct {
	Top   *Frame      // nil: none
	Named *[][][]byte // collects the commands of module.replicate; nil if no replica needs them
	first *Frame
}

// Succeeded passes a nested command's growth on to its caller.
func (f *Frame) Succeeded() {
	if f.outer != nil {
		f.outer.grown = f.grown
	}
}

// maxKeptHandles bounds what a frame keeps for the next call.
const maxKeptHandles = 64

// Push begins a frame.
func (u *Frames) Push() *Frame {
	next := &u.first
	if u.Top != nil {
		next = &u.Top.inner
	}
	if *next == nil {
		*next = &Frame{outer: u.Top, Cmd: &noCommand}
	}
	if u.Top != nil {
		(*next).grown = u.Top.grown
	}
	u.Top = *next
	return u.Top
}

// Pop ends the innermost frame. Handles that Lua may have kept are never reused, so they stay expired.
func (u *Frames) Pop(kept bool) {
	f := u.Top
	for _, h := range f.values[:f.opened] {
		h.frame, h.key, h.opened, h.m = nil, nil, nil, engine.ModuleValue{}
	}
	for i := 0; i < len(f.Args); i++ { // clear, and so a range loop, costs more for a few pointers
		f.Args[i] = lua.Nil
	}
	for i := range f.keys {
		k := &f.keys[i]
		k.name, k.text, k.db, k.value = nil, lua.Nil, nil, nil
	}
	if f.options != nil && f.options.sig != nil {
		f.options.close()
	}
	if kept || len(f.keys)+len(f.undeclared) > maxKeptHandles {
		f.values, f.keys, f.options = nil, nil, nil
	}
	f.Args, f.keys, f.opened, f.unsettled, f.grown = f.Args[:0], f.keys[:0], 0, 0, 0
	if f.Blocked {
		f.blocking = blocking{}
	}
	f.Cmd, f.inScript, f.Scattered, f.spec, f.argv, f.undeclared = &noCommand, false, false, nil, nil, nil
	f.Parts, f.budget, f.sliced, u.Top = nil, command.Budget{}, f.sliced[:0], f.outer
}

// Bind converts the arguments of a call for the callback. The memory limit must be held. The error is a reply.
func (hs *API) Bind(f *Frame, c *command.Ctx, cmd *Command) error {
	f.Cmd, f.spec, f.argv, f.Proto = cmd, c.Spec, c.Args, c.Reply.Proto()
	sig := cmd.Signature
	places, err := sig.Rematch(&cmd.matched, c.Args)
	if err != nil {
		return err
	}
	for i := range sig.Positional {
		p, place, v := &sig.Params[i], &places[i], lua.Nil
		switch {
		case p.Type == signature.Count:
			continue
		case p.Type == signature.Flag:
			v = lua.Bool(place.N > 0)
		case place.N == 0:
		case p.List:
			v, err = hs.bindList(f, i, places)
		default:
			v, err = hs.bindOne(f, i, c.Args[place.At])
		}
		if err != nil {
			return err
		}
		f.Args = append(f.Args, v)
	}
	if sig.Options != nil {
		options, err := hs.bindOptions(f, places)
		f.Args = append(f.Args, options)
		return err
	}
	return nil
}

func (hs *API) bindList(f *Frame, param int, places []signature.Place) (lua.Value, error) {
	list, n := hs.state.NewTable(places[param].N, 0), 0
	for at := range f.Cmd.Signature.Args(places, param) {
		v, err := hs.bindOne(f, param, f.argv[at])
		if err != nil {
			return lua.Nil, err
		}
		n++
		list.SetInt(hs.state, n, v)
	}
	return lua.TableValue(list), nil
}

func (hs *API) bindOne(f *Frame, param int, arg []byte) (lua.Value, error) {
	p := &f.Cmd.Signature.Params[param]
	switch p.Type {
	case signature.Integer, signature.Number, signature.Double:
		n, err := f.Cmd.Signature.Number(p, arg)
		return lua.Number(n), err
	case signature.Int64:
		n, err := f.Cmd.Signature.Int64(p, arg)
		return hs.state.NewInt64(n), err
	case signature.Enum, signature.Choice:
		word, err := f.Cmd.Signature.Word(p, arg)
		return hs.state.NewText(word), err
	}
	if !hs.state.Room(len(arg)) {
		return lua.Nil, command.Error(TextMemory)
	}
	text := hs.state.NewString(arg)
	if p.Type != signature.String {
		f.keys = append(f.keys, frameKey{})
		k := &f.keys[len(f.keys)-1]
		k.name, k.text, k.db, k.param, k.writable = arg, text, hs.run.Ctx.DB, param, p.Type != signature.ReadKey && !f.Cmd.ReadOnly
	}
	return text, nil
}

// InCommand reports whether the innermost running code is a module's command.
func (u *Frames) InCommand() bool { return u.Top != nil && !u.Top.inScript }

// Command returns the frame of the running module command, or raises an error.
func (u *Frames) Command(c *lua.Call) *Frame {
	f := u.Top
	if f == nil || f.Cmd.Signature == nil {
		c.Errorf("this function can only be called inside a module's command")
	}
	return f
}
