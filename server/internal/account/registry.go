// Package account has the users of a server: where they come from, how they are stored, and the ACL command. The loop runs it.
package account

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/server/acl"
	"github.com/evald/evald/server/config"
)

// Host is the server. It closes the connections that a change to a user concerns.
type Host interface {
	// DropUser closes all connections of a user.
	DropUser(*acl.User)
	// CloseLogins closes those of the clients that have logged in as the user.
	CloseLogins(*acl.User)
	// RevokeLogins closes those whose token or console password is no longer valid.
	RevokeLogins(*acl.User)
	// RevokeChannels also closes those with a subscription that is no longer permitted.
	RevokeChannels(*acl.User)
	// SharesUsers reports whether users are replicated to other nodes or shards.
	SharesUsers() bool
	// Syncing reports whether this node is still catching up with its leader, or as shard 0 with a newer catalog.
	Syncing() bool
	// LoadOnShards takes over an ACL LOAD, and returns true, if this machine has other shards.
	LoadOnShards(x *command.Ctx) (bool, error)
	// RowChanged says that the running command changes a stored user.
	RowChanged()
}

// A Registry has the users of the running server.
type Registry struct {
	Host    Host
	Config  *config.Table
	Clock   *clock.Clock
	Log     *slog.Logger
	KS      *engine.Keyspace
	Env     *command.Env
	Flags   map[string]string // the parameters from flags and variables
	OwnedBy func(user string) (library string)
	Changed func() // a user is changing, possibly without a row
	UseFile func(work func())

	PasswordEdited time.Time // see server.Options

	Distributed func() bool                  // see scripting.Runtime.Distributed; nil unless this is a shard
	lastSet     map[string][sha256.Size]byte // by user: the last ACL SETUSER with its result, while distributed

	Users       acl.Users
	DefaultUser *acl.User // the user of a new connection
	Denials     acl.Log

	lines []config.Setting // the configuration's "user" lines
	precedence
	// Reading is set while rules come from a file or the store. Such a rule may name a command whose library is loaded later.
	Reading bool
	Refused map[string]error // users whose stored rules were refused: they are off
}

// parser returns a parser of rules for the commands and parameters of this moment.
func (ac *Registry) parser() acl.Parser {
	return acl.Parser{
		Table:        ac.Env.Table,
		AllChannels:  ac.Config.ACLPubsubDefault == "allchannels",
		AllowMissing: ac.Reading,
	}
}

// Owner returns a library's owner. One that ACL LOAD has removed during a preempted call has no permissions.
func (ac *Registry) Owner(name string) *acl.User {
	if u := ac.Users[name]; u != nil {
		return u
	}
	return ac.parser().NewUser(name)
}

// replaceUsers makes the users of the aclfile the only ones. A default user who is not in the file, and was not before, stays as it is.
func (ac *Registry) replaceUsers(users acl.Users) {
	keepsDefault := users["default"] == nil && !ac.InFile("default")
	ac.defined = definitions(users)
	switch u := users["default"]; {
	case keepsDefault:
		users["default"] = ac.DefaultUser
	case u == nil:
		users["default"] = ac.NewDefaultUser()
	case u.NoPass():
		u.SetPassword(ac.Config.RequirePass)
	}
	for _, name := range slices.Sorted(maps.Keys(ac.stored)) {
		if name != "default" || !keepsDefault {
			ac.forget(name)
		}
	}
	ac.Changed()
	for _, u := range ac.Users.Replace(users) {
		ac.Host.DropUser(u)
	}
	for _, name := range ac.Users.Names() {
		ac.Host.RevokeChannels(ac.Users[name])
	}
}

// checkReplicated refuses a change to a user that would reach only the leader of a cluster.
func (ac *Registry) checkReplicated(name string) error {
	switch {
	case !ac.Host.SharesUsers():
	case ac.Config.ACLFile != "":
		return command.Error("ERR users in an aclfile are not replicated: edit the file and run ACL LOAD on every node")
	case ac.InFile(name):
		return command.Error("ERR users in the configuration file are not replicated: " +
			"edit or remove the user's line on every node, and restart it")
	}
	return nil
}

// fingerprint identifies an ACL SETUSER together with the user's present rules. Clients repeat that command on every
// primary, but removing a password or adding a selector is not idempotent.
func (ac *Registry) fingerprint(name string, words []string) (sum [sha256.Size]byte, ok bool) {
	if ac.Distributed == nil || !ac.Distributed() || ac.Users[name] == nil {
		return sum, false
	}
	return sha256.Sum256(fmt.Appendf(nil, "%q%s", words, ac.Users[name].Rules())), true
}
