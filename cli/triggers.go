package cli

// What deploy does about triggers and jobs.

import (
	"fmt"
	"io"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting/project"
)

// warnOfOrphans names the waiting jobs whose registration the new sources no longer mention.
func warnOfOrphans(w io.Writer, c *respclient.Client, changed []project.File) {
	replaced, mentioned := map[string]bool{}, map[string]bool{}
	for _, lib := range changed {
		replaced[lib.Name] = true
		for _, m := range registered.FindAllStringSubmatch(lib.Source, -1) {
			mentioned[m[1]] = true
		}
	}
	for _, r := range remote.Registrations(c) {
		name, jobs := r["name"].String(), r["jobs"].Integer()
		if jobs > 0 && r["kind"].String() != "cron" && replaced[r["library"].String()] && !mentioned[name] {
			fmt.Fprintf(w, "warning: %s has %s, which become dead letters unless the new code registers that name\n",
				name, number(jobs, "waiting job"))
		}
	}
}
