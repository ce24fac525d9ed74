package line

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testseed"
)

// screen is a terminal that understands what the editor writes.
type screen struct {
	t           *testing.T
	columns     int
	rows        [][]rune
	row, column int
	waits       bool   // the last column is written, and the next rune goes to the next row
	part        []byte // of an escape sequence or rune that is not complete
}

func (s *screen) Write(b []byte) (int, error) {
	text := string(append(s.part, b...))
	s.part = nil
	for _, r := range text {
		if s.part != nil {
			s.part = append(s.part, string(r)...)
			if len(s.part) > 2 && r >= '@' {
				s.sequence(string(s.part[2:]))
				s.part = nil
			}
			continue
		}
		switch r {
		case 0x1b:
			s.part = []byte{0x1b}
		case '\r':
			s.column, s.waits = 0, false
		case '\n':
			s.row, s.waits = s.row+1, false
		default:
			s.put(r)
		}
	}
	return len(b), nil
}

func (s *screen) line() *[]rune {
	for len(s.rows) <= s.row {
		s.rows = append(s.rows, nil)
	}
	return &s.rows[s.row]
}

func (s *screen) put(r rune) {
	wide := place{}.after(r, 100).column
	if s.waits || s.column+wide > s.columns {
		s.row, s.column, s.waits = s.row+1, 0, false
	}
	l := s.line()
	for len(*l) < s.column+wide {
		*l = append(*l, ' ')
	}
	(*l)[s.column] = r
	for i := 1; i < wide; i++ {
		(*l)[s.column+i] = 0
	}
	if s.column += wide; s.column == s.columns {
		s.column, s.waits = s.columns-1, true
	}
}

func (s *screen) sequence(text string) {
	n := 1
	fmt.Sscanf(text, "%d", &n)
	switch text[len(text)-1] {
	case 'A':
		s.row, s.waits = max(0, s.row-n), false
	case 'C':
		s.column, s.waits = min(s.columns-1, s.column+n), false
	case 'J':
		if text == "2J" {
			s.rows = nil
			return
		}
		l := s.line()
		*l = (*l)[:min(len(*l), s.column)]
		s.rows = s.rows[:s.row+1]
	case 'H':
		s.row, s.column, s.waits = 0, 0, false
	case 'm':
	default:
		s.t.Fatalf("unknown sequence %q", text)
	}
}

func (s *screen) String() string {
	var b strings.Builder
	for _, l := range s.rows {
		b.WriteString(strings.ReplaceAll(strings.TrimRight(string(l), " "), "\x00", "") + "\n")
	}
	return strings.TrimRight(b.String(), "\n")
}

// edit returns an editor that reads keys, and its screen.
func edit(t *testing.T, columns int, keys string) (*Editor, *screen) {
	s := &screen{t: t, columns: columns}
	return New(strings.NewReader(keys), s, terminal(columns)), s
}

// terminal has no mode of its own.
func terminal(columns int) Terminal {
	return Terminal{Raw: func() error { return nil }, Restore: func() {}, Width: func() int { return columns }}
}

func TestKeys(t *testing.T) {
	for keys, want := range map[string]string{
		"get a\r":                                   "get a",
		"get a\x1b[D\x1b[Db\r":                      "getb a",
		"gt\x02e\r":                                 "get",
		"ab\x7fc\r":                                 "ac",
		"abc\x01\x04x\x05y\r":                       "xbcy",
		"one two\x17three\r":                        "one three",
		"user:1:name\x1b\x7fkey\r":                  "user:1:key",
		"one two\x01\x1bd\x19\x19\r":                "oneone two",
		"one two\x1bb\x15\x05!\r":                   "two!",
		"one two\x01\x1bf\x0b\r":                    "one",
		"one\x1b[1;5Dtwo \x1b[1;5C!\r":              "two one!",
		"\x1b[3~a\x1b[H\x1b[3~b\x1b[F\r":            "b",
		"\x10\x10\r":                                "old",
		"\x1b[A\x1b[A\x1b[B\r":                      "new",
		"x\x10\x0e\r":                               "x",
		"\x12ol\x1b[Fer\r":                          "older",
		"\x12\x12e\x12\r":                           "new",
		"typed\x12old\x07\r":                        "typed",
		"\x12nothing\x7f\x7f\x7f\x7f\x7f\x7f\x05\r": "new",
		"é世\x02界\r":                                 "é界世",
		"a\x00\x1b[99~\x1b[200;3;4zb\r":             "ab",
	} {
		e, _ := edit(t, 40, keys)
		e.History = []string{"old", "new"}
		if got, err := e.Read("> "); err != nil || got != want {
			t.Errorf("%q gives %q, %v, want %q", keys, got, err, want)
		}
	}
}

func TestEnd(t *testing.T) {
	for keys, want := range map[string]error{"a\x03": ErrInterrupted, "\x04": io.EOF, "a": io.EOF} {
		e, _ := edit(t, 40, keys)
		if _, err := e.Read("> "); !errors.Is(err, want) {
			t.Errorf("%q ends with %v, want %v", keys, err, want)
		}
	}
}

