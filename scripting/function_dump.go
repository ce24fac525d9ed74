package scripting

// FUNCTION DUMP and FUNCTION RESTORE: libraries on their way between servers, with the attributes that the medium holds.

import (
	"errors"
	"math"
	"slices"

	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/namedrow"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/scripting/trigger"
)

// functionDump adds only rows of libraries that Redis could not load anyway, so they cost no reader.
func (ld *loader) functionDump(c *command.Ctx) error {
	l := ld.dump(attribute.Payload)
	l.Rows = slices.DeleteFunc(l.Rows, func(row rdb.Row) bool {
		lib := ld.libs.byName[string(row.Name[1:])]
		return lib == nil || lib.failed != nil || lib.fromFile()
	})
	c.Reply.Bulk(new(rdb.Writer).Libraries(l))
	return nil
}

// DumpLibraries returns a payload like that of FUNCTION DUMP.
func (r *Runtime) DumpLibraries(medium attribute.Medium) []byte {
	return new(rdb.Writer).Libraries(r.loader.dump(medium))
}

// DumpModuleFiles returns a payload with the libraries of loadmodule lines, or nil if there are none.
func (r *Runtime) DumpModuleFiles() []byte {
	var l rdb.Libraries
	for _, lib := range r.libs.all() {
		if lib.failed == nil && lib.fromFile() {
			l.Code = append(l.Code, []byte(lib.text()))
		}
	}
	if l.Code == nil {
		return nil
	}
	return new(rdb.Writer).Libraries(l)
}

func (ld *loader) dump(medium attribute.Medium) (l rdb.Libraries) {
	for _, lib := range ld.libs.deployed() {
		if lib.failed == nil {
			l.Code = append(l.Code, []byte(lib.source))
		}
	}
	for _, a := range attribute.All() {
		if a.Place != attribute.InRow || !medium.Adds(a.ID) {
			continue
		}
		source := ld.opt.KS.Rows(byte(a.ID))
		if source == nil { // a runtime without triggers
			continue
		}
		for _, name := range slices.Sorted(slices.Values(source.(namedrow.Lister).RowNames())) {
			if value, ok := source.Row([]byte(name)); ok {
				l.Rows = append(l.Rows, rdb.Row{Name: []byte(name), Value: value})
			}
		}
	}
	return l
}

// functionRestore loads all libraries of a dump, or none. FUNCTION RESTORE payload [FLUSH | APPEND | REPLACE]
func (ld *loader) functionRestore(c *command.Ctx) error {
	if len(c.Args) > 4 {
		return badSubcommand(c)
	}
	flush, replace := false, false
	if len(c.Args) == 4 {
		switch {
		case c.Is(3, "flush"):
			flush = true
		case c.Is(3, "replace"):
			replace = true
		case !c.Is(3, "append"):
			return command.Error("ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.")
		}
	}
	l, err := rdb.DecodeLibraries(c.Args[2])
	switch {
	case errors.As(err, new(rdb.VersionError)):
		return command.Error("ERR " + err.Error())
	case errors.Is(err, rdb.ErrFooter):
		return command.Error("ERR DUMP payload version or checksum are wrong")
	case err != nil:
		return command.Error("ERR failed loading functions")
	}
	sources := make([]string, len(l.Code))
	for i, code := range l.Code {
		sources[i] = string(code)
	}
	err = ld.editWith(ld.compileAhead(sources, flush || replace), func() (changed []string, _ error) {
		if flush {
			changed = ld.libs.removeAll(ld.ownLibraries())
		}
		if flush && c.KS.Replaying && l.Rows != nil { // a full sync
			ld.forgetVersions()
		}
		names, err := ld.addReceived(sources, replace)
		if err != nil {
			return nil, err
		}
		if l.Deploys {
			ld.libs.journal.loaded = names
		}
		if c.KS.Replaying { // a primary that knows their owners sends them later in the unit
			for _, name := range names {
				ld.libs.journal.owners = append(ld.libs.journal.owners, rdb.Row{Name: ownerRow(name), Value: []byte(trigger.UnknownOwner)})
			}
		}
		return append(changed, names...), ld.takeRows(l.Rows, names)
	})
	var taken errLibraryExists
	if errors.As(err, &taken) {
		return command.Error("ERR Library " + string(taken) + " already exists") // sic: without the quotes of FUNCTION LOAD
	} else if err != nil {
		return err
	}
	c.Reply.Status("OK")
	return nil
}

func ownerRow(library string) []byte { return append([]byte{namedrow.Trigger}, library...) }

// takeRows applies the attributes of libraries within an edit, after the code of the restored ones.
func (ld *loader) takeRows(rows []rdb.Row, restored []string) error {
	hadNone := map[string]bool{}
	for _, row := range rows {
		switch attribute.ID(row.Name[0]) {
		case attribute.Owners:
			ld.takeOwner(row, restored)
		case attribute.Versions:
			if err := ld.takeVersion(row, hadNone); err != nil {
				return command.Error("ERR failed loading functions: " + err.Error())
			}
		default:
			return command.Error("ERR the libraries have an attribute of a later release")
		}
	}
	return nil
}

// takeOwner keeps a row for adoptOwners. With another owner, a library loses its versions here: a rollback would run them as that user.
func (ld *loader) takeOwner(row rdb.Row, restored []string) {
	ld.libs.journal.owners = append(ld.libs.journal.owners, row)
	name := string(row.Name[1:])
	if slices.Contains(restored, name) && ld.opt.Triggers != nil && !ld.opt.KS.Replaying && ld.opt.Triggers.BringsOwner(name, row.Value) {
		ld.libs.setVersions(name, nil)
	}
}

// takeVersion leaves out the versions of loadmodule files. A library that has versions here keeps these instead, so that a rollback
// undoes the import. Only a primary overrules them.
func (ld *loader) takeVersion(row rdb.Row, hadNone map[string]bool) error {
	name, number, err := splitVersion(row.Name)
	if err != nil || number < 1 || number > math.MaxInt32 {
		return errBadVersion
	}
	if _, seen := hadNone[name]; !seen {
		hadNone[name] = len(ld.libs.versions[name]) == 0
	}
	switch lib := ld.libs.byName[name]; {
	case lib != nil && lib.fromFile(), isFromFile(string(row.Value)), !hadNone[name] && !ld.opt.KS.Replaying:
		return nil
	case len(row.Value) == 0:
		ld.opt.KS.Rows(versionRows).DropRow(row.Name)
		return nil
	}
	if err := ld.opt.KS.Rows(versionRows).LoadRow(row.Name, row.Value); err != nil {
		return err
	}
	declared, _, _ := parseLibrary(ld.libs.numbered(name, number).source)
	if declared != name { // a rollback would replace that one
		return errBadVersion
	}
	return nil
}

// adoptOwners gives the dispatcher the rows that takeRows has kept for it.
func (ld *loader) adoptOwners() error {
	for _, row := range ld.libs.journal.owners {
		if ld.opt.Triggers == nil {
			break
		}
		name := string(row.Name[1:])
		old, edited := ld.libs.journal.libraries[name]
		if err := ld.opt.Triggers.Adopt(name, row.Value, !edited || old.text() == ld.libs.byName[name].text()); err != nil {
			return err
		}
	}
	return nil
}
