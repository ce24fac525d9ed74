package server

// What a change to a user does to blocked commands and to the console's sessions. Unless noted, this runs on the loop.

import (
	"slices"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/acl"
	"github.com/evald/evald/server/internal/rest"
)

// mayResume reports whether a blocked command that is about to run again is still permitted. If not, it replies the refusal.
func (c *conn) mayResume(x *command.Ctx) bool {
	if c.request != nil { // revokeTokens finds only the requests that are waiting for a key at the time of the change
		if user, _ := c.s.acl.userOfToken(c.request.Token); user != c.User {
			c.endRequest(rest.Refusal, errToken.Error())
			return false
		}
	}
	user := c.User
	if !c.s.table.Has(x.Spec) { // its library has been replaced or deleted, so the user's bit for its ID says nothing about it
		user = user.Clone()
		acl.Users{user.Name: user}.CommandsAdded(c.s.table, []*command.Spec{x.Spec})
	}
	refusal := user.Check(x.Spec, x.Args)
	if refusal == nil {
		return true
	}
	text := refusal.Err().Error()
	x.Spec.Usage().Rejected++
	c.s.acl.logRefusal(c, x.Mode, refusal.Reason, refusal.Object, user.Name)
	c.s.stats.CountError(text)
	c.out.Writer().Error(text)
	return false
}

// A loginConn is a connection of the console. The server closes it when its credentials are no longer valid.
type loginConn interface {
	ConsoleLogin() (user, password string)
}

// CloseLogins closes the clients that have logged in as u. Links between servers stay open.
func (ac *accounts) CloseLogins(u *acl.User) {
	for _, c := range slices.Clone(ac.clients.all) {
		if c.User == u && !c.Anonymous && (c.kind == directClient || c.kind == relayedClient) {
			ac.clients.kill(c, ac.running.client)
		}
	}
}

// RevokeLogins closes the HTTP requests and console connections whose password u no longer accepts.
func (ac *accounts) RevokeLogins(u *acl.User) {
	ac.revokeTokens(u)
	for _, c := range slices.Clone(ac.clients.all) {
		if c.login == nil {
			continue
		}
		if name, password := c.login.ConsoleLogin(); name == u.Name && !u.Accepts([]byte(password)) {
			ac.clients.kill(c, ac.running.client)
		}
	}
}

// DefaultUserDigest identifies what a "user" line or the aclfile says about the default user. It is "" if neither defines that user.
// Any goroutine may call it.
func (s *Server) DefaultUserDigest() (digest string) {
	s.Do(func() { digest = s.acl.Defined("default") })
	return digest
}

// LoginRules returns the ACL rules of a user that can log in with the password, or "". It adds nothing to ACL LOG. known is false if the
// server has ended, or if it may yet learn of that login from its store or its leader. Any goroutine may call it.
func (s *Server) LoginRules(user, password string) (rules string, known bool) {
	s.Do(func() {
		if u := s.acl.Users[user]; u != nil && u.Accepts([]byte(password)) {
			rules = u.Rules()
		}
		behind := s.env.Loading || s.member.inCluster() && s.member.view.Syncing
		known = rules != "" || !behind
	})
	return rules, known
}
