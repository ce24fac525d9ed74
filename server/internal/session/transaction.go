package session

// MULTI and WATCH.

import (
	"slices"
	"unsafe"

	"github.com/evald/evald/engine/command"
)

// A Transaction is what precedes EXEC. The zero value stands for none.
type Transaction struct {
	Open     bool // MULTI was called
	Aborted  bool // a command was refused while it was open: EXEC fails
	Conflict bool // a watched key has changed, possibly before MULTI: EXEC replies null

	Queued []Command
	Bytes  int           // of their arguments
	Flags  command.Flags // of all of them: EXEC is refused if one of them would be
	args   int
}

// A Command waits for EXEC.
type Command struct {
	Spec  *command.Spec
	Args  [][]byte
	HasID bool // as in command.Ctx
}

// Queue adds a command. The transaction keeps its arguments.
func (t *Transaction) Queue(c Command) {
	t.Queued = append(t.Queued, c)
	for _, a := range c.Args {
		t.Bytes += len(a)
	}
	t.args += len(c.Args)
	t.Flags |= c.Spec.CallFlags(c.Args)
}

// Memory returns the bytes that the queued commands take. For short arguments that is many times their length.
func (t *Transaction) Memory() int {
	return t.Bytes + t.args*int(unsafe.Sizeof([]byte{})) + cap(t.Queued)*int(unsafe.Sizeof(Command{}))
}

// Doomed reports whether the transaction is open and cannot run.
func (t *Transaction) Doomed() bool { return t.Open && t.Aborted }

// HasScript reports whether a script is among the commands.
func (t *Transaction) HasScript() bool {
	return slices.ContainsFunc(t.Queued, func(c Command) bool { return c.Spec.Group == command.GroupScripting })
}

// HasID reports whether the name of one of the commands has a call id.
func (t *Transaction) HasID() bool {
	return slices.ContainsFunc(t.Queued, func(c Command) bool { return c.HasID })
}

// A Watch is one key that one session watches.
type Watch struct {
	Session *Session
	Key     string // the number of the database as one byte, and then the key
	DB      int
	Existed bool
	Unit    uint64 // the execution unit that began the watch. Its own changes do not count
}
