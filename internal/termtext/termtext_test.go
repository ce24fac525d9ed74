package termtext

import (
	"encoding/json"
	"io"
	"regexp"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

func written(github bool, texts ...string) string {
	var b strings.Builder
	w := NewWriter(&b)
	w.GitHub = github
	for _, text := range texts {
		io.WriteString(w, text)
	}
	return b.String()
}

func TestWriter(t *testing.T) {
	const readable = "Grüße, 世界 👩‍💻 \ufffd\u00a0\\x1b\t::a ##[b]\nc\r\n"
	for text, want := range map[string]string{
		readable:                    readable,
		"\x1b[31m\x1b]0;title\a":    `\x1b[31m\x1b]0;title\x07`,
		"a\rb\b\x00\v\f\r":          `a\x0db\x08\x00\x0b\x0c\x0d`,
		"\x7f\u0080\u009b\u009f":    `\u007f\u0080\u009b\u009f`,
		"\x9b\xff\xc0\x9b\xe4\xb8":  `\x9b\xff\xc0\x9b\xe4\xb8`,
		"\x1b_GUESS\x1b\\\x1b[2J":   `\x1b_GUESS\x1b\\x1b[2J`,
		Paint("31", "\x1b[0m"):      "\x1b[31m\\x1b[0m\x1b[0m",
		ClearLine() + "\r":          "\r\x1b[K\\x0d",
		ClearScreen() + "\x1b[2J世界": "\x1b[H\x1b[2J\\x1b[2J世界",
	} {
		if got := written(false, text); got != want {
			t.Errorf("%q is written as %q, want %q", text, got, want)
		}
	}
}

func TestWorkflowCommands(t *testing.T) {
	for text, want := range map[string]string{
		"::error::a\n::add-mask::b": ":\\x3aerror::a\n:\\x3aadd-mask::b",
		" \t\u00a0::error::a":       " \t\u00a0:\\x3aerror::a",
		"a ###[error]b":             `a ###\x5berror]b`,
		"a\r::error::b":             `a\x0d::error::b`,
		"a::b\n: :c #[d]":           "a::b\n: :c #[d]",
	} {
		if got := written(true, text); got != want {
			t.Errorf("%q is written as %q, want %q", text, got, want)
		}
	}
	if got, want := written(true, WorkflowCommand("error::\a"), ":", ":a"), "::error::\\x07\n:\\x3aa"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestWrappingTwiceKeepsControls(t *testing.T) {
	var b strings.Builder
	w := NewWriter(NewWriter(&b))
	io.WriteString(w, ClearLine())
	if got, want := b.String(), "\r\x1b[K"; got != want || Unwrap(w) != &b {
		t.Errorf("got %q through %T, want %q through the builder", got, Unwrap(w), want)
	}
}

// FuzzWriter: however a text is split into writes, no control character or workflow command passes. JSON keeps its meaning.
func FuzzWriter(f *testing.F) {
	for b := range 256 {
		f.Add("\xc2", string([]byte{byte(b)})+string(rune(b)))
	}
	f.Add("\n :", ":a::#")
	f.Add("##", "[\r")
	command := regexp.MustCompile(`(?m)^\s*::|##\[`)
	isControl := func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\t' }
	f.Fuzz(func(t *testing.T, a, b string) {
		got := strings.ReplaceAll(written(true, a, b), "\r\n", "\n")
		if !utf8.ValidString(got) || strings.ContainsFunc(got, isControl) || command.MatchString(got) {
			t.Errorf("%q and %q are written as %q", a, b, got)
		}
		want, decoded := strings.ToValidUTF8(b, ""), ""
		encoded, _ := json.Marshal(want)
		if err := json.Unmarshal([]byte(Escape(string(encoded))), &decoded); err != nil || decoded != want {
			t.Errorf("escaped JSON means %q (%v), want %q", decoded, err, want)
		}
	})
}
