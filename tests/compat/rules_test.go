package compat

import (
	"strings"
	"testing"

	"github.com/evald/evald/internal/base/storeformat"
	"github.com/evald/evald/server"
	"github.com/evald/evald/server/acl"
)

func TestRulesThatOldNodesRefuse(t *testing.T) {
	known := promises(t, "server", []string{"8449c9f", "9d09ff5"})
	parser := acl.Parser{Table: server.Commands()}
	want := map[string]bool{"+@all": false, "-@write": false, "-@json": true, "(+@bloom)": true, "-vadd": true}
	for _, spec := range parser.Table.All() {
		name := spec.FullName()
		_, old := known["command "+name]
		want["+"+name] = !old && !strings.Contains(name, ".")
	}
	for rule, newer := range want {
		u := parser.NewUser("u")
		check(t, parser.Apply(u, []string{rule}))
		if u.HasNewerRules() != newer {
			t.Errorf("%s: want %v; see server/acl/newer.go", rule, newer)
		}
	}

	denied := parser.NewUser("u")
	if check(t, parser.Apply(denied, []string{"-@roaring"})); denied.Format() != storeformat.V9 {
		t.Errorf("-@roaring on 0.4.0: format %d; see server/acl/newer.go", denied.Format())
	}

	known = promises(t, "server", []string{"8449c9f", "9d09ff5", "4a1e00f3"})
	known030 := promises(t, "server", []string{"8449c9f", "9d09ff5", "4a1e00f3", "396e59e4"})
	for _, spec := range parser.Table.All() {
		name, u := spec.FullName(), parser.NewUser("u")
		// Both releases list these names as absent commands, and accept rules about them.
		accepted := spec.Module == "array" || spec.Module == "vectorset" || name == "xcfgset" || name == "xidmprecord"
		_, old := known["command "+name]
		parent, _, isSub := strings.Cut(name, "|")
		check(t, parser.Apply(u, []string{"-" + name}))
		if want := !old && !accepted && (isSub || !strings.Contains(parent, ".")); u.HasLatestRules() != want {
			t.Errorf("-%s on 0.2.0: want %v; see server/acl/newer.go", name, want)
		}
		_, old = known030["command "+name]
		if want := !old && !accepted && (isSub || !strings.Contains(parent, ".")); (u.Format() >= storeformat.V8) != want {
			t.Errorf("-%s on 0.3.0: format %d; see server/acl/newer.go", name, u.Format())
		}
	}
}
