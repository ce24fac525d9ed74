package server

// The modules that come with the server.

import (
	"maps"
	"slices"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/datatype/jsondoc"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripts/modules"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/info"
	"github.com/evald/evald/server/internal/sharding"
)

// modules lists the bundled modules. Commands also calls it, on a zero Server.
func (s *Server) modules() []command.Module {
	list := []command.Module{redisBloom(s.scripts),
		jsondoc.ReplicatedModule(func() bool { return s.repl.Streams() }),
		rediSearch(s.indexes.Module(), s.scripts), redisTimeSeries(s.scripts), redisRoaring(s.scripts),
	}
	for _, name := range modules.Names() { // those that replace no file of Redis
		if !slices.ContainsFunc(list, func(m command.Module) bool { return m.Name == name }) {
			list = append(list, luaModule(s.scripts, name))
		}
	}
	return list
}

func luaModule(r *scripting.Runtime, name string) command.Module {
	return r.BundleDeclared(modules.Declarations(name), modules.Source)
}

// Modules returns the bundled modules for a tool that runs commands without a server. Those in Lua run on r.
func Modules(r *scripting.Runtime) []command.Module { return (&Server{scripts: r}).modules() }

// Layouts returns the layouts of a server that has loaded the libraries of a FUNCTION DUMP payload.
func Layouts(libraries []byte) (engine.ModuleLayouts, error) {
	return scripting.LibraryLayouts(libraries, Bundle)
}

// Codecs returns the codecs of a server that has loaded the libraries of a FUNCTION DUMP payload, which may be nil.
func Codecs(libraries []byte) (engine.ModuleCodecs, error) {
	codecs := Commands().Codecs()
	if libraries == nil {
		return codecs, nil
	}
	declared, err := scripting.LibraryCodecs(libraries, bundle)
	maps.Copy(codecs, declared)
	return codecs, err
}

// Bundle returns the bundled libraries, which others may require.
func Bundle() scripting.Bundle { return sharedBundle() }

// InspectModules is scripting.InspectModules with the pattern library.
func InspectModules(sources []string) ([]*scripting.Inspected, error) {
	return scripting.InspectModules(sources, sharedBundle)
}

// rediSearch adds the suggestions, which are in Lua, to the commands of indexes.
func rediSearch(m command.Module, r *scripting.Runtime) command.Module {
	suggestions := luaModule(r, m.Name)
	m.Commands, m.Codecs = append(m.Commands, suggestions.Commands...), suggestions.Codecs
	m.Arguments = map[string]string{"maxexpansions": "search-max-prefix-expansions", "search_threads": "search-threads",
		"search_io_threads": "search-io-threads", "worker_threads": "search-workers", "mt_mode": "", "gc_policy": ""}
	return m
}

func redisBloom(r *scripting.Runtime) command.Module {
	m := luaModule(r, "bf")
	m.Replaces = []string{"redisbloom", "rebloom"}
	m.Arguments = map[string]string{"error_rate": "bf-error-rate", "initial_size": "bf-initial-size",
		"cf_max_expansions": "cf-max-expansions"}
	return m
}

func redisRoaring(r *scripting.Runtime) command.Module {
	m := luaModule(r, "REDIS-ROARING")
	m.Replaces = []string{"redis-roaring", "redis_roaring"}
	return m
}

func redisTimeSeries(r *scripting.Runtime) command.Module {
	m := luaModule(r, "timeseries")
	m.Replaces, m.Arguments = []string{"redistimeseries"}, map[string]string{}
	for _, name := range strings.Fields(`retention_policy duplicate_policy compaction_policy chunk_size_bytes encoding
		ignore_max_time_diff ignore_max_val_diff num_threads`) {
		m.Arguments[name] = "ts-" + strings.ReplaceAll(name, "_", "-")
	}
	return m
}

func infoModules(s *Server, b *strings.Builder) {
	for _, m := range s.table.Modules() {
		info.Fields(b, "module", info.Parts{"name", m.Name, "ver", m.Version, "api", 1, "filters", 0, "usedby", "[]", "using", "[]",
			"options", "[]"})
	}
	for _, t := range s.scripts.Types() {
		if t.Conversion == "running" && !s.converter.allowed() {
			t.Conversion = "waiting"
		}
		info.Fields(b, "type_"+t.Name, info.Parts{"library", t.Library, "version", t.Version, "unreadable_version", t.Unreadable,
			"conversion", t.Conversion, "scanned", t.Scanned, "converted", t.Converted, "failed", t.Failed,
			"rdb_version", t.RDBVersion, "rdb_newest", t.RDBNewest, "unfinished", t.Unfinished, "rows_left", t.RowsLeft, "steps", t.Steps})
		if t.LastError != "" {
			info.Fields(b, "conversion_error_"+t.Name, t.LastError)
		}
	}
}

func moduleList(x *command.Ctx) error {
	x.Env.Table.ReplyModules(x.Reply)
	return nil
}

// convertBudget is how long, in ns, one iteration converts the values of modules. It finishes the step that it has begun.
const convertBudget = 250_000

// A converter brings the stored values of Lua types to the version of their type, in the background.
type converter struct {
	config  *config.Table
	ks      *engine.Keyspace
	env     *command.Env
	ending  *ending
	member  *member
	memory  *memoryUse
	paused  *pauser
	scripts *scripting.Runtime
	shards  *sharding.Shard
	running *running
	ownUnit func(f func()) (ok bool)
}

// mayStore reports whether this node may store rows on its own account now.
func (c *converter) mayStore() bool {
	return c.member.leads && c.member.handover == nil && !c.env.Loading && c.env.RefuseWrites == nil && c.paused.until == 0 &&
		!c.ending.stopped && !c.ending.leaving && !c.shards.Moving()
}

// allowed reports whether it may also change values.
func (c *converter) allowed() bool {
	return c.mayStore() && !c.ks.Linked() && !c.env.ReadOnlyReplica &&
		(c.config.MaxMemory == 0 || c.memory.used() <= int64(c.config.MaxMemory))
}

func (c *converter) due() bool { return c.scripts.Converting() && c.allowed() }

// step brings stored values to the version of their type.
func (c *converter) step() {
	if !c.due() {
		return
	}
	for end := c.env.Nanotime() + convertBudget; c.unit(c.scripts.Convert) && c.due() && c.env.Nanotime() < end; {
	}
}

// convertValue takes one step for a value that something waits for, and reports whether it could.
func (c *converter) convertValue(ref engine.ModuleRef) bool {
	return !c.ks.HasSuspended() && c.unit(func() { c.scripts.ConvertValue(ref) })
}

// unit runs a step as a unit, and reports whether that has ended.
func (c *converter) unit(step func()) bool {
	defer func() { c.ks.NoTouch = false }()
	return c.ownUnit(func() {
		c.ks.NoTouch, c.running.own = true, conversionUnit
		step()
	})
}
