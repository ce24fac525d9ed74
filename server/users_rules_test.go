package server

// A rule means the same wherever it comes from.

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"testing"

	"github.com/evald/evald/server/acl"
	"github.com/evald/evald/server/internal/account"
	"github.com/evald/evald/tests/testutil/testseed"
)

// ruleLibrary has a command of its own, and one that hides a bundled command of other categories.
const ruleLibrary = `#!lua name=own
redis.register_command{name = 'own.get', flags = {'no-writes'}, callback = function() return 1 end}
redis.register_command{name = 'bf.add', flags = {'no-writes'}, callback = function() return 1 end}`

// ruleSets allows and denies each command and category of a server, and adds random series of such rules.
func ruleSets(s *Server) (sets []string) {
	var names, categories []string
	s.Do(func() {
		for _, spec := range s.table.All() {
			names = append(names, spec.FullName())
		}
		for _, name := range s.table.Categories() {
			categories = append(categories, "@"+name)
		}
	})
	const groups = 23 // each user has every 23rd command, so a command and its subcommands are mostly apart
	for first := range groups {
		allow, deny := "-@all", "+@all"
		for i := first; i < len(names); i += groups {
			allow, deny = allow+" +"+names[i], deny+" -"+names[i]
		}
		sets = append(sets, allow, deny)
	}
	sets = append(sets, "(+@all -@admin)", "+@search -@admin")
	for _, name := range categories {
		sets = append(sets, "+"+name, "+@all -"+name, "+@all -"+name+" +"+name)
	}
	categories = append(categories, "@all", "@admin", "ft._list", "own.get", "bf.add", "config", "config|get")
	for seed := range testseed.Range(uint64(30)) {
		r, set := rand.New(rand.NewPCG(seed, 0)), "+@all"
		for range 5 {
			list := [][]string{names, categories, categories}[r.IntN(3)]
			set += " " + []string{"+", "-"}[r.IntN(2)] + list[r.IntN(len(list))]
		}
		sets = append(sets, set)
	}
	return sets
}

// allowedCommands returns, for each command, which of the users u0, u1 and so on may run it.
func allowedCommands(s *Server, users int) map[string][]bool {
	allowed := map[string][]bool{}
	s.Do(func() {
		args, list := make([][]byte, 16), make([]*acl.User, users)
		for i := range list {
			list[i] = s.acl.Users[fmt.Sprint("u", i)]
		}
		for _, spec := range s.table.All() {
			may := make([]bool, users)
			for i, u := range list {
				refusal := u.Check(spec, args)
				may[i] = refusal == nil || refusal.Reason != acl.Command
			}
			allowed[spec.FullName()] = may
		}
	})
	return allowed
}

func TestRulesMeanTheSameEverywhere(t *testing.T) {
	start := func(hasACLFile bool) (*history, *wire) {
		h := newHistory(t, hasACLFile)
		h.play("start")
		w := newWire(t, h.server.Dial())
		w.load(ruleLibrary)
		return h, w
	}
	h, _ := start(false)
	sets := ruleSets(h.server)
	var lines []string
	for i, rules := range sets {
		lines = append(lines, fmt.Sprintf("user u%d %s", i, rules))
	}
	var want map[string][]bool
	check := func(h *history, where string) {
		got := allowedCommands(h.server, len(sets))
		if want == nil {
			want = got
		}
		for name, users := range want {
			may := got[name]
			for i, allowed := range users {
				if may[i] != allowed {
					t.Fatalf("%s %s: allows %s = %v, but after ACL SETUSER %v", sets[i], where, name, !allowed, allowed)
				}
			}
		}
	}
	for file, save := range map[string]string{"the configuration": "CONFIG REWRITE", "an aclfile": "ACL SAVE"} {
		h, w := start(save == "ACL SAVE")
		w.expect("MULTI", "OK")
		for _, line := range lines {
			w.expect("ACL SETUSER"+strings.TrimPrefix(line, "user"), "QUEUED")
		}
		if got := w.do("EXEC"); strings.Count(got, "OK") != len(lines) {
			t.Fatalf("ACL SETUSER has refused a rule: %s", got)
		}
		check(h, "from ACL SETUSER")
		if h.aclfile == "" {
			h.play("start")
			check(h, "from the store")
		}
		h.play(save)
		for name := range h.rows {
			if name[0] == account.Rows || name == account.BasisRow {
				delete(h.rows, name)
			}
		}
		h.play("start")
		check(h, "after "+save)

		h, _ = start(save == "ACL SAVE")
		h.play("file " + strings.Join(lines, ", ") + "; start")
		check(h, "in "+file)
		if h.aclfile != "" {
			h.play("ACL LOAD")
			check(h, "after ACL LOAD")
		}
	}
}

func TestRulesOfOlderStores(t *testing.T) {
	const rules = "on nopass ~* resetchannels +@all "
	h := newHistory(t, false)
	h.play("row Ufirst " + rules + "-@admin; row Udenied " + rules + "-ft._list -@admin; start")
	w := newWire(t, h.server.Dial())
	w.expect("ACL DRYRUN first FT._LIST", "OK") // the command was in no category when this row was written
	w.starts("ACL DRYRUN denied FT._LIST", "User denied has no permissions")
	w.expect("ACL SETUSER first reset "+rules+"-@admin", "OK")
	w.starts("ACL DRYRUN first FT._LIST", "User first has no permissions")
}

func TestUpgradeIsNoEditOfTheACLFile(t *testing.T) {
	const commands = "~* resetchannels +@all -ft._list -@admin +ft._list"
	digest := fmt.Sprintf("%x", sha256.Sum256([]byte("on nopass "+commands))) // as release 0.8.0 stores it for these lines
	h := newHistory(t, true)
	h.rows[account.BasisRow] = url.Values{"user deleted": {digest}, "user disabled": {digest}}.Encode()
	h.play("file user deleted on nopass ~* +@all -@admin, user disabled on nopass ~* +@all -@admin; row Udisabled off nopass " + commands)
	h.play("start; login !deleted:x !disabled:x; start; login !deleted:x !disabled:x")
	h.play("edit -@admin => -@dangerous; start; login deleted:x disabled:x")
}
