package jsondoc

// Commands that write. They calculate their results from the old values before they change any. A value that a path
// matches twice changes once.

import (
	"slices"
	"strconv"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
)

// putMode holds the differences between JSON.SET, JSON.MSET and JSON.MERGE.
type putMode struct{ nx, xx, merge bool }

func (c *call) set() error {
	var mode putMode
	for i := 4; i < len(c.Args); i++ {
		switch {
		case c.Is(i, "fpha"):
			return unsupported("FPHA")
		case c.Is(i, "format"):
			return unsupported("FORMAT")
		case i == 4 && c.Is(i, "nx"):
			mode.nx = true
		case i == 4 && c.Is(i, "xx"):
			mode.xx = true
		default:
			return command.ErrSyntax
		}
	}
	return c.replyDone(c.put(1, mode))
}

func (c *call) mergePatch() error { return c.replyDone(c.put(1, putMode{merge: true})) }

func (c *call) replyDone(done bool, err error) error {
	if err == nil && done {
		c.Reply.Status("OK")
	} else if err == nil {
		c.Reply.Nil()
	}
	return err
}

// mset uses a savepoint because a triple may depend on an earlier one, and so cannot be validated in advance.
func (c *call) mset() error {
	if len(c.Args)%3 != 1 {
		return command.WrongArity(c.Spec.Name)
	}
	save := c.KS.Savepoint()
	for i := 1; i < len(c.Args); i += 3 {
		c.items = c.items[:0]
		done, err := c.put(i, putMode{})
		if err == nil && !done {
			err = c.noPath("")
		}
		if err == nil && c.Env.MaxUnit > 0 && c.KS.UnitExceeds(c.Env.MaxUnit) {
			err = command.ErrUnitTooLarge
		}
		if err != nil {
			c.KS.RollbackTo(save)
			return err
		}
	}
	c.KS.Release(save)
	return c.replyDone(true, nil)
}

// put stores the key, path and value that begin at argument i.
func (c *call) put(i int, mode putMode) (done bool, err error) {
	v, err := c.value(i + 2)
	if err == nil {
		err = c.open(i, i+1)
	}
	e, found, atRoot := &c.editor, len(c.matches) > 0, len(c.path.steps) == 0
	if err != nil || found && mode.nx || !found && mode.xx {
		return false, err
	}
	if !found && !atRoot {
		return c.addMember(v, mode)
	}
	c.choose(Value.Exists)
	if err := c.admit(v, 0); err != nil {
		return false, err
	}
	switch {
	case atRoot && !(mode.merge && found):
		if mode.merge {
			v = v.withoutNulls(e.pacer)
		}
		e.setRoot(v)
		c.Notify(engine.EventModule, c.Spec.Name, c.key)
	case !mode.merge:
		c.apply(true, func(_ int, old Value) Value { return e.replace(old, v) })
	case v.Kind() == Null && !atRoot:
		c.applyToParents(c.Spec.Name, func(parent Value, pos int) Value {
			if parent.Kind() == Object {
				return e.remove(parent, pos)
			}
			return e.descend(parent, location{uint32(pos)}, func(old Value) Value { return e.replace(old, v) })
		})
	default:
		c.apply(false, func(_ int, old Value) Value { return e.merge(old, v) })
	}
	return true, nil
}

// addMember handles a path without a match: its last name may be a new member of an existing object.
func (c *call) addMember(v Value, mode putMode) (done bool, err error) {
	n := len(c.path.steps) - 1
	last := &c.path.steps[n]
	switch {
	case !c.doc.Exists():
		return false, errNotAtRoot
	case !c.path.Singular():
		return false, errNotStatic
	case last.selector == byIndex:
		return false, errNoElement
	}
	if err := c.find(c.path.steps[:n]); err != nil {
		return false, err
	}
	c.choose(func(parent Value) bool { return parent.Kind() == Object })
	if err := c.admit(v, 1); err != nil {
		return false, err
	}
	if mode.merge {
		v = v.withoutNulls(c.editor.pacer)
	}
	if !mode.merge || v.Kind() != Null {
		c.apply(false, func(_ int, parent Value) Value { return c.editor.add(parent, last.name, v) })
	}
	return len(c.targets) > 0, nil
}

