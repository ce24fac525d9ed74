package acl

import (
	"strings"
	"testing"

	"github.com/evald/evald/engine/command"
)

// parser returns a parser for the data commands, PUBLISH and its kin, and one container.
func parser() Parser {
	spec := func(name string, flags command.Flags) command.Spec {
		return command.Spec{Name: name, Arity: -1, Flags: flags, Group: command.GroupPubSub, Since: "1", Summary: "x",
			Do: func(*command.Ctx) error { return nil }}
	}
	config := spec("config", command.Admin)
	config.Sub = []command.Spec{spec("get", command.Admin), spec("set", command.Admin)}
	return Parser{Table: command.NewTable(append(command.Families(), []command.Spec{config, spec("auth", command.NoAuth),
		spec("publish", command.PubSub), spec("subscribe", command.PubSub), spec("psubscribe", command.PubSub)})...)}
}

func (p Parser) user(t testing.TB, rules string) *User {
	t.Helper()
	u := p.NewUser("ann")
	if err := p.Apply(u, strings.Split(rules, " ")); err != nil {
		t.Fatalf("%s: %v", rules, err)
	}
	return u
}

// check returns what Check says about a call: "" if it is allowed, or the reason and the object.
func (p Parser) check(t testing.TB, u *User, call string) string {
	t.Helper()
	args := [][]byte{}
	for _, word := range strings.Fields(call) {
		args = append(args, []byte(word))
	}
	spec, err := p.Table.Resolve(args)
	if err != nil {
		t.Fatalf("%s: %v", call, err)
	}
	if r := u.Check(spec, args); r != nil {
		return r.Reason.String() + " " + r.Object
	}
	return ""
}

func TestCheck(t *testing.T) {
	p := parser()
	for _, tt := range []struct{ rules, call, want string }{
		{"+@all ~* &*", "GET a", ""},
		{"", "AUTH pw", ""}, // whoever may not log in can gain no rights
		{"~*", "GET a", "command get"},
		{"~* +@read", "GET a", ""},
		{"~* +@read", "SET a 1", "command set"},
		{"~* +@all -@write", "SET a 1", "command set"},
		{"~* +@all -@write +set", "SET a 1", ""},
		{"~* +config|get", "CONFIG GET x", ""},
		{"~* +config|get", "CONFIG SET x 1", "command config|set"},
		{"~* +config -config|set", "CONFIG SET x 1", "command config|set"},
		{"~* +mget|A", "MGET a", ""},
		{"~* +mget|a", "MGET b", "command mget"},
		{"~* +mget|a -mget", "MGET a", "command mget"},
		{"+@all ~a*", "MGET a1 a2 b", "key b"},
		{"+@all %R~a %W~b", "COPY a b", ""},
		{"+@all %R~a %W~b", "COPY b a", "key b"},
		{"+@all %R~a %W~a", "GETDEL a", ""}, // one pattern from two rules
		{"+@all %R~a* %W~a", "GETDEL a", "key a"},
		{"+@all ~*", "PUBLISH news x", "channel news"},
		{"+@all &new*", "PUBLISH news x", ""},
		{"+@all &new*", "SUBSCRIBE news old", "channel old"},
		{"+@all &new*", "PSUBSCRIBE news", "channel news"}, // a pattern must be the same as the rule's
		{"+@all &new*", "PSUBSCRIBE new*", ""},
		{"+get ~a (+set ~b)", "SET b 1", ""},
		{"+get ~a (+set ~b)", "SET a 1", "key a"}, // the selector that came furthest
		{"+get ~a (+set ~b)", "DEL a", "command del"},
		{"+get ~a (+set ~b) clearselectors", "SET b 1", "command set"},
	} {
		if got := p.check(t, p.user(t, tt.rules), tt.call); got != tt.want {
			t.Errorf("%s: %s: refused %q, want %q", tt.rules, tt.call, got, tt.want)
		}
	}
}

// TestCheckAllocs holds for users with few rights too: each command asks.
func TestCheckAllocs(t *testing.T) {
	p := parser()
	args := [][]byte{[]byte("mget"), []byte("user:1"), []byte("a key that is longer than the others")}
	for _, rules := range []string{"+@all ~* &*", "+@read ~user:* ~a?key?that?is?longer?than?the?oth[a-f]rs"} {
		u, spec := p.user(t, rules), p.Table.Lookup(args[0])
		n := testing.AllocsPerRun(100, func() {
			if r := u.Check(spec, args); r != nil {
				t.Fatal(r)
			}
		})
		if n != 0 {
			t.Errorf("%s: %v allocations, want 0", rules, n)
		}
	}
}
