package keycheck

import (
	"bytes"
	"strings"
	"testing"

	"github.com/evald/evald/scripting/check"
)

// The server accepts the key that clients build, and no two calls share one.
func TestKeysAgreeWithClientsAndAreUnambiguous(t *testing.T) {
	values := []string{"", "a", "b", "a:b", "b:a", "a%3Ab", "%", "}", "{a}", "0", "-0", "-", "7", "-7", "07", "7x", "a|b", "\xff\x00",
		strings.Repeat("x", 300)}
	for _, template := range []string{"k:{<a>}:<b>", "k:{<a!>:<b!>}"} {
		for _, unit := range []string{"string", "integer", "a|b"} {
			source := "#!lua name=l\n-- @key k=" + template + " (any)\n-- @arg a (caller)\n-- @arg b (" + unit + ")\nredis.register_function('f', f)"
			checks, err := Read(source)([]string{"f"}, nil)
			if err != nil {
				t.Fatal(err)
			}
			headers, _, _ := check.Headers(source)
			seen := map[string]bool{}
			for _, a := range values {
				for _, b := range values {
					key := strings.NewReplacer("<a>", a, "<a!>", a, "<b>", b, "<b!>", b).Replace(template)
					keys, err := headers[0].BuildKeys("", nil, []string{a, b})
					if err == nil {
						key = keys[0]
					}
					want := err == nil && (!strings.Contains(template, "!") || !strings.ContainsAny(a+b, "%:"))
					err = checks[0](a, [][]byte{[]byte(key)}, [][]byte{[]byte(a), []byte(b)})
					if (err == nil) != want || want && seen[key] {
						t.Errorf("%s with %q and (%s) %q: %v; want accepted: %v; seen before: %v", template, a, unit, b, err, want, seen[key])
					}
					seen[key] = seen[key] || want
				}
			}
		}
	}
}

func TestCheckDoesNotAllocate(t *testing.T) {
	checks, err := Read("#!lua name=l\n-- @key k=k:{<a>}:<b> (any)\n-- @arg a (caller)\n-- @arg b (count)\nredis.register_function('f', f)")(
		[]string{"f"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	words := bytes.Fields([]byte("k:{a%3A}:7 a: 7"))
	if n := testing.AllocsPerRun(100, func() { err = checks[0]("a:", words[:1], words[1:]) }); n != 0 || err != nil {
		t.Errorf("%v allocations and the error %v, want none", n, err)
	}
}
