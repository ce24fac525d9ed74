package trigger

// The owner of a library: who may change its code, and whose permissions its callbacks and its functions with the flag run-as-owner have.
//
// Code gets an owner only from a user who names it: by FUNCTION LOAD, a deployment, loadmodule or TRIGGER OWNER. Or it brings its owner
// from another server. A restore, an import and a rollback may bring code that another user wrote or owned, so they keep an owner but
// never make one. Until then the code waits: its calls and the writes that its triggers watch fail, and its jobs stay.

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/evald/evald/engine/command"
)

// A Deployer is the user of the running command.
type Deployer struct {
	User      string
	Permitted bool // it may run TRIGGER OWNER
	Admin     bool // it may run ACL SETUSER, so it can get any user's permissions anyway
}

// FunctionOwner returns the user as whom the flagged functions of a library run. The error is a reply.
func (d *Dispatcher) FunctionOwner(library string) (string, error) {
	switch row := d.catalog.rows[library]; {
	case row == nil || !row.Granted:
		return "", command.Error(lacksOwner(library, ""))
	case !d.host.HasUser(row.owner):
		return "", command.Error(lacksOwner(library, row.owner))
	default:
		return row.owner, nil
	}
}

// WakeOwner returns the user whose permissions the wake callbacks of a library have. The error is a reply.
func (d *Dispatcher) WakeOwner(library string) (string, error) {
	row := cmp.Or(d.catalog.rows[library], &libraryRow{})
	switch {
	case row.owner == "":
		return "", command.Error("ERR library '" + library + "' has no owner yet, so wake can use only its own value: review its code, " +
			"and run TRIGGER OWNER " + library + " <user>")
	case !d.host.HasUser(row.owner):
		return "", command.Error(lacksOwner(library, row.owner))
	}
	return row.owner, nil
}

// guarded reports whether a library has or had registrations or flagged functions, so that not every user may change it.
func (d *Dispatcher) guarded(library string) bool {
	row := d.catalog.rows[library]
	return row != nil && (row.Functions || len(row.Entries) > 0) || len(d.code.Registrations(library)) > 0 || d.code.RunsAsOwner(library)
}

// wakingRow returns the row of a changed library that is not guarded, and has an owner only for wake. Any user may deploy it, because wake
// needs no owner to change its own value. So its owner stays only if the user could have made code run as that owner anyway.
func (d *Dispatcher) wakingRow(by Deployer, library string, claimed bool) *libraryRow {
	switch old := d.catalog.rows[library]; {
	case !d.code.Wakes(library):
		return nil
	case old != nil && old.owner != "" && (by.Permitted || by.User == old.owner):
		return &libraryRow{Owner: old.Owner, Named: true}
	case claimed:
		return &libraryRow{Owner: []byte(by.User), Named: true}
	}
	return &libraryRow{}
}

// owned reports whether the callback has an owner that exists here.
func (d *Dispatcher) owned(b *binding) bool { return b.owner != "" && d.host.HasUser(b.owner) }

// lacksOwner returns the error of code whose owner is "", or no user.
func lacksOwner(library, owner string) string {
	if owner != "" {
		return "ERR the owner of library '" + library + "' no longer exists: see TRIGGER OWNER"
	}
	return "ERR library '" + library + "' has no owner yet, because it was restored, imported, replicated or " +
		"rolled back: review its code, and run TRIGGER OWNER " + library + " <user>"
}

// mayChange returns an error unless the deployer may change the code that a library runs. The library has a row, or gets one.
func (d *Dispatcher) mayChange(by Deployer, library string) error {
	row := d.catalog.rows[library]
	functions := row != nil && row.Functions || d.code.RunsAsOwner(library)
	switch {
	case !by.Permitted:
		has := "triggers or jobs"
		if functions {
			has = "functions that run as its owner"
		}
		return command.Error("NOPERM library '" + library + "' has " + has + ": changing it, or a library " +
			"that it requires, needs the permission to run TRIGGER OWNER")
	case functions && row != nil && row.owner != "" && row.owner != by.User && !by.Admin:
		return command.Error("NOPERM library '" + library + "' has functions that run as another user: changing it, or a library " +
			"that it requires, needs the permission to run ACL SETUSER")
	}
	return nil
}

// setOwner is TRIGGER OWNER library user.
func (d *Dispatcher) setOwner(c *command.Ctx) error {
	library, user := string(c.Args[2]), string(c.Args[3])
	old := d.catalog.rows[library]
	if old == nil && d.code.Wakes(library) { // it was stored before wake had an owner
		old = &libraryRow{}
	}
	switch {
	case old == nil:
		return command.Error("ERR no library of that name has triggers or jobs")
	case user == "" || !d.host.HasUser(user):
		return command.Error("ERR no such user")
	}
	if by := d.host.Deployer(); old.Functions && !by.Admin && (user != by.User || old.Granted && old.owner != by.User) {
		return command.Error("NOPERM library '" + library + "' has functions that run as its owner: giving it to another user, " +
			"or taking it from one, needs the permission to run ACL SETUSER")
	}
	row := *old
	row.Owner, row.Granted, row.Named = bytes.Clone(c.Args[3]), row.Functions, true
	return d.amend(c, library, row)
}

// OwnedBy returns a library that the user owns, or "".
func (d *Dispatcher) OwnedBy(user string) string {
	for _, library := range slices.Sorted(maps.Keys(d.catalog.rows)) {
		if row := d.catalog.rows[library]; row.owner == user && (row.Granted || len(row.Entries) > 0) {
			return library
		}
	}
	return ""
}
