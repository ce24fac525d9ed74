package cli

// What deploy and import do about functions with the flag run-as-owner.

import (
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/project"
)

// ownership says which functions and commands of a library run as its owner.
type ownership struct {
	functions []string
	owner     string // "": none yet
}

// ownerships returns those of a server by library; none if the server lacks or refuses the command.
func ownerships(c *respclient.Client) map[string]ownership {
	all := map[string]ownership{}
	v, _ := c.Do("FUNCTION", "LIST", "ALL")
	for _, e := range v.Array() {
		lib := respclient.Fields(e)
		o := ownership{owner: lib["owner"].String()}
		for _, name := range lib["run_as_owner"].Array() {
			o.functions = append(o.functions, name.String())
		}
		if o.functions != nil {
			all[lib["library_name"].String()] = o
		}
	}
	return all
}

// showGainedFlags names the functions that will run as their owner, and did not before. It compares loaded code, because a flag may be
// computed, also from a required library.
func (a *App) showGainedFlags(s *deployTarget, libs []project.File) {
	next, _, _ := a.trialLoad(s.libraries, byName("", libs))
	for _, name := range slices.Sorted(maps.Keys(next)) {
		served := s.libraries[name].ownership
		whose := "the library's owner"
		if served.owner != "" {
			whose = "the user " + reply.Harmless(served.owner)
		}
		for _, f := range next[name].ownership.functions {
			if !slices.Contains(served.functions, f) {
				fmt.Fprintf(a.Out, "warning: %s gains the flag run-as-owner: its callers will act with the permissions of %s\n", f, whose)
			}
		}
	}
}

// claim gives an owner to the deployed libraries that need one. FUNCTION RESTORE does not, so they are loaded once more.
func (s *deployTarget) claim(w io.Writer, libs []project.File) error {
	before := ownerships(s.conn)
	for _, lib := range libs {
		if o := before[lib.Name]; o.functions == nil || o.owner != "" {
			continue
		}
		if _, err := s.do("FUNCTION", "LOAD", "REPLACE", lib.Source); err != nil {
			return fmt.Errorf("%s is deployed, but has no owner, so run TRIGGER OWNER %[1]s <user>: %w", lib.Name, err)
		}
		fmt.Fprintf(w, "%s is owned by the user %s; TRIGGER OWNER %[1]s <user> changes that\n",
			lib.Name, reply.Harmless(ownerships(s.conn)[lib.Name].owner))
	}
	return nil
}

// warnOfUnowned names the libraries whose flagged functions refuse to run.
func warnOfUnowned(w io.Writer, c *respclient.Client) {
	all := ownerships(c)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if all[name].owner == "" {
			fmt.Fprintf(w, "warning: %s has no owner, so its functions with the flag run-as-owner fail until TRIGGER OWNER %[1]s <user>\n", name)
		}
	}
}
