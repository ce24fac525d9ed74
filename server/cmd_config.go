package server

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/command/disclose"
	"github.com/evald/evald/engine/datatype/search"
	"github.com/evald/evald/engine/namedrow"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/help"
	"github.com/evald/evald/server/internal/live"
	"github.com/evald/evald/server/internal/redact"
	"github.com/evald/evald/server/internal/stats"
)

// configCommands has CONFIG.
type configCommands struct {
	sockets   *sockets
	countHTTP func()

	config     *config.Table
	stats      *stats.Counters
	ks         *engine.Keyspace
	env        *command.Env
	acl        *accounts
	configFile string
	sources    *config.Sources
	modules    moduleFiles
	indexes    *search.Catalog
	live       *liveQueries
	member     *member
	memory     *memoryUse
	params     *storedParams
	renames    *renames
	saving     *saving
	sched      *scheduler
	slowDisk   *slowDisk
	store      *Store
	tls        *encryption
}

// commands declares CONFIG.
func (cc *configCommands) commands() []command.Spec {
	const flags = command.Admin | command.NoScript | command.Loading | command.Stale
	return command.Family(command.GroupServer, []command.Spec{
		{Name: "config", Arity: -2, Since: "2.0.0",
			Summary:    "A container for server configuration commands.",
			Complexity: "Depends on subcommand.",
			Sub: []command.Spec{
				{Name: "get", Arity: -3, Since: "2.0.0", Do: cc.get,
					Flags:      flags | command.NodeLocal,
					Syntax:     "parameter [parameter ...]",
					Summary:    "Returns the effective values of configuration parameters.",
					Complexity: "O(N) when N is the number of configuration parameters provided"},
				{Name: "set", Arity: -4, Since: "2.0.0", Do: cc.set, Placement: command.OnCatalogIfShared,
					Flags:      flags | command.ClusterWide | command.NodeLocal,
					Syntax:     "parameter value [parameter value ...]",
					Summary:    "Sets configuration parameters in-flight.",
					Complexity: "O(N) when N is the number of configuration parameters provided",
					Tips:       []string{"request_policy:all_nodes", "response_policy:all_succeeded"}},
				{Name: "resetstat", Arity: 2, Since: "2.0.0", Do: cc.resetStat,
					Flags:      flags | command.NodeLocal,
					Summary:    "Resets the server's statistics.",
					Complexity: "O(1)",
					Tips:       []string{"request_policy:all_nodes", "response_policy:all_succeeded"}},
				{Name: "rewrite", Arity: 2, Since: "2.8.0", Do: cc.rewrite,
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

func (cc *configCommands) get(x *command.Ctx) error {
	found := map[string]*config.Parameter{}
	for _, pattern := range x.Args[2:] {
		maps.Copy(found, cc.config.Match(string(pattern)))
	}
	x.Reply.Map(len(found))
	for _, name := range sortedNames(found) {
		x.Reply.BulkString(name)
		cc.ks.DependOn(cc.ks.RowTurn(paramRows, []byte(found[name].Name)))
		override := cc.indexes.Override(found[name].Name)
		if override != "" {
			cc.ks.DependOn(cc.ks.KindTurn(namedrow.Search))
		}
		value := cmp.Or(override, found[name].Value.String())
		if value != "" && (found[name].Secret || found[name].Credential && !maySetParameters(x)) {
			value = redact.Text
		}
		x.Reply.BulkString(value)
	}
	return nil
}

// maySetParameters reports whether the client of x may run CONFIG SET.
func maySetParameters(x *command.Ctx) bool {
	set := x.Env.Table.FindDeclared([]byte("config|set"))
	return set != nil && disclose.Permitted(x, set, []byte("config"), []byte("set"))
}

// change is one parameter of a CONFIG SET.
type change struct {
	*config.Parameter
	givenName string // its name or alias in the command
	old, next string
}

// set sets all parameters or none.
func (cc *configCommands) set(x *command.Ctx) error {
	changes, err := cc.assign(x)
	if err != nil {
		return err
	}
	user, certificates := cc.acl.DefaultUser.Clone(), cc.tls.active.Loaded()
	for i, c := range changes {
		if err := c.Apply(); err != nil {
			restore(changes)
			for _, done := range changes[:i+1] {
				done.Apply()
			}
			// Apply may have given the user the old requirepass only, without the passwords of ACL SETUSER.
			cc.acl.Users.Put(user)
			// It may also have read certificate files that are others now.
			cc.tls.active.Set(certificates)
			return errNotSet(c.givenName, err)
		}
	}
	if slices.ContainsFunc(changes, func(c change) bool { return c.Name == "requirepass" }) {
		cc.acl.TouchUser("default") // a password outlives a restart, however it was set
		cc.acl.PasswordSet()
	}
	for _, c := range changes {
		cc.indexes.UpdateOverride(c.Name, c.Value.String())
		if cc.member.store != nil || cc.member.replicates(c.Parameter) {
			cc.params.store(c.Parameter)
		}
	}
	cc.live.Changed(engine.OnEverything) // its limits, or a parameter that a module reads
	x.Reply.Status("OK")
	return nil
}

// assign gives the parameters of a CONFIG SET their values, all or none, without applying them.
func (cc *configCommands) assign(x *command.Ctx) ([]change, error) {
	changes, err := cc.changes(x)
	if err != nil {
		return nil, err
	}
	for i, c := range changes {
		if err := c.Value.Set(c.next); err != nil {
			restore(changes[:i])
			return nil, errNotSet(c.givenName, err)
		}
	}
	return changes, nil
}

// check returns the error of a CONFIG SET with a bad name or value, and changes nothing.
func (cc *configCommands) check(x *command.Ctx) error {
	changes, err := cc.assign(x)
	restore(changes)
	return err
}

// changes returns the changes that a CONFIG SET asks for, or an error if the client may not make one of them.
func (cc *configCommands) changes(x *command.Ctx) ([]change, error) {
	if len(x.Args)%2 != 0 {
		return nil, command.ErrSyntax
	}
	var list []change
	for i := 2; i < len(x.Args); i += 2 {
		name := strings.ToLower(string(x.Args[i]))
		p := cc.config.Find(name)
		switch {
		case p == nil:
			return nil, command.Error("ERR Unknown option or number of arguments for CONFIG SET - '" + name + "'")
		case p.Mode == config.Immutable:
			return nil, errNotSet(name, config.Error("can't set immutable config"))
		case p.Mode == config.Protected && !allowsProtected(x.Client, cc.config.EnableProtected):
			return nil, errNotSet(name, config.Error("can't set protected config"))
		case p.Name == "requirepass" && cc.member.sharesUsers() && cc.acl.InFile("default"):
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
func allowsProtected(client command.Client, setting string) bool {
	c, ok := client.(*conn)
	return setting == "yes" || setting == "local" && ok && (c.remote == nil || c.remote.IsLoopback())
}

func (cc *configCommands) resetStat(x *command.Ctx) error {
	for _, spec := range cc.env.Table.All() {
		*spec.Usage() = command.Usage{}
	}
	cc.countHTTP()
	cc.sockets.ResetThreadStats()
	*cc.stats = stats.Counters{PeakMemory: cc.memory.used()}
	cc.saving.finished, cc.live.Stats = 0, live.Stats{}
	cc.sched.shares.resetStats()
	if shard := cc.member.shards; shard != nil {
		shard.ResetStats()
	}
	*cc.ks.Stats() = engine.Stats{Dirty: cc.ks.Stats().Dirty}
	x.Reply.Status("OK")
	return nil
}
