package server

import (
	"slices"
	"strings"

	"github.com/evald/evald/command"
	"github.com/evald/evald/server/acl"
	"github.com/evald/evald/server/config"
)

// accounts are the users of the running server.
type accounts struct {
	users       acl.Users
	defaultUser *acl.User // the user of a new connection
	log         acl.Log

	lines    []config.Setting // the configuration's "user" lines
	inFile   map[string]bool  // the users that these lines or the aclfile define
	replaced []string         // users with a row in the store whom a file defines too
	// reading is set while rules come from a file or the store. Such a rule may name a command whose
	// library is loaded later.
	reading bool
	refused map[string]error // users whose stored rules were refused: they are off
}

// aclParser returns a parser of rules for the commands and parameters of this moment.
func (s *Server) aclParser() acl.Parser {
	return acl.Parser{
		Table:        s.table,
		AllChannels:  s.config.ACLPubsubDefault == "allchannels",
		AllowMissing: s.acl.reading,
	}
}

// Allowed returns nil, or the NOPERM error of the client's user for this call.
func (c *conn) Allowed(x *command.Ctx) error {
	refusal := c.user.Check(x.Spec, x.Args)
	if refusal == nil {
		return nil
	}
	c.s.logRefusal(c, x.Mode, refusal.Reason, refusal.Object, c.user.Name)
	return refusal.Err()
}

// ReadsAllKeys reports whether the client's user may run this call and read every key.
func (c *conn) ReadsAllKeys(x *command.Ctx) bool { return c.user.ReadsAllKeys(x.Spec, x.Args) }

// logRefusal adds a refusal to ACL LOG and to the statistics.
func (s *Server) logRefusal(c *conn, mode command.Mode, reason acl.Reason, object, username string) {
	s.stats.ACLDenied[reason]++
	context := "toplevel"
	switch {
	case mode&command.InScript != 0:
		context = "lua"
	case mode&command.InMulti != 0 || c.flags&inMulti != 0:
		context = "multi"
	}
	event := acl.Event{Reason: reason, Context: context, Object: object, Username: username}
	s.acl.log.Add(event, c.describe(), s.clock.Millis, s.config.ACLLogMaxLen)
}

// replaceUsers makes these the only users.
func (s *Server) replaceUsers(users acl.Users) {
	if users["default"] == nil {
		users["default"] = s.newDefaultUser()
	}
	for _, u := range s.acl.users.Replace(users) {
		s.dropUser(u)
	}
	for _, name := range s.acl.users.Names() {
		s.revokeChannels(s.acl.users[name])
	}
}

// dropUser closes the connections of a user that is gone.
func (s *Server) dropUser(u *acl.User) {
	for _, c := range append([]*conn(nil), s.clients.all...) {
		if c.user == u {
			if c == s.running.client {
				s.setUser(c, s.acl.defaultUser, false)
			}
			s.kill(c, s.running.client)
		}
	}
}

// revokeChannels closes the connections of u that are subscribed to a channel that u may no longer hear.
func (s *Server) revokeChannels(u *acl.User) {
	mayHear := func(names map[string]struct{}, arePatterns bool) bool {
		for name := range names {
			if !u.MayHear(name, arePatterns) {
				return false
			}
		}
		return true
	}
	for _, c := range append([]*conn(nil), s.clients.all...) {
		if c.user != u || c.subs == nil {
			continue
		}
		if !mayHear(c.subs.channels, false) || !mayHear(c.subs.shards, false) || !mayHear(c.subs.patterns, true) {
			s.kill(c, s.running.client)
		}
	}
}

// userRows is the prefix of the rows that keep the users of ACL SETUSER over a restart: 'U' and the name,
// with the user's rules as the value. A user that a file names has no row.
const userRows = 'U'

// userSource is the server as the source of these rows.
type userSource Server

