package cli

// What deploy does about triggers and jobs.

import (
	"fmt"
	"io"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting/trigger"
)

// warnOfOrphans names the waiting jobs that no registration would take after a deployment.
func warnOfOrphans(w io.Writer, c *respclient.Client, t transition) {
	lost := map[string]trigger.Registration{}
	for _, lib := range t.before {
		for _, cb := range lib.Callbacks {
			if cb.Kind != trigger.Cron && t.after[lib.Library].Err == nil {
				lost[cb.Name] = cb
			}
		}
	}
	for _, lib := range t.after {
		for _, cb := range lib.Callbacks {
			if takesJobs(cb, lost[cb.Name]) {
				delete(lost, cb.Name)
			}
		}
	}
	for _, r := range remote.Registrations(c) {
		if name, jobs := r["name"].String(), r["jobs"].Integer(); jobs > 0 && lost[name].Name != "" {
			fmt.Fprintf(w, "warning: %s has %s, which can become dead letters: the new code has no registration of that name, kind and db\n",
				name, number(jobs, "waiting job"))
		}
	}
}

// takesJobs reports whether a registration runs the jobs that an earlier one has left.
func takesJobs(now, old trigger.Registration) bool {
	return now.Kind == old.Kind && (now.AnyDB || !old.AnyDB && now.DB == old.DB)
}
