package server

import (
	"strings"
	"testing"
)

// Redis names the first added prefix that overlaps, and looks among the existing ones first.
func TestOverlappingPrefixes(t *testing.T) {
	for _, c := range []struct{ existing, added, want string }{
		{"a b", "c d ee ef", ""},
		{"", "x ab ac a", "'ab' overlaps with another provided prefix 'a'"},
		{"", "x a ac ab", "'a' overlaps with another provided prefix 'ac'"},
		{"", "b x b", "'b' overlaps with another provided prefix 'b'"},
		{"x bd bc", "y b ba", "'b' overlaps with an existing prefix 'bd'"},
		{"x", "ba xy b", "'ba' overlaps with another provided prefix 'b'"},
		{"a", "b aa ab", "'aa' overlaps with an existing prefix 'a'"},
	} {
		err := checkPrefixes(strings.Fields(c.existing), strings.Fields(c.added))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("adding %q to %q: %v, want %q", c.added, c.existing, err, c.want)
		}
	}
}
