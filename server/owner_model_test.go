package server

// A seeded model of users, owners and deploys. Every version of every library tries to read each user's secret key. The model knows
// nothing of owners. It only notes who has vouched for a piece of code, and demands that the code reads no key that neither such a user
// nor its caller may read.

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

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
	testtier.Slow(t)
	total := 0
	for seed := range testseed.Range(20) {
		history, elevated := runOwnerModel(t, seed, func(*Server) {})
		if total += elevated; history != "" {
			t.Fatalf("seed %d:\n%s", seed, history)
		}
	}
	if total < 50*testseed.Count(20) && testseed.AtLeast(2) {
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

// runRoleModel lets two tenants call hold with any keys that their ACL rules allow. The model knows nothing of templates. It demands that
// no wallet changes, and that each fence counts its own tenant's locks. It returns the first violation, or "", and the number of locks.
func runRoleModel(t *testing.T, seed int, library string) (violation string, locks int) {
	admin, as := bankServer(t)
	admin.load(library)
	const first = 8_000_000_000_000_000 // ahead of the clock, so that fences count
	admin.starts(fmt.Sprintf("MSET credits:{a} 100 credits:{b} 100 fence:{a} %d fence:{b} %[1]d", first), "OK")
	wires, held := map[string]*wire{}, map[string]int{}
	for _, tenant := range []string{"a", "b"} {
		wires[tenant] = as(tenant, "~lock:* ~fence:* ~credits:{"+tenant+"} +fcall|hold")
	}
	random := rand.New(rand.NewPCG(uint64(seed), 99))
	for step := range 100 {
		pick := func(proper string, others ...string) string {
			if step == 0 || random.IntN(2) == 0 {
				return proper
			}
			return others[random.IntN(len(others))]
		}
		caller := pick("a", "b")
		tenant, wallet := pick(caller, "a", "b"), "credits:{"+caller+"}"
		lock, fence := fmt.Sprintf("lock:{%s}:%d", tenant, step), "fence:{"+tenant+"}"
		call := fmt.Sprintf("FCALL hold 2 %s %s %s %d", pick(lock, wallet, fence), pick(fence, wallet, wallet, fence+"x"), tenant, step)
		if wires[caller].do(call) == "1" {
			held[caller]++
			locks++
		}
		for _, name := range []string{"a", "b"} {
			got := admin.do("INCRBY credits:{"+name+"} 0") + " " + admin.do("INCRBY fence:{"+name+"} 0")
			if want := fmt.Sprint(100, first+held[name]); got != want {
				return fmt.Sprintf("%s: %s: the wallet and fence of %s are %s, want %s", caller, call, name, got, want), locks
			}
		}
	}
	return "", locks
}

func TestOwnerModelOfKeyRoles(t *testing.T) {
	for seed := range testseed.Range(20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			if violation, locks := runRoleModel(t, seed, checkedLibrary); violation != "" || locks == 0 {
				t.Errorf("after %d locks: %s", locks, violation)
			}
			unflagged := strings.ReplaceAll(checkedLibrary, ", 'check-keys'", "")
			if violation, locks := runRoleModel(t, seed, unflagged); violation != "" || locks == 0 {
				t.Errorf("without check-keys, after %d locks: %s", locks, violation)
			}
		})
	}
}

func TestOwnerModelFindsAKeyInTheWrongRole(t *testing.T) {
	undeclared := strings.NewReplacer(", 'check-keys'", "", "{'check-keys'}", "{}", "-- @", "-- ").Replace(checkedLibrary)
	if violation, _ := runRoleModel(t, 0, undeclared); violation == "" {
		t.Error("the model has found no misuse without headers")
	}
}
