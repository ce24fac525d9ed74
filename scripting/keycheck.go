package scripting

// Functions with the flag check-keys, whose keys must be those of their templates. Options.KeyChecks reads these from the headers.
// A release before 0.6.0 does not know the flag, so it quarantines the library and never runs such a function unchecked.

import "github.com/evald/evald/command"

// compileKeyChecks gives each flagged function of a library its check, or refuses the library.
func (ld *loader) compileKeyChecks(lib *library) error {
	const prefix = "ERR Error registering functions: ERR "
	for _, cmd := range lib.commands {
		if cmd.flags&flagCheckKeys != 0 {
			return command.Error(prefix + cmd.name + " is a command, but the flag 'check-keys' is only for functions")
		}
	}
	var flagged []*function
	var names []string
	for _, f := range lib.functions {
		if f.flags&flagCheckKeys != 0 {
			flagged, names = append(flagged, f), append(names, f.name)
		}
	}
	if flagged == nil || ld.opt.KeyChecks == nil {
		return nil
	}
	checks, err := ld.opt.KeyChecks(lib.source, names)
	if err != nil {
		return command.Error(oneLine(prefix + err.Error()))
	}
	for i, f := range flagged {
		f.checkKeys = checks[i]
	}
	return nil
}

// authorize is ownerOf for an FCALL with n keys. It also refuses keys that f does not allow.
func (vm *interpreter) authorize(c *command.Ctx, f *function, n int64) (owner string, err error) {
	if f.flags&(flagOwner|flagCheckKeys) == 0 {
		return "", nil
	}
	client, named := c.Client.(interface{ UserName() string }) // userOf shortens a long name
	switch owner, err = vm.ownerOf(c, f); {
	case err != nil, f.flags&flagCheckKeys == 0, vm.playback != nil: // a recorded call has passed the check
		return owner, err
	case f.checkKeys == nil || !named:
		return "", command.Error("ERR '" + f.name + "' has the flag 'check-keys', so only a server can run it")
	}
	return owner, f.checkKeys(client.UserName(), c.Args[3:3+n], c.Args[3+n:])
}
