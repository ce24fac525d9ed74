package scripting

// The versions of function libraries, an extension. FUNCTION VERSIONS lists them, and FUNCTION ROLLBACK goes back to one.

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/namedrow"
)

// version is code that a library has or had. Loading the same code again makes the same version current again, so
// programs that load their libraries at each start leave no trace. Only its counters change.
type version struct {
	library string
	number  int
	before  int    // the version whose place it took when it was loaded first; 0: none
	loaded  int64  // when that was, unix ms
	since   int64  // when it became current last, unix ms; no two versions have the same
	source  string // its code
	stats   map[string]*stats
}

// Earlier versions are kept within these limits for all libraries together, besides Limits.Versions for each.
const (
	maxVersions     = 1000
	maxVersionBytes = 16 << 20
)

// size returns about how many bytes the version takes.
func (v *version) size() int {
	const other, counters = 200, 1000
	return len(v.source) + other + counters*len(v.stats)
}

// version returns the current version of a library, or the last one of a library that was deleted. It returns nil if
// there is none.
func (l *libraries) version(name string) *version {
	return l.newest(name, func(*version) bool { return true })
}

// numbered returns the version of that number, or nil.
func (l *libraries) numbered(name string, number int) *version {
	return l.newest(name, func(v *version) bool { return v.number == number })
}

// known returns the version that has this code, or nil.
func (l *libraries) known(name, source string) *version {
	return l.newest(name, func(v *version) bool { return v.source == source })
}

func (l *libraries) newest(name string, match func(*version) bool) *version {
	for _, v := range slices.Backward(l.versions[name]) {
		if match(v) {
			return v
		}
	}
	return nil
}

// serve makes the present code of a library its current version.
func (l *libraries) serve(lib *library, now int64) {
	last := l.version(lib.name)
	if last != nil && last.source == lib.source {
		return
	}
	next := version{library: lib.name, number: 1, loaded: now, source: lib.source, stats: map[string]*stats{}}
	if last != nil {
		next.before = last.number
	}
	for _, v := range l.versions[lib.name] {
		next.number = max(next.number, v.number+1)
	}
	if known := l.known(lib.name, lib.source); known != nil {
		next = *known
	}
	next.since = max(now, l.since+1)
	l.keep(&next)
}

func bySince(a, b *version) int { return cmp.Compare(a.since, b.since) }

// keep adds a version, in the place of the one with its number.
func (l *libraries) keep(v *version) {
	l.drop(v.library, v.number)
	list := append(slices.Clone(l.versions[v.library]), v)
	slices.SortFunc(list, bySince)
	l.setVersions(v.library, list)
	l.since = max(l.since, v.since)
}

func (l *libraries) drop(name string, number int) {
	l.setVersions(name, slices.DeleteFunc(slices.Clone(l.versions[name]), func(v *version) bool { return v.number == number }))
}

func (l *libraries) setVersions(name string, list []*version) {
	remember(l.journal.versions, name, l.versions[name])
	l.versions[name], l.trimmable[name] = list, true
	if len(list) == 0 {
		delete(l.versions, name)
		delete(l.trimmable, name)
	}
}

// trim forgets the earlier versions that are too many or too large. Those that were current last stay. Its cost is bounded
// by maxVersions and the size of the edit.
func (l *libraries) trim(most int) {
	var earlier []*version
	seen := map[string]int{}
	for name := range l.trimmable {
		list := l.versions[name]
		if l.byName[name] != nil && len(list) > 0 {
			list, seen[name] = list[:len(list)-1], 1
		}
		earlier = append(earlier, list...)
	}
	l.trimmable = map[string]bool{}
	slices.SortFunc(earlier, bySince)
	kept, bytes := 0, 0
	for _, v := range slices.Backward(earlier) {
		if seen[v.library] > most || most == 0 || bytes+v.size() > maxVersionBytes || kept >= maxVersions {
			l.drop(v.library, v.number)
			continue
		}
		l.trimmable[v.library] = true
		seen[v.library]++
		kept, bytes = kept+1, bytes+v.size()
	}
}