// applyToParents is apply for a change that may remove the targets.
func (c *call) applyToParents(event string, change func(parent Value, pos int) Value) {
	c.order(true)
	c.recordEffects(func() {
		for _, i := range slices.Backward(c.targets) {
			at := c.finder.location(i)
			c.editor.update(at[:len(at)-1], func(parent Value) Value { return change(parent, int(at[len(at)-1])) })
		}
	})
	c.notify(event)
}

func (c *call) del() error {
	if err := c.openUpTo(3); err != nil {
		return err
	}
	c.choose(Value.Exists)
	if len(c.path.steps) > 0 {
		c.applyToParents("json.del", c.editor.remove)
	} else if c.DB.Delete(c.key) {
		c.notify("json.del")
	}
	c.Reply.Int(int64(len(c.targets)))
	return nil
}

func (c *call) clear() error {
	if err := c.openUpTo(3); err != nil {
		return err
	}
	if !c.doc.Exists() {
		return errNoKey
	}
	c.choose(func(v Value) bool { return v.isContainer() && len(v.b) > 0 || v.IsNumber() && v.Float() != 0 })
	c.apply(true, func(_ int, old Value) Value {
		if old.IsNumber() {
			return c.editor.replace(old, Value{b: append(c.editor.alloc(1), '0'), tag: tagInteger})
		}
		return c.editor.replace(old, container(old.Kind(), nil))
	})
	c.Reply.Int(int64(len(c.targets)))
	return nil
}

func (c *call) toggle() error {
	if err := c.openUpTo(3); err != nil {
		return err
	}
	if err := c.require(Bool, " or not a bool"); err != nil {
		return err
	}
	for _, i := range c.targets {
		c.results[i] = 1
		if c.matches[i].Bool() {
			c.results[i] = 0
		}
	}
	c.apply(false, func(_ int, old Value) Value {
		return c.editor.replace(old, Value{b: strconv.AppendBool(c.editor.alloc(5), !old.Bool())})
	})
	if c.path.legacy {
		c.Reply.BulkString(strconv.FormatBool(c.lastResult() == 1))
	} else {
		c.replyResults()
	}
	return nil
}

func arithmetic(op byte) func(*call) error { return func(c *call) error { return c.calculate(op) } }

func (c *call) calculate(op byte) error {
	operand, err := c.value(3)
	if err == nil {
		err = c.open(1, 2)
	}
	switch {
	case err != nil:
		return err
	case !operand.IsNumber():
		return wrongKind(Float, operand)
	case !c.doc.Exists():
		return errNoKey
	}
	var last Value
	c.choose(Value.IsNumber)
	for i, old := range c.matches { // each match becomes its new value
		c.matches[i] = Value{}
		if start := len(c.items); old.IsNumber() {
			if c.items, err = calculate(c.items, old, op, operand); err != nil {
				return err
			}
			last, _ = cutItem(nil, c.items[start:])
			c.matches[i] = last
		}
		c.KS.YieldPoint(0)
	}
	c.apply(false, func(i int, old Value) Value { return c.editor.replace(old, c.matches[i]) })
	switch {
	case c.direct != nil:
		c.direct.Receive(c.matches)
	case c.Reply.Proto() == 3:
		c.path.legacy = false
		c.replyEach(c.replyValue)
	case !c.path.legacy:
		c.text.limit = engine.MaxModuleBuffer // maxMatches bounds the text
		c.printMatches(false)
		c.Reply.Bulk(c.text.out)
	case last.Exists():
		c.Reply.Bulk(last.b)
	default:
		return c.noPath(" or does not contains a number") // sic
	}
	return nil
}

func (c *call) strAppend() error {
	tail, err := c.value(len(c.Args) - 1)
	switch {
	case err != nil:
	case tail.Kind() != String:
		err = wrongKind(String, tail)
	case len(c.Args) == 3:
		err = c.open(1, len(c.Args))
	default:
		err = c.openUpTo(4)
	}
	if err == nil {
		err = c.require(String, " or not a string")
	}
	if err == nil {
		err = c.admit(tail, 0)
	}
	if err != nil {
		return err
	}
	for _, i := range c.targets {
		c.results[i] = c.matches[i].Len() + tail.Len()
		if c.results[i] > min(c.Env.MaxBulk, engine.MaxModuleBuffer) {
			return command.ErrStringTooLong
		}
	}
	c.apply(false, func(_ int, old Value) Value { return c.editor.appendString(old, tail) })
	c.replyResults()
	return nil
}
