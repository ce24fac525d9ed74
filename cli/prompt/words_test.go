package prompt

import (
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
)

func TestQuoteReadable(t *testing.T) {
	for _, s := range []string{"", "a b", `"\'`, "Grüße, 世界", "\xff\x00\n\u200b", "é\x1b[2J"} {
		q := quoteReadable(s)
		if back, err := reply.Words(q); err != nil || len(back) != 1 || back[0] != s {
			t.Errorf("%q is shown as %s, and read back as %q, %v", s, q, back, err)
		}
		if strings.ContainsAny(q, "\x1b\n\x00") {
			t.Errorf("%q is shown with control characters: %q", s, q)
		}
	}
	if got := quoteReadable("Grüße"); got != `"Grüße"` {
		t.Errorf("letters are shown as %s", got)
	}
}

func FuzzQuoteReadable(f *testing.F) {
	f.Add("Grüße \"\\\x00\xff")
	f.Fuzz(func(t *testing.T, s string) {
		if back, err := reply.Words(quoteReadable(s)); err != nil || len(back) != 1 || back[0] != s {
			t.Fatalf("%q is read back as %q, %v", s, back, err)
		}
	})
}
