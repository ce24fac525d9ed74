package module

// One call of a module's command, from a client or from a script.

import (
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/scripting/internal/callback"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

// Frame is the state of one call of a module's command or RDB callback, or of a function that opens values.
// Frames and their handles are reused.
type Frame struct {
	frameCall
	blocking     // zero unless Blocked is set
	outer, inner *Frame

	// These keep their memory for the next call. Pop empties them.
	Args    []lua.Value
	options *optionsHandle
	keys    []frameKey     // those that the syntax declares
	values  []*valueHandle // the first opened are in use
	sliced  []byte         // the cells of small slices
}

// frameCall is the part of a Frame that Pop clears as a whole. Between calls only Cmd is set, to noCommand.
type frameCall struct {
	Cmd        *Command      // noCommand in an RDB callback and with inScript
	inScript   bool          // it belongs to a function, trigger or job
	kind       callback.Kind // Wake, Upgrade or RDB while that callback runs, and otherwise 0
	upkeep     bool          // the server has begun the run, for one value
	Scattered  bool          // every shard runs this call, and the replies are merged
	Parts      []reply.Value // those replies, if only their merge remains
	spec       *command.Spec // with argv, the call whose permissions apply; nil in a trigger or job
	argv       [][]byte
	Proto      int
	undeclared map[keyInDB]*frameKey
	opened     int
	firstTouch int            // with inScript: the touches of the unit before the frame
	unsettled  int            // bytes written since the limits were checked
	grown      int64          // net bytes added by resizing, with those of the calling commands and of finished inner ones
	budget     command.Budget // of module.charge; zero until its first call
	effects    *effects       // nil until a frame with inScript calls module.replicate
	resume     []byte         // the cursor of module.resume, or nil
	left       int            // its second argument
}

// Command is what a frame knows about the command that it runs.
type Command struct {
	Signature                          *signature.Signature
	Callback, Merge                    lua.Value
	ReadOnly, AllowOOM, Blocking, FIFO bool

	plan bindPlan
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
	if u.Top != nil || u.first == nil {
		return u.pushNew()
	}
	u.Top = u.first
	return u.first
}

// pushNew is Push inside another frame, or for the first time.
func (u *Frames) pushNew() *Frame {
	next := &u.first
	if u.Top != nil {
		next = &u.Top.inner
	}
	if *next == nil {
		*next = &Frame{outer: u.Top, frameCall: frameCall{Cmd: &noCommand}}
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
	for i, args := 0, f.Args; i < len(args); i++ { // clear, and so a range loop, costs more for a few pointers
		args[i] = lua.Value{}
	}
	for i, keys := 0, f.keys; i < len(keys); i++ {
		keys[i] = frameKey{}
	}
	if f.options != nil && f.options.sig != nil {
		f.options.close()
	}
	if kept || len(f.keys)+len(f.undeclared) > maxKeptHandles {
		f.values, f.keys, f.options = nil, nil, nil
	}
	f.Args, f.keys, f.sliced = f.Args[:0], f.keys[:0], f.sliced[:0]
	if f.Blocked {
		f.blocking = blocking{}
	}
	f.frameCall = frameCall{}
	f.Cmd, u.Top = &noCommand, f.outer
}

// InCommand reports whether the innermost running code is a module's command.
func (u *Frames) InCommand() bool { return u.Top != nil && !u.Top.inScript }
