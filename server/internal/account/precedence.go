package account

// What wins between the configuration and the store: the later change. The loop runs this file.
//
// A command changes the store, and an edit of the configuration counts from the next start. To tell an edit from a restart, the store
// has the basis of its users: digests of what the configuration said about them when they were stored.
//
//   - A user's row is valid while its basis is the user's present definition in a file, or both are absent. A basis without a row
//     stands for a user of a file whom ACL DELUSER has deleted.
//   - A requirepass that differs from its basis replaces the default user's passwords.
//   - A start with requirepass never leaves the default user without a password.
//
// Each node of a cluster has its own files. So commands cannot change their users, and only the leader of shard 0 stores a new
// requirepass, with which all nodes switch together. A Raft node's requirepass can differ from the basis because it is old, as during a
// rolling restart. So such a node remembers when its requirepass was edited, and the basis has the times of the last edit and command.

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/engine/namedrow"
)

// BasisRow has the basis, as a URL query. It is among the rows of parameters because a release that does not know it keeps it there,
// without effect. Each shard has its own.
const BasisRow = string(namedrow.Parameter) + "basis-of-users"

const (
	passwordEntry = "requirepass"
	editedEntry   = "edited"  // unix us, of that requirepass
	commandEntry  = "command" // unix us, at which a command last set a password
	userEntry     = "user "   // and the name

	// notInACLFile is the definition of a user whom the aclfile does not name.
	notInACLFile = "absent"
	// superseded is the basis of a cluster's row that a file hides. It equals no definition, so removing the line revives nothing.
	superseded = "superseded"
)

// precedence is the part of a Registry that decides between the configuration and the store.
type precedence struct {
	defined  map[string]string // by name: a digest of what a "user" line or the aclfile says
	former   map[string]string // the same for the aclfile at the start, as an older store has it
	password string            // the requirepass of the configuration, whatever CONFIG SET has made of the parameter
	basis    url.Values
	stored   map[string]bool // the users that the store decides about, with a row or without
	outdated []string        // users with a row that is no longer valid
	covered  bool            // password protects a default user who has none in the store
	lostLine bool            // defaultWasHidden was true at the start, so the line has been deleted
	awaited  bool            // password may be new, and the cluster has not switched to it yet
}

