// Package attribute declares everything that a server keeps besides the names and contents of its keys: how each attribute is stored, and
// which routes to another server carry it.
//
// Payloads, files and the replication link take what they carry from this list. So do the tools, for what they compare and for what they
// name as left behind. tests/moves takes each attribute through each route.
package attribute

import "github.com/evald/evald/engine/namedrow"

// A Medium is the form in which data moves. Each holds all that the earlier ones do.
type Medium uint8

// The media.
const (
	// Redis is any format, if the sender or the receiver knows only what Redis does. That includes evald up to 0.8.0.
	Redis Medium = iota
	// Payload is that of DUMP, MIGRATE and FUNCTION DUMP, and so also a copy by SCAN.
	Payload
	// File is an RDB file or a snapshot: SAVE, export and import.
	File
	// Link is replication between two evalds, with FAILOVER and migrate.
	Link
	// Store is the rows themselves: restarts, Raft, shards, backups and the archive.
	Store
)

// An ID names an attribute. Payloads and files store it, so none may change or be used again.
type ID byte

// The attributes of keys.
const (
	Expiry      ID = 'e'
	Protection  ID = 'p'
	Layout      ID = 'l'
	ModuleParts ID = 'm'
	Jobs        ID = 'j'
	CallIDs     ID = 'c'
)

// The attributes of libraries and servers. Each is a kind of named row, and has its prefix.
const (
	Code           ID = namedrow.Library
	Owners         ID = namedrow.Trigger
	Versions       ID = namedrow.Version
	EarlierLayouts ID = namedrow.Layout
	Indexes        ID = namedrow.Search
	Scripts        ID = namedrow.Script
	ScriptNames    ID = namedrow.ScriptName
	TimeZones      ID = namedrow.TimeZones
	Users          ID = namedrow.User
	Parameters     ID = namedrow.Parameter
	Membership     ID = namedrow.Member
	CatalogVersion ID = namedrow.Catalog
)

// A Place says where a server stores an attribute, and with that how it travels.
type Place uint8

// The places.
const (
	// InKey is the rows of a key. Outside the store, the attribute follows the value in its payload: see rdb.Attributes.
	InKey Place = iota
	// InRecord is a record of the hidden database.
	InRecord
	// InRow is a named row. Outside the store, it follows the code of the libraries: see rdb.Libraries.
	InRow
)

// An Attribute is the declaration of one.
type Attribute struct {
	ID    ID
	Name  string // for messages
	Place Place
	Needs Medium // the first that holds it
}

// All returns every attribute.
func All() []Attribute {
	return []Attribute{
		{Expiry, "expiry times", InKey, Redis},
		{Protection, "protection from eviction (redis.protect)", InKey, Payload},
		{Layout, "the layouts of modules' values", InKey, Payload},
		{ModuleParts, "what rdb callbacks do not save, such as deadlines and index terms", InKey, Payload},
		{Jobs, "waiting jobs and dead letters", InRecord, File},
		{CallIDs, "call ids", InRecord, Link},
		{Code, "the code of libraries", InRow, Redis},
		{Owners, "the owners of libraries and the pauses of callbacks", InRow, Payload},
		{Versions, "earlier versions of libraries", InRow, File},
		{EarlierLayouts, "the layouts of versions that no value has", InRow, Store}, // a value brings its own
		{Indexes, "search indexes", InRow, Store},
		{Scripts, "cached scripts", InRow, Store},
		{ScriptNames, "the names of deployed scripts", InRow, Store},
		{TimeZones, "loaded time zone data", InRow, Store},
		{Users, "the users and their permissions", InRow, Store},
		{Parameters, "the configuration", InRow, Store},
		{Membership, "a shard's place in its cluster", InRow, Store},
		{CatalogVersion, "the version of the shards' catalog", InRow, Store},
	}
}

// Of returns a declaration. An unknown ID gives one without a name, which only the store holds.
func Of(id ID) Attribute {
	for _, a := range All() {
		if a.ID == id {
			return a
		}
	}
	return Attribute{ID: id, Needs: Store}
}

// Holds reports whether the medium carries an attribute.
func (m Medium) Holds(id ID) bool { return Of(id).Needs <= m }

// Adds reports whether the medium carries an attribute that Redis's formats have no place for.
func (m Medium) Adds(id ID) bool { return m.Holds(id) && !Redis.Holds(id) }
