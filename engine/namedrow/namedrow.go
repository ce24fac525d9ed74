// Package namedrow lists every kind of named row: stored state that is not a key, such as users and libraries.
//
// A row's name begins with the prefix of its kind. The owner registers an engine.RowSource for that prefix. Prefixes are part of
// the store format, so none may change or be used again.
package namedrow

// The prefixes.
const (
	Catalog    = 'C'
	TimeZones  = 'D'
	Library    = 'F'
	Search     = 'I'
	Layout     = 'L'
	ScriptName = 'M'
	Member     = 'N'
	Parameter  = 'P'
	Script     = 'S'
	Trigger    = 'T'
	User       = 'U'
	Version    = 'V'
)

// Sharing says which rows of a kind all shards have in common. Shard 0 owns those, and the others copy them.
type Sharing uint8

// The kinds of sharing.
const (
	PerShard Sharing = iota
	Shared
	// Cached rows are shared, but another shard may also have rows of its own, which stay until they are flushed.
	Cached
	// Partly shared rows are those for which their source's Shares method returns true.
	Partly
)

// A Kind describes the rows with one prefix.
type Kind struct {
	Prefix  byte
	Owner   string // the package that registers its source
	Sharing Sharing
}

// Kinds returns every kind, in the order of the prefixes.
func Kinds() []Kind {
	return []Kind{
		{Catalog, "server/internal/sharding", Partly}, // the catalog's own version
		{TimeZones, "server/internal/tzdata", Shared}, // what TZDATA LOAD has stored
		{Library, "scripting", Shared},                // the active source of each function library
		{Search, "engine/datatype/search", Shared},    // indexes, aliases, settings and dictionaries
		{Layout, "scripting", PerShard},               // earlier fields of modules' types; shard 0 checks deployments
		{ScriptName, "scripting", Shared},             // the names that SCRIPT DEPLOY has stored
		{Member, "cluster/shard/mesh", PerShard},      // a shard's place in its cluster
		{Parameter, "server", Partly},                 // what CONFIG SET has stored
		{Script, "scripting", Cached},                 // what SCRIPT LOAD has stored
		{Trigger, "scripting/trigger", Shared},        // the owners and pauses of callbacks
		{User, "server", Shared},                      // what ACL SETUSER has stored
		{Version, "scripting", Shared},                // the earlier versions of libraries
	}
}

// Of returns the kind of a row. An unknown prefix gives the zero Kind, which is not shared.
func Of(name string) Kind {
	for _, k := range Kinds() {
		if k.Prefix == name[0] {
			return k
		}
	}
	return Kind{}
}

// A Lister is the source of a kind that is not PerShard.
type Lister interface {
	// RowNames returns the name of every row. It may include rows that do not exist.
	RowNames() []string
}

// A Chooser is the source of a kind that is Partly shared.
type Chooser interface {
	Shares(name string) bool
}