// digest has the form of a user's password hashes.
func digest(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

// InFile reports whether a "user" line or the aclfile defines a user.
func (ac *Registry) InFile(name string) bool { return ac.defined[name] != "" }

// Defined returns the digest of a user's definition in a file, or "".
func (ac *Registry) Defined(name string) string { return ac.defined[name] }

// definition returns what the basis of a user's row must be. It is "" for a user who has nothing to do with files.
func (ac *Registry) definition(name string) string {
	if !ac.InFile(name) && ac.Config.ACLFile != "" {
		return notInACLFile
	}
	return ac.defined[name]
}

// mayStore reports whether a row can decide about a user on this node.
func (ac *Registry) mayStore(name string) bool {
	switch {
	case ac.definition(name) == "":
		return true
	case ac.Host.SharesUsers():
		return false
	}
	return ac.InFile(name) || name == "default" // only ACL SAVE adds users to an aclfile
}

// isCurrent reports whether what the store has of a user is newer than the configuration.
func (ac *Registry) isCurrent(name string) bool {
	basis := ac.basis.Get(userEntry + name)
	return ac.mayStore(name) && (basis == ac.definition(name) || basis != "" && basis == ac.former[name])
}

// setBasis changes one entry, and removes it if value is "". A unit must be open.
func (ac *Registry) setBasis(entry, value string) {
	if ac.basis.Get(entry) == value {
		return
	}
	if ac.basis.Set(entry, value); value == "" {
		ac.basis.Del(entry)
	}
	ac.KS.TouchRow([]byte(BasisRow), nil)
}

// editedAfter reports whether this node's requirepass is newer than a time in the basis.
func (ac *Registry) editedAfter(entry string) bool {
	if ac.PasswordEdited.IsZero() { // only this server writes the basis
		return true
	}
	at, _ := strconv.ParseInt(ac.basis.Get(entry), 10, 64)
	if at > time.Now().Add(time.Minute).UnixMicro() { // a wrong clock must not prevent every later edit
		at = 0
	}
	return ac.PasswordEdited.UnixMicro() > at
}

// hasNewPassword reports whether the configured requirepass is the latest change of the default user's password.
func (ac *Registry) hasNewPassword() bool {
	if ac.PasswordEdited.IsZero() && !ac.basis.Has(passwordEntry) {
		return !ac.Host.SharesUsers() && !ac.InFile("default") // a store of 0.7.0, whose shards preferred it to the configuration
	}
	return ac.basis.Get(passwordEntry) != digest(ac.password) && ac.editedAfter(editedEntry) && ac.editedAfter(commandEntry)
}

// keepPasswordBasis records that the store has taken account of requirepass. Removing requirepass changes no password, so it is not
// recorded.
func (ac *Registry) keepPasswordBasis() {
	if ac.basis.Has(passwordEntry) && (ac.password == "" || !ac.editedAfter(editedEntry)) {
		return
	}
	ac.setBasis(passwordEntry, digest(ac.password))
	if !ac.PasswordEdited.IsZero() {
		ac.setBasis(editedEntry, strconv.FormatInt(ac.PasswordEdited.UnixMicro(), 10))
	}
}

// PasswordSet records that the running command sets the default user's passwords.
func (ac *Registry) PasswordSet() {
	if !ac.PasswordEdited.IsZero() {
		ac.setBasis(commandEntry, strconv.FormatInt(time.Now().UnixMicro(), 10))
	}
}

// Basis returns the value of BasisRow.
func (ac *Registry) Basis() (value []byte, ok bool) {
	return []byte(ac.basis.Encode()), len(ac.basis) > 0
}

// SetBasis takes the value of BasisRow from the store or the leader, or nil if the row is gone. It precedes the rows of users.
func (ac *Registry) SetBasis(value []byte) {
	ac.basis, _ = url.ParseQuery(string(value)) // a missing entry lets the configuration win
}

// Loaded completes the users once the store has been read. It changes no row.
func (ac *Registry) Loaded() {
	for name := range ac.defined {
		if u := ac.Users[name]; u != ac.DefaultUser && ac.isCurrent(name) {
			if !ac.stored[name] {
				delete(ac.Users, name)
			}
			ac.stored[name] = true
			ac.Host.DropUser(u) // its clients have logged in by the file's rules
		}
	}
	// Neither a deleted line's password nor the one before it may work, and the node must not be open.
	if ac.lostLine = ac.defaultWasHidden(); ac.lostLine {
		_ = ac.parser().Apply(ac.DefaultUser, []string{"resetpass"})
		if ac.password != "" {
			ac.usePassword()
		}
	}
	ac.Protect()
	ac.awaitSwitch()
}

// defaultWasHidden reports whether a file has hidden the cluster's default user, and this node's does not.
func (ac *Registry) defaultWasHidden() bool {
	return ac.basis.Get(userEntry+"default") == superseded && !ac.InFile("default")
}

// awaitSwitch notes whether this node has started with a requirepass that the cluster may yet switch to.
func (ac *Registry) awaitSwitch() {
	ac.awaited = ac.Host.SharesUsers() && ac.password != "" && !ac.hasOnlyConfiguredPassword() &&
		(ac.hasNewPassword() || !ac.basis.Has(passwordEntry) && ac.PasswordEdited.IsZero()) // or shard 0 has the basis
}

func (ac *Registry) hasOnlyConfiguredPassword() bool {
	return slices.Equal(ac.DefaultUser.Passwords(), []string{digest(ac.password)})
}

// noteSwitch follows a change of the default user. The restart with a new requirepass has closed every connection, but clients could log in
// again with the old password until the cluster switched. So it closes them once more.
func (ac *Registry) noteSwitch() {
	if ac.awaited && ac.hasOnlyConfiguredPassword() {
		ac.awaited = false
		ac.Host.CloseLogins(ac.DefaultUser)
	}
	if ac.Host.Syncing() {
		ac.awaitSwitch()
	}
}

// Protect applies the configured requirepass if the stored default user has no password, or has rules that are refused.
func (ac *Registry) Protect() {
	switch u := ac.DefaultUser; {
	case ac.password == "":
		return
	case ac.Refused[u.Name] != nil: // the operator can always log in
		delete(ac.Refused, u.Name)
		*u = *ac.NewDefaultUser()
	case !u.NoPass():
		return
	}
	ac.covered = true
	ac.usePassword()
}

func (ac *Registry) usePassword() {
	ac.Config.RequirePass = ac.password
	_ = ac.ApplyRequirePass() // never fails
}

// Reconcile stores what the configuration has changed. It runs in a unit when this node begins to lead. ownsPassword is false on all
// shards but shard 0.
func (ac *Registry) Reconcile(ownsPassword bool) {
	hidden := func(name string) bool { return ac.Host.SharesUsers() && ac.InFile(name) }
	for _, name := range ac.outdated {
		switch {
		case ac.stored[name]: // a command has changed it since
		case !hidden(name):
			ac.Log.Info("the configuration overrides a user stored by ACL SETUSER; removing the stored user", "user", name)
			ac.KS.TouchRow(append([]byte{Rows}, name...), nil)
		case name != "default" || ownsPassword: // nodes that do not have the line yet still need the row
			ac.setBasis(userEntry+name, superseded)
		}
	}
	ac.outdated = slices.DeleteFunc(ac.outdated, func(name string) bool { return !hidden(name) })
	for _, entry := range slices.Sorted(maps.Keys(ac.basis)) {
		name, isUser := strings.CutPrefix(entry, userEntry)
		if keeps := hidden(name) || name == "default" && ac.defaultWasHidden(); isUser && !keeps && !ac.isCurrent(name) {
			ac.setBasis(entry, "")
		}
	}
	if ownsPassword {
		ac.reconcilePassword()
	}
}

func (ac *Registry) reconcilePassword() {
	u, p, shared := ac.DefaultUser, ac.Config.Find("requirepass"), ac.Host.SharesUsers()
	inStore := ac.stored[u.Name] || p.Stored
	if shared && ac.InFile(u.Name) || !inStore && !ac.InFile(u.Name) {
		return // the configuration alone decides
	}
	agrees := !inStore && u.Accepts([]byte(ac.password)) // the user's line has the new password too
	if ac.password != "" && (ac.hasNewPassword() && !agrees || ac.covered && inStore || ac.lostLine && ac.defaultWasHidden()) {
		ac.Log.Info("The configured requirepass replaces the default user's stored password")
		ac.usePassword()
		ac.TouchUser(u.Name)
		ac.noteSwitch()
		if p.Stored {
			p.Stored = shared && ac.Config.ACLFile != "" // the user has no row then, so the parameter takes it to the other nodes
			ac.KS.TouchRow(append([]byte{namedrow.Parameter}, p.Name...), nil)
		}
	}
	ac.keepPasswordBasis()
}

// WarnOfOverride logs it if the default user refuses the configured requirepass.
func (ac *Registry) WarnOfOverride() {
	switch u := ac.DefaultUser; {
	case ac.password == "" || !u.Enabled() || u.Accepts([]byte(ac.password)):
	case ac.InFile(u.Name) && !ac.stored[u.Name]:
		ac.Log.Warn("requirepass has no effect: the configuration defines the default user's password elsewhere")
	case ac.hasNewPassword():
		ac.Log.Info("requirepass has changed. It takes effect on all nodes once a node that has it is the leader")
	default:
		ac.Log.Warn("A password from CONFIG SET or ACL SETUSER overrides this node's configuration, until that changes", "name", "requirepass")
	}
}

// saved notes that the files now define these users, and give this requirepass. The stored users stay valid until the files change again,
// so a command that has run while they were written is not lost.
func (ac *Registry) saved(defined map[string]string, password string) {
	if ac.Host.SharesUsers() {
		return // its files get nothing from the store
	}
	ac.defined, ac.password = defined, password
	for _, name := range slices.Sorted(maps.Keys(ac.stored)) {
		if ac.Users[name] == nil && !ac.InFile(name) {
			delete(ac.stored, name)
			ac.setBasis(userEntry+name, "")
		} else {
			ac.setBasis(userEntry+name, ac.definition(name))
		}
	}
	if ac.stored["default"] || ac.InFile("default") {
		ac.keepPasswordBasis()
	}
}

// forget removes what the store has of a user, because the configuration defines it again.
func (ac *Registry) forget(name string) {
	delete(ac.stored, name)
	ac.setBasis(userEntry+name, "")
	ac.KS.TouchRow(append([]byte{Rows}, name...), nil)
}
