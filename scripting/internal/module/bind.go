package module

// Converting the arguments of a call into those of its callback.

import (
	"slices"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

// A bindPlan has all about a command's arguments that does not depend on their text.
type bindPlan struct {
	params     []binding  // by the index in the signature
	positional []*binding // one for each argument of the callback before the options
	matched    signature.Matched
}

// A binding converts the arguments of one parameter.
type binding struct {
	*signature.Param
	index    int
	text     bool      // it is a string or key
	key      bool      // it declares a key
	writable bool      // of a key
	absent   lua.Value // what the callback gets if the call leaves it out
}

func (cmd *Command) makePlan() {
	sig, plan := cmd.Signature, &cmd.plan
	plan.params = make([]binding, len(sig.Params))
	for i := range sig.Params {
		b := &plan.params[i]
		b.Param, b.index = &sig.Params[i], i
		switch b.Type {
		case signature.String:
			b.text = true
		case signature.Key, signature.ReadKey, signature.WriteKey:
			b.text, b.key, b.writable = true, true, b.Type != signature.ReadKey && !cmd.ReadOnly
		case signature.Flag:
			b.absent = lua.Bool(false)
		}
		if i < sig.Positional && b.Type != signature.Count {
			plan.positional = append(plan.positional, b)
		}
	}
}

// Bind converts the arguments of a call for the callback. The memory limit must be held. The error is a reply.
func (hs *API) Bind(f *Frame, c *command.Ctx, cmd *Command) (err error) {
	f.Cmd, f.spec, f.argv = cmd, c.Spec, c.Args
	f.Proto = c.Reply.Proto()
	plan := &cmd.plan
	places := plan.matched.Known(len(f.argv))
	if places == nil {
		if plan.params == nil {
			cmd.makePlan()
		}
		if places, err = cmd.Signature.Rematch(&plan.matched, f.argv); err != nil {
			return err
		}
	}
	for _, b := range plan.positional {
		v := b.absent
		switch place := &places[b.index]; {
		case place.N == 0:
		case b.List:
			v, err = hs.bindList(f, b, places)
		default:
			v, err = hs.bindOne(f, b, f.argv[place.At])
		}
		if err != nil {
			return err
		}
		f.Args = append(f.Args, v)
	}
	if cmd.Signature.Options != nil {
		options, err := hs.bindOptions(f, places)
		f.Args = append(f.Args, options)
		return err
	}
	return nil
}

func (hs *API) bindList(f *Frame, b *binding, places []signature.Place) (lua.Value, error) {
	list, n := hs.state.NewTable(places[b.index].N, 0), 0
	elements := list.Array() // nothing else refers to the table yet, so it needs no barrier
	for at := range f.Cmd.Signature.Args(places, b.index) {
		v, err := hs.bindOne(f, b, f.argv[at])
		if err != nil {
			return lua.Nil, err
		}
		elements[n] = v
		n++
	}
	return lua.TableValue(list), nil
}

func (hs *API) bindOne(f *Frame, b *binding, arg []byte) (lua.Value, error) {
	if !b.text {
		return hs.parse(f.Cmd.Signature, b.Param, arg)
	}
	if !hs.state.Room(len(arg)) {
		return lua.Nil, command.Error(TextMemory)
	}
	text := hs.state.NewString(arg)
	if b.key {
		n := len(f.keys)
		if n == cap(f.keys) {
			f.keys = slices.Grow(f.keys, 1)
		}
		f.keys = f.keys[:n+1] // Pop has cleared the element
		k := &f.keys[n]
		k.name, k.text, k.db, k.param, k.writable = arg, text, hs.run.Ctx.DB, b.index, b.writable
	}
	return text, nil
}

// parse converts an argument that is neither a string nor a key.
func (hs *API) parse(sig *signature.Signature, p *signature.Param, arg []byte) (lua.Value, error) {
	switch p.Type {
	case signature.Flag:
		return lua.Bool(true), nil
	case signature.Int64:
		n, err := sig.Int64(p, arg)
		return hs.state.NewInt64(n), err
	case signature.Enum, signature.Choice:
		word, err := sig.Word(p, arg)
		return hs.state.NewText(word), err
	}
	n, err := sig.Number(p, arg)
	return lua.Number(n), err
}
