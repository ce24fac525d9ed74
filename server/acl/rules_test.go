package acl

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/tests/testutil/testseed"
)

// randomRules returns rules that a parser accepts in this order.
func randomRules(r *rand.Rand, commands ...string) string {
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	selectorRule := func() string {
		switch r.IntN(8) {
		case 0:
			return "resetkeys " + pick("~a*", "%R~a", "%W~*", "~*", "%RW~*")
		case 1:
			return "resetchannels " + pick("&a*", "&*", "&b")
		case 2, 3:
			return pick("+", "-") + pick("@read", "@write", "@all", "@string", "@fast")
		}
		name := pick(commands...)
		return pick("+"+name, "-"+name, "+"+name+"|x", "+"+name+"|Y")
	}
	var list []string
	for range 1 + r.IntN(8) {
		switch r.IntN(6) {
		case 0:
			list = append(list, pick("on", "off", "nopass", ">pw", "resetpass", "sanitize-payload", "skip-sanitize-payload"))
		case 1:
			list = append(list, "("+selectorRule()+" "+selectorRule()+")")
		default:
			list = append(list, selectorRule())
		}
	}
	return strings.Join(list, " ")
}

// TestUserReadsItsOwnRules makes sure that the rules that ACL LIST shows, and that files and the store keep, make the same
// user again.
func TestUserReadsItsOwnRules(t *testing.T) {
	p := parser()
	same := func(rules string) {
		t.Helper()
		a := p.user(t, rules)
		b := p.user(t, a.Rules())
		if a.Rules() != b.Rules() {
			t.Errorf("%s: %s\nis another user than %s", rules, b.Rules(), a.Rules())
		}
		for _, call := range []string{"GET a", "GET x", "GET y", "MGET a b", "SET a 1", "DEL a", "PUBLISH a x", "PSUBSCRIBE a*"} {
			if x, y := p.check(t, a, call), p.check(t, b, call); x != y {
				t.Errorf("%s: %s: %q, but for a user with the rules %s: %q", rules, call, x, a.Rules(), y)
			}
		}
	}
	for _, rules := range []string{"%RW~* ~a %R~b", "%R~* %W~* ~a", "+get|A -@all +get|A ~a|b", "(%RW~* ~b +get)"} {
		same(rules)
	}
	for seed := range testseed.Range(uint64(500)) {
		same(randomRules(rand.New(rand.NewPCG(seed, 0)), "get", "set", "mget"))
	}
}

func TestRepeatedRulesAreMerged(t *testing.T) {
	p := parser()
	for rules, want := range map[string]string{
		"%R~a ~b %W~a &c &d &c":           "~a ~b resetchannels &c &d -@all",
		"+get|x +set +get|x +get|y":       "-@all +set +get|x +get|y",
		"+get|x +@read -get +set -@read":  "-@all -get +set -@read",
		"+get +get|x (+set|x ~a +set ~a)": "-@all +get +get|x (~a resetchannels -@all +set)",
		">a >b >a <a":                     "off #" + hashOf("b") + " resetchannels -@all",
	} {
		if got := p.user(t, rules).Rules(); !strings.HasSuffix(got, want) {
			t.Errorf("%s gives %q, want it to end with %q", rules, got, want)
		}
	}
}

// library returns a command as a function library brings it.
func library(name string) *command.Spec {
	return &command.Spec{Name: name, Arity: -1, Flags: command.ReadOnly | command.Fast, Group: command.GroupScripting, Since: "1",
		Summary: "x", Do: func(*command.Ctx) error { return nil }}
}

// TestCommandsAdded makes sure that a user has the same rights whether a library's command comes before or after the rules.
func TestCommandsAdded(t *testing.T) {
	before := parser()
	before.Table.Register(library("lib.get"))
	after := parser()
	after.AllowMissing = true
	for seed := range testseed.Range(uint64(500)) {
		rules := randomRules(rand.New(rand.NewPCG(seed, 1)), "get", "lib.get", "lib.get")
		a, b := before.user(t, rules), after.user(t, rules)
		added := library("lib.get")
		after.Table.Register(added)
		Users{"ann": b}.CommandsAdded(after.Table, []*command.Spec{added})
		for _, call := range []string{"LIB.GET", "LIB.GET x", "LIB.GET y", "GET a"} {
			if x, y := before.check(t, a, call), after.check(t, b, call); x != y {
				t.Fatalf("seed %d: %s: %s: %q, but %q if the command comes later", seed, rules, call, x, y)
			}
		}
		after.Table.Unregister(added.Name)
	}
}

// TestManyCommandsAdded adds more commands than a selector has room for at first.
func TestManyCommandsAdded(t *testing.T) {
	p := parser()
	all, most, none := p.user(t, "~* +@all"), p.user(t, "~* +@all -get"), p.user(t, "~* +get")
	for i := range 100 {
		added := library(fmt.Sprintf("lib.f%d", i))
		p.Table.Register(added)
		Users{"all": all, "most": most, "none": none}.CommandsAdded(p.Table, []*command.Spec{added})
		if got := p.check(t, most, added.Name) + ", " + p.check(t, none, added.Name); got != ", command "+added.Name {
			t.Fatalf("%s: %s", added.Name, got)
		}
	}
	if err := p.Apply(all, []string{"-get"}); err != nil || p.check(t, all, "lib.f99") != "" {
		t.Error("a user with +@all has lost a library's command with -get")
	}
}

