package scripting

// Loading libraries without a server, when one that fails must not stop the others. Any goroutine may do this, with a runtime of its own.

import "strings"

// loadEach loads libraries into an isolated runtime, each after those that it requires. They may also require the bundle. One that does
// not load is quarantined, and a source without a valid first line is left out.
func (ld *loader) loadEach(sources []string, bundle func() Bundle) *libraries {
	ld.unread, ld.stored = bundle, map[string]string{}
	var names []string
	for _, source := range sources {
		if name, _, err := parseLibrary(source); err == nil {
			ld.stored[name], names = source, append(names, name)
		}
	}
	l := loadBatch{loader: ld, aside: true, limits: func(string) loadLimits { return ld.isolatedLimits() }}
	for _, name := range names {
		l.load(name)
	}
	return ld.libs
}

// lacked returns the library for lack of which lib has failed, or "". That one is either missing or quarantined.
func (l *libraries) lacked(lib *library) (required string, missing bool) {
	if lib.failed == nil || len(lib.needs) == 0 {
		return "", false
	}
	last := lib.needs[len(lib.needs)-1] // top-level code has no pcall, so a failed redis.require ends it
	if other := l.byName[last]; other != nil && other.failed != nil {
		return last, false
	}
	if strings.Contains(lib.failed.Error(), "Library '"+last+"' not found") {
		return last, true
	}
	return "", false
}
