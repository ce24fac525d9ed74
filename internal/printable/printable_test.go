package printable

import "testing"

func TestEscape(t *testing.T) {
	const plain = "é 日本 \"a\\n\" \ufffd"
	for text, want := range map[string]string{
		plain:                        plain,
		"a\r\n\t\v\x00\x1b\x1c\x7fb": `a\r\n\t\v\x00\x1b\x1c\x7fb`,
		"é\u0085\u009b\u2028\u202e":  `é\u0085\u009b\u2028\u202e`,
		"\xff\xe2\x80\U000e0001":     `\xff\xe2\x80\U000e0001`,
	} {
		if got := Escape(text); got != want {
			t.Errorf("Escape(%q) = %q, want %q", text, got, want)
		}
	}
	if n := testing.AllocsPerRun(10, func() { Escape(plain) }); n != 0 {
		t.Errorf("printable text takes %v allocations, want 0", n)
	}
}
