package reply

import (
	"slices"
	"strings"
	"testing"
)

func TestWords(t *testing.T) {
	for _, tt := range []struct {
		line string
		want []string // nil: refused
	}{
		{"", []string{}},
		{" \t\r\n", []string{}},
		{"set k v\r\n", []string{"set", "k", "v"}},
		{`"" ''`, []string{"", ""}},
		{`a"b c"`, []string{"ab c"}},
		{`"\x41\x4z\n\q"`, []string{"Ax4z\nq"}},
		{`'\n\'"'`, []string{`\n'"`}},
		{`"a"b`, nil},
		{`'a`, nil},
		{`"a\"`, nil},
		{`"\`, nil},
	} {
		got, err := Words(tt.line)
		if tt.want == nil && err == nil || tt.want != nil && (err != nil || !slices.Equal(got, tt.want)) {
			t.Errorf("Words(%q) = %q, %v, want %q", tt.line, got, err, tt.want)
		}
	}
}

func FuzzWords(f *testing.F) {
	f.Add(`"\x00" 'it\'s' "a\n\z" b`)
	f.Fuzz(func(t *testing.T, line string) {
		args, err := Words(line)
		if err != nil {
			return
		}
		// What is typed back in quotes is read back the same.
		var again []string
		for _, a := range args {
			again = append(again, Quote(a))
		}
		back, err := Words(strings.Join(again, " "))
		for i, a := range args {
			if err != nil || len(back) != len(args) || back[i] != a {
				t.Fatalf("%q: %q read back as %q, %v", line, args, back, err)
			}
		}
	})
}
