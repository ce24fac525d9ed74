package cli

// What deploy, import and export do about triggers and jobs.

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/tidwall/resp"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/project"
)

// registrations returns the rows of TRIGGER LIST; none if the server lacks or refuses the command.
func registrations(c *respclient.Client) (list []map[string]resp.Value) {
	v, _ := c.Do("TRIGGER", "LIST")
	for _, row := range v.Array() {
		list = append(list, respclient.Fields(row))
	}
	return list
}

// warnOfOrphans names the waiting jobs whose registration the new sources no longer mention.
func warnOfOrphans(w io.Writer, c *respclient.Client, changed []project.File) {
	for _, r := range registrations(c) {
		name, jobs := r["name"].String(), r["jobs"].Integer()
		replaced := func(lib project.File) bool { return lib.Name == r["library"].String() }
		mentions := func(lib project.File) bool {
			return slices.ContainsFunc(registered.FindAllStringSubmatch(lib.Source, -1), func(m []string) bool { return m[1] == name })
		}
		if jobs > 0 && r["kind"].String() != "cron" && slices.ContainsFunc(changed, replaced) && !slices.ContainsFunc(changed, mentions) {
			fmt.Fprintf(w, "warning: %s has %s, which become dead letters unless the new code registers that name\n",
				reply.Harmless(name), number(jobs, "waiting job"))
		}
	}
}

// warnOfUnexportedJobs names what an RDB file cannot hold.
func warnOfUnexportedJobs(w io.Writer, src *dataset) {
	jobs, letters := map[string]int{}, map[string]int{}
	for _, s := range src.shards {
		for _, r := range registrations(s.c) {
			name, n, dead := r["name"].String(), r["jobs"].Integer(), r["dead_letters"].Integer()
			if dead > 0 || n > 0 && r["kind"].String() != "cron" {
				jobs[name] += n
				letters[name] += dead
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(jobs)) {
		fmt.Fprintf(w, "warning: the file lacks %s and %s of %s; only a backup has them\n",
			number(jobs[name], "waiting job"), number(letters[name], "dead letter"), reply.Harmless(name))
	}
}

// muteTriggers keeps imported keys from firing triggers: the imported data has their effects already.
func muteTriggers(c *respclient.Client) error {
	_, err := c.Do("CLIENT", "TRIGGERS", "OFF")
	var refusal respclient.Error
	if !errors.As(err, &refusal) {
		return nil // a lost connection fails the first write
	}
	if strings.HasPrefix(string(refusal), "NOPERM") && len(registrations(c)) > 0 {
		return fmt.Errorf("the server has triggers, which an import must switch off: %w", err)
	}
	return nil
}

// warnOfIdleConsumers follows an import, whose streams have no jobs.
func warnOfIdleConsumers(w io.Writer, c *respclient.Client) {
	for _, r := range registrations(c) {
		if r["kind"].String() == "consumer" {
			fmt.Fprintf(w, "warning: imported stream entries wait for the next XADD, or for TRIGGER BACKFILL %s\n",
				reply.Harmless(r["name"].String()))
		}
	}
}
