package command

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testseed"
)

// The alphabet has pairs that differ only in the bit of the case without being letters, and the names of one size differ in one place.
func TestNamesAgainstMap(t *testing.T) {
	const alphabet = "az@`.\x0e[{\x00 \xc1\xe1"
	for seed := range testseed.Range[uint64](3) {
		random := rand.New(rand.NewPCG(seed, 0))
		table, model := names{chains: make([]*named, 1)}, map[string]*Spec{}
		for range 20_000 {
			text := []byte(strings.Repeat("k", random.IntN(1+random.IntN(maxName+4))))
			if len(text) > 0 {
				text[random.IntN(len(text))] = alphabet[random.IntN(len(alphabet))]
			}
			name := string(text)
			want := model[name]
			if got := table.get(name); got != want {
				t.Fatalf("seed %d: get(%q) = %v, want %v", seed, name, got, want)
			}
			for i, c := range text {
				if 'a' <= c && c <= 'z' && random.IntN(2) == 0 {
					text[i] -= caseBit
				}
			}
			if len(name) > maxName {
				want = nil
			}
			if got := table.find(text); got != want {
				t.Fatalf("seed %d: find(%q) = %v, want %v", seed, text, got, want)
			}
			if model[name] == nil {
				model[name] = &Spec{Name: name}
				table.add(name, model[name])
			} else if random.IntN(2) == 0 {
				delete(model, name)
				table.remove(name)
			}
		}
		if table.count != len(model) {
			t.Errorf("seed %d: %d names, want %d", seed, table.count, len(model))
		}
	}
}

func TestLookupFollowsTheTable(t *testing.T) {
	table := NewTable(Families()...)
	get := table.Lookup([]byte("get"))
	own := &Spec{Name: "own", Arity: 1, Do: get.Do, Group: get.Group, Summary: get.Summary, Since: get.Since}
	expect := func(name string, want *Spec) {
		t.Helper()
		if got := table.Lookup([]byte(name)); got != want {
			t.Errorf("Lookup(%s) = %v, want %v", name, got, want)
		}
	}
	table.Register(own)
	expect("OWN", own)
	table.Unregister("own")
	expect("OWN", nil)
	expect("Get", get)
	expect("encoding", nil)
	if err := table.Rename("get", "secret"); err != nil {
		t.Fatal(err)
	}
	expect("get", nil)
	expect("SECRET", get)
}
