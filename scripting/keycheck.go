package scripting

// Functions with the flag check-keys or run-as-owner, whose keys must be those that their headers declare. Options.KeyChecks reads these.

import (
	"strings"

	"github.com/evald/evald/engine/command"
)

// KeyChecks returns a check of the calls of each named function of a library: those with the flag check-keys, and then the other
// ones that run as their owner.
type KeyChecks = func(flagged, owned []string) ([]func(user string, keys, args [][]byte) error, error)

// Reading headers needs a syntax tree.
const (
	treeBytesPerStep = 64        // about, for each step that the compiler has taken
	minTreeMemory    = 256 << 20 // is allowed even if script-max-memory is less. That is enough for over 1 MB of real code
)

// readHeadersAhead reads the headers of a library that seems to need them, while other units run. It returns nil if it has not.
func (ld *loader) readHeadersAhead(source string) (read KeyChecks) {
	if ld.opt.KeyChecks != nil && len(source) >= largeSource &&
		(strings.Contains(source, "check-keys") || strings.Contains(source, "run-as-owner")) {
		ld.host.inBackground(func() { read = ld.opt.KeyChecks(source) })
	}
	return read
}

// compileKeyChecks gives each flagged function of a library its check, or refuses the library.
func (ld *loader) compileKeyChecks(lib *library, c compiledLibrary) error {
	const prefix = "ERR Error registering functions: ERR "
	for _, cmd := range lib.commands {
		if cmd.flags&flagCheckKeys != 0 {
			return command.Error(prefix + cmd.name + " is a command, but the flag 'check-keys' is only for functions")
		}
	}
	var flagged, owned []*function
	for _, f := range lib.functions {
		if f.flags&flagCheckKeys != 0 {
			flagged = append(flagged, f)
		} else if f.flags&flagOwner != 0 {
			owned = append(owned, f)
		}
	}
	if len(flagged)+len(owned) == 0 || ld.opt.KeyChecks == nil {
		return nil
	}
	if c.headersErr != nil {
		return c.headersErr
	}
	if c.keyChecks == nil {
		c.keyChecks = ld.opt.KeyChecks(lib.source)
	}
	all := append(flagged, owned...)
	names := make([]string, len(all))
	for i, f := range all {
		names[i] = f.name
	}
	checks, err := c.keyChecks(names[:len(flagged)], names[len(flagged):])
	if err != nil {
		return command.Error(oneLine(prefix + err.Error()))
	}
	for i, f := range all {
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
	case err != nil, vm.playback != nil: // a recorded call has passed the check
		return owner, err
	case f.checkKeys == nil && f.flags&flagCheckKeys == 0:
		return owner, err
	case f.checkKeys == nil || !named:
		return "", command.Error("ERR '" + f.name + "' checks its keys, so only a server can run it")
	}
	return owner, f.checkKeys(client.UserName(), c.Args[3:3+n], c.Args[3+n:])
}
