package account

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/evald/evald/command"
	"github.com/evald/evald/server/acl"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/listen"
)

// At a start, users come from the "user" lines of the configuration or from the aclfile. The store has the
// other users, which ACL SETUSER made. If both know a user, the file wins and the user's row is removed.

// Define keeps a "user" line until the command table exists.
func (ac *Registry) Define(v config.Setting) error {
	v.Words = v.Arguments()
	if len(v.Words) == 0 {
		return fmt.Errorf("%s: user: missing name", v.Where)
	}
	ac.lines = append(ac.lines, v)
	return nil
}

// LoadUsers makes the default user and the users that the configuration or the aclfile names.
func (ac *Registry) LoadUsers() error {
	ac.DefaultUser = ac.NewDefaultUser()
	ac.Users = acl.Users{"default": ac.DefaultUser}
	ac.lastSet = map[string][sha256.Size]byte{}
	ac.InFile, ac.Refused, ac.Reading = map[string]bool{}, map[string]error{}, true
	if ac.Config.ACLFile == "" {
		return ac.LoadUserLines()
	}
	if len(ac.lines) > 0 {
		return fmt.Errorf(`%s: "user" lines and an aclfile cannot be combined`, ac.lines[0].Where)
	}
	users, err := ac.parseACLFile(os.ReadFile(ac.Config.ACLFile))
	if err != nil {
		return ac.Config.Blame("aclfile", err)
	}
	for name := range users {
		ac.InFile[name] = true
	}
	ac.replaceUsers(users)
	return nil
}

// LoadUserLines makes each user from its line alone. Every user starts without rights, the default user too.
func (ac *Registry) LoadUserLines() (bad error) {
	for _, v := range ac.lines {
		u, err := userFromLine(ac.parser(), v.Words)
		if ac.InFile[u.Name] {
			bad = errors.Join(bad, fmt.Errorf("%s: user %s: another line defines this user", v.Where, u.Name))
		}
		if err != nil {
			bad = errors.Join(bad, fmt.Errorf("%s: user %s: %w", v.Where, u.Name, err))
		}
		ac.InFile[u.Name] = true
		ac.Users.Put(u)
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
func (ac *Registry) parseACLFile(text []byte, err error) (acl.Users, error) {
	if err != nil {
		return nil, command.Error(fmt.Sprintf("Error loading ACLs, opening file '%s': %v", ac.Config.ACLFile, listen.Cause(err)))
	}
	parser := ac.parser()
	parser.AllowMissing = true
	return parser.ParseFile(ac.Config.ACLFile, string(text))
}

// NewDefaultUser makes the default user as it is if no file names it. It may do everything and has the
// password of requirepass.
func (ac *Registry) NewDefaultUser() *acl.User {
	return ac.parser().NewDefaultUser(ac.Config.RequirePass)
}

// ApplyRequirePass gives the default user the password of requirepass and no other. If that is empty, the
// user needs none.
func (ac *Registry) ApplyRequirePass() error {
	ac.DefaultUser.SetPassword(ac.Config.RequirePass)
	ac.Host.RevokeLogins(ac.DefaultUser)
	return nil
}

// StartRequirePass puts the requirepass of this start into effect. It wins over the stored password of the
// default user. It loses against a file that names this user, as in Redis. If it comes from a flag or
// variable, it wins over a "user" line too. In a cluster the stored password wins. A stored user without a
// password does not, unless CONFIG SET removed it: adding requirepass must never leave a node open.
func (ac *Registry) StartRequirePass() error {
	u, password := ac.DefaultUser, ac.Config.RequirePass
	given := ac.Flags["requirepass"] != "" && ac.Config.ACLFile == ""
	switch {
	case password == "" || !ac.Config.Find("requirepass").Given:
	case ac.Refused[u.Name] != nil: // the operator can always log in
		delete(ac.Refused, u.Name)
		*u = *ac.NewDefaultUser()
	case ac.Host.SharesUsers() && !ac.InFile["default"] && (!u.NoPass() || ac.Config.Find("requirepass").Stored):
		if !u.Accepts([]byte(password)) {
			ac.Log.Warn("The cluster's default user overrides this node's configuration; change it with ACL SETUSER",
				"name", "requirepass")
		}
	case given || !ac.InFile["default"]:
		return ac.ApplyRequirePass()
	case u.Open() || !u.Accepts([]byte(password)):
		ac.Log.Warn("requirepass has no effect: the configuration defines the default user's password elsewhere")
	}
	return nil
}

// UserLines returns the "user" lines of the main file. It has none if the users are in the aclfile.
func (ac *Registry) UserLines(draft *config.Draft) (lines []string) {
	if ac.Config.ACLFile != "" {
		return nil
	}
	implied := ac.impliedUsers(draft)
	for _, name := range slices.Sorted(maps.Keys(implied)) {
		if ac.Users[name] == nil || name != "default" && ac.Host.SharesUsers() && !ac.InFile[name] {
			lines = append(lines, "user "+config.Quote(name)+" "+config.Deleted+"\n")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(ac.Users)) {
		rules := ac.Users[name].StoredRules()
		if rules == implied[name] || ac.Host.SharesUsers() && !ac.InFile[name] {
			continue // a line would hide later changes to the included file, or to the replicated user
		}
		line := "user " + config.Quote(name)
		for rule := range strings.SplitSeq(rules, " ") {
			line += " " + config.Quote(rule)
		}
		lines = append(lines, line+"\n")
	}
	return lines
}

// impliedUsers returns the rules of the users that included files decide about, by name.
func (ac *Registry) impliedUsers(draft *config.Draft) map[string]string {
	implied := map[string]string{}
	if draft.HasIncludes && !ac.InFile["default"] { // through requirepass
		implied["default"] = ac.NewDefaultUser().StoredRules()
	}
	parser := ac.parser()
	parser.AllowMissing = true
	for _, v := range draft.Included {
		if v.Name != "user" {
			continue
		}
		u, err := userFromLine(parser, v.Arguments())
		implied[u.Name] = ""
		if err == nil {
			implied[u.Name] = u.StoredRules()
		}
	}
	return implied
}
