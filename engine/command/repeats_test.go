package command

import "testing"

func TestRepeats(t *testing.T) {
	table := NewTable(Families()...)
	get, sub := table.Lookup([]byte("get")), table.Lookup([]byte("object")).Lookup([]byte("encoding"))
	own := &Spec{Name: "own", Arity: 1, Do: get.Do, Group: get.Group, Summary: get.Summary, Since: get.Since}
	expect := func(last *Spec, name string, want bool) {
		t.Helper()
		if got := table.Repeats(last, []byte(name)); got != want {
			t.Errorf("Repeats(%s) = %v, want %v", name, got, want)
		}
	}
	table.Register(own)
	expect(own, "OWN", true)
	table.Unregister("own")
	expect(own, "OWN", false)
	expect(nil, "get", false)
	expect(get, "Get", true)
	expect(get, "set", false)
	expect(sub, "encoding", false)
	expect(sub.Parent(), "object", false)
	if err := table.Rename("get", "secret"); err != nil {
		t.Fatal(err)
	}
	expect(get, "get", false)
}
