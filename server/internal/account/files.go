package account

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/acl"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/listen"
)

// At a start, users come from the "user" lines of the configuration or from the aclfile, and then from the store. precedence.go decides
// between the two.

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
	ac.Refused, ac.Reading = map[string]error{}, true
	ac.precedence = precedence{basis: url.Values{}, stored: map[string]bool{}}
	if ac.Config.Find("requirepass").Given {
		ac.password = ac.Config.RequirePass
	}
	if ac.Config.ACLFile == "" {
		err := ac.LoadUserLines()
		// As in Redis, the line's passwords win over requirepass. That of --set or a variable wins over the line.
		if ac.password != "" && (ac.Flags["requirepass"] != "" || ac.DefaultUser.NoPass()) {
			ac.DefaultUser.SetPassword(ac.password)
		}
		return err
	}
	if len(ac.lines) > 0 {
		return fmt.Errorf(`%s: "user" lines and an aclfile cannot be combined`, ac.lines[0].Where)
	}
	text, err := os.ReadFile(ac.Config.ACLFile)
	users, err := ac.parseACLFile(text, err)
	if err != nil {
		return ac.Config.Blame("aclfile", err)
	}
	ac.replaceUsers(users)
	ac.former = ac.formerDefinitions(text)
	return nil
}

// LoadUserLines makes each user from its line alone. Every user starts without rights, the default user too.
func (ac *Registry) LoadUserLines() (bad error) {
	ac.defined = map[string]string{}
	for _, v := range ac.lines {
		u, err := userFromLine(ac.parser(), v.Words)
		if ac.InFile(u.Name) {
			bad = errors.Join(bad, fmt.Errorf("%s: user %s: another line defines this user", v.Where, u.Name))
		}
		if err != nil {
			bad = errors.Join(bad, fmt.Errorf("%s: user %s: %w", v.Where, u.Name, err))
		}
		ac.defined[u.Name] = lineDigest(v.Words)
		ac.Users.Put(u)
	}
	return bad
}

// userFromLine makes a user of a name and its rules. The user has that name also if there is an error.
func userFromLine(parser acl.Parser, words []string) (*acl.User, error) {
	parser.InFile = true
	u, rules := parser.NewUser(words[0]), words[1:]
	if u.Name == "default" {
		rules = append([]string{"reset"}, rules...) // as Redis does: ACL LIST shows it
	}
	return u, parser.Apply(u, rules)
}

// lineDigest identifies a "user" line by its name and rules.
func lineDigest(words []string) string { return digest(strings.Join(words, " ")) }

// definitions identifies each user of an aclfile.
func definitions(users acl.Users) map[string]string {
	defined := map[string]string{}
	for name, u := range users {
		defined[name] = digest(u.Rules())
	}
	return defined
}

// formerDefinitions returns the digests that releases before 0.9.0 have stored for the users of a valid aclfile. An upgrade must not
// count as an edit, which would undo ACL SETUSER and ACL DELUSER.
func (ac *Registry) formerDefinitions(text []byte) map[string]string {
	users, _ := ac.parser().ForStore().ParseFile(ac.Config.ACLFile, string(text))
	former := map[string]string{}
	for name, u := range users {
		former[name] = digest(u.StoredRules())
	}
	return former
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

// UserLines returns the "user" lines of the main file. It has none if the users are in the aclfile.
func (ac *Registry) UserLines(draft *config.Draft) (lines []string) {
	if ac.Config.ACLFile != "" {
		return nil
	}
	implied := ac.impliedUsers(draft)
	for _, name := range slices.Sorted(maps.Keys(implied)) {
		if ac.Users[name] == nil || name != "default" && ac.isReplicated(name) {
			lines = append(lines, "user "+config.Quote(name)+" "+config.Deleted+"\n")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(ac.Users)) {
		rules := ac.Users[name].Rules()
		if rules == implied[name] || ac.isReplicated(name) {
			continue // a line would hide later changes to requirepass, the included file or the replicated user
		}
		line := "user " + config.Quote(name)
		for rule := range strings.SplitSeq(rules, " ") {
			if !strings.HasPrefix(rule, "#") { // a password's hash begins no comment
				rule = config.Quote(rule)
			}
			line += " " + rule
		}
		lines = append(lines, line+"\n")
	}
	return lines
}

// isReplicated reports whether a user comes from the cluster, and so belongs in no node's file.
func (ac *Registry) isReplicated(name string) bool { return ac.Host.SharesUsers() && !ac.InFile(name) }

// Rewritten is called after CONFIG REWRITE, with the settings that the next start will have.
func (ac *Registry) Rewritten(next []config.Setting) {
	defined, password := map[string]string{}, ""
	for _, v := range next {
		if words := v.Arguments(); v.Name == "user" && len(words) > 0 {
			defined[words[0]] = lineDigest(words)
		} else if v.Name == "requirepass" {
			password = strings.Join(v.Words, " ")
		}
	}
	if ac.Config.ACLFile != "" {
		defined = ac.defined
	}
	ac.saved(defined, password)
}

// impliedUsers returns the rules of the users that need no line in the main file, by name.
func (ac *Registry) impliedUsers(draft *config.Draft) map[string]string {
	implied := map[string]string{}
	if !ac.InFile("default") { // through requirepass
		implied["default"] = ac.NewDefaultUser().Rules()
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
			implied[u.Name] = u.Rules()
		}
	}
	return implied
}
