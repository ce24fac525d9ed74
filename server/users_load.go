package server

import (
	"errors"
	"fmt"
	"os"

	"github.com/evald/evald/command"
	"github.com/evald/evald/server/acl"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/listen"
	"github.com/evald/evald/server/internal/output"
)

// At a start, users come from the "user" lines of the configuration or from the aclfile. The store has the
// other users, which ACL SETUSER made. If both know a user, the file wins and the user's row is removed.

// define keeps a "user" line until the command table exists.
func (a *accounts) define(v config.Setting) error {
	v.Words = v.Arguments()
	if len(v.Words) == 0 {
		return fmt.Errorf("%s: user: missing name", v.Where)
	}
	a.lines = append(a.lines, v)
	return nil
}

// loadUsers makes the default user and the users that the configuration or the aclfile names.
func (ac *accounts) loadUsers() error {
	ac.defaultUser = ac.newDefaultUser()
	ac.users = acl.Users{"default": ac.defaultUser}
	ac.inFile, ac.refused, ac.reading = map[string]bool{}, map[string]error{}, true
	if ac.config.ACLFile == "" {
		return ac.loadUserLines()
	}
	if len(ac.lines) > 0 {
		return fmt.Errorf(`%s: "user" lines and an aclfile cannot be combined`, ac.lines[0].Where)
	}
	users, err := ac.parseACLFile(os.ReadFile(ac.config.ACLFile))
	if err != nil {
		return ac.config.Blame("aclfile", err)
	}
	for name := range users {
		ac.inFile[name] = true
	}
	ac.replaceUsers(users)
	return nil
}

// loadUserLines makes each user from its line alone. Every user starts without rights, the default user too.
func (ac *accounts) loadUserLines() (bad error) {
	for _, v := range ac.lines {
		u, err := userFromLine(ac.parser(), v.Words)
		if ac.inFile[u.Name] {
			bad = errors.Join(bad, fmt.Errorf("%s: user %s: another line defines this user", v.Where, u.Name))
		}
		if err != nil {
			bad = errors.Join(bad, fmt.Errorf("%s: user %s: %w", v.Where, u.Name, err))
		}
		ac.inFile[u.Name] = true
		ac.users.Put(u)
	}
	return bad
}

// userFromLine makes a user of a name and its rules. The user has that name also if there is an error.
func userFromLine(parser acl.Parser, words []string) (*acl.User, error) {
	parser.Stored = true
	u, rules := parser.NewUser(words[0]), words[1:]
	if u.Name == "default" {
		rules = append([]string{"reset"}, rules...) // as Redis does: ACL LIST shows it
	}
	return u, parser.Apply(u, rules)
}

// parseACLFile returns the users of the aclfile, from the result of reading it.
func (ac *accounts) parseACLFile(text []byte, err error) (acl.Users, error) {
	if err != nil {
		return nil, command.Error(fmt.Sprintf("Error loading ACLs, opening file '%s': %v", ac.config.ACLFile, listen.Cause(err)))
	}
	parser := ac.parser()
	parser.AllowMissing = true
	return parser.ParseFile(ac.config.ACLFile, string(text))
}

// newDefaultUser makes the default user as it is if no file names it. It may do everything and has the
// password of requirepass.
func (ac *accounts) newDefaultUser() *acl.User {
	return ac.parser().NewDefaultUser(ac.config.RequirePass)
}

// applyRequirePass gives the default user the password of requirepass and no other. If that is empty, the
// user needs none.
func (ac *accounts) applyRequirePass() error {
	ac.defaultUser.SetPassword(ac.config.RequirePass)
	ac.revokeLogins(ac.defaultUser)
	return nil
}

// loaded puts the users into effect after the store has been read. Clients that connected meanwhile
// must give the password, unless they have given one that is still valid.
func (ac *accounts) loaded() error {
	if err := ac.startRequirePass(); err != nil {
		return err
	}
	u := ac.defaultUser
	for _, c := range ac.clients.all {
		if c.User == u && !u.Open() {
			c.setUser(u, !c.Anonymous && c.Password != "" && u.Accepts([]byte(c.Password)))
		}
		if c.MustLogIn { // its next commands are not meant for its present user
			c.setUser(c.User, false)
		}
		c.Password, c.MustLogIn = "", false
	}
	if len(ac.replaced) == 0 {
		return nil
	}
	ac.ks.Begin(false)
	for _, name := range ac.replaced {
		ac.log.Info("the configuration overrides a user stored by ACL SETUSER; removing the stored user", "user", name)
		ac.ks.TouchRow(append([]byte{userRows}, name...), nil)
	}
	ac.endUnit(nil, output.Mark{})
	ac.replaced = nil
	return nil
}

// startRequirePass puts the requirepass of this start into effect. It wins over the stored password of the
// default user. It loses against a file that names this user, as in Redis. If it comes from a flag or
// variable, it wins over a "user" line too. In a cluster the stored password wins. A stored user without a
// password does not, unless CONFIG SET removed it: adding requirepass must never leave a node open.
func (ac *accounts) startRequirePass() error {
	u, password := ac.defaultUser, ac.config.RequirePass
	given := ac.flags["requirepass"] != "" && ac.config.ACLFile == ""
	switch {
	case password == "" || !ac.config.Find("requirepass").Given:
	case ac.refused[u.Name] != nil: // the operator can always log in
		delete(ac.refused, u.Name)
		*u = *ac.newDefaultUser()
	case ac.member.sharesUsers() && !ac.inFile["default"] && (!u.NoPass() || ac.config.Find("requirepass").Stored):
		if !u.Accepts([]byte(password)) {
			ac.log.Warn("The cluster's default user overrides this node's configuration; change it with ACL SETUSER",
				"name", "requirepass")
		}
	case given || !ac.inFile["default"]:
		return ac.applyRequirePass()
	case u.Open() || !u.Accepts([]byte(password)):
		ac.log.Warn("requirepass has no effect: the configuration defines the default user's password elsewhere")
	}
	return nil
}
