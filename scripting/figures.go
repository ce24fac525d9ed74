package scripting

import (
	"cmp"
	"slices"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/delay"
)

// Figures are the counters of one script or function, for a monitoring system.
type Figures struct {
	Name               string // SHA1 of a script, or name of a function
	Usage              command.Usage
	Errors             map[string]uint64 // by code
	RolledBack, Killed uint64
	Waits              delay.Stats // what the calls waited for
	Label              string      // what people call it; the versions of a named script share it
}

// maxBusiest is how many scripts a monitoring system is told of. Clients can load any number of scripts.
const maxBusiest = 100

// busiest has the names of the scripts and functions that have run for the longest time in all.
type busiest struct {
	names  []string
	least  uint64 // ns; no script in the list has less
	pruned int64  // unix ms of the last dropSuperseded
}

// offer puts a script into the list if it has run for clearly longer than the last one there, in whose place it comes. So two
// scripts do not take turns.
func (r *Runtime) offer(name string, st *stats) {
	b := &r.busiest
	if len(b.names) == maxBusiest && st.lastUse-b.pruned >= 1000 {
		b.pruned = st.lastUse
		r.dropSuperseded(name)
	}
	if len(b.names) == maxBusiest && st.usage.Nanos/5*4 <= b.least {
		return
	}
	if r.statsOf(name) != st { // a command of a function library: it is in commandstats
		st.listed = true
		return
	}
	last, least := -1, ^uint64(0)
	for i, other := range b.names {
		switch o := r.statsOf(other); {
		case other == name: // it was loaded again
			st.listed = true
			return
		case o == nil:
			last, least = i, 0
		case o.usage.Nanos < least:
			last, least = i, o.usage.Nanos
		}
	}
	if len(b.names) < maxBusiest {
		b.names, st.listed = append(b.names, name), true
		return
	}
	if b.least = least; st.usage.Nanos/5*4 <= least {
		return
	}
	if o := r.statsOf(b.names[last]); o != nil {
		o.listed = false
	}
	b.names[last], st.listed = name, true
}

// supersededAfter is how long a version of a script is idle, while another one runs, before it leaves a full list. It is in ms.
const supersededAfter = 60_000

// dropSuperseded removes the old versions of named scripts from the list. Otherwise their total time would keep their successors out.
func (r *Runtime) dropSuperseded(candidate string) {
	b, lastUse := &r.busiest, map[string]int64{}
	for _, sha := range append(slices.Clip(b.names), candidate) {
		if s := r.cachedScript(sha); s != nil && r.identify(s).name != "" {
			lastUse[s.identity.name] = max(lastUse[s.identity.name], s.stats.lastUse)
		}
	}
	b.names = slices.DeleteFunc(b.names, func(sha string) bool {
		s := r.cachedScript(sha)
		if s == nil || lastUse[s.identity.name]-s.stats.lastUse < supersededAfter {
			return false
		}
		s.stats.listed = false
		return true
	})
}

// cachedScript is like script, but does not count as a use. It does not read the bundle, none of whose scripts has run while it is unread.
func (r *Runtime) cachedScript(sha string) *script {
	return cmp.Or(r.scripts.bySHA[sha], r.loader.bundled.scripts[sha])
}

// statsOf returns the counters of a script or function, nil if there is none of that name.
func (r *Runtime) statsOf(name string) *stats {
	if s := r.cachedScript(name); s != nil {
		return &s.stats
	}
	if f := r.loader.measured([]byte(name)); f != nil {
		return f.stats
	}
	return nil
}

// labelOf returns the label of a script, or the name of a function.
func (r *Runtime) labelOf(name string) string {
	if s := r.cachedScript(name); s != nil {
		return r.label(s)
	}
	return name
}

// Busiest returns the counters of the scripts and functions that have run for the longest time in all, in any order.
func (r *Runtime) Busiest() []Figures {
	list := make([]Figures, 0, len(r.busiest.names))
	for _, name := range r.busiest.names {
		if st := r.statsOf(name); st != nil && st.usage.Calls > 0 {
			f := Figures{Name: name, Usage: st.usage, Errors: map[string]uint64{}, RolledBack: st.rolled, Killed: st.killed}
			f.Waits, f.Label = st.waits, r.labelOf(name)
			f.Usage.Buckets = slices.Clone(f.Usage.Buckets)
			for code, e := range r.shownErrors(st, func(string) bool { return true }) {
				f.Errors[code] = e.count
			}
			list = append(list, f)
		}
	}
	return list
}
