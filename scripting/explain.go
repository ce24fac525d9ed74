package scripting

// SCRIPT EXPLAIN, an extension.

import (
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/command/disclose"
	"github.com/evald/evald/scripting/trigger"
)

// effect is one write command that a script called.
type effect struct{ args [][]byte }

func newEffect(args [][]byte) (e effect) {
	for _, a := range args {
		e.args = append(e.args, append([]byte(nil), a...))
	}
	return e
}

// recordEffect hears of every command that a dry run is about to call, and keeps the writes for the reply of SCRIPT EXPLAIN.
func (r *Runtime) recordEffect(spec *command.Spec, args [][]byte) {
	if !r.viewer.observe(spec, args) {
		args = [][]byte{args[0], []byte(disclose.Redacted)}
	}
	if spec.Flags&(command.Write|command.MayReplicate) != 0 {
		r.run.effects = append(r.run.effects, newEffect(args))
	}
}

// scriptExplain is a dry run: it runs a script or function and undoes all its changes. It replies the result and the write
// commands that were called. SCRIPT EXPLAIN script | sha1 | function numkeys [key ...] [arg ...]
//
// A script with the shebang "#!lua function=name" stands for FCALL name, as in the debugger.
func (r *Runtime) scriptExplain(c *command.Ctx) error {
	r.useScripts()
	inner := *c
	inner.Args = c.Args[1:]
	prepare := r.explainScript
	if name := shebangFunction(string(inner.Args[1])); name != "" {
		inner.Args = append([][]byte{inner.Args[0], []byte(name)}, inner.Args[2:]...)
		prepare = r.explainFunction
	} else if r.loader.function(inner.Args[1]) != nil { // one word is no script that does anything
		prepare = r.explainFunction
	}
	run, err := prepare(&inner)
	if err != nil {
		return err
	}
	mark, fields := c.Reply.DeferMap(), 2
	c.Reply.BulkString("result")
	err = r.dryRun(c, run)
	if err != nil {
		c.Reply.Error(err.Error())
	}
	c.Reply.BulkString("effects")
	c.Reply.Array(len(r.run.effects))
	for _, e := range r.run.effects {
		c.Reply.Array(len(e.args))
		for _, a := range e.args {
			c.Reply.Bulk(a)
		}
	}
	if err != nil && r.run.undo { // a real call would keep none of the effects
		c.Reply.BulkString("rolled_back")
		c.Reply.Bool(true)
		fields++
	}
	c.Reply.EndMap(mark, fields)
	r.run.explain, r.run.effects = false, nil
	return nil
}

// dryRun runs a script and the triggers that it fires, and undoes both. A trigger's error replaces the script's result.
func (r *Runtime) dryRun(c *command.Ctx, run func() error) error {
	save, first := r.savepoint(), c.KS.UnitTouches()
	var result replyDraft
	if w, ok := c.Reply.(command.Buffered); ok {
		result.Draft = command.BeginDraft(w)
	}
	err := run()
	undo := r.run.undo
	if c.KS.Watched {
		if !c.Client.ReadsAllKeys(c) {
			r.viewer.call = c
			defer func() { r.viewer = viewer{} }()
		}
		if refusal := r.opt.Triggers.Fire(first, trigger.DryRun); refusal != nil {
			result.withdraw(r)
			err, undo = trigger.Reply(c, r.userOf(c), false, refusal), true
		}
	}
	r.run.save, r.run.undo = save, undo
	r.settle(true)
	return err
}

// mayCall returns the error if the client may not do by the named command what it is about to try.
func mayCall(c *command.Ctx, name string) error {
	call := *c
	call.Spec = c.Env.Table.Lookup([]byte(name))
	return c.Client.Allowed(&call)
}

// explainScript returns how to run a script without leaving a change. The client must be allowed to run it otherwise.
func (r *Runtime) explainScript(c *command.Ctx) (run func() error, err error) {
	n, err := numkeys(c)
	if err != nil {
		return nil, err
	}
	s, name := r.script(c.Args[1]), "evalsha"
	if s == nil {
		name = "eval"
	}
	if err := mayCall(c, name); err != nil {
		return nil, err
	}
	if s == nil {
		s, err = r.compile("explain", c.Args[1], r.Limits.MaxSource)
	} else if s.proto == nil {
		err = r.openScript(s)
	}
	if err == nil {
		err = r.admit(c, s.limits.flags, false)
	}
	if err != nil {
		return nil, err
	}
	return func() error {
		r.begin(c, s.sha, s.limits, false, nil, nil)
		r.run.explain, r.run.effects = true, nil
		r.setArgGlobals(c, n)
		return r.finish(r.state.Run(s.proto, r.onResult))
	}, nil
}

// explainFunction does the same for a function. The client must be allowed to call it.
func (r *Runtime) explainFunction(c *command.Ctx) (run func() error, err error) {
	if err := mayCall(c, "fcall"); err != nil {
		return nil, err
	}
	f, n, err := r.openCalled(c, false)
	if err == nil {
		err = r.checkInspection(c, f)
	}
	if err != nil {
		return nil, err
	}
	owner, err := r.authorize(c, f, n)
	if err != nil {
		return nil, err
	}
	return func() error {
		r.begin(c, f.name, scriptLimits{flags: f.flags}, false, nil, nil)
		r.runAs(owner, f)
		r.run.function, r.run.explain, r.run.effects = true, true, nil
		return r.runCallback(f, c.Args[3:3+n], c.Args[3+n:])
	}, nil
}
