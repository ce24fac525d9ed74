package quote

import (
	"slices"
	"testing"
)

func TestAppend(t *testing.T) {
	got := string(Append([]byte("x"), []byte("a ~\"\\\n\r\t\a\b'\x00\x1f\x7f\xff")))
	if want := `x"a ~\"\\\n\r\t\a\b'\x00\x1f\x7f\xff"`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestWords(t *testing.T) {
	for line, want := range map[string][]string{
		"":                        nil,
		" a\tb\r\nc ":             {"a", "b", "c"},
		"\v\fa\vb\fc":             {"a\vb\fc"},
		"a\x00b \x00":             {"a\x00b", "\x00"},
		`a"b c" '' "\x41\xZ\n\""`: {"ab c", "", "AxZ\n\""},
		"'a\\'\\n'\vb":            {`a'\n`, "b"},
	} {
		if got, ok := Words(line); !ok || !slices.Equal(got, want) {
			t.Errorf("Words(%q) = %q, %v; want %q", line, got, ok, want)
		}
	}
	for _, line := range []string{`"a`, `'a`, `"a"b`, `'a''b'`, `"a\"`} {
		if got, ok := Words(line); ok {
			t.Errorf("Words(%q) = %q, want a refusal", line, got)
		}
	}
}
