package server

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/base/clock"
	"github.com/evald/evald/internal/base/namedrow"
	"github.com/evald/evald/server/acl"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/output"
	"github.com/evald/evald/server/internal/stats"
)

// accounts are the users of the running server.
type accounts struct {
	config  *config.Table
	clock   *clock.Clock
	log     *slog.Logger
	stats   *stats.Counters
	ks      *engine.Keyspace
	env     *command.Env
	clients *clients
	member  *member
	running *running
	flags   map[string]string // Options.Config
	ownedBy func(user string) (library string)
	changed func() // a user is changing, possibly without a row
	useFile func(work func())
	endUnit func(c *conn, from output.Mark)

	distributed func() bool                  // see scripting.Runtime.Distributed; nil unless this is a shard
	lastSet     map[string][sha256.Size]byte // by user: the last ACL SETUSER with its result, while distributed

	users       acl.Users
	defaultUser *acl.User // the user of a new connection
	denials     acl.Log

	lines    []config.Setting // the configuration's "user" lines
	inFile   map[string]bool  // the users that these lines or the aclfile define
	replaced []string         // users with a row in the store whom a file defines too
	// reading is set while rules come from a file or the store. Such a rule may name a command whose
	// library is loaded later.
	reading bool
	refused map[string]error // users whose stored rules were refused: they are off
}

// parser returns a parser of rules for the commands and parameters of this moment.
func (ac *accounts) parser() acl.Parser {
	return acl.Parser{
		Table:        ac.env.Table,
		AllChannels:  ac.config.ACLPubsubDefault == "allchannels",
		AllowMissing: ac.reading,
	}
}

// userIn returns the user whose permissions apply to a call: the client's, or the owner of the function that makes it.
func (c *conn) userIn(x *command.Ctx) *acl.User {
	if x.Owner() == "" {
		return c.User
	}
	return c.s.acl.owner(x.Owner())
}

// owner returns a library's owner. One that ACL LOAD has removed during a preempted call has no permissions.
func (ac *accounts) owner(name string) *acl.User {
	if u := ac.users[name]; u != nil {
		return u
	}
	return ac.parser().NewUser(name)
}

