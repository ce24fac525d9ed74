package scripting

// Time zones for scripts. A library that looks one up while it loads, for a cron schedule or a constant, is loaded again when the
// time zone data changes. Otherwise a node that restarts would compute other values than one that keeps running.

import (
	"strings"
	"time"
)

// zone returns the time zone with an IANA name.
func (vm *interpreter) zone(name string) (*time.Location, error) {
	zone, err := vm.opt.Zones.Database().Zone(name)
	if lib := vm.loading; lib != nil && err == nil && zone != time.UTC && !lib.zones[name] {
		if lib.zones == nil {
			lib.zones = map[string]bool{}
		}
		lib.zones[strings.Clone(name)] = true
	}
	return zone, err
}

// LoadedZones returns the time zones that libraries have looked up while loading, each with the name of one such library.
func (r *Runtime) LoadedZones() map[string]string {
	zones := map[string]string{}
	for _, lib := range r.libs.all() {
		for zone := range lib.zones {
			zones[zone] = lib.name
		}
	}
	return zones
}

// ZonesChanged announces that Options.Zones has other data. The next call of Changed loads the affected libraries again.
func (r *Runtime) ZonesChanged() {
	if r.loader.stored == nil {
		r.loader.stored = map[string]string{}
	}
	for name, lib := range r.libs.byName {
		if _, replaced := r.loader.stored[name]; !replaced && len(lib.zones) > 0 {
			r.loader.stored[name] = lib.source
		}
	}
}
