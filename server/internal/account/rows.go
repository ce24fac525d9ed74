package account

import (
	"slices"
	"strings"

	"github.com/evald/evald/engine/namedrow"
)

// Rows is the prefix of the rows that keep the users of ACL SETUSER over a restart: 'U' and the name,
// with the user's rules as the value.
const Rows = namedrow.User

// Row returns the stored form of a user.
func (ac *Registry) Row(name []byte) ([]byte, bool) {
	found := ac.Users[string(name[1:])]
	if found == nil || !ac.stored[found.Name] {
		return nil, false
	}
	return []byte(found.StoredRules()), true
}

// LoadRow takes a user. If a rule is refused now, the user is off and has no rights until ACL SETUSER gives
// it some.
func (ac *Registry) LoadRow(name, value []byte) error {
	switch user := string(name[1:]); {
	case ac.isCurrent(user), user == "default" && ac.defaultWasHidden() && ac.mayStore(user): // see Loaded
		ac.putStored(user, string(value))
	case ac.InFile(user) || ac.basis.Has(userEntry+user):
		ac.outdated = append(ac.outdated, user)
	}
	return nil
}

// putStored gives a user the rules of a row.
func (ac *Registry) putStored(name, rules string) {
	parser := ac.parser().ForStore()
	next := parser.NewUser(name)
	delete(ac.Refused, name)
	if err := parser.Apply(next, strings.Split(rules, " ")); err != nil {
		next = parser.NewUser(name)
		ac.Refused[name] = err
	}
	ac.Users.Put(next)
	ac.stored[name] = true
}

// SetRow does what ACL SETUSER has done on another node. A file of this node wins over it.
func (ac *Registry) SetRow(name, value []byte) {
	user := string(name[1:])
	if !ac.mayStore(user) {
		ac.Log.Warn("Ignoring the cluster's change to a user that this node takes from a file", "user", user)
		return
	}
	ac.Update(user, func() {
		ac.putStored(user, string(value))
		if user == "default" && (ac.covered || ac.Host.Syncing()) {
			ac.covered = false
			ac.Protect()
		}
	})
	ac.Host.RevokeChannels(ac.Users[user])
}

// Update applies a replicated change to a user. A node that is still catching up after a start may have accepted
// credentials that the cluster revoked long ago, so it closes the user's connections when it learns of that.
func (ac *Registry) Update(name string, change func()) {
	defer ac.noteSwitch()
	user := ac.Users[name]
	if user == nil || !ac.Host.Syncing() {
		change()
		return
	}
	old := user.Clone()
	change()
	removed := func(hash string) bool { return !slices.Contains(user.Passwords(), hash) }
	if !user.Enabled() || !user.NoPass() && (old.NoPass() || slices.ContainsFunc(old.Passwords(), removed)) {
		ac.Host.DropUser(user)
	}
}

// DropRow does what ACL DELUSER has done on another node.
func (ac *Registry) DropRow(name []byte) {
	user := string(name[1:])
	old := ac.Users[user]
	if !ac.mayStore(user) || old == nil {
		return
	}
	delete(ac.Refused, user)
	delete(ac.stored, user)
	if old == ac.DefaultUser {
		ac.Users.Put(ac.NewDefaultUser())
		ac.Host.RevokeLogins(old)
		return
	}
	delete(ac.Users, user)
	ac.Host.DropUser(old)
}

// TouchUser records that a user is about to change or to go, so that the end of the unit writes or removes its row.
func (ac *Registry) TouchUser(name string) {
	ac.Changed()
	delete(ac.lastSet, name)
	delete(ac.Refused, name)
	if name == "default" {
		ac.covered = false
		ac.keepPasswordBasis()
		if ac.defaultWasHidden() {
			ac.setBasis(userEntry+name, "")
		}
	}
	if ac.mayStore(name) {
		ac.stored[name] = true
		ac.setBasis(userEntry+name, ac.definition(name))
		ac.KS.TouchRow(append([]byte{Rows}, name...), nil)
		ac.Host.RowChanged()
	}
}

// UserTurn returns the newest turn that has changed a user, or 0 if that turn is durable.
func (ac *Registry) UserTurn(name string) uint64 {
	turn := ac.KS.RowTurn(Rows, []byte(name))
	if name == ac.DefaultUser.Name {
		turn = max(turn, ac.KS.RowTurn(namedrow.Parameter, []byte("requirepass")))
	}
	return turn
}

// RowNames implements namedrow.Lister.
func (ac *Registry) RowNames() (names []string) {
	for name := range ac.Users {
		names = append(names, string(Rows)+name)
	}
	return names
}
