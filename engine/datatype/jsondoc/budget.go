package jsondoc

// What a reply may take. Formatting options, and paths or keys that repeat a value, can make it far larger than the documents.

import "github.com/evald/evald/engine/command"

const (
	textPerByte = 2  // a document counts twice as input, because its text has escapes and indentation
	valueCost   = 16 // bytes of a value in RESP or in Lua, without its text
)

// countInput raises the budget, and the limit of the text, for the open document.
func (c *call) countInput() {
	c.budget.Read(textPerByte * c.doc.Size())
	c.text.limit = min(c.budget.Left(), c.Env.MaxBulk)
}

// countOnce is countInput for a command that may open a key repeatedly. A reply far below the limit needs no set of keys.
func (c *call) countOnce(counted map[string]bool) map[string]bool {
	const mostText = 8 // bytes of compact text for each stored one
	if len(c.text.out)+mostText*c.doc.Size() < c.text.limit/2 || counted[string(c.key)] {
		return counted
	}
	if counted == nil {
		counted = map[string]bool{}
	}
	counted[string(c.key)] = true
	c.countInput()
	return counted
}

// tooLong returns the error for a text that is full.
func (c *call) tooLong() error {
	if c.text.limit < c.Env.MaxBulk {
		return command.ErrQueryMemory
	}
	return errTooLong
}

// afford checks that values fit the budget, before any is replied. hold counts the reply for one. A single value is
// proportional to its document.
func (c *call) afford(values []Value, hold func(*call, Value) error) error {
	if len(values) < 2 || len(values)*valueCost*c.doc.Size() <= c.budget.Left() {
		return nil
	}
	c.budget.Allow(valueCost * c.doc.Size())
	for _, v := range values {
		if err := hold(c, v); err != nil {
			return err
		}
	}
	return nil
}

func (c *call) holdText(n int) error {
	c.KS.YieldPoint(0)
	return c.budget.Hold(valueCost + n)
}

// holdValue counts a value with all that it contains.
func (c *call) holdValue(v Value) error {
	switch {
	case v.Kind() == String:
		return c.holdText(v.Len())
	case v.Kind() != Array && v.Kind() != Object:
		return c.holdText(0)
	}
	err := c.holdText(0)
	for e := v.entries(0); err == nil && e.next(); {
		if err = c.budget.Hold(len(e.name.b)); err == nil {
			err = c.holdValue(e.value)
		}
	}
	return err
}

// holdNames counts the names of an object.
func (c *call) holdNames(v Value) error {
	if v.Kind() == Object {
		for name := range v.Children() {
			if err := c.holdText(len(name)); err != nil {
				return err
			}
		}
	}
	return nil
}

// fitsMemory reports whether maxmemory allows a write that stores size bytes by copying its argument to many targets.
func (c *call) fitsMemory(size int) bool {
	const unchecked = 8 << 10 // as for the commands of Lua modules
	return len(c.targets) < 2 || size <= unchecked || c.KS.Replaying || c.Env.Fits == nil || c.Env.Fits(int64(size), int64(size))
}
