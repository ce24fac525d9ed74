package scripting

// Writing a script's reply into the output buffer of its client.

import (
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/lua"
)

// replyDraft is the client's output buffer while a script's reply is written to it. A script may return the same
// string a million times. So the reply counts for the script's memory limit, and other clients are served
// while it is written.
type replyDraft struct {
	command.Draft     // not begun if the caller is a script: its values are counted anyway
	held          int // bytes counted for it by Keyspace.Hold
}

const (
	smallReply = 256 << 10 // bytes; below, append grows the buffer, and strings are copied at once
	frame      = 64        // most bytes that RESP adds to a value
)

// deliver writes the first result of a script as the reply.
func (r *Runtime) deliver(c *lua.Call) {
	if d := r.session; d != nil {
		d.end()
	}
	if w, ok := r.run.out.(command.Buffered); ok {
		r.run.output.Draft = command.BeginDraft(w)
	}
	r.reply(r.run.out, c.Arg(1), 0)
	// The buffer may have room beyond the limit. The server would then drop the reply of a script that has succeeded.
	if o := &r.run.output; o.Begun() && len(o.Bytes()) >= command.SmallOutput && r.run.out.Full(0) {
		r.state.Stop(errOutput)
	}
}

// room makes room for a value of n bytes, so that the value can be written in one go. It stops the run if the
// reply gets too long.
func (vm *interpreter) room(n int) {
	vm.state.Work(1)
	if o := &vm.run.output; o.Begun() && !o.Fits(n+frame) {
		vm.growOutput(n + frame)
	}
}

func (vm *interpreter) growOutput(n int) {
	o := &vm.run.output
	size, own := o.Growth(n)
	if size <= smallReply {
		return
	}
	if vm.run.out.Full(n) {
		vm.state.Stop(errOutput)
	}
	old := o.held
	vm.hold(own) // there are two buffers until the old one is copied
	o.Grow(size, vm.state.GrowBytes)
	vm.hold(-old)
}

// hold adds n bytes, which may be negative, to the memory of the reply. It stops the run if the limit is
// exceeded.
func (vm *interpreter) hold(n int) {
	vm.run.output.held += n
	vm.opt.KS.Hold(n)
	vm.countHeld()
	vm.state.Settle()
}

// countHeld charges the byte budget for the memory that the run holds outside of Lua: new data, undo,
// messages and the reply.
func (vm *interpreter) countHeld() {
	u := &vm.run
	n := vm.opt.KS.Held() - u.held
	if n > (u.exact+int(u.maxMemory))/2 && u.maxMemory > 0 { // well below the limit, which Lua's values count against too
		n = vm.opt.KS.HeldExactly() - u.held
		u.exact = n
	}
	vm.state.Outside(int64(n))
}

// withdraw removes the part of the reply that has been written.
func (o *replyDraft) withdraw(r *Runtime) {
	if o.Begun() {
		o.TakeBack()
		r.opt.KS.Hold(-o.held)
	}
}

// replyBulk replies a string. It copies a long one in pieces.
func (vm *interpreter) replyBulk(out command.Reply, b []byte) {
	vm.room(len(b))
	o := &vm.run.output
	if len(b) <= smallReply || !o.Begun() {
		out.Bulk(b)
		return
	}
	o.Bulk(b, vm.state.AppendBytes)
}

// replyLine returns a string as one line, and makes room for it in the output.
func (vm *interpreter) replyLine(v lua.Value) string {
	s := v.Str()
	vm.room(len(s))
	if len(s) <= smallReply {
		return oneLine(s)
	}
	vm.hold(2 * len(s)) // oneLine may make two copies
	s = oneLine(s)
	vm.hold(-2 * len(s))
	return s
}
