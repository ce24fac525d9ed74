package cli

// What deploy does about functions with the flag run-as-owner.

import (
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/scripting/project"
)

// showGainedFlags names the functions that will run as their owner, and did not before. It compares loaded code, because a flag may be
// computed, also from a required library.
func (a *App) showGainedFlags(s *deployTarget, libs []project.File) {
	next, _, _ := a.trialLoad(s.libraries, byName("", libs))
	for _, name := range slices.Sorted(maps.Keys(next)) {
		served := s.libraries[name].ownership
		whose := "the library's owner"
		if served.Owner != "" {
			whose = "the user " + served.Owner
		}
		had := setOf(served.Functions)
		for _, f := range next[name].ownership.Functions {
			if !had[f] {
				fmt.Fprintf(a.Out, "warning: %s gains the flag run-as-owner: its callers will act with the permissions of %s\n", f, whose)
			}
		}
	}
}

// claim names the owner that deployed functions with that flag have got. On 0.8.0, a library gets one only if it is loaded once more.
func (s *deployTarget) claim(w io.Writer, libs []project.File) (err error) {
	before := remote.Ownerships(s.conn)
	var claimed []string
	for _, lib := range libs {
		o := before[lib.Name]
		if o.Functions == nil || s.libraries[lib.Name].ownership.Owner != "" {
			continue
		}
		if o.Owner == "" {
			_, err = s.do("FUNCTION", "LOAD", "REPLACE", lib.Source)
		}
		if err != nil {
			err = fmt.Errorf("%s is deployed, but has no owner, so run TRIGGER OWNER %[1]s <user>: %w", lib.Name, err)
			break
		}
		claimed = append(claimed, lib.Name)
	}
	if len(claimed) == 0 {
		return err
	}
	after := remote.Ownerships(s.conn)
	for _, name := range claimed {
		fmt.Fprintf(w, "%s is owned by the user %s; TRIGGER OWNER %[1]s <user> changes that\n", name, after[name].Owner)
	}
	return err
}
