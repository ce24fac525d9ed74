package command

import (
	"strings"

	"github.com/evald/evald/engine"
)

// Script tells Check about the script that calls a command.
type Script struct {
	ReadOnly   bool // nothing may be written: EVAL_RO and its like, or the flag no-writes
	AllowOOM   bool // the flag allow-oom, or there was memory when the script began
	Drains     bool // the flag allow-oom itself
	AnyCommand bool // DEBUG SET-DISABLE-DENY-SCRIPTS
	AnySlot    bool // the flag allow-cross-slot-keys, or no declaration at all
	AllShards  bool // it runs on every shard, so keys of any slot are what it expects
	Callback   bool // a trigger or job: it is never preempted
	Wrote      bool // it has written already, so it may go on, whatever memory and disk say
	Urgent     bool // a callback that must not wait for work in the background

	CallsFunctions bool // it may run the commands with Spec.CallsFunction

	// Owner is the user whose permissions the script has instead of its client's, or "".
	Owner string

	// ViewsCaughtUp are the search indexes that a command of the script has brought up to date.
	ViewsCaughtUp engine.ViewSet
}

// Owner returns the user whose permissions apply to the call instead of its client's, or "".
func (c *Ctx) Owner() string {
	if c.Script == nil {
		return ""
	}
	return c.Script.Owner
}

// MayUseReserve reports whether the script may add data on a full disk. Freeing space can take that: a job is leased before it is removed.
func (s *Script) MayUseReserve(env *Env) bool {
	return s.Drains && env.Removals == AllRemovals && env.UseReserve != nil && env.UseReserve()
}

// Removals is a set of writes that add no data.
type Removals uint8

// The sets.
const (
	NoRemovals  Removals = iota
	OnlyFlushes          // FLUSHALL and FLUSHDB, from a client and outside a transaction
	AllRemovals          // the writes without DenyOOM, which also run above maxmemory
)

// RefusesWrite returns RefuseWrites, unless a write with these flags is exempt.
func (env *Env) RefusesWrite(flags Flags) error {
	if env.Removals == AllRemovals && flags&DenyOOM == 0 {
		return nil
	}
	return env.RefuseWrites
}

// Check is the one ordered list of reasons to refuse a call. Every call of a client or a script goes
// through it, also when a transaction queues it. c.Spec must be set. The order is visible to clients.
// Scripts get error texts of their own, as in Redis.
func Check(c *Ctx) error {
	if c.Script == nil {
		return CheckClient(c, true)
	}
	s := c.Spec
	if !s.takes(len(c.Args)) {
		return ErrScriptArity
	}
	if s.Flags&NoScript != 0 && (!c.Script.AnyCommand || s.Group == GroupScripting) && // a script cannot start another
		!(s.CallsFunction && c.Script.CallsFunctions) {
		return ErrNotFromScript
	}
	if err := c.Client.Allowed(c); err != nil {
		return scriptDenied(err)
	}
	return CheckPermitted(c)
}

// CheckClient is Check for a call that no script makes. restricted may be false only if the client is authenticated, and
// neither Client.Allowed nor Client.Refuses would refuse it any call now. They are then not asked.
func CheckClient(c *Ctx, restricted bool) error {
	s, env := c.Spec, c.Env
	if !s.takes(len(c.Args)) {
		return WrongArity(s.full)
	}
	if restricted && s.Flags&NoAuth == 0 && !c.Client.Authenticated() {
		return ErrNoAuth
	}
	if s.Flags&NoMulti != 0 && c.Mode&Queueing != 0 {
		return ErrNoMulti
	}
	if restricted {
		if err := c.Client.Allowed(c); err != nil {
			return err
		}
	}
	if env.Redirect != nil {
		if err := env.Redirect(c); err != nil {
			return err
		}
	}
	if env.OutOfMemory || env.RefuseWrites != nil || env.ReadOnlyReplica {
		flags := s.CallFlags(c.Args)
		if c.HasID && c.Mode&Queueing == 0 {
			flags &^= DenyOOM // a repeat adds no data, and Env.CallWithID checks a first call
		}
		err := env.Refuses(flags)
		if err != nil && err == env.RefuseWrites && env.Removals == OnlyFlushes && c.Mode&Queueing == 0 && !env.ReadOnlyReplica &&
			(s.full == "flushall" || s.full == "flushdb") {
			err = nil
		}
		if err != nil {
			return err
		}
	}
	if env.Loading && s.Flags&Loading == 0 {
		return ErrLoading
	}
	if env.MaxUnit > 0 && s.Flags&Grows == Grows && sizeOf(c.Args[1:]) > env.MaxUnit {
		return ErrUnitTooLarge // it would write at least as much
	}
	if restricted {
		return c.Client.Refuses(c)
	}
	return nil
}

