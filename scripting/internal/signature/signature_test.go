package signature

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/evald/evald/engine/command"
)

var calls = [][3]string{
	{"C key [NX] [EX s:integer]", "c k ex 5 NX", "[{1 1 1} {0 1 0} {3 1 1}]"},
	{"C key [NX] [EX s:integer]", "c k ex", "ERR syntax error"},
	{"C key [NX] [BY a b]", "c k nx by 1", "ERR syntax error"},
	{"C key [BY a...]", "c k by", "ERR syntax error"},
	{"C key [NX] <EX s | KEEP>", "c k nx ex", "ERR syntax error"},
	{"C key [NX] [w d]", "c k nx 1", "ERR wrong number of arguments for 'c' command"},
	{"C [N n] ITEMS i...", "c n 1 items", "ERR wrong number of arguments for 'c' command"},
	{"C key [NX]", "c k xx", "ERR syntax error"},
	{"C [n] [NX]", "c nx", "[{0 0 0} {0 1 0}]"},
	{"C key... timeout", "c a b 0", "[{1 2 1} {3 1 1}]"},
	{"C (key v)...", "c a 1 b 2", "[{1 2 2} {2 2 2}]"},
	{"C (key v)... t", "c a 1 b 2", "ERR wrong number of arguments for 'c' command"},
	{"C key n:count (w s:readkey)... [W x...]", "c d 1 2 w w 3", "[{1 1 1} {2 1 1} {3 1 2} {4 1 2} {6 1 1}]"},
	{"C n:count key...", "c 0 a", "ERR n must be a positive integer"},
	{"C FROM key [a b] ITEMS i...", "c from k items x", "[{2 1 1} {0 0 0} {0 0 0} {4 1 1}]"},
	{"C [NX|XX]", "c xx", "[{1 1 1}]"},
	{"C [NX|XX]", "c xx nx", "ERR syntax error"},
	{"C <EX s:integer|KEEP> v", "c ex 1 v", "[{1 1 1} {2 1 1} {3 1 1}]"},
	{"C <EX s:integer|KEEP> v", "c px 1 v", "ERR syntax error"},
	{"C [TAG a b:key]... [NX]", "c tag 1 2 nx tag 3 4", "[{0 2 0} {0 2 0} {0 1 0} {2 0 0} {3 1 0} {6 0 0} {7 1 0}]"},
	{"C [[ALIGN a] AGG f:MIN|MAX [EMPTY]] [N n]", "c n 1 align 0 agg min empty", "[{4 1 1} {6 1 1} {0 1 0} {2 1 1}]"},
	{"C [[ALIGN a] AGG f [EMPTY]]", "c empty", "ERR syntax error"},
	{"C [NX] [BY t...] [ALL | SOME l...] FILTER f... [GROUP g REDUCE r]", "c by 1 2 nx some a filter x nx group g reduce r",
		"[{0 1 0} {2 2 1} {5 1 1} {6 1 1} {8 2 1} {11 1 1} {13 1 1}]"},
	{"C [NX] [LABELS (l v)...]", "c labels a b nx c", "[{0 0 0} {2 2 2} {3 2 2}]"},
	{"C key... [NX] t", "c a b nx 0", "[{1 2 1} {0 1 0} {4 1 1}]"},
	{"C [AS n] [STORE to:key] [key]", "c as store store a b", "[{2 1 1} {4 1 1} {5 1 1}]"},
	{"C|LIST", "c", "ERR syntax error"},
	{"C|ADD key n:int64", "c add k 1", "[{2 1 1} {3 1 1}]"},
}

func TestMatch(t *testing.T) {
	for _, c := range calls {
		s, err := Parse(c[0])
		if err != nil {
			t.Fatal(c[0], err)
		}
		places, err := s.Match(nil, bytes.Fields([]byte(c[1])))
		if err != nil && err.Error() != c[2] || err == nil && fmt.Sprint(places) != c[2] {
			t.Errorf("%q: %v, %v", c, places, err)
		}
	}
	for _, syntax := range []string{"", "C [", "C []", "C a a", "C a:int", "C a... b...", "C n:count", "C (a", "C|",
		"C [A|a]", "C [A|A]", "C <A>", "C a... [b]", "C a... [NX] b...", "C [A b...]...", "C a:X|", "C [A>"} {
		if _, err := Parse(syntax); err == nil {
			t.Errorf("%q is accepted", syntax)
		}
	}
}

// FuzzKeys checks that the callback gets exactly the keys that ACLs have checked.
func FuzzKeys(f *testing.F) {
	for _, c := range calls {
		f.Add(c[0], []byte(c[1]))
	}
	f.Fuzz(func(t *testing.T, syntax string, call []byte) {
		s, err := Parse(syntax)
		args := bytes.Fields(call)
		if err != nil || len(args) == 0 {
			return
		}
		spec := s.Spec(false)
		spec.Arguments()
		places, err := s.Match(nil, args)
		if err != nil {
			return
		}
		checked, passed := map[int]bool{}, map[int]bool{}
		refs, _ := spec.KeyRefs(nil, args)
		for _, r := range refs {
			checked[r.Arg] = r.Use&command.RW != 0
		}
		for i := range s.Params {
			for at := range s.Args(places, i) {
				if kind := s.Params[i].Type; kind == Key || kind == ReadKey || kind == WriteKey {
					passed[at] = kind == Key
				}
			}
		}
		if err := command.CheckArity(&spec, args); err != nil || !maps.Equal(checked, passed) {
			t.Errorf("checked %v, passed %v, %v", checked, passed, err)
		}
	})
}

// TestRematchAgreesWithMatch: the places that are known for one number of arguments are not used for another, or for other text.
func TestRematchAgreesWithMatch(t *testing.T) {
	for syntax, known := range map[string]bool{"X key item...": true, "X key [NX] item...": false} {
		s, err := Parse(syntax)
		if err != nil {
			t.Fatal(err)
		}
		var m Matched
		for _, items := range []int{2, 3, 2, 2 + knownCounts, 2, 3} {
			for _, first := range []string{"a", "NX"} {
				args := append([][]byte{[]byte("X"), []byte("k")}, slices.Repeat([][]byte{[]byte(first)}, items)...)
				got := m.Known(len(args))
				if got == nil {
					got, _ = s.Rematch(&m, args)
				}
				if want, _ := s.Match(nil, args); !slices.Equal(got, want) || (m.Known(len(args)) != nil) != known {
					t.Errorf("%s with %q: places %v, want %v; known: %v", syntax, args, got, want, m.Known(len(args)))
				}
			}
		}
	}
}
