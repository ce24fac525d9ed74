package callid

// Ids on the name of a command, as in BF.ADD@ID. The server looks for one only if no command has the whole name.

import "github.com/evald/evald/engine/command"

// Accept checks the id in args[0], for a call of s. It reports whether the call needs the id. A command that only reads does not, and
// Accept cuts it off.
func Accept(s *command.Spec, args [][]byte) (needed bool, err error) {
	name, _, _, ok := parse(args[0])
	switch {
	case !ok:
		err = errSyntax
	case onlyReads(s):
		args[0] = name
		return false, nil
	case callsScript(s):
		err = errAfterName
	case !takesID(s):
		err = command.Error("ERR a call id cannot be used with '" + s.FullName() + "'")
	default:
		return true, nil
	}
	s.Usage().Rejected++
	return false, err
}

const errAfterName command.Error = "ERR a call id belongs after the name of the function or the SHA1 of the script"

func onlyReads(s *command.Spec) bool {
	switch s.Placement {
	case command.OnAnyShard, command.OnAllShards, command.WithIndex:
		return s.Flags&(command.ReadOnly|command.Write|command.Admin) == command.ReadOnly
	}
	return false
}

// takesID reports whether s is a data command whose effects and reply all come from one execution unit on one shard. Only then can they
// commit together with a record.
func takesID(s *command.Spec) bool {
	return s.Flags&(command.Write|command.Admin|command.Blocking|command.NoScript) == command.Write &&
		s.Placement == command.OnAnyShard && s.Replication != command.NeverAccepted && (len(s.Keys) > 0 || s.Group == command.GroupModule)
}

// Command implements command.Env.CallWithID. It can raise engine.Conflict.
func (t *Table) Command(c *command.Ctx) error { return t.call(c, runCommand) }

// runCommand runs a first call. command.Check has admitted it as one that adds no data, since it might have been a repeat.
func runCommand(c *command.Ctx) error {
	if c.Mode&command.InMulti == 0 { // EXEC is refused as a whole
		if err := c.Env.Refuses(c.Spec.CallFlags(c.Args)); err != nil {
			return err
		}
	}
	return c.Spec.Do(c)
}