// forgetVersions drops the versions of all libraries that the sender of the running command can hold.
func (ld *loader) forgetVersions() {
	own := ld.ownLibraries()
	for name := range ld.libs.versions {
		if !own[name] {
			ld.libs.setVersions(name, nil)
		}
	}
}

// bindCounters gives the functions and commands of a library the counters of its current version.
func (l *libraries) bindCounters(lib *library) {
	v := l.version(lib.name)
	if v == nil {
		v = &version{stats: map[string]*stats{}}
	} else if v.source == lib.source {
		lib.source = v.source // one copy in memory
	}
	for _, f := range lib.functions {
		f.stats = v.counters(f.name)
	}
	for _, c := range lib.commands {
		c.stats = v.counters(c.name)
	}
	for _, cb := range lib.callbacks {
		cb.stats = v.counters(cb.name)
	}
}

// changedVersions returns the rows of the versions that the running edit has added or removed.
func (l *libraries) changedVersions() (rows [][]byte) {
	for _, name := range slices.Sorted(maps.Keys(l.journal.versions)) {
		old, now := l.journal.versions[name], l.versions[name]
		for _, v := range slices.Concat(now, old) {
			if slices.Contains(old, v) != slices.Contains(now, v) {
				rows = append(rows, v.row())
			}
		}
	}
	return rows
}

func (v *version) counters(function string) *stats {
	st := v.stats[function]
	if st == nil {
		st = &stats{}
		v.stats[function] = st
	}
	return st
}

// functionVersions lists the kept versions of a library, the newest first. FUNCTION VERSIONS library [WITHCODE]
func (ld *loader) functionVersions(c *command.Ctx) error {
	withCode := len(c.Args) == 4
	if len(c.Args) > 4 || withCode && !c.Is(3, "withcode") {
		return badSubcommand(c)
	}
	list := slices.Clone(ld.libs.versions[string(c.Args[2])])
	if len(list) == 0 {
		return errNoLibrary
	}
	current := 0
	if ld.libs.byName[string(c.Args[2])] != nil {
		current = list[len(list)-1].number
	}
	slices.SortFunc(list, func(a, b *version) int { return b.number - a.number })
	c.Reply.Array(len(list))
	for _, v := range list {
		v.reply(c.Reply, v.number == current, withCode)
	}
	return nil
}

func (v *version) reply(out command.Reply, current, withCode bool) {
	fields := 7
	if withCode {
		fields++
	}
	out.Map(fields)
	out.BulkString("version")
	out.Int(int64(v.number))
	out.BulkString("current")
	out.Bool(current)
	out.BulkString("loaded")
	out.Int(v.loaded)
	out.BulkString("since")
	out.Int(v.since)
	out.BulkString("before")
	out.Int(int64(v.before))
	out.BulkString("size")
	out.Int(int64(len(v.source)))
	out.BulkString("functions")
	names := slices.Sorted(maps.Keys(v.stats))
	out.Map(len(names))
	for _, name := range names {
		out.BulkString(name)
		v.stats[name].replyShort(out)
	}
	if withCode {
		out.BulkString("library_code")
		out.BulkString(v.source)
	}
}

