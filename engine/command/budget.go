package command

// The memory budget of a command whose intermediate results or reply can be far larger than its request and its data.

import "math"

// ErrQueryMemory is the reply of a command that exceeds its Budget.
const ErrQueryMemory Error = "ERR the command needs more memory than query-max-memory allows: ask for less, or raise that parameter"

// inputShare is how many bytes a command may hold for each byte of its input. It covers a value as it is loaded, sorted or
// grouped, and replied.
const inputShare = 4

// A Budget counts the bytes that one command holds. Its limit is query-max-memory plus an allowance for the command's input,
// so a reply that is proportional to the stored data does not depend on the parameter.
type Budget struct {
	held, limit int
	grantable   int // what is left of the largest allowance
}

// NewBudget returns a budget of base bytes, to which Allow and Read can add up to allowance bytes.
func NewBudget(base, allowance int) Budget {
	return Budget{limit: min(base, math.MaxInt/4), grantable: min(allowance, math.MaxInt/4)}
}

// Budget returns a new budget for the command. Its arguments count as input. A command that a primary has accepted has no limit.
func (c *Ctx) Budget() Budget {
	if c.Env.QueryMemory == 0 || c.KS.Replaying {
		return NewBudget(math.MaxInt, 0)
	}
	b := NewBudget(c.Env.QueryMemory, c.Env.MaxBulk)
	for _, arg := range c.Args {
		b.Read(len(arg))
	}
	return b
}

// Allow raises the limit by n bytes, for bookkeeping that is proportional to the input.
func (b *Budget) Allow(n int) {
	n = min(n, b.grantable)
	b.limit, b.grantable = b.limit+n, b.grantable-n
}

// Read raises the limit for n bytes of input. The caller must count a value once, however often it reads it.
func (b *Budget) Read(n int) { b.Allow(inputShare * n) }

// Held returns the bytes that are counted.
func (b *Budget) Held() int { return b.held }

// Left returns how many more bytes fit.
func (b *Budget) Left() int { return b.limit - b.held }

// Hold counts n more bytes, before they are allocated. If they do not fit, it returns ErrQueryMemory and counts nothing.
func (b *Budget) Hold(n int) error {
	if n > b.Left() {
		return ErrQueryMemory
	}
	b.held += n
	return nil
}

// Release gives back n bytes that were held.
func (b *Budget) Release(n int) { b.held -= n }
