package slots

import "testing"

func TestSets(t *testing.T) {
	s := All().Without(Of(Range{64, 200})).With(Of(Range{127, 128}, Range{150, 150}))
	if got := s.String(); got != "0-63,127-128,150,201-16383" || s.Len() != 16250 || s.Has(64) || !s.Has(63) {
		t.Errorf("%s: %d slots", got, s.Len())
	}
	for _, bad := range []string{"-1", "5-4", "16384", "1-", "a", "1--2"} {
		if s.UnmarshalText([]byte(bad)) == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
}

func FuzzText(f *testing.F) {
	f.Add([]byte("7,0-63,16383"))
	f.Fuzz(func(t *testing.T, text []byte) {
		var s, again Set
		if s.UnmarshalText(text) == nil && (again.UnmarshalText([]byte(s.String())) != nil || again != s) {
			t.Errorf("%s became %s", s, again)
		}
	})
}
