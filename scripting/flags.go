package scripting

// The flags of EVAL, EVALSHA, FCALL and their relatives depend on what the script declares: a call of a
// no-writes script is a read.

import "github.com/evald/evald/engine/command"

// ofCall returns the flags of a command for a call that runs a script with the flags f. A script without a
// shebang leaves them as they are: each of its calls is checked by itself.
func (f scriptFlags) ofCall(flags command.Flags) command.Flags {
	if f&flagCompat != 0 {
		return flags
	}
	flags &^= command.Write | command.DenyOOM | command.Stale
	if f&flagNoWrites != 0 {
		flags &^= command.MayReplicate
	} else if flags |= command.Write; f&flagAllowOOM == 0 {
		flags |= command.DenyOOM
	}
	if f&flagAllowStale != 0 {
		flags |= command.Stale
	}
	return flags
}

// evalFlags, shaFlags and functionFlags are the FlagsOf of their commands. A command keeps its own flags if
// the script cannot be found or parsed.

func (r *Runtime) evalFlags(s *command.Spec, args [][]byte) command.Flags {
	shebang := len(args[1]) - bodyLength(args[1])
	if shebang == 0 {
		return s.Flags
	}
	l, _, err := parseScript(string(args[1][:shebang+1]))
	if err != nil {
		return s.Flags
	}
	return l.flags.ofCall(s.Flags)
}

func (r *Runtime) shaFlags(s *command.Spec, args [][]byte) command.Flags {
	if sc := r.script(args[1]); sc != nil {
		return sc.limits.flags.ofCall(s.Flags)
	}
	return s.Flags
}

func (r *Runtime) functionFlags(s *command.Spec, args [][]byte) command.Flags {
	if f := r.loader.function(args[1]); f != nil {
		return f.flags.ofCall(s.Flags)
	}
	return s.Flags
}
