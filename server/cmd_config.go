package server

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/base/storeformat"
	"github.com/evald/evald/internal/base/textfile"
	"github.com/evald/evald/internal/feature/live"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/help"
	"github.com/evald/evald/server/internal/listen"
	"github.com/evald/evald/server/internal/redact"
	"github.com/evald/evald/server/internal/stats"
)

// configuration declares CONFIG.
func (s *Server) configuration() []command.Spec {
	const flags = command.Admin | command.NoScript | command.Loading | command.Stale
	return command.Family(command.GroupServer, []command.Spec{
		{Name: "config", Arity: -2, Since: "2.0.0",
			Summary:    "A container for server configuration commands.",
			Complexity: "Depends on subcommand.",
			Sub: []command.Spec{
				{Name: "get", Arity: -3, Since: "2.0.0", Do: s.configGet,
					Flags:      flags | command.NodeLocal,
					Syntax:     "parameter [parameter ...]",
					Summary:    "Returns the effective values of configuration parameters.",
					Complexity: "O(N) when N is the number of configuration parameters provided"},
				{Name: "set", Arity: -4, Since: "2.0.0", Do: s.configSet, Placement: command.OnCatalogIfShared,
					Flags:      flags | command.ClusterWide | command.NodeLocal,
					Syntax:     "parameter value [parameter value ...]",
					Summary:    "Sets configuration parameters in-flight.",
					Complexity: "O(N) when N is the number of configuration parameters provided",
					Tips:       []string{"request_policy:all_nodes", "response_policy:all_succeeded"}},
				{Name: "resetstat", Arity: 2, Since: "2.0.0", Do: s.configResetStat,
					Flags:      flags | command.NodeLocal,
					Summary:    "Resets the server's statistics.",
					Complexity: "O(1)",
					Tips:       []string{"request_policy:all_nodes", "response_policy:all_succeeded"}},
				{Name: "rewrite", Arity: 2, Since: "2.8.0", Do: s.configRewrite,
					Flags:      flags | command.NodeLocal,
					Summary:    "Persists the effective configuration to file.",
					Complexity: "O(1)",
					Tips:       []string{"request_policy:all_nodes", "response_policy:all_succeeded"}},
				help.Spec("config", "5.0.0",
					"GET <pattern>", "    Return parameters matching the glob-like <pattern> and their values.",
					"SET <directive> <value>", "    Set the configuration <directive> to <value>.",
					"RESETSTAT", "    Reset statistics reported by the INFO command.",
					"REWRITE", "    Rewrite the configuration file."),
			}},
	})
}

func (s *Server) configGet(x *command.Ctx) error {
	found := map[string]*config.Parameter{}
	for _, pattern := range x.Args[2:] {
		maps.Copy(found, s.config.Match(string(pattern)))
	}
	x.Reply.Map(len(found))
	for _, name := range sortedNames(found) {
		x.Reply.BulkString(name)
		value := cmp.Or(s.indexes.Override(found[name].Name), found[name].Value.String())
		if found[name].Secret && value != "" {
			value = redact.Text
		}
		x.Reply.BulkString(value)
	}
	return nil
}

// change is one parameter of a CONFIG SET.
type change struct {
	*config.Parameter
	givenName string // its name or alias in the command
	old, next string
}

// needsFormat8 reports whether a node of release 0.3.0 would refuse the new value, and keep its old one.
func (c change) needsFormat8() bool {
	return c.Name == "maxmemory-policy" && strings.HasSuffix(c.Value.String(), "-lrm") ||
		c.Name == "notify-keyspace-events" && strings.ContainsAny(c.next, "ocSTIV")
}

// configSet sets all parameters or none.
func (s *Server) configSet(x *command.Ctx) error {
	changes, err := s.changes(x)
	if err != nil {
		return err
	}
	for i, c := range changes {
		if err := c.Value.Set(c.next); err != nil {
			restore(changes[:i])
			return errNotSet(c.givenName, err)
		}
	}
	if slices.ContainsFunc(changes, func(c change) bool { return s.member.replicates(c.Parameter) && c.needsFormat8() }) {
		if err := s.ks.RequireFormat(storeformat.V8); err != nil {
			restore(changes)
			return err
		}
	}
	user, certificates := s.acl.defaultUser.Clone(), s.tls.active.Loaded()
	for i, c := range changes {
		if err := c.Apply(); err != nil {
			restore(changes)
			for _, done := range changes[:i+1] {
				done.Apply()
			}
			// Apply may have given the user the old requirepass only, without the passwords of ACL SETUSER.
			s.acl.users.Put(user)
			// It may also have read certificate files that are others now.
			s.tls.active.Set(certificates)
			return errNotSet(c.givenName, err)
		}
	}
	if slices.ContainsFunc(changes, func(c change) bool { return c.Name == "requirepass" }) {
		s.acl.touchUser("default") // a password outlives a restart, however it was set
	}
	for _, c := range changes {
		s.indexes.UpdateOverride(c.Name, c.Value.String())
		if s.member.store != nil || s.member.replicates(c.Parameter) {
			s.params.store(c.Parameter)
		}
	}
	s.live.Changed(engine.OnEverything) // its limits, or a parameter that a module reads
	x.Reply.Status("OK")
	return nil
}

