package scripting

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/quote"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

// TestShebangsAsRedis has first lines that Redis reads as C does, with the replies of redis-server 7.0.15.
func TestShebangsAsRedis(t *testing.T) {
	w := newWorld(t)
	const loaded = "$1\r\nx\r\n"
	badName := "-" + errBadName.Error() + "\r\n"
	for _, c := range []struct{ line, eval, load string }{
		{"", ":1\r\n", loaded},
		{" \x00", "-ERR Invalid script shebang\r\n", "-ERR Invalid library metadata\r\n"},
		{"\x00", "-ERR Invalid script shebang\r\n", "-ERR Invalid library metadata\r\n"},
		{" \x00flags=x", "-ERR Invalid script shebang\r\n", "-ERR Invalid library metadata\r\n"},
		{` "fl` + "\x00" + `ags"`, "-ERR Invalid script shebang\r\n", "-ERR Invalid library metadata\r\n"},
		{"\v", "-ERR Unexpected engine in script shebang: #!lua\v\r\n", badName},
		{" flags=no-writes\vfoo", "-ERR Unexpected flag in script shebang: no-writes\vfoo\r\n", "-ERR Invalid metadata value given: flags=no-writes\vfoo\r\n"},
		{" \vflags=no-writes", ":1\r\n", "-ERR Invalid metadata value given: flags=no-writes\r\n"},
		{" flags=no-writes\r", ":1\r\n", "-ERR Invalid metadata value given: flags=no-writes\r\n"},
		{" \xa0", "-ERR Unknown lua shebang option: \xa0\r\n", "-ERR Invalid metadata value given: \xa0\r\n"},
		{` ""`, "-ERR Unknown lua shebang option: \r\n", "-ERR Invalid metadata value given: \r\n"},
		{" 'a'b", "-ERR Invalid engine in script shebang\r\n", "-ERR Invalid library metadata\r\n"},
		{` "a`, "-ERR Invalid engine in script shebang\r\n", "-ERR Invalid library metadata\r\n"},
	} {
		if got := w.do("eval", "#!lua"+c.line+"\nreturn 1", "0"); got != c.eval {
			t.Errorf("EVAL #!lua%q\n got %q\nwant %q", c.line, got, c.eval)
		}
		if got := w.do("function", "load", "replace", "#!lua name=x"+c.line+"\nredis.register_function('f', function() return 1 end)"); got != c.load {
			t.Errorf("FUNCTION LOAD #!lua name=x%q\n got %q\nwant %q", c.line, got, c.load)
		}
	}
	if got, want := w.do("eval", "#! \nreturn 1", "0"), "-ERR Unexpected engine in script shebang: #!\r\n"; got != want {
		t.Errorf("an engine without a name: %q, want %q", got, want)
	}
}

// within ends the whole test when f does not end: a parser that goes on for ever takes all memory within seconds.
func within(limit time.Duration, what string, f func()) {
	defer time.AfterFunc(limit, func() { panic("does not end: " + what) }).Stop()
	f()
}

// checkShebang holds what is true of every shebang: reading it ends, and what is read is no more than what was there.
func checkShebang(t *testing.T, line string) {
	within(testwait.Timeout, fmt.Sprintf("%.100q", line), func() {
		words, _ := quote.Words(line)
		size := 0
		for _, w := range words {
			size += len(w)
		}
		if size > len(line) || len(words) > len(line) {
			t.Errorf("%q: %d words of %d bytes in a line of %d", line, len(words), size, len(line))
		}
		_, _, _ = parseScript("#!lua" + line + "\nreturn 1")
	})
}

// FuzzShebang reads random first lines. Its seeds are every line of three of the bytes that mean something to the parser.
func FuzzShebang(f *testing.F) {
	testtier.Slow(f)
	parts := []string{"\x00", " ", "\t", "\v", "\r", "\n", `"`, "'", `\`, `\x4`, "=", "a", "\xff"}
	for _, a := range parts {
		for _, b := range parts {
			for _, c := range parts {
				f.Add(a + b + c)
			}
		}
	}
	f.Fuzz(checkShebang)
}

// TestLongShebangs reads lines of a megabyte. A parser that took the square of their length would take hours.
func TestLongShebangs(t *testing.T) {
	testtier.Slow(t)
	for _, part := range []string{" ", "a", "a ", `"`, `"" `, "''", `\`, `"\"`, `\"`, "\x00", " \x00", "=", "flags=,"} {
		checkShebang(t, strings.Repeat(part, 1<<20/len(part)))
		checkShebang(t, `"`+strings.Repeat(part, 1<<20/len(part)))
	}
}