// TestDrawing types at random into narrow terminals. The screen must always show the prompt and the line, wrapped as a
// terminal wraps them, with the cursor where the next letter goes.
func TestDrawing(t *testing.T) {
	keys := []string{"a", "b", " ", "世", "é", "\x7f", "\x02", "\x06", "\x01", "\x05", "\x17", "\x19", "\x0b", "\x1b[A", "\x1b[B", "\x0c"}
	for seed := range testseed.Range(uint64(200)) {
		random := rand.New(rand.NewPCG(seed, 1))
		columns := 8 + random.IntN(12)
		e, s := edit(t, columns, "")
		e.History = []string{strings.Repeat("old ", 5), "x"}
		e.Hint = func(string) string { return "a hint that is long" }
		e.prompt, e.past = "p> ", 2
		var pressed strings.Builder
		for range 60 {
			k := keys[random.IntN(len(keys))]
			pressed.WriteString(k)
			e.in.Reset(strings.NewReader(k))
			key, err := e.key()
			if err != nil {
				t.Fatal(err)
			}
			e.press(key)
			hint := random.IntN(2) == 0
			e.draw(hint)

			whole := screen{t: t, columns: columns}
			io.WriteString(&whole, e.prompt+string(e.text))
			before := screen{t: t, columns: columns}
			io.WriteString(&before, e.prompt+string(e.text[:e.at]))
			if before.waits {
				before.row, before.column = before.row+1, 0
			}
			got := s.String()
			shown := got == whole.String() || hint && strings.HasPrefix(got, whole.String())
			if !shown || s.row != before.row || s.column != before.column {
				t.Fatalf("seed %d, %d columns, after %q: cursor %d,%d, want %d,%d\n%s\nwant\n%s",
					seed, columns, pressed.String(), s.row, s.column, before.row, before.column, got, &whole)
			}
		}
	}
}

// The prompt may have an address from a server, the line may come from the history file, and hints come from functions' headers.
func TestControlsAreEscaped(t *testing.T) {
	e, s := edit(t, 80, "\x10\t") // Ctrl-P and Tab
	e.History = []string{"a\x1b[2J"}
	e.Hint = func(string) string { return " hint\a" }
	e.Complete = func(line string) (int, []string) { return len(line), []string{"x\b", "y\u009b"} }
	e.prompt, e.past = "\x1b[H> ", 1
	e.edit()
	const line = `\x1b[H> a\x1b[2J`
	if got, want := s.String(), line+"\n"+`x\x08  y\u009b`+"\n"+line+` hint\x07`; got != want || s.column != len(line) {
		t.Errorf("the screen has %q and the cursor in column %d, want %q and %d", got, s.column, want, len(line))
	}
}

func TestCompletion(t *testing.T) {
	words := []string{"get ", "getdel ", "set "}
	complete := func(line string) (int, []string) {
		start := strings.LastIndexByte(line, ' ') + 1
		var list []string
		for _, w := range words {
			if strings.HasPrefix(w, line[start:]) {
				list = append(list, w)
			}
		}
		return start, list
	}
	for keys, want := range map[string]string{
		"s\t\r":             "set ",
		"g\td\t\r":          "getdel ",
		"x\t\r":             "x",
		"s x\x02\x02\t\r":   "set x",
		"help g\t\t\tdel\r": "help getdel",
	} {
		e, s := edit(t, 40, keys)
		e.Complete = complete
		if got, err := e.Read("> "); err != nil || got != want {
			t.Errorf("%q gives %q, %v, want %q", keys, got, err, want)
		}
		if listed := strings.Contains(s.String(), "get     getdel"); listed != (keys[0] == 'h') {
			t.Errorf("%q shows\n%s", keys, s)
		}
	}
}

func TestReadSecret(t *testing.T) {
	e, s := edit(t, 40, "pa\x10ss\t\x12w\rnext\x19\r")
	e.History = []string{"old"}
	e.Complete = func(string) (int, []string) { return 0, []string{"completed"} }
	if got, err := e.ReadSecret("password: "); got != "passw" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
	if got := s.String(); got != "password:" {
		t.Errorf("the screen shows %q", got)
	}
	if got, err := e.Read("> "); got != "next" || err != nil || len(e.History) != 1 {
		t.Errorf("then got %q, %v", got, err)
	}
}

// FuzzKeys: whatever is typed or pasted, the editor goes on to the end of it.
func FuzzKeys(f *testing.F) {
	f.Add("\x12w\x12\x7f\x7f\x10\x10\t\r", "")
	f.Add("old\x01\x1b[C\x1b\x7f\x1bd\x19\x0b\x12o\x07\x1b[A\x1b[B\x0c\xff", "old\nolder")
	f.Fuzz(func(t *testing.T, keys, history string) {
		e := New(strings.NewReader(keys), io.Discard, terminal(9))
		if history != "" {
			e.History = strings.Split(history, "\n")
		}
		e.Complete = func(line string) (int, []string) { return len(line) / 2, []string{"ab ", "é", ""}[:len(line)%4%3+1] }
		for {
			if _, err := e.Read("> "); err != nil && !errors.Is(err, ErrInterrupted) {
				return
			}
		}
	})
}
