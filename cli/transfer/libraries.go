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
	"github.com/evald/evald/internal/wire/reply"
)

// importedLibraries are the libraries that an import is to write.
type importedLibraries struct {
	format   RDBFormat
	sources  []string
	added    map[string]bool      // the same, as a set
	opaque   [][]byte             // payloads, if the format has no ReadCode
	deployed Modules              // on the target
	check    func(RDBEntry) error // of values with the types of all these; nil until it is needed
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
	return err
}

// addSources leaves out a module that the target has already.
func (l *importedLibraries) addSources(sources []string) {
	if l.added == nil {
		l.added = map[string]bool{}
	}
	for _, source := range sources {
		if !l.added[source] && !slices.Contains(l.deployed.Sources, source) {
			l.sources, l.added[source], l.check = append(l.sources, source), true, nil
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
	if len(l.sources) == 0 {
		return nil
	}
	switch err := t.functions(l.format.DumpCode(l.sources)); {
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
	l.sources, l.added, l.deployed, l.check = nil, nil, Modules{}, nil // from now on the target knows which types exist
	for {
		var refused, reasons []string
		for _, source := range waiting {
			switch err := t.functions(l.format.DumpCode([]string{source})); {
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
		l.skipped = len(refused)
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