// CheckPermitted is the rest of Check for a script's call that the client's user may make.
func CheckPermitted(c *Ctx) error {
	s, env, script := c.Spec, c.Env, c.Script
	if env.Redirect != nil {
		if err := env.Redirect(c); err != nil {
			return err
		}
	}
	if s.Flags&(Write|MayReplicate) != 0 && script.ReadOnly {
		return ErrScriptReadOnly
	}
	if script.Wrote {
		return nil
	}
	if s.Flags&Write != 0 {
		if env.ReadOnlyReplica {
			return ErrReadOnly
		}
		if err := env.RefusesWrite(s.Flags); err != nil && !script.MayUseReserve(env) {
			return err
		}
	}
	if s.Flags&DenyOOM != 0 && !script.AllowOOM {
		return env.RefuseForMemory()
	}
	return nil
}

// CheckScript is the list of refusals at the start of a script that declares what it does. flags are the
// command flags that follow from the declaration. Check has looked at them already, except for a script
// that the same transaction has loaded.
func (env *Env) CheckScript(flags Flags) error {
	switch {
	case flags&Write == 0:
		return nil
	case env.ReadOnlyReplica:
		return ErrScriptReplica
	case env.RefuseWrites == ErrNoReplicas:
		return ErrNoReplicas
	case env.RefusesWrite(flags) != nil:
		return ErrScriptDisk
	case flags&DenyOOM != 0 && env.OutOfMemory:
		return env.RefuseForMemory()
	}
	return nil
}

// RefuseForMemory returns ErrOOM. If eviction is only held up by a preempted unit, it raises engine.Conflict instead, so the command runs
// again after that unit.
func (env *Env) RefuseForMemory() error {
	if env.EvictionHeldUp {
		panic(engine.Conflict{})
	}
	return ErrOOM
}

// Refuses returns the error that a call with these flags gets now because of memory, the disk or the role
// of a replica. It can raise engine.Conflict.
func (env *Env) Refuses(flags Flags) error {
	switch {
	case flags&DenyOOM != 0 && env.OutOfMemory:
		return env.RefuseForMemory()
	case flags&Write == 0:
		return nil
	case env.RefusesWrite(flags) != nil:
		return env.RefuseWrites
	case env.ReadOnlyReplica:
		return ErrReadOnly
	}
	return nil
}

// CheckArity returns the error of a call with too few or too many arguments.
func CheckArity(s *Spec, args [][]byte) error {
	if !s.takes(len(args)) {
		return WrongArity(s.full)
	}
	return nil
}

// takes reports whether a call may have n arguments, the name included.
func (s *Spec) takes(n int) bool { return n == s.Arity || s.Arity <= 0 && n >= -s.Arity }

// scriptDenied turns a NOPERM error into the one that scripts get.
func scriptDenied(err error) error {
	return Error("ERR ACL failure in script: " + strings.TrimPrefix(err.Error(), "NOPERM "))
}

func sizeOf(args [][]byte) (n int) {
	for _, a := range args {
		n += len(a)
	}
	return n
}