// TestMissingCommands: a rule about a command that is not there is refused like one about a command that is.
func TestMissingCommands(t *testing.T) {
	there, missing := parser(), parser()
	there.Table.Register(library("lib.get"))
	missing.AllowMissing = true
	for rule, ok := range map[string]bool{"+lib.get": true, "-lib.get": true, "+lib.get|x": true,
		"-lib.get|x": false, "+lib.get|": false, "+lib.get|x|y": false, "+lib.get|x\ty": false, "+lib": false} {
		for _, p := range []Parser{there, missing} {
			if err := p.Apply(p.NewUser("ann"), []string{rule}); (err == nil) != ok {
				t.Errorf("%s, may be missing %v: %v", rule, p.AllowMissing, err)
			}
		}
	}
	u := missing.user(t, "+lib.get +get (-lib.set)")
	if got := strings.Join(u.MissingCommands(missing.Table), " "); got != "+lib.get -lib.set" {
		t.Errorf("missing: %s", got)
	}
}

func TestPasswords(t *testing.T) {
	p := parser()
	for _, tt := range []struct {
		rules, password string
		want            bool
	}{
		{"on >pw", "pw", true},
		{"on >pw", "", false},
		{"on >a >pw", "pw", true},
		{"off >pw", "pw", false},
		{"on >pw <pw", "pw", false},
		{"on nopass", "any", true},
		{"off nopass", "any", false},
		{"on nopass >pw", "any", false},
		{"on #30c952fab122c3f9759f02a6d95c3758b246b4fee239957b2d4fee46e26170c4", "pw", true},
	} {
		if got := p.user(t, tt.rules).Accepts([]byte(tt.password)); got != tt.want {
			t.Errorf("%s: accepts %q: %v", tt.rules, tt.password, got)
		}
	}
}

// TestFile: an aclfile's lines make the users that wrote them, and a bad line refuses the whole file.
func TestFile(t *testing.T) {
	p := parser()
	text := "user ann on >pw ~a +get\n# nobody\n\n user  off\r\nuser bob off (+set ~b)"
	users, err := p.ParseFile("f", text)
	if err != nil || len(users) != 3 {
		t.Fatalf("%d users, %v", len(users), err)
	}
	lines := strings.Join(users.Lines(), "\n")
	again, err := p.ParseFile("f", lines)
	if err != nil || strings.Join(again.Lines(), "\n") != lines {
		t.Errorf("%v\n%s\nwant\n%s", err, strings.Join(again.Lines(), "\n"), lines)
	}
	if _, err := p.ParseFile("f", "user ann on\nuser bob +nosuch"); err == nil || !strings.HasPrefix(err.Error(),
		"f:2: Error in applying operation '+nosuch': Unknown command or category name in ACL. WARNING: ") {
		t.Errorf("a bad line: %v", err)
	}
}

// TestReplace: connections hold pointers to users, which must go on to be the users of those names.
func TestReplace(t *testing.T) {
	p := parser()
	ann, bob := p.user(t, "on"), p.NewUser("bob")
	users := Users{"ann": ann, "bob": bob}
	removed := users.Replace(Users{"ann": p.user(t, "off +get"), "cid": p.NewUser("cid")})
	if len(removed) != 1 || removed[0] != bob || strings.Join(users.Names(), " ") != "ann cid" {
		t.Errorf("removed %v, left %v", removed, users.Names())
	}
	if users["ann"] != ann || p.check(t, ann, "GET a") != "key a" {
		t.Error("ann is not who she was")
	}
}

// TestLongListsHaveNoDuplicates compares a series of rules, for which long lists are indexed, with the same rules one at a time.
func TestLongListsHaveNoDuplicates(t *testing.T) {
	p := parser()
	for seed := range testseed.Range(uint64(5)) {
		r := rand.New(rand.NewPCG(seed, 0))
		together, singly := p.NewUser("u"), p.NewUser("u")
		var rules []string
		for range 3000 {
			rule := fmt.Sprint([]string{"~", "%R~", "%W~", "&", ">", ">", "<"}[r.IntN(7)], r.IntN(3*minIndexed))
			if r.IntN(400) == 0 {
				rule = []string{"resetkeys", "resetchannels", "resetpass"}[r.IntN(3)]
			}
			if p.userRule(singly, rule) == nil {
				rules = append(rules, rule)
			}
		}
		if err := p.Apply(together, rules); err != nil || together.Rules() != singly.Rules() {
			t.Errorf("seed %d: the rules are %s (error: %v), want %s", seed, together.Rules(), err, singly.Rules())
		}
	}
}
