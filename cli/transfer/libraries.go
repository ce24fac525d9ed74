package transfer

// This file has the function libraries of an import. They are written before any key, and in one command, which loads all or none.
// So a target that refuses one is left unchanged, and libraries may require each other in any order.

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripting/trigger"
)

// importedLibraries are the libraries that an import is to write.
type importedLibraries struct {
	format   RDBFormat
	sources  []string
	added    map[string]bool      // the same, as a set
	opaque   [][]byte             // payloads, if the format has no ReadCode
	deployed Modules              // on the target
	check    func(RDBEntry) error // of values with the types of all these; nil until it is needed
	layout   func([]byte) error   // likewise, of their layouts
	rows     []rdb.Row            // their attributes
	deploys  bool                 // see rdb.Libraries
	written  int
	skipped  int
}

// add takes a payload of FUNCTION DUMP.
func (l *importedLibraries) add(payload []byte) error {
	if l.format.ReadCode == nil {
		l.opaque = append(l.opaque, slices.Clone(payload))
		return nil
	}
	sources, err := l.format.ReadCode(payload)
	l.addSources(sources)
	all, _ := rdb.DecodeLibraries(slices.Clone(payload)) // ReadCode reports an error
	l.rows = append(l.rows, all.Rows...)
	return err
}

// describe chooses the attributes that the target gets. A library that the import does not write keeps its own, except with replace.
func (l *importedLibraries) describe(medium attribute.Medium, deploys, replace bool) {
	written := map[string]bool{}
	for _, source := range l.sources {
		written[libraryNameOf(source)] = true
	}
	l.deploys = deploys && medium != attribute.Redis
	l.rows = slices.DeleteFunc(l.rows, func(row rdb.Row) bool {
		id := attribute.ID(row.Name[0])
		return deploys || !medium.Holds(id) || id == attribute.Owners && !replace && !written[string(row.Name[1:])]
	})
	if deploys || medium == attribute.Redis {
		return
	}
	for _, row := range l.rows {
		if attribute.ID(row.Name[0]) == attribute.Owners {
			delete(written, string(row.Name[1:]))
		}
	}
	for _, source := range l.sources { // or its code would get the owner of a library that it replaces
		if name := libraryNameOf(source); replace && written[name] && !scripting.Portable(source, rdb.Valkey) {
			l.rows = append(l.rows, rdb.Row{Name: append([]byte{byte(attribute.Owners)}, name...), Value: []byte(trigger.UnknownOwner)})
		}
	}
}

// leaveOutRestricted is for an evald that takes no attributes, and so would run all callbacks at once, as this user. Without skip it fails
// at a library that its source restricts more.
func (l *importedLibraries) leaveOutRestricted(t *target, skip bool, log io.Writer) error {
	for _, row := range l.rows {
		name := string(row.Name[1:])
		at := slices.IndexFunc(l.sources, func(source string) bool { return libraryNameOf(source) == name })
		if attribute.ID(row.Name[0]) != attribute.Owners || at < 0 {
			continue
		}
		if user, _ := t.c.Do("ACL", "WHOAMI"); !trigger.Restricts(row.Value, user.String()) {
			continue
		}
		why := fmt.Sprintf("library %s has another owner or a paused callback, and %s is too old to keep that", name, t.addr)
		if !skip {
			return fmt.Errorf("%s: leave it out with --skip-unsupported, and load it as its owner", why)
		}
		fmt.Fprintln(log, "skipping:", why)
		l.sources, l.skipped = slices.Delete(l.sources, at, at+1), l.skipped+1
	}
	return nil
}

// payload returns that of FUNCTION RESTORE. Unless it has all libraries, it has only the attributes of its one.
func (l *importedLibraries) payload(sources []string, all bool) []byte {
	content := rdb.Libraries{Deploys: l.deploys}
	for _, row := range l.rows {
		if name, _, _ := strings.Cut(string(row.Name[1:]), "/"); all || name == libraryNameOf(sources[0]) {
			content.Rows = append(content.Rows, row)
		}
	}
	if content.Rows == nil && !content.Deploys {
		return l.format.DumpCode(sources)
	}
	for _, source := range sources {
		content.Code = append(content.Code, []byte(source))
	}
	return new(rdb.Writer).Libraries(content)
}

// addSources leaves out a module that the target has already.
func (l *importedLibraries) addSources(sources []string) {
	if l.added == nil {
		l.added = map[string]bool{}
	}
	for _, source := range sources {
		if !l.added[source] && !slices.Contains(l.deployed.Sources, source) {
			l.sources, l.added[source], l.check, l.layout = append(l.sources, source), true, nil, nil
		}
	}
}

// notAboutCode matches the errors of FUNCTION RESTORE that are no reason to leave a library out.
var notAboutCode = regexp.MustCompile(`already exists|(?i:timeout)`)

func refusesCode(err error) bool {
	return remote.Refused(err) && strings.HasPrefix(err.Error(), "ERR ") && !notAboutCode.MatchString(err.Error())
}

// send writes the libraries. With skip it leaves out those that the target cannot load, and names them in log.
func (l *importedLibraries) send(t *target, skip bool, log io.Writer) error {
	for _, payload := range l.opaque {
		if err := t.functions(payload); err != nil {
			return t.refusedFunctions(err)
		}
		l.written++
	}
	if len(l.sources)+len(l.rows) == 0 {
		return nil
	}
	switch err := t.functions(l.payload(l.sources, true)); {
	case err == nil:
		l.written = len(l.sources)
		return nil
	case !refusesCode(err):
		return t.refusedFunctions(err)
	case !skip:
		return fmt.Errorf("%w (none was written: change the library, or leave it out with --skip-unsupported)", t.refusedFunctions(err))
	}
	return l.sendEach(t, log)
}

// sendEach writes the libraries that the target takes. It tries the others again while any succeeds, since they may require it.
func (l *importedLibraries) sendEach(t *target, log io.Writer) error {
	waiting := l.sources
	l.sources, l.added, l.deployed, l.check, l.layout = nil, nil, Modules{}, nil, nil // from now on the target knows which types exist
	for {
		var refused, reasons []string
		for _, source := range waiting {
			switch err := t.functions(l.payload([]string{source}, false)); {
			case err == nil:
				l.written++
			case refusesCode(err):
				refused, reasons = append(refused, source), append(reasons, reply.OneLine(err))
			default:
				return t.refusedFunctions(err)
			}
		}
		if len(refused) < len(waiting) {
			waiting = refused
			continue
		}
		for i, source := range refused {
			fmt.Fprintf(log, "skipping library %s: %s cannot load it: %s\n", libraryNameOf(source), t.addr, reasons[i])
		}
		l.skipped += len(refused)
		return nil
	}
}

// libraryNameOf returns the name in a library's first line, or else that line.
func libraryNameOf(source string) string {
	line, _, _ := strings.Cut(source, "\n")
	for _, word := range strings.Fields(line) {
		if name, ok := strings.CutPrefix(word, "name="); ok {
			return name
		}
	}
	return line
}
