package engine

// The reply gate's view of named rows, which hold users, parameters, scripts and libraries.

import (
	"maps"

	"github.com/evald/evald/engine/namedrow"
)

// pendingRows has the last turn that wrote each named row. Unlike keys, rows share no places: while commits stall, a collision
// could keep an operator from logging in.
type pendingRows struct {
	newest   uint64
	settings uint64      // the newest that wrote anything but a script
	kinds    [256]uint64 // by prefix
	turns    map[rowName]uint64
}

type rowName struct {
	prefix byte
	name   string
}

// wroteRow notes that this turn has changed a named row.
func (ks *Keyspace) wroteRow(name []byte) {
	g, turn := &ks.gate, ks.turn.seq
	if g.off {
		return
	}
	r := &g.rows
	if r.turns == nil {
		r.turns = map[rowName]uint64{}
	}
	g.last, r.newest, r.kinds[name[0]], r.turns[rowName{name[0], string(name[1:])}] = turn, turn, turn, turn
	if name[0] != namedrow.Script && name[0] != namedrow.ScriptName && name[0] != namedrow.Catalog { // a script changes the last too
		r.settings = turn
	}
}

// forget drops the rows whose turns are durable.
func (r *pendingRows) forget(committed uint64) {
	if r.newest <= committed {
		r.turns = nil
		return
	}
	maps.DeleteFunc(r.turns, func(_ rowName, turn uint64) bool { return turn <= committed })
}

// pending returns turn, or 0 if it is durable.
func (g *gate) pending(turn uint64) uint64 {
	if turn > g.committed {
		return turn
	}
	return 0
}

// SawNamed returns the newest turn that wrote a named row, or 0 if that turn is durable.
func (ks *Keyspace) SawNamed() uint64 { return ks.gate.pending(ks.gate.rows.newest) }

// SettingsTurn is SawNamed without the rows of scripts, which concern only the commands that name them. The other rows can decide what
// any command does, so every unit begins as if it had read them.
func (ks *Keyspace) SettingsTurn() uint64 { return ks.gate.pending(ks.gate.rows.settings) }

// KindTurn is SawNamed for the rows with one prefix.
func (ks *Keyspace) KindTurn(prefix byte) uint64 { return ks.gate.pending(ks.gate.rows.kinds[prefix]) }

// RowTurn is SawNamed for one row.
func (ks *Keyspace) RowTurn(prefix byte, name []byte) uint64 {
	return ks.gate.pending(ks.gate.rows.turns[rowName{prefix, string(name)}])
}

// DependOn makes the running unit's reply wait for a turn, which may be 0.
func (ks *Keyspace) DependOn(turn uint64) { ks.unit.saw = max(ks.unit.saw, turn) }

// DependOnlyOn replaces SettingsTurn in a unit that has just begun, and is known to use fewer rows.
func (ks *Keyspace) DependOnlyOn(turn uint64) { ks.unit.saw = turn }
