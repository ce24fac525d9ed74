package textfile

import (
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/evald/evald/tests/testutil/textforms"
)

func readLines(r io.Reader) (lines []string, _ error) {
	for line, err := range NewLines(r).All() {
		if err != nil {
			return lines, err
		}
		lines = append(lines, line)
	}
	return lines, nil
}

func TestForms(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	for _, text := range []string{"", "a", "\n", "\n\na", "# it's\nset 'é' \"😀\"\n\n" + strings.Repeat("😀x", 3000) + "\n"} {
		var want []string
		for line := range strings.Lines(text) {
			want = append(want, strings.TrimSuffix(line, "\n"))
		}
		for name, data := range textforms.All(text) {
			if err := os.WriteFile(path, []byte(data), 0o600); err != nil {
				t.Fatal(err)
			}
			if got, err := ReadFile(path); err != nil || string(got) != text {
				t.Errorf("%s: ReadFile = %.40q, %v; want %.40q", name, got, err, text)
			}
			for _, r := range []io.Reader{strings.NewReader(data), iotest.OneByteReader(strings.NewReader(data))} {
				if got, err := readLines(r); err != nil || !slices.Equal(got, want) {
					t.Errorf("%s: lines = %.40q, %v; want %.40q", name, got, err, want)
				}
			}
		}
	}
}

func TestLines(t *testing.T) {
	for text, want := range map[string][]string{
		"a\nb\rc\r\nd":             {"a", "b", "c", "d"},
		"a \"x\ry\" 'x\ry'\nb":     {"a \"x\ry\" 'x\ry'", "b"},
		`a "\"` + "\r\"\nb":        {`a "\"` + "\r\"", "b"},
		`a "\\"` + "\rb":           {`a "\\"`, "b"},
		`a '\\'` + "\r'\nb":        {`a '\\'` + "\r'", "b"},
		"a \"open\r\nb":            {`a "open`, "b"},
		"a\rb \"open\rc \"\r":      {"a", `b "open`, `c "`},
		"a it's\rb\rc\r":           {"a it's", "b", "c"},
		"a it's\rb\rc it's\rd":     {"a it's", "b", "c it's", "d"},
		"a 5\"\rb \"c d\"\re\n":    {`a 5"`, `b "c d"`, "e"},
		"a 'x\ry' \"z\rb\nc":       {"a 'x\ry' \"z", "b", "c"},
		"a 'x\ry' 'z'z\nb":         {"a 'x\ry' 'z'z", "b"},
		"\ufeffa\n\ufeff# it's\rb": {"a", "# it's", "b"},
		"\xe9\xff \ufeff\xef\xbb":  {"\xe9\xff \ufeff\xef\xbb"},
	} {
		if got, err := readLines(strings.NewReader(text)); err != nil || !slices.Equal(got, want) {
			t.Errorf("lines of %q = %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestRefused(t *testing.T) {
	little := func(s string) string { return textforms.UTF16(s, binary.LittleEndian) }
	for data, want := range map[string]error{
		little("port 1"): ErrBinary,
		textforms.UTF16("port", binary.BigEndian): ErrBinary,
		"\xff\xfe\x00\x00p\x00\x00\x00":           ErrBinary,
		"\x00\x00\xfe\xff\x00\x00\x00p":           ErrBinary,
		little("\ufeffdel key") + "s":             ErrUTF16,
		little("\ufeffdel key") + "\x00\xd8":      ErrUTF16,
		little("\ufeffdel key") + "\x00\xdcs\x00": ErrUTF16,
	} {
		if _, err := Decode([]byte(data)); !errors.Is(err, want) {
			t.Errorf("Decode(%q) = %v, want %v", data, err, want)
		}
		if lines, err := readLines(strings.NewReader(data)); lines != nil || !errors.Is(err, want) {
			t.Errorf("lines of %q = %q, %v; want none and %v", data, lines, err, want)
		}
	}
}

func TestBytesPassUnchanged(t *testing.T) {
	want := strings.Repeat("ab\x00\xff\xfe\ufffd\xe9", 2000)
	for _, data := range []string{want, byteOrderMark + want} {
		if got, err := Decode([]byte(data)); got != want || err != nil {
			t.Errorf("Decode(%.20q) = %.20q, %v; want %.20q", data, got, err, want)
		}
	}
}

// A program that writes a line and waits for the answer sends nothing more.
func TestNoReadBeyondALine(t *testing.T) {
	for _, want := range []string{"", "c", "PING", "😀"} {
		for name, data := range textforms.All(want + "\n") {
			asked := false
			more := readerFunc(func([]byte) (int, error) {
				asked = true
				return 0, io.EOF
			})
			if got, err := NewLines(io.MultiReader(strings.NewReader(data), more)).Next(); got != want || err != nil || asked {
				t.Errorf("%s: line = %q, %v, waited for more: %t; want %q", name, got, err, asked, want)
			}
		}
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }
