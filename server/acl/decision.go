package acl

import (
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/glob"
)

// Reason is why a client was refused something.
type Reason uint8

// The reasons. Where every selector refuses a call, the highest reason is reported.
const (
	Command Reason = iota
	Key
	Channel
	Auth           // a login failed; Check does not return it
	TLSCert        // nor this one: a client's certificate names no user
	Reasons = iota // how many there are
)

// String returns the reason as ACL LOG shows it.
func (r Reason) String() string {
	return [...]string{"command", "key", "channel", "auth", "tls-cert"}[r]
}

// Refusal is the part of a call that a user may not do.
type Refusal struct {
	Reason Reason
	Object string // the command's full name, the key or the channel
	user   string
}

// Check returns nil if the user may run the call. It runs for every command, and nothing else decides this.
func (u *User) Check(spec *command.Spec, args [][]byte) (refusal *Refusal) {
	if u.Unrestricted() {
		return
	}
	return u.check(spec, args)
}

// Unrestricted reports whether Check allows every call, whatever its command and arguments.
func (u *User) Unrestricted() bool {
	root := u.selectors[0]
	return root.all && root.allKeys && root.allChannels
}

// check asks every selector. If all refuse, it returns the refusal of the selector that came furthest in
// the call.
func (u *User) check(spec *command.Spec, args [][]byte) *Refusal {
	worst, at := Command, 0
	for _, sel := range u.selectors {
		reason, i, ok := sel.check(spec, args)
		if ok {
			return nil
		}
		if reason > worst || reason == worst && i > at {
			worst, at = reason, i
		}
	}
	if worst == Command {
		return &Refusal{worst, spec.FullName(), u.Name}
	}
	return &Refusal{worst, string(args[at]), u.Name}
}

// ReadsAllKeys reports whether one selector allows both this call and the reading of every key.
func (u *User) ReadsAllKeys(spec *command.Spec, args [][]byte) bool {
	return slices.ContainsFunc(u.selectors, func(sel *Selector) bool {
		_, _, ok := sel.check(spec, args)
		return ok && (sel.allKeys || slices.ContainsFunc(sel.keys, func(p keyPattern) bool {
			return p.pattern == "*" && p.access&read != 0
		}))
	})
}

// MayUseKey reports whether one selector allows both this call and the use of a key that it does not name. A nil spec is any call.
func (u *User) MayUseKey(spec *command.Spec, args [][]byte, key []byte, use command.KeyUse) bool {
	return slices.ContainsFunc(u.selectors, func(sel *Selector) bool {
		if !sel.allKeys && !sel.keyAllowed(key, use) {
			return false
		}
		if spec == nil {
			return true
		}
		_, _, ok := sel.check(spec, args)
		return ok
	})
}

// RefusalOfKey returns the refusal for a key that MayUseKey has denied.
func (u *User) RefusalOfKey(key []byte) *Refusal { return &Refusal{Key, string(key), u.Name} }

// CoversPrefix reports whether one selector allows both this call and the use of every key that begins with prefix.
func (u *User) CoversPrefix(spec *command.Spec, args [][]byte, prefix string, use command.KeyUse) bool {
	need := needed(use)
	return slices.ContainsFunc(u.selectors, func(sel *Selector) bool {
		_, _, ok := sel.check(spec, args)
		return ok && (sel.allKeys || slices.ContainsFunc(sel.keys, func(p keyPattern) bool {
			return p.access&need == need && endsInWildcard(p.pattern) && glob.Match([]byte(p.pattern), []byte(prefix))
		}))
	})
}

// endsInWildcard reports whether a pattern ends in a * that is neither escaped nor in brackets.
func endsInWildcard(pattern string) bool {
	inSet := false
	for i := 0; i < len(pattern); i++ {
		switch c := pattern[i]; {
		case c == '\\':
			i++
		case inSet && c != ']' && strings.HasPrefix(pattern[i+1:], "-"): // a range may end in ]
			i += 2
		case c == '[' || c == ']':
			inSet = c == '['
		case c == '*' && i == len(pattern)-1:
			return !inSet
		}
	}
	return false
}

// MayHear reports whether the user may be subscribed to a channel, or to a pattern.
func (u *User) MayHear(name string, isPattern bool) bool {
	return slices.ContainsFunc(u.selectors, func(sel *Selector) bool {
		return sel.allChannels || sel.channelAllowed([]byte(name), isPattern)
	})
}

