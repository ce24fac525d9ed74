package cli

// This file has `evald test --owner` and `--permissions`: the permissions of the libraries' owners.

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/respclient"
)

// ownerRules collects the values of --owner. A StringSliceFlag would split them at commas.
type ownerRules []string

func (o *ownerRules) String() string { return strings.Join(*o, " ") }

func (o *ownerRules) Set(value string) error {
	*o = append(*o, value)
	return nil
}

var ownerOption = regexp.MustCompile(`(?s)^(?:(\w+)=)?(.*)$`)

// setOwners applies the values of --owner, in order. Each becomes a user that owns the named library, or else all that have an owner.
func setOwners(c *respclient.Client, options []string) error {
	for i, option := range options {
		m, user := ownerOption.FindStringSubmatch(option), fmt.Sprint("test-owner-", i+1)
		if _, err := c.Do(append([]string{"ACL", "SETUSER", user}, strings.Fields(m[2])...)...); err != nil {
			return fmt.Errorf("--owner takes ACL rules, such as '~app:* +get': %w", err)
		}
		libraries := ownedLibraries(c)
		switch {
		case slices.Contains(libraries, m[1]):
			libraries = m[1:2]
		case m[1] != "":
			return fmt.Errorf("--owner: there is no library %s with the flag run-as-owner, triggers or jobs", m[1])
		case len(libraries) == 0:
			return errors.New("--owner: no library has the flag run-as-owner, triggers or jobs")
		}
		for _, library := range libraries {
			if _, err := c.Do("TRIGGER", "OWNER", library, user); err != nil {
				return fmt.Errorf("--owner: %w", err)
			}
		}
	}
	return nil
}

// ownedLibraries returns the libraries that have an owner.
func ownedLibraries(c *respclient.Client) []string {
	names := slices.Collect(maps.Keys(remote.Ownerships(c)))
	for _, r := range remote.Registrations(c) {
		names = append(names, r["library"].String())
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// ownerNeeds collects ACL rules from the event loops of the tests' servers.
type ownerNeeds struct {
	mu    sync.Mutex
	rules map[string]map[string]bool // by library
}

func (n *ownerNeeds) add(library string, rules []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.rules[library] == nil {
		n.rules[library] = map[string]bool{}
	}
	for _, rule := range rules {
		n.rules[library][rule] = true
	}
}

// write prints a line for each library: its keys, channels and commands.
func (n *ownerNeeds) write(w io.Writer) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.rules) == 0 {
		fmt.Fprintln(w, "no test used the permissions of a library's owner")
	}
	for _, library := range slices.Sorted(maps.Keys(n.rules)) {
		set := n.rules[library]
		var line []string
		for _, signs := range []string{"~%", "&", "+"} {
			if all := signs[:1] + "*"; set[all] { // ACL SETUSER refuses further patterns
				line = append(line, all)
				continue
			}
			for _, rule := range slices.Sorted(maps.Keys(set)) {
				if strings.Contains(signs, rule[:1]) {
					line = append(line, rule)
				}
			}
		}
		fmt.Fprintf(w, "the owner of %s needs: %s\n", library, strings.Join(line, " "))
	}
}
