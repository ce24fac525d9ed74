package server

import (
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/acl"
	"github.com/evald/evald/server/internal/account"
	"github.com/evald/evald/server/internal/output"
	"github.com/evald/evald/server/internal/stats"
)

// accounts connects the users with their clients. It implements account.Host.
type accounts struct {
	account.Registry
	stats   *stats.Counters
	clients *clients
	member  *member
	running *running
	waits   *waits
	endUnit func(c *conn, from output.Mark)
}

func (ac *accounts) SharesUsers() bool { return ac.member.sharesUsers() }
func (ac *accounts) RowChanged()       { ac.member.changesSettings() }

func (ac *accounts) Syncing() bool {
	m := ac.member
	return m.inCluster() && m.view.Syncing || m.shards != nil && m.shards.CatchesUp()
}

func (ac *accounts) LoadOnShards(x *command.Ctx) (bool, error) {
	shard := ac.member.shards
	if shard == nil || !shard.SharesMachine() {
		return false, nil
	}
	return true, ac.waits.laterOK(x, func(done func(error)) {
		go func() { done(shard.LoadUsers()) }()
	})
}

// loaded puts the users into effect after the store has been read. Clients that connected meanwhile
// must give the password, unless they have given one that is still valid.
func (ac *accounts) loaded() {
	ac.Loaded()
	if !ac.SharesUsers() { // otherwise the leader does this
		ac.KS.Begin(false)
		ac.Reconcile(true)
		ac.endUnit(nil, output.Mark{})
	}
	ac.WarnOfOverride()
	u := ac.DefaultUser
	for _, c := range ac.clients.all {
		if c.User == u && !u.Open() {
			c.setUser(u, !c.Anonymous && c.Password != "" && u.Accepts([]byte(c.Password)))
		}
		if c.MustLogIn { // its next commands are not meant for its present user
			c.setUser(c.User, false)
		}
		c.Password, c.MustLogIn = "", false
	}
}

// userIn returns the user whose permissions apply to a call: the client's, or the owner of the function that makes it.
func (c *conn) userIn(x *command.Ctx) *acl.User {
	if x.Owner() == "" {
		return c.User
	}
	return c.s.acl.Owner(x.Owner())
}

// Allowed returns nil, or the NOPERM error for this call.
func (c *conn) Allowed(x *command.Ctx) error {
	if x.Owner() == "" && c.User.Unrestricted() && !c.reportsNeeds(x) {
		return nil
	}
	return c.checkRules(x)
}

func (c *conn) checkRules(x *command.Ctx) error {
	if c.reportsNeeds(x) {
		c.needs(acl.RulesFor(x.Spec, x.Args)...)
	}
	user := c.userIn(x)
	refusal := user.Check(x.Spec, x.Args)
	if refusal == nil || x.Spec == c.s.specs.guarded { // each of its steps is checked
		return nil
	}
	c.s.acl.logRefusal(c, x.Mode, refusal.Reason, refusal.Object, user.Name)
	return refusal.Err()
}

// Permitted is Allowed without logging a refusal, for redis.acl_check_cmd.
func (c *conn) Permitted(x *command.Ctx) bool {
	if c.reportsNeeds(x) {
		c.needs(acl.RulesFor(x.Spec, x.Args)...)
	}
	return c.userIn(x).Check(x.Spec, x.Args) == nil
}

// ReadsAllKeys reports whether the call's user may run it and read every key.
func (c *conn) ReadsAllKeys(x *command.Ctx) bool {
	if c.reportsNeeds(x) {
		c.needs("%R~*")
	}
	return c.userIn(x).ReadsAllKeys(x.Spec, x.Args)
}

// AllowedPrefix returns nil, or a NOPERM error unless the call's user may use every key with the prefix in it.
func (c *conn) AllowedPrefix(x *command.Ctx, prefix string, use command.KeyUse) error {
	if c.reportsNeeds(x) {
		c.needs("~" + acl.PatternFor(prefix, true))
	}
	user := c.userIn(x)
	if user.CoversPrefix(x.Spec, x.Args, prefix, use) {
		return nil
	}
	c.s.acl.logRefusal(c, x.Mode, acl.Key, prefix+"*", user.Name)
	return command.Error("NOPERM User does not have the required permissions for all keys of the index")
}