// check returns ok if the selector allows the call. Otherwise it returns the reason and the argument that
// is refused.
func (sel *Selector) check(spec *command.Spec, args [][]byte) (reason Reason, arg int, ok bool) {
	if !sel.all && spec.Flags&command.NoAuth == 0 && !sel.may(spec) && !sel.firstArgAllowed(spec, args) {
		return Command, 0, false
	}
	if !sel.allKeys {
		var room [8]command.KeyRef // most calls name fewer keys: nothing is allocated for them
		refs, _ := spec.KeyRefs(room[:0], args)
		for _, ref := range refs {
			if ref.Use&command.NotKey == 0 && !sel.keyAllowed(args[ref.Arg], ref.Use) {
				return Key, ref.Arg, false
			}
		}
	}
	if !sel.allChannels && spec.Flags&command.PubSub != 0 {
		if i := sel.deniedChannel(spec, args); i > 0 {
			return Channel, i, false
		}
	}
	return 0, 0, true
}

func (sel *Selector) firstArgAllowed(spec *command.Spec, args [][]byte) bool {
	list := sel.firstArgs[spec.ID()]
	i := 1
	if spec.Parent() != nil {
		i = 2
	}
	if i >= len(args) {
		return false
	}
	arg := args[i]
	if at := slices.Index(arg, '@'); at >= 0 && (spec.Name == "fcall" || spec.Name == "evalsha") {
		arg = arg[:at] // without the call id
	}
	return slices.ContainsFunc(list, func(a string) bool { return command.EqualFold(arg, a) })
}

// needed returns the access to a key that a command needs if it uses the key like this.
func needed(use command.KeyUse) access {
	need := access(0)
	if use&command.Access != 0 {
		need |= read
	}
	if use&(command.Insert|command.Delete|command.Update) != 0 {
		need |= write
	}
	return need
}

func (sel *Selector) keyAllowed(key []byte, use command.KeyUse) bool {
	need := needed(use)
	for _, p := range sel.keys {
		if p.access&need == need && glob.Match([]byte(p.pattern), key) {
			return true
		}
	}
	return false
}

// deniedChannel returns the first channel argument that is not allowed, or 0.
func (sel *Selector) deniedChannel(spec *command.Spec, args [][]byte) int {
	from, to, isPattern := 0, 0, false
	switch spec.Name {
	case "publish", "spublish":
		from, to = 1, 2
	case "subscribe", "ssubscribe":
		from, to = 1, len(args)
	case "psubscribe":
		from, to, isPattern = 1, len(args), true
	}
	for i := from; i < to && i < len(args); i++ {
		if !sel.channelAllowed(args[i], isPattern) {
			return i
		}
	}
	return 0
}

// channelAllowed compares a channel with the selector's patterns. A pattern is allowed only if a rule gives
// the same one.
func (sel *Selector) channelAllowed(name []byte, isPattern bool) bool {
	for _, p := range sel.channels {
		if isPattern && p == string(name) || !isPattern && glob.Match([]byte(p), name) {
			return true
		}
	}
	return false
}

// Err returns the reply to a call that is refused, with the texts that Redis has since 7.2.
func (r *Refusal) Err() error {
	switch r.Reason {
	case Key:
		return command.Error("NOPERM No permissions to access a key")
	case Channel:
		return command.Error("NOPERM No permissions to access a channel")
	}
	return command.Error("NOPERM " + r.DryRun())
}

// DryRun returns the refusal as ACL DRYRUN replies it.
func (r *Refusal) DryRun() string {
	object, _, _ := strings.Cut(r.Object, "\x00") // as C prints it
	if r.Reason == Command {
		return "User " + r.user + " has no permissions to run the '" + object + "' command"
	}
	return "User " + r.user + " has no permissions to access the '" + object + "' " + r.Reason.String()
}

// Revoked returns the reply to a queued command that the user's rules allowed when it was queued, and no
// longer allow at EXEC.
func (r *Refusal) Revoked() string {
	return "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. " +
		"This command is no longer allowed for the following reason: " + map[Reason]string{
		Command: "no permission to execute the command or subcommand",
		Key:     "no permission to touch the specified keys",
		Channel: "no permission to access one of the channels used as arguments"}[r.Reason]
}
