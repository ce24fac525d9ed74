package server

import (
	"fmt"
	"os"
	"strings"

	"github.com/evald/evald/command"
	"github.com/evald/evald/server/acl"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/listen"
)

// At a start, users come from the "user" lines of the configuration or from the aclfile. The store has the
// other users, which ACL SETUSER made. If both know a user, the file wins and the user's row is removed.

// define keeps a "user" line until the command table exists.
func (a *accounts) define(v config.Setting) error {
	if len(v.Words) == 1 { // an option is one string
		v.Words = strings.Fields(v.Words[0])
	}
	if len(v.Words) == 0 {
		return fmt.Errorf("%s: user: missing name", v.Where)
	}
	a.lines = append(a.lines, v)
	return nil
}

// loadUsers makes the default user and the users that the configuration or the aclfile names.
func (s *Server) loadUsers() error {
	s.acl.defaultUser = s.newDefaultUser()
	s.acl.users = acl.Users{"default": s.acl.defaultUser}
	s.acl.inFile, s.acl.refused, s.acl.reading = map[string]bool{}, map[string]error{}, true
	if s.config.ACLFile == "" {
		return s.loadUserLines()
	}
	if len(s.acl.lines) > 0 {
		return fmt.Errorf(`%s: "user" lines and an aclfile exclude each other`, s.acl.lines[0].Where)
	}
	users, err := s.readACLFile()
	if err != nil {
		return s.config.Blame("aclfile", err)
	}
	for name := range users {
		s.acl.inFile[name] = true
	}
	s.replaceUsers(users)
	return nil
}

// loadUserLines makes each user from its line alone. Every user starts without rights, the default user too.
func (s *Server) loadUserLines() error {
	parser := s.aclParser()
	for _, v := range s.acl.lines {
		u, words := parser.NewUser(v.Words[0]), v.Words[1:]
		if s.acl.inFile[u.Name] {
			return fmt.Errorf("%s: user %s: another line defines this user", v.Where, u.Name)
		}
		if u.Name == "default" {
			words = append([]string{"reset"}, words...) // as Redis does: ACL LIST shows it
		}
		if err := parser.Apply(u, words); err != nil {
			return fmt.Errorf("%s: user %s: %w", v.Where, u.Name, err)
		}
		s.acl.inFile[u.Name] = true
		s.acl.users.Put(u)
	}
	return nil
}

// readACLFile returns the users of the aclfile.
func (s *Server) readACLFile() (acl.Users, error) {
	text, err := os.ReadFile(s.config.ACLFile)
	if err != nil {
		return nil, command.Error(fmt.Sprintf("Error loading ACLs, opening file '%s': %v", s.config.ACLFile, listen.Cause(err)))
	}
	parser := s.aclParser()
	parser.AllowMissing = true
	return parser.ParseFile(s.config.ACLFile, string(text))
}

// newDefaultUser makes the default user as it is if no file names it. It may do everything and has the
// password of requirepass.
func (s *Server) newDefaultUser() *acl.User {
	return s.aclParser().NewDefaultUser(s.config.RequirePass)
}

// applyRequirePass gives the default user the password of requirepass and no other. If that is empty, the
// user needs none.
func (s *Server) applyRequirePass() error {
	s.acl.defaultUser.SetPassword(s.config.RequirePass)
	return nil
}

// usersLoaded puts the users into effect after the store has been read. Clients that connected meanwhile
// must give the password.
func (s *Server) usersLoaded() error {
	if err := s.startRequirePass(); err != nil {
		return err
	}
	u := s.acl.defaultUser
	for _, c := range s.clients.all {
		if c.user == u && !u.Open() {
			s.setUser(c, u, false)
		}
	}
	if len(s.acl.replaced) == 0 {
		return nil
	}
	s.ks.Begin(false)
	for _, name := range s.acl.replaced {
		s.opts.Log.Info("the configuration wins: what ACL SETUSER had stored of a user is removed", "user", name)
		s.ks.TouchRow(append([]byte{userRows}, name...), nil)
	}
	s.endUnit(nil, 0)
	s.acl.replaced = nil
	return nil
}

// startRequirePass puts the requirepass of this start into effect. It wins over the stored password of the
// default user. It loses against a file that names this user, as in Redis. If it comes from a flag or
// variable, it wins over a "user" line too. In a cluster the stored password wins. A stored user without a
// password does not, unless CONFIG SET removed it: adding requirepass must never leave a node open.
func (s *Server) startRequirePass() error {
	u, password := s.acl.defaultUser, s.config.RequirePass
	given := s.opts.Config["requirepass"] != "" && s.config.ACLFile == ""
	switch {
	case password == "" || !s.config.Find("requirepass").Given:
	case s.acl.refused[u.Name] != nil: // the operator can always log in
		delete(s.acl.refused, u.Name)
		*u = *s.newDefaultUser()
	case s.InCluster() && !s.acl.inFile["default"] && (!u.NoPass() || s.config.Find("requirepass").Stored):
		if !u.Accepts([]byte(password)) {
			s.opts.Log.Warn("The cluster's default user overrides this node's configuration; change it with ACL SETUSER",
				"name", "requirepass")
		}
	case given || !s.acl.inFile["default"]:
		return s.applyRequirePass()
	case u.Open() || !u.Accepts([]byte(password)):
		s.opts.Log.Warn("requirepass has no effect: the configuration says otherwise what the default user's password is")
	}
	return nil
}
