package server

// A seeded model of users, owners and deploys. Every version of every library tries to read each user's secret key. The model knows
// nothing of owners. It only notes who has vouched for a piece of code, and demands that the code reads no key that neither such a user
// nor its caller may read.

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var ownerSeeds = flag.Int("owner-seeds", 20, "seeds of TestOwnerModel")

var modelUsers = []struct{ name, rules string }{
	{"root", "~* +@all"},
	{"ci1", "~ci1 +@scripting +get +trigger|owner"},
	{"ci2", "~ci2 +@scripting +get +trigger|owner"},
	{"app1", "~app1 +@scripting +get"},
	{"app2", "~app2 +@scripting +get"},
}

// modelProbe returns "<version>:<key>" for each key that it can read.
const modelProbe = `local function probe()
  local found = ''
  for _, key in ipairs{'root', 'ci1', 'ci2', 'app1', 'app2'} do
    if type(redis.pcall('GET', key)) == 'string' then found = found .. ' v%d:' .. key end
  end
  return found
end
`

type ownerModel struct {
	*rand.Rand
	wires    []*wire
	sources  map[string][]string // by library
	versions int
	vouchers map[string][]string // by "v<version>"
	elevated int                 // reads that the caller could not have made
}

var modelVersion = regexp.MustCompile(`v\d+`)

func (m *ownerModel) write(library string) string {
	m.versions++
	source := "#!lua name=" + library + "\n" + fmt.Sprintf(modelProbe, m.versions)
	if library == "helper" {
		source += fmt.Sprintf("redis.export{probe = probe, flags = {%s}}", []string{"", "'run-as-owner'"}[m.IntN(2)])
	} else {
		source += []string{"local helper = redis.require('helper')", "local helper = {probe = function() return '' end, flags = {}}"}[m.IntN(2)]
		source += fmt.Sprintf("\nredis.register_function{function_name = '%s', flags = %s, "+
			"callback = function() return probe() .. helper.probe() end}",
			library, []string{"{}", "{'run-as-owner'}", "{'run-as-owner'}", "helper.flags"}[m.IntN(4)])
		if m.IntN(4) == 0 {
			source += "\nredis.register_timer{name = 'timer_" + library + "', callback = function() end}"
		}
	}
	m.sources[library] = append(m.sources[library], source)
	return source
}

// vouch notes that a user has approved the current code of a library. That of an application includes the library that it requires.
func (m *ownerModel) vouch(user, library string) {
	code := m.wires[0].do("FUNCTION LIST WITHCODE LIBRARYNAME " + library)
	if v := modelVersion.FindString(code); v != "" {
		m.vouchers[v] = append(m.vouchers[v], user)
	}
	if strings.Contains(code, "redis.require") {
		m.vouch(user, "helper")
	}
}

// hasOwner reports whether a function of the library, or of one that requires it, runs as an owner now.
func (m *ownerModel) hasOwner(library string) bool {
	if library == "helper" {
		return m.hasOwner("one") || m.hasOwner("two")
	}
	list := m.wires[0].do("FUNCTION LIST ALL LIBRARYNAME " + library)
	return strings.Contains(list, "run_as_owner") && !strings.Contains(list, "owner nil")
}

// step does one random thing, and describes it.
func (m *ownerModel) step() string {
	i, library := m.IntN(len(modelUsers)), []string{"helper", "one", "two"}[m.IntN(3)]
	user, w := modelUsers[i].name, m.wires[i]
	var args []string
	vouches := true
	switch old := m.sources[library]; m.IntN(8) {
	case 0:
		args = []string{"TRIGGER", "OWNER", library, modelUsers[m.IntN(len(modelUsers))].name}
	case 1:
		args, vouches = []string{"FUNCTION", "DELETE", library}, false
	case 2: // Replacing the code of a library that has an owner is a deploy. Bringing a library back is not.
		args, vouches = []string{"FUNCTION", "ROLLBACK", library, fmt.Sprint(1 + m.IntN(len(old)+1))}, m.hasOwner(library)
	case 3, 4:
		m.write(library) // by an unknown author
		args, vouches = []string{"FUNCTION", "RESTORE", dumpOf(m.sources[library][m.IntN(len(old)+1)]), "REPLACE"}, m.hasOwner(library)
	default:
		args = []string{"FUNCTION", "LOAD", "REPLACE", m.write(library)}
	}
	got := w.call(args...)
	if vouches && !strings.HasPrefix(got, "-") {
		m.vouch(user, library)
	}
	return fmt.Sprintf("%s: %s %s %s: %.70s", user, args[0], args[1], library, got)
}

// gain returns a read that no user has allowed, or "".
func (m *ownerModel) gain() string {
	for _, function := range []string{"one", "two"} {
		i := 1 + m.IntN(len(modelUsers)-1)
		got := m.wires[i].do("FCALL " + function + " 0")
		if strings.HasPrefix(got, "-") {
			continue
		}
		for _, read := range strings.Fields(strings.Trim(got, `"`)) {
			version, key, _ := strings.Cut(read, ":")
			if key == modelUsers[i].name {
				continue
			}
			m.elevated++
			if by := m.vouchers[version]; !slices.Contains(by, "root") && !slices.Contains(by, key) {
				return fmt.Sprintf("%s has called %s, whose code %s read the key of %s, but only %v vouched for it",
					modelUsers[i].name, function, version, key, by)
			}
		}
	}
	return ""
}

// runOwnerModel returns the history up to the first gain, or "", and how many reads needed an owner's permissions.
func runOwnerModel(t *testing.T, seed int, plant func(*Server)) (history string, elevated int) {
	s := startServer(t, nil)
	defer s.Close()
	s.Do(func() { plant(s) })
	m := &ownerModel{Rand: rand.New(rand.NewPCG(uint64(seed), 86)), sources: map[string][]string{}, vouchers: map[string][]string{}}
	for _, u := range modelUsers {
		w := newWire(t, s.Dial())
		w.starts("SET "+u.name+" secret", "OK")
		w.starts("ACL SETUSER "+u.name+" on >pw "+u.rules, "OK")
		w.starts("AUTH "+u.name+" pw", "OK")
		m.wires = append(m.wires, w)
	}
	for range 200 {
		history += m.step() + "\n"
		if gain := m.gain(); gain != "" {
			return history + gain, m.elevated
		}
	}
	return "", m.elevated
}

func TestOwnerModel(t *testing.T) {
	total := 0
	for seed := range *ownerSeeds {
		history, elevated := runOwnerModel(t, seed, func(*Server) {})
		if total += elevated; history != "" {
			t.Fatalf("seed %d:\n%s", seed, history)
		}
	}
	if total < 50**ownerSeeds {
		t.Errorf("only %d reads had an owner's permissions", total)
	}
}

func TestOwnerModelFindsAPlantedGain(t *testing.T) {
	for seed := range 20 {
		history, _ := runOwnerModel(t, seed, func(s *Server) { s.callbacks.setUser = s.callbacks.owner }) // a deployer passes for an admin
		if history != "" {
			return
		}
	}
	t.Error("the model has found no gain")
}