// Allowed returns nil, or the NOPERM error for this call.
func (c *conn) Allowed(x *command.Ctx) error {
	if c.reportsNeeds(x) {
		c.needs(acl.RulesFor(x.Spec, x.Args)...)
	}
	user := c.userIn(x)
	refusal := user.Check(x.Spec, x.Args)
	if refusal == nil {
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
	ac.denials.Add(event, c.describe(), ac.clock.Millis, ac.config.ACLLogMaxLen)
}

// replaceUsers makes these the only users.
func (ac *accounts) replaceUsers(users acl.Users) {
	if users["default"] == nil {
		users["default"] = ac.newDefaultUser()
	}
	ac.changed()
	for _, u := range ac.users.Replace(users) {
		ac.dropUser(u)
	}
	for _, name := range ac.users.Names() {
		ac.revokeChannels(ac.users[name])
	}
}

// dropUser closes the connections of a user that is gone.
func (ac *accounts) dropUser(u *acl.User) {
	for _, c := range append([]*conn(nil), ac.clients.all...) {
		if c.User == u {
			if c == ac.running.client {
				c.setUser(ac.defaultUser, false)
			}
			ac.clients.kill(c, ac.running.client)
		}
	}
}

// revokeChannels closes the connections of u that are subscribed to a channel that u may no longer hear, or with a token
// that is no longer valid.
func (ac *accounts) revokeChannels(u *acl.User) {
	ac.revokeLogins(u)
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

// userRows is the prefix of the rows that keep the users of ACL SETUSER over a restart: 'U' and the name,
// with the user's rules as the value. A user that a file names has no row.
const userRows = namedrow.User

func (ac *accounts) Row(name []byte) ([]byte, bool) {
	found := ac.users[string(name[1:])]
	if found == nil || ac.inFile[found.Name] {
		return nil, false
	}
	return []byte(found.StoredRules()), true
}

// LoadRow takes a user. If a rule is refused now, the user is off and has no rights until ACL SETUSER gives
// it some.
func (ac *accounts) LoadRow(name, value []byte) error {
	if ac.inFile[string(name[1:])] {
		ac.replaced = append(ac.replaced, string(name[1:]))
		return nil
	}
	if ac.config.ACLFile == "" {
		ac.putStored(string(name[1:]), string(value))
	}
	return nil
}

// putStored gives a user the rules of a row. Their commands may belong to a library that is loaded later.
func (ac *accounts) putStored(name, rules string) {
	parser := ac.parser()
	parser.AllowMissing, parser.Stored = true, true
	next := parser.NewUser(name)
	delete(ac.refused, name)
	if err := parser.Apply(next, strings.Split(rules, " ")); err != nil {
		next = parser.NewUser(name)
		ac.refused[name] = err
	}
	ac.users.Put(next)
}

// SetRow does what ACL SETUSER has done on another node. A file of this node wins over it.
func (ac *accounts) SetRow(name, value []byte) {
	user := string(name[1:])
	if ac.config.ACLFile != "" || ac.inFile[user] {
		ac.log.Warn("Ignoring the cluster's change to a user that this node takes from a file", "user", user)
		return
	}
	ac.update(user, func() { ac.putStored(user, string(value)) })
	ac.revokeChannels(ac.users[user])
}

// update applies a replicated change to a user. A node that is still catching up after a start may have accepted
// credentials that the cluster revoked long ago, so it closes the user's connections when it learns of that.
func (ac *accounts) update(name string, change func()) {
	user := ac.users[name]
	if user == nil || ac.member.store == nil || !ac.member.view.Syncing {
		change()
		return
	}
	old := user.Clone()
	change()
	removed := func(hash string) bool { return !slices.Contains(user.Passwords(), hash) }
	if !user.Enabled() || !user.NoPass() && (old.NoPass() || slices.ContainsFunc(old.Passwords(), removed)) {
		ac.dropUser(user)
	}
}

// checkReplicated refuses a change to a user that would reach only the leader of a cluster.
func (ac *accounts) checkReplicated(name string) error {
	switch {
	case !ac.member.sharesUsers():
	case ac.config.ACLFile != "":
		return command.Error("ERR users in an aclfile are not replicated: edit the file and run ACL LOAD on every node")
	case ac.inFile[name]:
		return command.Error("ERR users in the configuration file are not replicated: " +
			"edit or remove the user's line on every node, and restart it")
	}
	return nil
}

// fingerprint identifies an ACL SETUSER together with the user's present rules. Clients repeat that command on every
// primary, but removing a password or adding a selector is not idempotent.
func (ac *accounts) fingerprint(name string, words []string) (sum [sha256.Size]byte, ok bool) {
	if ac.distributed == nil || !ac.distributed() || ac.users[name] == nil {
		return sum, false
	}
	return sha256.Sum256(fmt.Appendf(nil, "%q%s", words, ac.users[name].Rules())), true
}

// DropRow does what ACL DELUSER has done on another node.
func (ac *accounts) DropRow(name []byte) {
	user := string(name[1:])
	old := ac.users[user]
	if ac.config.ACLFile != "" || ac.inFile[user] || old == nil {
		return
	}
	delete(ac.refused, user)
	if old == ac.defaultUser {
		ac.users.Put(ac.newDefaultUser())
		ac.revokeLogins(old)
		return
	}
	delete(ac.users, user)
	ac.dropUser(old)
}

// touchUser records that a user is about to change or to go, so that the end of the unit writes or removes
// its row. A user that a file names is kept there, by CONFIG REWRITE or ACL SAVE.
func (ac *accounts) touchUser(name string) {
	ac.changed()
	delete(ac.lastSet, name)
	delete(ac.refused, name)
	if ac.config.ACLFile == "" && !ac.inFile[name] {
		ac.ks.TouchRow(append([]byte{userRows}, name...), nil)
		ac.member.changesSettings()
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

// RowNames implements namedrow.Lister.
func (ac *accounts) RowNames() (names []string) {
	for name := range ac.users {
		names = append(names, string(userRows)+name)
	}
	return names
}
