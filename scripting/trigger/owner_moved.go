package trigger

// Owners and pauses that come from another server, as the value of the library's row there.

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/evald/evald/engine/command"
)

// UnknownOwner is the row of a library whose server has not sent one.
const UnknownOwner = "{}"

// Restricts reports whether a row pauses a callback, or keeps code from running as a user.
func Restricts(value []byte, user string) bool {
	var row libraryRow
	return json.Unmarshal(value, &row) != nil || len(row.Entries) > 0 && string(row.Owner) != user ||
		slices.ContainsFunc(row.Entries, func(e entryRow) bool { return e.Paused })
}

// BringsOwner reports whether a row names an owner that the library does not have here.
func (d *Dispatcher) BringsOwner(library string, value []byte) bool {
	var theirs libraryRow
	_ = json.Unmarshal(value, &theirs) // Adopt reports an error
	old := d.catalog.rows[library]
	return len(theirs.Owner) > 0 && (old == nil || old.owner != string(theirs.Owner))
}

// Adopt follows Deploy. It gives a library the owner and the pauses of a row. The code waits if the user could not name that owner with
// TRIGGER OWNER. It also waits if the row has none, unless the library has had the same code before the running edit.
func (d *Dispatcher) Adopt(library string, value []byte, sameCode bool) error {
	old, theirs := d.catalog.rows[library], libraryRow{}
	if old == nil || len(value) == 0 {
		return nil
	}
	if json.Unmarshal(value, &theirs) != nil {
		return command.Error("ERR the owner and the pauses of library '" + library + "' are corrupt")
	}
	by := d.host.Deployer()
	if !by.Permitted && !d.guarded(library) { // it keeps the result of wakingRow
		return nil
	}
	if err := d.mayChange(by, library); err != nil {
		return err
	}
	row := *old
	if len(theirs.Owner) > 0 || !sameCode {
		row.Owner, row.Named = theirs.Owner, true
		if row.Functions && !by.Admin && string(row.Owner) != by.User {
			row.Owner = nil
		}
		row.Granted = row.Functions && theirs.Granted && len(row.Owner) > 0
	}
	row.Entries = slices.Clone(old.Entries)
	for i, e := range row.Entries {
		if at := slices.IndexFunc(theirs.Entries, func(other entryRow) bool { return other.Name == e.Name }); at >= 0 {
			row.Entries[i].Paused = theirs.Entries[at].Paused
		}
	}
	d.ks.RunAlone()
	d.store(library, &row)
	return nil
}

// SettleOwners migrates the rows of releases up to 0.8.0, as part of the running unit. A replica of that time gave the user default to
// every library that its primary sent. So on the replica of an evald, such code waits. It can raise engine.Conflict.
func (d *Dispatcher) SettleOwners(replica bool) {
	for _, library := range slices.Sorted(maps.Keys(d.catalog.rows)) {
		row := *d.catalog.rows[library]
		if row.Named || row.Granted || row.owner != "default" {
			continue
		}
		if row.Named = true; replica && !d.code.FromFile(library) {
			row.Owner = nil
		}
		d.ks.RunAlone()
		d.store(library, &row)
	}
}