// functionRollback makes an earlier version of a library current, and replies its number. Without a number it is the
// version before the current one, or the last one of a deleted library. FUNCTION ROLLBACK library [version [IFEQ current-code]]
func (ld *loader) functionRollback(c *command.Ctx) error {
	conditional := len(c.Args) == 6 && c.Is(4, "ifeq")
	if len(c.Args) > 4 && !conditional {
		return badSubcommand(c)
	}
	name := string(c.Args[2])
	current := ld.libs.version(name)
	if current == nil {
		return errNoLibrary
	}
	target := current
	switch {
	case len(c.Args) >= 4:
		number, err := c.Int(3)
		if err != nil {
			return err
		}
		if target = ld.libs.numbered(name, int(number)); target == nil {
			return command.Error("ERR Version " + strconv.FormatInt(number, 10) + " of library '" + name +
				"' is not kept, see FUNCTION VERSIONS")
		}
	case ld.host.distributed():
		return command.Error("ERR With several shards, FUNCTION ROLLBACK needs the version, see FUNCTION VERSIONS")
	case ld.libs.byName[name] == nil: // it was deleted
	case current.before == 0:
		return command.Error("ERR Library '" + name + "' had no version before " + strconv.Itoa(current.number))
	default:
		if target = ld.libs.numbered(name, current.before); target == nil {
			return command.Error("ERR Version " + strconv.Itoa(current.before) + " of library '" + name + "' is no longer retained")
		}
	}
	sources := []string{target.source}
	err := ld.editWith(ld.compileAhead(sources, true), func() ([]string, error) {
		if conditional {
			if err := ld.libs.expect(c.Args[5], target.source); err != nil {
				return nil, err
			}
		}
		return ld.addLibraries(sources, true)
	})
	if err != nil {
		return err
	}
	c.Reply.Int(int64(target.number))
	return nil
}

// expect is the option IFEQ: it fails unless the library that next would replace has the code expected, which is empty for none.
// It also accepts next itself, so that a command that is sent again succeeds again.
func (l *libraries) expect(expected []byte, next string) error {
	name, _, err := parseLibrary(next)
	current := ""
	if lib := l.byName[name]; lib != nil {
		current = lib.source
	}
	if err == nil && current != string(expected) && current != next {
		return command.Error("ERR Library '" + name + "' has changed: its code is not the one given with IFEQ")
	}
	return err
}

// versionRows begins the row of a version. The library's name, a slash and the number follow. The value has the fields
// before, loaded and since, and behind a line end the source.
const versionRows = namedrow.Version

func (v *version) row() []byte {
	return []byte(string(versionRows) + v.library + "/" + strconv.Itoa(v.number))
}

// versionSource is the engine.RowSource of versions.
type versionSource Runtime

func splitVersion(row []byte) (library string, number int, err error) {
	library, digits, _ := strings.Cut(string(row[1:]), "/")
	number, err = strconv.Atoi(digits)
	return library, number, err
}

func (s *versionSource) Row(name []byte) ([]byte, bool) {
	library, number, _ := splitVersion(name)
	v := s.libs.numbered(library, number)
	if v == nil {
		return nil, false
	}
	b := strconv.AppendInt(nil, int64(v.before), 10)
	b = strconv.AppendInt(append(b, ' '), v.loaded, 10)
	b = strconv.AppendInt(append(b, ' '), v.since, 10)
	return append(append(b, '\n'), v.source...), true
}

var errBadVersion = errors.New("not a version of a library")

func (s *versionSource) LoadRow(name, value []byte) error {
	library, number, err := splitVersion(name)
	head, source, found := strings.Cut(string(value), "\n")
	fields := strings.Fields(head)
	if err != nil || !found || len(fields) != 3 {
		return errBadVersion
	}
	var n [3]int64
	for i, f := range fields {
		if n[i], err = strconv.ParseInt(f, 10, 60); err != nil { // later versions count on from these
			return errBadVersion
		}
	}
	v := &version{
		library: library, number: number, source: source,
		before: int(n[0]), loaded: n[1], since: n[2],
		stats: map[string]*stats{},
	}
	if old := s.libs.numbered(library, number); old != nil {
		v.stats = old.stats
	}
	s.libs.keep(v)
	if lib := s.libs.byName[library]; lib != nil && lib.source == source { // its own row came in an earlier unit
		s.libs.bindCounters(lib)
	}
	return nil
}

// SetRow ignores what it cannot read: this node goes on without that version.
func (s *versionSource) SetRow(name, value []byte) { _ = s.LoadRow(name, value) }

func (s *versionSource) DropRow(name []byte) {
	if library, number, err := splitVersion(name); err == nil {
		s.libs.drop(library, number)
	}
}