// UserName returns the name of the client's user, who owns its search cursors.
func (c *conn) UserName() string { return c.User.Name }

// MayUseKey is acl.User.MayUseKey for the user of the script that x belongs to.
func (c *conn) MayUseKey(x *command.Ctx, spec *command.Spec, args [][]byte, key []byte, use command.KeyUse) bool {
	if c.reportsNeeds(x) {
		c.needs("~" + acl.PatternFor(string(key), false))
	}
	return c.userIn(x).MayUseKey(spec, args, key, use)
}

// RefuseKey logs and returns the refusal of a key that a module has opened.
func (c *conn) RefuseKey(x *command.Ctx, key []byte) error {
	user := c.userIn(x)
	refusal := user.RefusalOfKey(key)
	c.s.acl.logRefusal(c, x.Mode, acl.Key, refusal.Object, user.Name)
	return refusal.Err()
}

// logRefusal adds a refusal to ACL LOG and to the statistics.
func (ac *accounts) logRefusal(c *conn, mode command.Mode, reason acl.Reason, object, username string) {
	ac.stats.ACLDenied[reason]++
	context := "toplevel"
	switch {
	case mode&command.InScript != 0:
		context = "lua"
	case mode&command.InMulti != 0 || c.Tx.Open:
		context = "multi"
	}
	event := acl.Event{Reason: reason, Context: context, Object: object, Username: username}
	ac.Denials.Add(event, c.describe(), ac.Clock.Millis, ac.Config.ACLLogMaxLen)
}

// DropUser closes the connections of a user that is gone.
func (ac *accounts) DropUser(u *acl.User) {
	for _, c := range append([]*conn(nil), ac.clients.all...) {
		if c.User == u {
			if c == ac.running.client {
				c.setUser(ac.DefaultUser, false)
			}
			ac.clients.kill(c, ac.running.client)
		}
	}
}

// RevokeChannels closes the connections of u that are subscribed to a channel that u may no longer hear, or with a token
// that is no longer valid.
func (ac *accounts) RevokeChannels(u *acl.User) {
	ac.RevokeLogins(u)
	mayHear := func(names map[string]struct{}, arePatterns bool) bool {
		for name := range names {
			if !u.MayHear(name, arePatterns) {
				return false
			}
		}
		return true
	}
	for _, c := range append([]*conn(nil), ac.clients.all...) {
		if c.User != u || c.Subs == nil {
			continue
		}
		if !mayHear(c.Subs.Channels, false) || !mayHear(c.Subs.Shards, false) || !mayHear(c.Subs.Patterns, true) {
			ac.clients.kill(c, ac.running.client)
		}
	}
}

// Permits reports for each call whether a user's rules allow it, and whether this node would take it: a follower takes no writes. It
// adds nothing to ACL LOG. Any goroutine may call it.
func (s *Server) Permits(user string, calls [][]string) []bool {
	allowed := make([]bool, len(calls))
	s.Do(func() {
		u, follows := s.acl.Users[user], s.follows()
		needsLeader := func(f command.Flags) bool {
			return f&(command.Write|command.MayReplicate) != 0 && f&command.ClusterWide == 0
		}
		for i, call := range calls {
			var args [][]byte
			for _, a := range call {
				args = append(args, []byte(a))
			}
			if u != nil && len(args) > 0 {
				spec, err := s.table.Resolve(args)
				for err == nil && len(args) < max(spec.Arity, -spec.Arity) { // the search for keys relies on the arity
					args = append(args, nil)
				}
				allowed[i] = err == nil && u.Check(spec, args) == nil && !(follows && needsLeader(spec.Flags))
			}
		}
	})
	return allowed
}

// TakesAnyPassword reports whether a user has the flag nopass. Any goroutine may call it.
func (s *Server) TakesAnyPassword(user string) (any bool) {
	s.Do(func() {
		u := s.acl.Users[user]
		any = u != nil && u.NoPass()
	})
	return any
}
