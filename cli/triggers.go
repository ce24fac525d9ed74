package cli

// What deploy does about triggers and jobs.

import (
	"fmt"
	"io"
	"slices"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting/project"
)

// warnOfOrphans names the waiting jobs whose registration the new sources no longer mention.
func warnOfOrphans(w io.Writer, c *respclient.Client, changed []project.File) {
	for _, r := range remote.Registrations(c) {
		name, jobs := r["name"].String(), r["jobs"].Integer()
		replaced := func(lib project.File) bool { return lib.Name == r["library"].String() }
		mentions := func(lib project.File) bool {
			return slices.ContainsFunc(registered.FindAllStringSubmatch(lib.Source, -1), func(m []string) bool { return m[1] == name })
		}
		if jobs > 0 && r["kind"].String() != "cron" && slices.ContainsFunc(changed, replaced) && !slices.ContainsFunc(changed, mentions) {
			fmt.Fprintf(w, "warning: %s has %s, which become dead letters unless the new code registers that name\n",
				name, number(jobs, "waiting job"))
		}
	}
}