// changes returns the changes that a CONFIG SET asks for, or an error if the client may not make one of them.
func (s *Server) changes(x *command.Ctx) ([]change, error) {
	if len(x.Args)%2 != 0 {
		return nil, command.ErrSyntax
	}
	var list []change
	for i := 2; i < len(x.Args); i += 2 {
		name := strings.ToLower(string(x.Args[i]))
		p := s.config.Find(name)
		switch {
		case p == nil:
			return nil, command.Error("ERR Unknown option or number of arguments for CONFIG SET - '" + name + "'")
		case p.Mode == config.Immutable:
			return nil, errNotSet(name, config.Error("can't set immutable config"))
		case p.Mode == config.Protected && !s.allowsProtected(x.Client, s.config.EnableProtected):
			return nil, errNotSet(name, config.Error("can't set protected config"))
		case p.Name == "requirepass" && s.member.sharesUsers() && s.acl.inFile["default"]:
			return nil, errNotSet(name, config.Error("a file defines the default user: change the password there, on every node"))
		case slices.ContainsFunc(list, func(c change) bool { return c.givenName == name }):
			return nil, errNotSet(name, config.Error("duplicate parameter"))
		}
		list = append(list, change{p, name, p.Value.String(), string(x.Args[i+1])})
	}
	return list, nil
}

func errNotSet(name string, reason error) error {
	return command.Error(fmt.Sprintf("ERR CONFIG SET failed (possibly related to argument '%s') - %v", name, reason))
}

// restore gives the parameters the values they had before.
func restore(changes []change) {
	for _, c := range changes {
		if err := c.Value.Set(c.old); err != nil {
			panic("server: parameter " + c.Name + " refuses the value it had: " + err.Error())
		}
	}
}

// allowsProtected reports whether the client may use a protected feature. setting is the value of
// enable-debug-command or enable-protected-configs.
func (s *Server) allowsProtected(client command.Client, setting string) bool {
	c, ok := client.(*conn)
	return setting == "yes" || setting == "local" && ok && (c.remote == nil || c.remote.IsLoopback())
}

func (s *Server) configResetStat(x *command.Ctx) error {
	for _, spec := range s.table.All() {
		*spec.Usage() = command.Usage{}
	}
	s.stats = stats.Counters{PeakMemory: s.usedMemory()}
	s.saving.finished, s.live.Stats = 0, live.Stats{}
	s.sched.shares.resetStats()
	*s.ks.Stats() = engine.Stats{Dirty: s.ks.Stats().Dirty}
	x.Reply.Status("OK")
	return nil
}

// configRewrite writes the present values into the configuration file. Without such a file the store keeps
// what CONFIG SET has changed.
func (s *Server) configRewrite(x *command.Ctx) error {
	if s.opts.ConfigFile == "" && s.store != nil {
		s.params.storeAll()
		x.Reply.Status("OK")
		return nil
	}
	if s.opts.ConfigFile == "" {
		return command.Error("ERR The server is running without a config file")
	}
	var old []byte
	var err error
	path := s.opts.ConfigFile
	s.useFile(func() { old, err = os.ReadFile(path) })
	if err == nil {
		_, err = textfile.Decode(old) // a file that cannot be read stays as it is
	}
	if err != nil && !os.IsNotExist(err) {
		return command.Error("ERR Rewriting config file: " + listen.Cause(err).Error())
	}
	text := s.config.Rewrite(string(old), append(s.renameLines(), s.acl.userLines()...))
	s.useFile(func() { err = config.WriteFile(path, text) })
	if err != nil {
		return command.Error("ERR Rewriting config file: " + listen.Cause(err).Error())
	}
	x.Reply.Status("OK")
	return nil
}

// userLines returns the "user" lines of the configuration file. It has none if the users are in the aclfile.
func (ac *accounts) userLines() []string {
	if ac.config.ACLFile != "" {
		return nil
	}
	var lines []string
	for _, name := range sortedNames(ac.users) {
		if ac.member.sharesUsers() && !ac.inFile[name] {
			continue // a line would detach this node from later changes to the replicated user
		}
		line := "user " + config.Quote(name)
		for rule := range strings.SplitSeq(ac.users[name].StoredRules(), " ") {
			line += " " + config.Quote(rule)
		}
		lines = append(lines, line+"\n")
	}
	return lines
}