func (u *userSource) Row(name []byte) ([]byte, bool) {
	found := u.acl.users[string(name[1:])]
	if found == nil || u.acl.inFile[found.Name] {
		return nil, false
	}
	return []byte(found.Rules()), true
}

// LoadRow takes a user. If a rule is refused now, the user is off and has no rights until ACL SETUSER gives
// it some.
func (u *userSource) LoadRow(name, value []byte) error {
	s := (*Server)(u)
	if s.acl.inFile[string(name[1:])] {
		s.acl.replaced = append(s.acl.replaced, string(name[1:]))
		return nil
	}
	if s.config.ACLFile == "" {
		s.putStored(string(name[1:]), string(value))
	}
	return nil
}

// putStored gives a user the rules of a row. Their commands may belong to a library that is loaded later.
func (s *Server) putStored(name, rules string) {
	parser := s.aclParser()
	parser.AllowMissing = true
	next := parser.NewUser(name)
	delete(s.acl.refused, name)
	if err := parser.Apply(next, strings.Split(rules, " ")); err != nil {
		next = parser.NewUser(name)
		s.acl.refused[name] = err
	}
	s.acl.users.Put(next)
}

// SetRow does what ACL SETUSER has done on another node. A file of this node wins over it.
func (u *userSource) SetRow(name, value []byte) {
	s, user := (*Server)(u), string(name[1:])
	if s.config.ACLFile != "" || s.acl.inFile[user] {
		s.opts.Log.Warn("Ignoring the cluster's change to a user that this node takes from a file", "user", user)
		return
	}
	u.update(user, func() { s.putStored(user, string(value)) })
	s.revokeChannels(s.acl.users[user])
}

// update applies a replicated change to a user. A node that is still catching up after a start may have accepted
// credentials that the cluster revoked long ago, so it closes the user's connections when it learns of that.
func (u *userSource) update(name string, change func()) {
	user := u.acl.users[name]
	if user == nil || u.member.store == nil || !u.member.view.Syncing {
		change()
		return
	}
	old := user.Clone()
	change()
	removed := func(hash string) bool { return !slices.Contains(user.Passwords(), hash) }
	if !user.Enabled() || !user.NoPass() && (old.NoPass() || slices.ContainsFunc(old.Passwords(), removed)) {
		(*Server)(u).dropUser(user)
	}
}

// checkReplicated refuses a change to a user that would reach only the leader of a cluster.
func (u *userSource) checkReplicated(name string) error {
	switch {
	case u.member.store == nil:
	case u.config.ACLFile != "":
		return command.Error("ERR users in an aclfile are not replicated: edit the file and run ACL LOAD on every node")
	case u.acl.inFile[name]:
		return command.Error("ERR users in the configuration file are not replicated: " +
			"edit or remove the user's line on every node, and restart it")
	}
	return nil
}

// DropRow does what ACL DELUSER has done on another node.
func (u *userSource) DropRow(name []byte) {
	s, user := (*Server)(u), string(name[1:])
	old := s.acl.users[user]
	if s.config.ACLFile != "" || s.acl.inFile[user] || old == nil {
		return
	}
	delete(s.acl.refused, user)
	if old == s.acl.defaultUser {
		s.acl.users.Put(s.newDefaultUser())
		return
	}
	delete(s.acl.users, user)
	s.dropUser(old)
}

// touchUser records that a user is about to change or to go, so that the end of the unit writes or removes
// its row. A user that a file names is kept there, by CONFIG REWRITE or ACL SAVE.
func (s *Server) touchUser(name string) {
	delete(s.acl.refused, name)
	if s.config.ACLFile == "" && !s.acl.inFile[name] {
		s.ks.TouchRow(append([]byte{userRows}, name...), nil)
	}
}

// TakesAnyPassword reports whether a user has the flag nopass. Any goroutine may call it.
func (s *Server) TakesAnyPassword(user string) (any bool) {
	s.Do(func() {
		u := s.acl.users[user]
		any = u != nil && u.NoPass()
	})
	return any
}
