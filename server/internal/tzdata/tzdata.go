// Package tzdata lets an operator replace the built-in time zone database. The loaded data is a named row, so it reaches every node of
// a Raft group, every shard and every backup in the same way as a function library. Everything runs on the event loop.
package tzdata

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/namedrow"
	"github.com/evald/evald/internal/calendar"
)

// row is the name of the only row. Its value is a packed calendar.Database.
const row = string(namedrow.TimeZones)

// Libraries are the function libraries, some of which look up zones while they load.
type Libraries interface {
	// LoadedZones returns the name of a library for each zone that was looked up.
	LoadedZones() map[string]string
	// ZonesChanged marks those libraries, and Changed loads the marked ones again.
	ZonesChanged()
	Changed()
}

// Store has a server's time zone data. It is the engine.RowSource of the row.
type Store struct {
	// Active is the newer of the loaded data and the built-in data, so that an upgrade is never held back by an earlier load.
	Active calendar.Active

	Log       *slog.Logger
	Libraries Libraries

	loaded *calendar.Database // nil: none
}

// Row implements engine.RowSource.
func (s *Store) Row([]byte) ([]byte, bool) {
	if s.loaded == nil {
		return nil, false
	}
	return s.loaded.Packed(), true
}

// LoadRow implements engine.RowSource.
func (s *Store) LoadRow(_, value []byte) error {
	db, err := calendar.Open(bytes.Clone(value))
	if err != nil {
		return fmt.Errorf("time zone data: %w", err)
	}
	s.set(db)
	return nil
}

// SetRow implements engine.RowSource.
func (s *Store) SetRow(name, value []byte) { _ = s.LoadRow(name, value) } // the leader has checked it

// DropRow implements engine.RowSource.
func (s *Store) DropRow([]byte) { s.set(nil) }

// RowNames implements namedrow.Lister.
func (s *Store) RowNames() []string { return []string{row} }

func (s *Store) set(db *calendar.Database) {
	s.loaded = db
	if db != nil && db.OlderThan(calendar.Builtin()) {
		db = nil
	}
	s.Active.Set(db)
	s.Libraries.ZonesChanged()
	s.Log.Info("Using time zone data", s.Info()...)
}

// Info returns the names and values of the fields in INFO server.
func (s *Store) Info() []any {
	active, source := s.Active.Database(), "builtin"
	if active == s.loaded {
		source = "loaded"
	}
	return []any{"tzdata_version", active.Version(), "tzdata_source", source}
}

// Commands declares TZDATA.
func (s *Store) Commands() []command.Spec {
	const change = command.Admin | command.NoScript | command.NoMulti | command.MayReplicate | command.LeaderOnly | command.ClusterWide
	sub := []command.Spec{
		{Name: "load", Arity: 3, Do: s.load, Flags: change, Placement: command.OnCatalog, Syntax: "data",
			Summary: "Replaces the time zone rules. evald tzdata load sends it.", Complexity: "O(N) where N is the size of the data"},
		{Name: "reset", Arity: 2, Do: s.reset, Flags: change, Placement: command.OnCatalog,
			Summary: "Returns to the built-in time zone rules.", Complexity: "O(N) where N is the number of libraries"},
	}
	var usage []string
	for _, spec := range sub {
		usage = append(usage, strings.TrimSpace(strings.ToUpper(spec.Name)+" "+spec.Syntax), "    "+spec.Summary)
	}
	sub = append(sub, command.Spec{Name: "help", Arity: 2, Flags: command.Loading | command.Stale,
		Do:      func(c *command.Ctx) error { command.Help(c, "TZDATA", usage...); return nil },
		Summary: "Returns helpful text about the different subcommands.", Complexity: "O(1)"})
	for i := range sub {
		sub[i].Since = "extension"
	}
	return command.Family(command.GroupServer, []command.Spec{{Name: "tzdata", Arity: -2, Since: "extension", Sub: sub,
		Summary: "A container for commands on the time zone database.", Complexity: "Depends on subcommand."}})
}

// load is TZDATA LOAD data.
func (s *Store) load(c *command.Ctx) error {
	db, err := calendar.Open(bytes.Clone(c.Args[2]))
	if err == nil {
		err = db.Check()
	}
	if err != nil {
		return command.Error("ERR invalid time zone data: " + err.Error())
	}
	active := s.Active.Database()
	if db.OlderThan(active) {
		return command.Error("ERR time zone data " + db.Version() + " is older than " + active.Version() + ", which is in use")
	}
	for _, name := range active.Names() { // any script may use it
		if _, err := db.Zone(name); err != nil {
			return command.Error(fmt.Sprintf("ERR time zone data %s lacks the zone %q, which %s has", db.Version(), name, active.Version()))
		}
	}
	return s.replace(c, db)
}

// reset is TZDATA RESET.
func (s *Store) reset(c *command.Ctx) error {
	if s.loaded == nil {
		c.Reply.Status("OK")
		return nil
	}
	for zone, library := range s.Libraries.LoadedZones() {
		if _, err := calendar.Builtin().Zone(zone); err != nil {
			return command.Error(fmt.Sprintf("ERR library '%s' needs the zone %q, which the built-in data lacks", library, zone))
		}
	}
	return s.replace(c, nil)
}

// replace stores the data and replies. It works on the replica of a primary too, which gets no named rows but libraries.
func (s *Store) replace(c *command.Ctx, db *calendar.Database) error {
	switch {
	case c.KS.Following:
		return command.ErrReadOnly
	case c.Env.RefuseWrites != nil:
		return c.Env.RefuseWrites
	}
	c.KS.RunAlone() // a preempted script must not see two sets of rules
	use, old := func(db *calendar.Database) { s.set(db); s.Libraries.Changed() }, s.loaded
	c.KS.TouchRow([]byte(row), func() { use(old) })
	use(db)
	c.Reply.Status("OK")
	return nil
}
